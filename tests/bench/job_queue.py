"""scripts/bench queue: the job queue, compared with BullMQ, with a BLMOVE loop, and with itself on a long queue.

Each system is one process of a program in applications/. For each line of its input, it measures for about that many seconds,
and prints its figures as JSON."""

import argparse
import json
import re
import sys
import time
import urllib.request
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from functools import cached_property, partial
from pathlib import Path

from client_programs import Application, prepare_go, prepare_node, prepare_python
from engine_servers import HOST, VALUE_BYTES, OurCluster, Ours, Redis, Valkey, await_checkpoints, version_of
from idle import undisturbed, watch_others
from page import Part, add_write, conditions, markdown, warning
from replicated_redis import ReplicatedRedis
from rounds import RATE, SPREAD_NOTE, Figures, number_text, ratio, ratio_text, spread_text, summarize, turns
from servers import DIRECT, READY_SECONDS, Failed, Node, http_address, machine
from session import add_only, conduct, is_quick, parser_of, positive, say
from tables import aligned

FOLDER = "queue"
PART = Part("scripts/bench queue --write")
BULLMQ = "6.9.14"
OURS = "distrikv"
WORKERS = (1, 20, 200)
USUAL_WORKERS, MOST_WORKERS = WORKERS[1:]
WORKER_OBJECTS = (1, 4, 20)  # of BullMQ, among which the workers are divided
FINALISTS = 2  # of the forms of BullMQ, after a trial of all
PROCESSES = 4  # that compete
LARGE_BYTES = 100 << 10
JOBS_PER_BATCH = 1000
WARM_UP_ROUNDS = 10  # for the JIT compiler, which needs over 10,000 jobs
IDLE_STRETCH = 7  # of a round. By default it then lasts as long as the takes of 200 waiting workers
GROUPS = {group: [f"{group}-{workers}" for workers in WORKERS] for group in ("rate", "pickup")}
ROWS = [*GROUPS["rate"], *GROUPS["pickup"], "add", "python", "go", "processes", "large", "long", "idle", "copies", "claims"]

Form = Callable[[float], Figures]  # measures for that many seconds


def workers_text(count: int) -> str:
    return f"{count} worker{'s' * (count > 1)}"


def row_of(name: str, title: str, figure: str, ours: Figures, other: Figures | None = None, other_name: str = "") -> Figures:
    compared = {"other": other, "other_name": other_name, "ratio": ratio(ours, other, figure)} if other else {}
    return {"name": name, "title": title, "figure": figure, "ours": ours} | compared


def add_jobs(node: Node, queue: str, count: int, **fields: str) -> None:
    operation = {"op": "add_job", "queue": queue, "value": "j" * VALUE_BYTES, **fields}
    for first in range(0, count, JOBS_PER_BATCH):
        batch = {"atomic": True, "operations": [operation] * min(JOBS_PER_BATCH, count - first)}
        request = urllib.request.Request(f"http://{http_address(node)}/v1/batch", json.dumps(batch).encode(), {"Content-Type": "application/json"})
        with DIRECT.open(request) as reply:
            if b'"error"' in (results := reply.read()):
                raise Failed(f"could not add jobs: {results[:200].decode()}")


@dataclass(frozen=True)
class Setup:
    """Of BullMQ."""
    objects: int = 1
    pipelines: bool = False

    def __str__(self) -> str:
        return "BullMQ" + f", {self.objects} Workers" * (self.objects > 1) + ", auto-pipelining" * self.pipelines


def setups(most_objects: int) -> list[Setup]:
    return [Setup(objects, pipelines) for objects in WORKER_OBJECTS if objects <= most_objects for pipelines in (False, True)]


def form_of(application: Application, work: str, queue: str, workers: int, setup: Setup | None = None, job_bytes: int = VALUE_BYTES) -> Form:
    """Each setup has a queue of its own."""
    words = (f"{queue}-{setup.objects}-{setup.pipelines:d}", workers, job_bytes, setup.objects, int(setup.pipelines)) if setup else (queue, workers, job_bytes, 1, 0)
    return partial(application.ask, work, *words)


