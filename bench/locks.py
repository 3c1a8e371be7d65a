#!/usr/bin/env python3
"""Measures how many transactions each kind of lock refuses, on the running cluster. It replaces the database `lock_costs`.

    bench/locks.py 13311

Six clients on three nodes lock any of ten rows, and each changes only its own. Where Plait does not
certify a lock, the next workload takes the same lock in a form that it does certify. The result is JSON, for bench/measure.py.
"""

import argparse
import json
import random
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pymysql
from pymysql.cursors import Cursor

CLIENTS = 6
SHOPS = 10
SECONDS = 3
RETRY = 1213

SCHEMA = [
    "DROP DATABASE IF EXISTS lock_costs",
    "CREATE DATABASE lock_costs",
    "USE lock_costs",
    "CREATE TABLE shop (id INT PRIMARY KEY, code INT, n INT)",
    "CREATE TABLE sale (id SERIAL, shop INT, FOREIGN KEY (shop) REFERENCES shop (id))",
    "INSERT INTO shop VALUES " + ", ".join(f"({id}, {id}, 0)" for id in range(SHOPS)),
]
SELL = "INSERT INTO sale (shop) VALUES ({any})"
COUNT = "UPDATE shop SET n = n + 1 WHERE id = {own}"
WORKLOADS = {
    "`FOR UPDATE`, then an insert": ["SELECT n FROM shop WHERE id = {any} FOR UPDATE", SELL],
    "a foreign key": [SELL, COUNT],
    "a foreign key, with `FOR SHARE`": ["SELECT n FROM shop WHERE id = {any} FOR SHARE", SELL, COUNT],
    "UPDATE without a key": ["UPDATE shop SET n = n + 1 WHERE code = {own}"],
    "UPDATE with the range of all keys": ["UPDATE shop SET n = n + 1 WHERE id >= 0 AND code = {own}"],
}


def connect(port: int) -> Cursor:
    return pymysql.connect(host="127.0.0.1", port=port, user="plait", password="plait", autocommit=True).cursor()


def client(port: int, number: int, statements: list[str]) -> Counter[str]:
    cursor = connect(port + number % 3)
    cursor.execute("USE lock_costs")
    outcomes: Counter[str] = Counter()

    end = time.monotonic() + SECONDS
    while time.monotonic() < end:
        shop = random.randrange(SHOPS)
        try:
            # The query keeps the node from replaying a refused transaction.
            for statement in ["BEGIN", *statements, "SELECT 1", "COMMIT"]:
                cursor.execute(statement.format(own=number, any=shop))
            outcomes["commits"] += 1
        except pymysql.OperationalError as error:
            if error.args[0] != RETRY:
                raise
            outcomes["aborts"] += 1
    return outcomes


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("port", type=int, help="the SQL port of n1")
    port = parser.parse_args().port

    owner = connect(port)
    for statement in SCHEMA:
        owner.execute(statement)

    rates = {}
    for name, statements in WORKLOADS.items():
        with ThreadPoolExecutor(CLIENTS) as pool:
            runs = [pool.submit(client, port, number, statements) for number in range(CLIENTS)]
        rates[name] = {outcome: sum(run.result()[outcome] for run in runs) / SECONDS for outcome in ["commits", "aborts"]}

    owner.execute(SCHEMA[0])
    print(json.dumps(rates))


if __name__ == "__main__":
    main()
