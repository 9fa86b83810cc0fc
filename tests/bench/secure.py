"""scripts/bench secure: a secure node compared with an open one. Its caller is a user with one prefix grant."""

import argparse
import json
import shutil
import sys
from pathlib import Path

from engine_servers import Ours
from http_api import SCRIPT, parse_wrk
from rounds import Figures, ratio, ratio_text, summarize, turns
from servers import Failed, Meter, machine, measure_command, run
from session import add_keys, conduct, parser_of, say
from tables import LOAD_HEADINGS, LOAD_NOTES, aligned, load_cells

FOLDER = "secure"
GETS, FRAMES = "keep-alive GET over HTTP, 32 connections", "durable SET, 32 frames of 64"


class Open(Ours):
    scheme = "http"
    credentials = ""

    def wrk_options(self) -> list[str]:
        return []

    def bench(self, command: str, *options: object) -> list[str]:
        return ["env", f"DISTRIKV_CREDENTIALS={self.credentials}", *super().bench(command, *options)]


class Secure(Open):
    scheme = "https"

    def start(self) -> None:
        folder, distrikv = self.folder / "credentials", str(self.programs / "distrikv")
        self.command()  # writes the topology file
        run([distrikv, "credentials", "new", str(folder), "--topology", str(self.folder / "topology.toml")])
        self.launch()
        self.credentials = str(folder / "bench.json")
        run([distrikv, "user", "add", "bench", "--write=key", f"--out={self.credentials}", "--timeout=60",
             f"--node={self.endpoint}", f"--credentials={folder / 'admin.json'}"])

    def command(self) -> list[str]:
        return [*super().command(), "--credentials", f"credentials/nodes/{self.name}"]

    def wrk_options(self) -> list[str]:
        """wrk takes a header only as an argument. The token is deleted with the node."""
        return ["-H", f"Authorization: Bearer {json.loads(Path(self.credentials).read_text())['token']}"]


def measure_work(title: str, node: Open, options: argparse.Namespace) -> Figures:
    if title == FRAMES:
        return measure_command(node, node.load("--callers", 32, "--batch", 64, "--keys", options.keys, "--seconds", options.seconds))
    meter = Meter(node)
    url = f"{node.scheme}://{node.host}:{node.ports['http']}/"
    return meter.finish(parse_wrk(run(["wrk", "-t", "1", "-c", "32", "-d", f"{max(1, round(options.seconds))}s", "-s", str(SCRIPT),
                                       *node.wrk_options(), url, "--", "get", str(options.keys), "0"])))


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    if not shutil.which("wrk"):
        raise Failed("wrk is not installed")
    rows = []
    with Open(run_dir / FOLDER / "open", options.programs) as plain, Secure(run_dir / FOLDER / "secure", options.programs) as secure:
        nodes = {"open": plain, "secure": secure}
        for node in nodes.values():
            node.fill(options.keys)
        for title in (GETS, FRAMES):
            rounds: dict[str, list[Figures]] = {name: [] for name in nodes}
            for label, name in turns(nodes, options.rounds):
                rounds[name].append(measure_work(title, nodes[name], options))
                say(f"{label} {title}, {name}: {rounds[name][-1]['ops_per_second']:,.0f}/s")
            found = {name: summarize(each) for name, each in rounds.items()}
            rows.append({"title": title, **found, "ratio": ratio(found["secure"], found["open"])})
    return {"bench": "secure", "quick": options.quick, "rounds": options.rounds, "machine": machine(), "rows": rows}


def table(report: Figures) -> str:
    measured: list[tuple[str, ...]] = [("", *LOAD_HEADINGS)]
    ratios = [("secure / open", "ratio")]
    for row in report["rows"]:
        measured += [(row["title"],), *((f"  {name}", *load_cells(row[name])) for name in ("open", "secure"))]
        ratios.append((row["title"], ratio_text(row["ratio"])))
    return "\n".join([*aligned(measured), "", *aligned(ratios), "", LOAD_NOTES])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench secure", arguments, rounds=(5, 1), seconds=(5, 0.3))
    add_keys(parser, arguments)
    options = parser.parse_args(arguments)
    return conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
