"""A generated scenario as SQL, and the outcome of one of its runs."""

import hashlib
import json
from dataclasses import dataclass, replace

# For each session, the answers of its committed steps. The rows of each table at the end follow under the table's name.
Outcome = dict[str, list[str]]
# If the table of a view is missing, MariaDB gives either error, depending on where the view is used.
SAME_ERRORS = {1356: 1146}


def digest(text: str, length: int) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:length]


def outcome_digest(outcome: Outcome) -> str:
    return digest(json.dumps(outcome, sort_keys=True), 6)


@dataclass(frozen=True)
class Answer:
    """The answer to a step. Each row is a text such as `(1, NULL)`."""

    rows: tuple[str, ...] = ()
    affected: int = 0
    error: int | None = None

    def text(self, has_count: bool = False) -> str:
        if self.error is not None:
            return f"error {SAME_ERRORS.get(self.error, self.error)}"
        return f"ok {self.affected}" if has_count else " ".join(sorted(self.rows)) or "ok"


@dataclass(frozen=True)
class Step:
    """Statements that are sent in turn, until one fails. At most one of them concerns other sessions."""

    statements: tuple[str, ...]
    # True if no transaction is open after this step.
    commits: bool
    # True if the number of affected rows is compared. MySQL and MariaDB have different counts for CALL and for definitions.
    has_count: bool = False
    # True if it takes locks in a transaction of its own.
    locks_alone: bool = False
    # False for a step that the scenario does not have.
    is_compared: bool = True

    def text(self) -> str:
        return "; ".join(self.statements)


@dataclass(frozen=True)
class Session:
    name: str
    # These statements set variables and prepare statements. They take no lock.
    prelude: tuple[str, ...]
    steps: tuple[Step, ...]

    def committed(self, answers: list[Answer]) -> list[str]:
        """Takes the answers up to a refusal, and returns those of the transactions that have committed."""
        answered = list(zip(self.steps, answers, strict=False))
        while answered and not answered[-1][0].commits:
            answered.pop()
        return [answer.text(step.has_count) for step, answer in answered if step.is_compared]


@dataclass(frozen=True)
class Scenario:
    definitions: tuple[str, ...]
    # The statement that fills each table. It is empty for a table without rows. These tables are read at the end.
    rows: dict[str, str]
    sessions: tuple[Session, ...]
    changes_definitions: bool

    def setup(self) -> list[str]:
        return [*self.definitions, *filter(None, self.rows.values())]

    def text(self) -> str:
        """The scenario in the format of `plait test`, with one session after the other."""
        lines = [f"setup> {statement}" for statement in self.setup()]
        for session in self.sessions:
            lines.append(f"{session.name}> {'; '.join(session.prelude)}")
            lines += [f"{session.name}> {step.text()}" for step in session.steps]
        return "\n".join(lines) + "\n"

    def reworded(self, old: str, new: str) -> "Scenario":
        def each(texts: tuple[str, ...]) -> tuple[str, ...]:
            return tuple(text.replace(old, new) for text in texts)

        def session(it: Session) -> Session:
            steps = tuple(replace(step, statements=each(step.statements)) for step in it.steps)
            return Session(it.name, each(it.prelude), steps)

        return replace(self, definitions=each(self.definitions), sessions=tuple(map(session, self.sessions)))

    def digest(self) -> str:
        return digest(self.text(), 12)

    def outcome(self, answers: dict[str, list[Answer]], tables: list[Answer]) -> Outcome:
        outcome = {session.name: session.committed(answers[session.name]) for session in self.sessions}
        return outcome | {f"table {name}": [rows.text()] for name, rows in zip(self.rows, tables, strict=True)}
