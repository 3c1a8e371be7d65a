"""Runs a scenario in each order on one real MariaDB, and collects its outcomes.

A transaction that Plait refuses counts as if its client had rolled back and stopped. So the sessions also run cut short.
"""

import itertools
import re
import select
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import pymysql
from pymysql.constants import COMMAND
from scenario import Answer, Outcome, Scenario, Session, Step, outcome_digest

# A row that is newer than the snapshot, NOWAIT, a deadlock, KILL in place of a time-out, and a table that is newer.
RETRY_ERRORS = [1020, 1205, 1213, 1317, 1412]
LIMIT_S = 30
GLANCE_S = 0.001
# MariaDB has this much time to find a deadlock itself.
DEADLOCK_S = 0.02
MEMORY = Path("/dev/shm")


def cell_text(cell: object) -> str:
    return "NULL" if cell is None else cell.decode() if isinstance(cell, bytes) else str(cell)


class Connection:
    """Sends a statement without waiting for its answer. PyMySQL has no public way to do that, and threads are slow."""

    def __init__(self, port: int) -> None:
        self.inner: Any = pymysql.connect(
            host="127.0.0.1", port=port, user="plait", password="plait", database="shop", autocommit=True, ssl_disabled=True
        )

    def fileno(self) -> int:
        return int(self.inner._sock.fileno())

    def send(self, statement: str) -> None:
        self.inner._execute_command(COMMAND.COM_QUERY, statement)

    def rows(self) -> tuple[tuple[Any, ...], ...]:
        self.inner._read_query_result()
        return self.inner._result.rows or ()

    def answer(self) -> Answer:
        try:
            rows = self.rows()
        except pymysql.MySQLError as error:
            if not self.inner.open:
                raise
            return Answer(error=error.args[0])
        texts = tuple(f"({', '.join(map(cell_text, row))})" for row in rows)
        return Answer(texts, 0 if rows else self.inner._result.affected_rows)

    def ask(self, statement: str) -> tuple[tuple[Any, ...], ...]:
        self.send(statement)
        return self.rows()


@dataclass
class Player:
    """A session during one run."""

    session: Session
    connection: Connection
    answers: list[Answer] = field(default_factory=list)
    is_refused: bool = False
    # The statements that are left of its present step. The first one has been sent.
    pending: list[str] = field(default_factory=list)
    so_far: Answer = field(default_factory=Answer)

    def is_ready(self) -> bool:
        return not self.is_refused and not self.pending and len(self.answers) < len(self.session.steps)

    def begin_step(self) -> None:
        self.pending = list(self.session.steps[len(self.answers)].statements)
        self.so_far = Answer()
        self.connection.send(self.pending[0])

    def take_answer(self) -> None:
        answer = self.connection.answer()
        self.so_far = Answer(self.so_far.rows + answer.rows, self.so_far.affected + answer.affected, answer.error)
        self.pending = self.pending[1:] if answer.error is None else []

        if answer.error in RETRY_ERRORS:
            self.is_refused = True
            self.release()
        elif self.pending:
            self.connection.send(self.pending[0])
        else:
            self.answers.append(self.so_far)

    def release(self) -> None:
        self.connection.ask("ROLLBACK")
        self.connection.ask("UNLOCK TABLES")


def choices(players: list[Player]) -> list[int]:
    """The sessions that can go on, or else those that wait. MariaDB finds no deadlock between a row lock and a metadata lock."""
    ready = [at for at, player in enumerate(players) if player.is_ready()]
    return ready or [at for at, player in enumerate(players) if player.pending]


def with_late_commits(session: Session) -> Session:
    """An autocommit statement holds its locks for a moment, in which SKIP LOCKED can pass its rows. This makes a step of that."""
    steps: list[Step] = []
    for step in session.steps:
        if step.locks_alone:
            steps.append(replace(step, statements=("BEGIN", *step.statements), commits=False))
            steps.append(Step(("COMMIT",), commits=True, is_compared=False))
        else:
            steps.append(step)
    return replace(session, steps=tuple(steps))


def cuts(session: Session, others_see_locks: bool) -> list[Session]:
    """The session, and each way in which a refusal can cut it short.

    A transaction that is rolled back leaves no trace, so it is left out. But SKIP LOCKED and NOWAIT can see its locks.
    """
    if others_see_locks:
        session = with_late_commits(session)

    versions = [session, replace(session, steps=())]
    for length, step in enumerate(session.steps[:-1], 1):
        if step.commits or others_see_locks:
            release = Step(("ROLLBACK", "UNLOCK TABLES"), commits=False)
            holds_locks = not step.commits or session.steps[0].text().startswith("LOCK TABLES")
            versions.append(replace(session, steps=session.steps[:length] + ((release,) if holds_locks else ())))
    return versions


