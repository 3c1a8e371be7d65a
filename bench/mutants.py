#!/usr/bin/env python3
"""Measures how many random mutants the simulator finds. It needs `cargo mutants`.

Run it in a clone that you throw away, because `plant` rewrites the sources:

    bench/mutants.py plant --seed 67     # draws mutants, and builds all of them behind switches
    bench/mutants.py hunt                # runs CI's seeds with the first 60 that compile

Mutants that have survived so far run together. One counts as found only if a seed fails with it alone.
"""

import argparse
import json
import os
import random
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any

# The code for replication, transactions and recovery, without that which only reports.
SCOPE = re.compile(
    r"node/(consensus/|replica/"
    r"|store/src/(txn|apply|certify|add|alter\.|collect|export|ids|pieces|versions|named|foreign)"
    r"|sql/src/(contention/|session\.|session/(job|lease|named|sending|work|definitions|temporary))"
    r"|cache/src/(cache|change|batch|export|server/(transaction|replies))"
    r"|files/src/(export|locks|packs|merge|tree))"
)
LEFT_OUT = re.compile(r"tests|/(zoo|event|saying|describe|status|trail|reference|report|memory)\.rs")
CANDIDATES = 190
PLANTED = Path("target/mutants.json")
PROGRAM = "target/sim/examples/verdict"
BUILD = "cargo build --profile sim -p plait-world --features zoo --example verdict --keep-going --message-format json"
# A run that needs more has hung or is leaking. A usual one takes a second.
LIMITS = ["prlimit", "--cpu=15", "--as=4000000000", "--core=0"]
VALID, UNKNOWN = 0, 3

SWITCH = """
pub fn mutant(number: u32) -> bool {
    static ON: std::sync::LazyLock<Vec<bool>> = std::sync::LazyLock::new(|| {
        let list = std::env::var("MUTANTS").unwrap_or_default();
        (0..2000).map(|n| list.split(',').any(|it| it.parse() == Ok(n))).collect()
    });
    ON[number as usize]
}
"""

Run = tuple[str, int]


@dataclass
class Mutant:
    number: int
    name: str
    file: str
    # The offsets of its function's body, between the braces.
    start: int
    end: int
    body: str

    def switch(self) -> str:
        return f"if plait_base::mutant({self.number}) {{ return {{{self.body}}}; }}"


def offset(source: str, place: dict[str, int]) -> int:
    lines = source.split("\n")[: place["line"] - 1]
    return sum(len(line) + 1 for line in lines) + place["column"] - 1


def mutant_of(number: int, listed: dict[str, Any]) -> Mutant:
    source = Path(listed["file"]).read_text()
    function, changed = listed["function"]["span"], listed["span"]
    start = source.index("{\n", source.index("fn ", offset(source, function["start"]))) + 1
    end = offset(source, function["end"]) - 1

    before = source[start : offset(source, changed["start"])]
    after = source[offset(source, changed["end"]) : end]
    return Mutant(number, listed["name"], listed["file"], start, end, before + listed["replacement"] + after)


def draw(seed: int) -> list[Mutant]:
    files = [str(path) for path in Path("node").rglob("*.rs")]
    options = [f"--file={file}" for file in files if SCOPE.match(file) and not LEFT_OUT.search(file)]
    listed = json.loads(subprocess.check_output(["cargo", "mutants", "--workspace", "--list", "--json", *options]))

    population = sorted((it for it in listed if it["function"]), key=lambda it: it["name"])
    print(f"{len(population)} candidates")
    return [mutant_of(number, it) for number, it in enumerate(random.Random(seed).sample(population, CANDIDATES))]


def write_switches(file: str, source: str, mutants: list[Mutant]) -> None:
    for mutant in sorted(mutants, key=lambda it: -it.start):
        if mutant.file == file:
            source = source[: mutant.start] + mutant.switch() + source[mutant.start :]

    if Path(file).read_text() != source:
        Path(file).write_text(source)


