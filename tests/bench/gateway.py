"""scripts/bench gateway: direct, forwarded and HTTPS GETs, compared with the nodes of another build.

Both builds get the load program of this one, and their nodes stay up while they take turns."""

import argparse
import sys
import time
from contextlib import ExitStack
from pathlib import Path

from engine_servers import version_of
from http_api import TOPOLOGY
from page import Part, add_write, conditions, markdown
from rounds import RATE, Figures, ratio, ratio_text, spread_text, summarize, turns
from secure import Secure
from servers import machine, measure_command, own_network
from session import add_baseline, add_keys, conduct, parser_of, say
from swarm import Swarm
from tables import LOAD_HEADINGS, LOAD_NOTES, aligned, load_cells

FOLDER = "gateway"
PART = Part("scripts/bench gateway --write")
CURRENT, BASELINE = "this build", "baseline"
DIRECT, FORWARDED, HTTPS = "To the primary", "Forwarded", "HTTPS, to the primary"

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
    PART.check(options.write)
    builds = {CURRENT: options.programs, BASELINE: options.baseline}
    rows = []
    with ExitStack() as running:
        plans = {name: start_build(running, run_dir / FOLDER / str(number), build, 1 + 2 * number, options)
                 for number, (name, build) in enumerate(builds.items())}
        for title in (DIRECT, FORWARDED, HTTPS):
            rounds: dict[str, list[Figures]] = {name: [] for name in builds}
            for label, name in turns(builds, options.rounds):
                rounds[name].append(measure_command(*plans[name][title]))
                say(f"{label} {title}, {name}: {rounds[name][-1][RATE]:,.0f}/s")
            found = {name: summarize(each) for name, each in rounds.items()}
            rows.append({"title": title, **found, "ratio": ratio(found[CURRENT], found[BASELINE])})
    report = {"bench": "gateway", "date": time.strftime("%Y-%m-%d"), "rounds": options.rounds, "seconds": options.seconds,
              "machine": machine(), "rows": rows}
    if options.write:
        subject = f"distri-kv {version_of(str(options.programs / 'distrikvd'))} and the baseline `{options.baseline.name}`; {options.keys:,} keys"
        PART.write(options.write, markdown(ratio_lines(report)), conditions(report, subject, (row[name] for row in rows for name in builds)))
    return report


def ratio_lines(report: Figures) -> list[tuple[str, ...]]:
    return [("GETs/s, 32 clients", "This build", "Baseline", "Ratio"),
            *((row["title"], spread_text(row[CURRENT]), spread_text(row[BASELINE]), ratio_text(row["ratio"])) for row in report["rows"])]


def table(report: Figures) -> str:
    loads = [("", *LOAD_HEADINGS), *((f"{row['title']}, {name}", *load_cells(row[name]))
                                     for row in report["rows"] for name in (CURRENT, BASELINE))]
    return "\n".join([*aligned(loads), "", *aligned(ratio_lines(report)), "", LOAD_NOTES])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench gateway", arguments, rounds=(5, 1), seconds=(3, 0.1))
    add_keys(parser, arguments)
    add_baseline(parser)
    add_write(parser)
    options = parser.parse_args(arguments)
    if not options.baseline or not (options.baseline / "distrikv").is_file():
        parser.error("needs --baseline, a folder with the distrikvd and distrikv of another build")
    return conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