@dataclass
class Competition:
    """A Form: several processes drain one queue."""
    processes: Sequence[Application]
    setup: Setup | None = None
    last_rate: float = 1000

    def __call__(self, seconds: float) -> Figures:
        def ask(process: Application, step: str, jobs: int = 0) -> Figures:
            return form_of(process, step, "processes", USUAL_WORKERS, self.setup)(jobs)

        untimed = 2 * USUAL_WORKERS * len(self.processes)
        timed = max(untimed, round(self.last_rate * seconds))
        ask(self.processes[0], "fill", untimed + timed)
        for process in self.processes:
            ask(process, "start")
        ask(self.processes[0], "awaitEmpty")
        ended = [ask(process, "stop") for process in self.processes]
        times = sorted(time_ms for one in ended for time_ms in one["times_ms"])
        if not len(times) == len({job for one in ended for job in one["ids"]}) == untimed + timed:
            raise Failed(f"a job was lost or ran twice: {len(times)} runs of {untimed + timed} jobs")
        self.last_rate = 1000 * timed / (times[-1] - times[untimed - 1])
        return {RATE: self.last_rate, "least_share": min(len(one["ids"]) for one in ended) / len(times)}


def with_claims(nodes: Sequence[Node], form: Form, seconds: float) -> Figures:
    def count(outcome: str) -> float:
        pattern = rf'\ndistrikv_queue_claims_total\{{[^}}]*outcome="{outcome}"[^}}]*\}} (\S+)'
        return sum(float(found) for node in nodes for found in re.findall(pattern, node.ask("/metrics").decode()))

    won, lost = count("won"), count("lost")
    found = form(seconds)
    return found | {"claims_per_job": 1 + (count("lost") - lost) / (count("won") - won)}


