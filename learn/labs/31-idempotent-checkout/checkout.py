"""Places one order, and retries after an error."""

import os

import pymysql


def connect(address: str = os.environ["PLAIT_SQL"]) -> pymysql.Connection:
    """Opens a connection in autocommit mode."""
    host, port = address.split(":")
    user, password, database = os.environ["DB_USER"], os.environ["DB_PASS"], os.environ["DB_NAME"]
    return pymysql.connect(host=host, port=int(port), user=user, password=password, database=database, autocommit=True)


def place_order(buyer: str) -> None:
    with connect() as db:
        sql = db.cursor()
        sql.execute("BEGIN")
        sql.execute("INSERT INTO orders (buyer) VALUES (%s)", [buyer])
        sql.execute("UPDATE stock SET qty = qty - 1 WHERE sku = 'lamp'")
        sql.execute("COMMIT")


for _attempt in range(5):
    try:
        place_order(os.environ["PLAIT_ORDER"])
        break
    except pymysql.MySQLError as error:
        print(error)
else:
    raise SystemExit("the order has failed")
