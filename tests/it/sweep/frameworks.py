"""Applications on Python's frameworks, for the nightly sweeps: `frameworks.py NAME`."""

import os
import sys
from urllib.parse import urlparse

ORDER = os.environ["PLAIT_ORDER"]
CACHE = os.environ["REDIS_URL"]
SQL = {"host": "127.0.0.1", "port": urlparse(os.environ["DATABASE_URL"]).port, "user": "plait", "password": "plait"}


def connect():
    import pymysql

    return pymysql.connect(**SQL, database="shop", autocommit=True, ssl_disabled=True).cursor()


def store(order):
    """The job. A repeat is harmless, and it retries by itself."""
    import pymysql

    for _ in range(10):
        try:
            return connect().execute("INSERT IGNORE INTO order_keys VALUES (%s)", order)
        except pymysql.Error:
            continue


def cache(**options):
    import redis

    return redis.Redis(host="127.0.0.1", port=urlparse(CACHE).port, password="plait", **options)


def sell_under_lock():
    with cache().lock("stock", timeout=8, blocking_timeout=0.2):
        db = connect()
        db.execute("SELECT qty FROM stock")
        take = f"UPDATE stock SET qty = {db.fetchone()[0] - 1}"
        for statement in ["BEGIN", take, f"INSERT INTO orders (name) VALUES ('{ORDER}')", "COMMIT"]:
            db.execute(statement)


def celery_task():
    import celery

    return celery.Celery(broker=CACHE).task(store, name="store", acks_late=True)


def rq_side(is_worker):
    import redis
    import rq

    connection = redis.from_url(CACHE)
    if is_worker:
        rq.Worker(["urgent", "default"], connection=connection).work()
    else:
        rq.Queue(connection=connection).enqueue("frameworks.store", ORDER)


def migrate():
    import pymysql
    from django.conf import settings
    from django.core.management import execute_from_command_line

    pymysql.install_as_MySQLdb()
    database = {name.upper(): value for name, value in SQL.items()} | {"ENGINE": "django.db.backends.mysql", "NAME": "shop"}
    settings.configure(DATABASES={"default": database}, INSTALLED_APPS=["django.contrib.sessions"])
    execute_from_command_line(["manage", "migrate"])


if __name__ == "__main__":
    {
        "push": lambda: cache().rpush("orders", ORDER),
        "push-with-time-out": lambda: cache(socket_timeout=2, retry_on_timeout=True).rpush("orders", ORDER),
        "lock": sell_under_lock,
        "celery": lambda: celery_task().delay(ORDER),
        "celery-worker": lambda: celery_task().app.worker_main(["worker", "--concurrency=1"]),
        "rq": lambda: rq_side(is_worker=False),
        "rq-worker": lambda: rq_side(is_worker=True),
        "migrate": migrate,
    }[sys.argv[1]]()
