"""Snapshots: part 4 of the course on Raft."""

from __future__ import annotations

import asyncio

from google.protobuf.message import Message

from labs.kit.grading.course import Part
from labs.kit.lab.check import expect, require
from labs.kit.lab.question import Right
from labs.raft.group import SIM_SETTINGS, SMALL_SNAPSHOTS, Group
from labs.raft.invariants import invariants
from labs.raft.lab import LAB
from nodes.core import Caller, NodeId
from nodes.cores.raft import Raft
from nodes.cores.raft.snapshots import SNAPSHOT
from protos import raft_pb2 as pb

PART = Part(
    LAB,
    4,
    "Snapshots",
    goal="Logs stay short, and servers that lag behind them get the state instead.",
    read="Raft paper 7 and Figure 13; thesis 5",
    guide="raft.md",
    nodes=3,
    client=Group,
    params=SMALL_SNAPSHOTS,
    sim_params=SIM_SETTINGS,
    watched=invariants,
    given="""
On disk: the slot SNAPSHOT holds a pb.Snapshot; self.snapshot is the latest one.
A large one has all its data once needs_snapshot(progress) has said yes; next_entries asks that.
self.log.snapshot_index and snapshot_term: where it ends; self.log.discard(through_index).
progress.snapshot, snapshot_offset, snapshot_inflight: the one being sent to a follower.
self.incoming: what has arrived of one that is being received; collect adds a chunk.
Given: collect, drop_log, dump_state_machine, restore_state_machine, configuration_at.
Settings: self.snapshot_chunk_bytes, self.snapshot_trailing_entries.
""",
)


