"""scripts/bench values: JSON values, large replicated writes, checkpoints and compression.

Each row compares its first system with the others, in alternating rounds. tests/bench/README.md has the method."""

import argparse
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from dataclasses import dataclass
from functools import cached_property, partial
from pathlib import Path

from cluster import NAMES
from contest import CLUSTER_FOLDER
from engine_servers import HTTP, Kvrocks, OurCluster, Valkey, Work, version_of
from idle import undisturbed
from kvrocks_stores import KvrocksStore, Records
from large_peers import kept_in_memory
from orders import JSON_RECORDS, ORDERS_FOLDER, QUICK_JSON_RECORDS, json_records, write_orders
from race_latency import LEAST_WRITES_BETWEEN, WRITES_PER_SECOND, across_checkpoints
from rounds import RATE, Figures, number_text, ratio, ratio_text, spread_text, summarize, turns
from servers import Failed, Server, machine, measure_command, run
from session import add_baseline, add_keys, add_only, conduct, parser_of, say
from tables import LOAD_HEADINGS, LOAD_NOTES, aligned, load_cells
from values_node import BATCH, Build, ValuesNode, load_command

SYSTEMS = CURRENT, BASELINE, COMPRESSED, PLAIN, VALKEY, KVROCKS = "distri-kv", "baseline", "compressed", "uncompressed", "Valkey", "Kvrocks"
CALLERS, PUT_BATCH = 32, 2_000
LARGE_CALLERS, LARGE_KEYS = 8, 100
LARGE_BYTES = {"copies-600k": 600_000, "copies-1m": 1_000_000}
WARM_UP = 0.2  # relative to --seconds
CHECKPOINTS = 2  # that a round of batch writes waits for
TINY_CACHE = ("--memtable", "1MiB", "--memtable-max", "2MiB")  # the memtables' limits bound the record cache

Lines = list[tuple[str, ...]]


@dataclass(frozen=True)
class Row:
    title: str
    figure: str = RATE
    needs_baseline: bool = False


ROWS = {"json-get": Row("HTTP batch reads of JSON, keys/s"),
        "copies-600k": Row("Three copies, 600 kB, writes/s", needs_baseline=True),
        "copies-1m": Row("Three copies, 1 MB, writes/s", needs_baseline=True),
        "checkpoint": Row(f"{WRITES_PER_SECOND:,} writes/s across a checkpoint, p99 ms", "p99_ms", needs_baseline=True),
        "checkpoint-deleted": Row(f"{WRITES_PER_SECOND:,} writes/s across a checkpoint after a mass delete, p99 ms", "p99_ms", needs_baseline=True),
        "sustained": Row("Sustained writes, keys/s", needs_baseline=True),
        "disk": Row("Compressed JSON: disk, MB", "disk_mb"),
        "uncached-get": Row("Compressed JSON: batch reads that miss the record cache, keys/s"),
        "cold-set": Row("Compressed JSON: cold batch overwrites, keys/s"),
        "cached-set": Row("Compressed JSON: cached batch overwrites, keys/s")}
COMPRESSION_ROWS = ("uncached-get", "cold-set", "cached-set")  # they share a fill, so reads come first


def key_of(number: int) -> str:
    """As distrikv-bench names it."""
    return f"key:{number:012}"


def put_in_batches(store: ValuesNode | KvrocksStore, records: Records) -> None:
    for first in range(0, len(records), PUT_BATCH):
        store.put_all(records[first:first + PUT_BATCH])


