"""What each wrong belief costs, and what helps."""

from __future__ import annotations

import asyncio
from collections import deque
from contextlib import suppress
from itertools import combinations
from typing import Final

from labs.fallacies.client import FallaciesClient
from labs.kit.experiment import Claim, Measure, Trial, Variant, experiment
from labs.kit.lab import Setting
from labs.kit.lab.check import require
from labs.kit.lab.client import Ask
from nodes.cluster.api import CLIENT, Indeterminate, Refused
from nodes.cluster.faults import kinds
from nodes.core import NodeId
from protos import fallacies_pb2 as pb

QUIET: Final = {"rate": 0}  # n1 sends nothing by itself
SERVER: Final = "n2"
STALL_MS: Final = 1000

# ----------------------------------------------------------------------------------------- overload


@experiment(
    measures={"down": Measure("s", "until requests are answered in time again, or the trial ends")},
    variants=(
        Variant("retries", {"backoff_ms": 500}, words="three attempts, with random back-off"),
        Variant("once", {"attempts": 1}, words="one attempt", short_real=False),
        Variant("breaker", {"breaker": "on"}, words="a circuit breaker", short_real=False),
        Variant(
            "careful",
            {"budget_percent": 10, "expired": "drop"},
            words="a retry budget, and expired requests are dropped",
        ),
    ),
    answer="With three attempts per request and back-off, it was still down after {down_retries}. "
    "With a retry budget, and if expired requests are dropped, it's {down_careful}.",
    faults=("pause",),
    nodes=2,
    params={"timeout_ms": 500},
    settings=(Setting("watch_s", 60, "how many seconds each trial lasts", minimum=5),),
    short={"watch_s": 8},
    trials_sim=3,
    trials_real=1,
)
async def retry_storm(trial: Trial) -> None:
    """A server stalls for one second, at 80% load. How long is the service down?"""
    await trial.sleep(1000)
    await trial.inject(kinds.Pause((SERVER,)))
    await trial.sleep(STALL_MS)
    await trial.inject(kinds.Resume((SERVER,)))
    trial.measure("down", await _outage_s(trial, trial.number_of("watch_s")))


async def _outage_s(trial: Trial, watch_s: int) -> float:
    """From now until the first answer, if most requests are answered from then on."""
    began_ms = silent_until_ms = trial.now_ms()
    before = await _answered(trial)
    seen = deque([(began_ms, before)])
    while seen[-1][0] < began_ms + 1000 * watch_s:
        await trial.sleep(100)
        seen.append((trial.now_ms(), await _answered(trial)))
        if seen[-1][1] == before:
            silent_until_ms = seen[-1][0]
        took_ms, answered = (last - first for first, last in zip(seen[0], seen[-1], strict=True))
        if took_ms >= 1000:
            if answered >= 0.8 * trial.number_of("rate") * took_ms / 1000:
                return (silent_until_ms - began_ms) / 1000
            seen.popleft()
    return watch_s


async def _answered(trial: Trial) -> int:
    """How many requests n1 has got an answer to, in time."""
    view = await trial.cluster.view("n1")
    require(isinstance(view, pb.FallaciesView), "n1 did not show itself")
    assert isinstance(view, pb.FallaciesView)
    return view.answered


retry_storm.claims(
    STORM := Claim(
        "retries-keep-it-down",
        "with retries it stays down until the trial ends, although random back-off spreads them "
        "out",
        lambda m: m["down_retries"] >= 8,
    ),
    Claim(
        "budget-and-expiry-end-it",
        "with a retry budget, and if expired requests are dropped, it's back in a second or two",
        lambda m: m["down_careful"] <= 2,
    ),
    Claim(
        "without-retries-the-queue-empties",
        "with one attempt each, it takes 1.5 s until the queue is short enough, as predicted by "
        "theory",
        lambda m: 1 <= m["down_once"] <= 2.5,
    ),
    Claim(
        "a-breaker-empties-the-queue",
        "a circuit breaker ends the outage, too, because it lets the queue drain",
        lambda m: m["down_breaker"] <= 4,
    ),
)
retry_storm.asks(
    "A server at 80% load stalls for a second. Clients try each request three times, with "
    "back-off. What happens?",
    "it's back after about five seconds, because it has 20% to spare",
    "it's back at once",
    STORM,
    why="Waiting in its queue takes longer than the timeout, so each request is late and is sent "
    "three times. That's more than twice what the server can handle.",
)

# ------------------------------------------------------------------------------------------ network


