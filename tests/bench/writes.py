"""scripts/bench writes: what a change to group commit gains and loses, relative to a baseline.

Three clusters take turns in short measurements: this build, the baseline, and the baseline again as a control, whose ratio
shows the noise. Each round has new clusters, because equal ones differ by several percent. Their order rotates,
because the first can be slower. So use a multiple of three rounds."""

import argparse
import http.client
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import slow_sync
from cluster import Cluster, three_copies
from engine_servers import HTTP, SESSIONS, ZEROMQ, Ours, Work, our_commands
from idle import undisturbed
from nodes import reserve_network
from rounds import Figures, number_text, turns
from servers import Failed, Load, Node, machine, measure_command, run
from session import add_baseline, add_only, conduct, parser_of, say
from tables import aligned

FOLDER = "writes"
CURRENT, BASELINE, CONTROL = "this build", "baseline", "control"
KEYS = 20_000
TURNS = 2  # of each cluster, in a round
WRITES_PER_SECOND = 5_000


@dataclass(frozen=True)
class Store:
    """Running servers, and their nodes with the first shard's primary first."""

    servers: Ours | Cluster
    nodes: list[Node]


@dataclass(frozen=True)
class Layout:
    title: str
    nodes: int
    shards: int
    loads: tuple[str, ...]
    is_slow: bool = False
    threads: int = 1


def rate(store: Store, seconds: float, clients: int = 32, operation: str = "set", api: str = HTTP, batch: int = 1) -> float:
    command = our_commands(store.nodes[0], Work(operation, clients, batch, KEYS), seconds)[api]
    return float(measure_command(store.servers, command)["ops_per_second"])


def p99_ms(store: Store, seconds: float) -> float:
    with Load(store.nodes[0].bench("http", "--keys", KEYS, "--callers", 32, "--rate", WRITES_PER_SECOND)) as load:
        time.sleep(2 * seconds)
        return float(load.finish()["p99_ms"])


def session_after(connection: http.client.HTTPConnection, method: str, query: str, session: str) -> str:
    connection.request(method, f"/v1/kv/session?{query}", headers={"X-Session": session})
    response = connection.getresponse()
    response.read()
    if response.status not in (200, 201):
        raise Failed(f"a {method} in a session got the status {response.status}")
    return response.headers["X-Session"]


def replica_read_ms(store: Store, seconds: float) -> float:
    """The median time to read one's own write at a replica. Requires one shard."""
    times = []
    primary, replica = (http.client.HTTPConnection(node.host, node.ports["http"], timeout=10) for node in store.nodes[:2])
    with closing(primary), closing(replica):
        end = time.monotonic() + seconds
        while not times or time.monotonic() < end:
            session = session_after(primary, "PUT", "forward=true", "new")
            begin = time.monotonic()
            session_after(replica, "GET", "read=replica&forward=false", session)
            times.append(time.monotonic() - begin)
    return 1e3 * statistics.median(times)


def idle_cpu_percent(store: Store, seconds: float) -> float:
    before = store.servers.cpu_seconds()
    time.sleep(2 * seconds)
    return 100 * (store.servers.cpu_seconds() - before) / (2 * seconds)


LOADS: dict[str, tuple[str, Callable[[Store, float], float]]] = {
    "idle": ("idle, percent of a core", idle_cpu_percent),
    "replica": ("a session's read at a replica, ms", replica_read_ms),
    "p99": (f"p99 at {WRITES_PER_SECOND:,} writes/s, ms", p99_ms),
    "1": ("1 client, writes/s", partial(rate, clients=1)),
    "8": ("8 clients, writes/s", partial(rate, clients=8)),
    "32": ("32 clients, writes/s", rate),
    "256": ("256 clients, writes/s", partial(rate, clients=256)),
    "sessions": ("sessions, operations/s", partial(rate, operation=SESSIONS)),
    "zeromq": ("32 ZeroMQ callers, writes/s", partial(rate, api=ZEROMQ)),
}
USUAL = ("p99", "1", "8", "32", "256", "sessions")
LAYOUTS = {
    "slow": Layout("3 nodes, 3 shards, slow syncs", 3, 3, (*USUAL, "zeromq"), is_slow=True),
    "slow-solo": Layout("1 node, slow syncs", 1, 1, USUAL, is_slow=True),
    "slow-twelve": Layout("3 nodes, 12 shards, slow syncs", 3, 12, ("32",), is_slow=True),
    "slow-threads": Layout("3 nodes, 6 shards, 2 threads, slow syncs", 3, 6, ("32",), is_slow=True, threads=2),
    "slow-solo-four": Layout("1 node, 4 shards, slow syncs", 1, 4, ("32", "sessions"), is_slow=True),
    "fast": Layout("3 nodes, 3 shards", 3, 3, ("idle", *USUAL, "zeromq")),
    "fast-solo": Layout("1 node", 1, 1, USUAL),
    "fast-one": Layout("3 nodes, 1 shard", 3, 1, ("replica", "32")),
    "fast-twelve": Layout("3 nodes, 12 shards", 3, 12, ("32",)),
    "fast-threads": Layout("3 nodes, 6 shards, 2 threads", 3, 6, ("32",), threads=2),
}


