"""Chaos tests to copy. Run them with: plait run -- pytest test_chaos.py"""

import itertools
import os
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pymysql
import pytest

PROXY = os.environ["PLAIT_SQL"]
NODES = os.environ["PLAIT_SQL_NODES"].split(",")


def plait(*words):
    subprocess.run(["plait", *words], check=True)


def query(address, statement, *values):
    """Runs one statement on a new connection, and returns the first column of its rows."""
    host, port = address.split(":")
    login = {"user": os.environ["DB_USER"], "password": os.environ["DB_PASS"], "database": os.environ["DB_NAME"]}
    with pymysql.connect(host=host, port=int(port), autocommit=True, **login) as db, db.cursor() as cursor:
        cursor.execute(statement, values)
        return [row[0] for row in cursor.fetchall()]


def place_order(address, name):
    """Put your application's own code here."""
    query(address, "INSERT INTO orders (name) VALUES (%s)", name)


@pytest.fixture(autouse=True)
def cluster():
    query(PROXY, "DROP TABLE IF EXISTS orders")
    query(PROXY, "CREATE TABLE orders (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(20))")
    yield
    plait("heal", "--all")


def test_no_acknowledged_order_is_lost_when_the_leader_dies():
    acknowledged, failed = set(), set()
    progress, done = threading.Condition(), threading.Event()

    def buy(buyer):
        for number, node in enumerate(itertools.cycle(NODES)):
            if done.is_set():
                return
            name = f"{buyer}-{number}"
            try:
                place_order(node, name)
            except pymysql.OperationalError:
                failed.add(name)
                continue
            with progress:
                acknowledged.add(name)
                progress.notify()

    def wait_for_more_orders():
        with progress:
            goal = len(acknowledged) + 30
            assert progress.wait_for(lambda: len(acknowledged) >= goal, timeout=60)

    with ThreadPoolExecutor() as pool:
        buyers = [pool.submit(buy, buyer) for buyer in ("ada", "ben", "cleo")]
        try:
            wait_for_more_orders()
            plait("kill", "leader")
            wait_for_more_orders()
        finally:
            done.set()
    for buyer in buyers:
        buyer.result()
    plait("heal", "--all")

    # An order that has failed may be stored or not. Each other one is stored once, on every node.
    assert failed, "no buyer has met the fault"
    for node in NODES:
        stored = query(node, "SELECT name FROM orders")
        assert sorted(name for name in stored if name not in failed) == sorted(acknowledged)


def test_an_order_can_be_stored_although_its_client_gets_an_error():
    plait("aim", "kill-before-reply", "INSERT INTO orders")
    with pytest.raises(pymysql.OperationalError):
        place_order(PROXY, "ada")

    plait("wait", "--for", "available")
    assert query(PROXY, "SELECT name FROM orders") == ["ada"]


def test_one_node_alone_acknowledges_nothing():
    plait("kill", "n1", "n2")
    with pytest.raises(pymysql.OperationalError):
        place_order(NODES[2], "ada")
