"""The contexts in which a conflict can stand. A context has three parts, which are drawn independently.

A *shape* makes a query of a read: a view, a CTE or the like. A *consumer* is the statement that uses the query's value. A
*carrier* runs that statement or a write: a function, a trigger or the like.
"""

from dataclasses import dataclass, field

from conflicts import Read, Write

# No other session reads the row of `own` that these lock. If it were skipped, the plan would decide whether the search runs.
SHAPES = {
    "plain": "SELECT {value} AS n FROM {table} WHERE {condition}{lock}",
    "view": "SELECT {value} AS n FROM {table}v WHERE {condition}{lock}",
    "derived table": "SELECT {value} AS n FROM (SELECT v FROM {table} WHERE {condition}{lock}) d",
    "grouped derived table": "SELECT n FROM (SELECT {value} AS n FROM {table} WHERE {condition}{lock}) d",
    "CTE": "WITH d AS (SELECT v FROM {table} WHERE {condition}{lock}) SELECT {value} AS n FROM d",
    "UNION": "SELECT {value} AS n FROM ((SELECT v FROM {table} WHERE {condition}{lock}) UNION ALL (SELECT 0)) d",
    "subquery": "SELECT (SELECT {value} FROM {table} WHERE {condition}{lock}) AS n",
    "EXISTS": "SELECT EXISTS (SELECT v FROM {table} WHERE {condition}{lock}) AS n",
    "join": "SELECT {value} AS n FROM own JOIN {table} ON who = 1{who} WHERE {condition}{lock}",
    "beside SKIP LOCKED": (
        "SELECT (SELECT {value} FROM {table} WHERE {condition}{lock}) AS n FROM own WHERE who = 1{who} FOR UPDATE SKIP LOCKED"
    ),
}

# Each leaves the value in @x, or in a table that is read at the end.
CONSUMERS = {
    "SELECT": "{query}",
    "SET": "SET @x = ({query})",
    "DO": "DO @x := ({query})",
    "argument of CALL": "CALL keep(({query}))",
    "argument of a function": "SELECT kept(({query})) INTO @x",
    "INSERT … SELECT": "INSERT INTO log (n) {query}",
    "INSERT … VALUES": "INSERT INTO log (n) VALUES (({query}))",
    "UPDATE … SET": "UPDATE own SET note = ({query}) WHERE who = {who}",
    "UPDATE … JOIN": "UPDATE own JOIN ({query}) q SET note = q.n WHERE who = {who}",
    "DELETE … WHERE": "DELETE FROM log WHERE n = ({query})",
    "IF": "IF ({query}) = 1 THEN SET @x = 1; ELSE SET @x = 0; END IF",
    "CASE": "CASE ({query}) WHEN 0 THEN SET @x = 0; WHEN 1 THEN SET @x = 1; ELSE SET @x = 2; END CASE",
    "DECLARE": "BEGIN DECLARE found INT DEFAULT ({query}); SET @x = found; END",
    "cursor": "BEGIN DECLARE found INT; DECLARE r CURSOR FOR {query}; OPEN r; FETCH r INTO found; SET @x = found; END",
    "RETURN": "SELECT {name}_value() INTO @x",
    "CREATE … SELECT": "CREATE TABLE copy{who} {query}",
    # As in Plait, a read of such a table does not begin the snapshot. One of InnoDB's does.
    "CREATE TEMPORARY … SELECT": "CREATE TEMPORARY TABLE scratch ENGINE = MEMORY {query}",
}
ONLY_IN_ROUTINES = ["IF", "CASE", "DECLARE", "cursor"]

CARRIERS = [
    "plain",
    "prepared",
    "procedure",
    "function in SELECT",
    "function in SET",
    "trigger",
    "body of a handler",
    "under a handler",
]
# All statements of these belong to one transaction, also with autocommit.
ATOMIC_CARRIERS = ["function in SELECT", "function in SET", "trigger"]

# The set-up has each of these if a statement uses its name. `own` has two rows for each session.
COMMON_OBJECTS = {
    "own": "CREATE TABLE own (who INT PRIMARY KEY, done INT, note INT)",
    "log": "CREATE TABLE log (n INT)",
    "cv": "CREATE VIEW cv AS SELECT id, p, v FROM c",
    "keep": "CREATE PROCEDURE keep(n INT) SET @x = n",
    "kept": "CREATE FUNCTION kept(n INT) RETURNS INT RETURN n",
}


def own_row(who: int) -> str:
    return f"SELECT done, note FROM own WHERE who = {who}"


@dataclass(frozen=True)
class Use:
    """A conflict in its context. A write has only a carrier."""

    conflict: Read | Write
    shape: str = "plain"
    consumer: str = "SELECT"
    carrier: str = "plain"
    # True if the session then rolls back to a savepoint before it.
    is_undone: bool = False
    # True if its carrier also inserts into `t`. That changes the locks of a read in a function or a trigger.
    also_inserts: bool = False

    def features(self) -> list[str]:
        conflict = self.conflict
        kind = f"read by {conflict.kind}{conflict.lock}" if isinstance(conflict, Read) else conflict.kind
        context = [self.shape, self.consumer, self.carrier, "savepoint" if self.is_undone else "plain"]
        if self.also_inserts:
            context.append("before an insert")
        return [kind, *(part for part in context if part not in ("plain", "SELECT"))]

    def effect(self, who: int) -> str | None:
        """A query that shows the rows which it writes, if there are any."""
        if isinstance(self.conflict, Write):
            return f"SELECT * FROM {self.conflict.table} WHERE v > 0"
        if self.consumer == "CREATE … SELECT":
            return f"SELECT * FROM copy{who}"
        if " log " in CONSUMERS[self.consumer]:
            return "SELECT * FROM log"
        return own_row(who) if " own " in CONSUMERS[self.consumer] else None


