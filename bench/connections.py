"""Measures how many connections one client opens, logs in and closes in a second. The client does no more than that."""

import hashlib
import socket
import struct
import time
from collections.abc import Callable, Iterator

PASSWORD = b"plait"
# Fewer than the ports that Linux has for outgoing connections, because each stays reserved for a minute.
CONNECTIONS = 5000
# The protocol 4.1, with the answer to the salt after its length.
CAPABILITIES = 0x8200
UTF8MB4 = 45


def sha1(data: bytes) -> bytes:
    return hashlib.sha1(data).digest()


def log_in_to_sql(server: socket.socket) -> bool:
    fields = server.recv(512)[4:].split(b"\0", 1)[1]
    salt = fields[4:12] + fields[31:43]
    proof = int.from_bytes(sha1(PASSWORD)) ^ int.from_bytes(sha1(salt + sha1(sha1(PASSWORD))))

    login = struct.pack("<IIB23x", CAPABILITIES, 1 << 24, UTF8MB4) + b"plait\0\x14" + proof.to_bytes(20)
    server.sendall(len(login).to_bytes(3, "little") + b"\1" + login)
    return server.recv(512)[4] == 0


def log_in_to_cache(server: socket.socket) -> bool:
    server.sendall(b"AUTH " + PASSWORD + b"\r\n")
    return server.recv(512) == b"+OK\r\n"


def rate(port: int, log_in: Callable[[socket.socket], bool]) -> float:
    began = time.perf_counter()
    for _ in range(CONNECTIONS):
        with socket.socket() as server:
            server.connect(("127.0.0.1", port))
            if not log_in(server):
                raise SystemExit(f"port {port} has refused the login")
    return CONNECTIONS / (time.perf_counter() - began)


def rates(port_base: int) -> Iterator[tuple[str, float]]:
    yield "connections: SQL's proxy", rate(port_base + 6, log_in_to_sql)
    yield "connections: SQL on n1", rate(port_base + 11, log_in_to_sql)
    yield "connections: the cache's proxy", rate(port_base + 7, log_in_to_cache)
    yield "connections: the cache on n1", rate(port_base + 21, log_in_to_cache)
