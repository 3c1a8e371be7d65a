"""Moves money between two accounts, and retries after a conflict."""

import os

import pymysql


def connect(address: str = os.environ["PLAIT_SQL"]) -> pymysql.Connection:
    """Opens a connection in autocommit mode."""
    host, port = address.split(":")
    user, password, database = os.environ["DB_USER"], os.environ["DB_PASS"], os.environ["DB_NAME"]
    return pymysql.connect(host=host, port=int(port), user=user, password=password, database=database, autocommit=True)


CONFLICT = 1213
db = connect()


def execute(statement: str, *values: str) -> None:
    while True:
        try:
            db.cursor().execute(statement, values)
            return
        except pymysql.MySQLError as error:
            if error.args[0] != CONFLICT:
                raise


execute("BEGIN")
execute("UPDATE accounts SET balance = balance - 10 WHERE name = 'ada'")
execute("UPDATE accounts SET balance = balance + 10 WHERE name = 'ben'")
execute("INSERT INTO transfers (reference) VALUES (%s)", os.environ["PLAIT_ORDER"])
execute("COMMIT")
