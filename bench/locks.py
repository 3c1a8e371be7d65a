#!/usr/bin/env python3
"""Measures how many transactions each kind of lock refuses, on the running cluster. It replaces the database `lock_costs`.

    bench/locks.py 13311

Six clients on three nodes lock any of ten rows, and each changes only its own. The result is JSON, for bench/measure.py.
"""

import argparse
import json
import random
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pymysql
from pymysql.cursors import Cursor

NODES = 3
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
    "CREATE TABLE job (id INT PRIMARY KEY, due DOUBLE)",
    "INSERT INTO shop VALUES " + ", ".join(f"({id}, {id}, 0)" for id in range(SHOPS)),
]
SELL = "INSERT INTO sale (shop) VALUES ({any})"
COUNT = "UPDATE shop SET n = n + 1 WHERE id = {own}"
ENQUEUE = "REPLACE INTO job VALUES ({own}, RAND())"
POLL = "SELECT id FROM job WHERE due < 0 LIMIT 1 FOR UPDATE"

# The statements of the measured clients, and those of one more client on each node.
WORKLOADS: dict[str, tuple[list[str], list[str]]] = {
    "`FOR UPDATE`, then an insert": (["SELECT n FROM shop WHERE id = {any} FOR UPDATE", SELL], []),
    "a foreign key": ([SELL, COUNT], []),
    "a foreign key, with `FOR SHARE`": (["SELECT n FROM shop WHERE id = {any} FOR SHARE", SELL, COUNT], []),
    "UPDATE with a key": ([COUNT], []),
    "UPDATE without a key": (["UPDATE shop SET n = n + 1 WHERE code = {own}"], []),
    "a queue's writers": ([ENQUEUE], []),
    "the same beside idle pollers": ([ENQUEUE], [POLL]),
}


def connect(port: int) -> Cursor:
    return pymysql.connect(host="127.0.0.1", port=port, user="plait", password="plait", autocommit=True).cursor()


def client(port: int, number: int, statements: list[str]) -> Counter[str]:
    cursor = connect(port + number % NODES)
    cursor.execute("USE lock_costs")
    outcomes: Counter[str] = Counter()

    end = time.monotonic() + SECONDS
    while time.monotonic() < end:
        shop = random.randrange(SHOPS)
        try:
            for statement in ["BEGIN", *statements, "COMMIT"]:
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
    for name, (statements, beside) in WORKLOADS.items():
        with ThreadPoolExecutor(CLIENTS + NODES) as pool:
            runs = [pool.submit(client, port, number, statements) for number in range(CLIENTS)]
            others = [pool.submit(client, port, number, beside) for number in range(NODES) if beside]

        for other in others:
            other.result()
        rates[name] = {outcome: sum(run.result()[outcome] for run in runs) / SECONDS for outcome in ["commits", "aborts"]}

    owner.execute(SCHEMA[0])
    print(json.dumps(rates))


if __name__ == "__main__":
    main()
