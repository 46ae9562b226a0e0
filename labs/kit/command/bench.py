"""`lab bench LAB`: measured beside its peers, in one run."""

from __future__ import annotations

import time
from collections.abc import Coroutine, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from labs.kit.command.options import JsonFlag, LabArgument, written
from labs.kit.command.run_lists import print_tables
from labs.kit.lab.errors import DONE, LabError
from labs.kit.show.output import print_json, tell, write_file
from labs.kit.show.text import visible
from nodes.parts.fact import fact

if TYPE_CHECKING:
    from rich.table import Table

SWEEP_S, SWEEP_QUICK_S = 1.5, 0.3  # of each combination
PROFILE_S, PROFILE_QUICK_S = 5.0, 1.5  # of each load


def bench(
    lab: LabArgument,
    rounds: Annotated[
        int | None,
        typer.Option(
            min=1,
            max=100,
            help="Rounds, all in turn in each. Default: 3, with --quick 2.",
            metavar="N",
        ),
    ] = None,
    nodes: Annotated[
        int, typer.Option(min=3, max=9, help="Nodes of each cluster.", metavar="N")
    ] = 3,
    peers: Annotated[
        str | None,
        typer.Option(help="Of ceiling, etcd, pysyncobj; or none. Default: all.", metavar="NAMES"),
    ] = None,
    quick: Annotated[bool, typer.Option("--quick", help="Less of everything: a minute.")] = False,
    sweep: Annotated[
        bool, typer.Option("--sweep", help="Instead: nodes, value sizes, clients; ours only.")
    ] = False,
    profile: Annotated[
        bool, typer.Option("--profile", help="Instead: where the time of a write goes; ours only.")
    ] = False,
    svg: Annotated[Path | None, written("Draw a chart into this file.")] = None,
    json: JsonFlag = False,
) -> int:
    """Measure a lab beside its peers. Examples: lab bench raft --quick; lab bench raft --svg b.svg

    Everything runs on this machine, one after the other, in turn; so quote the ratios.
    """
    if sweep and profile:
        raise LabError("give --sweep or --profile, not both")
    if profile and svg is not None:
        raise LabError("--svg: a profile is tables only; leave --svg out, or take --json")
    began = time.monotonic()
    if profile:
        outcome = _interruptible(_profile(lab, nodes, quick))
    elif sweep:
        outcome = _interruptible(_sweep(lab, rounds, quick))
    else:
        outcome = _interruptible(_compare(lab, rounds, nodes, peers, quick))
    if svg is not None:
        write_file(svg, outcome.picture)
    if json:
        print_json(outcome.document)
    else:
        print_tables(*outcome.tables)
        for remark in outcome.remarks:
            tell(visible(remark))
    tell(f"took {time.monotonic() - began:.0f} s")
    return DONE


@fact
class Benched:
    """What a benchmark found, in its three shapes."""

    document: dict[str, Any]
    picture: str
    tables: Sequence[Table]
    remarks: Sequence[str]


async def _compare(
    lab: str, rounds: int | None, nodes: int, peers: str | None, quick: bool
) -> Benched:
    from labs.kit.experiment.bench.bench import chosen_peers, find_peers, load_bench
    from labs.kit.experiment.bench.report import (
        chart,
        document,
        figures_table,
        ratios_table,
        remarks,
    )
    from labs.kit.experiment.bench.rounds import FULL, QUICK, run_rounds

    found = load_bench(lab)
    others, left_out = find_peers(chosen_peers(found, peers), nodes)
    if quick:
        left_out += [
            (one.name, "takes a run without --quick")
            for one in others
            if one.name in found.not_quick
        ]
        others = [one for one in others if one.name not in found.not_quick]
    contenders = [*found.own(nodes), *others]
    for name, reason in left_out:
        tell(f"left out: {name}: {visible(reason)}")
    effort = QUICK if quick else FULL
    effort = replace(effort, rounds=rounds or effort.rounds)
    results = await run_rounds(contenders, effort, _told)
    made = document(found, nodes, contenders, left_out, results)
    tables = [figures_table(made), ratios_table(made)]
    return Benched(made, chart(made), tables, remarks(made))


async def _sweep(lab: str, rounds: int | None, quick: bool) -> Benched:
    from labs.kit.experiment.bench import sizes
    from labs.kit.experiment.bench.bench import load_bench

    found = load_bench(lab)
    rounds = rounds or (1 if quick else 3)
    seconds = SWEEP_QUICK_S if quick else SWEEP_S
    cells = await sizes.run_sizes(found.as_learned, rounds=rounds, seconds=seconds, tell=_told)
    made = sizes.document(lab, cells, rounds)
    tables = [sizes.table(made, name) for name in made["contenders"]]
    return Benched(made, sizes.chart(made), tables, sizes.remarks(made))


async def _profile(lab: str, nodes: int, quick: bool) -> Benched:
    from labs.kit.experiment.bench.bench import load_bench
    from labs.kit.experiment.bench.profiling import profile, tables

    found = load_bench(lab)
    seconds = PROFILE_QUICK_S if quick else PROFILE_S
    documents = [
        await profile(contender, replicate=found.replicate, seconds=seconds, tell=_told)
        for contender in found.as_learned(nodes)
    ]
    made = [table for one in documents for table in tables(one)]
    return Benched({"lab": lab, "nodes": nodes, "profiles": documents}, "", made, [])


def _told(line: str) -> None:
    tell(visible(line))


def _interruptible(work: Coroutine[Any, Any, Benched]) -> Benched:
    """Runs it; what a contender or a runtime could not do is one line."""
    import uvloop  # the clients share their processors with what they measure

    from labs.kit.command.interruptible import run_interruptible
    from labs.kit.experiment.bench.contender import ContenderFailed
    from nodes.cluster.api import RuntimeFailure

    try:
        return run_interruptible(work, uvloop.new_event_loop)
    except (ContenderFailed, RuntimeFailure) as error:
        raise LabError(str(error)) from error
