"""Programs for the faults of a sweep that need a stream, a subscriber, a counter or two connections."""

import os
import sys
import time
from contextlib import suppress

import pymysql
import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

cache = redis.from_url(os.environ["REDIS_URL"], decode_responses=True, retry=Retry(NoBackoff(), 0))
order = os.environ["PLAIT_ORDER"]


def create_group():
    with suppress(redis.ResponseError):
        cache.xgroup_create("events", "agents", "0", mkstream=True)


def consume(makes_group_again):
    create_group()
    while True:
        try:
            for start, block in (("0", None), (">", 1000)):
                for _, entries in cache.xreadgroup("agents", "one", {"events": start}, block=block):
                    for entry, fields in entries:
                        done = cache.pipeline().sadd("done", fields["name"])
                        done.xack("events", "agents", entry).xdel("events", entry).execute()
        except redis.RedisError:
            time.sleep(0.2)
            if makes_group_again:
                create_group()


def listen(pause):
    """After a lost connection it is deaf for a while, as a client with a long back-off is."""
    while True:
        with suppress(redis.RedisError), cache.pubsub(ignore_subscribe_messages=True) as messages:
            messages.subscribe("room")
            for message in messages.listen():
                cache.sadd("done", message["data"])
        time.sleep(pause)


def count():
    for _ in range(2):
        with suppress(redis.RedisError):
            return cache.incr(f"hits:{order}") == 1 and cache.expire(f"hits:{order}", 3600)
    sys.exit(1)


def hand_over():
    host, port = os.environ["PLAIT_SQL"].split(":")
    login = {"user": os.environ["DB_USER"], "password": os.environ["DB_PASS"], "database": os.environ["DB_NAME"]}
    writer, reader = (pymysql.connect(host=host, port=int(port), autocommit=True, **login).cursor() for _ in range(2))
    writer.execute("INSERT INTO orders (name) VALUES (%s)", [order])
    assert writer.execute("SELECT 1 FROM orders WHERE name = %s", [order]), "a session reads its own writes"
    if reader.execute("SELECT 1 FROM orders WHERE name = %s", [order]):
        writer.execute("UPDATE stock SET qty = qty - 1")


{
    "forgetful-consumer": lambda: consume(False),
    "consumer": lambda: consume(True),
    "add": lambda: cache.xadd("events", {"name": order}),
    "slow-listener": lambda: listen(5),
    "publish": lambda: cache.publish("room", order),
    "count": count,
    "hand-over": hand_over,
}[sys.argv[1]]()
