"""Greedy clients on all three services, beside a modest one that must be served throughout.

Usage: greedy.py SEED SECONDS [KIND...], with the variables of `plait env`. Prints how each kind of client ended.
"""

import collections
import contextlib
import errno
import os
import random
import socket
import sys
import threading
import time

import pymysql
import redis

MIB = 1 << 20
GREEDY_CLIENTS = 6
# The modest client may wait, but this long counts as not served.
WAIT_MAX_S = 120
# Errors that are no refusal for memory: tables and rows that other clients change, and interrupted statements.
RACES = {1050, 1051, 1054, 1060, 1061, 1062, 1091, 1146, 1205, 1213, 1317, 1412}
# The node has closed the connection.
CLOSED = {0, 2006, 2013}
SETTINGS = ("memory_bytes_max", "writeset_bytes_max")

SEED, SECONDS = int(sys.argv[1]), float(sys.argv[2])
END = time.monotonic() + SECONDS
outcomes = collections.Counter()
failures = []


def addresses(name):
    return [(host, int(port)) for host, port in (address.split(":") for address in os.environ[name].split(","))]


def sql(node, **options):
    host, port = addresses("PLAIT_SQL_NODES")[node]
    login = {"user": os.environ["DB_USER"], "password": os.environ["DB_PASS"], "database": os.environ["DB_NAME"]}
    connection = pymysql.connect(host=host, port=port, autocommit=True, ssl_disabled=True, **login, **options)
    return connection.cursor()


def cache(node, db=1):
    host, port = addresses("PLAIT_CACHE_NODES")[node]
    return redis.Redis(host, port, db, password="plait")


def folder(node):
    return f"{os.environ['PLAIT_FILES']}/n{node + 1}/var"


def rounds(count):
    """Counts, until the time is up."""
    for number in range(count):
        if time.monotonic() > END:
            return
        yield number


def numbers(count):
    """A query for so many rows with the columns a and b."""
    return (
        "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 999) "
        f"SELECT x.i AS a, y.i * x.i AS b FROM n x, n y LIMIT {count}"
    )


def small_rows(dice, node):
    cursor = sql(node)
    for _ in rounds(30):
        cursor.execute(f"INSERT INTO small (a, b) {numbers(dice.choice([5000, 20000, 900000]))}")


def large_rows(dice, node):
    cursor = sql(node)
    for _ in rounds(60):
        cursor.execute(f"INSERT INTO large (body) VALUES (REPEAT('x', {dice.choice([10000, MIB, 4 * MIB, 15 * MIB])}))")


def large_requests(dice, node):
    cursor = sql(node, max_allowed_packet=1 << 30)
    if dice.random() < 0.5:
        cursor.execute(f"SELECT LENGTH('{'x' * dice.choice([MIB, 14 * MIB, 60 * MIB])}')")
    else:
        cursor.execute("SELECT 0" + " OR 1 = 2" * dice.choice([10000, 240000]))


def rewrites(dice, node):
    cursor = sql(node)
    for _ in rounds(50):
        cursor.execute(f"UPDATE {dice.choice(['wide', 'wide', 'large', 'small'])} SET n = n + 1")


def deletes(dice, node):
    cursor, table = sql(node), dice.choice(["small", "large"])
    cursor.execute(dice.choice([f"DELETE FROM {table}", f"DELETE FROM {table} LIMIT 30000", f"TRUNCATE {table}"]))


def alters(dice, node):
    cursor, table = sql(node), dice.choice(["small", "large"])
    for kind in ["BIGINT", "INT", "BIGINT", "INT"][: dice.randint(1, 4)]:
        cursor.execute(f"ALTER TABLE {table} MODIFY n {kind} NOT NULL DEFAULT 0")


def idle_reader(_dice, node):
    cursor = sql(node)
    cursor.execute("BEGIN")
    cursor.execute("SELECT COUNT(*) FROM wide")
    rewriter = sql((node + 1) % 3)
    for _ in rounds(100):
        rewriter.execute("UPDATE wide SET n = n + 1")
    cursor.execute("SELECT COUNT(*) FROM wide")


def open_transaction(_dice, node):
    cursor = sql(node)
    cursor.execute("BEGIN")
    for _ in rounds(1000):
        cursor.execute(f"INSERT INTO large (body) VALUES (REPEAT('y', {MIB}))")


