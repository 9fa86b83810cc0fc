"""scripts/bench coordination: locks, waiting reads and leases on three nodes with three copies, compared with three etcd
members. Each turn starts a new cluster."""

import argparse
import math
import re
import select
import socket
import sys
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from functools import partial
from pathlib import Path

from cluster import NAMES, THREE_COPIES, Cluster
from engine_servers import Etcd, EtcdCluster, version_of
from idle import undisturbed
from rounds import RATE, Figures, in_turn, ratio, ratio_text, summarize, turns
from servers import Failed, Load, machine, measure_command, poll, raise_file_limit, run
from session import add_only, conduct, parser_of, say
from tables import LOAD_HEADINGS, LOAD_NOTES, aligned, load_cells
from transactions import ETCD, OURS, started

Servers = Cluster | EtcdCluster
ROWS = ["locks", "wakeups", "waiters", "leases"]
# Without --quick, and with it.
WAITERS, LEASES, TTL_SECONDS = (5000, 50), (10_000, 20), (10, 2)
KEYS, KEYS_PER_LEASE = 2000, 10
# The failover, and the time for which neither store lets a lease expire after one.
FAILOVER_SECONDS = 5
# Waiting requests repeat in bursts, this often. A measurement covers whole periods.
REPEAT_SECONDS = 2
NOTES = """\
The servers are all three nodes. etcd is asked at its leader. The latency of a lock is the time spent waiting for it.
Ratio: ours / etcd, of op/s for locks and of p99 for wakeups; for waiters, op/s relative to the same store without any."""


def command_of(servers: Servers, options: argparse.Namespace, work: str, *more: object) -> list[str]:
    return [str(options.programs / "distrikv-bench"), "coordination", "--endpoints", servers.endpoints(), "--work", work,
            *(["--etcd"] if isinstance(servers, EtcdCluster) else []), *map(str, more)]


@contextmanager
def held(command: list[str]) -> Iterator[Load]:
    """Starts work that lasts until the block ends, and waits until it is set up."""
    with Load(command) as load:
        if not load.process.stdout.readline():
            load.finish()  # raises its error
        yield load
        load.finish()


@contextmanager
def http_waiters(cluster: Cluster, count: int) -> Iterator[None]:
    """A connection for each, spread over the nodes."""
    nodes = list(cluster.nodes.values())
    with ExitStack() as connections:
        answers = select.poll()
        for number in range(count):
            node = nodes[number % len(nodes)]
            connection = connections.enter_context(socket.create_connection((node.host, node.ports["http"]), 60))
            connection.sendall(f"GET /v1/kv/awaited:{number}?wait=1h HTTP/1.1\r\nHost: bench\r\n\r\n".encode())
            answers.register(connection, select.POLLIN)
        yield
        if ended := answers.poll(0):
            raise Failed(f"{len(ended)} waiting requests ended without a write")


def await_parked(cluster: Cluster, count: int) -> None:
    """Until the earlier waiters have gone, or nearly all new ones have arrived: some are always on their way to repeat."""
    def parked() -> float:
        pages = b"".join(node.ask("/metrics") for node in cluster.nodes.values())
        return sum(map(float, re.findall(rb"^distrikv_waiting_requests\S* (\S+)$", pages, re.MULTILINE)))

    if not poll(lambda: 0.9 * count <= parked() <= count, 60, interval_s=0.1):
        raise Failed(f"{parked():.0f} requests are waiting, not {count}")


def measure_gets(system: str, servers: Servers, endpoint: str, options: argparse.Namespace, number: int) -> Iterator[tuple[str, Figures]]:
    def bench(*words: object) -> list[str]:
        return [str(options.programs / "distrikv-bench"), *map(str, words), "--endpoint", endpoint, "--keys", str(KEYS)]

    count = WAITERS[options.quick]
    forms: dict[str, AbstractContextManager[object]] = {
        "none": nullcontext(),
        "C++ client" if system == OURS else "watches": held(command_of(servers, options, "waiters", "--count", count))}
    if isinstance(servers, Cluster):
        forms["HTTP"] = http_waiters(servers, count)
    run(bench("fill") if system == OURS else bench("etcd", "--fill"))
    seconds = options.seconds if options.quick else REPEAT_SECONDS * math.ceil(options.seconds / REPEAT_SECONDS)
    gets = bench("load" if system == OURS else "etcd", "--gets", "--seconds", seconds)
    for form, waiters in in_turn(forms.items(), number):
        with waiters:
            if isinstance(servers, Cluster) and form != "none":
                await_parked(servers, count)
            figures = measure_command(servers, gets)
        if isinstance(servers, Cluster):
            await_parked(servers, 0)
        yield f"{system}, {form}", figures