class Comparisons:
    """Measures rows, and collects them in `found`."""

    def __init__(self, options: argparse.Namespace, run_dir: Path):
        self.options, self.run_dir = options, run_dir
        self.builds = {CURRENT: Build(options.programs)} | ({BASELINE: Build(options.baseline)} if options.baseline else {})
        self.settings = {COMPRESSED: Build(options.programs, compression=True), PLAIN: Build(options.programs)}
        self.found: Figures = {}

    @cached_property
    def orders(self) -> Path:
        return write_orders(self.run_dir, self.options.quick)

    def node(self, system: str) -> ValuesNode:
        return ValuesNode(self.run_dir / system, (self.builds | self.settings)[system], self.options.programs)

    def compare(self, name: str, systems: Iterable[str], measure_one: Callable[[str], Figures], once: bool = False) -> None:
        row = ROWS[name]
        rounds: dict[str, list[Figures]] = {system: [] for system in systems}
        for label, system in turns(rounds, 1 if once else self.options.rounds):
            rounds[system].append(measure_one(system) if once else undisturbed(partial(measure_one, system)))
            say(f"{label} {row.title}, {system}: {number_text(rounds[system][-1][row.figure])}")
        summaries = {system: summarize(each) for system, each in rounds.items()}
        first, *others = summaries
        self.found[name] = {"systems": summaries, "ratios": {other: ratio(summaries[first], summaries[other], row.figure) for other in others}}

    @contextmanager
    def filled(self, systems: Iterable[str], keys: int, *options: object,
               then: Callable[[ValuesNode], None] = lambda _: None) -> Iterator[dict[str, ValuesNode]]:
        """Stopped nodes, with all keys in their stores."""
        with ExitStack() as stack:
            nodes = {}
            for system in systems:
                say(f"{system}: writing {keys:,} keys")
                node = nodes[system] = stack.enter_context(self.node(system))
                node.fill(keys, *options)
                node.settle()
                then(node)
                node.stop()
            yield nodes

    def compare_nodes(self, name: str, nodes: dict[str, ValuesNode], measure_node: Callable[[ValuesNode], Figures]) -> None:
        """`measure_node` starts its node. Only one runs at a time, so none meets another's checkpoint."""
        def measure_one(system: str) -> Figures:
            node = nodes[system]
            found = measure_node(node)
            node.settle()
            node.stop()
            return found | {"store_bytes": node.store_file().stat().st_size}

        self.compare(name, nodes, measure_one)

    def json_reads(self) -> None:
        records = [(key_of(number), value) for number, value in enumerate(self.orders.read_text().splitlines())]
        work = Work("get", CALLERS, BATCH, len(records), separate=True, values=self.orders)
        loads: dict[str, tuple[Server, list[str]]] = {}
        digests = set()
        with ExitStack() as stack:
            for system in self.builds:
                node = self.node(system)
                node.options = ("--idle-after", "0")  # no checkpoint during the rounds
                put_in_batches(stack.enter_context(node), records)
                digests.add(node.digest_of_replies(records))
                loads[system] = node, node.commands(work, self.options.seconds)[HTTP]
            if len(digests) > 1:
                raise Failed("the replies to batch reads differ from the baseline's")
            if Valkey.is_installed():
                peer = stack.enter_context(Valkey(self.run_dir / VALKEY, self.options.programs))
                peer.fill(work.keys, *work.value_options())
                loads[VALKEY] = peer, peer.load(*work.options(self.options.seconds), *peer.forms(work)["MGET"])
            self.compare("json-get", loads, lambda system: measure_command(*loads[system]))

    def large_writes(self, name: str) -> None:
        def measure_one(system: str) -> Figures:
            with OurCluster(self.run_dir / CLUSTER_FOLDER, self.builds[system].programs, shards=1) as cluster:
                load = partial(load_command, self.options.programs, cluster.nodes[NAMES[0]].endpoint, "http", "--keys", LARGE_KEYS,
                               "--value-bytes", LARGE_BYTES[name], "--callers", LARGE_CALLERS, "--seconds")
                run(load(self.options.seconds * WARM_UP))
                return measure_command(cluster, load(self.options.seconds))

        self.compare(name, self.builds, measure_one)

    def checkpoint_latency(self, name: str, deleted: int) -> None:
        keys = (self.options.keys + 1) // 2

        def delete(node: ValuesNode) -> None:
            if deleted:
                run(node.tool("del-all", "--start", key_of(keys)))
                node.settle()
                node.require_keys(keys)

        with self.filled(self.builds, keys + deleted, then=delete) as nodes:
            self.compare_nodes(name, nodes, lambda node: across_checkpoints(node, keys, self.options.seconds, LEAST_WRITES_BETWEEN))

    def batches(self, node: ValuesNode, operation: str, seconds: float, values: Path | None) -> list[str]:
        work = Work(operation, CALLERS, BATCH, self.options.keys, values=values)
        return node.load(*work.options(seconds), "--callers", CALLERS, "--batch", BATCH,
                         "--checkpoints", 0 if operation == "get" or self.options.quick else CHECKPOINTS)

    def overwrites(self, node: ValuesNode, cold: bool = False, values: Path | None = None) -> Figures:
        node.reopen(cold)
        with nullcontext() if cold else kept_in_memory(node.store_file()):
            return measure_command(node, self.batches(node, "set", 2 * self.options.seconds, values))

    def uncached_reads(self, node: ValuesNode) -> Figures:
        node.restart(*TINY_CACHE)
        with kept_in_memory(node.store_file()):
            run(self.batches(node, "get", self.options.seconds * WARM_UP, self.orders))
            return measure_command(node, self.batches(node, "get", self.options.seconds, self.orders))

    def sustained(self) -> None:
        with self.filled(self.builds, self.options.keys) as nodes:
            self.compare_nodes("sustained", nodes, self.overwrites)

    def disk(self) -> None:
        """Runs once, because the sizes repeat."""
        records = json_records(QUICK_JSON_RECORDS if self.options.quick else JSON_RECORDS)

        def measure_one(system: str) -> Figures:
            with KvrocksStore(self.run_dir / system, self.options.programs, 0) if system == KVROCKS else self.node(system) as store:
                put_in_batches(store, records)
                store.settle()
                store.compact()
                store.stop()
                return {"disk_mb": sum(file.stat().st_blocks * 512 for file in store.data_files()) / 1e6}

        self.compare("disk", [*self.settings, *([KVROCKS] if Kvrocks.is_installed() else [])], measure_one, once=True)

    def compression(self, names: list[str]) -> None:
        with self.filled(self.settings, self.options.keys, "--values", self.orders, then=ValuesNode.compact) as nodes:
            for name in names:
                if name == "uncached-get":
                    self.compare_nodes(name, nodes, self.uncached_reads)
                else:
                    self.compare_nodes(name, nodes, partial(self.overwrites, cold=name == "cold-set", values=self.orders))

    def measure(self, names: list[str]) -> Figures:
        if "json-get" in names:
            self.json_reads()
        for name in LARGE_BYTES:
            if name in names:
                self.large_writes(name)
        for name, deleted in ("checkpoint", 0), ("checkpoint-deleted", self.options.keys):
            if name in names:
                self.checkpoint_latency(name, deleted)
        if "sustained" in names:
            self.sustained()
        if "disk" in names:
            self.disk()
        if shared := [name for name in COMPRESSION_ROWS if name in names]:
            self.compression(shared)
        return self.found


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    comparisons = Comparisons(options, run_dir)
    versions = {system: version_of(str(build.programs / "distrikvd")) for system, build in comparisons.builds.items()}
    for system, peer in (VALKEY, Valkey), (KVROCKS, Kvrocks):
        if peer.is_installed():
            versions[system] = version_of(peer.name)
        else:
            say(f"{peer.name} is not on PATH and is left out; conda-forge has it.")
    names = options.only or [name for name, row in ROWS.items() if options.baseline or not row.needs_baseline]
    report = {"bench": "values", "date": time.strftime("%Y-%m-%d"), "rounds": options.rounds, "seconds": options.seconds,
              "keys": options.keys, "machine": machine(), "versions": versions, "rows": comparisons.measure(names)}
    return report


