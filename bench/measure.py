#!/usr/bin/env python3
"""Runs the benchmarks of docs/BENCHMARKS.md once, and appends their figures to DIR/figures.jsonl.

    bench/measure.py DIR [PART ...]      without parts, all of them

Run it several times, and then bench/publish.py DIR. It measures the `plait` on PATH, and needs the peers that the page
names. The part `files` needs root.
"""

import json
import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import time
import tomllib
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

TOP = Path(__file__).resolve().parent.parent

# The distance from a cluster's port base.
SQL_PORT_OF_N1 = 11

# One row of a table: the table's name, the row's label, and its figures by column.
Row = tuple[str, str, dict[str, float]]

SIDEKIQ_JOB = """
require "sidekiq"
require "mysql2"

class Store
  include Sidekiq::Worker

  def perform(name)
    host, port = ENV.fetch("PLAIT_SQL").split(":")
    sql = Mysql2::Client.new(host: host, port: port.to_i, username: "plait", password: "plait", database: "shop")
    sql.query("INSERT INTO orders (name) VALUES ('#{sql.escape(name)}')")
  ensure
    sql&.close
  end
end

Store.perform_async(ENV.fetch("PLAIT_ORDER")) unless Sidekiq.server?
"""


def run(command: str) -> str:
    """Returns all that a command prints. Ends the script if the command fails."""
    done = subprocess.run(shlex.split(command), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"{command} has failed with exit code {done.returncode}:\n{done.stdout}")
    return done.stdout


def plait(words: str) -> Any:
    """Returns the result of a command of Plait, which follows the lines of its progress."""
    return json.loads(run(f"plait --json {words}").splitlines()[-1])


def seconds(command: str) -> float:
    began = time.monotonic()
    run(command)
    return time.monotonic() - began


def number(pattern: str, text: str) -> float:
    """Returns the number at the `#` of a pattern."""
    found = re.search(pattern.replace("#", r"(-?[\d.]*\d)"), text)
    if not found:
        sys.exit(f"'{pattern}' is not in:\n{text}")
    return float(found[1])


def memory_mib() -> float:
    """Adds the proportional set sizes of the processes that work in this run's directory, or have inherited its name."""
    home = os.environ["PLAIT_HOME"]
    kib = 0.0
    for process in Path("/proc").glob("[0-9]*"):
        try:
            has_name = f"PLAIT_HOME={home}\0".encode() in (process / "environ").read_bytes()
            if has_name or str((process / "cwd").readlink()).startswith(home):
                kib += sum(map(float, re.findall(r"^Pss: +(\d+)", (process / "smaps_rollup").read_text(), re.MULTILINE)))
        except OSError:
            continue
    return kib / 1024


@contextmanager
def cluster(words: str = "up") -> Iterator[float]:
    """Starts a new cluster, gives the seconds that this took, and removes it afterwards."""
    try:
        yield seconds(f"plait {words}")
    finally:
        # If the start has failed, there may be nothing to remove.
        subprocess.run(["plait", "down", "--wipe"], capture_output=True, check=False)


def starts() -> Iterator[Row]:
    for words in ["up", "up --real sql,cache", "site up"]:
        with cluster(words) as took:
            yield "starts", f"`plait {words}`", {"seconds": took, "MiB": memory_mib()}


def alone() -> Iterator[Row]:
    yield "alone", "a private cluster's whole life, in ms (`plait run -- true`)", {"figure": 1e3 * seconds("plait run -- true")}
    with cluster():
        yield "alone", "one health check of a healthy cluster, in ms (`plait status`)", {"figure": 1e3 * seconds("plait status")}
        rate = plait("bench txn --for 5s")["txn_per_s"]
        yield "alone", "one-row transactions a second over gRPC, 32 clients (`plait bench txn --for 5s`)", {"figure": rate}
        for case in plait("bench failover --rounds 3")["cases"]:
            figures = {"median, ms": 1e3 * case["stall_median_s"], "worst, ms": 1e3 * case["stall_worst_s"]}
            yield "failover", case["fault"], figures


def floor() -> Iterator[Row]:
    with cluster():
        got = plait("bench floor --for 15s --rounds 1")
    figures = {"Plait, ms": 1e3 * got["plait_s"], "floor, ms": 1e3 * got["floor_s"], "time over floor": got["ratio"]}
    yield "floor", "one commit", figures


