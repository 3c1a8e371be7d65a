"""Each type code of the protocol in each kind of use. It speaks the binary protocol itself, because no driver sends all codes."""

import struct

import pymysql
from pymysql.constants import COMMAND, FLAG
from pymysql.constants import FIELD_TYPE as T


def counted(data):
    return bytes([len(data)]) + data


def moment(*fields):
    return counted(struct.pack("<HBBBBBI"[: len(fields) + 1], *fields))


UNSIGNED = 0x8000
# Each name has a type code, and the bytes of a value.
VALUES = {
    "DECIMAL": (T.DECIMAL, counted(b"1.10")),
    "whole DECIMAL": (T.DECIMAL, counted(b"10")),
    "long DECIMAL": (T.DECIMAL, counted(b"12345678901234567.891")),
    "NEWDECIMAL": (T.NEWDECIMAL, counted(b"-1.10")),
    "NEWDECIMAL with an exponent": (T.NEWDECIMAL, counted(b"1.5E+2")),
    "TINY": (T.TINY, struct.pack("<b", -7)),
    "unsigned TINY": (T.TINY | UNSIGNED, struct.pack("<B", 200)),
    "SHORT": (T.SHORT, struct.pack("<h", 300)),
    "LONG": (T.LONG, struct.pack("<i", 70_000)),
    "LONGLONG": (T.LONGLONG, struct.pack("<q", 2**53 + 1)),
    "unsigned LONGLONG": (T.LONGLONG | UNSIGNED, struct.pack("<Q", 2**63 + 5)),
    "FLOAT": (T.FLOAT, struct.pack("<f", 1.1)),
    "DOUBLE": (T.DOUBLE, struct.pack("<d", 1.1)),
    "DATE": (T.DATE, moment(2027, 1, 2)),
    "DATETIME": (T.DATETIME, moment(2027, 1, 2, 3, 4, 5)),
    "DATETIME at midnight": (T.DATETIME, moment(2027, 1, 2)),
    "DATETIME with a fraction": (T.DATETIME, moment(2027, 1, 2, 3, 4, 5, 250_000)),
    "TIMESTAMP": (T.TIMESTAMP, moment(2027, 1, 2, 3, 4, 5)),
    "TIME": (T.TIME, counted(struct.pack("<BIBBB", 0, 0, 9, 30, 0))),
    "long negative TIME": (T.TIME, counted(struct.pack("<BIBBBI", 1, 1, 2, 3, 4, 250_000))),
    "VARCHAR": (T.VARCHAR, counted(b"1.10")),
    "VAR_STRING": (T.VAR_STRING, counted(b"2027-01-02")),
    "STRING": (T.STRING, counted("Größe".encode())),
    "BLOB": (T.BLOB, counted(b"10")),
}

COLUMNS = {
    "n": ("BIGINT", "300"),
    "price": ("DECIMAL(30,3)", "1.1"),
    "x": ("DOUBLE", "1.1"),
    "f": ("FLOAT", "1.1"),
    "s": ("VARCHAR(40)", "'1.1'"),
    "d": ("DATE", "'2027-01-02'"),
    "dt": ("DATETIME(6)", "'2027-01-02 03:04:05'"),
    "t": ("TIME(6)", "'09:30:00'"),
}
SET_UP = [
    f"CREATE TABLE one ({', '.join(f'{name} {kind}' for name, (kind, _) in COLUMNS.items())})",
    f"INSERT INTO one VALUES ({', '.join(value for _, value in COLUMNS.values())})",
    "CREATE TABLE written LIKE one",
]
EXPRESSIONS = [
    "?",
    "? + 1",
    "-?",
    "? / 3",
    "ROUND(16.15 * ?, 2)",
    "ROUND(?)",
    "price + ?",
    "GREATEST(?, 9)",
    "COALESCE(NULL, ?)",
    "IF(n > 0, ?, NULL)",
    "CONCAT(?, '')",
    "LENGTH(?)",
    "CAST(? AS SIGNED)",
    "CAST(? AS DECIMAL(30,10))",
    "CAST(? AS DATETIME)",
    "? + INTERVAL 1 DAY",
    "? + INTERVAL 1 HOUR",
    "YEAR(?)",
    "HOUR(?)",
    "(SELECT SUM(?) FROM one)",
    *(f"{name} = ?" for name in COLUMNS),
    *(f"{name} < ?" for name in ["n", "price", "d", "dt"]),
    "price IN (?, 7)",
]

INTEGERS = {T.TINY: "b", T.SHORT: "h", T.YEAR: "h", T.INT24: "i", T.LONG: "i", T.LONGLONG: "q"}
FLOATS = {T.FLOAT: "f", T.DOUBLE: "d"}
MOMENTS = {T.DATE: "date", T.DATETIME: "datetime", T.TIMESTAMP: "datetime"}


def cell(packet, code, is_unsigned):
    """The family of a cell's type, and its value."""
    if code in INTEGERS:
        letter = INTEGERS[code].upper() if is_unsigned else INTEGERS[code]
        return f"integer {packet.read_struct('<' + letter)[0]}"
    if code in FLOATS:
        return f"float {packet.read_struct('<' + FLOATS[code])[0]!r}"

    data = packet.read_length_coded_string()
    if code in MOMENTS:
        return f"{MOMENTS[code]} {struct.unpack('<HBBBBBI', data.ljust(11, bytes(1)))}"
    if code == T.TIME:
        return f"time {struct.unpack('<BIBBBI', data.ljust(12, bytes(1)))}"
    return f"{'decimal' if code == T.NEWDECIMAL else 'text'} {data.decode(errors='backslashreplace')}"


def definitions(connection, count):
    if count == 0:
        return []
    found = [connection._read_packet(pymysql.protocol.FieldDescriptorPacket) for _ in range(count)]
    connection._read_packet()
    return found


def execute(connection, text, code, data):
    """Runs a statement with one parameter. Returns the only cell of its result, if it has one."""
    connection._execute_command(COMMAND.COM_STMT_PREPARE, text)
    _, number, columns, params = connection._read_packet().read_struct("<BIHH")
    definitions(connection, params)
    definitions(connection, columns)

    try:
        connection._execute_command(COMMAND.COM_STMT_EXECUTE, struct.pack("<IBIBBH", number, 0, 1, 0, 1, code) + data)
        if connection._read_packet().is_ok_packet():
            return None
        (column,) = definitions(connection, 1)
        row = connection._read_packet()
        connection._read_packet()
        _, nulls = row.read_struct("<BB")
        return "NULL" if nulls else cell(row, column.type_code, column.flags & FLAG.UNSIGNED)
    finally:
        connection._execute_command(COMMAND.COM_STMT_CLOSE, struct.pack("<I", number))


def answers(connection):
    """Yields the name of each cell of the grid, with a function that returns its answer."""
    cursor = connection.cursor()
    for statement in SET_UP:
        cursor.execute(statement)

    def stored(column, value):
        cursor.execute("DELETE FROM written")
        execute(connection, f"INSERT INTO written ({column}) VALUES (?)", *value)
        cursor.execute(f"SELECT {column} FROM written")
        return cursor.fetchone()[0]

    for name, value in VALUES.items():
        for text in EXPRESSIONS:
            yield f"{name} in {text}", lambda text=text, value=value: execute(connection, f"SELECT {text} FROM one", *value)
        # A TIME would get today's date.
        for column in (it for it in COLUMNS if value[0] != T.TIME or it not in ["d", "dt"]):
            yield f"{name} into {column}", lambda column=column, value=value: stored(column, value)
