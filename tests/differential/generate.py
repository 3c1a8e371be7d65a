"""Draws the outline of a scenario from a seed. Conflicts, contexts, isolation levels and modes are drawn independently.

Between nodes, a transaction that changes nothing counts as the earlier one of two that conflict. Two rules make that invisible:

- No session writes before a transaction that may change nothing. So no other session can know that it has begun.
- In a scenario of three sessions, each transaction changes a row. Otherwise it could show what it has seen of the third.
"""

import math
from dataclasses import replace
from random import Random

import conflicts
import contexts
from conflicts import Change, Conflicts, Read, Write
from contexts import Use
from outline import Children, Client, Mode, Observer, Outline, Work

LEVELS = ["READ COMMITTED"] * 4 + ["REPEATABLE READ"] * 4 + ["SERIALIZABLE"] * 2
MODES = [Mode.TRANSACTION] * 12 + [Mode.AUTOCOMMIT_OFF] * 2 + [Mode.AUTOCOMMIT] * 4
TABLE_LOCK_MODES = [Mode.TABLE_LOCK, Mode.TABLE_LOCK_IN_TRANSACTION]

# These use no table but `t`, as MariaDB demands under LOCK TABLES.
SHAPES_ON_ONE_TABLE = ["plain", "derived table", "CTE", "UNION", "subquery", "EXISTS"]
CONSUMERS_ON_ONE_TABLE = ["SELECT", "SET", "DO", "argument of CALL", *contexts.ONLY_IN_ROUTINES]
CARRIERS_ON_ONE_TABLE = ["plain", "prepared", "procedure"]

# A scenario with more orders is drawn again, because the real server must run each.
ORDERS_MAX = 70
ORDERS_OF_THREE_MAX = 210
ORDERS_WITH_DEFINITIONS_MAX = 35


def sometimes(draw: Random, share: float, choices: list[str]) -> str:
    """Returns any of the choices in that share of the cases, and else the first."""
    return draw.choice(choices) if draw.random() < share else choices[0]


def read_in(read: Read, shape: str, consumer: str, carrier: str, is_undone: bool) -> Use:
    # MariaDB refuses NOWAIT in a stored program.
    if carrier not in ("plain", "prepared") or consumer in (*contexts.ONLY_IN_ROUTINES, "RETURN"):
        read = replace(read, lock=read.lock.removesuffix(" NOWAIT"))
    # MariaDB 10.11 crashes on a CTE in the default of a variable.
    if (shape, consumer) == ("CTE", "DECLARE"):
        consumer = "SET"
    return Use(read, shape, consumer, carrier, is_undone)


def draw_use(source: Conflicts, mode: Mode, write_share: float) -> Use:
    draw = source.draw
    if mode.locks_table():
        return draw_use_of_one_table(source, write_share)

    is_undone = not mode.is_autocommit() and draw.random() < 0.08
    if draw.random() < write_share:
        return Use(source.write(), carrier=sometimes(draw, 0.4, contexts.CARRIERS), is_undone=is_undone)

    # CREATE TABLE would commit an open transaction.
    consumers = [it for it in contexts.CONSUMERS if it != "CREATE … SELECT"]
    if mode is Mode.AUTOCOMMIT:
        consumers += ["CREATE … SELECT"] * 5
    consumer = sometimes(draw, 0.85, consumers)

    carriers = CARRIERS_ON_ONE_TABLE if consumer.startswith("CREATE") else contexts.CARRIERS
    shape = sometimes(draw, 0.5, list(contexts.SHAPES))
    return read_in(source.read(), shape, consumer, sometimes(draw, 0.7, carriers), is_undone)


def draw_use_of_one_table(source: Conflicts, write_share: float) -> Use:
    draw = source.draw
    source = replace(source, has_children=False)
    carrier = sometimes(draw, 0.3, CARRIERS_ON_ONE_TABLE)
    if draw.random() >= write_share:
        shape = sometimes(draw, 0.3, SHAPES_ON_ONE_TABLE)
        return read_in(source.read(), shape, sometimes(draw, 0.3, CONSUMERS_ON_ONE_TABLE), carrier, is_undone=False)

    write = source.write()
    while any(word in write.kind for word in ("join", "if absent")):
        write = source.write()
    return Use(write, carrier=carrier)


