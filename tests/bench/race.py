"""scripts/race: distri-kv, Valkey or Redis, and etcd at the same work on this machine."""

import argparse
import json
import sys
import time
from pathlib import Path

import race_report as report
from contest import OURS, Contest, Row, Schedule
from engine_servers import PEERS, VALUE_BYTES, Valkey, Work, version_of
from rounds import Figures
from servers import append_command, machine, run
from session import add_keys, conduct, parser_of, say

MOST_READ_SECONDS = 5
WORKS = {"1 client": (1, 1), "32 clients": (32, 1), "32 clients, batches of 64": (32, 64)}


def rows(keys: int, peers: tuple[str, ...]) -> list[Row]:
    return [Row(f"{operation}-{clients}" + (f"x{batch}" if batch > 1 else ""), title, Work(operation, clients, batch, keys, True), peers)
            for operation in report.OPERATIONS for title, (clients, batch) in WORKS.items()]


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    if options.write:
        report.around_table(options.write)  # fails before the measurements, not after them
    peers = ("valkey" if Valkey.is_installed() else "redis", "etcd")
    wanted = rows(options.keys, peers)
    schedule = Schedule(options.rounds, options.seconds, min(options.seconds, MOST_READ_SECONDS), cross_check=True)
    contest = Contest(run_dir, options.programs, wanted, schedule)
    for name in peers:
        if name not in contest.peers:
            say(f"{PEERS[name].name} is not installed and is left out (scripts/install-dependencies --bench).")
    versions = {OURS: version_of(str(options.programs / "distrikvd"))} | {name: version_of(PEERS[name].name) for name in contest.peers}
    sync_ms = json.loads(run(append_command(options.programs, run_dir, 1, min(options.seconds, 1))))["p50_ms"]
    for number in range(1, options.rounds + 1):
        contest.run_round(number)
    found = {"bench": "race", "date": time.strftime("%Y-%m-%d"), "rounds": options.rounds, "seconds": options.seconds,
             "keys": options.keys, "value_bytes": VALUE_BYTES, "machine": machine() | {"sync_ms": sync_ms}, "versions": versions,
             "rows": [contest.compare(row) for row in wanted]}
    if options.write:
        report.write(found, options.write)
    return found


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/race", arguments, rounds=(3, 1), seconds=(15, 0.25))
    add_keys(parser, arguments)
    parser.add_argument("--write", type=Path, help="root of the source tree whose table and picture are to be replaced")
    options = parser.parse_args(arguments)
    return conduct(options, (OURS, *PEERS, "appended"), lambda run_dir: measure(options, run_dir), report.details)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
