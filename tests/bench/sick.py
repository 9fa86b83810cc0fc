"""scripts/bench sick: what one sick machine of three costs a writer, compared with three etcd members.

Each measurement starts a new cluster, in network and mount namespaces of its own. gateway/docs/benchmarks.md has the method."""

import argparse
import base64
import itertools
import shutil
import sys
import threading
import time
import unittest
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[2] / folder) for folder in ("tests/system", "gateway/python")]

import healing
import sickness
from chart_machines import NODES, ChartMachines, key_of_each
from engine_servers import Etcd, version_of
from named_machines import isolate
from nodes import NO_ANSWER, connect, eventually, request
from idle import undisturbed
from rounds import SPREAD_NOTE, Figures, spread_text, summarize, turns
from servers import Failed, Load, machine
from session import add_only, conduct, is_quick, parser_of, positive, say
from tables import aligned

FOLDER, CALM = "sick", "calm"
HEALTHY_SYNC_S = 0.001
STALL_S = 0.1
FLAP_S = 1.5  # frozen for this long, then running for this long
VALUE = b"v" * 100
RELATIVE, STALLED, LONGEST = "relative_writes", "stalled_percent", "longest_stall_seconds"
SERVED = "served_after_seconds"
COLD_VALUE = b"v" * 100_000  # on pages of its own, which nothing else loads
FIGURES = {RELATIVE: "writes, relative to healthy", STALLED: "time stalled, %", LONGEST: "longest stall, s",
           SERVED: "cold reads are served after, s"}
Request = tuple[str, str, bytes]


class Ours(ChartMachines):
    port = 8080

    def elect(self) -> str:
        """Starts the cluster, and returns the node that leads everything."""
        self.form()
        self.lead_all(NODES[0])
        return NODES[0]

    def writes(self, value: bytes = VALUE) -> list[Request]:
        return [("PUT", f"/v1/kv/{key}", value) for key in key_of_each(self.shards(NODES[0]), "key-")]

    def reads(self) -> list[Request]:
        return [("GET", path, b"") for _, path, _ in self.writes()]

    def await_checkpoints(self, node: str) -> None:
        eventually(lambda: all(copy["applied"] == copy["head"] for copy in self.http(node, "GET", "/v1/status").json()["members"]),
                   "the values have left the memory")


class EtcdMembers(ChartMachines):
    port = 2379

    def command_line(self, node: str, _: Sequence[str]) -> list[str]:
        clients = f"http://{self.addresses[node]}:{self.port}"
        peers = {name: f"http://{address}:2380" for name, address in self.addresses.items()}
        return [*self.launcher(node), "etcd", "--name", node, "--data-dir", str(self.data(node)), "--listen-client-urls", clients,
                "--advertise-client-urls", clients, "--listen-peer-urls", peers[node], "--initial-advertise-peer-urls", peers[node],
                "--initial-cluster", ",".join(map("=".join, peers.items()))]

    def elect(self) -> str:
        def leads(node: str) -> bool:
            return b"\netcd_server_is_leader 1\n" in request(f"{self.hosts[node]}:{self.port}", "GET", "/metrics").body

        self.start(*NODES)
        return eventually(lambda: list(filter(leads, NODES)), "etcd has a leader")[0]

    def writes(self, value: bytes = VALUE) -> list[Request]:
        return [("POST", "/v3/kv/put", b'{"key":"%s","value":"%s"}' % (base64.b64encode(b"key-%d" % number), base64.b64encode(value)))
                for number in range(3)]

    def reads(self) -> list[Request]:
        return [("POST", "/v3/kv/range", b'{"key":"%s"}' % base64.b64encode(b"key-%d" % number)) for number in range(3)]

    def await_checkpoints(self, _: str) -> None:
        time.sleep(1)  # it commits every 100 ms


SYSTEMS = {"ours": Ours, "etcd": EtcdMembers}


@contextmanager
def frozen(cluster: ChartMachines, node: str) -> Iterator[None]:
    cluster.freeze(node)
    try:
        yield
    finally:
        cluster.thaw(node)


@contextmanager
def flapping(cluster: ChartMachines, node: str) -> Iterator[None]:
    def flap() -> None:
        while not stop.is_set():
            with frozen(cluster, node):
                stop.wait(FLAP_S)
            stop.wait(FLAP_S)

    stop, thread = threading.Event(), threading.Thread(target=flap)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


@dataclass(frozen=True)
class Row:
    title: str
    figure: str
    fault: Callable[[ChartMachines, str], sickness.Fault]
    hits_primary: bool = False
    length: int = 1  # in units of --seconds
    patience_s: float = 0.25  # then the writer sends its request again
    uncounted: float = 1 / 3  # the start of the fault, in units of --seconds


