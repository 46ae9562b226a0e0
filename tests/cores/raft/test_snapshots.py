"""Log compaction: section 7, Figure 13, and thesis 5."""

from __future__ import annotations

from typing import Any

from nodes.core import (
    DURABLE,
    Append,
    Call,
    Core,
    Discard,
    Effect,
    Event,
    Respond,
    Save,
    Started,
    StoredLog,
    Truncate,
    saves_of,
)
from nodes.cores.raft.progress import Progress
from nodes.sim.cluster import SimCluster
from nodes.sim.loop import run_virtual
from nodes.sim.node import SimNode
from protos import kv_pb2 as kv
from protos import raft_pb2 as pb
from tests.support.raft_bench import (
    ELECTION_MAX_MS,
    ELECTION_MIN_MS,
    Bench,
    Effects,
    entries,
    put,
)
from tests.support.sim_bench import raft_leader, raft_spec

EAGER: dict[str, Any] = {"snapshot_threshold": 4, "snapshot_trailing_entries": 1}


def installed(effects: Effects) -> pb.InstallSnapshotResponse:
    return effects.response(pb.InstallSnapshotResponse)


def snapshot_data(value: bytes = b"snapshot") -> bytes:
    """A state machine that holds x."""
    state = kv.StateMachineState(values={"x": value})
    return pb.SnapshotData(state=state, digest=42).SerializeToString(deterministic=True)


def chunk(
    data: bytes,
    *,
    index: int = 5,
    offset: int = 0,
    size: int | None = None,
    term: int = 3,
    leader: str = "n2",
) -> pb.InstallSnapshotRequest:
    """A part of a snapshot up to `index`, of term 2."""
    end = len(data) if size is None else offset + size
    return pb.InstallSnapshotRequest(
        term=term,
        leader_id=leader,
        last_included_index=index,
        last_included_term=2,
        offset=offset,
        data=data[offset:end],
        done=end >= len(data),
        configuration=pb.Configuration(voters=["n1", "n2", "n3"]),
    )


def stale_read(bench: Bench, key: str = "x") -> bytes:
    request = kv.GetRequest(key=key, consistency=kv.STALE)
    return bench.ask(request, by="client").response(kv.GetResponse).value


# ------------------------------------------------------------------------------------------ taking


def test_never_compacts_when_told_so() -> None:
    """A threshold of 0 keeps the whole log."""
    bench = Bench(snapshot_threshold=0)
    bench.append(*entries(*[1] * 2000), commit=2000)
    assert bench.view.first_log_index == 1


def test_a_crash_at_any_point_of_compaction_loses_nothing() -> None:
    """Whatever prefix of the step's writes is on disk, the server comes back with all that was
    acknowledged (section 7)."""
    before = Bench(**EAGER)
    before.append(*entries(1, 1, 1), commit=3)
    effects = before.append(put(4, 1), prev=(3, 1), commit=4)
    writes = [effect for effect in effects if isinstance(effect, DURABLE)]
    assert len(writes) == 3  # Append, Save, Discard
    for kept in range(1, len(writes) + 1):
        bench = Bench(**EAGER)
        bench.append(*entries(1, 1, 1), commit=3)
        for effect in writes[:kept]:
            bench.disk.write(effect)
        bench.disk.sync()
        bench.restart()
        assert bench.view.last_log_index == 4
        assert bench.view.last_log_term == 1


def test_a_leader_drops_only_what_its_own_disk_holds() -> None:
    """Its followers may commit an entry before its own write of it; the snapshot may stand for that
    entry, but the log on disk goes on where it ends."""
    bench = Bench(snapshot_threshold=2, snapshot_trailing_entries=0)
    bench.serve()
    bench.ask(kv.PutRequest(key="x", value=b"1"), by="client")
    for peer in ("n2", "n3"):
        late = Call(peer, pb.AppendEntriesRequest(term=1, prev_log_index=1, prev_log_term=1), 100)
        [call] = bench.accept(late).calls(pb.AppendEntriesRequest)
        effects = bench.accept(call)
    assert bench.view.snapshot_index == 2
    assert effects.of(Discard) == [Discard("entries", 1)]
    bench.fire("flush")
    bench.restart()
    assert (bench.view.last_log_index, stale_read(bench)) == (2, b"1")


