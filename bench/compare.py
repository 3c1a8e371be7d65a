#!/usr/bin/env python3
"""Compares builds of Plait in alternating rounds. Exits with 1 if the last one is slower than another, beyond the spread.

    bench/compare.py OLD/bin target/release

Each build runs its own cluster. The last build's `plait bench` measures all of them, so that the clients are the same.
"""

import argparse
import os
import shlex
import signal
import statistics
import sys
import tempfile
from collections import defaultdict
from collections.abc import Callable, Iterator
from pathlib import Path

import connections
from measure import plait, run
from publish import Table, markdown

# A regression: even the best round of the last build is below this share of another build's worst.
TOLERATED = 0.95
# Rows whose names end like this are shown, but not compared.
ABORTS = ", aborts"

# Workloads, each with its operations a second.
Rates = Iterator[tuple[str, float]]


def sql(span: str) -> Rates:
    workloads = "oltp_read_write,oltp_write_only,oltp_point_select,oltp_insert,hot_row"
    for case in plait(f"bench sql --peer none --over three --threads 8 --rounds 1 --for {span} --workloads {workloads}")["cases"]:
        yield case["workload"], case["sides"][0]["tps"]
        yield case["workload"] + ABORTS, case["sides"][0]["errors_per_s"]


def cache(_span: str) -> Rates:
    # A run must span several checkpoints, or its rate depends on whether it meets one. They are rarer in a larger cache.
    workload = "--tests set --bytes 3,10000 --pipelines 1 --mib 128"
    for case in plait(f"bench cache --peer none {workload} --for 20s --rounds 1")["cases"]:
        for database, rate in zip(["quorum", "async"], case["per_s"], strict=True):
            yield f"SET, {case['bytes']:,} bytes, {database}", rate


def files(_span: str) -> Rates:
    for step in plait("bench files --files 500 --mib 32 --rounds 1")["steps"]:
        yield f"files: {step['step']}", step["plait_per_s"]


def queries(_span: str) -> Rates:
    """Needs MariaDB Galera, which checks the answers."""
    for one in plait("bench queries --rounds 3")["sets"]:
        yield f"queries: {one['set']}", 1e3 / statistics.geometric_mean(case["plait_ms"] for case in one["cases"])


def logins(_span: str) -> Rates:
    return connections.rates(int(os.environ["PLAIT_PORT_BASE"]))


PARTS: dict[str, Callable[[str], Rates]] = {"sql": sql, "cache": cache, "files": files, "queries": queries, "connections": logins}


def measured(build: str, part: str, span: str) -> dict[str, float]:
    """Runs one part on a new cluster of this build."""
    program = shlex.quote(str(Path(build, "plait").resolve()))
    with tempfile.TemporaryDirectory() as home:
        os.environ["PLAIT_HOME"] = home
        run(f"{program} up")
        try:
            return dict(PARTS[part](span))
        finally:
            run(f"{program} down")


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("others", nargs="+", metavar="OLD", help="a directory with the programs of a build")
    parser.add_argument("last", metavar="NEW", help="the same for the build in question")
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=["sql", "cache", "files"])
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--for", dest="span", default="5s", help="length of one run of sysbench (default: 5s)")
    args = parser.parse_args()

    if args.rounds < 2:
        parser.error("one round shows no spread; use --rounds 2 or more")
    for build in [*args.others, args.last]:
        if not Path(build, "plait").is_file():
            parser.error(f"{build} has no program `plait`; name a directory such as target/release")
    return args


def main() -> None:
    args = arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    os.environ.update(PLAIT_PORT_BASE="24000", PATH=f"{Path(args.last).resolve()}:{os.environ['PATH']}")

    table: Table = defaultdict(lambda: defaultdict(list))
    order = [*args.others, args.last]
    for part in args.parts:
        for number in range(args.rounds):
            print(f"{part}: round {number + 1} of {args.rounds}", file=sys.stderr)
            for build in order:
                for workload, rate in measured(build, part, args.span).items():
                    table[workload][build].append(rate)
            order.reverse()

    regressions = []
    for workload, row in table.items():
        if workload.endswith(ABORTS):
            continue
        for other in args.others:
            row[f"ratio to {other}"] = [new / old for new, old in zip(row[args.last], row[other], strict=True)]
            if max(row[args.last]) < TOLERATED * min(row[other]):
                regressions.append(f"{workload}: slower than {other}")

    print(markdown("a second", table))
    print("\n".join(regressions) or f"{args.last} is not slower in any row, beyond the spread.")
    sys.exit(1 if regressions else 0)


if __name__ == "__main__":
    main()
