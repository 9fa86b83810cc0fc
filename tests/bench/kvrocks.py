"""scripts/bench kvrocks: one node and Kvrocks with more data than their memory limit, large values and JSON records.

Each data set is written once, and then the stores take turns. tests/bench/README.md has the method."""

import argparse
import base64
import random
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from contest import OURS, compared, fastest
from engine_servers import Kvrocks, Work, version_of
from idle import undisturbed
from kvrocks_stores import KvrocksStore, OurStore, Records
from large_node import VALUE_BYTES
from large_peers import kept_in_memory
from orders import JSON_RECORDS, QUICK_JSON_RECORDS, json_records
from rounds import RATE, Figures, number_text, ratio_text, spread_text, turns
from servers import Failed, machine, measure_command, run
from session import add_only, conduct, is_quick, parser_of, positive, say
from tables import LOAD_HEADINGS, LOAD_NOTES, aligned, load_cells

PEER, DISK_ROW = "kvrocks", "json"
SYSTEMS = {OURS: "distri-kv", PEER: "Kvrocks"}
KEYS, QUICK_KEYS = 4_000_000, 5_000
LARGE_BYTES, LARGE_KEYS, QUICK_LARGE_KEYS = 1_000_000, 500, 8
MOST_READ_SECONDS = 1  # longer reads would warm a cold store

Stores = dict[str, OurStore | KvrocksStore]
Lines = list[tuple[str, ...]]


@dataclass(frozen=True)
class Row:
    title: str
    operation: str
    batch: int = 1
    cold: bool = False
    clients: int = 32
    value_bytes: int = VALUE_BYTES
    length: float = 1  # relative to --seconds


# Reads come first, so that they find the stores as they were loaded.
ROWS = {"cached-get": Row("Cached GET", "get"),
        "cached-get-64": Row("Cached GET, batches of 64", "get", 64),
        "cold-get": Row("Cold GET", "get", cold=True),
        "cold-get-64": Row("Cold GET, batches of 64", "get", 64, cold=True),
        "cold-set-64": Row("Cold durable SET, batches of 64", "set", 64, cold=True),
        "large-get": Row("Cached GET of 1 MB, 8 clients", "get", clients=8, value_bytes=LARGE_BYTES),
        "large-set": Row("Durable SET of 1 MB, 8 clients", "set", clients=8, value_bytes=LARGE_BYTES, length=0.25)}


