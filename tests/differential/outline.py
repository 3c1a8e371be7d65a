"""The parts of a generated scenario, and the SQL that they make. Shrinking works on these parts."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from enum import Enum

import conflicts
import contexts
from conflicts import Change, Read
from contexts import Use
from scenario import Scenario, Session, Step

NAMES = ["ada", "ben", "cy"]


class Mode(Enum):
    TRANSACTION = "BEGIN"
    AUTOCOMMIT_OFF = "autocommit off"
    AUTOCOMMIT = "autocommit"
    TABLE_LOCK = "LOCK TABLES"
    TABLE_LOCK_IN_TRANSACTION = "LOCK TABLES with autocommit off"

    def is_autocommit(self) -> bool:
        return self in (Mode.AUTOCOMMIT, Mode.TABLE_LOCK)

    def locks_table(self) -> bool:
        return self in (Mode.TABLE_LOCK, Mode.TABLE_LOCK_IN_TRANSACTION)


@dataclass(frozen=True)
class Observer:
    """A plain read. It shows how far another session has come."""

    sql: str


Work = Use | Change | Observer


@dataclass(frozen=True)
class Client:
    """The outline of a session."""

    # Its number, from 1.
    who: int
    mode: Mode
    level: str
    has_snapshot_isolation: bool
    work: tuple[Work, ...]
    # True if it ends with a write to its own row, which observers can see.
    leaves_mark: bool
    # READ or WRITE, for the modes that lock the table.
    table_lock: str = "WRITE"

    def features(self) -> str:
        words = [self.mode.value, self.level, *(["snapshot isolation"] if self.has_snapshot_isolation else [])]
        for work in self.work:
            if not isinstance(work, Observer):
                words.append(" / ".join(work.features()) if isinstance(work, Use) else work.kind)
        return ", ".join(words)

    def prelude(self) -> list[str]:
        settings = f"SET innodb_snapshot_isolation = {'ON' if self.has_snapshot_isolation else 'OFF'}"
        if self.mode in (Mode.AUTOCOMMIT_OFF, Mode.TABLE_LOCK_IN_TRANSACTION):
            settings += ", autocommit = 0"
        return [f"SET SESSION TRANSACTION ISOLATION LEVEL {self.level}", settings]

    def ending(self) -> list[tuple[str, ...]]:
        """The statements of the last steps."""
        mark = (f"UPDATE own SET done = 1 WHERE who = {self.who}",) if self.leaves_mark else ()
        match self.mode:
            case Mode.TRANSACTION | Mode.AUTOCOMMIT_OFF:
                return [(*mark, "COMMIT")]
            case Mode.AUTOCOMMIT:
                return [mark] if mark else []
            case Mode.TABLE_LOCK:
                return [("UNLOCK TABLES",)]
            case Mode.TABLE_LOCK_IN_TRANSACTION:
                return [("COMMIT", "UNLOCK TABLES")]

    def session(self, definitions: list[str]) -> Session:
        """Adds the objects that the session needs to `definitions`."""
        name = NAMES[self.who - 1]
        is_autocommit = self.mode.is_autocommit()
        prelude = self.prelude()
        steps = [Step((f"LOCK TABLES t {self.table_lock}",), is_autocommit)] if self.mode.locks_table() else []

        for number, work in enumerate(self.work, 1):
            if not isinstance(work, Use):
                steps.append(Step((work.sql,), is_autocommit))
                continue

            rendering = contexts.render(work, f"{name}{number}", self.who, is_autocommit)
            definitions += rendering.definitions
            prelude += rendering.prelude
            savepoint = ["SAVEPOINT s"] if work.is_undone else []
            locks = not isinstance(work.conflict, Read) or bool(work.conflict.lock)
            locks_alone = locks and self.mode is Mode.AUTOCOMMIT
            steps.append(Step((*savepoint, *rendering.statements), is_autocommit, rendering.has_count, locks_alone))
            if work.is_undone:
                steps.append(Step(("ROLLBACK TO SAVEPOINT s",), commits=False))

        # BEGIN concerns no other session, so a step of its own would only add orders.
        if self.mode is Mode.TRANSACTION:
            steps[0] = replace(steps[0], statements=("BEGIN", *steps[0].statements))
        steps += [Step(statements, commits=True) for statements in self.ending()]
        return Session(name, tuple(prelude), tuple(steps))

    def simpler(self) -> Iterator["Client"]:
        for at, work in enumerate(self.work):
            before, after = self.work[:at], self.work[at + 1 :]
            if before or after:
                yield replace(self, work=before + after)
            if isinstance(work, Use):
                for use in simpler_uses(work):
                    yield replace(self, work=(*before, use, *after))

        if self.mode is Mode.AUTOCOMMIT_OFF:
            yield replace(self, mode=Mode.TRANSACTION)
        if self.has_snapshot_isolation:
            yield replace(self, has_snapshot_isolation=False)
        if self.level != "REPEATABLE READ":
            yield replace(self, level="REPEATABLE READ")


def simpler_uses(use: Use) -> Iterator[Use]:
    uses = [
        replace(use, carrier="plain", also_inserts=False),
        replace(use, also_inserts=False),
        replace(use, shape="plain"),
        replace(use, consumer="SELECT"),
        replace(use, is_undone=False),
    ]
    if isinstance(use.conflict, Read):
        uses.append(replace(use, conflict=replace(use.conflict, lock="")))
    return (simpler for simpler in uses if simpler != use)


@dataclass(frozen=True)
class Children:
    """The table `c`, whose rows refer to those of `t`."""

    # The foreign key's action, such as CASCADE.
    action: str
    # True if the present row of `t` has a child.
    has_child: bool

    def definition(self) -> str:
        return conflicts.CHILDREN.format(foreign_key=f", {conflicts.FOREIGN_KEY} ON DELETE {self.action} ON UPDATE {self.action}")

    def rows(self) -> str:
        return conflicts.CHILD_FENCES + ", (60, 60, 2)" + (", (20, 20, 1)" if self.has_child else "")


@dataclass(frozen=True)
class Outline:
    clients: tuple[Client, ...]
    children: Children | None

    def features(self) -> str:
        return " | ".join(client.features() for client in self.clients)

    def scenario(self) -> Scenario:
        changes = [work for client in self.clients for work in client.work if isinstance(work, Change)]
        own_definitions = [definition for change in changes for definition in change.needs]
        sessions = tuple(client.session(own_definitions) for client in self.clients)

        texts = [text for session in sessions for text in (*session.prelude, *(step.text() for step in session.steps))]
        words = set(re.findall(r"\w+", " ".join(own_definitions + texts)))

        definitions = [conflicts.TABLE]
        rows = {"t": conflicts.ROWS}
        if self.children:
            definitions.append(self.children.definition())
            rows["c"] = self.children.rows()

        objects = {"tv": conflicts.VIEW, "rate": conflicts.FUNCTION} | contexts.COMMON_OBJECTS
        definitions += [definition for name, definition in objects.items() if name in words]
        rows |= {name: filling for name, filling in OPTIONAL_ROWS.items() if name in words}

        creates_table = any(name.startswith("copy") for name in rows)
        return Scenario((*definitions, *own_definitions), rows, sessions, bool(changes) or creates_table)

    def simpler(self) -> Iterator["Outline"]:
        """Yields outlines with one part less. Each keeps the rules of `generate.py`."""
        for at, client in enumerate(self.clients):
            before, after = self.clients[:at], self.clients[at + 1 :]
            if len(self.clients) > 1:
                yield replace(self, clients=before + after)
            for simpler in client.simpler():
                yield replace(self, clients=(*before, simpler, *after))

        if self.children and not re.search(r"\bcv?\b", replace(self, children=None).scenario().text()):
            yield replace(self, children=None)


# The tables that only some scenarios have, with their first rows.
OPTIONAL_ROWS = {
    "own": "INSERT INTO own VALUES " + ", ".join(f"({who}, 0, 0)" for who in [1, 2, 3, 11, 12, 13]),
    "log": "INSERT INTO log VALUES (0), (1)",
    "gone": "",
    "copy1": "",
    "copy2": "",
}