def only_reads(work: tuple[Work, ...]) -> bool:
    return all(isinstance(it, Use) and isinstance(it.conflict, Read) and "UPDATE" not in it.conflict.lock for it in work)


def draw_mode(draw: Random, count: int, change: Change | None) -> Mode:
    if count == 3:
        return Mode.TRANSACTION
    return draw.choice(TABLE_LOCK_MODES if draw.random() < (0.25 if change else 0.06) else MODES)


def draw_uses(source: Conflicts, mode: Mode, change: Change | None) -> tuple[Work, ...]:
    # Two reads seldom conflict, so the first session mostly reads and the others mostly write.
    write_share = 0.9 if source.who > 1 else 0.5 if change or source.has_children else 0.2
    second_share = 0 if mode is Mode.AUTOCOMMIT else 0.6 if mode.locks_table() else 0.2
    count = 2 if source.draw.random() < second_share else 1
    return tuple(draw_use(source, mode, write_share) for _ in range(count))


def draw_observer(draw: Random, other: Client) -> Observer:
    """Draws a query that shows whether the other session has committed."""
    effects = [it.effect(other.who) if isinstance(it, Use) else it.observer for it in other.work if not isinstance(it, Observer)]
    queries = [query for query in effects if query]

    # In a transaction, the mark becomes visible with all else. At SERIALIZABLE, reading it causes the fewest conflicts.
    if other.leaves_mark:
        queries += [contexts.own_row(other.who)] * (1 if other.mode.is_autocommit() else 6)
    return Observer(draw.choice(queries or ["SELECT * FROM t WHERE v > 0"]))


def with_observers(draw: Random, client: Client, others: list[Client]) -> Client:
    """An observer after the conflict shows that the session has not waited. One before it also begins the snapshot."""
    if client.mode.locks_table():
        return client

    work = list(client.work)
    after_share = 0.85 if len(others) == 1 else 0.4
    if draw.random() < after_share:
        work.insert(draw.randint(1, len(work)), draw_observer(draw, draw.choice(others)))
    if draw.random() < 0.2:
        work.insert(0, draw_observer(draw, draw.choice(others)))
    return replace(client, work=tuple(work))


def draw_outline(draw: Random, count: int, change: Change | None) -> Outline:
    """The last session makes the change, if there is one."""
    children = None
    if not change and draw.random() < 0.15:
        children = Children(draw.choice(["RESTRICT", "CASCADE", "SET NULL"]), has_child=draw.random() < 0.5)

    focus = draw.choice([conflicts.PRESENT] * 2 + [conflicts.ABSENT])
    common_level = draw.choice(LEVELS)
    has_snapshot_isolation = draw.random() < 0.5

    clients = []
    for who in range(1, count + 1):
        level = common_level if draw.random() < 0.8 else draw.choice(LEVELS)
        if change and who == count:
            clients.append(Client(who, Mode.AUTOCOMMIT, level, has_snapshot_isolation, (change,), draw.random() < 0.3))
            continue

        mode = draw_mode(draw, count, change)
        work = draw_uses(Conflicts(draw, focus, who, children is not None), mode, change)
        leaves_mark = not mode.locks_table() and (count == 3 or draw.random() < 0.88)
        table_lock = draw.choice(["READ", "READ", "WRITE"]) if only_reads(work) else "WRITE"
        clients.append(Client(who, mode, level, has_snapshot_isolation, work, leaves_mark, table_lock))

    observing = (with_observers(draw, client, [it for it in clients if it is not client]) for client in clients)
    return Outline(tuple(observing), children)


