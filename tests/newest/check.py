#!/usr/bin/env python3
"""Checks that the newest frameworks migrate, write and read on Plait, unmodified.

    tests/newest/check.py --frameworks DIR --programs DIR [NAME …]     runs them on a new cluster
    tests/newest/check.py --frameworks DIR --mysql [NAME …]            runs them on MySQL in $PLAIT_CACHES/mysql-8.4

`tests/newest/install DIR` installs the frameworks. Laravel and Rails run in a chroot, so they need root.

Each folder here is a small application. It gets an empty database, asserts the values that MySQL gives, and prints its
framework's version. After a failure, `--mysql` tells whether the fault is Plait's, or whether the framework has changed.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pymysql

HERE = Path(__file__).parent
LIMIT_S = 900

# For each application: the folder of the installation in which a copy of it runs, and its command there.
APPLICATIONS = {
    "django": ("python", "../../bin/python main.py"),
    "wagtail": ("python", "../../bin/python main.py"),
    "laravel": ("debian", "chroot ../.. php -c /etc/php.ini /applications/laravel/main.php"),
    "rails": ("debian", "chroot ../.. ruby -C /applications/rails main.rb"),
    "prisma": ("node", "node main.mjs"),
}


@contextmanager
def plait(programs: Path, folder: Path) -> Iterator[int]:
    """Starts a cluster, and gives the port of n1."""

    def run(verb: str, *words: str) -> str:
        command = [programs / "plait", verb, "--data-dir", folder / "cluster", *words]
        return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout

    try:
        run("up", "--port-base", "0", "--set", "files.mount=false")
        yield json.loads(run("status", "--json"))["port_base"] + 11
    finally:
        run("down", "--wipe")


@contextmanager
def mysql(folder: Path) -> Iterator[int]:
    """Starts MySQL, and gives its port."""
    sys.path.append(str(HERE.parent / "imitations"))
    import compare

    with compare.mysql(folder) as (server,):
        yield server.monitor.connection.port


def passes(name: str, frameworks: Path, port: int) -> bool:
    """Runs a fresh copy of one application on a new database that has its name."""
    installation, command = APPLICATIONS[name]
    copy = frameworks / installation / "applications" / name
    shutil.rmtree(copy, ignore_errors=True)
    shutil.copytree(HERE / name, copy)

    with pymysql.connect(host="127.0.0.1", port=port, user="plait", password="plait") as connection:
        connection.query(f"CREATE DATABASE {name} CHARACTER SET utf8mb4")

    # Laravel reads these names by itself, and the other applications follow it.
    database = {"DB_HOST": "127.0.0.1", "DB_PORT": str(port), "DB_DATABASE": name, "DB_USERNAME": "plait", "DB_PASSWORD": "plait"}
    environment = os.environ | database | {"DB_CONNECTION": "mysql", "LC_ALL": "C.UTF-8"}
    return subprocess.run(command.split(), cwd=copy, env=environment, timeout=LIMIT_S, check=False).returncode == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--frameworks", type=Path, required=True)
    server = parser.add_mutually_exclusive_group(required=True)
    server.add_argument("--programs", type=Path)
    server.add_argument("--mysql", action="store_true")
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"only these of: {', '.join(APPLICATIONS)}")
    options = parser.parse_args()

    names = options.names or list(APPLICATIONS)
    if unknown := [name for name in names if name not in APPLICATIONS]:
        parser.error(f"there is no application '{unknown[0]}'")

    with tempfile.TemporaryDirectory() as folder:
        started = mysql(Path(folder)) if options.mysql else plait(options.programs, Path(folder))
        with started as port:
            failed = [name for name in names if not passes(name, options.frameworks, port)]

    for name in failed:
        print(f"error: {name} has failed")
    print(f"{len(names) - len(failed)} passed, {len(failed)} failed")
    return int(bool(failed))


if __name__ == "__main__":
    sys.exit(main())
