"""Checkouts for the tests of `plait sweep`. `checkouts.py NAME` places $PLAIT_ORDER; without a fault, each one works."""

import os
import sys

import pymysql

# PyMySQL verifies no certificate here, but would load all of the system's for each connection.
os.environ["SSL_CERT_FILE"] = os.devnull

ORDER = os.environ["PLAIT_ORDER"]
NODE = os.environ["PLAIT_SQL_NODES"].split(",")[0]
STORE = f"INSERT INTO orders (name) VALUES ('{ORDER}')"
TAKE = "UPDATE stock SET qty = qty - 1"
WHOLE = ["BEGIN", STORE, TAKE, "COMMIT"]


def connect(address=None):
    host, port = (address or os.environ["PLAIT_SQL"]).split(":")
    login = {"user": os.environ["DB_USER"], "password": os.environ["DB_PASS"], "database": os.environ["DB_NAME"]}
    return pymysql.connect(host=host, port=int(port), autocommit=True, **login).cursor()


def send(statements, db=None):
    db = db or connect()
    for statement in statements:
        db.execute(statement)
    return db


def twice(work, errors=pymysql.OperationalError):
    try:
        return work()
    except errors:
        return work()


def resend_after(is_passing, reconnects):
    db = connect()
    for statement in WHOLE:
        try:
            db.execute(statement)
        except pymysql.OperationalError as error:
            if not is_passing(error.args[0]):
                raise
            db = send([statement], None if reconnects else db)


def subtract(before_read=(), read="SELECT qty FROM stock", before_write=("BEGIN",)):
    db = send([*before_read, read])
    left = db.fetchone()[0] - 1
    send([*before_write, STORE, f"UPDATE stock SET qty = {left}", "COMMIT"], db)


def unchecked_commit():
    db = send(WHOLE[:-1])
    try:
        db.execute("COMMIT")
    except pymysql.Error:
        return


def guarded():
    import redis

    if twice(lambda: redis.from_url(os.environ["REDIS_URL"]).set(f"seen:{ORDER}", 1, nx=True), redis.RedisError):
        send(WHOLE)


def keyed():
    try:
        twice(lambda: send(["BEGIN", f"INSERT INTO order_keys VALUES ('{ORDER}')", *WHOLE[1:]]))
    except pymysql.IntegrityError:
        return


def flooding():
    db = connect()
    for _ in range(1_000_000):
        db.execute("SELECT 1")


{
    "retried-transaction": lambda: twice(lambda: send(WHOLE)),
    "retried-insert": lambda: twice(lambda: send([STORE])),
    "reconnecting": lambda: resend_after(lambda code: code != 1213, reconnects=True),
    "retried-statement": lambda: resend_after(lambda code: code == 1213, reconnects=False),
    "unchecked-commit": unchecked_commit,
    "guarded": guarded,
    "old-read": subtract,
    "old-read-in-transaction": lambda: subtract(["BEGIN"], before_write=()),
    "named-lock": lambda: subtract(["SELECT GET_LOCK('stock', 10)"]),
    "unchanged-write": lambda: send(["BEGIN", "UPDATE stock SET qty = qty", "SELECT COUNT(*) FROM orders", STORE, "COMMIT"]),
    "keyed": keyed,
    "plain": lambda: send(WHOLE),
    "past-the-door": lambda: (send(["SELECT qty FROM stock"], connect(NODE)), send(WHOLE)),
    "only-past-the-door": lambda: send(WHOLE, connect(NODE)),
    "odd-names": lambda: twice(lambda: send([f"INSERT INTO orders (name) SELECT '{ORDER}' AS `<b>&\x01]]>`"])),
    "flooding": flooding,
}[sys.argv[1]]()
