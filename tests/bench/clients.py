"""scripts/bench clients: the rate of each library's calls and their cost, compared with a Redis client."""

import argparse
import sys
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from itertools import groupby
from pathlib import Path

from client_loads import WEB, Calls, Store
from client_plan import LIBRARIES, NO_STREAM, ONE_NODE, OURS, RELEASED, STREAM, WORDS, Row, Setup, plan
from client_programs import CPU, Application, Prepared, prepare_calls
from client_report import NODE_CPU, paragraphs, result_of, table
from client_servers import Target, Targets, distrikv
from engine_servers import version_of
from idle import undisturbed
from page import Part, add_write
from rounds import RATE, Figures, number_text, summarize, turns
from servers import Failed, machine, raise_file_limit
from session import add_only, conduct, parser_of, say

FOLDER = "clients"
PART = Part("scripts/bench clients --write")
WEB_WARM_UP = 4  # times as long as for other calls, since Express has much more code to compile
HOPELESS = 1.5  # a peer's form runs no rounds if it warms up this much worse than the best, in both rate and CPU time

Key = Setup | str  # of a form: our setup, or the name of the peer's


@dataclass(frozen=True)
class Form:
    """One process, and what it calls."""
    application: Application
    target: Target

    def measure(self, calls: Calls, seconds: float) -> Figures:
        before = [server.cpu_seconds() for server in self.target.servers]
        found = self.application.measure(calls, seconds)
        busiest = max(server.cpu_seconds() - then for server, then in zip(self.target.servers, before, strict=True))
        return found | {NODE_CPU: 1e6 * busiest / found["calls"]}


def contenders(trials: dict[str, Figures]) -> list[str]:
    return [form for form, own in trials.items()
            if all(own[RATE] * HOPELESS > other[RATE] for other in trials.values())
            or all(own[CPU] < other[CPU] * HOPELESS for other in trials.values())]


class LibraryBench:
    """The rows of one library. Its applications start with the first row that needs them, and end with `running`."""

    def __init__(self, name: str, options: argparse.Namespace, targets: Targets, prepared: dict[tuple[str, bool], Prepared], running: ExitStack):
        self.name, self.library, self.options = name, LIBRARIES[name], options
        self.targets, self.prepared, self.running = targets, prepared, running
        self.started: dict[Key, Form] = {}

    def stop_applications(self) -> None:
        self.running.close()
        self.started.clear()

    def form(self, key: Key, target: Target, argument: str, is_released: bool = False) -> Form:
        if key not in self.started:
            command, _ = self.prepared[self.name, is_released]
            addresses = target.urls if self.library.uses_http and target.urls else target.endpoints
            words = ["env", *map("=".join, target.environment.items()), *command, argument, addresses]
            self.started[key] = Form(self.running.enter_context(Application(words)), target)
        return self.started[key]

    def our_form(self, setup: Setup) -> Form:
        argument = f"{OURS} without the stream" if setup.client == NO_STREAM else OURS
        return self.form(setup, self.targets.ours(setup.layout), argument, setup.client == RELEASED)

    def peer_forms(self, row: Row) -> dict[str, Form]:
        """Replicas make no difference to reads, so all layouts share those measurements."""
        waits = row.setup.layout != ONE_NODE and row.calls.writes()
        return {name: self.form(name, self.targets.peer(waits), name) for name in self.library.peer_forms(row.calls, waits)
                if not name.endswith("WAITAOF") or self.targets.has_waitaof()}

    def results(self, calls: Calls, rows: Sequence[Row]) -> Iterator[Figures]:
        peers = {row: self.peer_forms(row) for row in rows}
        found = self.compare(calls, {row.setup: self.our_form(row.setup) for row in rows}, list(peers.values()))
        say("; ".join([f"{self.library.title}: {calls}", *(f"{key}: {number_text(one[RATE])}/s" for key, one in found.items())]))
        for row in rows:
            yield result_of(row, found[row.setup], {name: found[name] for name in peers[row] if name in found},
                            found.get(Setup(row.setup.layout, RELEASED)))

    def compare(self, calls: Calls, ours: dict[Setup, Form], peers: list[dict[str, Form]]) -> dict[Key, Figures]:
        """Returns the summary of each form that has run the rounds, after checking what all have written."""
        forms: dict[Key, Form] = {**ours, **{name: form for rivals in peers for name, form in rivals.items()}}
        made: Counter[Store] = Counter()

        def once(key: Key, seconds: float) -> Figures:
            found = forms[key].measure(calls, seconds)
            made[forms[key].target.store] += found["calls"]
            return found

        for store in {form.target.store for form in forms.values()}:
            calls.prepare(store)
        warm_up_rounds = self.library.warm_up_rounds * (WEB_WARM_UP if calls.work == WEB else 1)
        trials = {key: once(key, warm_up_rounds * self.options.seconds) for key in forms}
        finalists = [name for rivals in peers for name in contenders({name: trials[name] for name in rivals})]
        rounds: dict[Key, list[Figures]] = {key: [] for key in (*ours, *finalists)}
        for _, key in turns(rounds, self.options.rounds):
            rounds[key].append(undisturbed(partial(once, key, self.options.seconds)))
        for store, count in made.items():
            calls.check(store, count)
        return {key: summarize(each) for key, each in rounds.items()}


