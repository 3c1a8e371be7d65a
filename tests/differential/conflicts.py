"""The tables of generated scenarios, and the reads, writes and changes of definitions that conflict on them.

Between nodes, a lock covers only the keys that its statement has searched. InnoDB also locks the rest of a gap, and the row
beyond a range. The keys here make that difference invisible. In each index, each value that a statement searches or writes
lies alone between two *fences*: rows that no statement changes. All ranges have the same ends, so none has a row beyond another.
"""

from dataclasses import dataclass
from random import Random

PRESENT = 20
ABSENT = 40
OTHER = 60
# Only scenarios of two sessions use this key, because it is the third session's own.
OTHER_ABSENT = 120
RANGE = "BETWEEN 15 AND 45"
# With fewer rows, MariaDB scans the whole table for a range, and locks it all.
FENCES = [10, 30, 50, 70, 90, 110, 130, 131, 132, 133]

TABLE = "CREATE TABLE t (id INT PRIMARY KEY, k INT, u INT, v INT, KEY k (k), UNIQUE u (u))"
ROWS = "INSERT INTO t VALUES (20, 20, 20, 1), (60, 60, 60, 2), " + ", ".join(f"({n}, {n}, {n}, 0)" for n in FENCES)
CHILDREN = "CREATE TABLE c (id INT PRIMARY KEY, p INT, v INT, KEY p (p){foreign_key})"
CHILD_FENCES = "INSERT INTO c VALUES " + ", ".join(f"({n}, {n}, 0)" for n in FENCES)
FOREIGN_KEY = "FOREIGN KEY (p) REFERENCES t (id)"
VIEW = "CREATE VIEW tv AS SELECT id, k, u, v FROM t"
FUNCTION = "CREATE FUNCTION rate() RETURNS INT RETURN 1"

LOCKS = [""] * 4 + [" FOR UPDATE"] * 2 + [" LOCK IN SHARE MODE"] * 2
IMPATIENT_LOCKS = [" FOR UPDATE SKIP LOCKED", " FOR UPDATE SKIP LOCKED", " FOR UPDATE NOWAIT"]


@dataclass(frozen=True)
class Read:
    """A search whose result is one number."""

    kind: str
    value: str
    table: str
    condition: str
    lock: str


@dataclass(frozen=True)
class Write:
    kind: str
    sql: str
    table: str = "t"


@dataclass(frozen=True)
class Change:
    """A change of a definition."""

    kind: str
    sql: str
    # The further definitions that the set-up needs for it.
    needs: tuple[str, ...] = ()
    # A query that shows whether it has happened.
    observer: str = "SELECT * FROM t WHERE v > 0"
    keeps_fences: bool = True


TRIGGER = "TRIGGER bump BEFORE UPDATE ON t FOR EACH ROW SET NEW.v = NEW.v + "
SECOND_TABLE = ("CREATE TABLE t2 LIKE t", "INSERT INTO t2 VALUES (20, 20, 20, 7), (40, 40, 40, 8)")
CHANGES = [
    Change("add column", "ALTER TABLE t ADD COLUMN w INT DEFAULT 7"),
    Change("copy table", "ALTER TABLE t MODIFY v BIGINT"),
    Change("add index", "CREATE INDEX ku ON t (k, u)"),
    Change("add unique index", "ALTER TABLE t ADD UNIQUE uk (k)"),
    Change("drop unique index", "ALTER TABLE t DROP INDEX u"),
    Change("rename", "RENAME TABLE t TO gone"),
    Change("swap", "RENAME TABLE t TO gone, t2 TO t", SECOND_TABLE, keeps_fences=False),
    Change("truncate", "TRUNCATE TABLE t", keeps_fences=False),
    Change("drop", "DROP TABLE t"),
    Change(
        "replace view",
        "CREATE OR REPLACE VIEW tv AS SELECT id, k, u, v FROM t WHERE v <> 1",
        observer="SELECT * FROM tv WHERE v > 0",
    ),
    Change("create trigger", f"CREATE {TRIGGER}500"),
    Change("replace trigger", f"CREATE OR REPLACE {TRIGGER}500", (f"CREATE {TRIGGER}100",)),
    Change("drop trigger", "DROP TRIGGER bump", (f"CREATE {TRIGGER}100",)),
    Change("replace function", "CREATE OR REPLACE FUNCTION rate() RETURNS INT RETURN 2", observer="SELECT rate()"),
]


