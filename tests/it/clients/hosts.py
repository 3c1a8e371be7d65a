# An account's host is the client's address at each port, with TLS too. Loopback addresses stand for other hosts.
import itertools
import socket
import ssl

import pymysql

NODE = PORT1  # noqa: F821 (the test defines it)
PROXY, READERS = NODE - 5, NODE - 7
TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
TLS.check_hostname = False
TLS.verify_mode = ssl.CERT_NONE


def session(user, port, address, tls=None):
    return pymysql.connect(
        host="127.0.0.1", port=port, user=user, password="plait", bind_address=address, ssl=tls, ssl_disabled=not tls
    )


with session("plait", NODE, "127.0.0.1") as owner:
    for account in ["near@localhost", "far@'127.0.9.%'"]:
        owner.cursor().execute(f"CREATE USER IF NOT EXISTS {account} IDENTIFIED BY 'plait'")

for port, tls in itertools.product([NODE, PROXY, READERS], [None, TLS]):
    for address, admitted, denied in [("127.0.0.1", "near", "far"), ("127.0.9.1", "far", "near")]:
        with session(admitted, port, address, tls) as client, client.cursor() as cursor:
            cursor.execute("SELECT USER()")
            assert cursor.fetchone() == (f"{admitted}@{address}",)
            cursor.execute("SHOW STATUS LIKE 'Ssl_version'")
            assert bool(cursor.fetchone()[1]) == bool(tls)
        try:
            session(denied, port, address, tls)
        except pymysql.OperationalError as error:
            assert error.args[0] == 1045 and f"@'{address}'" in error.args[1], error
        else:
            raise AssertionError(f"{denied} got in from {address} at {port}")

# The proxy's message to a node is not acknowledged on a port for clients.
for port in [NODE, PROXY]:
    with socket.create_connection(("127.0.0.1", port), 60, ("127.0.9.1", 0)) as client:
        greeting = client.recv(512)
        client.sendall(socket.inet_pton(socket.AF_INET6, "::ffff:127.0.0.1") + greeting)
        assert client.recv(512) != b"+"
print("all is well")
