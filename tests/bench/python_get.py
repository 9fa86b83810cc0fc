"""scripts/bench python-get: what a get in a single thread costs Python's process, compared with the released client."""

import argparse
import re
import shutil
import sys
from contextlib import ExitStack
from pathlib import Path

from client_loads import Calls
from client_programs import APPLICATIONS, GATEWAY, RELEASES, Application, unpack
from client_servers import open_store
from engine_servers import Ours
from page import warning
from rounds import SPREAD_NOTE, Figures, ratio, ratio_text, spread_text, summarize, turns
from servers import Failed, machine, run
from session import conduct, parser_of, say
from tables import aligned

FOLDER = "python-get"
REFERENCE = "0.9.0"
WARM_UP_S = 0.2
GETS = Calls("small", "get", callers=1)
CALLGRIND = ("valgrind", "--tool=callgrind", "--instr-atstart=no", "--callgrind-out-file=/dev/null")


def application(library: Path, node: Ours, wrapper: tuple[str, ...] = ()) -> Application:
    return Application(["env", f"PYTHONPATH={library}", *wrapper, sys.executable, "-B", str(APPLICATIONS / "calls.py"),
                        "python", "distrikv", node.endpoint])


def count_instructions(library: Path, node: Ours, seconds: float) -> int:
    """Of one get, in all threads. Other load on the machine hardly changes it."""
    with application(library, node, CALLGRIND) as counted:
        counted.measure(GETS, seconds)
        control = ["vgdb", f"--pid={counted.process.pid}", "instrumentation"]
        run([*control, "on"])
        calls = counted.measure(GETS, seconds)["calls"]
        run([*control, "off"])
        _, log = counted.process.communicate()
    if not (collected := re.search(r"Collected : (\d+)", log)):
        raise Failed(f"callgrind reported no count: {log.strip()}")
    return round(int(collected[1]) / calls)


def measure(options: argparse.Namespace, folder: Path) -> Figures:
    if shutil.which("valgrind") is None:
        raise Failed("valgrind is missing: scripts/install-dependencies --bench installs it")
    libraries = {name: unpack(name, "python", folder / name) for name in RELEASES} | {"this checkout": GATEWAY / "python"}
    rounds: dict[str, list[Figures]] = {name: [] for name in libraries}
    with Ours(folder / "node", options.programs) as node, ExitStack() as running:
        GETS.prepare(open_store([node], running))
        applications = {name: running.enter_context(application(library, node)) for name, library in libraries.items()}
        for one in applications.values():
            one.measure(GETS, WARM_UP_S)
        for label, name in turns(libraries, options.rounds):
            rounds[name].append(applications[name].measure(GETS, options.seconds))
            say(f"{label} {name}: {rounds[name][-1]['cpu_us']:,.1f} µs of CPU")
        say("counting instructions")
        rows = {name: summarize(rounds[name]) | {"instructions": count_instructions(library, node, 2 * options.seconds)}
                for name, library in libraries.items()}
    for row in rows.values():
        row["cpu_ratio"] = ratio(row, rows[REFERENCE], "cpu_us")
    return {"bench": FOLDER, "rounds": options.rounds, "seconds": options.seconds, "machine": machine(), "rows": rows}


def table(report: Figures) -> str:
    rows = report["rows"]
    lines = [("Client", "CPU, µs", f"Relative to {REFERENCE}", "Instructions", f"Relative to {REFERENCE}"),
             *((name, spread_text(row, "cpu_us"), ratio_text(row["cpu_ratio"]), f"{row['instructions']:,}",
                f"{row['instructions'] / rows[REFERENCE]['instructions']:.2f}") for name, row in rows.items())]
    return "\n".join([*aligned(lines), "", SPREAD_NOTE, "The CPU time includes the kernel's. The instructions do not.", *warning(rows.values())])


def main(arguments: list[str]) -> int:
    options = parser_of("scripts/bench python-get", arguments, rounds=(15, 1), seconds=(1, 0.05)).parse_args(arguments)
    return conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir / FOLDER), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
