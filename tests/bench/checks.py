"""scripts/bench checks: what the checks for damage cost, as ratios to another build.

Each build fills a store of its own. The builds take turns in every round."""

import argparse
import contextlib
import json
import os
import shutil
import sys
from collections.abc import Callable
from pathlib import Path

from large import BASELINE, CURRENT, FRAME, take_turns
from large_node import LargeNode
from large_peers import DEPTH, kept_in_memory
from rounds import RATE, SPREAD_NOTE, Figures, ratio_text, spread_text
from servers import machine, run
from session import add_baseline, add_keys, conduct, parser_of, say
from tables import aligned

FOLDERS = {BASELINE: "checks-baseline", CURRENT: "checks"}
VALUE_BYTES, LARGE_VALUE_BYTES = 100, 16 << 20
NO_READ_CACHE = ("--memtable", "1MiB", "--memtable-max", "1MiB")
FREQUENT_CHECKPOINTS = ("--memtable", "32MiB", "--memtable-max", "64MiB")
WRITE_TIMES = 3  # writes last this many times --seconds, or until two checkpoints have ended
BATCHES, SINGLES = ("--callers", DEPTH, "--batch", FRAME), ("--callers", DEPTH, "--separate")
# The options of the load program.
READS = {f"Cached hits, batches of {FRAME}": BATCHES,
         "Cached hits, single": SINGLES,
         f"Cached misses, batches of {FRAME}": ("--between", *BATCHES),
         "Cached misses, single": ("--between", *SINGLES)}
WRITES = {f"Durable overwrites, batches of {FRAME}": BATCHES,
          f"Durable inserts, batches of {FRAME}": ("--between", *BATCHES)}
BESIDE_LARGE = "One miss at a time, between two values of 16 MiB"


def measure_load(node: LargeNode, *options: object) -> Figures:
    found = json.loads(run(node.load(*options)))
    return {RATE: found["ops"] / found["seconds"], "p50_ms": found["p50_ms"], "checkpoints": found["checkpoints"]}


def measure_writes(node: LargeNode, form: tuple[object, ...], options: argparse.Namespace) -> Figures:
    """Every round starts from the saved store."""
    shutil.rmtree(node.folder / "data")
    shutil.copytree(node.folder / "saved", node.folder / "data")
    os.sync()
    node.restart(*FREQUENT_CHECKPOINTS)
    found = measure_load(node, *form, "--keys", node.keys, "--seconds", WRITE_TIMES * options.seconds,
                         "--checkpoints", 0 if options.quick else 2)
    node.kill()  # or its last checkpoint would slow the other build down
    return found


def store_large_values(node: LargeNode) -> None:
    """Replaces the values of the first two keys."""
    records = node.folder / "large.jsonl"
    records.write_text("".join(json.dumps({"key": f"key:{number:012}", "value": "v" * LARGE_VALUE_BYTES}) + "\n" for number in (0, 1)))
    node.restart()
    run(node.tool("import", str(records)))
    node.flush_memtable()
    node.restart(*NO_READ_CACHE)


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    nodes = {name: LargeNode(run_dir / folder, options.programs, options.keys, VALUE_BYTES) for name, folder in FOLDERS.items()}
    nodes[BASELINE].server_programs = options.baseline
    rows = {}

    def compare(row: str, turn: Callable[[LargeNode], Figures]) -> None:
        say(row)
        rows[row] = take_turns({name: lambda node=node: turn(node) for name, node in nodes.items()}, BASELINE, options.rounds)

    gets = ("--gets", "--seconds", options.seconds)
    with nodes[BASELINE], nodes[CURRENT]:
        with contextlib.ExitStack() as cached:
            for name, node in nodes.items():
                say(f"{name}: writing {options.keys:,} values of {VALUE_BYTES} bytes")
                node.fill_store()
                node.stop()
                shutil.copytree(node.folder / "data", node.folder / "saved")
                node.restart(*NO_READ_CACHE)
                cached.enter_context(kept_in_memory(node.store_file()))
                measure_load(node, *gets, "--keys", node.keys, *BATCHES)  # maps the pages
            os.sync()
            for row, form in READS.items():
                compare(row, lambda node: measure_load(node, *gets, "--keys", node.keys, *form))
        for node in nodes.values():
            store_large_values(node)
        compare(BESIDE_LARGE, lambda node: measure_load(node, *gets, "--between", "--keys", 1, "--callers", 1))
        for node in nodes.values():
            node.stop()
        for row, form in WRITES.items():
            compare(row, lambda node: measure_writes(node, form, options))
    return {"bench": "checks", "quick": options.quick, "rounds": options.rounds, "seconds": options.seconds, "keys": options.keys,
            "machine": machine(), "rows": rows}


def table(report: Figures) -> str:
    lines: list[tuple[str, ...]] = [("", "op/s", "p50 ms", "checkpoints", "to baseline")]
    for row, builds in report["rows"].items():
        lines.append((row,))
        for name, one in builds.items():
            compared = ratio_text(one["ratio"]) if "ratio" in one else ""
            lines.append((f"  {name}", spread_text(one), spread_text(one, "p50_ms"),
                          spread_text(one, "checkpoints") if row in WRITES else "", compared))
    return "\n".join([f"{report['keys']:,} values of {VALUE_BYTES} bytes.", "", *aligned(lines), "", SPREAD_NOTE])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench checks", arguments, rounds=(7, 1), seconds=(1, 0.1))
    add_keys(parser, arguments)
    add_baseline(parser)
    options = parser.parse_args(arguments)
    if not options.baseline:
        parser.error("--baseline is required")
    return conduct(options, tuple(FOLDERS.values()), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
