"""Programs whose harm shows only after a fault: `aftermath.py NAME [faulty|sound] [ARGUMENT]`."""

import os
import queue
import socketserver
import sys
import threading
import time
from contextlib import suppress

import pymysql
import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

ORDER = os.environ["PLAIT_ORDER"]
SOCKET = "server.sock"
LOST = (2006, 2013)


def connect(**options):
    host, port = os.environ["PLAIT_SQL"].split(":")
    return pymysql.connect(host=host, port=int(port), user="plait", password="plait", database="shop", autocommit=True, **options)


def cache(**options):
    return redis.Redis.from_url(os.environ["REDIS_URL"], retry=Retry(NoBackoff(), 0), **options)


def store(db, table, name):
    db.cursor().execute(f"INSERT IGNORE INTO {table} (name) VALUES (%s)", [name])


def hang():
    try:
        store(connect(), "orders", ORDER)
    except pymysql.MySQLError:
        threading.Event().wait()


def serve(handle):
    """Answers each line `TABLE NAME` with `ok`, unless `handle` fails."""

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            handle(*self.rfile.readline().decode().split())
            self.wfile.write(b"ok")

    with suppress(FileNotFoundError):
        os.unlink(SOCKET)
    socketserver.ThreadingUnixStreamServer(SOCKET, Handler).serve_forever()


def pool(mode):
    """In the modes `lost` and `refused`, the server forgets a place in its pool after that failure of a connection."""
    places = queue.LifoQueue()
    for _ in range(8):
        places.put(None)

    def handle(table, name):
        db = places.get(timeout=0.1)
        try:
            db = db or connect(read_timeout=1)
            store(db, table, name)
        except pymysql.MySQLError as error:
            if db and db.open:
                db.close()
            if error.args[0] not in {"lost": LOST, "refused": [2003]}.get(mode, []):
                places.put(None)
            raise
        places.put(db)

    serve(handle)


def slow_start():
    connect().ping()
    time.sleep(7)
    pool("sound")


def one_connection(mode):
    """All orders share a connection. The faulty server has no time-out."""
    client = cache(socket_timeout=1 if mode == "sound" else None)
    turn = threading.Lock()

    def handle(key, name):
        with turn:
            client.sadd(key, name)

    serve(handle)


def numbered(mode):
    """Numbers an order under a named lock. The faulty program repeats its read on a new connection."""
    sql = connect().cursor()
    sql.execute("SELECT GET_LOCK('number', 20)")

    highest = "SELECT COALESCE(MAX(qty), 0) FROM ledger"
    try:
        sql.execute(highest)
    except pymysql.OperationalError as error:
        if mode == "sound" or error.args[0] not in LOST:
            raise
        sql = connect().cursor()
        sql.execute(highest)

    sql.execute("INSERT INTO ledger VALUES (%s, 'invoice', %s)", [ORDER, sql.fetchone()[0] + 1])

    sql.execute("SELECT RELEASE_LOCK('number')")
    assert sql.fetchone()[0] == 1


def patient():
    """A worker that stores each job under a named lock, and pauses for three seconds after a failure."""
    while True:
        try:
            for name in cache().smembers("jobs"):
                with connect() as db:
                    db.cursor().execute("SELECT GET_LOCK('jobs', 20)")
                    store(db, "order_keys", name)
                cache().srem("jobs", name)
        except (pymysql.MySQLError, redis.RedisError):
            time.sleep(3)
        time.sleep(0.1)


def enqueue():
    cache().sadd("jobs", ORDER)


def wallet(mode):
    """Adds to a balance under WATCH. The faulty program's pool replaces a closed connection without a word."""
    client = cache()
    while True:
        with suppress(redis.WatchError), client.pipeline() as transaction:
            reader = client if mode == "faulty" else transaction
            reader.execute_command("WATCH", "wallet")
            cents = int(reader.get("wallet") or 0)
            if reader.sismember("paid", ORDER):
                return
            time.sleep(0.2)

            transaction.multi()
            transaction.set("wallet", cents + 700).sadd("paid", ORDER).execute()
            return


def webhook(mode):
    """The faulty program marks an event as seen before it has queued the payment."""
    sql = connect().cursor()
    mark = "INSERT IGNORE INTO order_keys VALUES (%s)"
    if mode == "sound":
        cache().sadd("payments", ORDER)
        sql.execute(mark, [ORDER])
    elif sql.execute(mark, [ORDER]):
        cache().sadd("payments", ORDER)


def sentinel():
    """Acknowledges an order that it has not stored, if no Sentinel answers after a failure."""
    try:
        cache().sadd("sentinel:orders", ORDER)
    except redis.RedisError:
        time.sleep(0.2)
        for address in os.environ["PLAIT_SENTINEL_NODES"].split(","):
            with suppress(redis.ConnectionError):
                redis.Redis.from_url(f"redis://:plait@{address}", retry=Retry(NoBackoff(), 0), protocol=2).ping()
                sys.exit(1)


globals()[sys.argv[1]](*sys.argv[2:])
