"""scripts/bench shared: overload, a light user beside a flood, and the longest turn of the main thread.

Each round of a row starts three new nodes. tests/bench/README.md has the method."""

import argparse
import shutil
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[2] / folder) for folder in ("tests/system", "gateway/python")]

import distrikv
import light_user
import worst_requests
from cluster import NAMES, THREE_COPIES
from engine_servers import version_of
from nodes import Cluster, eventually
from idle import undisturbed, watch_others
from page import conditions
from rounds import Figures, number_text, range_text, turns
from servers import Failed, Load, machine, raise_file_limit, run
from session import add_only, conduct, parser_of, say
from tables import aligned

FOLDER = "shared"
LONGEST_TURN = "distrikv_longest_turn_cpu_seconds"
KEYS, QUICK_SHRINK = 100_000, 16
OVERLOAD, SATURATED, REST_S = 10, 0.9, 2
Command = Callable[["Nodes", float, int], list[str]]  # from the seconds and the number of callers
Lines = list[tuple[str, ...]]


class Nodes(Cluster):
    keys = KEYS

    def launcher(self, node: str) -> list[str]:
        return ["setpriv", "--pdeathsig", "KILL"]

    def user(self, name: str) -> Path:
        return self.folder / f"{name}.json"

    def as_flooder(self, *words: object) -> list[str]:
        return ["env", f"DISTRIKV_CREDENTIALS={self.user('flooder') if self.credentials else ''}", *map(str, words)]

    def bench(self, *words: object) -> list[str]:
        return self.as_flooder(self.programs / "distrikv-bench", *words, "--endpoint", self.rpc(NAMES[0]), "--keys", self.keys)

    def epochs(self) -> list[int]:
        topologies = [self.http(node, "GET", "/v1/topology").json() for node in NAMES]
        return [shard["epoch"] for shard in max(topologies, key=lambda topology: topology["version"])["shards"]]


def small(*words: object) -> Command:
    return lambda nodes, seconds, callers: nodes.bench(*words, "--seconds", seconds, "--callers", callers)


def large(kind: str) -> Command:
    return lambda nodes, seconds, callers: nodes.as_flooder(sys.executable, "-B", Path(__file__).with_name("shared_load.py"), kind,
                                                            ",".join(f"{host}:8080" for host in nodes.hosts.values()), seconds, callers)


@dataclass(frozen=True)
class Overload:
    title: str
    command: Command
    callers: tuple[int, ...]  # to find the peak with
    arrives: bool = False  # the overload is a rate of arrivals, not a number of callers


OVERLOADS = {"overload-http": Overload("HTTP PUTs, ten times the callers", small("http"), (25, 100, 400)),
             "overload-zeromq": Overload("ZeroMQ batches of 64, ten times the callers", small("load", "--batch", 64), (25, 100, 400)),
             "overload-arrivals": Overload("HTTP batches of 4,096, ten times the rate", large("batches"), (3, 9, 27), arrives=True)}
FLOODS: dict[str, tuple[str, Command | None, int]] = {
    "idle": ("Nobody", None, 0),
    "flood-http": ("1,000 callers with small HTTP PUTs", small("http"), 1000),
    "flood-zeromq": ("1,000 ZeroMQ batches of 64 in flight", small("load", "--batch", 64), 1000),
    "flood-scans": ("64 callers with scans and counts", large("scans"), 64),
    "flood-files": ("16 callers with files of 8 MB", large("files"), 16)}


@contextmanager
def started(folder: Path, options: argparse.Namespace, secure: bool) -> Iterator[Nodes]:
    folder.mkdir()
    try:
        with closing(Nodes(folder, THREE_COPIES, NAMES)) as nodes:
            nodes.programs, nodes.options, nodes.keys = options.programs, ["--memory", "1GiB"], KEYS // options.shrink
            if secure:
                nodes.secure()
            nodes.start(*NAMES)
            nodes.wait_healthy()
            yield nodes
    except (AssertionError, distrikv.DistriKVError) as problem:
        raise Failed(str(problem)) from problem
    shutil.rmtree(folder)


def result_of(load: Load) -> Figures:
    """distrikv-bench ends at its first error other than a refusal, and then counts as no successes."""
    try:
        found = load.finish()
    except Failed:
        return {"per_second": 0, "failures": {load.problem: 1}}
    return {"per_second": found["ops"] / found["seconds"], "failures": {}, **found}


def run_load(command: list[str]) -> Figures:
    with Load(command) as load:
        return result_of(load)


def measure_overload(nodes: Nodes, row: Overload, options: argparse.Namespace) -> Figures:
    def rate_of(callers: int, seconds: float) -> float:
        return run_load(row.command(nodes, seconds, callers))["per_second"]

    run(nodes.bench("fill"))
    rates = {callers: rate_of(callers, options.seconds / 6) for callers in row.callers[:1 if options.quick else None]}
    callers = min(count for count, rate in rates.items() if rate >= SATURATED * max(rates.values()))
    if not (before := rate_of(callers, options.seconds / 3)):
        raise Failed("no request succeeded; use more --seconds")
    peak = max(before, *rates.values())
    overload = run_load([*row.command(nodes, 2 * options.seconds, 0), str(OVERLOAD * peak)] if row.arrives
                        else row.command(nodes, options.seconds, OVERLOAD * callers))
    time.sleep(REST_S)
    after = rate_of(callers, options.seconds / 3)
    return {"rates": rates, "callers": callers, "peak": peak, "before": before, "overload": overload, "after": after,
            "relative_to_peak": overload["per_second"] / peak, "relative_to_before": after / before}


