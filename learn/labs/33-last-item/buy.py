"""Sells a lamp, if one is left."""

import os

import pymysql


def connect(address: str = os.environ["PLAIT_SQL"]) -> pymysql.Connection:
    """Opens a connection in autocommit mode."""
    host, port = address.split(":")
    user, password, database = os.environ["DB_USER"], os.environ["DB_PASS"], os.environ["DB_NAME"]
    return pymysql.connect(host=host, port=int(port), user=user, password=password, database=database, autocommit=True)


CONFLICT = 1213


def buy(buyer: str) -> None:
    with connect() as db:
        sql = db.cursor()
        sql.execute("BEGIN")
        sql.execute("SELECT qty FROM stock WHERE sku = 'lamp'")
        is_in_stock = sql.fetchall()[0][0] > 0

        if is_in_stock:
            sql.execute("UPDATE stock SET qty = qty - 1 WHERE sku = 'lamp'")
        sql.execute("INSERT INTO orders (buyer, state) VALUES (%s, %s)", [buyer, "sold" if is_in_stock else "sold out"])
        sql.execute("COMMIT")


while True:
    try:
        buy(os.environ["PLAIT_ORDER"])
        break
    except pymysql.MySQLError as error:
        if error.args[0] != CONFLICT:
            raise
