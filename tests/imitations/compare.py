#!/usr/bin/env python3
"""Compares the verdicts of `--like innodb` and `--like galera` with those of real MariaDB and real Galera.

    tests/imitations/compare.py [--first SEED] [--count N] [--record FILE]

It needs `plait` on PATH, and the programs of `plait up --real sql`. It exits with 1 if fewer than 99 % of the verdicts agree.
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


def real_verdicts(start, scenarios):
    verdicts = {}
    with tempfile.TemporaryDirectory() as folder, start(Path(folder)) as servers:
        for seed, scenario in scenarios.items():
            verdicts[seed] = orders.verdict(scenario, servers)
            if len(verdicts) % 20 == 0:
                print(f"{start.__name__}: {len(verdicts)} of {len(scenarios)} scenarios", file=sys.stderr)
    return verdicts


def imitated_verdicts(like, scenarios):
    with tempfile.TemporaryDirectory() as folder:
        for seed, scenario in scenarios.items():
            Path(folder, f"{seed}.plait").write_text(scenario.text())
        options = ["--explore", "--faults", "none", "--like", like, "--json", "--save", f"{folder}/plait-findings"]
        results = json.loads(plait("test", *options, folder, check=False))["scenarios"]

    def verdict(result):
        must_retry = any(error["error"] in ("deadlock", "error 1213") for error in result.get("errors", []))
        return "retry" if result["verdict"] == "valid" and must_retry else result["verdict"]

    return {int(Path(result["file"]).stem): verdict(result) for result in results}


def agreement(like, real, imitated):
    """Prints the differences, and returns the share of the verdicts that agree."""
    differing = [seed for seed in real if real[seed] != imitated[seed]]
    wrong = [seed for seed in differing if {real[seed], imitated[seed]} != {"valid", "retry"}]
    for seed in differing:
        print(f"{like}, seed {seed}: really {real[seed]}, imitated {imitated[seed]}")

    invalid = sum(verdict == "invalid" for verdict in real.values())
    print(f"{like}: {len(real) - len(wrong)} of {len(real)} verdicts agree ({invalid} are invalid)")
    print(f"{like}: {len(differing) - len(wrong)} more differ in error 1213")
    return 1 - len(wrong) / len(real)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--first", type=int, default=1, help="the first seed")
    parser.add_argument("--count", type=int, default=400, help="the number of scenarios")
    parser.add_argument("--record", type=Path, help="write the scenarios with their real verdicts to this file")
    args = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)

    scenarios = {seed: draw.scenario(seed) for seed in range(args.first, args.first + args.count)}
    with ThreadPoolExecutor(2) as pool:
        innodb, cluster = pool.map(real_verdicts, [mariadb, galera], [scenarios, scenarios])

    if args.record:
        blocks = [f"# seed {seed}: innodb {innodb[seed]}, galera {cluster[seed]}\n{it.text()}" for seed, it in scenarios.items()]
        args.record.write_text("\n".join(blocks))

    reals = {"innodb": innodb, "galera": cluster}
    shares = [agreement(like, real, imitated_verdicts(like, scenarios)) for like, real in reals.items()]
    sys.exit(0 if min(shares) >= AGREEING_MIN else 1)


if __name__ == "__main__":
    main()
