"""Asks a server of `aftermath.py` to store the order in one table: `ask.py TABLE`."""

import os
import socket
import sys

with socket.socket(socket.AF_UNIX) as server:
    server.connect("server.sock")
    server.sendall(f"{sys.argv[1]} {os.environ['PLAIT_ORDER']}\n".encode())
    sys.exit(server.recv(2) != b"ok")
