"""Places one order. With the argument `worker`, tells the warehouse of all orders."""

import os
import sys
import time
import uuid

import pymysql
import redis


def connect(address: str = os.environ["PLAIT_SQL"]) -> pymysql.Connection:
    """Opens a connection in autocommit mode."""
    host, port = address.split(":")
    user, password, database = os.environ["DB_USER"], os.environ["DB_PASS"], os.environ["DB_NAME"]
    return pymysql.connect(host=host, port=int(port), user=user, password=password, database=database, autocommit=True)


def place_order(buyer: str) -> None:
    for _attempt in range(5):
        try:
            with connect() as db:
                sql = db.cursor()
                sql.execute("BEGIN")
                sql.execute("INSERT INTO orders (buyer) VALUES (%s)", [buyer])
                sql.execute("INSERT INTO outbox (buyer) VALUES (%s)", [buyer])
                sql.execute("COMMIT")
            return
        except pymysql.MySQLError as error:
            print(error)
    raise SystemExit("the order has failed")


def work() -> None:
    sql = connect().cursor()
    warehouse = redis.Redis.from_url(os.environ["REDIS_URL"])
    while True:
        sql.execute("SELECT id, buyer FROM outbox ORDER BY id")
        for row_id, buyer in sql.fetchall():
            sql.execute("DELETE FROM outbox WHERE id = %s", [row_id])
            warehouse.hset(f"parcels:{buyer}", str(uuid.uuid4()), "lamp")
        time.sleep(0.05)


if sys.argv[1:] == ["worker"]:
    work()
else:
    place_order(os.environ["PLAIT_ORDER"])
