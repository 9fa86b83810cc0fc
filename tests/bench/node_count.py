"""scripts/bench nodes: startup time, idle cost and the cost of a write, by cluster size.

Every two nodes hold one shard with a replica, and all nodes of a cluster start at once."""

import argparse
import sys
import time
from pathlib import Path

from rounds import SPREAD_NOTE, Figures, spread_text, summarize, turns
from servers import machine, measure_command
from session import conduct, is_quick, parser_of, say
from swarm import Swarm, new_topology
from tables import aligned

FOLDER = "nodes"
SIZES, QUICK_SIZES = (4, 8, 16, 32, 64), (4, 8)
REST_SECONDS = 15  # by then the links that only the start needed are closed
CALLERS_PER_SHARD = 8


def packets() -> int:
    """Sent over the loopback interface, by any program."""
    line = next(line for line in Path("/proc/net/dev").read_text().splitlines() if line.lstrip().startswith("lo:"))
    return int(line.split()[10])


def measure_size(folder: Path, options: argparse.Namespace, size: int) -> Figures:
    with Swarm(folder, options.programs, new_topology(options.programs, size // 2, 1)) as swarm:
        time.sleep(0 if options.quick else REST_SECONDS)
        begin, cpu, sent = time.monotonic(), swarm.cpu_seconds(), packets()
        time.sleep(options.seconds)
        seconds = time.monotonic() - begin
        idle = {"idle_cpu": (swarm.cpu_seconds() - cpu) / seconds, "packets_per_second": (packets() - sent) / seconds}
        load = measure_command(swarm, swarm.nodes[0].bench("load", "--callers", CALLERS_PER_SHARD * size // 2,
                                                           "--seconds", options.seconds))
    return {"ready_seconds": swarm.ready_seconds, **idle, "write_cpu_us": load["server_cpu_us"]}


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    found: dict[int, list[Figures]] = {size: [] for size in options.nodes}
    for label, size in turns(found, options.rounds):
        say(f"{label} {size} nodes")
        found[size].append(measure_size(run_dir / FOLDER, options, size))
    return {"bench": "nodes", "quick": options.quick, "rounds": options.rounds, "seconds": options.seconds, "machine": machine(),
            "rows": [{"nodes": size, **summarize(rounds)} for size, rounds in found.items()]}


def table(report: Figures) -> str:
    lines = [("nodes", "ready after, s", "idle CPU per node, %", "idle packets/s per node", "CPU us per write, all nodes")]
    lines += [(str(row["nodes"]), spread_text(row, "ready_seconds"), spread_text(row, "idle_cpu", 100 / row["nodes"]),
               spread_text(row, "packets_per_second", 1 / row["nodes"]), spread_text(row, "write_cpu_us")) for row in report["rows"]]
    return "\n".join([*aligned(lines), "", SPREAD_NOTE])


def sizes(text: str) -> list[int]:
    found = [int(size) for size in text.split(",")]
    if not all(2 <= size <= 1024 and size % 2 == 0 for size in found):
        raise argparse.ArgumentTypeError("must be even numbers from 2 to 1024")
    return found


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench nodes", arguments, rounds=(3, 1), seconds=(10, 1))
    parser.add_argument("--nodes", type=sizes, default=QUICK_SIZES if is_quick(arguments) else SIZES, help="cluster sizes")
    options = parser.parse_args(arguments)
    return conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