def slow_row(role: str, sync_ms: int) -> Row:
    return Row(f"the {role} syncs in {sync_ms} ms", RELATIVE, lambda cluster, node: cluster.disks[node].slow(sync_ms / 1000),
               hits_primary=role == "primary", patience_s=3)


def uneven_row(title: str, fault: Callable[[ChartMachines, str], sickness.Fault], hits_primary: bool) -> Row:
    return Row(title, RELATIVE, fault, hits_primary, length=2, patience_s=3, uncounted=1)


ROWS = {**{f"{role}-{sync_ms}": slow_row(role, sync_ms) for role in ("follower", "primary") for sync_ms in (200, 700)},
        "follower-flaps": Row("the follower flaps", STALLED, flapping, length=4),
        "follower-freezes": Row("the follower freezes", LONGEST, frozen),
        "follower-hangs": Row("the follower's disk hangs", LONGEST, lambda cluster, node: cluster.disks[node].hung()),
        "primary-hangs": Row("the primary's disk hangs", LONGEST, lambda cluster, node: cluster.disks[node].hung(), hits_primary=True),
        **{f"{role}-uneven": uneven_row(f"two of the {role}'s three syncs take 200 ms",
                                        lambda cluster, node: cluster.disks[node].uneven(), role == "primary")
           for role in ("follower", "primary")},
        "primary-lossy": uneven_row("the primary loses 10% of its packets", lambda _, node: sickness.lost_packets(node), True),
        "primary-hangs-reads": Row("the primary's disk hangs under reads", SERVED, lambda cluster, node: cluster.disks[node].hung())}


@contextmanager
def machines(system: str, options: argparse.Namespace, folder: Path) -> Iterator[Ours | EtcdMembers]:
    folder.mkdir()
    try:
        isolate()
        with closing(SYSTEMS[system](folder)) as cluster:
            cluster.programs = options.programs
            yield cluster
    except (AssertionError, unittest.SkipTest) as problem:
        raise Failed(f"{system}: {problem}") from problem
    shutil.rmtree(folder)


def write(endpoint: str, writes: list[Request], patience_s: float, seconds: float) -> list[float]:
    """Sends the writes in turn, each until it is acknowledged. Returns the times of the acknowledgements, from now."""
    began, times = time.monotonic(), []
    with closing(connect(endpoint, patience_s)) as connection:
        while time.monotonic() - began < seconds:
            try:
                connection.request(*writes[len(times) % len(writes)])
                reply = connection.getresponse()
                reply.read()
                if reply.status < 300:
                    times.append(time.monotonic() - began)
                    continue
            except NO_ANSWER:
                connection.close()
            time.sleep(0.01)
    return [at for at in times if at <= seconds]


def measure_reads(cluster: Ours | EtcdMembers, row: Row, seconds: float) -> Figures:
    """The time until each shard has answered a read that the primary has not cached. `seconds` means never."""
    cluster.add_disks(HEALTHY_SYNC_S)
    primary = cluster.elect()
    endpoint = f"{cluster.hosts[next(node for node in NODES if node != primary)]}:{cluster.port}"
    for one in cluster.writes(COLD_VALUE):
        eventually(lambda: request(endpoint, *one).status < 300, "a write succeeds")
    cluster.await_checkpoints(primary)
    reads, disk = cluster.reads(), cluster.disks[primary]
    disk.drop_from_cache(disk.files(), cluster.processes[primary].pid)
    with row.fault(cluster, primary):
        times = write(endpoint, reads, row.patience_s, seconds)
    return {SERVED: times[len(reads) - 1] if len(times) >= len(reads) else seconds}


def measure_row(cluster: Ours | EtcdMembers, row: Row, unit_s: float) -> Figures:
    cluster.add_disks(HEALTHY_SYNC_S)
    primary = cluster.elect()
    asked, follower = (node for node in NODES if node != primary)
    endpoint, writes = f"{cluster.hosts[asked]}:{cluster.port}", cluster.writes()
    settle_s, seconds = unit_s / 3, unit_s * row.length
    eventually(lambda: write(endpoint, writes, row.patience_s, settle_s / 5), "a write succeeds")
    healthy = len(eventually(lambda: write(endpoint, writes, row.patience_s, settle_s), "a write succeeds")) / settle_s
    with row.fault(cluster, primary if row.hits_primary else follower):
        times = write(endpoint, writes, row.patience_s, seconds)
    # A pass writes once to each shard, so shards that stall one after the other make one long stall.
    passes = [end - start for start, end in itertools.pairwise([0, *times[len(writes) - 1::len(writes)], seconds])]
    uncounted_s = unit_s * row.uncounted
    return {"healthy_per_second": healthy, RELATIVE: sum(at > uncounted_s for at in times) / (seconds - uncounted_s) / healthy,
            STALLED: 100 * sum(length for length in passes if length > STALL_S) / seconds, LONGEST: max(passes)}