def sql() -> Iterator[Row]:
    workloads = "oltp_write_only,oltp_read_write,oltp_point_select,oltp_insert"
    with cluster():
        got = plait(f"bench sql --peer galera --over three --threads 8,32 --for 8s --rounds 1 --workloads {workloads}")

    for case in got["cases"]:
        own, peer = case["sides"]
        label = f"`{case['workload'].removeprefix('oltp_')}`, {case['threads']} threads"
        yield "sql", label, {"Plait": own["tps"], "Galera": peer["tps"], "ratio": case["ratio"]}
        yield "sql-costs", label, {
            "Plait's aborts": own["errors_per_s"], "Galera's aborts": peer["errors_per_s"],
            "Plait's p95, ms": 1e3 * own["p95_s"], "Galera's p95, ms": 1e3 * peer["p95_s"],
        }


def locks() -> Iterator[Row]:
    with cluster():
        port = int(os.environ["PLAIT_PORT_BASE"]) + SQL_PORT_OF_N1
        for label, figures in json.loads(run(f"{TOP}/bench/locks.py {port}")).items():
            yield "locks", label, figures


def queries() -> Iterator[Row]:
    with cluster():
        sets = plait("bench queries --rounds 3")["sets"]
    for one in sets:
        label = f"{one['set']}, {len(one['cases'])} queries"
        yield "queries", label, {"ratio": 1 / one["ratio"], "ratio of the worst query": 1 / one["worst"]}


def cache() -> Iterator[Row]:
    cases = []
    with cluster():
        for test in ["set --peer appendonly --for 3s", "get --for 1s"]:
            cases += plait(f"bench cache --tests {test} --bytes 3 --rounds 1")["cases"]
            cases += plait(f"bench cache --tests {test} --bytes 1000,10000,100000 --pipelines 1 --mib 32 --rounds 1")["cases"]

    for case in cases:
        quorum, at_once, redis, *durable = case["per_s"]
        label = f"{case['test'].upper()}, {case['bytes']:,} bytes" + (", pipeline 16" if case["pipeline"] == 16 else "")
        yield "cache", label, {"Redis, a second": redis, "ratio, `quorum`": quorum / redis, "ratio, `async`": at_once / redis}
        if durable:
            always, everysec = durable
            yield "cache-durable", label, {"`quorum` to `always`": quorum / always, "`async` to `everysec`": at_once / everysec}


def growth() -> Iterator[Row]:
    # Each run is as long as an interval between checkpoints, or longer.
    for keys, span in [(6_000, "8s"), (60_000, "30s")]:
        with cluster():
            workload = f"--tests set --bytes 10000 --pipelines 1 --keys {keys} --mib 600"
            [case] = plait(f"bench cache --peer none {workload} --for {span} --rounds 1")["cases"]

        for side, database in enumerate(["quorum", "async"]):
            yield "cache-growth", f"{keys // 100} MB, `{database}`", {
                "SETs a second": case["per_s"][side],
                "write amplification": case["disk_bytes"][side] / case["bytes"],
                "longest wait, ms": case["longest_ms"][side],
            }


def long() -> Iterator[Row]:
    with cluster():
        cases = plait("bench cache --long keys,sunion,sort,set,get,unlink-script --rounds 1")["cases"]
    for case in cases:
        quorum, unconfirmed, redis = case["ms"]
        figures = {"Redis, ms": redis, "ratio, `quorum`": redis / quorum, "ratio, `async`": redis / unconfirmed}
        yield "cache-long", f"`{case['command']}`", figures


def files() -> Iterator[Row]:
    with tempfile.TemporaryDirectory() as volume, cluster():
        try:
            mount = run(f"{TOP}/bench/peers/gluster.sh up {volume}").splitlines()[-1]
            one = plait(f"bench files --peer {mount} --files 3000 --mib 32 --rounds 1")["steps"]
            eight = plait(f"bench files --peer {mount} --files 800 --mib 32 --clients 8 --rounds 1")["steps"]
        finally:
            run(f"{TOP}/bench/peers/gluster.sh down {volume}")

    for table, steps in [("files", one), ("files-shared", eight)]:
        for step in steps:
            own, peer = step["plait_per_s"], step["peer_per_s"]
            yield table, step["step"], {"Plait": own, "GlusterFS": peer, "ratio": own / peer}


def script(name: str, words: str = "") -> str:
    """Runs one of the shell scripts beside this one, in a new directory."""
    return run(f"{TOP}/bench/{name}.sh {os.environ['PLAIT_HOME']}/{name} {words}")


