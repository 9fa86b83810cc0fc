"""scripts/bench clients: the rate of each library's calls and their cost for the application, compared with a Redis client.

Each form is one process of a program in applications/, with the arguments FORM HOST:PORT,... A line of its input is a round:
WORK CALLERS PREFIX KEYS VALUE_BYTES SECONDS. The keys are the prefix and a number from 1000, and a value is its key padded with "v".
Caller c calls at least once, on the keys c, c + CALLERS and so on. The program then prints calls, seconds and cpu_seconds as JSON.
"""

import argparse
import json
import shutil
import sys
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

import redis
from client_loads import CALLERS, SIZES, WORKS, Calls, Store, chosen, matrix
from engine_servers import HOST, OurCluster, Ours, Redis, Valkey, version_of
from idle import undisturbed, watch_others
from page import Part, add_write, conditions, markdown, warning
from rounds import RATE, Figures, number_text, ratio, summarize, turns
from servers import Failed, Load, Node, machine, raise_file_limit, run
from session import add_only, conduct, parser_of, say
from tables import aligned

GATEWAY = Path(__file__).resolve().parents[2] / "gateway"
sys.path.insert(0, str(GATEWAY / "python"))
import distrikv  # noqa: E402

APPLICATIONS = Path(__file__).resolve().with_name("applications")
FOLDER = "clients"
PART = Part("scripts/bench clients --write")
IOREDIS = "6.2.0"
REDIGO = Path("/usr/share/gocode/src/github.com/gomodule/redigo/redis")
OURS, PIPELINING, CPU = "distrikv", " with pipelining", "cpu_us"
LAYOUTS = {"one-node": "One node", "three-nodes": "Three nodes"}
USUAL_CALLERS = CALLERS[1]
WORST_GAPS = 12


@dataclass(frozen=True)
class Library:
    title: str
    port: str  # of the nodes
    peers: tuple[str, ...] = ()
    compiling_rounds: int = 0  # before each kind of call, for a JIT compiler

    def peers_for(self, calls: Calls) -> list[str]:
        """Redis has no ordered scan. A lone caller has nothing to pipeline, and WATCH cannot share a connection."""
        can_pipeline = calls.callers > 1 and calls.work != "transaction"
        return [form for form in self.peers if calls.work != "scan" and (can_pipeline or PIPELINING not in form)]


LIBRARIES = {
    "node": Library("Node", "http", ("ioredis", f"ioredis{PIPELINING}"), compiling_rounds=6),
    "go": Library("Go", "http", ("redigo", f"redigo{PIPELINING}")),
    "python": Library("Python", "rpc", ("redis-py",)),
    "asyncio": Library("asyncio", "rpc", ("redis-py",)),
    "cpp": Library("C++", "rpc"),
}


class Application(Load):
    """Stays up through all rounds, so that its connections and compiled code are warm."""

    def ask(self, *words: object) -> Figures:
        try:
            print(*words, file=self.process.stdin, flush=True)
            return json.loads(self.process.stdout.readline())
        except (BrokenPipeError, ValueError):
            self.process.kill()
            raise Failed(f"{' '.join(self.command)} failed: {self.process.stderr.read().strip()}") from None

    def measure(self, calls: Calls, seconds: float) -> Figures:
        others = watch_others()
        found = self.ask(*calls.words(), seconds)
        return {"calls": found["calls"], RATE: found["calls"] / found["seconds"], CPU: 1e6 * found["cpu_seconds"] / found["calls"],
                "others_share": sum(others())}


def prepare_python(name: str, program: str = "calls.py") -> tuple[list[str], str]:
    if not redis.utils.HIREDIS_AVAILABLE:
        raise Failed("hiredis is missing: run scripts/install-dependencies --bench")
    return (["env", f"PYTHONPATH={GATEWAY / 'python'}", sys.executable, "-B", str(APPLICATIONS / program), name],
            f"Python {version_of(sys.executable)}, redis-py {redis.__version__} with hiredis")


def prepare_node(folder: Path, program: str = "calls.mjs", *packages: str) -> tuple[list[str], str]:
    run([str(GATEWAY.parent / "scripts/package"), "--npm", "--out", str(folder)])
    run(["npm", "install", "--prefix", str(folder), "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline",
         f"ioredis@{IOREDIS}", *packages, *map(str, folder.glob("*.tgz"))])
    return ["node", shutil.copy(APPLICATIONS / program, folder)], f"Node {version_of('node')}, ioredis {IOREDIS}"


