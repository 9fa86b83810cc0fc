"""scripts/bench large: one node with more data than it may keep in memory.

All rows use one store, which is filled once. The rows get, latency and cached have rounds; the others run once."""

import argparse
import json
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from idle import undisturbed
from large_node import VALUE_BYTES, LargeNode
from large_peers import DEPTH, RocksDb, kept_in_memory, read_at_random, read_in_sequence, time_cold_sequence
from rounds import RATE, SPREAD_NOTE, Figures, number_text, ratio, ratio_text, spread_text, summarize, turns
from servers import Failed, Load, machine, run
from session import add_baseline, add_only, conduct, is_quick, parser_of, positive, say
from tables import aligned

OURS, ROCKSDB = "large", "rocksdb"
KEYS, QUICK_KEYS = 4_000_000, 5_000
FRAME = 64
COLD_DIVISOR = 20  # a cold round reads at most 1/20 of the keys, so that few reads find a page of an earlier one
MIB = 1 << 20
BUDGET_MIB = 256
BUDGET_TIMES = 5  # each load under --memory lasts this many times --seconds, to include checkpoints
KEPT_KEYS = 101
IDLE_SECONDS, QUICK_IDLE_SECONDS, STEADY_SECONDS = 180, 0.2, 3
SHRUNK_DISK_SHARE, SHRUNK_MEMORY_MIB = 0.05, 100  # below these, a node has released what the deleted keys took
FRAMES, SINGLES = f"frames of {FRAME}", f"single GETs, {DEPTH} clients"
CURRENT, BASELINE = "this build", "baseline"
NOTES = f"""\
{SPREAD_NOTE}
Missed: pages that the node read from the disk per GET, at most 100%. Memory excludes the page cache."""

Line = tuple[str, ...]
Turn = Callable[[], Figures] | str  # a text says why it is skipped


@dataclass(frozen=True)
class Setup:
    options: argparse.Namespace
    node: LargeNode
    rocksdb: RocksDb


def needs(program: str, turn: Callable[[], Figures]) -> Turn:
    return turn if shutil.which(program) else f"skipped: {program} is not installed"


def take_turns(all_turns: dict[str, Turn], reference: str, rounds: int = 1) -> Figures:
    """The summary of each turn, with its ratio to the reference, or the reason why it was skipped."""
    measured = {name: turn for name, turn in all_turns.items() if not isinstance(turn, str)}
    found: dict[str, list[Figures]] = {name: [] for name in measured}
    for label, name in turns(measured, rounds):
        found[name].append(undisturbed(measured[name]))
        say(f"{label} {name}: {found[name][-1][RATE]:,.0f}/s")
    summaries = {name: summarize(each) for name, each in found.items()}
    for name, summary in summaries.items():
        if reference in summaries and name != reference:
            summary["ratio"] = ratio(summary, summaries[reference])
    return {name: summaries.get(name, turn) for name, turn in all_turns.items()}


def load_figures(found: Figures) -> Figures:
    return {RATE: found["ops"] / found["seconds"], "p99_ms": found["p99_ms"]}


def cold_figures(found: Figures, pages: int) -> Figures:
    return load_figures(found) | {"pages_per_get": pages / found["ops"], "missed": min(1, pages / found["ops"])}


def measure_gets(setup: Setup) -> Figures:
    node, seconds = setup.node, setup.options.seconds
    reads = node.keys // COLD_DIVISOR + 1

    def ours(*form: object) -> Figures:
        node.restart(cold=True)
        before = node.pages_read()
        found = json.loads(run(node.load("--gets", "--keys", node.keys, "--callers", DEPTH, "--seconds", seconds,
                                         "--operations", reads, *form)))
        return cold_figures(found, node.pages_read() - before)

    def buffered() -> Figures:
        node.restart(cold=True)
        return read_at_random(node.store_file(), seconds, buffered=True)

    return take_turns({"fio": needs("fio", lambda: read_at_random(node.store_file(), seconds)),
                       "fio, buffered": needs("fio", buffered),
                       FRAMES: lambda: ours("--batch", FRAME),
                       SINGLES: lambda: ours("--separate"),
                       "RocksDB multireadrandom": needs("db_bench", lambda: setup.rocksdb.get_batches(reads, FRAME)),
                       "RocksDB readrandom": needs("db_bench", lambda: setup.rocksdb.get(reads))}, "fio", setup.options.rounds)


def measure_latency(setup: Setup) -> Figures:
    node, seconds = setup.node, setup.options.seconds
    probe = node.bench("get", "--keys", 1, "--seconds", seconds)
    idle, busy = [], []
    for _ in range(setup.options.rounds):
        node.restart(cold=True)
        idle.append(load_figures(json.loads(run(probe))))
        before = node.pages_read()
        with Load(node.load("--gets", "--keys", node.keys, "--callers", DEPTH, "--batch", FRAME, "--until-input-ends")) as load:
            time.sleep(seconds / 10)  # until it has connected
            probed = load_figures(json.loads(run(probe)))
            cold = cold_figures(load.finish(), node.pages_read() - before)
        busy.append(probed | {"missed": cold["missed"], "cold_gets_per_second": cold[RATE]})
        say(f"p99 of a cached key: {idle[-1]['p99_ms']:.3f} ms idle, {busy[-1]['p99_ms']:.3f} ms during cold reads")
    return {"idle": summarize(idle), "busy": summarize(busy) | {"ratio": ratio(summarize(busy), summarize(idle), "p99_ms")}}


