#!/usr/bin/env python3
"""Measures how long `plait test` takes for each of these scenarios, as it is written and explored.

    bench/scenarios.py tests/scenarios/locking/last-seat.plait
"""

import argparse
import json
import os
import subprocess
import time
from collections import defaultdict
from pathlib import Path

from publish import Table, markdown

ROUNDS = 3


def measure(words: list[str]) -> dict[str, float]:
    began = time.monotonic()
    with subprocess.Popen(["plait", "test", "--json", *words], stdout=subprocess.PIPE) as process:
        assert process.stdout
        document = json.load(process.stdout)
        _, status, usage = os.wait4(process.pid, 0)
    seconds = time.monotonic() - began
    if status != 0:
        raise SystemExit(f"the scenario is not valid: {document}")

    runs = document["scenarios"][0].get("runs", 1)
    return {
        "runs": runs,
        "seconds": seconds,
        "runs a CPU second": runs / (usage.ru_utime + usage.ru_stime),
        "peak MiB": usage.ru_maxrss / 1024,
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("files", nargs="+", type=Path)

    table: Table = defaultdict(lambda: defaultdict(list))
    for file in parser.parse_args().files * ROUNDS:
        for mode, options in [("as written", []), ("explored", ["--explore"])]:
            for figure, value in measure([*options, str(file)]).items():
                table[f"`{file.stem}`, {mode}"][figure].append(value)

    print(markdown("scenario", table))


if __name__ == "__main__":
    main()
