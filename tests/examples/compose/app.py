"""A shop on port 8080. POST /NAME stores an order, and notes its buyer in the cache. Both steps are safe to retry."""

import os
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pymysql
import redis

HOST = "plait"
PASSWORD = os.environ["PLAIT_PASSWORD"]
RETRY_SECONDS = 30

sentinels = redis.Sentinel([(HOST, port) for port in (13371, 13372, 13373)], sentinel_kwargs={"password": PASSWORD})
cache = sentinels.master_for("mymaster", password=PASSWORD, socket_timeout=5)


def store(buyer: str) -> None:
    with pymysql.connect(host=HOST, port=13306, user="plait", password=PASSWORD, database="shop", autocommit=True) as sql:
        sql.cursor().execute("INSERT INTO orders (buyer) VALUES (%s) ON DUPLICATE KEY UPDATE id = id", [buyer])
    cache.sadd("buyers", buyer)


def place(buyer: str) -> bool:
    deadline = time.monotonic() + RETRY_SECONDS
    while time.monotonic() < deadline:
        try:
            store(buyer)
            return True
        except (pymysql.MySQLError, redis.RedisError) as error:
            print("retrying after", error, flush=True)
            time.sleep(0.1)
    return False


class Shop(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.send_response(204 if place(self.path.removeprefix("/")) else 503)
        self.end_headers()


ThreadingHTTPServer(("", 8080), Shop).serve_forever()