def loads_of(report: Figures) -> dict[str, Figures]:
    return {f"{name}, {system}": summary for name, row in report["rows"].items() for system, summary in row["systems"].items() if RATE in summary}


def result_lines(report: Figures) -> Lines:
    lines: Lines = [("", CURRENT, "Compared with", "Ratio of the medians")]
    for name, row in report["rows"].items():
        cells = {system: spread_text(summary, ROWS[name].figure) for system, summary in row["systems"].items()}
        others = [(f"{other}: {cells[other]}", ratio_text(found)) for other, found in row["ratios"].items()]
        lines += [(ROWS[name].title, next(iter(cells.values())), *other) for other in others or [("", "")]]
    return lines


def table(report: Figures) -> str:
    loads: Lines = [(title, *load_cells(summary), f"{summary['checkpoints']:g}" if summary["checkpoints"] else "")
                    for title, summary in loads_of(report).items()]
    details = [*aligned([("", *LOAD_HEADINGS, "checkpoints"), *loads]), "", LOAD_NOTES, ""] if loads else []
    return "\n".join([*details, *aligned(result_lines(report))])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench values", arguments, rounds=(3, 1), seconds=(3, 0.1))
    add_keys(parser, arguments)
    add_only(parser, list(ROWS), [])
    add_baseline(parser)
    options = parser.parse_args(arguments)
    for name in options.only:
        if ROWS[name].needs_baseline and not options.baseline:
            parser.error(f"the row {name} needs --baseline")
    return conduct(options, (*SYSTEMS, CLUSTER_FOLDER, ORDERS_FOLDER), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