def size() -> Iterator[Row]:
    own, peer = script("size", "100").split("\nMariaDB\n")
    # A label, and the patterns of its figure for Plait and for MariaDB.
    lines = [
        ("load, s", "load: # s", "load: # s"),
        ("CPU time of all servers for the load, s", "three nodes: # s", "processor time # s"),
        ("memory of one server, MB", "a node: memory # MB", "memory # MB"),
        ("disk of one server without its log, MB", "checkpoints # MB", "disk # MB"),
        ("start after a kill, s", "after a kill: # s", "after a kill: # s"),
        ("start after a wipe, s", "after a wipe: # s", None),
        ("change a column's type twice in a tenth of the rows, s", "twice: # s", "twice: # s"),
        ("backup, s", "backup: # s", None),
        ("restore, until the cluster serves, s", "serves: # s", None),
        ("longest wait of the cache during the load, ms", "load: .*cache # ms", None),
        ("longest wait of the files during the load, ms", "load: .*files # ms", None),
        ("Magento's attributes, in a node's memory and in InnoDB's table, MB", "memory of a node # MB", "attributes: # MB"),
    ]
    for label, own_pattern, peer_pattern in lines:
        figures = {"Plait": number(own_pattern, own)}
        if peer_pattern:
            figures["MariaDB"] = number(peer_pattern, peer)
        yield "size", label, figures


def listed(table: str, text: str, patterns: dict[str, str]) -> Iterator[Row]:
    for label, pattern in patterns.items():
        yield table, label, {"figure": number(pattern, text)}


def backups() -> Iterator[Row]:
    yield from listed("backups", script("backup", "100"), {
        "the first backup, s": "first backup: # s",
        "p99 of sysbench's read-write mix without a backup, ms": "without a backup: # ms",
        "the same during a backup, ms": "during a backup: # ms",
        "growth of the repository after 1 % of new data, %": "adds # %",
        "a restore, until the cluster serves, s": "serves: # s",
        "MariaDB loads the backup's SQL alone, s": "alone: # s",
    })


def projects() -> Iterator[Row]:
    yield from listed("projects", script("deploy"), {
        "memory of all four environments, MiB": "memory: # MiB",
        "the longest request during five deploys, s": "longest took # s",
        "requests that failed meanwhile": r"# of \d+ requests failed",
    })


def grading() -> Iterator[Row]:
    """Grades the solution of each assignment. A wrong program takes less time, because the grader stops at its first failure."""
    programs = tomllib.loads((TOP / "tests/it/labs/solutions.toml").read_text())
    for lab in programs:
        [starter] = TOP.glob(f"learn/labs/{lab}-*/*.py")
        source = starter.read_text()
        for old, new in programs[lab]["solution"]["edits"]:
            source = source.replace(old, new)

        solution = Path(os.environ["PLAIT_HOME"], starter.name)
        solution.write_text(source)
        yield "grading", starter.parent.name, {"seconds": seconds(f"plait lab grade {lab} -- python3 {solution}")}


def swept(label: str, tables: str, arguments: list[str]) -> Row:
    with cluster():
        run(f"plait sql -e {shlex.quote(tables)}")
        began = time.monotonic()
        sweep = subprocess.run(["plait", "sweep", "--json", *arguments], capture_output=True, check=False)
        counts = json.loads(sweep.stdout)["counts"]
        took = time.monotonic() - began
    return "sweep", label, {"seconds": took, "cases": counts["tried"], "harmful": counts["harmful"]}


def long_operation(step: int) -> str:
    """Returns a command of 50 requests, which reads each of 25 tables and then adds to it."""
    statements = "".join(f"SELECT n FROM t{table}; UPDATE t{table} SET n = n + {step};" for table in range(25))
    return f'mariadb -h 127.0.0.1 -P "${{PLAIT_SQL#*:}}" -u plait -pplait shop -e {shlex.quote(statements)}'


def sweep() -> Iterator[Row]:
    """Sweeps the example checkout and one job of Sidekiq with the defaults of both, and races two long operations."""
    example = TOP / "tests/examples/shell"
    job = Path(os.environ["PLAIT_HOME"], "job.rb")
    job.write_text(SIDEKIQ_JOB)
    sidekiq = ["--worker", f"sidekiq -r {shlex.quote(str(job))}", "--", "ruby", str(job)]
    orders = "CREATE TABLE orders (id SERIAL PRIMARY KEY, name TEXT)"

    for label, tables, arguments, jobs in [
        ("the example checkout", (example / "tables.sql").read_text(), ["--", str(example / "checkout.sh")], 2),
        ("one job of Sidekiq", orders, sidekiq, 4),
    ]:
        yield swept(label, tables, arguments)
        yield swept(f"{label}, `--jobs {jobs}`", tables, ["--jobs", str(jobs), *arguments])

    counters = "".join(f"CREATE TABLE t{table} (id INT PRIMARY KEY, n INT) SELECT 1 id, 0 n;" for table in range(25))
    pair = ["--reset", "--faults", "none", "--command", long_operation(1), "--rival", long_operation(2)]
    yield swept("the races of two operations of 50 requests", counters, pair)


def simulator() -> Iterator[Row]:
    count = 100
    took = seconds(f"plait chaos hunt --seeds 1..{count + 1}")
    yield "simulator", "the default profile", {"seeds a minute": 60 * count / took}


