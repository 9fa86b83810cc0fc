"""scripts/bench replication: what a replica costs, compared with a shard without one, and what idempotent writes add.

Each turn starts a new cluster of three nodes, so that no mode meets the checkpoints or the records of another. All three
nodes are keepers. The first is the primary, and the second its replica if there is one."""

import argparse
import sys
from dataclasses import dataclass
from pathlib import Path

from cluster import DROPPING, PAIR, Cluster
from rounds import RATE, Figures, ratio, ratio_text, summarize, turns
from servers import machine, measure_command
from session import add_keys, conduct, parser_of, say
from tables import LOAD_HEADINGS, LOAD_NOTES, aligned, load_cells

FOLDER = "replication"
SHARD, (PRIMARY, _) = next(iter(PAIR.items()))
BATCHES = {"32 callers on one client": 1, "32 batches of 64 on one client": 64}


@dataclass(frozen=True)
class Mode:
    title: str
    options: tuple[str, ...] = ()
    has_replica: bool = True


MODES = {"unreplicated": Mode("no replica", has_replica=False),
         "committed": Mode("one replica"),
         "local": Mode("one replica, ack=local", ("--ack", "local")),
         "once": Mode("one replica, idempotent writes", ("--exactly-once",))}


def measure_mode(folder: Path, options: argparse.Namespace, mode: Mode) -> dict[str, Figures]:
    with Cluster(folder, options.programs, PAIR if mode.has_replica else {SHARD: (PRIMARY,)}) as cluster:
        primary = cluster.nodes[PRIMARY]
        primary.fill(options.keys)
        found = {}
        for title, batch in BATCHES.items():
            command = primary.bench("load", "--batch", batch, *mode.options, "--keys", options.keys, "--seconds", options.seconds)
            found[title] = measure_command(primary, command) | {"replicas": len(cluster.shard(SHARD)["replicas"]),
                                                                "removals": len(cluster.log_lines(DROPPING))}
    return found


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    found: dict[str, list[dict[str, Figures]]] = {name: [] for name in MODES}
    for label, name in turns(MODES, options.rounds):
        found[name].append(measure_mode(run_dir / FOLDER, options, MODES[name]))
        say(f"{label} {MODES[name].title}: " + ", ".join(f"{one[RATE]:,.0f}/s" for one in found[name][-1].values()))
    rows = []
    for title in BATCHES:
        modes = {name: summarize([one[title] for one in rounds]) for name, rounds in found.items()}
        rows.append({"title": title, "modes": {name: one | {"ratio": ratio(one, modes["unreplicated"])} for name, one in modes.items()}})
    return {"bench": "replication", "quick": options.quick, "rounds": options.rounds, "seconds": options.seconds,
            "machine": machine(), "rows": rows}


def table(report: Figures) -> str:
    lines: list[tuple[str, ...]] = [("", *LOAD_HEADINGS, "relative to no replica")]
    for row in report["rows"]:
        lines.append((row["title"],))
        lines += [(f"  {MODES[name].title}", *load_cells(one), ratio_text(one["ratio"])) for name, one in row["modes"].items()]
    notes = [LOAD_NOTES, "The server is the primary; the replica counts as other CPU."]
    if any(one["removals"] for row in report["rows"] for mode in row["modes"].values() for one in mode["rounds"]):
        notes.append("Warning: the replica left the in-sync set, so some writes did not wait for it.")
    return "\n".join([*aligned(lines), "", *notes])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench replication", arguments, rounds=(5, 1), seconds=(5, 0.2))
    add_keys(parser, arguments)
    options = parser.parse_args(arguments)
    return conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