def draw_crossed(draw: Random) -> Outline:
    """Each of two sessions writes a key, and then searches the other's. If both pass an open write, no order explains it."""
    absent = [conflicts.ABSENT, conflicts.OTHER_ABSENT]
    keys = draw.choice([absent, absent, [conflicts.PRESENT, conflicts.OTHER], [conflicts.PRESENT, conflicts.ABSENT]])
    # At the other levels, gap locks hide a search that does not wait.
    level = sometimes(draw, 0.6, LEVELS)
    has_snapshot_isolation = draw.random() < 0.5

    # Mostly both run the same program, as the workers of one application do.
    first_program = draw.random()
    second_program = first_program if draw.random() < 0.75 else draw.random()

    clients = []
    for who, program, written, searched in [(1, first_program, *keys), (2, second_program, *reversed(keys))]:
        draw = Random(program)
        write = draw_use(Conflicts(draw, written, who, has_children=False), Mode.TRANSACTION, write_share=1)
        source = Conflicts(draw, searched, who, has_children=False)
        locking_read = replace(source.read(), lock=draw.choice([" FOR UPDATE", " LOCK IN SHARE MODE"]))
        search = Use(source.searching_write() if draw.random() < 0.4 else locking_read)
        clients.append(Client(who, Mode.TRANSACTION, level, has_snapshot_isolation, (write, search), leaves_mark=True))
    return Outline(tuple(clients), children=None)


def draw_probe(draw: Random) -> Outline:
    """One session reads a row in a context, and the other changes it. If the read lacks InnoDB's lock, an observer shows that."""
    level = draw.choice(["REPEATABLE READ"] * 6 + ["READ COMMITTED"] * 3 + ["SERIALIZABLE"])
    has_snapshot_isolation = draw.random() < 0.5

    consumer = draw.choice(list(contexts.CONSUMERS))
    carrier = draw.choice(CARRIERS_ON_ONE_TABLE if consumer.startswith("CREATE") else contexts.CARRIERS)
    read = Conflicts(draw, conflicts.PRESENT, 1, has_children=False).read()
    if draw.random() < 0.6:
        read = replace(read, lock="")
    use = read_in(read, sometimes(draw, 0.5, list(contexts.SHAPES)), consumer, carrier, is_undone=False)

    mode = Mode.AUTOCOMMIT if consumer == "CREATE … SELECT" or draw.random() < 0.15 else Mode.TRANSACTION
    effect = use.effect(1) if mode is Mode.AUTOCOMMIT else None

    write = Use(Write("update by primary key", f"UPDATE t SET v = 12 WHERE id = {conflicts.PRESENT}"))
    observer = Observer(effect or contexts.own_row(1))
    writer = Client(2, Mode.TRANSACTION, "READ COMMITTED", has_snapshot_isolation, (write, observer), leaves_mark=True)

    # An observer before the read begins the snapshot. It shows a read that is newer than that, and so has a needless lock.
    before = [Observer(contexts.own_row(2))] if draw.random() < 0.3 else []
    use = replace(use, also_inserts=carrier in contexts.ATOMIC_CARRIERS and draw.random() < 0.5)
    reader = Client(1, mode, level, has_snapshot_isolation, (*before, use), leaves_mark=not effect)
    return Outline((reader, writer), children=None)


def is_small(outline: Outline) -> bool:
    scenario = outline.scenario()
    lengths = [len(session.steps) for session in scenario.sessions]
    orders = math.factorial(sum(lengths)) // math.prod(map(math.factorial, lengths))
    if scenario.changes_definitions:
        return orders <= ORDERS_WITH_DEFINITIONS_MAX
    return orders <= (ORDERS_OF_THREE_MAX if len(lengths) == 3 else ORDERS_MAX)


def generate(seed: int) -> Outline:
    draw = Random(seed)
    # Free draws seldom have all that one fault needs, so four seeds in ten have a fixed frame.
    if seed % 10 == 0:
        return draw_crossed(draw)
    if seed % 10 <= 3:
        return draw_probe(draw)

    count = 3 if draw.random() < 0.04 else 2
    changes = [change for change in conflicts.CHANGES if change.keeps_fences or count == 2]
    change = draw.choice(changes) if draw.random() < 0.14 else None

    while not is_small(outline := draw_outline(draw, count, change)):
        pass
    return outline