@dataclass
class Rendering:
    """The SQL of a use, with all that it needs."""

    statements: list[str] = field(default_factory=list)
    has_count: bool = False
    definitions: list[str] = field(default_factory=list)
    prelude: list[str] = field(default_factory=list)


def render(use: Use, name: str, who: int, is_autocommit: bool) -> Rendering:
    """`name` begins the names of the objects that the use defines."""
    if isinstance(use.conflict, Read):
        return render_read(use, use.conflict, name, who, is_autocommit)

    sql = use.conflict.sql
    # In a trigger or after an error, MariaDB's ROW_COUNT() is not that of the last statement.
    if use.carrier in ("plain", "prepared", "trigger"):
        rendering = carry(use.carrier, sql, name, who, is_autocommit)
        rendering.has_count = use.carrier != "trigger"
        return rendering

    body = sql if use.carrier == "under a handler" else f"BEGIN {sql}; SET @x = ROW_COUNT(); END"
    rendering = carry(use.carrier, body, name, who, is_autocommit)
    rendering.statements.append("SELECT @x")
    return rendering


def render_read(use: Use, read: Read, name: str, who: int, is_autocommit: bool) -> Rendering:
    query = SHAPES[use.shape].format(**vars(read), who=who)
    carrier = use.carrier
    if use.consumer == "SELECT" and carrier in ("plain", "prepared"):
        return carry(carrier, query, name, who, is_autocommit)
    if use.consumer in ONLY_IN_ROUTINES and carrier in ("plain", "prepared"):
        carrier = "procedure"

    statement = CONSUMERS[use.consumer].format(query=query, name=name, who=who)
    if use.consumer == "SELECT":
        # MariaDB wants INTO before a locking clause, so it goes before the query's first FROM outside of parentheses.
        statement = with_into(query)
    if use.also_inserts:
        statement = f"BEGIN {statement}; INSERT INTO t VALUES (80, 80, 80, 3); END"
    rendering = carry(carrier, statement, name, who, is_autocommit)

    if use.consumer == "RETURN":
        rendering.definitions.insert(0, f"CREATE FUNCTION {name}_value() RETURNS INT RETURN ({query})")
    if use.consumer == "CREATE TEMPORARY … SELECT":
        rendering.statements += ["SELECT n FROM scratch", "DROP TEMPORARY TABLE scratch"]
    elif "@x" in statement or "keep" in statement or carrier == "under a handler":
        rendering.statements.append("SELECT @x")
    return rendering


def with_into(query: str) -> str:
    depth = 0
    for at, character in enumerate(query):
        depth += (character == "(") - (character == ")")
        if depth == 0 and query.startswith(" FROM ", at):
            return f"{query[:at]} INTO @x{query[at:]}"
    return f"{query} INTO @x"


def carry(carrier: str, statement: str, name: str, who: int, is_autocommit: bool) -> Rendering:
    function = f"CREATE FUNCTION {name}() RETURNS INT BEGIN {statement}; RETURN 0; END"

    def procedure(body: str) -> Rendering:
        return Rendering([f"CALL {name}()"], definitions=[f"CREATE PROCEDURE {name}() BEGIN {body}; END"])

    match carrier:
        case "plain":
            return Rendering([statement])
        case "prepared":
            return Rendering([f"EXECUTE {name}"], prelude=[f"PREPARE {name} FROM '{statement}'"])
        case "procedure":
            return procedure(statement)
        case "function in SELECT":
            return Rendering([f"SELECT {name}()"], definitions=[function])
        case "function in SET":
            return Rendering([f"SET @y = {name}()"], definitions=[function])
        case "trigger":
            trigger = f"CREATE TRIGGER {name} AFTER INSERT ON {name}_hook FOR EACH ROW {statement}"
            return Rendering([f"INSERT INTO {name}_hook VALUES (1)"], definitions=[f"CREATE TABLE {name}_hook (n INT)", trigger])
        case "body of a handler":
            return procedure(f"DECLARE EXIT HANDLER FOR SQLSTATE '45000' {statement}; SIGNAL SQLSTATE '45000'")
        case "under a handler":
            # The UPDATE shows whether the procedure has gone on after an error.
            work = f"{statement}; UPDATE own SET note = note + 1000 WHERE who = {who}"
            if is_autocommit:
                work = f"START TRANSACTION; {work}; COMMIT"
            return procedure(f"DECLARE CONTINUE HANDLER FOR SQLEXCEPTION SET @x = -1; SET @x = 0; {work}")
        case _:
            raise ValueError(f"there is no carrier {carrier}")
