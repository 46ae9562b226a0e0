"""Log replication in the order and the words of Figure 2: AppendEntries, then the leader's rules.

What goes beyond the figure stands apart, at the end of this file and in progress.py.
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import dropwhile

from nodes.core import Caller, NodeId, exercise, handles, on_response, on_timer
from nodes.cores.raft.progress import Followers
from nodes.cores.raft.state import LOG
from nodes.parts.quorum import reached_by_majority
from protos import raft_pb2 as pb


class Replication(Followers):
    """Entries flow from the leader outwards only."""

    # ------------------------------------------------------------- AppendEntries RPC: the receiver

    @exercise(part=2, brief="accept or decline a leader's entries, learn what is committed (5.3)")
    @handles(pb.AppendEntriesRequest)
    def append_entries(
        self, request: pb.AppendEntriesRequest, caller: Caller
    ) -> pb.AppendEntriesResponse:
        """Receiver of AppendEntries (Figure 2)."""
        # 1. Reply false if term < currentTerm (5.1).
        if not self.follow(request.term, request.leader_id):
            return pb.AppendEntriesResponse(term=self.current_term, success=False)
        # 2. Reply false if the log has no entry at prevLogIndex whose term is prevLogTerm (5.3).
        response = pb.AppendEntriesResponse(term=self.current_term, recovering=self.recovering)
        if not self.holds(request.prev_log_index, request.prev_log_term):
            self.explain_conflict(request.prev_log_index, response)
            return response
        if self.undoes_commit(request):  # beyond the figure: a majority lost its disks
            return None  # type: ignore[return-value]  # the one request without a response
        self.store(request.entries)  # 3. and 4.
        # 5. If leaderCommit > commitIndex, set commitIndex = min(leaderCommit, index of last new
        # entry). What our log has behind that entry may yet conflict.
        commit_index = min(request.leader_commit, request.prev_log_index + len(request.entries))
        if commit_index > self.commit_index:
            self.commit_index = commit_index
            self.apply_committed()
        response.success = True
        return response

    def follow(self, term: int, leader: NodeId) -> bool:
        """Accepts `leader`, unless its term has passed."""
        if term < self.current_term or (term == self.current_term and self.role == pb.LEADER):
            return False
        if term > self.current_term or self.role != pb.FOLLOWER or self.leader_id != leader:
            self.become_follower(term, leader, f"{leader} leads term {term}")
        self.leader_heard_ms = self.now.mono_ms
        self.restart_election_timer()
        return True

    def holds(self, index: int, term: int) -> bool:
        """Our log matches the leader's up to `index` (log matching, 5.3)."""
        return index <= self.log.snapshot_index or self.log.term_at(index) == term

    @exercise(part=2, brief="drop from the first conflict on, append what is new (5.3)")
    def store(self, entries: Iterable[pb.LogEntry]) -> None:
        """Rules 3 and 4 of the receiver. Only a conflict truncates: an old request that arrives
        late must not remove entries that were acknowledged since."""
        new = list(dropwhile(lambda entry: self.holds(entry.index, entry.term), entries))
        if not new:
            return
        # 3. If an existing entry conflicts with a new one, delete it and all that follow it (5.3).
        first_index, last_index = new[0].index, self.log.last_index
        if first_index <= last_index:
            assert first_index > self.commit_index, "a committed entry never conflicts"
            self.note("truncate", from_index=first_index, count=last_index - first_index + 1)
            self.truncate(LOG, first_index)
            self.log.truncate(first_index)
            self.log_truncated()
        # 4. Append any new entries not already in the log.
        self.append(LOG, first_index, new)
        self.log.append(new)
        self.log_extended(new)

    # ------------------------------------------------------------------------ rules for all servers

    def apply_committed(self) -> None:
        """If commitIndex > lastApplied: increment lastApplied, apply log[lastApplied] (5.3)."""
        while self.last_applied < self.commit_index:
            self.last_applied += 1
            self.apply(self.log.entry(self.last_applied))
        self.applied()

    # ---------------------------------------------------------------------------- rules for leaders

    def on_leadership_won(self) -> None:
        """Upon election: send AppendEntries to each server (5.2). The first one has a no-op, which
        commits what earlier leaders left behind: that may not be counted by itself (5.4.2)."""
        super().on_leadership_won()
        self.saved_index = self.log.last_index
        self.followers = {}
        self.track_followers()
        self.term_start_index = self.propose(pb.LogEntry(no_op=pb.NoOp()))
        self.flush()
        self.set_timer("heartbeat", self.heartbeat_ms)

    @on_timer("heartbeat")
    def heartbeat(self) -> None:
        """Repeat it during idle periods to prevent election timeouts (5.2)."""
        if self.role != pb.LEADER:
            return
        self.set_timer("heartbeat", self.heartbeat_ms)
        if self.check_quorum and self.silent_majority(self.voters, self.election_timeout_ms_max):
            self.become_follower(self.current_term, "", "lost contact with a majority")
            return
        self.begin_round()
        for peer in self.followers:
            self.replicate(peer, even_if_empty=True)
        self.heartbeat_sent()

    def propose(self, entry: pb.LogEntry) -> int:
        """If a command is received from a client: append the entry to the local log (5.3)."""
        entry.term, entry.index = self.current_term, self.log.last_index + 1
        self.log.append([entry])
        self.set_timer("flush", 0)
        return entry.index

    @exercise(part=2, brief="send what the follower lacks, from next_index on (5.3)")
    def replicate(self, peer: NodeId, *, even_if_empty: bool = False) -> None:
        """If last log index >= nextIndex for a follower: send AppendEntries with log entries
        starting at nextIndex (5.3); `next_entries` has those that may go out now. Without any it is
        a heartbeat, sent only with `even_if_empty`."""
        prev_log_index, entries = self.next_entries(peer)
        if not entries and not even_if_empty:
            return
        request = pb.AppendEntriesRequest(
            term=self.current_term,
            leader_id=self.env.node_id,
            prev_log_index=prev_log_index,
            prev_log_term=self.log.term_at(prev_log_index),
            entries=entries,
            leader_commit=self.commit_index,
            round=self.round,
        )
        self.call(peer, request, timeout_ms=self.election_timeout_ms_max)
        if entries:
            self.followers[peer].sent(len(entries))

    @exercise(part=2, brief="take a follower's response: advance, or back up and try again (5.3)")
    @on_response(pb.AppendEntriesRequest, pb.AppendEntriesResponse)
    def appended(
        self, peer: NodeId, request: pb.AppendEntriesRequest, response: pb.AppendEntriesResponse
    ) -> None:
        """A follower's response. `heard_from` looks after terms; `responded` tells a "success" from
        an "inconsistency", and from what says "nothing new"."""
        progress = self.heard_from(peer, request.term, response.term, request.round)
        if progress is None:
            return
        match progress.responded(request, response):
            case "success":  # Update nextIndex and matchIndex for follower (5.3).
                progress.succeeded(request.prev_log_index + len(request.entries))
                self.follower_advanced(peer)
                self.advance_commit()
            case "inconsistency":  # Decrement nextIndex and retry (5.3).
                progress.back_up(self.next_index_after(request, response))
        if peer in self.followers:
            self.replicate(peer)

    @exercise(part=2, brief="advance commit_index: a majority, and only your own term (5.3, 5.4.2)")
    def advance_commit(self) -> None:
        """If there exists an N such that N > commitIndex, a majority of matchIndex[i] >= N, and
        log[N].term == currentTerm: set commitIndex = N (5.3, 5.4)."""
        if self.commit_index == self.log.last_index:
            return
        n = reached_by_majority(
            self.saved_index if voter == self.env.node_id else self.followers[voter].match_index
            for voter in self.voters
        )
        if n > self.commit_index and self.log.term_at(n) == self.current_term:
            self.commit_index = n
            self.apply_committed()

    # --------------------------------------- beyond the figure: conflict hints, batches, lost disks

    def explain_conflict(self, index: int, response: pb.AppendEntriesResponse) -> None:
        """Tells the leader where to go on (end of 5.3)."""
        index = min(index, self.log.last_index + 1)
        response.conflict_term = self.log.term_at(index) or 0
        response.conflict_index = self.log.first_index_of_term_at(index)

    @exercise(part=2, brief="where to try next after a follower has declined (end of 5.3)")
    def next_index_after(
        self, request: pb.AppendEntriesRequest, response: pb.AppendEntriesResponse
    ) -> int:
        """Fast backtracking: skip a whole term at a time (end of 5.3)."""
        ours = response.conflict_term and self.log.last_index_of_term(response.conflict_term)
        next_index = ours + 1 if ours else response.conflict_index
        return max(1, min(next_index, request.prev_log_index))

    @on_timer("flush")
    def flush(self) -> None:
        """Batching: all that waited goes out in one request per follower and one write (10.2)."""
        if self.role != pb.LEADER:
            return
        proof_needed = self.leadership_in_doubt()
        if proof_needed:
            self.begin_round()
        for peer in self.followers:
            self.replicate(peer, even_if_empty=proof_needed)
        self.save_own_entries()  # The followers' disks are at work meanwhile (thesis 10.2.1).
        self.advance_commit()
        if self.role == pb.LEADER:  # It may just have committed its own removal.
            self.round_acknowledged()

    @exercise(part=3, brief="append to LOG the entries behind saved_index, and move it (5.3)")
    def save_own_entries(self) -> None:
        """Makes the entries durable that the leader so far holds in memory only."""
        self.append(LOG, self.saved_index + 1, self.log.tail(self.saved_index + 1))
        self.saved_index = self.log.last_index

    def on_leadership_lost(self, reason: str) -> None:
        super().on_leadership_lost(reason)
        self.save_own_entries()
        self.followers = {}
        self.cancel_timer("heartbeat")

    def undoes_commit(self, request: pb.AppendEntriesRequest) -> bool:
        """The leader has other entries where ours are committed: a majority forgot what it had
        promised, and Raft has no answer to that. We keep ours; silence lets the leader try again
        only with its next heartbeats."""
        new = next((e for e in request.entries if not self.holds(e.index, e.term)), None)
        if new is None or new.index > self.commit_index:
            return False
        self.note("kept_committed", index=new.index, leader=request.leader_id)
        return True

    # ------------------------------------------------------------------------ hooks of later layers

    def apply(self, entry: pb.LogEntry) -> None:
        """The entry is committed; its effect on the state machine happens now."""

    def applied(self) -> None:
        """last_applied has caught up with commit_index."""

    def log_extended(self, entries: list[pb.LogEntry]) -> None:
        """Entries of the leader were added to our log."""

    def log_truncated(self) -> None:
        """Entries were removed from the end of our log."""

    def heartbeat_sent(self) -> None:
        """A heartbeat interval has passed on the leader."""

    def leadership_in_doubt(self) -> bool:
        """Someone waits for proof that we still lead."""
        return False