def measure_flood(nodes: Nodes, command: Command | None, callers: int, options: argparse.Namespace) -> Figures:
    def operations() -> float:
        return sum(nodes.metric(node, "distrikv_operations_total") for node in NAMES)

    for name, prefix in (("flooder", "key:"), ("light", light_user.PREFIX)):
        run(nodes.command("user", "add", name, f"--write={prefix}", f"--out={nodes.user(name)}", "--timeout=60"))
    for node in NAMES:
        eventually(lambda: nodes.http(node, "GET", "/v1/whoami", credentials=nodes.user("light")).status == 200, "the users are known")
    run(nodes.bench("fill"))
    with light_user.LightUser(nodes, nodes.user("light")) as user:
        if not command:
            return user.measure(options.seconds)
        before = operations()
        with Load(command(nodes, options.seconds + 1, callers // options.shrink)) as flood:
            eventually(lambda: operations() > before + 10 or flood.process.poll() is not None, "the flood begins")
            return user.measure(options.seconds) | {"flood": result_of(flood)}


def measure_turn(nodes: Nodes, send: Callable[[worst_requests.WorstRequests], None], options: argparse.Namespace) -> Figures:
    with worst_requests.WorstRequests(nodes, options.shrink) as requests:
        try:
            send(requests)
        except distrikv.DistriKVError as error:  # as after a failover, which the row then shows
            requests.refusals.add(f"the row ended early: {error}")
        return {"refusals": sorted(requests.refusals)}


def measure_row(name: str, folder: Path, options: argparse.Namespace) -> Figures:
    with started(folder, options, secure=name in FLOODS) as nodes:
        epochs = nodes.epochs()
        if name in OVERLOADS:
            found = measure_overload(nodes, OVERLOADS[name], options)
        elif name in FLOODS:
            found = measure_flood(nodes, *FLOODS[name][1:], options)
        else:
            found = measure_turn(nodes, worst_requests.ROWS[name][1], options)
        return found | {"failovers": sum(old != new for old, new in zip(epochs, nodes.epochs())),
                        "longest_turn_ms": 1000 * max(nodes.metric(node, LONGEST_TURN) for node in NAMES)}


def measure_with_others(name: str, folder: Path, options: argparse.Namespace) -> Figures:
    others = watch_others()
    return measure_row(name, folder, options) | {"others_share": sum(others())}


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    raise_file_limit()
    rows: dict[str, list[Figures]] = {name: [] for name in options.only}
    for label, name in turns(rows, options.rounds):
        began = time.monotonic()
        rows[name].append(undisturbed(partial(measure_with_others, name, run_dir / FOLDER, options)))
        say(f"{label} {name}: measured in {time.monotonic() - began:.0f} s")
    report = {"bench": "shared", "date": time.strftime("%Y-%m-%d"), "rounds": options.rounds, "seconds": options.seconds, "machine": machine(),
              "rows": {name: rounds[0] for name, rounds in rows.items()}, "all_rounds": rows,
              "version": version_of(str(options.programs / "distrikvd"))}
    return report


def conditions_of(report: Figures) -> str:
    return conditions(report, f"distri-kv {report['version']}", (one for rounds in report["all_rounds"].values() for one in rounds))


def tables(rows: dict[str, list[Figures]]) -> list[Lines]:
    """Errors, lost locks and failovers are totals, because a median would hide one."""
    overloads: Lines = [("Overload", "Successes, relative to the peak", "2 s later, relative to before", "Failovers")]
    floods: Lines = [("A light user beside", "p99, HTTP, ms", "p99, ZeroMQ, ms", "Errors", "Lost locks", "Failovers")]
    longest: Lines = [("Requests", "Longest turn, ms of CPU", "Failovers")]
    for name, rounds in rows.items():
        failovers = str(sum(one["failovers"] for one in rounds))
        if name in OVERLOADS:
            ratios = (range_text([round(one[figure], 2) for one in rounds]) for figure in ("relative_to_peak", "relative_to_before"))
            overloads.append((OVERLOADS[name].title, *ratios, failovers))
        elif name in FLOODS:
            floods.append((FLOODS[name][0], *(range_text([one[api]["p99_ms"] for one in rounds]) for api in ("http", "zeromq")),
                           str(sum(len(one["errors"]) for one in rounds)), str(sum(one["lost_locks"] for one in rounds)), failovers))
        else:
            longest.append((worst_requests.ROWS[name][0], range_text([one["longest_turn_ms"] for one in rounds]), failovers))
    return [lines for lines in (overloads, floods, longest) if lines[1:]]


def table(report: Figures) -> str:
    notes = []
    for name, row in ((name, one) for name, rounds in report["all_rounds"].items() for one in rounds):
        if load := row.get("overload") or row.get("flood"):
            failures = "".join(f"; {count} x {failure}" for failure, count in load["failures"].items())
            sent = f" of {number_text(load['sent'] / load['seconds'])} requests/s" if "sent" in load else ""
            notes.append(f"{name}: the load had {number_text(load['per_second'])} successes/s{sent}{failures}")
        notes += [f"{name}: {error}" for error in sorted({*row.get("errors", ()), *row.get("refusals", ())})[:3]]
    return "\n\n".join("\n".join(lines) for lines in (*map(aligned, tables(report["all_rounds"])), [*notes, conditions_of(report)]))


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench shared", arguments, rounds=(1, 1), seconds=(6, 1.5))
    names = [*OVERLOADS, *FLOODS, *worst_requests.ROWS]
    add_only(parser, names, names)
    options = parser.parse_args(arguments)
    options.shrink = QUICK_SHRINK if options.quick else 1
    return conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