def large_records(count: int) -> Records:
    return [(f"key:{number:012}", base64.b64encode(random.randbytes(LARGE_BYTES * 3 // 4)).decode()) for number in range(count)]


@contextmanager
def filled(run_dir: Path, programs: Path, keys: int, value_bytes: int, records: Records = ()) -> Iterator[Stores]:
    """Both stores, with the records or else the load program's keys, and no background work left."""
    with OurStore(run_dir / OURS, programs, keys, value_bytes) as ours, KvrocksStore(run_dir / PEER, programs, value_bytes) as peer:
        stores: Stores = {OURS: ours, PEER: peer}
        for system, store in stores.items():
            say(f"{SYSTEMS[system]}: writing {keys:,} values of {value_bytes:,} bytes")
            if records:
                step = LARGE_BYTES // value_bytes
                for first in range(0, keys, step):
                    store.put_all(records[first:first + step])
            else:
                store.fill(keys)
            store.settle()
        yield stores


def measure_turn(store: OurStore | KvrocksStore, row: Row, command: list[str]) -> Figures:
    writes = row.operation == "set"
    if row.cold or writes:
        store.reopen(row.cold)
    found = measure_command(store, command) | {"memory_bytes": store.memory_bytes()}
    if writes:
        store.settle()
    if row.cold or writes:
        store.kill()
    return found


def measure_row(stores: Stores, row: Row, keys: int, options: argparse.Namespace) -> Figures:
    reads = row.operation == "get"
    seconds = min(options.seconds, MOST_READ_SECONDS) if reads else options.seconds * row.length
    work = Work(row.operation, row.clients, row.batch, keys, separate=True)
    commands = {(system, form): command for system, store in stores.items() for form, command in store.loads(work, seconds).items()}
    if row.cold and not reads:
        del commands[OURS, "HTTP"]  # the disk limits this long row, so one API is enough
    found: dict[str, dict[str, list[Figures]]] = {system: {} for system in stores}
    for label, (system, form) in turns(commands, options.rounds):
        figures = undisturbed(partial(measure_turn, stores[system], row, commands[system, form]))
        found[system].setdefault(form, []).append(figures)
        say(f"{label} {row.title}, {SYSTEMS[system]}, {form}: {figures[RATE]:,.0f}/s")
    return {"title": row.title, "systems": compared(found)}


@contextmanager
def cached(stores: Stores, warm_up: Work, seconds: float) -> Iterator[None]:
    with ExitStack() as kept:
        for store in stores.values():
            store.reopen(cold=False)
            for file in store.data_files():
                kept.enter_context(kept_in_memory(file))
            for command in store.loads(warm_up, seconds).values():
                run(command)
        yield


def measure_rates(value_bytes: int, options: argparse.Namespace, run_dir: Path) -> list[Figures]:
    if not (rows := {name: row for name, row in ROWS.items() if name in options.only and row.value_bytes == value_bytes}):
        return []
    records = large_records(QUICK_LARGE_KEYS if options.quick else LARGE_KEYS) if value_bytes == LARGE_BYTES else ()
    keys = len(records) or options.keys
    found: Figures = {}
    with filled(run_dir, options.programs, keys, value_bytes, records) as stores:
        if warm := [name for name, row in rows.items() if row.operation == "get" and not row.cold]:
            with cached(stores, Work("get", 8, 1 if records else 64, keys, separate=True), min(options.seconds, MOST_READ_SECONDS)):
                found = {name: measure_row(stores, rows[name], keys, options) for name in warm}
        for store in stores.values():
            store.kill()
        found |= {name: measure_row(stores, row, keys, options) for name, row in rows.items() if name not in warm}
    return [{"name": name, **row} for name, row in found.items()]


def measure_disk(options: argparse.Namespace, run_dir: Path) -> Figures:
    """Runs once, because the sizes repeat."""
    records = json_records(QUICK_JSON_RECORDS if options.quick else JSON_RECORDS)
    found = {"records": len(records), "data_bytes": sum(len(key) + len(value) for key, value in records)}
    with filled(run_dir, options.programs, len(records), found["data_bytes"] // len(records), records) as stores:
        for system, store in stores.items():
            store.compact()
            store.stop()
            found[system] = sum(file.stat().st_blocks * 512 for file in store.data_files())
    return found


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    if not Kvrocks.is_installed():
        raise Failed("kvrocks is not on PATH; conda-forge has it")
    report = {"bench": "kvrocks", "date": time.strftime("%Y-%m-%d"), "rounds": options.rounds, "seconds": options.seconds,
              "keys": options.keys, "machine": machine(),
              "versions": {OURS: version_of(str(options.programs / "distrikvd")), PEER: version_of(Kvrocks.name)},
              "rows": [row for size in (VALUE_BYTES, LARGE_BYTES) for row in measure_rates(size, options, run_dir)],
              DISK_ROW: measure_disk(options, run_dir) if DISK_ROW in options.only else None}
    return report


def result_lines(report: Figures) -> Lines:
    lines: Lines = [("", *SYSTEMS.values(), " / ".join(SYSTEMS.values()))]
    for row in report["rows"]:
        rates = (f"{spread_text(fastest(system))}, {system['fastest']}" for system in row["systems"].values())
        lines.append((f"{row['title']}, keys/s", *rates, ratio_text(fastest(row["systems"][PEER])["ratio"])))
    if disk := report[DISK_ROW]:
        lines.append((f"Disk for {number_text(disk['data_bytes'] / 1e6)} MB of JSON records, MB",
                      *(number_text(disk[system] / 1e6) for system in SYSTEMS), f"{disk[OURS] / disk[PEER]:.2f}"))
    return lines


def table(report: Figures) -> str:
    loads: Lines = [("", *LOAD_HEADINGS, "memory MiB")]
    for row in report["rows"]:
        loads.append((row["title"],))
        loads += [(f"  {SYSTEMS[system]}, {form}", *load_cells(summary), number_text(summary["memory_bytes"] / 2**20))
                  for system, found in row["systems"].items() for form, summary in found["forms"].items()]
    return "\n".join([*([*aligned(loads), "", LOAD_NOTES, ""] if report["rows"] else []), *aligned(result_lines(report))])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench kvrocks", arguments, rounds=(3, 1), seconds=(10, 0.1))
    parser.add_argument("--keys", type=positive(int), default=QUICK_KEYS if is_quick(arguments) else KEYS, help="number of keys")
    names = [*ROWS, DISK_ROW]
    add_only(parser, names, names)
    options = parser.parse_args(arguments)
    return conduct(options, tuple(SYSTEMS), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
