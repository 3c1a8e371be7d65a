"""Pairs of operations for the races of a sweep. `rivals.py serve PATH` does those that clients send to a Unix socket."""

import os
import socketserver
import sys
import time

import pymysql


def connect():
    host, port = os.environ["PLAIT_SQL"].split(":")
    login = {"user": os.environ["DB_USER"], "password": os.environ["DB_PASS"], "database": os.environ["DB_NAME"]}
    return pymysql.connect(host=host, port=int(port), ssl_disabled=True, **login).cursor()


def in_cache(word):
    import redis  # It takes longer to load than all the rest.

    cache = redis.from_url(os.environ["REDIS_URL"])
    while word == "guarded-double" and not cache.set("lock", 1, nx=True):
        time.sleep(0.01)
    cache.set("n", int(cache.get("n") or 1) * 2)
    cache.delete("lock")


def in_sql(word):
    sql = connect()
    if word in ("save", "locked-save", "named-save"):
        if word == "named-save":
            sql.execute("SELECT GET_LOCK('sale', 30)")
        sql.execute("SELECT state, saves FROM sale WHERE id = 1" + (" FOR UPDATE" if word == "locked-save" else ""))
        sql.execute("UPDATE sale SET state = %s, saves = %s + 1 WHERE id = 1", sql.fetchone())
    elif word == "refund":
        sql.execute("UPDATE sale SET state = 'closed' WHERE id = 1")
    elif word in ("forth", "back"):
        for row in (1, 2) if word == "forth" else (2, 1):
            sql.execute("UPDATE sale SET saves = saves + 1 WHERE id = %s", [row])
    elif word.endswith("redeem"):
        if word == "configured-redeem":
            sql.execute("SELECT * FROM setting")
        if sql.execute("SELECT 1 FROM sale WHERE id = 1 AND state = 'used'"):
            raise ValueError("it is used")
        sql.execute("UPDATE sale SET state = 'used' WHERE id = 1")
    elif word in ("fill", "refund-and-clear"):
        import redis

        cache = redis.from_url(os.environ["REDIS_URL"])
        if word == "fill":
            sql.execute("SELECT state FROM sale WHERE id = 1")
            cache.set("state", sql.fetchone()[0])
        else:
            sql.execute("UPDATE sale SET state = 'closed' WHERE id = 1")
            sql.execute("COMMIT")
            cache.delete("state")
    elif word == "blink":
        for state in ("on", "off"):
            sql.execute("UPDATE sale SET state = %s WHERE id = 2", [state])
            sql.execute("COMMIT")
    elif word == "compare":
        # It sees the state change to `off` only if `blink` goes on between its two reads, so this needs two switches.
        seen = []
        for _ in range(2):
            sql.execute("SELECT state FROM sale WHERE id = 2")
            seen += sql.fetchone()
            sql.execute("COMMIT")
        if seen == ["on", "off"]:
            sql.execute("DELETE FROM sale WHERE id = 1")
    sql.execute("COMMIT")
    sql.connection.close()


def operate(word):
    (in_cache if word.endswith("double") else in_sql)(word)


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        operate(self.rfile.readline().split()[1].decode().strip("/"))
        self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n")


if sys.argv[1] == "serve":
    server = socketserver.ThreadingUnixStreamServer if sys.argv[3] == "threads" else socketserver.UnixStreamServer
    server(sys.argv[2], Handler).serve_forever()
else:
    operate(sys.argv[1])
