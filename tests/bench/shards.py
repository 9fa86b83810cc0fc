"""scripts/bench shards: the CPU time of a write on four nodes with one shard each, compared with one node.

Each shard gets the same number of concurrent writes in both clusters, and has no replica."""

import argparse
import sys
from pathlib import Path

from rounds import SPREAD_NOTE, Figures, ratio, ratio_text, spread_text, summarize, turns
from servers import machine, measure_command
from session import add_keys, conduct, parser_of, say
from swarm import Swarm, new_topology
from tables import aligned

FOLDER = "shards"
SIZES = (1, 4)
CALLERS = 32
BATCHES = {"single writes": 1, "64 writes per shard in a batch": 64}
COST = "server_cpu_us"


def measure_size(folder: Path, options: argparse.Namespace, size: int) -> dict[str, Figures]:
    found = {}
    with Swarm(folder, options.programs, new_topology(options.programs, size, 0)) as swarm:
        swarm.nodes[0].fill(options.keys)
        for title, per_shard in BATCHES.items():
            # The client splits a batch among the shards; a single write goes to one of them.
            callers, batch = (CALLERS * size, 1) if per_shard == 1 else (CALLERS, per_shard * size)
            found[title] = measure_command(swarm, swarm.nodes[0].bench(
                "load", "--callers", callers, "--batch", batch, "--keys", options.keys, "--seconds", options.seconds))
    return found


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    found: dict[int, list[dict[str, Figures]]] = {size: [] for size in SIZES}
    for label, size in turns(SIZES, options.rounds):
        found[size].append(measure_size(run_dir / FOLDER, options, size))
        say(f"{label} {size} nodes: " + ", ".join(f"{one[COST]:.2f} us" for one in found[size][-1].values()))
    rows = []
    for title in BATCHES:
        sizes = {str(size): summarize([one[title] for one in rounds]) for size, rounds in found.items()}
        few, many = sizes.values()
        rows.append({"title": title, **sizes, "ratio": ratio(many, few, COST)})
    return {"bench": "shards", "quick": options.quick, "rounds": options.rounds, "machine": machine(), "rows": rows}


def table(report: Figures) -> str:
    lines: list[tuple[str, ...]] = [("nodes", "writes/s", "CPU us per write, all nodes")]
    for row in report["rows"]:
        lines.append((row["title"],))
        lines += [(f"  {size}", spread_text(row[str(size)]), spread_text(row[str(size)], COST)) for size in SIZES]
        lines.append(("  ratio", "", ratio_text(row["ratio"])))
    return "\n".join([*aligned(lines), "", SPREAD_NOTE])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench shards", arguments, rounds=(5, 1), seconds=(10, 0.3))
    add_keys(parser, arguments)
    options = parser.parse_args(arguments)
    return conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