@dataclass
class Bench:
    """Each server and application starts with the first row that needs it."""
    options: argparse.Namespace
    folder: Path
    store: type[Redis]
    program: list[str]  # jobs.mjs
    versions: list[str] = field(default_factory=list)  # of what some rows need
    running: ExitStack = field(default_factory=ExitStack)

    def application(self, nodes: Sequence[Node]) -> Application:
        return Application([*self.program, OURS, ",".join(map(http_address, nodes))])

    def bullmq_application(self, peer: Redis) -> Application:
        return Application([*self.program, "bullmq", f"{HOST}:{peer.port}"])

    def python_application(self, form: str, endpoints: str) -> Application:
        command, versions = prepare_python(form, "jobs.py")
        self.versions.append(versions)
        return Application([*command, endpoints, str(USUAL_WORKERS)])

    def warm_up(self, form: Form) -> None:
        for _ in range(WARM_UP_ROUNDS):
            form(self.options.seconds)

    def warmed(self, application: Application) -> Application:
        self.warm_up(form_of(application, "drain", "warm-up", USUAL_WORKERS))
        return application

    @cached_property
    def node(self) -> Ours:
        return self.running.enter_context(Ours(self.folder / "ours", self.options.programs))

    @cached_property
    def peer(self) -> Redis:
        return self.running.enter_context(self.store(self.folder / "peer", self.options.programs))

    @cached_property
    def ours(self) -> Application:
        return self.warmed(self.running.enter_context(self.application([self.node])))

    @cached_property
    def bullmq(self) -> Application:
        return self.warmed(self.running.enter_context(self.bullmq_application(self.peer)))

    def measured(self, form: Form) -> Figures:
        def once() -> Figures:
            others = watch_others()
            return form(self.options.seconds) | {"others_share": sum(others())}

        return undisturbed(once)

    def compare(self, title: str, figure: str, forms: dict[str, Form], rivals: dict[str, Form] | None = None) -> dict[str, Figures]:
        """The forms take turns, after a round that tells each how many jobs it needs. Only the fastest `rivals` of a trial join them."""
        rivals = rivals or {}
        for form in (forms | rivals).values():
            form(self.options.seconds)
        trial = {name: self.measured(form)[RATE] if len(rivals) > FINALISTS else 0 for name, form in rivals.items()}
        forms = forms | {name: rivals[name] for name in sorted(trial, key=trial.__getitem__)[-FINALISTS:]}
        rounds: dict[str, list[Figures]] = {name: [] for name in forms}
        for label, name in turns(forms, self.options.rounds):
            rounds[name].append(self.measured(forms[name]))
            say(f"{label} {title}, {name}: {number_text(rounds[name][-1][figure])}")
        return {name: summarize(each) for name, each in rounds.items()}

    def beside_best(self, row: str, title: str, ours: Form, rivals: dict[str, Form]) -> Figures:
        found = self.compare(row, RATE, {OURS: ours}, rivals)
        best = max(found.keys() - {OURS}, key=lambda name: found[name][RATE])
        return row_of(row, title, RATE, found[OURS], found[best], best)

    def drains(self, row: str, title: str, ours: Application, bullmq: Application, workers: int, job_bytes: int = VALUE_BYTES) -> Figures:
        return self.beside_best(row, title, form_of(ours, "drain", row, workers, None, job_bytes),
                                {str(setup): form_of(bullmq, "drain", row, workers, setup, job_bytes) for setup in setups(workers)})

    def rate(self, workers: int) -> Iterator[Figures]:
        yield self.drains(f"rate-{workers}", f"Jobs/s, {workers_text(workers)}", self.ours, self.bullmq, workers)

    def large(self) -> Iterator[Figures]:
        yield self.drains("large", f"Jobs/s, {USUAL_WORKERS} workers, jobs of {LARGE_BYTES >> 10} KiB", self.ours, self.bullmq, USUAL_WORKERS, LARGE_BYTES)

    def pickup(self, workers: int) -> Iterator[Figures]:
        row = f"pickup-{workers}"
        found = self.compare(row, "p50_ms", {OURS: form_of(self.ours, "pickup", row, workers), "BullMQ": form_of(self.bullmq, "pickup", row, workers)})
        yield row_of(row, f"Time to pick-up, {workers_text(workers)}, ms", "p50_ms", found[OURS], found["BullMQ"], "BullMQ")

    def add(self) -> Iterator[Figures]:
        row = f"add-{USUAL_WORKERS}"
        ours = form_of(self.ours, "add", row, USUAL_WORKERS)
        rivals = {str(setup): form_of(self.bullmq, "add", row, USUAL_WORKERS, setup) for setup in setups(1)}
        for form in ours, *rivals.values():
            form(WARM_UP_ROUNDS * self.options.seconds / 4)
        yield self.beside_best(row, f"Adds/s, {USUAL_WORKERS} callers", ours, rivals)

    def python(self) -> Iterator[Figures]:
        with self.python_application(OURS, self.node.endpoint) as ours, self.python_application("blmove", f"{HOST}:{self.peer.port}") as loop:
            yield self.beside_best("python", f"Jobs/s, {USUAL_WORKERS} workers in Python", ours.ask, {"BLMOVE on redis-py": loop.ask})

    def go(self) -> Iterator[Figures]:
        (self.folder / "go").mkdir()
        command, version = prepare_go(self.folder / "go", "jobs")
        self.versions.append(version)
        with Application([*command, http_address(self.node), str(USUAL_WORKERS)]) as ours:
            yield self.beside_best("go", f"Jobs/s, {USUAL_WORKERS} workers in Go", ours.ask,
                                   {"distri-kv in Node": form_of(self.ours, "drain", "beside-go", USUAL_WORKERS)})

    def processes(self) -> Iterator[Figures]:
        with ExitStack() as running:
            ours = Competition([running.enter_context(self.application([self.node])) for _ in range(PROCESSES)])
            theirs = [running.enter_context(self.bullmq_application(self.peer)) for _ in range(PROCESSES)]
            self.warm_up(ours)
            self.warm_up(Competition(theirs))
            yield self.beside_best("processes", f"Jobs/s, {PROCESSES} processes with {USUAL_WORKERS} workers each", ours,
                                   {str(setup): Competition(theirs, setup) for setup in setups(1)})

    def long_queues(self) -> Iterator[Figures]:
        node, ours = self.node, self.ours
        backlog, delayed = self.options.keys, self.options.keys // 10
        add_jobs(node, "delayed", delayed, delay="1d")
        add_jobs(node, "backlog", backlog)
        if not self.options.quick:
            await_checkpoints([node])
        found = self.compare("long", RATE, {queue: form_of(ours, "drain", queue, USUAL_WORKERS) for queue in ("short", "delayed", "backlog")})
        for queue, title in ("delayed", f"{delayed:,} delayed jobs"), ("backlog", f"a backlog of {backlog:,}"):
            yield row_of(queue, f"Jobs/s, {USUAL_WORKERS} workers, {title}", RATE, found[queue], found["short"], "A short queue")

    def copies(self, cluster: OurCluster) -> Iterator[Figures]:
        peers = ReplicatedRedis(self.store, self.folder / "replicated", self.options.programs)
        with ExitStack() as running:
            for server in peers.servers:
                running.callback(server.stop)
            peers.start()
            peers.await_replicas(READY_SECONDS)
            ours = self.warmed(running.enter_context(self.application(list(cluster.nodes.values()))))
            bullmq = self.warmed(running.enter_context(self.bullmq_application(peers.primary)))
            row = self.drains("copies", f"Three nodes: jobs/s, {USUAL_WORKERS} workers", ours, bullmq, USUAL_WORKERS)
        yield row | {"other_name": f"{row['other_name']}, two replicas that it does not wait for"}

    def claims(self, cluster: OurCluster) -> Iterator[Figures]:
        nodes = list(cluster.nodes.values())
        loads = {f"{workers} {state} workers": (work, f"claims-{state}-{workers}", workers) for work, state, workers in
                 (("drain", "busy", USUAL_WORKERS), ("drain", "busy", MOST_WORKERS), ("pickup", "waiting", USUAL_WORKERS))}
        with self.application(nodes) as ours:
            forms: dict[str, Form] = {title: partial(with_claims, nodes, form_of(ours, *load)) for title, load in loads.items()}
            found = self.compare("claims per job", "claims_per_job", forms)
        for title, (_, queue, _) in loads.items():
            yield row_of(queue, f"Three nodes: claims per job, {title}", "claims_per_job", found[title])

    def idle(self, cluster: OurCluster) -> Iterator[Figures]:
        def measured() -> Figures:
            others, began, cpu = watch_others(), time.monotonic(), cluster.cpu_seconds()
            time.sleep(IDLE_STRETCH * self.options.seconds)
            return {"cpu_percent": 100 * (cluster.cpu_seconds() - cpu) / (time.monotonic() - began), "others_share": sum(others())}

        without = summarize([undisturbed(measured) for _ in range(self.options.rounds)])
        with self.application(list(cluster.nodes.values())) as ours:
            wait = form_of(ours, "idle", "idle", MOST_WORKERS)
            wait(self.options.seconds)
            waiting = summarize([undisturbed(measured) for _ in range(self.options.rounds)])
            wait(0)  # fails if a worker has
        yield row_of("idle", f"Three nodes: CPU with {MOST_WORKERS} idle workers, % of a core", "cpu_percent", waiting, without, "No workers")

    def on_one_node(self) -> Iterator[Figures]:
        every = {f"{rows.__name__}-{workers}": partial(rows, workers) for rows in (self.rate, self.pickup) for workers in WORKERS}
        every |= {rows.__name__: partial(rows) for rows in (self.add, self.python, self.go, self.processes, self.large)}
        with self.running:
            for name, rows in (every | {"long": partial(self.long_queues)}).items():
                yield from rows() if name in self.options.only else ()

    def on_three_nodes(self) -> Iterator[Figures]:
        """The idle row comes first, because the others leave work for a checkpoint."""
        if chosen := [rows for rows in (self.idle, self.copies, self.claims) if rows.__name__ in self.options.only]:
            with OurCluster(self.folder / "cluster", self.options.programs) as cluster:
                for rows in chosen:
                    yield from rows(cluster)


