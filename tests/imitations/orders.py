"""Runs a scenario in each order on real servers, and gives the verdict that `plait test --explore` should give.

This shares no code with the simulator. A session that fails stops there, and is rolled back.
"""

import itertools
import time
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import dataclass, field

import pymysql

LIMIT_S = 30
GLANCE_S = 0.003
# Two commits that are sent at once do not always overlap.
SIMULTANEOUS_TRIES = 6
RETRY = 1213


def connect(port):
    return pymysql.connect(host="127.0.0.1", port=port, user="plait", password="plait", database="shop", autocommit=True).cursor()


def ask(cursor, statement):
    cursor.execute(statement)
    return cursor.fetchall()


class Server:
    """One MariaDB or MySQL, or one node of Galera, with a connection for each session and one that watches them."""

    def __init__(self, port):
        self.monitor = connect(port)
        self.cursors = {name: connect(port) for name in ["ada", "ben"]}
        self.is_mysql = "MariaDB" not in self.monitor.connection.get_server_info()
        ask(self.monitor, "SET foreign_key_checks = 0")

    def listed_waiters(self) -> int:
        # MySQL's status leaves out a transaction that has only read.
        if self.is_mysql:
            return ask(self.monitor, "SELECT COUNT(DISTINCT requesting_thread_id) FROM performance_schema.data_lock_waits")[0][0]
        return ask(self.monitor, "SHOW ENGINE INNODB STATUS")[0][2].rsplit("\nTRANSACTIONS\n")[-1].count("\nLOCK WAIT")

    def waiters(self):
        listed = self.listed_waiters()
        counted = int(ask(self.monitor, "SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'")[0][1])

        # A session still shows this state when it has got the lock, until its thread runs.
        waiting = [process[0] for process in ask(self.monitor, "SHOW PROCESSLIST") if process[6] == "User lock"]
        [[holder]] = ask(self.monitor, "SELECT IS_USED_LOCK('a')")
        named = sum(holder not in (None, session) for session in waiting)
        return min(counted, listed) + named

    def catch_up(self):
        ask(self.monitor, "SET STATEMENT wsrep_sync_wait = 1 FOR SELECT 1")


@dataclass
class Session:
    steps: list[list[str]]
    cursor: object
    answers: list = field(default_factory=list)
    error: int | None = None
    has_committed: bool = False
    pending: object = None

    def is_ready(self):
        return self.error is None and self.pending is None and len(self.answers) < len(self.steps)

    def send(self):
        """Runs the next step. Its answer is its rows, and the number of rows that it has affected."""
        rows, affected = [], 0
        try:
            for statement in self.steps[len(self.answers)]:
                count = self.cursor.execute(statement)
                rows += self.cursor.fetchall()
                affected += 0 if self.cursor.description else count

                is_in_transaction = self.cursor.connection.server_status & 1
                self.has_committed |= count > 0 and not is_in_transaction and not statement.startswith("SELECT")
        except pymysql.MySQLError as error:
            self.error = error.args[0]
            self.reset()
        else:
            self.answers.append((rows, affected))

    def reset(self):
        ask(self.cursor, "ROLLBACK")
        ask(self.cursor, "DO RELEASE_ALL_LOCKS()")


class Run:
    def __init__(self, scenario, placement, pool):
        self.servers = list(dict.fromkeys(placement))
        self.scenario = scenario
        self.pool = pool
        self.sessions = {
            name: Session(steps, server.cursors[name])
            for (name, steps), server in zip(scenario.sessions.items(), placement, strict=True)
        }

        # A deleted row would stay until it is purged, and would take part in locks.
        for statement in [f"TRUNCATE {table}" for table in scenario.tables()] + scenario.rows:
            ask(self.servers[0].monitor, statement)
        self.catch_up()

    def catch_up(self):
        for server in self.servers if len(self.servers) > 1 else []:
            server.catch_up()

    def ready(self):
        return [name for name, session in self.sessions.items() if session.is_ready()]

    def send(self, names):
        """Returns once each step has its answer, or waits for a lock."""
        for name in names:
            self.sessions[name].pending = self.pool.submit(self.sessions[name].send)

        end = time.monotonic() + LIMIT_S
        while pending := [session.pending for session in self.sessions.values() if session.pending]:
            _, left = wait(pending, timeout=GLANCE_S)
            for session in self.sessions.values():
                if session.pending and session.pending not in left:
                    session.pending.result()
                    session.pending = None

            self.catch_up()
            if len(left) == 1 and sum(server.waiters() for server in self.servers) == 1:
                return
            assert time.monotonic() < end, f"a step neither ends nor waits in\n{self.scenario.text()}"

    def data(self):
        return [sorted(ask(self.servers[0].monitor, f"SELECT * FROM {table}")) for table in self.scenario.tables()]


class Judge:
    """Compares runs with the serial ones, as docs/guides/scenarios.md defines them."""

    def __init__(self, scenario, server, pool):
        self.serial = {}
        for order in itertools.chain.from_iterable(itertools.permutations(scenario.sessions, size) for size in range(3)):
            run = Run(scenario, [server, server], pool)
            for name in order:
                while run.sessions[name].is_ready():
                    run.send([name])
            if all(session.error is None for session in run.sessions.values()):
                self.serial[order] = (run.sessions, run.data())

    def is_serial(self, run):
        data = run.data()

        def fits(name, own, order, other):
            if name not in order:
                return own.error is not None
            return (own.error is None or own.has_committed) and own.answers == other.answers[: len(own.answers)]

        return any(
            data == serial_data and all(fits(name, own, order, sessions[name]) for name, own in run.sessions.items())
            for order, (sessions, serial_data) in self.serial.items()
        )


def runs(scenario, placement, pool):
    """Yields the finished run of each order. On two nodes, both last steps are also sent at once."""
    orders = [[]]
    while orders:
        order = orders.pop()
        run = Run(scenario, placement, pool)
        for names in order:
            run.send([name for name in names if name in run.ready()])

        while ready := run.ready():
            orders += [[*order, [other]] for other in ready[1:]]
            are_committing = [session.steps[len(session.answers) :] == [["COMMIT"]] for session in run.sessions.values()]
            if len(ready) == len(run.servers) == 2 and all(are_committing):
                orders += [[*order, ready]] * SIMULTANEOUS_TRIES

            order = [*order, ready[:1]]
            run.send(ready[:1])

        assert not any(session.pending for session in run.sessions.values()), f"a step waits for nobody in\n{scenario.text()}"
        yield run


def verdict(scenario, servers):
    """`invalid`, `unknown` if a session never succeeds, `retry` if the scenario is valid but can get error 1213, or `valid`."""
    first = servers[0]
    for statement in ["DROP TABLE IF EXISTS c, t", *scenario.definitions]:
        ask(first.monitor, statement)

    errors, succeeded = set(), set()
    with ThreadPoolExecutor(2) as pool:
        judge = Judge(scenario, first, pool)
        for placement in [[first, second] for second in reversed(servers)]:
            for run in runs(scenario, placement, pool):
                if not judge.is_serial(run):
                    return "invalid"
                errors |= {session.error for session in run.sessions.values()}
                succeeded |= {name for name, session in run.sessions.items() if session.error is None}

    if len(succeeded) < len(scenario.sessions):
        return "unknown"
    return "retry" if RETRY in errors else "valid"