@contextmanager
def started(layout: Layout, folder: Path, build: Path, programs: Path, slow_library: Path | None) -> Iterator[Store]:
    """The nodes are those of `build`, and the load program is that of `programs`."""
    network, reservation = reserve_network()
    servers: Ours | Cluster
    if layout.nodes == 1:
        servers = Ours(folder, build, layout.shards, layout.threads)
        nodes: list[Node] = [servers]
    else:
        servers = Cluster(folder, build, three_copies(layout.shards), network=network.removesuffix("."),
                          options=("--threads", str(layout.threads)))
        nodes = list(servers.nodes.values())
    for node in nodes:
        node.environment = {"DISTRIKVD_IDLE_AFTER": "0"}  # an idle cluster's checkpoint would disturb another's turn
        if slow_library:
            slow_sync.preload(slow_library, node)
    with reservation, servers:
        nodes[0].programs = programs
        run(nodes[0].bench("fill", "--keys", KEYS, "--text", "--sessions"))
        yield Store(servers, nodes)
        if slow_library:
            slow_sync.require_syncs(nodes, [0] * len(nodes), len(nodes))


def measure_layout(name: str, options: argparse.Namespace, run_dir: Path, slow_library: Path | None) -> list[Figures]:
    layout = LAYOUTS[name]
    builds = {CURRENT: options.programs, BASELINE: options.baseline, CONTROL: options.baseline}
    found: dict[str, dict[str, list[float]]] = {load: {build: [] for build in builds} for load in layout.loads}
    for number in range(1, options.rounds + 1):
        say(f"[round {number} of {options.rounds}] {layout.title}")
        order = [*builds, *builds][number % len(builds):][:len(builds)]
        with ExitStack() as stack:
            stores = {build: stack.enter_context(started(layout, run_dir / FOLDER / name / build, builds[build], options.programs, slow_library))
                      for build in order}
            for load in layout.loads:
                for _, build in turns(order, TURNS):
                    found[load][build].append(undisturbed(partial(LOADS[load][1], stores[build], options.seconds)))
    rows = []
    for load, each in found.items():
        medians = {build: statistics.median(values) for build, values in each.items()}
        rows.append({"layout": name, "load": load, "turns": each, "medians": medians,
                     "ratios": {build: medians[build] / medians[BASELINE] for build in (CURRENT, CONTROL)}})
    return rows


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    library = slow_sync.build(run_dir) if any(LAYOUTS[name].is_slow for name in options.only) else None
    rows = [row for name in options.only for row in measure_layout(name, options, run_dir, library if LAYOUTS[name].is_slow else None)]
    return {"bench": "writes", "rounds": options.rounds, "seconds": options.seconds, "machine": machine(), "rows": rows}


def table(report: Figures) -> str:
    lines: list[tuple[str, ...]] = [("", BASELINE, f"{CURRENT} / {BASELINE}", f"{CONTROL} / {BASELINE}")]
    for row in report["rows"]:
        lines.append((f"{LAYOUTS[row['layout']].title}: {LOADS[row['load']][0]}", number_text(row["medians"][BASELINE]),
                      *(f"{ratio:.2f}" for ratio in row["ratios"].values())))
    return "\n".join([*aligned(lines), "", f"Ratios of medians. A slow sync takes {slow_sync.DELAY_MS} ms longer; that delay is emulated."])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench writes", arguments, rounds=(3, 1), seconds=(0.4, 0.05))
    add_only(parser, list(LAYOUTS), list(LAYOUTS))
    add_baseline(parser)
    options = parser.parse_args(arguments)
    if not options.baseline:
        parser.error("it needs --baseline")
    return conduct(options, (FOLDER, slow_sync.FOLDER), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
