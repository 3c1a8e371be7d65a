"""Gives one invoice the next number, under a lock in the cache."""

import os
import time
from contextlib import suppress

import pymysql
import redis


def connect(address: str = os.environ["PLAIT_SQL"]) -> pymysql.Connection:
    """Opens a connection in autocommit mode."""
    host, port = address.split(":")
    user, password, database = os.environ["DB_USER"], os.environ["DB_PASS"], os.environ["DB_NAME"]
    return pymysql.connect(host=host, port=int(port), user=user, password=password, database=database, autocommit=True)


CONFLICT = 1213
RELEASE = "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('DEL', KEYS[1]) end"


def write_invoice(buyer: str) -> bool:
    """Returns false if nothing was stored, and the caller must retry."""
    try:
        with connect() as db:
            sql = db.cursor()
            sql.execute("SELECT last_number FROM counter WHERE id = 1")
            number = sql.fetchall()[0][0] + 1

            sql.execute("BEGIN")
            sql.execute("UPDATE counter SET last_number = %s WHERE id = 1", [number])
            sql.execute("INSERT INTO invoices (buyer, number) VALUES (%s, %s)", [buyer, number])
            sql.execute("COMMIT")
        return True
    except pymysql.MySQLError as error:
        if error.args[0] != CONFLICT:
            raise
        return False


buyer = os.environ["PLAIT_ORDER"]
cache = redis.Redis.from_url(os.environ["REDIS_URL"])

while not cache.set("invoice-lock", buyer, nx=True, ex=30):
    time.sleep(0.05)

while not write_invoice(buyer):
    pass

# A failover closes the connection.
with suppress(redis.ConnectionError):
    cache.eval(RELEASE, 1, "invoice-lock", buyer)