def _large_state(**params: Any) -> Bench:
    """A follower that is about to take a snapshot of ten values, each as large as a part."""
    bench = Bench(snapshot_threshold=11, snapshot_chunk_bytes=1000, **params)
    values = [put(index, 1, f"k{index}", bytes(1000)) for index in range(1, 11)]
    bench.append(*values, commit=10)
    return bench


def test_a_large_state_is_written_part_by_part() -> None:
    """A server that wrote it in one go would be silent for so long that it is taken for dead (5.2).
    Between two parts it hears others, and the snapshot is still of one moment (section 7)."""
    bench = _large_state()
    effects = bench.append(put(11, 1, "x", b"then"), prev=(10, 1), commit=11)
    steps = 0
    while "snapshot" in effects.timers():
        assert sum(save.state.ByteSize() for save in effects.of(Save)) < 2000
        assert bench.view.snapshot_index == 0
        bench.append(put(12 + steps, 1, "x", b"now"), prev=(11 + steps, 1), commit=12 + steps)
        steps += 1
        effects = bench.fire("snapshot")
    assert steps > 5
    assert bench.view.snapshot_index == 11
    state = pb.SnapshotData.FromString(bench.core.snapshot.data).state
    assert (len(state.values), state.values["x"]) == (11, b"then")
    bench.restart()
    assert bench.core.snapshot.data
    assert (bench.view.last_applied, stale_read(bench), stale_read(bench, "k1")) == (
        11,
        b"then",
        bytes(1000),
    )


def test_a_very_large_snapshot_is_joined_when_a_follower_needs_it() -> None:
    """To join it as it is finished would silence every server, for each snapshot (section 7)."""
    bench = Bench(snapshot_threshold=5, snapshot_trailing_entries=0)
    bench.append(*(put(index, 1, f"k{index}", bytes(1_000_000)) for index in range(1, 6)), commit=5)
    while not bench.view.snapshot_index:
        bench.fire("snapshot")
    assert len(bench.core.snapshot.data) < 2_000_000
    assert bench.core.needs_snapshot(Progress(1, 0, 0))
    assert len(pb.SnapshotData.FromString(bench.core.snapshot.data).state.values) == 5


def test_a_crash_between_two_parts_leaves_the_snapshot_before() -> None:
    """A new snapshot counts once all of it is on disk, and does not overwrite the old one before
    (section 7)."""
    bench = _large_state()
    bench.append(put(11, 1, "x", b"old"), prev=(10, 1), commit=11)
    for _ in range(10):
        bench.fire("snapshot")
    later = [put(index, 1, "x", b"new") for index in range(12, 23)]
    assert "snapshot" in bench.append(*later, prev=(11, 1), commit=22).timers()
    bench.fire("snapshot")
    bench.restart()
    assert (bench.view.snapshot_index, bench.view.last_log_index) == (11, 22)
    assert (stale_read(bench), stale_read(bench, "k1")) == (b"old", bytes(1000))


def test_a_leaders_snapshot_overtakes_one_that_is_being_written() -> None:
    """What was applied never goes back (section 7)."""
    bench = _large_state()
    bench.append(put(11, 1), prev=(10, 1), commit=11)
    assert installed(bench.ask(chunk(snapshot_data(), index=20))).installed
    assert not bench.fire("snapshot").of(Save)
    assert (bench.view.snapshot_index, stale_read(bench)) == (20, b"snapshot")


class SlowDisks(SimCluster):
    """Servers whose disks write 10 KB in a millisecond; they hear nothing meanwhile."""

    ordered_bytes = 0

    def step(self, node: SimNode, core: Core, event: Event) -> list[Effect]:
        effects = super().step(node, core, event)
        saves = [save for effect in effects for save in saves_of(effect)]
        self.ordered_bytes = sum(save.state.ByteSize() for save in saves)
        return effects

    def sync_ms(self) -> float:
        return self.ordered_bytes / 10_000


