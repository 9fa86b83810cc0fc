"""scripts/bench cities: the four-city cluster under the loads of scripts/load-test, optionally compared with another build.

Each turn starts a new cluster. Both builds get the load program, and so the client, of this build."""

import argparse
import json
import sys
from dataclasses import dataclass
from pathlib import Path

from rounds import RATE, SPREAD_NOTE, Figures, ratio, ratio_text, spread_text, summarize, turns
from servers import Failed, machine, own_network, run
from session import add_baseline, conduct, parser_of, say
from swarm import Swarm
from tables import aligned

FOLDER = "cities"
TOPOLOGY = Path(__file__).resolve().parents[2] / "topology/india.toml"
CURRENT, BASELINE = "this build", "baseline"
QUICK_DIVISOR = 100


@dataclass(frozen=True)
class Row:
    name: str
    title: str
    options: tuple[str, ...]  # of distrikv-load
    pairs: int


ROWS = (Row("http", "HTTP, directly to the owner", ("--direct",), 30_000),
        Row("redirects", "HTTP, any node, redirects followed", (), 10_000),
        Row("single", "ZeroMQ, 32 clients, single operations", ("--zmq",), 30_000),
        Row("shared", "ZeroMQ, 32 callers on one client", ("--zmq", "--shared"), 40_000),
        Row("frames", "ZeroMQ, 32 clients, 64 in flight each", ("--zmq", "--pipeline", "64"), 300_000))


def load(options: argparse.Namespace, swarm: Swarm, row: Row) -> Figures:
    """distrikv-load fails if it cannot read back an acknowledged write."""
    pairs = row.pairs // QUICK_DIVISOR if options.quick else row.pairs
    found = json.loads(run([str(options.programs / "distrikv-load"), "--node", swarm.nodes[0].endpoint, "--json",
                            "-n", str(pairs), "-c", "32", *row.options]))
    if found["verified"] != pairs:
        raise Failed(f"{row.title}: only {found['verified']} of {pairs} writes succeeded: {found['sets']['problem']}")
    return {RATE: found["sets"][RATE], "p99_ms": found["sets"]["p99_us"] / 1000, "gets_per_second": found["gets"][RATE]}


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    builds = {CURRENT: options.programs} | ({BASELINE: options.baseline} if options.baseline else {})
    topology = TOPOLOGY.read_text(encoding="utf-8").replace("127.0.0.", f"{own_network()}.")
    found: dict[tuple[Row, str], list[Figures]] = {(row, build): [] for row in ROWS for build in builds}
    for label, build in turns(builds, options.rounds):
        with Swarm(run_dir / FOLDER, builds[build], topology) as swarm:
            swarm.wait_until_in_sync()
            for row in ROWS:
                found[row, build].append(load(options, swarm, row))
                say(f"{label} {build}, {row.title}: {found[row, build][-1][RATE]:,.0f} writes/s")
    rows = []
    for row in ROWS:
        summaries = {build: summarize(found[row, build]) for build in builds}
        compared = ratio(summaries[CURRENT], summaries[BASELINE]) if options.baseline else None
        rows.append({"name": row.name, "title": row.title, "builds": summaries, "ratio": compared})
    return {"bench": "cities", "quick": options.quick, "rounds": options.rounds, "machine": machine(), "rows": rows}


def table(report: Figures) -> str:
    lines: list[tuple[str, ...]] = [("", "durable writes/s", "p99 ms", "reads/s")]
    for row in report["rows"]:
        lines.append((row["title"],))
        lines += [(f"  {build}", spread_text(one), f"{one['p99_ms']:.1f}", spread_text(one, "gets_per_second"))
                  for build, one in row["builds"].items()]
        if row["ratio"]:
            lines.append(("  ratio", ratio_text(row["ratio"])))
    return "\n".join([*aligned(lines), "", SPREAD_NOTE])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench cities", arguments, rounds=(5, 1))
    add_baseline(parser)
    options = parser.parse_args(arguments)
    return conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