@PART.check(
    points=8,
    paper="7, Figure 13",
    seeds=24,
    # In many pieces, or in one, which may repeat.
    params={**SMALL_SNAPSHOTS, "snapshot_chunk_bytes": (700, 65_536)},
    formerly=(
        "lagging-follower-gets-snapshot-with-lost-calls",
        "crashed-follower-gets-snapshot",
        "crashed-follower-gets-snapshot-with-lost-calls",
    ),
)
async def lagging_follower_gets_snapshot(group: Group) -> None:
    """A server whose missing entries were discarded catches up by a snapshot, whether it was cut
    off or down, and though calls get lost, doubled and late.

    1. Look at install_snapshot, and at what the leader does when an entry is gone. Then at chunks
       that arrive twice, late, or not at all.
    2. A follower that lacks discarded entries gets state instead of entries, and goes on from
       last_included_index. It says how much of the snapshot it has; the leader goes on from there.
       Applied state never goes back.
    3. collect each chunk, only if request.offset == len(incoming.data), and always answer
       bytes_stored. When all is there, install: save(SNAPSHOT, snapshot) before the log is touched,
       restore_state_machine(snapshot.data), commit_index = last_applied = last_included_index. An
       old snapshot (last_included_index <= commit_index) changes nothing.
    """
    group.value_bytes = 60
    for is_leader, is_down, late_ms in ((False, False, 0), (True, True, 0), (False, True, 120)):
        if late_ms:
            await group.faults.lose(10)
            await group.faults.duplicate(90)
            await group.faults.reorder(30, hold_ms=30)
        await group.commit_anyhow()
        leader = await group.leader()
        late = leader if is_leader else group.others(leader)[-1]
        view = await group.seen(late)
        term, missing = view.term, view.last_log_index + 1
        await (group.kill(late) if is_down else group.faults.isolate(late))
        await fill(group, late, missing, term if is_leader else 0)
        await group.heal_links()
        if late_ms:  # so that calls overtake each other
            for node in group.others(late):
                await group.faults.delay(node, late, late_ms // 2, late_ms // 2, one_way=True)
        await group.commit_anyhow(5)  # What comes late then meets a server that has gone on.
        await group.converged()
        view = await group.seen(late)
        expect(view.snapshot_index >= missing, f"{late} got a snapshot", f"{view.snapshot_index}")
        await logs_are_short(group)


lagging_follower_gets_snapshot.asks(
    "A follower needs an entry that the leader discarded, since a snapshot covers it. How does "
    "the follower catch up?",
    Right("the leader sends its snapshot, and then the log after it"),
    "another follower, which still has the entry, sends it",
    "the leader asks clients for the commands again",
    why="Entries flow from leaders to followers only (5), and where they are gone, "
    "InstallSnapshot takes their place (7, Figure 13). The follower then goes on with "
    "AppendEntries as usual.",
)


@lagging_follower_gets_snapshot.catches("holds at")
class SendsSnapshotWithoutState(Raft):
    """Sends followers where its snapshot ends, and an empty state machine."""

    def send_snapshot(self, peer: str) -> None:
        progress = self.followers[peer]
        if progress.snapshot is None and not progress.snapshot_inflight:
            data = pb.SnapshotData.FromString(self.snapshot.data)
            data.ClearField("state")
            progress.snapshot = pb.Snapshot(
                last_included_index=self.snapshot.last_included_index,
                last_included_term=self.snapshot.last_included_term,
                configuration=self.snapshot.configuration,
                data=data.SerializeToString(),
            )
            progress.snapshot_offset = 0
        super().send_snapshot(peer)


@lagging_follower_gets_snapshot.catches("same log")
class CollectsEveryChunk(Raft):
    """Adds each chunk of a snapshot as it comes, also one that it has already."""

    def collect(self, request: pb.InstallSnapshotRequest) -> None:
        held = len(self.incoming.data)
        super().collect(request)
        if request.offset < held == len(self.incoming.data):
            self.incoming.data += request.data


@lagging_follower_gets_snapshot.catches("holds at")
class SnapshotWithoutState(Raft):
    """Restores an empty state machine."""

    def restore_state_machine(self, data: bytes) -> None:
        restored = pb.SnapshotData.FromString(data)
        restored.ClearField("state")
        super().restore_state_machine(restored.SerializeToString())


@lagging_follower_gets_snapshot.catches("on disk before the log")
class DropsLogBeforeSnapshot(Raft):
    """Makes room for a snapshot first, and saves it after that."""

    def install(self, snapshot: pb.Snapshot, leader: NodeId) -> None:
        before = len(self._effects)
        super().install(snapshot, leader)
        self._effects.append(self._effects.pop(before))


@lagging_follower_gets_snapshot.catches("commit_index never goes back")
class InstallsOldSnapshots(Raft):
    """Installs a snapshot that comes late, and goes back to what that holds."""

    def install_snapshot(
        self, request: pb.InstallSnapshotRequest, caller: Caller
    ) -> pb.InstallSnapshotResponse:
        committed, self.commit_index = self.commit_index, 0
        response = super().install_snapshot(request, caller)
        self.commit_index = self.commit_index or committed
        return response


@PART.check(
    points=6,
    paper="7",
    guide="raft.md#raft-fsync",
    seeds=24,
    formerly=("second-restart-loses-nothing", "logs-stay-short", "snapshot-counts-in-elections"),
)
async def all_restart_from_snapshots(group: Group) -> None:
    """All servers restart from snapshot and the log behind it, also twice without a new snapshot in
    between; what was applied never goes back.

    1. Look at take_snapshot, at on_start of a server that has a snapshot, and at what is on disk
       after a restart.
    2. Snapshot first, then the log behind it. A snapshot stays on disk until a later one replaces
       it; restoring changes nothing. Where the log is empty, the snapshot's last index and term
       count in elections.
    3. take_snapshot: save(SNAPSHOT, ...) first, then discard(LOG, through) and
       self.log.discard(through), with through = last_applied - snapshot_trailing_entries, but not
       less than log.base_index. A crash may have come between the two: then both hold the same
       entries.
    """
    for _ in range(2):
        await group.commit(await group.leader(), group.setting("snapshot_threshold") * 3 // 2)
        applied = await group.converged()
        await group.wait(0.2)  # A view may be a moment ahead of the disk.
        before = await group.views()
        for _ in range(2):
            await group.kill(*group.nodes)
            await group.faults.heal()
            for node in group.nodes:
                snapshot_index = before[node].snapshot_index
                expect(snapshot_index > 0, f"{node} takes a snapshot", "it took none")
                view = await group.seen(node)
                expect(
                    view.last_applied >= snapshot_index,
                    f"{node} starts from its snapshot of {snapshot_index} entries",
                    f"it has applied {view.last_applied}",
                )
            leader = await group.leader()
            view = await group.seen(leader)
            expect(view.commit_index > applied, f"{applied} entries stay", f"{view.commit_index}")
            await group.check_at(leader)


@all_restart_from_snapshots.catches("does not hold")
class SnapshotNotSaved(Raft):
    """Drops the log that a snapshot stands for, and keeps the snapshot in memory only."""

    def save(self, slot: str, state: Message) -> None:
        if slot != SNAPSHOT:
            super().save(slot, state)


@all_restart_from_snapshots.catches("takes a snapshot")
class NeverSnapshots(Raft):
    """Lets its log grow for ever."""

    def take_snapshot(self) -> None:
        pass


@all_restart_from_snapshots.catches("name their last term", "of their own term")
class SnapshotWithoutTerm(Raft):
    """Its snapshots do not say of which term their last entry was."""

    def save(self, slot: str, state: Message) -> None:
        if isinstance(state, pb.Snapshot):
            state.last_included_term = 0
        super().save(slot, state)


async def logs_are_short(group: Group) -> None:
    """No server holds more than three snapshots' worth of entries, and those kept behind one.

    Two are not enough: who installs a snapshot of entries that it holds keeps them until its next.
    """
    trailing = group.setting("snapshot_trailing_entries")
    longest = 3 * group.setting("snapshot_threshold") + trailing
    for node, view in (await group.views()).items():
        count = view.last_log_index - view.first_log_index + 1
        expect(count <= longest, f"{node} keeps at most {longest} entries", f"{count}")


async def fill(group: Group, late: NodeId, missing: int, after_term: int) -> None:
    """Writes through the others until none of them holds the entry `missing` any more."""
    rest = group.others(late)
    for _ in range(20):
        leader = await group.leader(rest, after_term=after_term)
        count = group.setting("snapshot_threshold") // 2
        verdicts = await asyncio.gather(*(group.put(leader) for _ in range(count)))
        require("acknowledged" in verdicts, "no write was acknowledged")
        views = await group.views(rest)
        if all(view.first_log_index > missing for view in views.values()):
            return
    expect(False, f"the others discard entry {missing}", "they keep it")