class Server:
    def __init__(self, port: int) -> None:
        self.port = port
        self.monitor = Connection(port)
        self.monitor.ask("SET foreign_key_checks = 0")
        self.connections: dict[str, Connection] = {}
        # The file with the state of each connection's thread.
        self.threads: dict[int, Path] = {}

    def connect(self, scenario: Scenario) -> None:
        for connection in self.connections.values():
            connection.inner.close()
        self.connections = {session.name: Connection(self.port) for session in scenario.sessions}

        threads = self.monitor.ask("SELECT id, tid FROM information_schema.processlist")
        self.threads = {number: Path(f"/proc/{thread}/task/{thread}/stat") for number, thread in threads}

    def define(self, scenario: Scenario) -> None:
        for statement in ["DROP DATABASE shop", "CREATE DATABASE shop", "USE shop", *scenario.setup()]:
            self.monitor.ask(statement)
        for session in scenario.sessions:
            for statement in ["USE shop", *session.prelude]:
                self.connections[session.name].ask(statement)

    def refill(self, scenario: Scenario) -> None:
        for table, filling in scenario.rows.items():
            # A deleted row stays until it is purged, and takes part in locks. Each row of `own` comes back at once.
            self.monitor.ask(f"DELETE FROM {table}" if table == "own" else f"TRUNCATE {table}")
            self.monitor.ask(filling)

    def all_wait(self, players: list[Player]) -> bool:
        """True if each of them waits for a lock."""
        numbers = {player.connection.inner.thread_id() for player in players}

        def all_sleep() -> bool:
            return all(self.threads[number].read_text().rpartition(") ")[2][0] == "S" for number in numbers)

        if not all_sleep():
            return False
        status = self.monitor.ask("SHOW ENGINE INNODB STATUS")[0][2].rpartition("\nTRANSACTIONS\n")[2]
        waiting = set(map(int, re.findall(r"\nLOCK WAIT .*\n\w+ thread id (\d+)", status)))
        if numbers - waiting:
            processes = self.monitor.ask("SHOW PROCESSLIST")
            waiting |= {process[0] for process in processes if re.fullmatch("Waiting for .* lock", process[6] or "")}

        # A session that has got its lock shows the same state until its thread runs. So does one that looks for a deadlock.
        return numbers <= waiting and all_sleep()

    def settle(self, players: list[Player]) -> None:
        """Returns once each step has its answer or waits for a lock."""
        end = time.monotonic() + LIMIT_S
        while pending := [player for player in players if player.pending]:
            connections = [player.connection for player in pending]
            can_go_on = any(player.is_ready() for player in players)
            answered, _, _ = select.select(connections, [], [], GLANCE_S if can_go_on else DEADLOCK_S)
            for player in pending:
                if player.connection in answered:
                    player.take_answer()

            if not answered and self.all_wait(pending) and not select.select(connections, [], [], 0)[0]:
                return
            if time.monotonic() > end:
                raise TimeoutError(f"these statements neither end nor wait: {[it.pending[0] for it in pending]}")

    def move(self, player: Player) -> None:
        """Sends its next step, or ends its wait as a time-out would."""
        if player.is_ready():
            player.begin_step()
        else:
            self.monitor.ask(f"KILL QUERY {player.connection.inner.thread_id()}")
            player.take_answer()

    def run(self, scenario: Scenario, sessions: tuple[Session, ...], orders: list[list[int]]) -> Outcome:
        """Takes the beginning of an order from `orders`, and runs it to an end. Each choice that it passes over adds another."""
        players = [Player(session, self.connections[session.name]) for session in sessions]
        given = orders.pop()
        order: list[int] = []

        while ready := choices(players):
            if len(order) >= len(given):
                orders += [[*order, other] for other in ready[1:]]
            # The server may choose another victim of a deadlock than it did when this order was noted.
            is_given = len(order) < len(given) and given[len(order)] in ready
            order.append(given[len(order)] if is_given else ready[0])

            self.move(players[order[-1]])
            self.settle(players)

        for player in players:
            if player.answers and player.answers[-1].error is not None:
                player.release()

        tables = []
        for table in scenario.rows:
            self.monitor.send(f"SELECT * FROM {table}")
            tables.append(self.monitor.answer())
        answers = {player.session.name: player.answers for player in players}
        return replace(scenario, sessions=sessions).outcome(answers, tables)

    def outcomes(self, scenario: Scenario) -> list[Outcome]:
        def sees_locks(session: Session) -> bool:
            own = [text for text in scenario.definitions if session.name in text]
            texts = [*own, *session.prelude, *(step.text() for step in session.steps)]
            return any("SKIP LOCKED" in text or "NOWAIT" in text for text in texts)

        versions = [
            cuts(session, any(sees_locks(other) for other in scenario.sessions if other != session))
            for session in scenario.sessions
        ]

        self.connect(scenario)
        found: dict[str, Outcome] = {}
        for sessions in itertools.product(*versions):
            orders: list[list[int]] = [[]]
            while orders:
                if scenario.changes_definitions or not found:
                    self.define(scenario)
                else:
                    self.refill(scenario)
                outcome = self.run(scenario, sessions, orders)
                found[outcome_digest(outcome)] = outcome
        return [found[key] for key in sorted(found)]


@contextmanager
def started() -> Iterator[Server]:
    """Starts a private MariaDB, in memory if the system has a folder for that."""
    sys.path.append(str(Path(__file__).parent.parent / "imitations"))
    from compare import mariadb

    with tempfile.TemporaryDirectory(dir=MEMORY if MEMORY.is_dir() else None) as folder, mariadb(Path(folder)) as [server]:
        yield Server(server.monitor.connection.port)
