"""scripts/bench threads: how evenly a node's work spreads over its request threads, what that costs, and what it gains.

A small machine cannot show the whole gain. The busiest thread's share and the instructions bound it on any machine."""

import argparse
import shutil
import sys
import time
from collections.abc import Iterable
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from counted_clients import BATCH, CLIENTS, BatchClients, HttpClients
from counted_node import SAMPLES, CountedNode
from idle import undisturbed
from rounds import RATE, Figures, ratio, ratio_text, summarize, turns
from secure import Open, Secure
from servers import Failed, Load, Meter, machine
from session import add_baseline, conduct, is_quick, parser_of, positive, say
from tables import LOAD_HEADINGS, LOAD_NOTES, aligned, load_cells
from threads import with_threads

FOLDER = "threads"
GET, PUT, HTTPS, ZEROMQ, JSON = "HTTP GET", "HTTP PUT", "HTTPS GET", "ZeroMQ batches", "JSON batches"
LOADS = {GET: ("http", "--gets"), PUT: ("http",), HTTPS: ("http", "--gets"),
         ZEROMQ: ("load", "--gets", "--batch", BATCH, "--separate"), JSON: ("http", "--gets", "--batch", BATCH)}
BOUNDED = (GET, PUT, HTTPS, ZEROMQ)  # the loads whose shares and instructions are measured
SHARDS = 8
DEFAULT_THREADS = 4
SMALL_THREADS = 2  # for the throughput, unless --threads says that the machine has more cores


class CountedSecure(CountedNode, Secure):
    pass


def shards_of(options: argparse.Namespace) -> int:
    return int(max(SHARDS, options.threads or 0))


