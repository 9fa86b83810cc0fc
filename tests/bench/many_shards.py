"""scripts/bench many-shards: the same work with one shard and with more, on one node and with three copies.

With --baseline, another build takes turns with this one, under this one's load program. Each turn has new nodes, so that
no idle cluster's heartbeats or checkpoints fall into a measurement."""

import argparse
import itertools
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from engine_servers import APIS, HTTP, ZEROMQ, OurCluster, Ours, Work, our_commands
from idle import undisturbed
from rounds import RATE, Figures, number_text, ratio, ratio_text, summarize, turns
from servers import Load, Meter, Node, machine, measure_command
from session import add_baseline, add_keys, add_only, conduct, parser_of, say
from tables import LOAD_HEADINGS, LOAD_NOTES, aligned, load_cells
from threads import thread_lines, with_threads

FOLDER = "many-shards"
CURRENT, BASELINE = "this build", "baseline"
ONE = "1 shard"
# By the number of nodes.
GROUPS = {1: "One node", 3: "Three copies"}
SIZES = {1: {ONE: 1, "16 shards": 16}, 3: {ONE: 1, "3 shards": 3, "12 shards": 12}}

Lines = list[tuple[str, ...]]


@dataclass(frozen=True)
class Row:
    nodes: int
    api: str
    operation: str = "set"
    clients: int = 32
    batch: int = 1
    per_shard: bool = False  # each shard has so many clients
    rate: int = 0  # writes per second; 0: as fast as they are answered

    def title(self) -> str:
        clients = f"{self.clients} clients" if self.clients > 1 else "1 client"
        return ", ".join([*(["GET"] if self.operation == "get" else []), clients + (" per shard" if self.per_shard else ""),
                          *([f"{self.rate:,} per second"] if self.rate else []),
                          *([f"batches of {self.batch}"] if self.batch > 1 else []), APIS[self.api]])


# Light loads come first, so that they do not meet the background work of heavy ones.
ROWS = {"get": Row(1, HTTP, "get"), "set": Row(1, HTTP), "set-zeromq": Row(1, ZEROMQ),
        "set-per-shard": Row(1, HTTP, per_shard=True), "batch": Row(1, HTTP, batch=64), "batch-zeromq": Row(1, ZEROMQ, batch=64),
        "copies-lone": Row(3, HTTP, clients=1), "copies-rate": Row(3, HTTP, rate=2000), "copies": Row(3, HTTP),
        "copies-zeromq": Row(3, ZEROMQ), "copies-per-shard": Row(3, HTTP, per_shard=True)}


def measure_at_rate(servers: Ours | OurCluster, node: Node, row: Row, options: argparse.Namespace) -> Figures:
    meter = Meter(servers)
    with Load(node.bench("http", "--keys", options.keys, "--callers", row.clients, "--rate", row.rate)) as load:
        time.sleep(options.seconds)
        return meter.finish(load.finish())


def measure_turn(new_servers: Callable[[], Ours | OurCluster], shards: int, names: list[str],
                 options: argparse.Namespace) -> dict[str, Figures]:
    found = {}
    with new_servers() as servers:
        node = servers if isinstance(servers, Ours) else next(iter(servers.nodes.values()))
        node.programs = options.programs
        node.fill(options.keys)
        for name in names:
            row = ROWS[name]
            if row.rate:
                found[name] = measure_at_rate(servers, node, row, options)
                continue
            work = Work(row.operation, row.clients * (shards if row.per_shard else 1), row.batch, options.keys, separate=True)
            load = partial(measure_command, servers, our_commands(node, work, options.seconds)[row.api])
            found[name] = with_threads(node, load) if node is servers else load()
        if node is servers:
            node.kill()
    return found


def measure_group(nodes: int, options: argparse.Namespace, folder: Path) -> list[Figures]:
    """Each row has a summary per size. That has its ratio to one shard, and the baseline's summary with the ratio to it."""
    if not (names := [name for name, row in ROWS.items() if row.nodes == nodes and name in options.only]):
        return []
    builds = {CURRENT: options.programs} | ({BASELINE: options.baseline} if options.baseline else {})
    rounds: dict[tuple[str, str, str], list[Figures]] = {}
    for label, (size, build) in turns(itertools.product(SIZES[nodes], builds), options.rounds):
        shards = SIZES[nodes][size]
        new_servers = partial(Ours if nodes == 1 else OurCluster, folder, builds[build], shards)
        for name, figures in undisturbed(partial(measure_turn, new_servers, shards, names, options)).items():
            rounds.setdefault((name, size, build), []).append(figures)
            say(f"{label} {GROUPS[nodes]}, {size}, {build}, {ROWS[name].title()}: {figures[RATE]:,.0f}/s")
    rows = []
    for name in names:
        sizes = {size: summarize(rounds[name, size, CURRENT]) for size in SIZES[nodes]}
        for size, summary in sizes.items():
            summary["ratio"] = ratio(summary, sizes[ONE])
            if options.baseline:
                baseline = summarize(rounds[name, size, BASELINE])
                summary[BASELINE] = baseline | {"ratio": ratio(summary, baseline)}
        rows.append({"name": name, "title": ROWS[name].title(), "nodes": nodes, **sizes, "ratio": list(sizes.values())[-1]["ratio"]})
    return rows


def sizes_of(row: Figures) -> Figures:
    return {size: row[size] for size in SIZES[row["nodes"]]}


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    rows = [row for nodes in GROUPS for row in measure_group(nodes, options, run_dir / FOLDER)]
    report = {"bench": "many-shards", "date": time.strftime("%Y-%m-%d"), "rounds": options.rounds, "seconds": options.seconds,
              "machine": machine(), "rows": rows}
    return report


def ratio_tables(rows: list[Figures]) -> list[Lines]:
    tables: dict[int, Lines] = {}
    for row in (row for row in rows if not ROWS[row["name"]].rate):
        _, *many = sizes_of(row)
        lines = tables.setdefault(row["nodes"], [(f"{GROUPS[row['nodes']]}, relative to {ONE}", *many)])
        lines.append((row["title"], *(ratio_text(row[size]["ratio"]) for size in many)))
    return list(tables.values())


def table(report: Figures) -> str:
    each = {f"{GROUPS[row['nodes']]}, {size}, {row['title']}": summary for row in report["rows"] for size, summary in sizes_of(row).items()}
    loads: Lines = [("", *LOAD_HEADINGS, "server µs/op")]
    gains: Lines = [(f"{CURRENT} / {BASELINE}", "op/s", "p50", "p99")]
    for title, summary in each.items():
        loads.append((title, *load_cells(summary), number_text(summary["server_cpu_us"])))
        if baseline := summary.get(BASELINE):
            loads.append((f"  {BASELINE}", *load_cells(baseline), number_text(baseline["server_cpu_us"])))
            gains.append((title, *(ratio_text(ratio(summary, baseline, figure)) for figure in (RATE, "p50_ms", "p99_ms"))))
    threads = thread_lines([(title, summary, True) for title, summary in each.items() if "thread_us" in summary])
    tables = ["\n".join(aligned(lines)) for lines in (loads, threads, *ratio_tables(report["rows"]), gains) if lines[1:]]
    return "\n\n".join([*tables, LOAD_NOTES])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench many-shards", arguments, rounds=(3, 1), seconds=(5, 0.1))
    add_keys(parser, arguments)
    add_only(parser, list(ROWS), list(ROWS))
    add_baseline(parser)
    options = parser.parse_args(arguments)
    return conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