def temporary_tables(_dice, node):
    cursors = [sql(node) for _ in range(3)]
    for number in rounds(60):
        for cursor in cursors:
            cursor.execute(f"CREATE TEMPORARY TABLE copy{number} AS SELECT * FROM wide")


def variables(_dice, node):
    cursors = []
    for _ in rounds(100):
        cursors.append(sql(node))
        cursors[-1].execute(f"SET @a = REPEAT('x', {7 * MIB}), @b = REPEAT('y', {7 * MIB})")


def sorts(dice, node):
    order = dice.choice(["ORDER BY 1, 2", "GROUP BY 1, 2"])
    rows = f"SELECT CONCAT(x.id, x.body) AS a, y.id AS b FROM wide x, wide y {order} LIMIT 900000"
    sql(node).execute(f"SELECT COUNT(*) FROM ({rows}) AS sorted")


def unread_results(_dice, node):
    cursors = []
    for _ in rounds(40):
        cursors.append(sql(node))
        query = f"SELECT id, REPEAT('z', {6 * MIB}) FROM wide"
        cursors[-1].connection._execute_command(pymysql.constants.COMMAND.COM_QUERY, query)
    sql(node).execute("SELECT COUNT(*) FROM wide")


def large_values(dice, node):
    client, value = cache(node), b"v" * dice.choice([100_000, MIB, 2 * MIB, 12 * MIB, 100 * MIB])
    for number in rounds(200):
        client.set(f"large:{dice.choice([number % 50, dice.random()])}", value)


def small_keys(dice, node):
    client, as_one = cache(node), dice.random() < 0.5
    for _ in rounds(30):
        names = [f"{dice.random()}" for _ in range(20000)]
        if as_one:
            client.sadd("members", *names)
        else:
            client.mset(dict.fromkeys(names, 1))


def copies(dice, node):
    client = cache(node)
    client.setrange("sparse", dice.choice([MIB, 10 * MIB, 500 * MIB]), "x")
    with client.pipeline(transaction=dice.random() < 0.5) as pipeline:
        for number in range(300):
            pipeline.copy(dice.choice(["sparse", "members"]), f"copy:{number}")
        pipeline.execute()


def scripts(dice, node):
    cache(node).eval(
        dice.choice([
            "local t = {} for i = 1, 2000 do t[i] = string.rep('x', 1000000) .. i end",
            "for i = 1, 3000 do redis.call('SET', 'script:' .. i, string.rep('x', 1000000)) end",
            "for i = 1, 3000000 do redis.call('SET', 'script:' .. i, i) end",
            "local s, t = string.rep('x', 1000000), {} for i = 1, 2000 do t[i] = s end return t",
            "local s, t = string.rep('x', 1000000), {} for i = 1, 2000 do t[i] = s end return #cjson.encode(t)",
        ]),
        0,
    )


