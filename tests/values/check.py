#!/usr/bin/env python3
"""Checks that Plait gives the value on which MySQL 8.4 and MariaDB agree, or error 1235.

    tests/values/check.py --programs DIR            compares Plait with the record
    tests/values/check.py --programs DIR --real     compares it with the servers themselves
    tests/values/check.py --record                  asks the servers, and writes the record

The servers are `mariadbd` on PATH, and MySQL in $PLAIT_CACHES/mysql-8.4.
"""

import argparse
import json
import subprocess
import sys
import tempfile
from contextlib import contextmanager
from pathlib import Path

import parameters
import pymysql

HERE = Path(__file__).parent
RECORD = HERE / "record.txt"
REFUSED, MISSING = "refused", "error 1235"

# Here the servers answer otherwise than for a literal with the same value. Plait gives the literal's answer.
LIKE_A_LITERAL = [
    "unsigned TINY in GREATEST(?, 9)",
    "unsigned TINY in CAST(? AS DATETIME)",
    "SHORT in CAST(? AS DATETIME)",
    "LONG in CAST(? AS DATETIME)",
    "long negative TIME in CAST(? AS SIGNED)",
]


def connect(port):
    """A new session in an empty database."""
    options = {"autocommit": True, "collation": "utf8mb4_general_ci", "conv": {}}
    connection = pymysql.connect(host="127.0.0.1", port=port, user="plait", password="plait", **options)
    for statement in ["DROP DATABASE IF EXISTS v", "CREATE DATABASE v COLLATE utf8mb4_general_ci", "USE v"]:
        connection.query(statement)
    # The date of today must not get into the record.
    connection.query("SET time_zone = '+00:00', timestamp = 1800000000")
    return connection


def outcome(ask):
    """The servers often refuse with different numbers, so only 1235 is told apart."""
    try:
        return ask()
    except pymysql.MySQLError as error:
        if not 1000 <= error.args[0] < 2000 and error.args[0] < 3000:
            raise
        return MISSING if error.args[0] == 1235 else REFUSED


def played(port, statements):
    """The rows of each query of a case, up to the first statement that is refused."""
    told = []
    with connect(port) as connection, connection.cursor() as cursor:
        for statement in statements:
            answer = outcome(lambda text=statement: cursor.execute(text))
            if answer in [REFUSED, MISSING]:
                return MISSING if answer == MISSING else "; ".join([*told, REFUSED])
            if cursor.description:
                told.append(", ".join(" ".join(map(str, row)) for row in cursor.fetchall()))
    return "; ".join(told)


def cases(*files):
    """The statements of each case, by its name."""
    texts = (case for file in files for case in (HERE / file).read_text().split("\n\n-- ")[1:])
    return {name: statements for name, *statements in (text.strip().splitlines() for text in texts)}


def answers(port):
    found = {name: played(port, statements) for name, statements in cases("cases.sql", "corners.sql", "known.sql").items()}

    with connect(port) as connection:
        found.update((name, outcome(ask)) for name, ask in parameters.answers(connection))
    return found


def agreed_answers():
    sys.path.append(str(HERE.parent / "imitations"))
    import compare

    both = []
    for start in [compare.mariadb, compare.mysql]:
        with tempfile.TemporaryDirectory() as folder, start(Path(folder)) as (server,):
            both.append(answers(server.monitor.connection.port))

    mariadb, mysql = both
    for name in (it for it in mysql if mysql[it] != mariadb[it] and it.endswith(".")):
        print(f"the servers differ in: {name}\n  MariaDB: {mariadb[name]}\n  MySQL: {mysql[name]}")
    return {name: answer for name, answer in mysql.items() if answer == mariadb[name]}


@contextmanager
def plait(programs):
    with tempfile.TemporaryDirectory() as folder:

        def run(verb, *words):
            command = [programs / "plait", verb, "--data-dir", f"{folder}/cluster", *words]
            return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout

        try:
            run("up", "--port-base", "0", "--set", "files.mount=false")
            yield json.loads(run("status", "--json"))["port_base"] + 11
        finally:
            run("down", "--wipe")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    task = parser.add_mutually_exclusive_group(required=True)
    task.add_argument("--programs", type=Path)
    task.add_argument("--record", action="store_true")
    parser.add_argument("--real", action="store_true")
    options = parser.parse_args()

    if options.record:
        RECORD.write_text("".join(f"{name}\t{answer}\n" for name, answer in agreed_answers().items()))
        return 0

    agreed = agreed_answers() if options.real else dict(line.split("\t") for line in RECORD.read_text().splitlines())
    with plait(options.programs) as port:
        own = answers(port)

    # A known difference that has gone is reported too, so that it leaves the manual.
    known = [*LIKE_A_LITERAL, *cases("known.sql")]
    wrong = [name for name in agreed if (own[name] in [agreed[name], MISSING]) == (name in known)]
    for name in wrong:
        print(f"{name}\n  both servers: {agreed[name]}\n  Plait: {own[name]}")
    missing = sum(own[name] == MISSING for name in agreed)
    print(f"{len(agreed)} answers: {len(wrong)} wrong, {missing} refused with 1235, {len(known)} known to differ")
    return int(bool(wrong))


if __name__ == "__main__":
    sys.exit(main())