def prepare(rows: Sequence[Row], folder: Path, programs: Path) -> dict[tuple[str, bool], Prepared]:
    """By the library, and whether it is the released one. The peer runs in the application of this checkout."""
    wanted = dict.fromkeys((row.library, client == RELEASED) for row in rows for client in (STREAM, row.setup.client))
    return {(library, is_released): prepare_calls(library, folder / f"{library}-{is_released:d}", programs, RELEASED if is_released else None)
            for library, is_released in wanted}


def measure_rows(bench: LibraryBench, rows: Iterator[Row], failures: list[str]) -> Iterator[Figures]:
    for calls, same_calls in groupby(rows, key=lambda row: row.calls):
        try:
            yield from bench.results(calls, list(same_calls))
        except (Failed, distrikv.DistriKVError) as problem:  # the other rows are still worth having
            failures.append(f"error: {bench.library.title}: {calls}: {problem}")
            say(failures[-1])
            bench.stop_applications()


def measure(options: argparse.Namespace, folder: Path, failures: list[str]) -> Figures:
    PART.check(options.write)
    raise_file_limit()
    if not (rows := plan(options.only)):
        raise Failed("--only selects no row: tests/bench/README.md says which combinations exist")
    prepared = prepare(rows, folder, options.programs)
    results: list[Figures] = []
    with ExitStack() as servers:
        targets = Targets(folder, options.programs, servers)
        for layout in dict.fromkeys(row.setup.layout for row in rows):  # so that no cluster forms just before a round
            targets.ours(layout)
        for library, same_library in groupby(rows, key=lambda row: row.library):
            with ExitStack() as applications:
                results += measure_rows(LibraryBench(library, options, targets, prepared, applications), same_library, failures)
    if not results:
        raise Failed("every row failed")
    versions = [f"distri-kv {version_of(str(options.programs / 'distrikvd'))}", f"{targets.peer_type.__name__} {version_of(targets.peer_type.name)}",
                *dict.fromkeys(versions for _, versions in prepared.values() if versions)]
    report = {"bench": "clients", "date": time.strftime("%Y-%m-%d"), "rounds": options.rounds, "seconds": options.seconds,
              "machine": machine(), "versions": versions, "rows": results, "failures": failures}
    if options.write and not failures:
        PART.write(options.write, *paragraphs(report))
    return report


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench clients", arguments, rounds=(5, 1), seconds=(0.5, 0.02))
    add_only(parser, WORDS, [], action="append")
    add_write(parser)
    options = parser.parse_args(arguments)
    failures: list[str] = []
    return conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir / FOLDER, failures), table) or int(bool(failures))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