def test_a_snapshot_of_10_mb_deposes_no_leader() -> None:
    """All servers take it at the same time, on disks that need more than an election timeout for
    it."""

    async def story() -> None:
        async with SlowDisks(raft_spec(snapshot_threshold=50)) as cluster:
            leader = await raft_leader(cluster)
            before = await cluster.view(leader)
            for number in range(50):
                value = kv.PutRequest(key=f"k{number}", value=bytes(200_000))
                await cluster.call(leader, value, timeout_ms=1000)
            await cluster.sleep(5 * ELECTION_MAX_MS)
            after = await cluster.view(leader)
            assert isinstance(before, pb.RaftView)
            assert isinstance(after, pb.RaftView)
            assert after.snapshot_index >= 50
            assert (after.role, after.term) == (pb.LEADER, before.term)

    run_virtual(story)


# ---------------------------------------------------------------------------- receiving (Figure 13)


def test_a_newer_snapshot_replaces_a_partial_one() -> None:
    """A partial snapshot with another index is discarded (Figure 13, rule 5)."""
    bench = Bench()
    bench.ask(chunk(snapshot_data(b"old"), index=5, size=4))
    response = installed(bench.ask(chunk(snapshot_data(b"new"), index=7)))
    assert response.installed
    assert (bench.view.snapshot_index, stale_read(bench)) == (7, b"new")


def test_matching_entries_behind_the_snapshot_are_kept() -> None:
    """If an existing entry has the index and term of the snapshot's last one, what follows it is
    retained (Figure 13, rule 6)."""
    bench = Bench()
    bench.append(*entries(1, 1, 1, 2, 2, 2, 2), term=2)
    effects = bench.ask(chunk(snapshot_data()))
    assert installed(effects).installed
    assert not effects.of(Truncate)
    assert bench.view.last_log_index == 7
    assert (bench.view.commit_index, bench.view.last_applied) == (5, 5)


def test_a_conflicting_log_is_discarded() -> None:
    """Otherwise the entire log goes (Figure 13, rule 7)."""
    bench = Bench()
    bench.append(*entries(1, 1, 1, 1, 1, 1, 1), term=1)
    effects = bench.ask(chunk(snapshot_data()))
    assert effects.place(Truncate) < effects.place(Discard) < effects.place(Respond)
    assert (bench.view.first_log_index, bench.view.last_log_index) == (6, 5)
    bench.restart()
    assert (bench.view.first_log_index, bench.view.last_log_index) == (6, 5)


def test_entries_before_the_snapshot_are_skipped() -> None:
    """AppendEntries that begin before the snapshot vouch for what it already holds."""
    bench = Bench()
    bench.ask(chunk(snapshot_data()))
    log = [put(4, 2), put(5, 2), put(6, 3)]
    effects = bench.append(*log, term=3, prev=(3, 2))
    assert effects.response(pb.AppendEntriesResponse).success
    assert [append.first_index for append in effects.of(Append)] == [6]


def test_a_crash_at_any_point_of_an_installation_keeps_what_was_acknowledged() -> None:
    """Whatever prefix of the writes is on disk, the server comes back either as before, or with the
    snapshot and a log that begins behind it."""
    data = snapshot_data()
    probe = Bench()
    probe.append(*entries(1, 1, 1, 1, 1, 1, 1))
    effects = probe.ask(chunk(data))
    writes = [effect for effect in effects if isinstance(effect, DURABLE)]
    for kept in range(len(writes) + 1):
        bench = Bench()
        bench.append(*entries(1, 1, 1, 1, 1, 1, 1))
        for effect in writes[:kept]:
            bench.disk.write(effect)
        bench.disk.sync()
        bench.restart()
        whole = bench.view.snapshot_index == 5
        assert (bench.view.first_log_index, bench.view.last_log_index) == (
            (6, 5) if whole else (1, 7)
        )
        assert bench.view.last_log_term == (2 if whole else 1)