@experiment(
    measures={
        "alone": Measure("%", "of all attacks were made by one general alone", "mean"),
        "attacks": Measure("%", "of all plans ended in an attack", "mean"),
    },
    variants=(
        Variant("0", words="no confirmation"),
        Variant("1", words="one confirmation"),
        Variant("4", words="four confirmations"),
    ),
    answer="In {alone_0} of the attacks without a confirmation, {alone_1} with one, and {alone_4} "
    "with four. Confirmations only make attacks rarer: {attacks_0}, {attacks_1} and {attacks_4} "
    "of the plans.",
    faults=("lose",),
    nodes=2,
    params=QUIET,
    trials_sim=5,
    trials_real=1,
)
async def two_generals(trial: Trial) -> None:
    """One messenger in five gets lost. How often does a general attack alone?"""
    await trial.inject(kinds.Lose(20, which="requests"))
    await trial.sleep(100)
    times, client = 500, FallaciesClient(trial.cluster)
    outcome = await client.attack(confirmations=int(trial.variant), times=times)
    require(bool(outcome.ok), f"the generals made no plans: {outcome.error}")
    alone, together = outcome.details["alone"], outcome.details["together"]
    trial.measure("alone", 100 * alone / max(1, alone + together))
    trial.measure("attacks", 100 * (alone + together) / times)


two_generals.claims(
    GENERALS := Claim(
        "confirmations-buy-nothing",
        "in one attack out of five, however many messengers confirm each other",
        lambda m: all(10 <= m[f"alone_{count}"] <= 30 for count in (0, 1, 4)),
    ),
    Claim(
        "attacks-get-rarer",
        "with four confirmations, fewer than half of the plans end in an attack",
        lambda m: m["attacks_0"] == 100 and 30 <= m["attacks_4"] <= 50,
    ),
)
two_generals.asks(
    "One messenger in five gets lost. How many of the attacks are made by one general alone?",
    "one in five, and hardly any if four messengers confirm each other",
    GENERALS,
    "none, if each general waits for a confirmation",
    why="The general who sends the last messenger can't know whether he arrived. Another "
    "confirmation only passes the problem on to the other general.",
)


@experiment(
    measures={
        "refused": Measure("ms", "until the client knows: the process is gone"),
        "reset": Measure("ms", "the process dies while it handles the request"),
        "cut": Measure("ms", "packets vanish, and the client waits for 500 ms"),
        "paused": Measure("ms", "the process is stopped, and the client waits for 500 ms"),
        "patient": Measure("ms", "the same, and the client waits for 2 s"),
    },
    answer="At once if the process is gone ({refused}) or dies ({reset}). Otherwise never: the "
    "client only gives up, after {paused}, or after {patient} with a longer timeout.",
    faults=("kill", "pause"),  # clients record nothing by which a cut could be seen to act
    nodes=2,
    params={**QUIET, "work_ms": 300},
    trials_sim=5,
    trials_real=1,
)
async def four_silences(trial: Trial) -> None:
    """A server does not answer. When does its client know?"""
    await _connected(trial)
    asked_ms, waiting = trial.now_ms(), asyncio.ensure_future(_knows_after_ms(trial, 5000))
    await trial.sleep(100)
    killed_ms = trial.now_ms()
    await trial.inject(kinds.Kill((SERVER,)))
    trial.measure("reset", asked_ms + await waiting - killed_ms)
    trial.measure("refused", await _knows_after_ms(trial, 5000))
    await trial.heal()
    await _connected(trial)
    await trial.inject(kinds.Cut(CLIENT, SERVER))
    trial.measure("cut", await _knows_after_ms(trial, 500))
    await trial.heal()
    await _connected(trial)
    await trial.inject(kinds.Pause((SERVER,)))
    trial.measure("paused", await _knows_after_ms(trial, 500))
    trial.measure("patient", await _knows_after_ms(trial, 2000))


async def _connected(trial: Trial) -> None:
    """A client that has just been refused does not try again at once."""

    async def is_served() -> bool:
        return bool((await FallaciesClient(trial.cluster).lookup(ask=Ask(SERVER))).ok)

    await trial.cluster.until("the server answers", is_served, within_ms=10_000)


async def _knows_after_ms(trial: Trial, timeout_ms: int) -> float:
    """How long a client waits for an answer that never comes."""
    began_ms, request = trial.now_ms(), pb.AskRequest(left_ms=timeout_ms)
    with suppress(Refused, Indeterminate):
        await trial.cluster.call(SERVER, request, timeout_ms=timeout_ms)
        trial.evidence.require(False, "the server answered")
    return trial.now_ms() - began_ms


four_silences.claims(
    SILENCE := Claim(
        "silence-lasts-as-long-as-your-patience",
        "only when it gives up, because a cut and a stopped process look the same: silence",
        lambda m: (
            490 <= m["cut"] <= 900 and 490 <= m["paused"] <= 900 and 1990 <= m["patient"] <= 2400
        ),
    ),
    Claim(
        "a-dead-process-says-so",
        "if the process is gone, its kernel answers for it within milliseconds",
        lambda m: m["refused"] <= 200 and m["reset"] <= 200,
    ),
)
four_silences.asks(
    "A server process is stopped, not killed. When does its client learn that?",
    "at once, because the connection is refused",
    "after a few seconds, because the operating system notices",
    SILENCE,
    why="The server's kernel still accepts connections and data for the stopped process. As far "
    "as the kernel knows, nothing is wrong.",
)

