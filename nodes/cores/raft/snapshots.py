"""Log compaction and InstallSnapshot in chunks (section 7; thesis 5)."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Protocol

from nodes.core import (
    Caller,
    Env,
    NodeId,
    Started,
    StoredLog,
    copy_of,
    exercise,
    handles,
    on_response,
    on_timer,
)
from nodes.cores.raft.progress import Progress
from nodes.cores.raft.replication import Replication
from nodes.cores.raft.state import LOG
from protos import raft_pb2 as pb

SNAPSHOT = "snapshot"


class StateCopy(Protocol):
    """The state machine as it was at one moment; what is taken of it, joined, is all of it."""

    @property
    def has_more(self) -> bool: ...
    def take(self, bytes_max: float = ...) -> bytes: ...


@dataclass(slots=True)
class Draft:
    """A snapshot that is being written; `data` is what has been taken of the state so far."""

    snapshot: pb.Snapshot
    state: StateCopy
    data: list[bytes] = field(default_factory=list)


def part_slot(snapshot: pb.Snapshot, number: int) -> str:
    """Where a part is on disk that is not the last one."""
    return f"snapshot_parts/{snapshot.part_set}.{number}"


class Snapshots(Replication):
    """A snapshot stands for the log up to its last included entry."""

    def __init__(self, env: Env) -> None:
        super().__init__(env)
        self.snapshot_threshold = env.number("snapshot_threshold")
        self.snapshot_trailing_entries = env.number("snapshot_trailing_entries")
        self.snapshot_chunk_bytes = env.number("snapshot_chunk_bytes")
        self.snapshot = pb.Snapshot()
        self.draft: Draft | None = None
        self.unjoined: Draft | None = None  # finished, but `data` may be the last part alone
        # On a follower: what has arrived of a snapshot that is being sent
        self.incoming = pb.Snapshot()
        self.incoming_term = 0  # of the leader that sends it

    def on_start(self, started: Started) -> None:
        super().on_start(started)
        self.snapshot = snapshot = self.stored_snapshot(started)
        self.log.snapshot_index = snapshot.last_included_index
        self.log.snapshot_term = snapshot.last_included_term
        if snapshot.last_included_index:
            self.restore_state_machine(snapshot.data)
        self.commit_index = self.last_applied = snapshot.last_included_index
        self.restore_log(started.logs.get(LOG, StoredLog()))
        self.drop_what_snapshot_replaces()
        self.log_truncated()  # The configuration is that of the log we have now.

    def stored_snapshot(self, started: Started) -> pb.Snapshot:
        """The snapshot on disk, in one piece."""
        snapshot = copy_of(started.slots.get(SNAPSHOT, pb.Snapshot()))
        assert isinstance(snapshot, pb.Snapshot)
        data = []
        for number in range(snapshot.part_count):
            part = started.slots[part_slot(snapshot, number)]
            assert isinstance(part, pb.SnapshotPart)
            data.append(part.data)
        if data:
            snapshot.data = b"".join((*data, snapshot.data))
        return snapshot

    @exercise(part=3, brief="take back the entries that were durable, and where they begin")
    def restore_log(self, stored: StoredLog) -> None:
        """The log is empty yet; what lies before the first entry on disk has been discarded."""
        self.log.base_index = stored.first_index - 1
        entries = [entry for entry in stored.entries if isinstance(entry, pb.LogEntry)]
        self.log.append(entries)

    # ------------------------------------------------------------------------------------- taking

    def applied(self) -> None:
        super().applied()
        grown = self.last_applied - self.log.snapshot_index
        if self.snapshot_threshold and grown >= self.snapshot_threshold and not self.draft:
            self.take_snapshot()

    @exercise(part=4, brief="save the state machine as a snapshot, then drop the log it stands for")
    def take_snapshot(self) -> None:
        """Each server compacts by itself, and only what is committed (section 7)."""
        index = self.last_applied
        term = self.log.term_at(index)
        assert term is not None, "what was just applied is still in the log"
        snapshot = pb.Snapshot(
            last_included_index=index,
            last_included_term=term,
            configuration=pb.Configuration(voters=self.configuration_at(index)),
        )
        self.write_snapshot(snapshot)

    def write_snapshot(self, snapshot: pb.Snapshot) -> None:
        """Adds the state as it is now, part by part: a server that wrote a large one in one go
        would be silent for so long that others take it for dead."""
        snapshot.part_set = 1 - self.snapshot.part_set
        self.draft = Draft(snapshot, self.copy_state_machine())
        self.write_part()

    @on_timer("snapshot")
    def write_part(self) -> None:
        """The next part of the draft; what is left is written later."""
        draft = self.draft
        if draft is None or draft.snapshot.last_included_index <= self.log.snapshot_index:
            self.draft = None  # The leader sent a later one meanwhile.
            return
        part = draft.state.take(self.snapshot_chunk_bytes)
        draft.data.append(part)
        if draft.state.has_more:
            snapshot = draft.snapshot
            self.save(part_slot(snapshot, snapshot.part_count), pb.SnapshotPart(data=part))
            snapshot.part_count += 1
            self.set_timer("snapshot", 1)
        else:
            self.draft = None
            self.finish_snapshot(draft)

    def finish_snapshot(self, draft: Draft) -> None:
        """The last part makes the snapshot count; only then may go what it replaces."""
        snapshot = draft.snapshot
        snapshot.data = draft.data[-1]
        self.save(SNAPSHOT, snapshot)
        self.unjoined = draft
        if sum(map(len, draft.data)) < 4_000_000:  # A larger one waits until a follower needs it.
            snapshot.data = b"".join(draft.data)
        self.snapshot, index = snapshot, snapshot.last_included_index
        self.note("snapshot", index=index)
        self.log.snapshot_index, self.log.snapshot_term = index, snapshot.last_included_term
        # A follower that lags a little is spared the whole snapshot.
        through = max(self.log.base_index, index - self.snapshot_trailing_entries)
        through = min(through, self.saved_index) if self.role == pb.LEADER else through
        if through > self.log.base_index:
            self.discard(LOG, through)
            self.log.discard(through)

    # ------------------------------------------------------------------------------------ sending

    def needs_snapshot(self, progress: Progress) -> bool:
        needed = super().needs_snapshot(progress)
        if needed and self.unjoined:  # Joining takes long, and most snapshots are never sent.
            self.unjoined.snapshot.data = b"".join(self.unjoined.data)
            self.unjoined = None
        return needed

    @exercise(part=4, brief="send the next chunk of the snapshot to a follower (section 7)")
    def send_snapshot(self, peer: NodeId) -> None:
        """One chunk at a time, so that a slow link still carries heartbeats in between."""
        progress = self.followers[peer]
        if progress.snapshot_inflight:
            return
        if progress.snapshot is None:
            progress.snapshot, progress.snapshot_offset = self.snapshot, 0
        snapshot, offset = progress.snapshot, progress.snapshot_offset
        data = snapshot.data  # a copy of all, however little is sent of it
        chunk = data[offset : offset + self.snapshot_chunk_bytes]
        request = pb.InstallSnapshotRequest(
            term=self.current_term,
            leader_id=self.env.node_id,
            last_included_index=snapshot.last_included_index,
            last_included_term=snapshot.last_included_term,
            configuration=snapshot.configuration,
            offset=offset,
            data=chunk,
            done=offset + len(chunk) == len(data),
            round=self.round,
        )
        self.call(peer, request, timeout_ms=self.election_timeout_ms_max)
        progress.snapshot_inflight = True

    @exercise(part=4, brief="take the response to a chunk: send the next, or go on with the log")
    @on_response(pb.InstallSnapshotRequest, pb.InstallSnapshotResponse)
    def snapshot_stored(
        self, peer: NodeId, request: pb.InstallSnapshotRequest, response: pb.InstallSnapshotResponse
    ) -> None:
        """A follower says how many bytes it has, and whether the snapshot is installed there."""
        progress = self.heard_from(peer, request.term, response.term, request.round)
        if progress is None or progress.snapshot is None:
            return
        progress.snapshot_inflight = False
        progress.snapshot_offset = response.bytes_stored
        if response.installed:
            progress.snapshot = None
            progress.succeeded(request.last_included_index)
            self.follower_advanced(peer)
            self.advance_commit()
        if peer in self.followers:
            self.replicate(peer)

    # ---------------------------------------------------------------------------------- receiving

    @exercise(part=4, brief="collect chunks, install the snapshot when it is whole (section 7)")
    @handles(pb.InstallSnapshotRequest)
    def install_snapshot(
        self, request: pb.InstallSnapshotRequest, caller: Caller
    ) -> pb.InstallSnapshotResponse:
        """Receiver of InstallSnapshot (Figure 13)."""
        if not self.follow(request.term, request.leader_id):
            return pb.InstallSnapshotResponse(term=self.current_term)
        response = pb.InstallSnapshotResponse(term=self.current_term)
        if request.last_included_index > self.commit_index:
            self.collect(request)
            response.bytes_stored = len(self.incoming.data)
            if request.done and request.offset + len(request.data) == response.bytes_stored:
                self.install(self.incoming, request.leader_id)
                self.incoming = pb.Snapshot()
        response.installed = request.last_included_index <= self.commit_index
        return response

    def collect(self, request: pb.InstallSnapshotRequest) -> None:
        """Adds a chunk if it is the next one of the snapshot that is being collected."""
        held = self.incoming
        wanted = (request.term, request.last_included_index, request.last_included_term)
        # Two leaders may write the same state in another order, so their chunks do not mix.
        is_same = wanted == (self.incoming_term, held.last_included_index, held.last_included_term)
        data = held.data if is_same else b""
        self.incoming_term = request.term
        self.incoming = pb.Snapshot(  # A new one: a message keeps the memory of all it ever held.
            last_included_index=request.last_included_index,
            last_included_term=request.last_included_term,
            configuration=request.configuration,
            data=data + request.data if request.offset == len(data) else data,
        )

    @exercise(part=4, brief="replace state and log; keep entries behind a snapshot that matches")
    def install(self, snapshot: pb.Snapshot, leader: NodeId) -> None:
        """The snapshot replaces state and log; entries behind it that match stay."""
        # Saved before the log is touched: what was acknowledged must be on disk at every moment.
        self.snapshot = snapshot
        self.save(SNAPSHOT, snapshot)
        self.note("installed_snapshot", index=snapshot.last_included_index, leader=leader)
        matches = self.log.term_at(snapshot.last_included_index) == snapshot.last_included_term
        self.log.snapshot_index = snapshot.last_included_index
        self.log.snapshot_term = snapshot.last_included_term
        if not matches:
            self.drop_log()
        self.restore_state_machine(snapshot.data)
        self.commit_index = self.last_applied = snapshot.last_included_index
        self.log_truncated()

    def drop_what_snapshot_replaces(self) -> None:
        """A crash may have come between saving a snapshot, in `install`, and dropping what it
        replaces: a log that does not match is not ours."""
        index, log = self.log.snapshot_index, self.log
        held = log.base_index < index <= log.last_index
        if index > log.last_index or (held and log.entry(index).term != log.snapshot_term):
            self.drop_log()

    def drop_log(self) -> None:
        """The log begins anew behind the snapshot."""
        if self.log.last_index > self.log.base_index:
            self.truncate(LOG, self.log.first_index)
            self.log.truncate(self.log.first_index)
        self.discard(LOG, self.log.snapshot_index)
        self.log.discard(self.log.snapshot_index)

    # ------------------------------------------------------------------------ hooks of later layers

    def configuration_at(self, index: int) -> tuple[NodeId, ...]:
        """The voters as of the entry at `index`."""
        raise NotImplementedError

    def dump_state_machine(self) -> bytes:
        """The state machine as of last_applied, in one piece."""
        return self.copy_state_machine().take()

    def copy_state_machine(self) -> StateCopy:
        """The state machine as of last_applied."""
        raise NotImplementedError

    def restore_state_machine(self, data: bytes) -> None:
        """Replaces the state machine."""
        raise NotImplementedError
