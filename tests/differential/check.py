#!/usr/bin/env python3
"""Checks that each outcome of generated scenarios on Plait is among their outcomes on one real MariaDB.

    tests/differential/check.py                       the seeds of the record; it needs no MariaDB
    tests/differential/check.py --seeds 5001..6001    these seeds, on a MariaDB that it starts
    tests/differential/check.py --seeds 7 --print     the scenario
    tests/differential/check.py --write-record        after a change of the generator

It exits with 1 if an outcome is wrong, or if Plait refuses so many transactions that the check says little.
"""

import argparse
import json
import shutil
import signal
import subprocess
import sys
from collections import Counter
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import TYPE_CHECKING

from generate import generate
from outline import Outline
from scenario import Outcome, Scenario, outcome_digest
from simulated import Place, Run, Simulator

if TYPE_CHECKING:
    from real import Server

# Each line has a seed, the digest of its scenario, and the digests of MariaDB's outcomes.
RECORD = Path(__file__).with_name("record.txt")
# These seeds fail on release 0.6.0, for causes that few scenarios meet.
REGRESSION_SEEDS = [
    10028, 10033, 10045, 10066, 10102, 10107, 10134, 10152, 10209, 10215, 10320, 10330, 10379, 10390,
    10395, 10511, 10569, 10623, 10635, 10636, 10757, 10773, 10789, 10884, 11204, 11326, 11347, 11574,
]
RECORDED_SEEDS = [*range(1, 401), *REGRESSION_SEEDS]
WRITE_RECORD = "Run tests/differential/check.py --write-record."
# The number of orders in which Plait runs a scenario. Most scenarios have 20 or 35.
ORDERS = {Place.ONE_NODE: 6, Place.THREE_NODES: 14}
# The smallest share of the runs in which all sessions must commit. It applies from this number of seeds on.
COMPLETE_SHARES_MIN = {Place.ONE_NODE: 0.8, Place.THREE_NODES: 0.45}
SEEDS_FOR_SHARES = 200
# In two ways, Plait differs from MariaDB but not from every InnoDB. Each has the change of the SQL that makes MariaDB agree.
OTHER_INNODBS = {
    "without error 1020 for a newer row that does not match": ("snapshot_isolation = ON", "snapshot_isolation = OFF"),
    "without a covering index": ("COUNT(*)", "COUNT(v)"),
}
# Those changes would also excuse lost updates, so only one scenario in so many may need them, and none of the record.
SEEDS_FOR_EACH_EXCUSE = 400
NEAREST = 3
ORDERS_IN_SHRINKING = 35


class RealOutcomes:
    """Starts MariaDB when it is first needed. The cache has a line of JSON for each scenario."""

    def __init__(self, stack: ExitStack, cache: Path | None) -> None:
        self.stack = stack
        self.server: Server | None = None
        self.cache = cache
        self.known: dict[str, list[Outcome]] = {}
        if cache and cache.exists():
            self.known = dict(map(json.loads, cache.read_text().splitlines()))

    def of(self, scenario: Scenario) -> list[Outcome]:
        key = scenario.digest()
        if key in self.known:
            return self.known[key]

        # The record can be checked without PyMySQL.
        import real

        self.server = self.server or self.stack.enter_context(real.started())
        try:
            self.known[key] = self.server.outcomes(scenario)
        except Exception as error:
            error.add_note(scenario.text())
            raise

        if self.cache:
            with self.cache.open("a") as file:
                file.write(json.dumps([key, self.known[key]]) + "\n")
        return self.known[key]

    def digests(self, scenario: Scenario) -> list[str]:
        return [outcome_digest(outcome) for outcome in self.of(scenario)]


def read_record() -> dict[int, list[str]]:
    record = {}
    for line in RECORD.read_text().splitlines():
        seed, scenario, *outcomes = line.split()
        if generate(int(seed)).scenario().digest() != scenario:
            sys.exit(f"Seed {seed} now draws another scenario than the record has. {WRITE_RECORD}")
        record[int(seed)] = outcomes

    if list(record) != RECORDED_SEEDS:
        sys.exit(f"The record has other seeds than check.py names. {WRITE_RECORD}")
    return record


def write_record(real: RealOutcomes) -> None:
    lines = []
    for seed in RECORDED_SEEDS:
        scenario = generate(seed).scenario()
        lines.append(" ".join([str(seed), scenario.digest(), *real.digests(scenario)]))
    RECORD.write_text("\n".join(lines) + "\n")


def wrong_runs(runs: list[Run], allowed: list[str]) -> list[Run]:
    return [run for run in runs if run.outcome is None or outcome_digest(run.outcome) not in allowed]


def excuse(scenario: Scenario, wrong: list[Run], real: RealOutcomes) -> str | None:
    """The kind of InnoDB that has the outcomes of all these runs."""
    for kind, change in OTHER_INNODBS.items():
        if not wrong_runs(wrong, real.digests(scenario.reworded(*change))):
            return kind
    return None


def shrink(outline: Outline, run: Run, simulator: Simulator, real: RealOutcomes) -> tuple[Outline, Run]:
    """Leaves out parts as long as some run is wrong."""
    for simpler in outline.simpler():
        scenario = simpler.scenario()
        if wrong := wrong_runs(simulator.runs(scenario, {run.place: ORDERS_IN_SHRINKING}), real.digests(scenario)):
            return shrink(simpler, wrong[0], simulator, real)
    return outline, run