def large_answers(dice, node):
    client = cache(node)
    client.set("answer", b"a" * MIB)
    if dice.random() < 0.3:
        client.mget(["answer"] * 2000)
        return

    with contextlib.ExitStack() as stack:
        request = dice.choice([b"GET answer\r\n" * 100, b"SUBSCRIBE news\r\n", b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$9000000\r\n"])
        for _ in rounds(150):
            deaf = stack.enter_context(socket.create_connection(addresses("PLAIT_CACHE_NODES")[node]))
            deaf.sendall(b"AUTH plait\r\nSELECT 1\r\n" + request)
        for _ in rounds(40):
            client.publish("news", b"n" * MIB)


def many_files(dice, node):
    directory = f"{folder(node)}/many{dice.randrange(3)}"
    os.makedirs(directory, exist_ok=True)
    for _ in rounds(3000):
        name = f"{directory}/{dice.random()}"
        with open(name, "w") as file:
            file.write(name)
        os.setxattr(name, "user.note", b"n" * dice.choice([10, 60000]))


def large_files(dice, node):
    with contextlib.ExitStack() as stack:
        files = [stack.enter_context(open(f"{folder(node)}/large{number}", "wb", 0)) for number in range(100)]
        for _ in rounds(3):
            for file in files:
                file.write(dice.randbytes(900_000))


def clean_up(dice, node):
    cache(node).flushdb()
    directory = f"{folder(node)}/many{dice.randrange(3)}"
    for name in os.listdir(directory):
        os.unlink(f"{directory}/{name}")


KINDS = [
    small_rows, large_rows, large_requests, rewrites, deletes, alters, idle_reader, open_transaction, temporary_tables,
    variables, sorts, unread_results, large_values, small_keys, copies, scripts, large_answers,
]  # fmt: skip
IS_MOUNTED = os.path.ismount(f"{os.environ['PLAIT_FILES']}/n1")
if IS_MOUNTED:
    KINDS += [many_files, large_files, clean_up]
if sys.argv[3:]:
    KINDS = [kind for kind in KINDS if kind.__name__ in sys.argv[3:]]


def outcome_of(kind, dice):
    """Runs one greedy client. Raises an error that is neither a refusal for memory nor a race."""
    try:
        kind(dice, dice.randrange(3))
    except pymysql.Error as error:
        code = error.args[0]
        if code in RACES or code in CLOSED or any(setting in str(error) for setting in SETTINGS):
            return code
        raise
    except redis.ResponseError as error:
        if "memory" in str(error)  or str(error).startswith(("BUSY", "Command #")):
            return "refused"
        raise
    except (redis.ConnectionError, ConnectionError):
        return "closed"
    except OSError as error:
        if error.errno in (errno.ENOSPC, errno.ENOENT):
            return errno.errorcode[error.errno]
        raise
    return "done"


def greedy(number):
    dice = random.Random(f"{SEED} {number}")
    while time.monotonic() < END and not failures:
        kind = dice.choice(KINDS)
        try:
            outcomes[kind.__name__, str(outcome_of(kind, dice))] += 1
        except Exception as error:  # noqa: BLE001 (each error fails the test later)
            failures.append(f"{kind.__name__}: {error!r:.300}")


def modest():
    """Keeps its connections, and changes a row, a key and a file through each node in turn. Returns the longest waits."""
    cursors, client = [sql(node) for node in range(3)], cache(0, db=0)
    longest = collections.Counter()

    def row(node, count):
        cursors[node].execute("UPDATE modest SET n = %s", [count])
        cursors[(node + 1) % 3].execute("SELECT n FROM modest")
        assert cursors[(node + 1) % 3].fetchall() == ((count,),)

    def key(_node, count):
        while True:
            try:
                assert client.set("modest", count) and client.get("modest") == b"%d" % count
                return
            except redis.ResponseError as error:
                # As in Redis, a long script keeps all other clients out.
                if not str(error).startswith("BUSY"):
                    raise

    def file(node, count):
        os.utime(f"{folder(node)}/modest", (count, count))
        assert os.stat(f"{folder((node + 1) % 3)}/modest").st_mtime == count

    for count in rounds(1 << 30):
        for step in [row, key, file] if IS_MOUNTED else [row, key]:
            began = time.monotonic()
            step(count % 3, count)
            longest[step.__name__] = max(longest[step.__name__], round(time.monotonic() - began, 2))
        outcomes["modest", "done"] += 1
        if failures:
            break
    return longest


def prepare():
    cursor = sql(0)
    columns = "id INT AUTO_INCREMENT PRIMARY KEY, n INT NOT NULL DEFAULT 0"
    cursor.execute("DROP TABLE IF EXISTS small, large, wide, modest")
    cursor.execute(f"CREATE TABLE small ({columns}, a INT, b INT, KEY (a), KEY (b))")
    cursor.execute(f"CREATE TABLE large ({columns}, body LONGBLOB)")
    cursor.execute(f"CREATE TABLE wide ({columns}, body TEXT)")
    cursor.execute(f"CREATE TABLE modest ({columns})")
    cursor.execute(f"INSERT INTO wide (body) SELECT REPEAT('w', 10000) FROM ({numbers(600)}) AS rows600")
    cursor.execute("INSERT INTO modest () VALUES ()")
    if IS_MOUNTED:
        open(f"{folder(0)}/modest", "w").close()


prepare()
threads = [threading.Thread(target=greedy, args=[number], daemon=True) for number in range(GREEDY_CLIENTS)]
for thread in threads:
    thread.start()
try:
    waits = modest()
    for thread in threads:
        thread.join()
finally:
    for (name, outcome), times in sorted(outcomes.items()):
        print(name, outcome, times)
    print(*failures, sep="\n")

print("the modest client's longest waits, in s:", dict(waits))
assert not failures and max(waits.values()) < WAIT_MAX_S