def refused_by_compiler() -> set[int]:
    """Builds the simulator, and returns the number of the last switch before each error."""
    built = subprocess.run(BUILD.split(), capture_output=True, text=True, check=False)
    messages = [json.loads(line).get("message") for line in built.stdout.splitlines()]
    errors = [message for message in messages if message and message["level"] == "error"]

    refused: set[int] = set()
    for span in (span for error in errors for span in error["spans"] if span["is_primary"]):
        while span["expansion"]:
            span = span["expansion"]["span"]
        before = Path(span["file_name"]).read_bytes()[: span["byte_end"]]
        refused.update(map(int, re.findall(rb"mutant\((\d+)\)", before)[-1:]))

    if built.returncode and not refused:
        sys.exit("".join(error["rendered"] for error in errors) or built.stderr)
    return refused


def plant(seed: int) -> None:
    mutants = draw(seed)
    sources = {it.file: Path(it.file).read_text() for it in mutants}
    with open("node/base/src/lib.rs", "a") as base:
        base.write(SWITCH)

    while True:
        for file, source in sources.items():
            write_switches(file, source, mutants)
        refused = refused_by_compiler()
        if not refused:
            break
        print("these do not compile:", *sorted(refused), flush=True)
        mutants = [it for it in mutants if it.number not in refused]

    PLANTED.write_text(json.dumps([(it.number, it.name) for it in mutants]))


def runs_of_ci() -> list[Run]:
    profiles = subprocess.run([PROGRAM], capture_output=True, text=True, check=False).stdout.split()
    last_seeds = {"swarm-std": 1000, "recoveries": 300}
    return [(profile, seed) for seed in range(1, 1001) for profile in profiles if seed <= last_seeds.get(profile, 6)]


def failure(run: Run, numbers: list[int]) -> str | None:
    environment = {**os.environ, "MUTANTS": ",".join(map(str, numbers))}
    done = subprocess.run([*LIMITS, PROGRAM, *map(str, run)], env=environment, capture_output=True, text=True, check=False)
    if done.returncode in (VALID, UNKNOWN):
        return None
    return done.stdout.split(":")[0] or f"exit {done.returncode}"


def isolate(run: Run, numbers: list[int]) -> dict[int, str]:
    """Bisects a group of mutants for those with which the run fails alone."""
    reason = failure(run, numbers)
    if reason is None:
        return {}
    if len(numbers) == 1:
        return {numbers[0]: reason}

    middle = len(numbers) // 2
    found = isolate(run, numbers[:middle]) | isolate(run, numbers[middle:])
    if not found:
        print(f"{run} fails ({reason}) with all of", *numbers, flush=True)
    return found


def hunt(alive: dict[int, str], runs: list[Run]) -> None:
    for run in runs:
        found = isolate(run, list(alive)) if alive else {}
        if found and failure(run, []):
            print(f"{run} is not valid without a mutant either", flush=True)
            continue
        for number, reason in found.items():
            print(f"found {number} by {run}, {reason}: {alive.pop(number)}", flush=True)

    for number, name in alive.items():
        print(f"survived {number}: {name}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("step", choices=["plant", "hunt"])
    parser.add_argument("--seed", type=int, default=67)
    parser.add_argument("--skip", type=int, default=0, help="60 gives a second sample")
    parser.add_argument("--only", type=int, nargs="+", help="the numbers of the mutants to hunt")
    parser.add_argument("--runs", type=int, nargs=2, default=[0, None], metavar=("FROM", "TO"), help="a part of CI's runs")
    args = parser.parse_args()

    if args.step == "plant":
        plant(args.seed)
        return

    planted = json.loads(PLANTED.read_text())
    sample = [it for it in planted if it[0] in args.only] if args.only else planted[args.skip :][:60]
    hunt(dict(sample), runs_of_ci()[slice(*args.runs)])


if __name__ == "__main__":
    main()
