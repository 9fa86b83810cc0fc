"""scripts/bench many-shards: durable writes to one node with 16 shards, compared with the same writes to one shard."""

import argparse
import sys
import time
from pathlib import Path

from engine_servers import APIS, Ours, Work, version_of
from page import Part, add_write, conditions, markdown
from rounds import RATE, Figures, ratio, ratio_text, spread_text, summarize, turns
from servers import machine, measure_command
from session import add_keys, conduct, parser_of, say
from tables import LOAD_HEADINGS, LOAD_NOTES, aligned, load_cells
from threads import thread_lines, with_threads

FOLDER = "many-shards"
PART = Part("scripts/bench many-shards --write")
SIZES = {"1 shard": 1, "16 shards": 16}
BATCHES = {"32 clients": 1, "32 clients, batches of 64": 64}


def measure_node(node: Ours, options: argparse.Namespace) -> dict[str, Figures]:
    node.fill(options.keys)
    found = {}
    for title, batch in BATCHES.items():
        for api, command in node.commands(Work("set", 32, batch, options.keys, separate=True), options.seconds).items():
            found[f"{title}, {APIS[api]}"] = with_threads(node, lambda: measure_command(node, command))
    node.kill()
    return found


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    PART.check(options.write)
    found: dict[str, dict[str, list[Figures]]] = {}
    for label, size in turns(SIZES, options.rounds):
        with Ours(run_dir / FOLDER, options.programs, SIZES[size]) as node:
            for title, figures in measure_node(node, options).items():
                found.setdefault(title, {}).setdefault(size, []).append(figures)
                say(f"{label} {size}, {title}: {figures[RATE]:,.0f}/s")
    rows = []
    for title, sizes in found.items():
        few, many = (summarize(sizes[size]) for size in SIZES)
        rows.append({"title": title, **dict(zip(SIZES, (few, many))), "ratio": ratio(many, few)})
    report = {"bench": "many-shards", "date": time.strftime("%Y-%m-%d"), "rounds": options.rounds, "seconds": options.seconds,
              "machine": machine(), "rows": rows}
    if options.write:
        subject = f"distri-kv {version_of(str(options.programs / 'distrikvd'))}; {options.keys:,} keys"
        # Only ratios: the page has the rates of one shard from scripts/race.
        lines = [("Durable writes", "16 shards, relative to 1 shard"), *((row["title"], ratio_text(row["ratio"])) for row in rows)]
        PART.write(options.write, markdown(lines), conditions(report, subject, (row[size] for row in rows for size in SIZES)))
    return report


def ratio_lines(report: Figures) -> list[tuple[str, ...]]:
    return [("Durable writes/s", *SIZES, "Ratio"),
            *((row["title"], *(spread_text(row[size]) for size in SIZES), ratio_text(row["ratio"])) for row in report["rows"])]


def table(report: Figures) -> str:
    each = [(f"{row['title']}, {size}", row[size], True) for row in report["rows"] for size in SIZES]
    loads = [("", *LOAD_HEADINGS), *((title, *load_cells(summary)) for title, summary, _ in each)]
    return "\n".join([*aligned(loads), "", *aligned(thread_lines(each)), "", *aligned(ratio_lines(report)), "", LOAD_NOTES])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench many-shards", arguments, rounds=(3, 1), seconds=(5, 0.1))
    add_keys(parser, arguments)
    add_write(parser)
    options = parser.parse_args(arguments)
    return conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
