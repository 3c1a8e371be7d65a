"""A checkout with two common mistakes, and its repair.

`python3 checkout.py NAME` runs one of its functions for the order $PLAIT_ORDER.
"""

import os
import sys
from contextlib import suppress
from pathlib import Path
from urllib.parse import unquote, urlparse

import pymysql

ATTEMPTS = 3
DUPLICATE_KEY = 1062


def run(*statements: str, order: str = "") -> int:
    """Runs the statements as one transaction, and returns the last one's number of rows."""
    url = urlparse(os.environ["DATABASE_URL"])
    user, password = unquote(url.username or ""), unquote(url.password or "")
    with pymysql.connect(host=url.hostname, port=url.port or 0, user=user, password=password, database=url.path[1:]) as db:
        rows = [db.cursor().execute(statement, {"order": order}) for statement in statements]
        db.commit()
    return rows[-1]


def prepare(_order: str = "") -> None:
    run(
        "CREATE TABLE IF NOT EXISTS orders (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(80))",
        "CREATE TABLE IF NOT EXISTS order_keys (name VARCHAR(80) PRIMARY KEY)",
    )


def stored(order: str) -> int:
    return run("SELECT id FROM orders WHERE name = %(order)s", order=order)


def payment(order: str) -> Path:
    """This file stands for the books of a payment provider."""
    return Path(os.environ["PLAIT_HOME"]) / f"paid-{order}"


def insist(order: str, *statements: str) -> None:
    for _ in range(ATTEMPTS - 1):
        with suppress(pymysql.OperationalError):
            run(*statements, order=order)
            return
    run(*statements, order=order)


def repeats_blindly(order: str) -> None:
    """Stores the order twice if the answer to its COMMIT is lost."""
    insist(order, "INSERT INTO orders (name) VALUES (%(order)s)")


def pays_first(order: str) -> None:
    """Keeps the money if a conflict rolls the order back."""
    payment(order).touch()
    run("INSERT INTO orders (name) VALUES (%(order)s)", order=order)


def repaired(order: str) -> None:
    """A repeat meets the order's key, and the money is taken only for an order that is stored."""
    try:
        insist(order, "INSERT INTO order_keys VALUES (%(order)s)", "INSERT INTO orders (name) VALUES (%(order)s)")
    except pymysql.IntegrityError as error:
        if error.args[0] != DUPLICATE_KEY:
            raise
    payment(order).touch()


def check_payment(order: str) -> None:
    if payment(order).exists() and not stored(order):
        sys.exit("a payment was taken for no order")


if __name__ == "__main__":
    globals()[sys.argv[1]](os.environ["PLAIT_ORDER"])