def measure_leases(system: str, folder: Path, options: argparse.Namespace) -> Figures:
    count, ttl = LEASES[options.quick], TTL_SECONDS[options.quick]
    servers = Cluster(folder, options.programs, THREE_COPIES) if system == OURS else EtcdCluster(folder, options.programs)
    with servers:
        empty, begin = sum(member.memory_bytes() for member in servers.members), time.monotonic()
        with held(command_of(servers, options, "leases", "--count", count, "--ttl", ttl)) as load:
            ready, cpu = time.monotonic(), servers.cpu_seconds()
            time.sleep(ttl / 2)
            share = (servers.cpu_seconds() - cpu) / (time.monotonic() - ready)
            memory = sum(member.memory_bytes() for member in servers.members)
            (servers.nodes[NAMES[0]] if isinstance(servers, Cluster) else servers.leader()).kill()
            time.sleep(ttl + FAILOVER_SECONDS)
    found = load.found
    say(f"{count:,} leases; {system}: {found['ops']:,} keys left")
    return {"keys": count * KEYS_PER_LEASE, "keys_left": found["ops"], "setup_seconds": ready - begin, "server_cpu": share,
            "client_cpu": found["cpu_seconds"] / found["seconds"], "server_memory_bytes": memory, "empty_memory_bytes": empty}


def measure_row(row: str, system: str, servers: Cluster | EtcdCluster, endpoint: str, options: argparse.Namespace,
                number: int) -> list[tuple[str, Figures]]:
    if row == "waiters":
        return list(measure_gets(system, servers, endpoint, options, number))
    return [(system, measure_command(servers, command_of(servers, options, row, "--seconds", options.seconds)))]


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    raise_file_limit()
    systems = [OURS, *([ETCD] if Etcd.is_installed() else [])]
    rounds: dict[str, dict[str, list[Figures]]] = {row: {} for row in ROWS if row in options.only and row != "leases"}
    for label, system in turns(systems, options.rounds if rounds else 0):
        with started(system, run_dir / system, options) as (servers, endpoint):
            for row, forms in rounds.items():
                number = len(forms.get(f"{system}, none", ())) + 1
                found = undisturbed(partial(measure_row, row, system, servers, endpoint, options, number))
                for form, figures in found:
                    forms.setdefault(form, []).append(figures)
                    say(f"{label} {row}; {form}: {figures[RATE]:,.0f}/s, p99 {figures['p99_ms']:.3f} ms")
    leases = {system: measure_leases(system, run_dir / system, options) for system in systems if "leases" in options.only}
    return {"bench": "coordination", "quick": options.quick, "rounds": options.rounds, "seconds": options.seconds,
            "machine": machine(), "etcd": version_of(ETCD) if ETCD in systems else None,
            "rows": {row: compare(row, forms) for row, forms in rounds.items()}, "leases": leases}


def compare(row: str, rounds: dict[str, list[Figures]]) -> Figures:
    forms = {form: summarize(each) for form, each in rounds.items()}
    if row == "waiters":
        for form, summary in forms.items():
            if summary is not (reference := forms[form.partition(",")[0] + ", none"]):
                summary["ratio"] = ratio(summary, reference)
    elif ETCD in forms:
        forms[OURS]["ratio"] = ratio(forms[OURS], forms[ETCD], RATE if row == "locks" else "p99_ms")
    return forms


def table(report: Figures) -> str:
    quick = report["quick"]
    titles = {"locks": "hand-overs of one lock among 32 clients", "wakeups": "from a write to its waiting reader",
              "waiters": f"GETs of 32 callers, beside {WAITERS[quick]:,} waiting requests"}
    loads: list[tuple[str, ...]] = [("", *LOAD_HEADINGS, "ratio")]
    for row, forms in report["rows"].items():
        loads.append((titles[row],))
        loads += [(f"  {form}", *load_cells(one), ratio_text(one["ratio"]) if "ratio" in one else "")
                  for form, one in forms.items()]
    leases: list[tuple[str, ...]] = [(f"{LEASES[quick]:,} leases of {TTL_SECONDS[quick]} s through a failover", "keys lost",
                                      "setup s", "server CPU", "client CPU", "server MiB", "when empty")]
    for system, one in report["leases"].items():
        lost = one["keys"] - one["keys_left"]
        leases.append((f"  {system}", f"{lost:,} of {one['keys']:,}", f"{one['setup_seconds']:.1f}",
                       *(f"{one[name]:.0%}" for name in ("server_cpu", "client_cpu")),
                       *(f"{one[name] / 2**20:,.0f}" for name in ("server_memory_bytes", "empty_memory_bytes"))))
    tables = ["\n".join(aligned(lines)) + "\n" for lines in (loads, leases) if len(lines) > 1]
    return "\n".join([*tables, LOAD_NOTES, NOTES, *([] if report["etcd"] else ["etcd is not installed."])])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench coordination", arguments, rounds=(3, 1), seconds=(3, 0.2))
    add_only(parser, ROWS, ROWS)
    options = parser.parse_args(arguments)
    return conduct(options, (OURS, ETCD), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
