"""scripts/bench http: the HTTP API under wrk, compared with an empty cpp-httplib handler and with etcd's HTTP gateway.

One node owns all keys, and a second one forwards to it."""

import argparse
import json
import shutil
import statistics
import sys
import time
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from engine_servers import Etcd
from rounds import RATE, Figures, ratio, ratio_text, summarize, turns
from servers import PORTS, Failed, Load, Meter, Server, machine, own_network, raise_file_limit, run
from session import add_keys, conduct, parser_of, say
from swarm import Swarm
from tables import LOAD_HEADINGS, LOAD_NOTES, aligned, load_cells

FOLDER = "http"
SCRIPT = Path(__file__).with_name("http_api.lua")
PACED_READS_PER_SECOND = 2_000
TOPOLOGY = """\
cluster = {{ name = "bench", keepers = ["owner"] }}
node = [{{ name = "owner", host = "{owner}" }}, {{ name = "other", host = "{other}" }}]
shard = [{{ name = "all", primary = "owner" }}]
"""


class Floor(Server):
    """An empty cpp-httplib handler."""

    name = "http_floor"

    def __init__(self, folder: Path, programs: Path):
        super().__init__(folder)
        self.programs, self.host = programs, f"{own_network()}.3"

    def command(self) -> list[str]:
        return [str(self.programs / self.name), self.host, str(PORTS["http"])]

    def is_ready(self) -> bool:
        return b"listening" in (self.folder / "log").read_bytes()


@dataclass(frozen=True)
class Comparison:
    name: str
    reference: str
    title: str
    figure: str = RATE


COMPARISONS = (Comparison("get", "floor", "GET / empty cpp-httplib handler"),
               Comparison("put", "etcd", "durable PUT / etcd's HTTP gateway"),
               Comparison("forward", "get", "forwarded GET / GET on the owner"),
               Comparison("get-1000", "get", "GET from 1,000 connections / from 32"),
               Comparison("get-busy", "get-calm", "p99 of GET during writes / without writes", "p99_ms"))


@dataclass(frozen=True)
class Plan:
    """The requests that wrk sends."""

    server: Server
    mode: str
    connections: int = 32
    rate: float = 0  # requests per second; 0 is unlimited
    port: int = PORTS["http"]

    def command(self, seconds: float, keys: int) -> list[str]:
        """wrk accepts only whole seconds."""
        return ["wrk", "-t", "1", "-c", str(self.connections), "-d", f"{max(1, round(seconds))}s", "--timeout", "10s",
                "-s", str(SCRIPT), f"http://{self.server.host}:{self.port}/", "--", self.mode, str(keys), str(self.rate)]


def parse_wrk(output: str) -> Figures:
    found = json.loads(output.splitlines()[-1])
    if not found["ops"] or found["failed"] > found["ops"] / 1000:
        raise Failed(f"wrk: {found['failed']} of {found['ops']} requests failed")
    return found


def measure_plan(plan: Plan, options: argparse.Namespace) -> Figures:
    meter = Meter(plan.server)
    return meter.finish(parse_wrk(run(plan.command(options.seconds, options.keys))))


def measure_during_writes(plan: Plan, options: argparse.Namespace, writes_per_second: float) -> Figures:
    """The writes start before the reads and end after them."""
    with Load(Plan(plan.server, "put", rate=writes_per_second).command(options.seconds + 1, options.keys), parse_wrk) as writes:
        time.sleep(0.5)
        found = measure_plan(plan, options)
        writes.finish()
    return found


def measure_plans(plans: dict[str, Plan], options: argparse.Namespace) -> dict[str, Figures]:
    """Requires "put" before "get-busy", whose writes run at half of its rate."""
    rounds: dict[str, list[Figures]] = {name: [] for name in plans}
    for label, name in turns(plans, options.rounds):
        if name == "get-busy":
            found = measure_during_writes(plans[name], options, statistics.median(one[RATE] for one in rounds["put"]) / 2)
        else:
            found = measure_plan(plans[name], options)
        rounds[name].append(found)
        say(f"{label} {name}: {found[RATE]:,.0f}/s, p99 {found['p99_ms']:.2f} ms")
    return {name: summarize(found) for name, found in rounds.items()}


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    if not shutil.which("wrk"):
        raise Failed("wrk is not installed")
    raise_file_limit()
    folder = run_dir / FOLDER
    with ExitStack() as running:
        topology = TOPOLOGY.format(owner=f"{own_network()}.1", other=f"{own_network()}.2")
        owner, other = running.enter_context(Swarm(folder, options.programs, topology)).nodes
        owner.fill(options.keys)
        plans = {"floor": Plan(running.enter_context(Floor(folder / "floor", options.programs)), "get"),
                 "get": Plan(owner, "get"), "get-1000": Plan(owner, "get", 1000), "forward": Plan(other, "forward"),
                 "get-calm": Plan(owner, "get", rate=PACED_READS_PER_SECOND), "put": Plan(owner, "put"),
                 "get-busy": Plan(owner, "get", rate=PACED_READS_PER_SECOND)}
        if Etcd.is_installed():
            etcd = running.enter_context(Etcd(folder / "etcd", options.programs))
            plans["etcd"] = Plan(etcd, "etcd", port=etcd.port)
        found = measure_plans(plans, options)
    rows = [{"name": one.name, "title": one.title, "ratio": ratio(found[one.name], found[one.reference], one.figure)}
            for one in COMPARISONS if one.reference in found]
    return {"bench": "http", "quick": options.quick, "rounds": options.rounds, "seconds": options.seconds,
            "machine": machine(), "measured": found, "rows": rows}


def table(report: Figures) -> str:
    measured = [("", *LOAD_HEADINGS), *((name, *load_cells(one)) for name, one in report["measured"].items())]
    ratios = [("", "ratio"), *((row["title"], ratio_text(row["ratio"])) for row in report["rows"])]
    return "\n".join([*aligned(measured), "", *aligned(ratios), "", LOAD_NOTES,
                      f"floor: the empty handler. get-calm and get-busy: {PACED_READS_PER_SECOND:,} reads/s, without writes and "
                      "with writes at half of their full rate."])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench http", arguments, rounds=(5, 1), seconds=(10, 1))
    add_keys(parser, arguments)
    options = parser.parse_args(arguments)
    return conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
