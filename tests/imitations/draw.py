"""Draws small scenarios of two sessions. Each has its reads, its writes and its locks on a few rows."""

import random
from dataclasses import dataclass

TABLE = "CREATE TABLE t (id INT PRIMARY KEY, k INT, u INT, v INT, KEY (k), UNIQUE (u))"
ROWS = (
    "INSERT INTO t VALUES (10, 1, 1, 0), (20, 2, 2, 0), (30, 2, 3, 5), "
    "(40, 4, 4, 0), (50, 5, 5, 0), (60, 6, 6, 0), (70, 7, 7, 0)"
)
CHILDREN = "CREATE TABLE c (id INT PRIMARY KEY, t INT, FOREIGN KEY (t) REFERENCES t (id) {rule})"

LEVELS = ["REPEATABLE READ"] * 5 + ["READ COMMITTED"] * 3 + ["SERIALIZABLE"]
LOCKS = ["", "", "", " FOR UPDATE", " FOR UPDATE", " LOCK IN SHARE MODE"]


@dataclass
class Scenario:
    definitions: list[str]
    rows: list[str]
    # The steps of each session. A step is a list of statements.
    sessions: dict[str, list[list[str]]]

    def tables(self):
        return [definition.split()[2] for definition in self.definitions]

    def text(self):
        lines = [f"setup> {statement}" for statement in self.definitions + self.rows]
        lines += [f"{name}> {'; '.join(step)}" for name, steps in self.sessions.items() for step in steps]
        return "\n".join(lines) + "\n"


def condition(draw):
    return draw.choice([
        f"id = {draw.choice([10, 20])}",
        f"id = {draw.choice([10, 20])}",
        f"id = {draw.choice([10, 15, 20, 25])}",
        f"id BETWEEN {draw.choice([10, 15])} AND {draw.choice([20, 30])}",
        f"k = {draw.choice([1, 2, 3])}",
        f"u = {draw.choice([1, 2, 8])}",
        "v > 0",
    ])


def read(draw):
    where = f"FROM t WHERE {condition(draw)}"
    return draw.choice([
        f"SELECT COALESCE(SUM(v), 0) INTO @x {where}",
        f"SELECT COUNT(v) INTO @x {where}",
        f"SELECT COUNT(*) INTO @x {where}",
        f"SELECT id, v {where} ORDER BY id",
    ]) + draw.choice(LOCKS)


def write(draw, number, has_children):
    amount = 10**number
    row = f"{draw.choice([15, 15, 25, 26 + number])}, {draw.choice([1, 2, 3])}, {draw.choice([8, 9, 10 + number])}, @x + {amount}"
    choices = [
        f"UPDATE t SET v = @x + {amount} WHERE {condition(draw)}",
        f"UPDATE t SET v = @x + {amount} WHERE id = {draw.choice([10, 20])}",
        f"UPDATE t SET v = v + {amount} WHERE {condition(draw)}",
        f"UPDATE t SET v = {amount} WHERE id = {draw.choice([10, 20])} AND v = @x",
        f"UPDATE t SET k = {draw.choice([1, 2, 3])} WHERE id = {draw.choice([10, 20])}",
        f"INSERT INTO t VALUES ({row})",
        f"INSERT {draw.choice(['IGNORE ', ''])}INTO t SELECT {row} FROM DUAL WHERE @x = 0",
        f"INSERT INTO t VALUES ({row}) ON DUPLICATE KEY UPDATE v = v + {amount}",
        f"DELETE FROM t WHERE {condition(draw)}",
    ]
    if has_children:
        choices += [f"INSERT INTO c VALUES ({draw.randint(1, 3) + 10 * number}, {draw.choice([10, 20])})"] * 4
    return draw.choice(choices)


def session(draw, number, level, guard, has_children):
    statements = [read(draw) if draw.random() < share else write(draw, number, has_children) for share in [0.6, 0.15, 0.3]]
    steps = [[statement] for statement in statements[: draw.choice([2, 2, 3])]]
    start = ["SET @x = 0", f"SET SESSION TRANSACTION ISOLATION LEVEL {level}"]

    if guard == "name":
        return [[*start, "DO GET_LOCK('a', 40)"], *steps[:2], ["DO RELEASE_LOCK('a')"]]
    if guard == "none":
        return [start + steps[0], *steps[1:]]
    return [[*start, "BEGIN", *steps[0]], *steps[1:], ["COMMIT"]]


def scenario(seed):
    draw = random.Random(seed)
    definitions = [TABLE]
    if draw.random() < 0.15:
        definitions.append(CHILDREN.format(rule=draw.choice(["", "ON DELETE CASCADE"])))

    level = draw.choice(LEVELS)
    guard = draw.choice(["transaction"] * 12 + ["name", "none"])
    sessions = {name: session(draw, number, level, guard, len(definitions) > 1) for number, name in enumerate(["ada", "ben"], 1)}
    return Scenario(definitions, [ROWS], sessions)