def measure_calm(cluster: Ours, seconds: float) -> Figures:
    """On the real disk. The topology's version also counts the changes that fall between two polls."""
    def topology() -> Figures:
        return cluster.http(NODES[0], "GET", "/v1/topology").json()

    cluster.form()
    seen, writes, errors, end = [topology()], 0, [], time.monotonic() + seconds
    while (left := end - time.monotonic()) > 0:  # the load ends at its first error
        with Load([str(cluster.programs / "distrikv-bench"), "load", "--endpoint", cluster.rpc(NODES[0]), "--callers", "32",
                   "--batch", "64", "--seconds", str(left)]) as load:
            while not load.has_ended(0.1):
                if (latest := topology())["version"] > seen[-1]["version"]:
                    seen.append(latest)
        if load.found:
            writes += load.found["ops"]
        else:
            errors.append(load.problem)
    if not writes:
        raise Failed(f"the load failed: {errors[-1:]}")
    seen.append(topology())
    changes = [pair for before, after in itertools.pairwise(seen) for pair in zip(before["shards"], after["shards"])]
    return {"seconds": seconds, "writes_per_second": writes / seconds, "errors": errors,
            "failovers": sum(old["epoch"] != new["epoch"] for old, new in changes),
            "in_sync_changes": sum(len({old["primary"], *old["in_sync"]} ^ {new["primary"], *new["in_sync"]}) for old, new in changes),
            "topology_changes": seen[-1]["version"] - seen[0]["version"]}


def measure_turn(system: str, row: Row, options: argparse.Namespace, folder: Path) -> Figures:
    with machines(system, options, folder) as cluster:
        return (measure_reads if row.figure == SERVED else measure_row)(cluster, row, options.seconds)


def measure(options: argparse.Namespace, folder: Path) -> Figures:
    if set(options.only) - set(healing.ROWS) and (reason := sickness.absence()):
        raise Failed(reason)
    systems = list(SYSTEMS) if Etcd.is_installed() and not options.no_etcd else ["ours"]
    report = {"bench": "sick", "quick": options.quick, "rounds": options.rounds, "seconds": options.seconds, "machine": machine(),
              "etcd": version_of("etcd") if "etcd" in systems else None, "rows": {}, CALM: None}
    for name, row in ROWS.items():
        if name not in options.only:
            continue
        rounds: dict[str, list[Figures]] = {system: [] for system in systems}
        for label, system in turns(systems, options.rounds):
            rounds[system].append(undisturbed(partial(measure_turn, system, row, options, folder)))
            say(f"{label} {system}, {row.title}: {FIGURES[row.figure]}: {rounds[system][-1][row.figure]:.2f}")
        report["rows"][name] = {system: summarize(each) for system, each in rounds.items()}
    if CALM in options.only:
        say(f"full load on healthy nodes for {options.calm_seconds:g} s")
        with machines("ours", options, folder) as cluster:
            report[CALM] = measure_calm(cluster, options.calm_seconds)
    report["healing"] = healing.measure(options, folder)
    return report


def table(report: Figures) -> str:
    text = []
    if report["rows"]:
        lines = [("", "distri-kv", *([f"etcd {report['etcd']}"] if report["etcd"] else []))]
        for name, systems in report["rows"].items():
            row = ROWS[name]
            lines.append((f"{row.title}: {FIGURES[row.figure]}", *(spread_text(one, row.figure) for one in systems.values())))
        text += [*aligned(lines), "", *([SPREAD_NOTE] if report["rounds"] > 1 else []),
                 f"Writes are counted after the first {report['seconds'] / 3:.3g} s of a steady fault, "
                 f"and {report['seconds']:g} s of an uneven one. "
                 f"A stall is one write to each of three shards that takes over {STALL_S} s in all."]
    if calm := report[CALM]:
        text += [f"Full load on healthy nodes for {calm['seconds']:g} s, {calm['writes_per_second']:,.0f} writes/s: "
                 f"{calm['failovers']} failovers, {calm['in_sync_changes']} in-sync changes, {calm['topology_changes']} topology changes.",
                 *(f"The client failed: {error}" for error in calm["errors"])]
    return "\n".join(text + healing.lines(report["healing"]))


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench sick", arguments, rounds=(1, 1), seconds=(15, 1.5))
    add_only(parser, [*ROWS, CALM, *healing.ROWS], [*ROWS, CALM, *healing.ROWS])
    parser.add_argument("--calm-seconds", type=positive(float), default=1 if is_quick(arguments) else 60, help="duration of the row calm")
    parser.add_argument("--no-etcd", action="store_true", help="measure only distri-kv")
    options = parser.parse_args(arguments)
    return conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir / FOLDER), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