def test_a_log_that_ends_before_the_snapshot_is_not_used() -> None:
    """A leader may snapshot what its followers committed before its own disk has it all; after a
    crash there, the log begins anew behind the snapshot."""
    bench = Bench()
    saved = pb.Snapshot(last_included_index=5, last_included_term=2, data=snapshot_data())
    bench.step(Started({"snapshot": saved}, {"entries": StoredLog(1, tuple(entries(1, 1, 1)))}))
    assert (bench.view.first_log_index, bench.view.last_log_index) == (6, 5)


# ------------------------------------------------------------------------------------------ sending


def _leader_with_snapshot(**params: Any) -> tuple[Bench, Call]:
    """A leader whose follower n3 lacks what the snapshot replaced, and its first chunk to n3."""
    bench = Bench(**(EAGER | params))
    bench.append(*entries(1, 1, 1, 1, 1, 1), commit=6)
    bench.wait(ELECTION_MAX_MS)
    calls = bench.lead().calls(pb.AppendEntriesRequest)
    call = next(call for call in calls if call.peer == "n3")
    rejected = pb.AppendEntriesResponse(term=2, conflict_index=1)
    effects = bench.respond(call, rejected)
    [sent] = effects.calls(pb.InstallSnapshotRequest)
    return bench, sent


def request_of(call: Call) -> pb.InstallSnapshotRequest:
    assert isinstance(call.request, pb.InstallSnapshotRequest)
    return call.request


def test_goes_on_from_where_the_follower_is() -> None:
    """A follower that restarted in the middle has nothing; the leader begins again."""
    bench, call = _leader_with_snapshot(snapshot_chunk_bytes=5)
    stored = pb.InstallSnapshotResponse(term=2, bytes_stored=5)
    [call] = bench.respond(call, stored).calls(pb.InstallSnapshotRequest)
    assert request_of(call).offset == 5
    forgot = pb.InstallSnapshotResponse(term=2, bytes_stored=0)
    [call] = bench.respond(call, forgot).calls(pb.InstallSnapshotRequest)
    assert request_of(call).offset == 0


def test_heartbeats_go_on_while_a_snapshot_is_sent() -> None:
    """A slow transfer must not look like a dead leader (5.2)."""
    bench, _ = _leader_with_snapshot(snapshot_chunk_bytes=5)
    effects = bench.fire("heartbeat")
    assert effects.sent("n3", pb.AppendEntriesRequest) == pb.AppendEntriesRequest(
        term=2, leader_id="n1", leader_commit=bench.view.commit_index, round=bench.core.round
    )
    assert not effects.calls(pb.InstallSnapshotRequest)  # One chunk is on its way already.


def test_a_snapshot_response_is_word_of_a_follower() -> None:
    """A leader that only sends snapshots has not lost contact (thesis 6.2)."""
    bench, call = _leader_with_snapshot(snapshot_chunk_bytes=5)
    bench.wait(ELECTION_MAX_MS + 1)
    bench.respond(call, pb.InstallSnapshotResponse(term=2, bytes_stored=5))
    bench.fire("heartbeat")
    assert bench.view.role == pb.LEADER


def test_the_kept_tail_spares_a_snapshot() -> None:
    """A follower that lacks no more than the tail is sent entries (thesis 5.1.2)."""
    bench = Bench(snapshot_threshold=4, snapshot_trailing_entries=3)
    bench.append(*entries(1, 1, 1, 1), commit=4)
    bench.wait(ELECTION_MIN_MS * 2)
    call = bench.lead().calls(pb.AppendEntriesRequest)[0]
    behind = pb.AppendEntriesResponse(term=2, conflict_index=3)
    request = bench.respond(call, behind).sent("n2", pb.AppendEntriesRequest)
    assert [entry.index for entry in request.entries] == [3, 4, 5]
