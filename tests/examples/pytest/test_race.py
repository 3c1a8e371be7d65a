"""Tests that hold a request. They need PyMySQL and Plait's package for pytest. Run them with: pytest test_race.py"""

import os
from concurrent.futures import ThreadPoolExecutor

import pymysql
import pytest


def buy(buyer):
    """Put your application's own code here. Returns whether the buyer has got a lamp."""
    host, port = os.environ["PLAIT_SQL"].split(":")
    login = {"user": os.environ["DB_USER"], "password": os.environ["DB_PASS"], "database": os.environ["DB_NAME"]}
    with pymysql.connect(host=host, port=int(port), **login) as db, db.cursor() as cursor:
        cursor.execute("SELECT qty - (SELECT COUNT(*) FROM orders) FROM stock")
        if cursor.fetchone()[0] < 1:
            return False
        cursor.execute("INSERT INTO orders VALUES (%s)", [buyer])
        db.commit()
        return True


@pytest.fixture(autouse=True)
def tables(plait):
    plait.sql("CREATE TABLE stock (qty INT PRIMARY KEY); CREATE TABLE orders (buyer CHAR(9) PRIMARY KEY)")
    plait.sql("INSERT INTO stock VALUES (1)")


def test_two_buyers_get_the_last_lamp(plait):
    with ThreadPoolExecutor() as pool, plait.hold("INSERT INTO orders") as held:
        ada = pool.submit(buy, "ada")
        held.wait()
        assert buy("ben")
        assert not ada.done()

    assert ada.result()
    assert plait.sql("SELECT buyer FROM orders ORDER BY 1") == [["ada"], ["ben"]]


def test_each_request_can_be_aimed_at(plait):
    with plait.requests() as requests:
        buy("ada")
    assert [request.text.split()[0] for request in requests] == ["SELECT", "INSERT", "COMMIT"]

    for request in requests:
        plait.sql("DELETE FROM orders")
        aim = plait.aim("request-lost", nth=request.nth)
        with pytest.raises(pymysql.OperationalError):
            buy("ben")
        assert aim.wait() == request.text
        assert plait.sql("SELECT buyer FROM orders") == []
