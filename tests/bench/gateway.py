"""scripts/bench gateway: forwarded and HTTPS GETs, compared with direct ones. With --baseline, also with another build.

Both builds get the load program of this one, and their nodes stay up while they take turns."""

import argparse
import itertools
import sys
import time
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from http_api import TOPOLOGY
from idle import undisturbed
from rounds import RATE, Figures, ratio, ratio_text, summarize, turns
from secure import Secure
from servers import machine, measure_command, own_network
from session import add_baseline, add_keys, conduct, parser_of, say
from swarm import Swarm
from tables import LOAD_HEADINGS, LOAD_NOTES, aligned, load_cells

FOLDER = "gateway"
CURRENT, BASELINE = "this build", "baseline"
TITLES = DIRECT, FORWARDED, HTTPS = "To the primary", "Forwarded", "HTTPS, to the primary"

Plan = tuple[Swarm | Secure, list[str]]


def start_build(running: ExitStack, folder: Path, build: Path, first_host: int, options: argparse.Namespace) -> dict[str, Plan]:
    """Starts and fills an open cluster of two nodes, and a secure node. Returns the servers and the load of each row."""
    topology = TOPOLOGY.format(owner=f"{own_network()}.{first_host}", other=f"{own_network()}.{first_host + 1}")
    pair = running.enter_context(Swarm(folder / "open", build, topology))
    secure = running.enter_context(Secure(folder / "secure", build))
    owner = pair.nodes[0]
    for node in (owner, secure):
        node.programs = options.programs
        node.fill(options.keys)
    gets = ("http", "--gets", "--keys", options.keys, "--seconds", options.seconds)
    return {DIRECT: (pair, owner.bench(*gets)), FORWARDED: (pair, owner.bench(*gets, "--forward")), HTTPS: (secure, secure.bench(*gets))}


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    builds = {CURRENT: options.programs} | ({BASELINE: options.baseline} if options.baseline else {})
    rounds: dict[tuple[str, str], list[Figures]] = {turn: [] for turn in itertools.product(TITLES, builds)}
    with ExitStack() as running:
        plans = {name: start_build(running, run_dir / FOLDER / str(number), build, 1 + 2 * number, options)
                 for number, (name, build) in enumerate(builds.items())}
        for label, (title, name) in turns(rounds, options.rounds):
            rounds[title, name].append(undisturbed(partial(measure_command, *plans[name][title])))
            say(f"{label} {title}, {name}: {rounds[title, name][-1][RATE]:,.0f}/s")
    rows = []
    for title in TITLES:
        found = {name: summarize(rounds[title, name]) for name in builds}
        rows.append({"title": title, **found, "ratio": ratio(found[CURRENT], found[BASELINE]) if options.baseline else None})
    report = {"bench": "gateway", "date": time.strftime("%Y-%m-%d"), "rounds": options.rounds, "seconds": options.seconds,
              "machine": machine(), "rows": rows}
    return report


def ratio_lines(report: Figures) -> list[tuple[str, ...]]:
    direct, *others = report["rows"]
    return [("GETs, 32 clients", "Relative to plain HTTP to the primary"),
            *((row["title"], ratio_text(ratio(row[CURRENT], direct[CURRENT]))) for row in others)]


def table(report: Figures) -> str:
    loads: list[tuple[str, ...]] = [("", *LOAD_HEADINGS, "this build / baseline" if report["rows"][0]["ratio"] else "")]
    for row in report["rows"]:
        loads.append((f"{row['title']}, {CURRENT}", *load_cells(row[CURRENT])))
        if row["ratio"]:
            loads.append((f"{row['title']}, {BASELINE}", *load_cells(row[BASELINE]), ratio_text(row["ratio"])))
    return "\n".join([*aligned(loads), "", *aligned(ratio_lines(report)), "", LOAD_NOTES])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench gateway", arguments, rounds=(5, 1), seconds=(3, 0.1))
    add_keys(parser, arguments)
    add_baseline(parser)
    options = parser.parse_args(arguments)
    if options.baseline and not (options.baseline / "distrikv").is_file():
        parser.error(f"there is no distrikv in {options.baseline}")
    return conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