def prepare_go(folder: Path, program: str = "calls") -> tuple[list[str], str]:
    shutil.copy(APPLICATIONS / f"{program}.go", folder)
    (folder / "go.mod").write_text(f'module {program}\ngo 1.19\nrequire distrikv v0.0.0\nreplace distrikv => "{GATEWAY}/go"\n')
    run(["env", f"--chdir={folder}", "go", "build", "-buildvcs=false"])
    return [str(folder / program)], f"Go {run(['go', 'env', 'GOVERSION']).strip().removeprefix('go')}"


def prepare(name: str, folder: Path, programs: Path) -> tuple[list[str], str]:
    """Returns the command of a library's application, and the versions that it uses."""
    folder.mkdir(parents=True)
    if name == "cpp":
        if not (programs / "distrikv-calls").is_file():
            raise Failed(f"there is no distrikv-calls in {programs}: run scripts/build --target distrikv-calls")
        return [str(programs / "distrikv-calls")], ""
    if name == "go":
        if not REDIGO.is_dir():
            raise Failed("redigo is missing: run scripts/install-dependencies --bench")
        shutil.copytree(REDIGO, folder / "redigo")  # Debian's is not a complete module
        return prepare_go(folder)
    return prepare_node(folder) if name == "node" else prepare_python(name)


def open_store(nodes: Sequence[Node], running: ExitStack) -> Store:
    client = running.enter_context(distrikv.Client(nodes[0].endpoint, timeout=60))
    return Store(client.put_many, client.get_many)


class Bench:
    """The servers. They run side by side, so that all forms of a row can take turns."""

    def __init__(self, options: argparse.Namespace, folder: Path, running: ExitStack, failures: list[str]):
        self.options, self.failures = options, failures
        self.layouts: dict[str, Sequence[Node]] = {}
        for layout in chosen(list(LAYOUTS), options.only):
            if layout == "one-node":
                self.layouts[layout] = [running.enter_context(Ours(folder / layout, options.programs))]
            else:
                self.layouts[layout] = list(running.enter_context(OurCluster(folder / layout, options.programs)).nodes.values())
        self.stores = {layout: open_store(nodes, running) for layout, nodes in self.layouts.items()}
        self.peer = running.enter_context((Valkey if Valkey.is_installed() else Redis)(folder / "peer", options.programs))
        client = running.enter_context(redis.Redis(HOST, self.peer.port))
        self.peer_store = Store(client.mset, client.mget)

    def rows(self, name: str, command: list[str], loads: list[Calls]) -> Iterator[Figures]:
        library = LIBRARIES[name]
        arguments = {layout: (OURS, ",".join(f"{node.host}:{node.ports[library.port]}" for node in nodes))
                     for layout, nodes in self.layouts.items()} | {form: (form, f"{HOST}:{self.peer.port}") for form in library.peers}
        applications: dict[str, Application] = {}
        compiled: set[str] = set()
        with ExitStack() as running:
            for calls in loads:
                if not applications:
                    applications = {form: running.enter_context(Application([*command, *words])) for form, words in arguments.items()}
                try:
                    if library.compiling_rounds and calls.work not in compiled:
                        compiled.add(calls.work)
                        self.compare(replace(calls, callers=USUAL_CALLERS), library, applications, library.compiling_rounds, rounds=0)
                    rounds = self.compare(calls, library, applications, 1, self.options.rounds)
                except (Failed, distrikv.DistriKVError) as problem:  # the other rows are still worth having
                    self.failures.append(f"error: {library.title}: {calls}: {problem}")
                    say(self.failures[-1])
                    running.close()
                    applications, compiled = {}, set()
                    continue
                row = row_of(name, calls, {form: summarize(each) for form, each in rounds.items()})
                say("; ".join([row["title"], *(f"{form}: {number_text(found[RATE])}/s, {number_text(found[CPU])} µs of CPU"
                                               for form, found in row["forms"].items())]))
                yield row

    def compare(self, calls: Calls, library: Library, applications: dict[str, Application], warm_up_rounds: int,
                rounds: int) -> dict[str, list[Figures]]:
        """Returns the rounds of each form, after checking what they have written."""
        stores = self.stores | dict.fromkeys(library.peers_for(calls), self.peer_store)
        made: Counter[Store] = Counter()

        def once(form: str, seconds: float) -> Figures:
            found = applications[form].measure(calls, seconds)
            made[stores[form]] += found["calls"]
            return found

        for store in set(stores.values()):
            calls.prepare(store)
        for form in stores:
            once(form, warm_up_rounds * self.options.seconds)
        found: dict[str, list[Figures]] = {form: [] for form in stores}
        for _, form in turns(stores, rounds):
            found[form].append(undisturbed(partial(once, form, self.options.seconds)))
        for store, count in made.items():
            calls.check(store, count)
        return found


