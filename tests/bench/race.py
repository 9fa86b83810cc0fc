"""scripts/race: distri-kv, Valkey or Redis, Kvrocks and etcd at the same work on this machine."""

import argparse
import json
import sys
import time
from dataclasses import replace
from pathlib import Path

import race_latency
import race_layout
import race_report as report
import slow_sync
from contest import CLUSTER_FOLDER, OURS, Contest, Row, Schedule
from engine_servers import APIS, PEERS, SESSIONS, VALUE_BYTES, Kvrocks, Valkey, Work, version_of
from orders import ORDERS_FOLDER, write_orders
from page import add_write
from rounds import Figures
from servers import append_command, machine, raise_file_limit, run
from session import add_keys, add_only, conduct, parser_of, say
from tables import LOAD_NOTES

MOST_READ_SECONDS = 5
MOST_CLUSTER_KEYS = 100_000  # three etcd members take long to fill
MOST_JSON_KEYS = 100_000  # they fit in the caches of every store
WORKS = {"1 client": (1, 1), "32 clients": (32, 1), "32 clients, batches of 64": (32, 64)}


def rows(keys: int, peers: tuple[str, ...], orders: Path) -> list[Row]:
    """The first of `peers` is Valkey or Redis."""
    def name(group: str, clients: int, batch: int) -> str:
        return f"{group}-{clients}" + (f"x{batch}" if batch > 1 else "")

    single = [Row(name(operation, clients, batch), title, Work(operation, clients, batch, keys, True), peers)
              for operation in ("set", "get") for title, (clients, batch) in WORKS.items()]
    single += [Row(f"{name(operation, clients, batch)}-json", f"{title}, JSON",
                   Work(operation, clients, batch, min(keys, MOST_JSON_KEYS), True, values=orders), tuple(peer for peer in peers if peer != "etcd"))
               for operation in ("set", "get") for title, (clients, batch) in WORKS.items() if clients > 1]
    single.append(Row(SESSIONS, "nine GETs to one durable SET, 32 clients",
                      Work(SESSIONS, 32, 1, min(keys, MOST_JSON_KEYS), True, values=orders), tuple(peer for peer in peers if peer != "etcd")))
    cluster_keys, redis = min(keys, MOST_CLUSTER_KEYS), peers[:1]
    cluster = [Row(name(report.CLUSTER, clients, batch), title, Work("set", clients, batch, cluster_keys, True, 3), ("etcd",))
               for title, (clients, batch) in WORKS.items()]
    replicated = [Row(name(report.REPLICATED, clients, batch), f"SET, {title}", Work("set", clients, batch, cluster_keys, True, 3, shards=1), redis,
                      other_shards=(3,) if clients > 1 else ())
                  for title, (clients, batch) in sorted((WORKS | {"256 clients": (256, 1)}).items(), key=lambda work: work[1][::-1])]
    replicated.append(Row(f"{report.REPLICATED}-{SESSIONS}", "sessions, 32 clients", Work(SESSIONS, 32, 1, cluster_keys, True, 3, orders, 1), redis,
                          other_shards=(3,)))
    return replicated + single + cluster


def layout_rows(options: argparse.Namespace, redis: str, orders: Path) -> list[Row]:
    every = race_layout.rows(min(options.keys, MOST_CLUSTER_KEYS), (redis,), orders)
    if options.only:
        return [row for row in every if {row.name, race_layout.NAME} & set(options.only)]
    if slow_sync.has_compiler():
        return every
    say(f"{race_layout.NAME} is left out, because the C compiler {slow_sync.COMPILER} is not installed.")
    return []


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    for part in (race_layout.PART, *(() if options.only else (report.PART,))):
        part.check(options.write)
    raise_file_limit()  # for 256 clients
    redis = "valkey" if Valkey.is_installed() else "redis"
    stores = (redis, "kvrocks", "etcd") if Kvrocks.is_installed() else (redis, "etcd")
    orders = write_orders(run_dir, options.quick)
    wanted = [row for row in rows(options.keys, stores, orders) if not options.only or row.name in options.only]
    layout = layout_rows(options, redis, orders)
    has_latency = not options.only or race_latency.NAME in options.only
    peers = dict.fromkeys([*([redis] if has_latency else []), *(name for row in wanted + layout for name in row.peers)])
    schedule = Schedule(options.rounds, options.seconds, min(options.seconds, MOST_READ_SECONDS), cross_check=True, apis=tuple(APIS),
                        settle=not options.quick)
    contest = Contest(run_dir, options.programs, wanted, schedule)
    versions = {OURS: version_of(str(options.programs / "distrikvd"))}
    for name in peers:
        if PEERS[name].is_installed():
            versions[name] = version_of(PEERS[name].name)
        else:
            say(f"{PEERS[name].name} is not installed and is left out (scripts/install-dependencies --bench).")
    sync_ms = json.loads(run(append_command(options.programs, run_dir, 1, min(options.seconds, 1))))["p50_ms"]
    # First, so that a delay that does not work fails before the long rows.
    first = {"layout": race_layout.measure(run_dir, options.programs, layout, replace(schedule, write_seconds=options.layout_seconds))} if layout else {}
    for number in range(1, options.rounds + 1):
        contest.run_round(number)
    found = {"bench": "race", "date": time.strftime("%Y-%m-%d"), "rounds": options.rounds, "seconds": options.seconds,
             "keys": options.keys, "cluster_keys": min(options.keys, MOST_CLUSTER_KEYS), "value_bytes": VALUE_BYTES,
             "json_keys": min(options.keys, MOST_JSON_KEYS),
             "machine": machine() | {"sync_ms": sync_ms}, "versions": versions, "rows": [contest.compare(row) for row in wanted]} | first
    if has_latency:
        found["latency"] = race_latency.measure(run_dir, options.programs, redis, options.keys, options.rounds, options.seconds)
    if options.write and wanted:
        report.write(found, options.write)
    if options.write and layout:
        race_layout.write(found, options.write)
    return found


def details(found: Figures) -> str:
    return "\n\n".join([*([race_layout.details(found)] if "layout" in found else []),
                        report.details(found) if report.summaries(found) else LOAD_NOTES])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/race", arguments, rounds=(3, 1), seconds=(15, 0.25))
    add_keys(parser, arguments)
    add_only(parser, [*(row.name for row in rows(1, (), Path()) + race_layout.rows(1, (), Path())), race_latency.NAME, race_layout.NAME], [])
    add_write(parser)
    options = parser.parse_args(arguments)
    if options.write and options.only not in ([], [race_layout.NAME]):
        parser.error(f"--write cannot be combined with --only, except with --only {race_layout.NAME}")
    parser.set_defaults(seconds=min(options.seconds, race_layout.SECONDS))
    options.layout_seconds = parser.parse_args(arguments).seconds
    folders = (OURS, *PEERS, CLUSTER_FOLDER, ORDERS_FOLDER, slow_sync.FOLDER, "appended")
    return conduct(options, folders, lambda run_dir: measure(options, run_dir), details)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
