"""Runs a scenario on Plait's simulated cluster in some orders, with all sessions on one node and with each on its own."""

import json
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum
from random import Random
from typing import Any

from scenario import Answer, Outcome, Scenario

NODES = ["n1", "n2", "n3"]
# A cycle of waits between nodes may end only by a time-out, and simulated time costs CPU time too.
TIME_OUTS = "SET innodb_lock_wait_timeout = 2, lock_wait_timeout = 2"


class Place(Enum):
    ONE_NODE = "one node"
    THREE_NODES = "three nodes"


@dataclass(frozen=True)
class Run:
    place: Place
    # The run as a scenario, with its order, its nodes and its answers.
    text: str
    # `None` if the run has not ended, or has broken an invariant of the simulator.
    outcome: Outcome | None = None
    # True if no session was asked to retry.
    is_complete: bool = False


def interleavings(left: dict[str, int]) -> Iterator[list[str]]:
    """Yields each order of the sessions' steps. `left` has their numbers of steps."""
    if not any(left.values()):
        yield []
    for name, count in left.items():
        if count:
            yield from ([name, *rest] for rest in interleavings(left | {name: count - 1}))


def ordered_text(scenario: Scenario, order: list[str], nodes: list[str], ends_at_once: bool) -> str:
    """With `ends_at_once`, the last two steps are sent at the same time if both end a transaction."""
    lines = ["$ up --like plait", *(f"setup> {statement}" for statement in scenario.setup())]
    for session, node in zip(scenario.sessions, nodes, strict=False):
        lines.append(f"{session.name}@{node}> {'; '.join([*session.prelude, TIME_OUTS])}")

    steps = {session.name: iter(session.steps) for session in scenario.sessions}
    lines += [f"{name}> {next(steps[name]).text()}" for name in order]
    if ends_at_once and all(line.endswith("COMMIT") for line in lines[-2:]):
        lines[-1] = f"& {lines[-1]}"

    return "\n".join([*lines, *(f"check> SELECT * FROM {table}" for table in scenario.rows)]) + "\n"


def answer_of(answer: dict[str, Any]) -> Answer:
    error = int(answer["error"]) if "error" in answer else None
    return Answer(tuple(answer.get("rows", ())), answer.get("affected", 0), error)


def answer_lines(answer: dict[str, Any]) -> list[str]:
    if "error" in answer:
        return [f"error {answer['error']}  # {answer['message']}"]
    if "rows" in answer:
        return list(answer["rows"]) or ["no rows"]
    return [answer.get("missing") or f"ok {answer['affected']}"]


def answered_text(scenario: Scenario, events: list[dict[str, Any]]) -> str:
    lines = ["$ up --like plait", *(f"setup> {statement}" for statement in scenario.setup())]
    for event in events:
        first, *more = answer_lines(event["answer"])
        if event["kind"] == "late":
            lines += [f"{event['session']}: {first}", *more]
            continue

        lines.append(("& " if event["kind"] == "simultaneous" else "") + event["step"])
        if first != "ok 0":
            lines += [first, *more]
    return "\n".join(lines) + "\n"


def run_of(scenario: Scenario, text: str, place: Place, result: dict[str, Any]) -> Run:
    if "failure" in result:
        return Run(place, f"{text}# {result['failure']}\n")

    answered = answered_text(scenario, result["events"])
    answers: dict[str, list[Answer]] = {session.name: [] for session in scenario.sessions} | {"check": []}
    is_complete = True
    for event in result["events"]:
        answer = event["answer"]
        if answer.get("asks_for_retry"):
            is_complete = False
        elif "missing" not in answer and event["kind"] != "quit":
            answers[event["session"]].append(answer_of(answer))
        elif answer.get("missing") not in (None, "waits"):
            return Run(place, f"{answered}# There is no fault, but a step has lost its connection.\n")

    for session in scenario.sessions:
        if answers[session.name].pop(0).error is not None:
            return Run(place, f"{answered}# The first step of {session.name} has failed.\n")
    return Run(place, answered, scenario.outcome(answers, answers["check"]), is_complete)


class Simulator:
    """Talks to `plait-chaos orders`."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        assert process.stdin and process.stdout, "both are pipes"
        self.requests = process.stdin
        self.results = process.stdout

    def runs(self, scenario: Scenario, counts: dict[Place, int]) -> list[Run]:
        """Tries up to so many orders in each place. The orders and nodes depend only on the arguments."""
        draw = Random(scenario.digest())
        orders = list(interleavings({session.name: len(session.steps) for session in scenario.sessions}))

        planned = []
        for place, count in counts.items():
            for order in draw.sample(orders, min(count, len(orders))):
                nodes = [draw.choice(NODES)] * 3 if place is Place.ONE_NODE else draw.sample(NODES, 3)
                planned.append((ordered_text(scenario, order, nodes, ends_at_once=draw.random() < 0.3), place))

        print(json.dumps([text for text, _ in planned]), file=self.requests, flush=True)
        line = self.results.readline()
        if not line:
            raise RuntimeError(f"plait-chaos has ended without an answer to this scenario:\n{scenario.text()}")
        return [run_of(scenario, *plan, result) for plan, result in zip(planned, json.loads(line), strict=True)]