def measure(options: argparse.Namespace, folder: Path) -> Figures:
    PART.check(options.write)
    store = Valkey if Valkey.is_installed() else Redis
    (folder / "node").mkdir(parents=True)
    program, versions = prepare_node(folder / "node", "jobs", f"bullmq@{BULLMQ}")
    versions = f"distri-kv {version_of(str(options.programs / 'distrikvd'))}, {store.__name__} {version_of(store.name)}, BullMQ {BULLMQ}, {versions}"
    bench = Bench(options, folder, store, program)
    rows = [*bench.on_one_node(), *bench.on_three_nodes()]
    versions = ", ".join(dict.fromkeys([versions, *bench.versions]))
    report = {"bench": "queue", "date": time.strftime("%Y-%m-%d"), "rounds": options.rounds, "seconds": options.seconds,
              "machine": machine(), "versions": versions, "rows": rows}
    if options.write:
        PART.write(options.write, markdown(lines(report)), conditions(report, versions, (row["ours"] for row in report["rows"])))
    return report


def lines(report: Figures) -> list[tuple[str, ...]]:
    def compared(row: Figures) -> tuple[str, str]:
        return (f"{row['other_name']}: {spread_text(row['other'], row['figure'])}", ratio_text(row["ratio"])) if "other" in row else ("", "")

    return [("", "distri-kv", "Compared with", "Ratio of the medians"),
            *((row["title"], spread_text(row["ours"], row["figure"]), *compared(row)) for row in report["rows"])]


def table(report: Figures) -> str:
    return "\n".join([*aligned(lines(report)), "", SPREAD_NOTE, "For times, claims and CPU, lower is better.", report["versions"],
                      *warning(row["ours"] for row in report["rows"])])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench queue", arguments, rounds=(3, 1), seconds=(0.7, 0.05))
    parser.add_argument("--keys", type=positive(int), default=5000 if is_quick(arguments) else 1_000_000, help="jobs in the backlog")
    add_only(parser, [*GROUPS, *ROWS], ROWS)
    add_write(parser)
    options = parser.parse_args(arguments)
    options.only = [row for name in options.only for row in GROUPS.get(name, [name])]
    return conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir / FOLDER), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