def nearest_text(outcome: Outcome, real: list[Outcome]) -> str:
    """Shows the outcome, and the differences from it of the real ones that are most like it."""

    def distance(other: Outcome) -> int:
        pairs = [(outcome[key], other[key]) for key in outcome]
        return sum(2 * abs(len(ours) - len(theirs)) + sum(map(str.__ne__, ours, theirs)) for ours, theirs in pairs)

    def difference(key: str, other: Outcome) -> str:
        if not key.startswith("table"):
            return f"{key}: {' | '.join(other[key]) or 'commits nothing'}"
        ours, theirs = (Counter(it[key][0].replace(") (", ")\n(").splitlines()) for it in (outcome, other))
        return f"{key} has {' '.join(theirs - ours) or 'nothing'} in place of {' '.join(ours - theirs) or 'nothing'}"

    lines = ["# Plait:   " + "; ".join(difference(key, outcome) for key in outcome if not key.startswith("table"))]
    for other in sorted(real, key=distance)[:NEAREST]:
        lines.append("# MariaDB: " + "; ".join(difference(key, other) for key in outcome if other[key] != outcome[key]))
    return "\n".join(lines)


def explain(seed: int, run: Run, simulator: Simulator, real: RealOutcomes) -> None:
    if not shutil.which("mariadbd"):
        print(f"\n# Seed {seed}. With MariaDB installed, this would be shrunk, and shown beside real outcomes.\n{run.text}")
        return

    outline, run = shrink(generate(seed), run, simulator, real)
    print(f"\n# Seed {seed}, shrunk, on {run.place.value}: {outline.features()}\n{run.text}", end="")
    if run.outcome:
        print(nearest_text(run.outcome, real.of(outline.scenario())))


def has_enough_commits(runs: Counter[Place], complete: Counter[Place], seeds: int) -> bool:
    is_enough = True
    for place, share_min in COMPLETE_SHARES_MIN.items():
        share = complete[place] / runs[place]
        print(f"On {place.value}, all sessions commit in {share:.1%} of {runs[place]} runs; at least {share_min:.0%} are needed.")
        is_enough &= share >= share_min or seeds < SEEDS_FOR_SHARES
    return is_enough


def check(seeds: Sequence[int] | None, explained_max: int, simulator: Simulator, real: RealOutcomes) -> bool:
    """Without seeds, it checks those of the record."""
    record = {} if seeds else read_record()
    seeds = seeds or RECORDED_SEEDS
    failures: dict[int, Run] = {}
    excuses_left = 0 if record else len(seeds) // SEEDS_FOR_EACH_EXCUSE
    counted: Counter[Place] = Counter()
    complete: Counter[Place] = Counter()

    for seed in seeds:
        outline = generate(seed)
        scenario = outline.scenario()
        runs = simulator.runs(scenario, ORDERS)
        counted.update(run.place for run in runs)
        complete.update(run.place for run in runs if run.is_complete)

        wrong = wrong_runs(runs, record.get(seed) or real.digests(scenario))
        if wrong and excuses_left and (kind := excuse(scenario, wrong, real)):
            excuses_left -= 1
            print(f"seed {seed} agrees only with a MariaDB {kind}", flush=True)
        elif wrong:
            failures[seed] = wrong[0]
            print(f"seed {seed} fails on {wrong[0].place.value}: {outline.features()}", flush=True)

    for seed, run in list(failures.items())[:explained_max]:
        explain(seed, run, simulator, real)

    print(f"\n{len(failures)} of {len(seeds)} scenarios have an outcome that MariaDB lacks.")
    return has_enough_commits(counted, complete, len(seeds)) and not failures


def seed_range(text: str) -> range:
    first, _, end = text.partition("..")
    seeds = range(int(first), int(end) if end else int(first) + 1)
    if not seeds:
        raise ValueError("the range is empty")
    return seeds


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seeds", type=seed_range, help="one seed, or a range such as 1..201 without its end")
    parser.add_argument("--programs", type=Path, help="the folder with plait-chaos, if that is not on PATH")
    parser.add_argument("--bug", help="plant this bug in the simulated nodes")
    parser.add_argument("--cache", type=Path, help="a file that keeps MariaDB's outcomes for the next run")
    parser.add_argument("--explain", type=int, default=3, metavar="N", help="shrink and show the first N failures (default 3)")
    parser.add_argument("--print", action="store_true", help="print the scenarios and run nothing")
    parser.add_argument("--write-record", action="store_true", help="record MariaDB's outcomes for CI")
    args = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)

    if args.print:
        for seed in args.seeds or RECORDED_SEEDS:
            outline = generate(seed)
            print(f"# Seed {seed}: {outline.features()}\n{outline.scenario().text()}")
        return

    with ExitStack() as stack:
        real = RealOutcomes(stack, args.cache)
        if args.write_record:
            write_record(real)
            return

        command = [args.programs / "plait-chaos" if args.programs else "plait-chaos", "orders"]
        if args.bug:
            command += ["--bug", args.bug]
        process = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        sys.exit(0 if check(args.seeds, args.explain, Simulator(process), real) else 1)


if __name__ == "__main__":
    main()
