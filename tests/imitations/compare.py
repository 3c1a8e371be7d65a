#!/usr/bin/env python3
"""Compares the verdicts of `--like innodb` and `--like galera` with those of real MariaDB, MySQL and Galera.

    tests/imitations/compare.py [--first SEED] [--count N] [--servers LIST] [--record FILE]

It needs `plait` on PATH, the programs of `plait up --real sql`, and MySQL in $PLAIT_CACHES/mysql-8.4. It exits with 1 if fewer
than 99 % of a server's verdicts agree, or if an imitation calls an invalid scenario valid.
A valid scenario should also agree on whether it can get error 1213. That is reported, and has no bound.
"""

import argparse
import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import draw
import orders
import pymysql

AGREEING_MIN = 0.99
START_LIMIT_S = 120
START_SQL = "CREATE DATABASE shop;\nCREATE USER plait IDENTIFIED BY 'plait';\nGRANT ALL ON *.* TO plait;\n"
# These make TRUNCATE and COMMIT quick, and change no lock.
QUICK = ["innodb_file_per_table=OFF", "innodb_flush_log_at_trx_commit=0", "innodb_stats_persistent=OFF"]


def plait(*words, check=True):
    return subprocess.run(["plait", *words], stdout=subprocess.PIPE, text=True, check=check).stdout


@contextmanager
def mariadb(folder):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
    (folder / "start.sql").write_text(START_SQL)

    common = ["--no-defaults", f"--datadir={folder}/data", f"--tmpdir={folder}", *(["--user=root"] if os.geteuid() == 0 else [])]
    subprocess.run(["mariadb-install-db", *common, "--skip-test-db"], stdout=subprocess.DEVNULL, check=True)
    own = [f"--port={port}", "--bind-address=127.0.0.1", f"--socket={folder}/socket", f"--init-file={folder}/start.sql"]
    options = [*own, "--loose-innodb-snapshot-isolation=OFF", f"--log-error={folder}/log", *(f"--{it}" for it in QUICK)]

    with subprocess.Popen(["mariadbd", *common, *options]) as server:
        try:
            yield [connected(port)]
        finally:
            server.kill()


@contextmanager
def mysql(folder: Path) -> Iterator[list[orders.Server]]:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
    (folder / "start.sql").write_text(START_SQL)

    program = Path(os.environ["PLAIT_CACHES"], "mysql-8.4/bin/mysqld")
    user = ["--user=root"] if os.geteuid() == 0 else []
    common = [program, "--no-defaults", f"--datadir={folder}/data", f"--tmpdir={folder}", f"--log-error={folder}/log", *user]
    subprocess.run([*common, "--initialize-insecure"], check=True)
    own = [f"--port={port}", "--bind-address=127.0.0.1", f"--socket={folder}/socket", f"--init-file={folder}/start.sql"]

    with subprocess.Popen([*common, *own, "--mysqlx=OFF", "--skip-log-bin", *(f"--{it}" for it in QUICK)]) as server:
        try:
            yield [connected(port)]
        finally:
            server.kill()


def connected(port):
    end = time.monotonic() + START_LIMIT_S
    while True:
        try:
            return orders.Server(port)
        except pymysql.OperationalError:
            if time.monotonic() > end:
                raise
            time.sleep(0.1)


@contextmanager
def galera(folder):
    (folder / "my.cnf").write_text("\n".join(["[mysqld]", *QUICK]))
    place = ["--data-dir", str(folder / "cluster")]
    try:
        plait("up", *place, "--port-base", "0", "--real", "sql", "--my-cnf", str(folder / "my.cnf"), "--set", "files.mount=false")
        base = json.loads(plait("status", *place, "--json"))["port_base"]
        yield [connected(base + 11), connected(base + 12)]
    finally:
        plait("down", *place, "--wipe", check=False)


# Each real server, with the options that choose its imitation.
SERVERS = {
    "mariadb": (mariadb, ["--like", "innodb", "--set", "simulator.server=mariadb"]),
    "mysql": (mysql, ["--like", "innodb", "--set", "simulator.server=mysql"]),
    "galera": (galera, ["--like", "galera"]),
}


def real_verdicts(start, scenarios):
    verdicts = {}
    with tempfile.TemporaryDirectory() as folder, start(Path(folder)) as servers:
        for seed, scenario in scenarios.items():
            verdicts[seed] = orders.verdict(scenario, servers)
            if len(verdicts) % 20 == 0:
                print(f"{start.__name__}: {len(verdicts)} of {len(scenarios)} scenarios", file=sys.stderr)
    return verdicts


def imitated_verdicts(server, scenarios):
    with tempfile.TemporaryDirectory() as folder:
        for seed, scenario in scenarios.items():
            Path(folder, f"{seed}.plait").write_text(scenario.text())
        options = ["--explore", "--faults", "none", *SERVERS[server][1], "--json", "--save", f"{folder}/plait-findings"]
        results = json.loads(plait("test", *options, folder, check=False))["scenarios"]

    def verdict(result):
        must_retry = any(error["error"] in ("deadlock", "error 1213") for error in result.get("errors", []))
        return "retry" if result["verdict"] == "valid" and must_retry else result["verdict"]

    return {int(Path(result["file"]).stem): verdict(result) for result in results}


def agreement(like, real, imitated):
    """Prints the differences, and returns whether the imitation is good enough."""
    differing = [seed for seed in real if real[seed] != imitated[seed]]
    wrong = [seed for seed in differing if {real[seed], imitated[seed]} != {"valid", "retry"}]
    for seed in differing:
        print(f"{like}, seed {seed}: really {real[seed]}, imitated {imitated[seed]}")

    invalid = sum(verdict == "invalid" for verdict in real.values())
    print(f"{like}: {len(real) - len(wrong)} of {len(real)} verdicts agree ({invalid} are invalid)")
    print(f"{like}: {len(differing) - len(wrong)} more differ in error 1213")

    is_falsely_valid = any(real[seed] == "invalid" and imitated[seed] != "unknown" for seed in wrong)
    return 1 - len(wrong) / len(real) >= AGREEING_MIN and not is_falsely_valid


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--first", type=int, default=1, help="the first seed")
    parser.add_argument("--count", type=int, default=400, help="the number of scenarios")
    parser.add_argument("--servers", default=",".join(SERVERS), help="the real servers, separated by commas")
    parser.add_argument("--record", type=Path, help="write the scenarios with their real verdicts to this file")
    args = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)

    scenarios = {seed: draw.scenario(seed) for seed in range(args.first, args.first + args.count)}
    servers = args.servers.split(",")
    with ThreadPoolExecutor(2) as pool:
        reals = dict(zip(servers, pool.map(lambda it: real_verdicts(SERVERS[it][0], scenarios), servers), strict=True))

    if args.record:
        headings = {seed: ", ".join(f"{server} {real[seed]}" for server, real in reals.items()) for seed in scenarios}
        args.record.write_text("\n".join(f"# seed {seed}: {headings[seed]}\n{it.text()}" for seed, it in scenarios.items()))

    passed = [agreement(server, real, imitated_verdicts(server, scenarios)) for server, real in reals.items()]
    sys.exit(0 if all(passed) else 1)


if __name__ == "__main__":
    main()