def tested(words: list[str]) -> dict[str, float]:
    """Returns what `plait test` needs for one valid scenario."""
    began = time.monotonic()
    with subprocess.Popen(["plait", "test", "--json", *words], stdout=subprocess.PIPE) as process:
        assert process.stdout
        document = json.load(process.stdout)
        _, status, usage = os.wait4(process.pid, 0)
    took = time.monotonic() - began
    if status != 0:
        sys.exit(f"the scenario is not valid: {document}")

    runs = document["scenarios"][0].get("runs", 1)
    cpu_seconds = usage.ru_utime + usage.ru_stime
    return {"runs": runs, "seconds": took, "runs a CPU second": runs / cpu_seconds, "peak MiB": usage.ru_maxrss / 1024}


def checkout(tables: int, sessions: int) -> str:
    """Returns a valid scenario in which each buyer takes six steps. Only the stock is shared."""
    columns = "id INT AUTO_INCREMENT PRIMARY KEY, buyer INT, note VARCHAR(200), made DATETIME, KEY (buyer)"
    lines = ["setup> CREATE TABLE stock (id INT PRIMARY KEY, qty INT); INSERT INTO stock VALUES (1, 2)"]
    for number in range(1, tables):
        lines.append(f"setup> CREATE TABLE t{number} ({columns}); INSERT INTO t{number} (id) VALUES (1), (2), (3)")

    for buyer in range(1, sessions + 1):
        steps = [
            "BEGIN",
            f"SELECT note FROM t1 WHERE id = {buyer}",
            "SELECT qty INTO @qty FROM stock WHERE id = 1 FOR UPDATE",
            "UPDATE stock SET qty = @qty - 1 WHERE id = 1 AND @qty > 0",
            f"UPDATE t1 SET note = 'paid' WHERE id = {buyer} AND @qty > 0",
            "COMMIT",
        ]
        lines += [f"buyer{buyer}> {step}" for step in steps]
    lines.append("check> SELECT qty FROM stock WHERE qty + (SELECT COUNT(note) FROM t1) <> 2")
    return "\n".join(lines)


def scenarios() -> Iterator[Row]:
    for name in ["last-seat", "sign-up"]:
        file = f"{TOP}/tests/scenarios/locking/{name}.plait"
        yield "scenarios", f"`{name}`, as written", tested(["--like", "plait", file])
        yield "scenarios", f"`{name}`, explored", tested(["--explore", "--like", "plait", file])

    home = Path(os.environ["PLAIT_HOME"])
    for label, text in [("2 tables", checkout(2, 2)), ("90 tables", checkout(90, 2)), ("3 sessions of 6 steps", checkout(4, 3))]:
        (home / "checkout.plait").write_text(text)
        yield "scenarios", f"a checkout, {label}", tested(["--explore", "--like", "plait", f"{home}/checkout.plait"])


def playground() -> Iterator[Row]:
    yield from listed("playground", run(f"node {TOP}/tests/console/play-bench.js 2 site"), {
        "size of the site without the manual, MB": "size: # MB",
        "the same with gzip, MB": "# MB with gzip",
        "from navigation until three nodes serve, ms": "serve after # ms",
        "speed of the module under load, as a multiple of real time": "# times real time",
        "its memory after two minutes, MiB": "memory # MiB",
        "going back a minute, slowest of five moments, ms": "to # ms",
    })


PARTS: list[Callable[[], Iterator[Row]]] = [
    starts, alone, floor, sql, locks, queries, cache, growth, long, files, size, backups, projects, grading, sweep,
    simulator, scenarios, playground,
]


def main() -> None:
    parts = {part.__name__: part for part in PARTS}
    if len(sys.argv) < 2 or not set(sys.argv[2:]) <= set(parts):
        sys.exit(f"usage: {sys.argv[0]} DIR [PART ...]; the parts are {', '.join(parts)}")

    # An exception lets each part remove its cluster.
    signal.signal(signal.SIGTERM, signal.default_int_handler)

    directory = Path(sys.argv[1]).resolve()
    directory.mkdir(parents=True, exist_ok=True)
    os.environ.update(PEER_FLUSH="1", PLAIT_PORT_BASE="24000", PLAIT=run("which plait").strip())

    for name in sys.argv[2:] or parts:
        began = time.monotonic()
        with tempfile.TemporaryDirectory(dir=directory) as home:
            # The site's workers may run as another user.
            Path(home).chmod(0o755)
            os.environ["PLAIT_HOME"] = home
            rows = list(parts[name]())
        with open(directory / "figures.jsonl", "a") as figures:
            figures.writelines(json.dumps(row) + "\n" for row in rows)
        print(f"{name}: {len(rows)} rows in {time.monotonic() - began:.0f} s", flush=True)


if __name__ == "__main__":
    main()
