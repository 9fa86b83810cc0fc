"""scripts/bench latency: one synchronous GET in C++ and in Python, compared with a bare libzmq round trip in that language.

The bare round trip goes from a DEALER to a C++ ROUTER that answers each key with a constant value."""

import argparse
import itertools
import random
import statistics
import sys
import time
from pathlib import Path
from typing import Callable, Optional

import zmq
from engine_servers import HOST, VALUE_BYTES, Ours, free_ports
from rounds import RATE, Figures, ratio, ratio_text, summarize, turns
from servers import Failed, Meter, Server, machine, measure_command
from session import add_keys, conduct, parser_of, say
from tables import LOAD_HEADINGS, LOAD_NOTES, aligned, load_cells

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "gateway/python"))
import distrikv  # noqa: E402

FOLDERS = ("ours", "echo")
LANGUAGES = ("C++", "Python")
PREPARED_KEYS = 100_000  # so that Python does not format keys while it is timed
ECHO_TIMEOUT_MS = 10_000


class Echo(Server):
    name = "echo-server"

    def __init__(self, folder: Path, programs: Path):
        super().__init__(folder)
        self.program, self.endpoint = str(programs / "distrikv-bench"), f"{HOST}:{free_ports(1)[0]}"

    def command(self) -> list[str]:
        return [self.program, "echo-server", "--endpoint", self.endpoint]

    def is_ready(self) -> bool:
        return b"listening" in (self.folder / "log").read_bytes()


def time_calls(server: Server, fetch: Callable[[bytes], Optional[bytes]], options: argparse.Namespace) -> Figures:
    keys = [b"key:%012d" % number for number in random.choices(range(options.keys), k=min(options.keys, PREPARED_KEYS))]
    fetch(keys[0])  # connects
    meter, cpu = Meter(server), time.process_time()
    times = [time.perf_counter()]
    end = times[0] + options.seconds
    for key in itertools.cycle(keys):
        if len(fetch(key) or b"") != VALUE_BYTES:
            raise Failed("a value has the wrong length")
        times.append(now := time.perf_counter())
        if now >= end:
            break
    cpu = time.process_time() - cpu
    spent = sorted(1000 * (after - before) for before, after in itertools.pairwise(times))
    return meter.finish({"ops": len(spent), "seconds": times[-1] - times[0], "cpu_seconds": cpu,
                         "p50_ms": statistics.median(spent), "p99_ms": spent[len(spent) * 99 // 100]})


def python_get(node: Ours, options: argparse.Namespace) -> Figures:
    try:
        with distrikv.Client(node.endpoint) as client:
            return time_calls(node, client.get, options)
    except distrikv.DistriKVError as error:
        raise Failed(f"a GET failed: {error}") from None


def python_echo(echo: Echo, options: argparse.Namespace) -> Figures:
    with zmq.Context() as context, context.socket(zmq.DEALER) as socket:
        socket.linger, socket.rcvtimeo = 0, ECHO_TIMEOUT_MS
        socket.connect(f"tcp://{echo.endpoint}")

        def round_trip(key: bytes) -> bytes:
            socket.send(key)
            return socket.recv()

        try:
            return time_calls(echo, round_trip, options)
        except zmq.Again:
            raise Failed(f"no reply from {echo.endpoint}") from None


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    common = ("--keys", str(options.keys), "--seconds", str(options.seconds))
    with Ours(run_dir / "ours", options.programs) as node, Echo(run_dir / "echo", options.programs) as echo:
        node.fill(options.keys)
        loads: dict[tuple[str, str], Callable[[], Figures]] = {
            ("C++", "get"): lambda: measure_command(node, node.bench("get", *common)),
            ("C++", "bare"): lambda: measure_command(echo, [echo.program, "echo", "--endpoint", echo.endpoint, *common]),
            ("Python", "get"): lambda: python_get(node, options),
            ("Python", "bare"): lambda: python_echo(echo, options)}
        found: dict[tuple[str, str], list[Figures]] = {name: [] for name in loads}
        for label, name in turns(loads, options.rounds):
            found[name].append(loads[name]())
            say(f"{label} {', '.join(name)}: {found[name][-1][RATE]:,.0f}/s")
    rows = []
    for language in LANGUAGES:
        get, bare = summarize(found[language, "get"]), summarize(found[language, "bare"])
        rows.append({"language": language, "get": get, "bare": bare, "ratio": ratio(get, bare)})
    return {"bench": "latency", "quick": options.quick, "rounds": options.rounds, "seconds": options.seconds,
            "machine": machine(), "rows": rows}


def table(report: Figures) -> str:
    lines: list[tuple[str, ...]] = [("", *LOAD_HEADINGS, "ratio")]
    for row in report["rows"]:
        lines += [(row["language"],), ("  bare libzmq round trip", *load_cells(row["bare"])),
                  ("  synchronous GET", *load_cells(row["get"]), ratio_text(row["ratio"]))]
    return "\n".join([*aligned(lines), "", LOAD_NOTES])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench latency", arguments, rounds=(9, 1), seconds=(2, 0.1))
    add_keys(parser, arguments)
    options = parser.parse_args(arguments)
    return conduct(options, FOLDERS, lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
