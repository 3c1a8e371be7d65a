"""Places one order, and writes its receipt."""

import os

import pymysql


def connect(address: str = os.environ["PLAIT_SQL"]) -> pymysql.Connection:
    """Opens a connection in autocommit mode."""
    host, port = address.split(":")
    user, password, database = os.environ["DB_USER"], os.environ["DB_PASS"], os.environ["DB_NAME"]
    return pymysql.connect(host=host, port=int(port), user=user, password=password, database=database, autocommit=True)


buyer = os.environ["PLAIT_ORDER"]
primary = connect().cursor()
replica = connect(os.environ["PLAIT_SQL_READER"]).cursor()

primary.execute("INSERT INTO orders (buyer) VALUES (%s)", [buyer])

replica.execute("SELECT pickup_code FROM orders WHERE buyer = %s", [buyer])
row = replica.fetchone()

primary.execute("INSERT INTO receipts VALUES (%s, %s)", [buyer, row[0] if row else None])
