#!/usr/bin/env python3
"""Writes the figures of bench/measure.py into the tables of docs/BENCHMARKS.md, and draws the chart of the ratios.

    bench/publish.py DIR

In the page, a table follows a line `<!-- table NAME: HEAD OF THE FIRST COLUMN -->`. All tables are replaced at once, so
that the page never mixes builds. Run it where you have measured: the page names this CPU and the `plait` on PATH.
"""

import json
import math
import re
import statistics
import sys
from collections import defaultdict
from html import escape
from pathlib import Path

from measure import run

DOCS = Path(__file__).resolve().parent.parent / "docs"

# The samples of each column of each row.
Table = dict[str, dict[str, list[float]]]

# A table in the page: its name, the head of its first column, and its lines.
TABLE = re.compile(r"<!-- table (\S+): (.*) -->\n(?:\n(?:\|.*\n)+)?")
BUILD_LINE = re.compile(r"^All figures are from one release build.*", re.MULTILINE)

# The chart's groups: a title, a table, and its column.
CHARTED = [
    ("sysbench, beside Galera", "sql", "ratio"),
    ("Queries, beside Galera", "queries", "ratio"),
    ("The cache with two disks (quorum), beside Redis without a disk", "cache", "ratio, `quorum`"),
    ("The files, beside GlusterFS", "files", "ratio"),
    ("The files with eight clients", "files-shared", "ratio"),
]
# The chart's sizes in pixels: its width, a row, the place of the ratio 1, and a doubling of the ratio.
WIDTH = 760
ROW = 18
EVEN = 400
DOUBLING = 56


def read(path: Path) -> dict[str, Table]:
    tables: dict[str, Table] = {}
    for line in path.read_text().splitlines():
        name, label, figures = json.loads(line)
        row = tables.setdefault(name, {}).setdefault(label, defaultdict(list))
        for column, figure in figures.items():
            row[column].append(figure)
    return tables


def rounded(figure: float) -> str:
    """Three digits, but at most two after the point."""
    if figure == 0:
        return "0"
    places = min(2 - math.floor(math.log10(abs(figure))), 2)
    return f"{round(figure, places):,.{max(places, 0)}f}"


def cell(samples: list[float]) -> str:
    """The median, and the range of the samples."""
    if not samples:
        return ""
    if len(samples) < 2:
        sys.exit("a figure has only one run, and so no spread; run bench/measure.py again")

    is_exact_count = isinstance(samples[0], int) and len(set(samples)) == 1
    if is_exact_count:
        return f"{samples[0]:,}"

    low, median, high = map(rounded, [min(samples), statistics.median(samples), max(samples)])
    return median if low == high else f"{median} ({low}–{high})"


def markdown(head: str, table: Table) -> str:
    columns = list(dict.fromkeys(column for row in table.values() for column in row))
    lines = [[head, *columns], ["---", *["--:"] * len(columns)]]
    lines += [[label, *[cell(row.get(column, [])) for column in columns]] for label, row in table.items()]
    return "".join(f"| {' | '.join(line)} |\n" for line in lines)


def build_line(tables: dict[str, Table]) -> str:
    version = run("plait --version").split()[-1]
    cpu = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    machine = cpu[1].replace("(R)", "") if cpu else "an unknown CPU"
    runs = min(len(samples) for table in tables.values() for row in table.values() for samples in row.values())
    return f"All figures are from one release build of Plait {version} on one machine ({machine}), with at least {runs} runs."


def x_of(ratio: float) -> int:
    return round(EVEN + DOUBLING * math.log2(ratio))


def bar(y: int, label: str, samples: list[float]) -> str:
    """A bar from 1 to the median, and a line from the lowest run to the highest."""
    median = statistics.median(samples)
    left, right = sorted([EVEN, x_of(median)])
    colour = "#0072b2" if median >= 1 else "#d55e00"
    return (
        f'<text x="20" y="{y}">{escape(label.replace("`", ""))}</text>'
        f'<rect x="{left}" y="{y - 11}" width="{right - left}" height="13" fill="{colour}"/>'
        f'<path d="M{x_of(min(samples))} {y - 4.5}H{x_of(max(samples))}" stroke="#000" stroke-width="2"/>'
        f'<text x="{WIDTH - 10}" y="{y}" text-anchor="end">{rounded(median)}</text>'
    )


def chart(tables: dict[str, Table]) -> str:
    shapes = []
    y = 2 * ROW
    for title, name, column in CHARTED:
        y += ROW + 8
        shapes.append(f'<text x="10" y="{y}" font-weight="bold">{title}</text>')
        for label, row in tables[name].items():
            y += ROW
            shapes.append(bar(y, label, row[column]))

    axis = [
        f'<text x="{EVEN - 8}" y="16" text-anchor="end">← the peer is faster</text>',
        f'<text x="{EVEN + 8}" y="16">Plait is faster →</text>',
    ]
    for ratio in [0.125, 0.25, 0.5, 1, 2, 4, 8, 16, 32]:
        axis.append(f'<path d="M{x_of(ratio)} 42V{y + 6}" stroke="{"#999" if ratio == 1 else "#e4e4e4"}"/>')
        axis.append(f'<text x="{x_of(ratio)}" y="36" text-anchor="middle">{ratio}</text>')

    size = f'width="{WIDTH}" height="{y + ROW}"'
    font = 'font-family="sans-serif" font-size="12"'
    begin = f'<svg xmlns="http://www.w3.org/2000/svg" {size} viewBox="0 0 {WIDTH} {y + ROW}" {font}>'
    return "\n".join([begin, f'<rect {size} fill="#fff"/>', *axis, *shapes, "</svg>\n"])


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(f"usage: {sys.argv[0]} DIR, where bench/measure.py has written its figures")
    tables = read(Path(sys.argv[1]) / "figures.jsonl")

    page = DOCS / "BENCHMARKS.md"
    text = page.read_text()

    unmatched = {name for name, _ in TABLE.findall(text)} ^ set(tables)
    if unmatched:
        sys.exit(f"the page and the figures differ in the tables {', '.join(sorted(unmatched))}; measure all parts")

    def rewritten(found: re.Match[str]) -> str:
        name, head = found.groups()
        return f"<!-- table {name}: {head} -->\n\n{markdown(head, tables[name])}"

    text = TABLE.sub(rewritten, text)
    page.write_text(BUILD_LINE.sub(build_line(tables), text))
    (DOCS / "images/ratios.svg").write_text(chart(tables))


if __name__ == "__main__":
    main()