@dataclass(frozen=True)
class Conflicts:
    """Draws the statements of one session. Most of them concern the scenario's `focus`, so that the sessions meet."""

    draw: Random
    focus: int
    # The session's number, from 1.
    who: int
    has_children: bool

    def key(self) -> int:
        return self.focus if self.draw.random() < 0.85 else self.draw.choice([PRESENT, ABSENT, OTHER])

    def own_key(self) -> int:
        """An absent key that no other session uses."""
        return OTHER + 20 * self.who

    def search(self) -> tuple[str, str]:
        """Returns the kind of a search in `t`, and its condition."""
        key = self.key()
        return self.draw.choice([
            *[("primary key", f"id = {key}")] * 4,
            *[("secondary index", f"k = {key}")] * 2,
            *[("unique index", f"u = {key}")] * 2,
            ("old value", f"id = {key} AND v = 1"),
            ("new value", f"id = {key} AND v > 2"),
            ("list", f"id IN ({PRESENT}, {ABSENT})"),
            ("range", f"id {RANGE} AND v > 0"),
            ("secondary range", f"k {RANGE} AND v > 0"),
            ("scan", self.draw.choice(["v = 1", "v > 2", "v > 0"])),
        ])

    def read(self) -> Read:
        value = self.draw.choice(["COALESCE(SUM(v), 0)"] * 3 + ["COUNT(*)"])
        lock = self.draw.choice(IMPATIENT_LOCKS if self.draw.random() < 0.1 else LOCKS)
        if self.has_children and self.draw.random() < 0.3:
            return Read("children", value, "c", f"p = {self.key()}", lock)

        kind, condition = self.search()
        return Read(kind, value, "t", condition, lock)

    def write(self) -> Write:
        # A foreign key joins a write of the parent in one session with a write of a child in another.
        if self.has_children and self.draw.random() < (0.8 if self.who == 2 else 0.2):
            return self.child_write()

        insert_share = 0.7 if self.focus in (ABSENT, OTHER_ABSENT) else 0.2
        return self.insert() if self.draw.random() < insert_share else self.searching_write()

    def searching_write(self) -> Write:
        search, condition = self.search()
        # The order of two such updates shows in the value.
        new_value = f"v = v * 10 + {self.who}"
        kind, sql = self.draw.choice([
            *[("update", f"UPDATE t SET {new_value} WHERE {condition}")] * 5,
            *[("delete", f"DELETE FROM t WHERE {condition}")] * 3,
            ("update of nothing", f"UPDATE t SET v = v WHERE {condition}"),
            ("update of a join", f"UPDATE own JOIN t ON who = {self.who} SET {new_value} WHERE {condition}"),
            ("update of k", f"UPDATE t SET k = {ABSENT} WHERE {condition}"),
            ("update of u", f"UPDATE t SET u = {ABSENT} WHERE {condition}"),
            ("update of id", f"UPDATE t SET id = {ABSENT} WHERE {condition}"),
        ])
        return Write(f"{kind} by {search}", sql)

    def insert(self) -> Write:
        key, own = self.key(), self.own_key()
        keys = self.draw.choice([*[(key, key, key)] * 4, (key, own, own), (own, key, own), (own, own, key)])
        row = ", ".join(map(str, [*keys, 2 + self.who]))
        into = "INTO t (id, k, u, v)"

        kind, sql = self.draw.choice([
            *[("insert", f"INSERT {into} VALUES ({row})")] * 4,
            ("insert ignore", f"INSERT IGNORE {into} VALUES ({row})"),
            *[("upsert", f"INSERT {into} VALUES ({row}) ON DUPLICATE KEY UPDATE v = v * 10 + {self.who}")] * 2,
            ("replace", f"REPLACE {into} VALUES ({row})"),
            ("insert if absent", f"INSERT {into} SELECT {row} FROM DUAL WHERE NOT EXISTS (SELECT 1 FROM t x WHERE k = {key})"),
        ])
        return Write(kind, sql)

    def child_write(self) -> Write:
        kind, sql = self.draw.choice([
            *[("insert of a child", f"INSERT INTO c VALUES ({self.own_key()}, {self.key()}, {2 + self.who})")] * 4,
            ("delete of children", f"DELETE FROM c WHERE p = {self.key()}"),
            ("move of a child", f"UPDATE c SET p = {self.key()} WHERE id = {OTHER}"),
        ])
        return Write(kind, sql, "c")