def time_all_keys(node: LargeNode, action: Callable[[], object]) -> Figures:
    begin, cpu = time.monotonic(), node.cpu_seconds()
    action()
    seconds = time.monotonic() - begin
    return {RATE: node.keys / seconds, "seconds": seconds, "node_cpu_seconds": node.cpu_seconds() - cpu}


def export(node: LargeNode, *options: str) -> None:
    done = subprocess.run(node.tool("export", *options), stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        raise Failed(f"distrikv export exited with {done.returncode}: {done.stderr.strip()}")


def measure_scans(setup: Setup) -> Figures:
    node = setup.node

    def file() -> Figures:
        node.stop()
        return time_cold_sequence(node.store_file(), node.keys)

    def ours(action: Callable[[], None]) -> Figures:
        node.restart(cold=True)
        return time_all_keys(node, action)

    return take_turns({"file": file,
                       "scan": lambda: ours(lambda: export(node, "--format", "msgpack")),
                       "count": lambda: ours(lambda: node.require_keys(node.keys)),
                       "RocksDB readseq": needs("db_bench", setup.rocksdb.scan)}, "file")


def measure_export(setup: Setup) -> Figures:
    """Each build runs its own node and its own distrikv, on the same data."""
    node, options = setup.node, setup.options

    def build(programs: Path) -> Figures:
        node.programs = programs
        node.restart()
        read_in_sequence(node.store_file())
        found = time_all_keys(node, lambda: export(node))
        node.programs = options.programs
        return found

    baseline: Turn = (lambda: build(options.baseline)) if options.baseline else "skipped: needs --baseline"
    return take_turns({BASELINE: baseline, CURRENT: lambda: build(options.programs)}, BASELINE)


def measure_cached(setup: Setup) -> Figures:
    """What the check for cached pages costs. The read cache is tiny, so that every GET reaches the store."""
    node, options = setup.node, setup.options

    def build(programs: Path, *form: object) -> Figures:
        node.programs = programs
        node.restart("--memtable", "1MiB", "--memtable-max", "1MiB")
        node.programs = options.programs
        read_in_sequence(node.store_file())
        gets = ("--gets", "--keys", node.keys, "--callers", DEPTH, "--seconds", options.seconds)
        run(node.load(*gets, "--batch", FRAME))  # maps the pages
        before = node.pages_read()
        found = json.loads(run(node.load(*gets, *form)))
        return cold_figures(found, node.pages_read() - before)

    def compare(*form: object) -> Figures:
        baseline: Turn = (lambda: build(options.baseline, *form)) if options.baseline else "skipped: needs --baseline"
        return take_turns({BASELINE: baseline, CURRENT: lambda: build(options.programs, *form)}, BASELINE, options.rounds)

    with kept_in_memory(node.store_file()):
        return {FRAMES: compare("--batch", FRAME), SINGLES: compare("--separate")}


def measure_memory(setup: Setup) -> Figures:
    node = setup.node

    def under_load(*mix: str) -> Figures:
        peak = node.memory_bytes()
        with Load(node.load(*mix, "--keys", node.keys, "--callers", DEPTH, "--batch", FRAME,
                            "--seconds", BUDGET_TIMES * setup.options.seconds)) as load:
            while not load.has_ended(0.01):
                peak = max(peak, node.memory_bytes())
            if not load.found:
                raise Failed(f"the load program failed: {load.problem}")
            return load_figures(load.found) | {"peak_mib": peak / MIB}

    node.restart("--memory", f"{BUDGET_MIB}MiB", cold=True)
    return take_turns({"writes": under_load, "reads": lambda: under_load("--gets"), "both": lambda: under_load("--mixed")}, "")


def measure_delete(setup: Setup) -> Figures:
    """Waits until disk and memory are released and the files have stopped changing in size, or until the time is up."""
    node = setup.node
    node.restart()
    before = node.disk_bytes()
    deleted = time_all_keys(node, lambda: run(node.tool("del-all", "--start", f"key:{KEPT_KEYS:012}")))
    begin = changed = time.monotonic()
    disk = node.disk_bytes()
    while time.monotonic() - begin < (QUICK_IDLE_SECONDS if setup.options.quick else IDLE_SECONDS):
        time.sleep(0.2)
        if (now := node.disk_bytes()) != disk:
            disk, changed = now, time.monotonic()
        if disk < SHRUNK_DISK_SHARE * before and node.memory_bytes() < SHRUNK_MEMORY_MIB * MIB and time.monotonic() - changed > STEADY_SECONDS:
            break
    after = {"disk_bytes": disk, "memory_bytes": node.memory_bytes(), "seconds": time.monotonic() - begin}
    node.require_keys(min(KEPT_KEYS, node.keys))
    return {"before": {"disk_bytes": before}, "deleted": deleted, "after": after}


def turn_lines(row: Figures, cells: Callable[[Figures], Line]) -> list[Line]:
    lines: list[Line] = []
    for name, one in row.items():
        if isinstance(one, str):
            lines.append((f"  {name}", one))
        else:
            compared = (ratio_text(one["ratio"]),) if "ratio" in one else ()
            lines.append((f"  {name}", spread_text(one), *cells(one), *compared))
    return lines


def get_lines(row: Figures) -> list[Line]:
    return [("Cold random GETs", "op/s", "missed", "to fio"),
            *turn_lines(row, lambda one: (f"{one['missed']:.0%}" if "missed" in one else "",))]


def latency_lines(row: Figures) -> list[Line]:
    busy = row["busy"]
    return [("GET of a cached key", "p99 ms", "cold GETs/s", "missed", "to idle"),
            ("  idle", spread_text(row["idle"], "p99_ms")),
            ("  during cold GETs", spread_text(busy, "p99_ms"), spread_text(busy, "cold_gets_per_second"), f"{busy['missed']:.0%}",
             ratio_text(busy["ratio"]))]


def time_cells(one: Figures) -> Line:
    return spread_text(one, "seconds"), spread_text(one, "node_cpu_seconds") if "node_cpu_seconds" in one else ""


def scan_lines(row: Figures) -> list[Line]:
    return [("Cold read of everything", "keys/s", "seconds", "node CPU s", "to file"),
            *turn_lines(row, time_cells)]


def export_lines(row: Figures) -> list[Line]:
    return [("Export of cached data", "keys/s", "seconds", "node CPU s", "to baseline"),
            *turn_lines(row, time_cells)]


def cached_lines(row: Figures) -> list[Line]:
    return [line for form, builds in row.items()
            for line in [(f"Cached GETs, {form}", "op/s", "missed, %", "to baseline"),
                         *turn_lines(builds, lambda one: (spread_text(one, "missed", 100),))]]


def memory_lines(row: Figures) -> list[Line]:
    def cells(one: Figures) -> Line:
        return spread_text(one, "p99_ms"), spread_text(one, "peak_mib")
    return [(f"With --memory {BUDGET_MIB}MiB", "op/s", "p99 ms", "peak MiB"), *turn_lines(row, cells)]


def delete_lines(row: Figures) -> list[Line]:
    after = row["after"]
    share, memory = after["disk_bytes"] / row["before"]["disk_bytes"], after["memory_bytes"] / MIB
    return [(f"Deleting all but {KEPT_KEYS} keys", ""),
            ("  seconds to delete", number_text(row["deleted"]["seconds"])),
            ("  seconds idle afterwards", number_text(after["seconds"])),
            ("  disk before, MiB", number_text(row["before"]["disk_bytes"] / MIB)),
            ("  disk after, MiB", f"{number_text(after['disk_bytes'] / MIB)} ({share:.1%})"),
            ("  memory after, MiB", number_text(memory))]


# The rows that change the store come last.
ROWS = {"get": (measure_gets, get_lines), "latency": (measure_latency, latency_lines), "scan": (measure_scans, scan_lines),
        "export": (measure_export, export_lines), "cached": (measure_cached, cached_lines),
        "memory": (measure_memory, memory_lines), "delete": (measure_delete, delete_lines)}


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    node = LargeNode(run_dir / OURS, options.programs, options.keys)
    setup = Setup(options, node, RocksDb(run_dir / ROCKSDB, options.keys))
    rows = {}
    with node:
        say(f"writing {options.keys:,} values of {VALUE_BYTES:,} bytes")
        filled = node.fill_store()
        for name, (measure_row, lines) in ROWS.items():
            if name in options.only:
                rows[name] = measure_row(setup)
                say("\n".join(aligned(lines(rows[name]))))
    return {"bench": "large", "quick": options.quick, "rounds": options.rounds, "seconds": options.seconds, "keys": options.keys,
            "machine": machine(), "fill": filled, "rows": rows}


def table(report: Figures) -> str:
    filled = report["fill"]
    title = (f"{report['keys']:,} values of {VALUE_BYTES:,} bytes, written in random order at {number_text(filled[RATE])}/s. "
             f"The store has {number_text(filled['store_bytes'] / 1e9)} GB.")
    return "\n\n".join([title, *("\n".join(aligned(ROWS[name][1](row))) for name, row in report["rows"].items()), NOTES])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench large", arguments, rounds=(3, 1), seconds=(3, 0.1))
    parser.add_argument("--keys", type=positive(int), default=QUICK_KEYS if is_quick(arguments) else KEYS, help="number of keys")
    add_only(parser, list(ROWS), list(ROWS))
    add_baseline(parser)
    options = parser.parse_args(arguments)
    if options.baseline and not (options.baseline / "distrikv").is_file():
        parser.error(f"there is no distrikv in {options.baseline}")
    return conduct(options, (OURS, ROCKSDB), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