# ----------------------------------------------------------------------------------------- versions


@experiment(
    measures={
        "lost": Measure("%", "of the urgent parcels are lost while one of 8 nodes is old", "mean"),
        "errors": Measure("%", "of requests fail during the upgrade", "mean"),
    },
    variants=(
        Variant("reused", words="a field gets a new meaning"),
        Variant("new", {"change": "new-field"}, words="a new field"),
        Variant(
            "strict",
            {"change": "new-field", "reader": "strict"},
            words="a new field, but readers refuse fields that they don't know",
        ),
    ),
    answer="{lost_reused} are lost if an old field gets a new meaning, and {lost_new:n} if there "
    "is a new field. If old nodes refuse unknown fields, {errors_strict} of all requests fail.",
    nodes=8,
    params=QUIET,
    trials_sim=1,
    trials_real=1,
)
async def mixed_versions(trial: Trial) -> None:
    """Eight nodes are upgraded, one after the other. What happens to urgent parcels?"""
    client, nodes = FallaciesClient(trial.cluster), trial.cluster.nodes
    errors = 0
    for node in nodes:
        outcomes = [await client.send("book", express=True, ask=Ask(one)) for one in nodes]
        errors += sum(not one.ok for one in outcomes)
        lost = sum(one.value == b"not at all" for one in outcomes)
        await client.release(2, ask=Ask(node))
    trial.measure("lost", 100 * lost / len(nodes))
    trial.measure("errors", 100 * errors / len(nodes) ** 2)


mixed_versions.claims(
    MIXED := Claim(
        "an-old-node-does-the-old-thing",
        "with one old node of eight, one parcel in eight is lost, without any error",
        lambda m: m["lost_reused"] == 12.5 and m["errors_reused"] == 0,
    ),
    Claim(
        "new-fields-do-no-harm",
        "with a new field nothing is lost, and nothing fails",
        lambda m: m["lost_new"] == 0 == m["errors_new"],
    ),
    Claim(
        "strict-readers-break-upgrades",
        "half of all requests fail during the upgrade if old nodes refuse new fields",
        lambda m: 40 <= m["errors_strict"] <= 60,
    ),
)
mixed_versions.asks(
    "An unused field gets a new meaning. One of eight nodes still has the old code. What do users "
    "see?",
    MIXED,
    "errors from the old node, because it doesn't know the new meaning",
    "nothing, because the field wasn't in use any more",
    why="The old code still has the old meaning, and acts on it. That's how Knight Capital lost "
    "$460 million.",
)


@experiment(
    measures={"lost": Measure("%", "of the newer changes were replaced by an older one", "mean")},
    variants=(
        Variant("ignored", words="the last one wins"),
        Variant("compared", {"versions": "compared"}, words="versions are compared"),
    ),
    answer="In {lost_ignored} of all trials if the last write wins, and in {lost_compared} if "
    "versions are compared.",
    faults=("pause",),
    nodes=3,
    params=QUIET,
    trials_sim=5,
    trials_real=1,
)
async def stale_writer(trial: Trial) -> None:
    """A program is paused, and applies an old change late. Is the newer one lost?"""
    client = FallaciesClient(trial.cluster)
    await client.lookup(ask=Ask("n1"))  # Connects: a paused node takes no new connection.
    await trial.inject(kinds.Pause(("n1",)))
    # It is on its way; whoever asked for it gives up.
    await client.publish(1, "old", ask=Ask("n1", timeout_ms=300))
    newer = await client.publish(2, "new", ask=Ask("n2"))
    require(bool(newer.ok), f"the newer change was not made: {newer.error}")
    await trial.inject(kinds.Resume(("n1",)))
    await trial.sleep(100)
    # n1 does one thing after the other: it has passed on the old change before it asks for this.
    found = await client.lookup(ask=Ask("n1"))
    require(bool(found.ok), f"the address was not found: {found.error}")
    trial.measure("lost", 100 * (found.value != b"new"))


stale_writer.claims(
    STALE := Claim(
        "late-and-old-wins",
        "the old change replaces the newer one, unless versions are compared",
        lambda m: m["lost_ignored"] == 100 and m["lost_compared"] == 0,
    )
)
stale_writer.asks(
    "Two programs change an address. One was paused, and applies an old change late. Which change "
    "survives?",
    "the newer one, because it was made later",
    "both, as a conflict",
    STALE,
    why="The paused program doesn't know that it is late. Only the system that stores the data "
    "can tell. This is how DynamoDB's address was lost in October 2025.",
)

