"""scripts/bench rebalance: what a client sees while a fifth shard is added to four. Every shard has a replica.

The client counts its replies in intervals of 0.1 s. A phase's throughput is their mean, because a median would hide stalls."""

import argparse
import statistics
import sys
import time
from pathlib import Path

from rounds import RATE, SPREAD_NOTE, Figures, range_text, ratio, ratio_text, spread_text, summarize
from servers import STEP_SECONDS, Failed, Load, Node, machine, run
from session import add_keys, conduct, parser_of, say
from swarm import Swarm, new_topology
from tables import aligned

FOLDER = "rebalance"
SHARDS, SLOTS = 4, 16384
CALLERS = 4096  # enough to saturate the cluster
SHARD, MEMBERS = "shard-5", ("shard-5", "shard-5-replica")
PHASES = ("before", "during", "after")
COMMAND_SECONDS = 3600
WARM_UP_SECONDS = 15  # by then every shard writes checkpoints


class Joiner(Node):
    """A node that joins the cluster when it starts."""

    def __init__(self, folder: Path, programs: Path, name: str, host: str, known: str):
        super().__init__(folder, programs, name, host)
        self.known = known

    def command(self) -> list[str]:
        return [str(self.programs / "distrikvd"), "--join", self.known, "--host", self.host, "--node", self.name, "--data", "data"]


def phase_of(load: Figures, begin: float, end: float) -> Figures:
    """What the client saw in the intervals that overlap the phase."""
    first, last = (max(0, int((moment - load["began_ns"] / 1e9) / STEP_SECONDS)) for moment in (begin, end))
    steps = load["course"][first:last + 1]
    return {RATE: statistics.fmean(step["ops"] for step in steps) / STEP_SECONDS,
            "longest_ms": max(step["longest_ms"] for step in steps)}


def measure_move(swarm: Swarm, options: argparse.Namespace) -> Figures:
    node = swarm.nodes[0]
    with Load(node.bench("load", "--callers", CALLERS, "--keys", options.keys, "--until-input-ends")) as load:
        time.sleep(0.5 if options.quick else WARM_UP_SECONDS)
        calm = time.monotonic()
        time.sleep(options.seconds)
        begin = time.monotonic()
        run([str(node.programs / "distrikv"), "shard", "add", SHARD, *MEMBERS, "--node", node.endpoint, "--timeout", str(COMMAND_SECONDS)])
        end = time.monotonic()
        time.sleep(options.seconds)
        moments = (calm, begin, end, time.monotonic())
        found = load.finish()
    slots = next((shard["slot_count"] for shard in swarm.shards() if shard["name"] == SHARD), 0)
    if not slots:
        raise Failed(f"{SHARD} received no slots")
    return {"seconds": end - begin, "moved_keys": round(options.keys * slots / SLOTS),
            **{phase: phase_of(found, *moments[i:i + 2]) for i, phase in enumerate(PHASES)}}


def measure_round(folder: Path, options: argparse.Namespace) -> Figures:
    with Swarm(folder, options.programs, new_topology(options.programs, SHARDS, 1)) as swarm:
        swarm.wait_until_in_sync()
        first = swarm.nodes[0]
        first.fill(options.keys)
        network, _, last = swarm.nodes[-1].host.rpartition(".")
        primary, replica = (Joiner(folder / name, options.programs, name, f"{network}.{int(last) + number}", first.endpoint)
                            for number, name in enumerate(MEMBERS, 1))
        with primary, replica:
            found = measure_move(swarm, options)
            primary.kill()
            replica.kill()
    return found


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    rounds = []
    for number in range(1, options.rounds + 1):
        say(f"[round {number} of {options.rounds}] adding {SHARD} to {SHARDS} shards with {options.keys:,} keys")
        rounds.append(measure_round(run_dir / FOLDER, options))
    phases = {phase: summarize([one[phase] for one in rounds]) for phase in PHASES}
    return {"bench": "rebalance", "quick": options.quick, "keys": options.keys, "machine": machine(),
            "moved_keys": rounds[0]["moved_keys"], "seconds": [one["seconds"] for one in rounds],
            **{phase: one | {"ratio": ratio(one, phases["before"])} for phase, one in phases.items()}}


def table(report: Figures) -> str:
    lines = [("", "mean writes/s", "relative to before", "longest write, ms")]
    lines += [(phase, spread_text(report[phase]), ratio_text(report[phase]["ratio"]), spread_text(report[phase], "longest_ms"))
              for phase in PHASES]
    return "\n".join([f"About {report['moved_keys']:,} of {report['keys']:,} keys moved to a fifth shard in "
                      f"{range_text(report['seconds'])} s, under {CALLERS:,} concurrent writes.", "", *aligned(lines), "", SPREAD_NOTE])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench rebalance", arguments, rounds=(3, 1), seconds=(20, 1))
    add_keys(parser, arguments)
    options = parser.parse_args(arguments)
    return conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
