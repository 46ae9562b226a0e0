"""Steps per second and core of an idle Raft of five: python -m tests.benchmarks.simulator."""

from __future__ import annotations

import time

from labs.kit.experiment.bench.ratios import short
from nodes.sim.cluster import SimCluster, simulate
from tests.support.sim_bench import raft_leader, raft_spec


async def steps_per_s(cluster: SimCluster) -> float:
    await raft_leader(cluster)
    steps, began_s = cluster.steps, time.process_time()
    await cluster.sleep(100_000)
    return (cluster.steps - steps) / (time.process_time() - began_s)


if __name__ == "__main__":
    rates = sorted(simulate(raft_spec(5, seed=seed), steps_per_s) for seed in range(9))
    least, median, most = map(short, rates[::4])
    print(f"{median} steps per second ({least}-{most})")