# --------------------------------------------------------------------------------------- dependence


@experiment(
    measures={"affected": Measure("%", "of the customers get no service", "mean")},
    variants=(
        Variant("shared", words="all share eight workers"),
        Variant("shuffled", words="two workers for each"),
    ),
    answer="{affected_shared} if all customers share the workers. If each customer has two of the "
    "eight, {affected_shuffled}: only those with the same two.",
    faults=("crash-at",),
    nodes=8,
    params=QUIET,
    trials_sim=1,
    trials_real=1,
)
async def shuffle_sharding(trial: Trial) -> None:
    """One customer's request kills every worker that reads it. How many others are affected?"""
    client, workers = FallaciesClient(trial.cluster), trial.cluster.nodes
    pairs = [*combinations(workers, 2)]  # dealt out in turn: 28 customers have 28 different ones
    mine: list[tuple[NodeId, ...]] = [workers] * 28 if trial.variant == "shared" else [*pairs]
    await trial.inject(kinds.CrashAt(tuple(mine[0]), "poison"))  # no other worker will see it

    async def is_served(customer: int, item: str) -> bool:
        """By one of its workers: it tries one after the other."""
        for worker in mine[customer]:
            if (await client.send(item, ask=Ask(worker))).ok:
                return True
        return False

    require(not await is_served(0, "poison"), "a worker survived the poison")
    served = [await is_served(customer, "book") for customer in range(len(mine))]
    trial.measure("affected", 100 * served.count(False) / len(mine))


shuffle_sharding.claims(
    SHUFFLED := Claim(
        "two-of-eight-protect-the-others",
        "one in 28, or 3.6%, if each customer has two workers of eight",
        lambda m: 3.5 <= m["affected_shuffled"] <= 3.7,
    ),
    Claim(
        "a-shared-pool-fails-for-all",
        "all of them if they share the workers, because retries carry the poison to every worker",
        lambda m: m["affected_shared"] == 100,
    ),
)
shuffle_sharding.asks(
    "Each customer has two of eight workers. One customer kills both of its own. How many "
    "customers have no worker left?",
    "one in four, because two of eight workers are gone",
    SHUFFLED,
    "nearly half, because that many have at least one of these two",
    why="There are 28 pairs of workers, and only customers with the same pair lose both.",
)


@experiment(
    measures={
        "served": Measure("%", "of requests succeed without the control plane", "mean"),
        "changes": Measure("changes", "go through in the meantime", "sum"),
        "started": Measure("nodes", "of 2 start again after both were down"),
    },
    variants=(
        Variant("asked", words="nodes ask for each request"),
        Variant("copied", {"settings": "copied"}, words="nodes have a copy on disk"),
    ),
    answer="{served_copied} if each node has a copy on disk, and {served_asked} if it doesn't. "
    "After both services were down, {started_copied:n} and {started_asked:n} of 2 start again.",
    faults=("kill",),
    nodes=2,
    params=QUIET,
    trials_sim=5,
    trials_real=1,
)
async def static_stability(trial: Trial) -> None:
    """The control plane is down. How many requests still succeed?"""
    client = FallaciesClient(trial.cluster)
    made = await client.publish(1, "10.0.0.1")
    require(bool(made.ok), f"no address was published: {made.error}")
    await trial.sleep(500)  # for copies
    await trial.inject(kinds.Kill(("n2",)))
    served = [bool((await client.lookup(ask=Ask("n1"))).ok) for _ in range(20)]
    trial.measure("served", 100 * sum(served) / len(served))
    trial.measure("changes", bool((await client.publish(2, "10.0.0.2")).ok))
    await trial.inject(kinds.Kill(("n1",)))
    await trial.heal()
    await trial.sleep(2000)
    trial.measure(
        "started", sum([bool((await client.lookup(ask=Ask(one))).ok) for one in ("n1", "n2")])
    )


static_stability.claims(
    STABLE := Claim(
        "a-copy-keeps-the-service-up",
        "all of them if each node has its own copy of the settings; only changes have to wait",
        lambda m: m["served_copied"] == 100 and m["changes_copied"] == 0 == m["served_asked"],
    ),
    Claim(
        "a-circle-never-starts",
        "if each of two services needs the other one to start, neither of them starts",
        lambda m: m["started_asked"] == 0 and m["started_copied"] == 2,
    ),
)
static_stability.asks(
    "The service that hands out settings is down. Which requests to other services still succeed?",
    "none, because every request needs its settings",
    "only those within the first minutes",
    STABLE,
    why="Old settings are nearly always good enough, so each node can keep a copy on disk.",
)

EXPERIMENTS = (
    retry_storm,
    two_generals,
    four_silences,
    mixed_versions,
    stale_writer,
    shuffle_sharding,
    static_stability,
)
