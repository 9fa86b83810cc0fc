"""scripts/bench features: what one feature costs the keys that do not use it.

Each turn has a new node. Another application uses the feature on its own keys, and a checkpoint follows. Then plain keys
are read and written over HTTP."""

import argparse
import sys
import time
from functools import partial
from pathlib import Path

from contest import settle
from engine_servers import HTTP, Ours, Work
from feature_uses import USES, Neighbour
from idle import undisturbed
from rounds import RATE, Figures, ratio, ratio_text, spread_text, summarize, turns
from servers import machine, measure_command
from session import add_only, conduct, is_quick, parser_of, positive, say
from tables import LOAD_NOTES, aligned

FOLDER = "features"
NONE, TYPED_KEYS = "none", "typed-keys"
TITLES = {name: title for name, (title, _) in USES.items()} | {TYPED_KEYS: "A content type and a TTL on the measured keys"}
CLIENTS = 32
# Reads come first, because writes refill the memtable.
LOADS = {"GET": ("get", 1), "GET, batches of 64": ("get", 64), "PUT": ("set", 1), "PUT, batches of 64": ("set", 64)}
WARM_UP_SECONDS = 0.3

Lines = list[tuple[str, ...]]


class FeatureNode(Ours):
    def command(self) -> list[str]:
        return [*super().command(), "--idle-after", "1s"]


def measure_turn(folder: Path, name: str, options: argparse.Namespace) -> dict[str, Figures]:
    sessions = ("--sessions",) if name == TYPED_KEYS else ()
    found = {}
    with FeatureNode(folder, options.programs) as node, Neighbour(node, options.keys // 2) as neighbour:
        if name in USES:
            USES[name][1](neighbour)
        node.fill(options.keys, *sessions)
        settle(node, Work("get", CLIENTS, 1, options.keys), WARM_UP_SECONDS)
        for title, (operation, batch) in LOADS.items():
            command = node.commands(Work(operation, CLIENTS, batch, options.keys), options.seconds)[HTTP]
            found[title] = measure_command(node, [*command, *sessions])
        node.kill()
    return found


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    rounds: dict[str, list[dict[str, Figures]]] = {name: [] for name in options.only}
    # In the middle, the node without a feature is closest in time to all others.
    order = [*options.only[:len(options.only) // 2], NONE, *options.only[len(options.only) // 2:]]
    for label, name in turns(order, options.rounds):
        found = undisturbed(partial(measure_turn, run_dir / FOLDER, name, options))
        rounds.setdefault(name, []).append(found)
        say(f"{label} {name}: " + ", ".join(f"{figures[RATE]:,.0f}/s" for figures in found.values()))
    rows = {name: {load: summarize([one[load] for one in each]) for load in LOADS} for name, each in rounds.items()}
    for name in options.only:
        for load, summary in rows[name].items():
            summary["ratio"] = ratio(summary, rows[NONE][load])
    report = {"bench": "features", "date": time.strftime("%Y-%m-%d"), "rounds": options.rounds, "seconds": options.seconds,
              "machine": machine(), "rows": rows}
    return report


def ratio_lines(report: Figures) -> Lines:
    return [("Throughput, relative to no feature", *LOADS),
            *((TITLES[name], *(ratio_text(row[load]["ratio"]) for load in LOADS)) for name, row in report["rows"].items() if name != NONE)]


def table(report: Figures) -> str:
    plain = ("No feature, keys/s", *(spread_text(summary) for summary in report["rows"][NONE].values()))
    return "\n".join([*aligned([*ratio_lines(report), plain]), "", LOAD_NOTES.splitlines()[0]])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench features", arguments, rounds=(5, 1), seconds=(1, 0.1))
    parser.add_argument("--keys", type=positive(int), default=4000 if is_quick(arguments) else 100_000, help="number of keys")
    add_only(parser, list(TITLES), list(TITLES))
    options = parser.parse_args(arguments)
    return conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