def run_load(node: Open, title: str, options: argparse.Namespace) -> Figures:
    """A load program has one thread for HTTP, so --threads runs one for every two threads of the node."""
    command = node.bench(*LOADS[title], "--callers", CLIENTS, "--keys", options.keys, "--seconds", options.seconds)
    meter = Meter(node)
    with ExitStack() as running:
        loads = [running.enter_context(Load(command)) for _ in range(max(1, (options.threads or 0) // 2))]
        each = [load.finish() for load in loads]
    return dict(meter.finish({name: max(one[name] for one in each) for name in ("seconds", "p50_ms", "p99_ms")}
                             | {name: sum(one[name] for one in each) for name in ("ops", "cpu_seconds")}))


def time_loads(plan: Iterable[tuple[str, int]], options: argparse.Namespace, folder: Path) -> dict[str, dict[int, Figures]]:
    """Summaries by load and number of threads. All nodes stay up while they take turns."""
    rounds: dict[tuple[str, int], list[Figures]] = {turn: [] for turn in plan}
    nodes: dict[tuple[bool, int], Open] = {}
    with ExitStack() as running:
        for is_secure, threads in sorted({(title == HTTPS, threads) for title, threads in rounds}):
            node = (Secure if is_secure else Open)(folder / str(len(nodes)), options.programs, shards_of(options), threads)
            nodes[is_secure, threads] = running.enter_context(node)
            node.fill(options.keys)
        for label, (title, threads) in turns(rounds, options.rounds):
            node = nodes[title == HTTPS, threads]
            found = undisturbed(partial(with_threads, node, partial(run_load, node, title, options)))
            rounds[title, threads].append(found | {"busiest_share": found["busiest_thread_us"] / sum(found["thread_us"].values())})
            say(f"{label} {title}, threads: {threads}: {found[RATE]:,.0f}/s")
    summaries: dict[str, dict[int, Figures]] = {}
    for (title, threads), each in rounds.items():
        summaries.setdefault(title, {})[threads] = summarize(each)
    return summaries


def count_instructions(programs: Path, threads: int, options: argparse.Namespace, folder: Path) -> dict[str, int]:
    """Per request, by load."""
    say(f"counting the instructions of {programs / 'distrikvd'}, threads: {threads}")
    samples = 1 if options.quick else SAMPLES
    with CountedNode(folder, programs, shards_of(options), threads) as node:
        found = {GET: node.count(HttpClients(node), "GET", samples)[0], PUT: node.count(HttpClients(node), "PUT", samples)[0],
                 ZEROMQ: node.count(BatchClients(node), "GET", samples)[0]}
    with CountedSecure(folder, programs, shards_of(options), threads) as secure:
        return found | {HTTPS: secure.count(HttpClients(secure, secure.credentials), "GET", samples)[0]}


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    if shutil.which("valgrind") is None:
        raise Failed("valgrind is missing: scripts/install-dependencies --bench installs it")
    threads, racing = options.threads or DEFAULT_THREADS, options.threads or SMALL_THREADS
    raced = LOADS if options.threads else (JSON,)
    plan = [*((title, count) for title in raced for count in (1, racing)), *((title, threads) for title in BOUNDED)]
    loads = time_loads(plan, options, run_dir / FOLDER)
    builds = {"many": (options.programs, threads), "one": (options.programs, 1), "baseline": (options.baseline, 1)}
    instructions = {name: count_instructions(*build, options, run_dir / FOLDER / name) for name, build in builds.items() if build[0]}
    report = {"bench": "threads", "date": time.strftime("%Y-%m-%d"), "rounds": options.rounds, "seconds": options.seconds,
              "machine": machine(), "threads": threads, "throughput_threads": racing, "loads": loads, "instructions": instructions,
              "throughput": {title: ratio(loads[title][racing], loads[title][1]) for title in raced}}
    return report


def result_lines(report: Figures) -> list[tuple[str, ...]]:
    threads, instructions = report["threads"], report["instructions"]

    def relative(build: str, reference: str) -> dict[str, str]:
        return {title: f"{instructions[build][title] / instructions[reference][title]:.2f}" for title in BOUNDED}

    rows = {f"{threads} threads: the busiest thread's share of the node's CPU time":
            {title: f"{report['loads'][title][threads]['busiest_share']:.0%}" for title in BOUNDED},
            f"{threads} threads: instructions per request, relative to one thread": relative("many", "one"),
            f"{report['throughput_threads']} threads: throughput, relative to one thread":
            {title: ratio_text(found) for title, found in report["throughput"].items()}}
    if "baseline" in instructions:
        rows["1 thread: instructions per request, relative to the baseline"] = relative("one", "baseline")
    return [("", *LOADS), *((row, *(cells.get(title, "") for title in LOADS)) for row, cells in rows.items())]


def table(report: Figures) -> str:
    loads = [("", *LOAD_HEADINGS), *((f"{title}, threads: {threads}", *load_cells(summary))
                                     for title, each in report["loads"].items() for threads, summary in each.items())]
    names = {"many": f"{report['threads']} threads", "one": "1 thread", "baseline": "baseline"}
    counts = [("Instructions per request", *BOUNDED),
              *((names[build], *(f"{each[title]:,}" for title in BOUNDED)) for build, each in report["instructions"].items())]
    return "\n".join([*aligned(loads), "", *aligned(counts), "", *aligned(result_lines(report)), "", LOAD_NOTES])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench threads", arguments, rounds=(5, 1), seconds=(1.5, 0.1))
    parser.add_argument("--keys", type=positive(int), default=2_000 if is_quick(arguments) else 200_000, help="number of keys")
    parser.add_argument("--threads", type=int, help="threads in all rows, for a machine with about twice as many cores")
    add_baseline(parser)
    options = parser.parse_args(arguments)
    if options.threads is not None and not 2 <= options.threads <= 64:
        parser.error("--threads: must be a number from 2 to 64")
    if options.baseline and not (options.baseline / "distrikv").is_file():
        parser.error(f"there is no distrikv in {options.baseline}")
    return int(conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir), table))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