def row_of(library: str, calls: Calls, forms: dict[str, Figures]) -> Figures:
    """Each figure is compared with the peer's form that is best at it."""
    peers = [form for form in forms if form not in LAYOUTS]
    best = {figure: pick(peers, key=lambda form: forms[form][figure]) for figure, pick in ((RATE, max), (CPU, min)) if peers}
    ratios = {layout: {figure: ratio(forms[layout], forms[form], figure) for figure, form in best.items()} for layout in forms if layout in LAYOUTS}
    return {"library": library, **vars(calls), "title": f"{LIBRARIES[library].title}: {calls}", "forms": forms, "best": best, "ratios": ratios}


def summaries(rows: list[Figures]) -> Iterator[Figures]:
    return (summary for row in rows for summary in row["forms"].values())


def is_published(row: Figures) -> bool:
    return row["size"] == "small" and (row["callers"] == USUAL_CALLERS or (row["callers"] == 1 and row["work"] in ("get", "put")))


def measure(options: argparse.Namespace, folder: Path, failures: list[str]) -> Figures:
    PART.check(options.write)
    raise_file_limit()
    # Large values come last, because they leave work for checkpoints and rewrites.
    if not (sizes := [loads for size in chosen(list(SIZES), options.only) if (loads := matrix(size, options.only))]):
        raise Failed("--only selects no row: large values are measured for get and put, and for batch and scan with up to 20 callers")
    prepared = {name: prepare(name, folder / name, options.programs) for name in chosen(list(LIBRARIES), options.only)}
    with ExitStack() as running:
        bench = Bench(options, folder, running, failures)
        rows = [row for loads in sizes for name, (command, _) in prepared.items() for row in bench.rows(name, command, loads)]
    if not rows:
        raise Failed("every row failed")
    versions = [f"distri-kv {version_of(str(options.programs / 'distrikvd'))}", f"{type(bench.peer).__name__} {version_of(bench.peer.name)}",
                *dict.fromkeys(versions for _, versions in prepared.values() if versions)]
    report = {"bench": "clients", "date": time.strftime("%Y-%m-%d"), "rounds": options.rounds, "seconds": options.seconds,
              "machine": machine(), "versions": versions, "rows": rows, "failures": failures}
    if options.write and not failures:
        published = list(filter(is_published, rows)) or rows
        PART.write(options.write, markdown(lines(published)), conditions(report, ", ".join(versions), summaries(published)))
    return report


def cell(row: Figures, layout: str, figure: str) -> str:
    return number_text(row["forms"][layout][figure]) + (f" ({row['ratios'][layout][figure]['median']:.2f})" if row["best"] else "")


def lines(rows: list[Figures]) -> list[tuple[str, ...]]:
    layouts = list(rows[0]["ratios"])
    return [("", *(heading for layout in layouts for heading in (f"{LAYOUTS[layout]}: calls/s", "CPU, µs")), "Fastest peer"),
            *((row["title"], *(cell(row, layout, figure) for layout in layouts for figure in (RATE, CPU)), row["best"].get(RATE, ""))
              for row in rows)]


def gaps(rows: list[Figures]) -> list[tuple[str, ...]]:
    """In the first layout that was measured, since the peer has one server."""
    layout, compared = next(iter(rows[0]["ratios"])), [row for row in rows if row["best"]]
    found: list[tuple[str, ...]] = []
    for figure, title in ((CPU, "The highest CPU times"), (RATE, "The lowest rates")) if compared else ():
        worst = sorted(compared, key=lambda row: row["ratios"][layout][figure]["median"], reverse=figure == CPU)
        found += [(f"{title} relative to the peer, on {LAYOUTS[layout].lower()}:",), *lines(worst[:WORST_GAPS])[1:]]
    return found


def table(report: Figures) -> str:
    rows = report["rows"]
    return "\n".join(["Medians over the rounds. In parentheses: relative to the best form of the peer, which always has one server.",
                      ", ".join(report["versions"]), *warning(summaries(rows)), "", *aligned([*lines(rows), *gaps(rows)]),
                      *report["failures"]])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench clients", arguments, rounds=(3, 1), seconds=(0.13, 0.02))
    add_only(parser, [*LIBRARIES, *WORKS, *map(str, CALLERS), *SIZES, *LAYOUTS], [])
    add_write(parser)
    options = parser.parse_args(arguments)
    failures: list[str] = []
    return conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir / FOLDER, failures), table) or int(bool(failures))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
