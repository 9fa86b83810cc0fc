"""scripts/bench transactions: transfers between two accounts on three nodes with three copies, compared with three etcd
members. With --baseline, also plain work compared with another build.

Each turn starts a new cluster. The sum of the accounts is verified after every measurement of transfers."""

import argparse
import json
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from cluster import NAMES, Cluster
from engine_servers import HOST, Etcd, EtcdCluster, OurCluster, version_of
from idle import undisturbed
from rounds import RATE, Figures, ratio, ratio_text, summarize, turns
from servers import Meter, machine, run
from session import add_baseline, conduct, is_quick, parser_of, positive, say
from tables import LOAD_HEADINGS, LOAD_NOTES, aligned, load_cells

OURS, BASELINE, ETCD = "ours", "baseline", "etcd"
HOT_ACCOUNTS = 10
NOTES = """\
The servers are all three nodes. Our transfers between shards are idempotent, and the batch refuses an overdraft.
etcd is asked at its leader. It has no increment, so it reads first. Its Txn of two puts is no transfer, but a limit for any.
Slowest client: its transfers, relative to the mean of all clients."""

Command = tuple[object, ...]


@dataclass(frozen=True)
class Row:
    """Commands of distrikv-bench, by system and form. The ratios are those of our first form."""

    name: str
    title: str
    forms: dict[str, dict[str, Command]]


def plain_rows(keys: int) -> list[Row]:
    works: list[tuple[str, str, Command]] = [
        ("get", "plain reads, 32 batches of 64 on one client", ("load", "--gets", "--batch", 64, "--keys", keys)),
        ("set", "plain writes, 32 batches of 64 on one client", ("load", "--batch", 64, "--keys", keys)),
        ("one-slot", "transfers within a slot, 32 clients", ("transfers", "--pairs", "one-slot", "--accounts", keys))]
    return [Row(name, title, {system: {"C++ client": command} for system in (OURS, BASELINE)})
            for name, title, command in works]


def transfer_rows(accounts: int) -> list[Row]:
    spread, hot = ("transfers", "--accounts", accounts), ("transfers", "--accounts", HOT_ACCOUNTS)
    across, many, puts = (*spread, "--pairs", "across-shards"), ("--in-flight", 16), ("etcd", "--batch", 2, "--value-bytes", 7)
    return [
        Row("across", "transfers across shards, 32 clients",
            {OURS: {"batch": across, "transact": (*across, "--transact")},
             ETCD: {"compare and retry": (*spread, "--etcd"), "two puts": (*puts, "--keys", accounts)}}),
        Row("in-flight", "transfers across shards, 32 clients with 16 in flight each",
            {OURS: {"batch": (*across, *many)},
             ETCD: {"compare and retry": (*spread, "--etcd", *many), "two puts": (*puts, "--keys", accounts, *many)}}),
        Row("hot", f"transfers among {HOT_ACCOUNTS} accounts, 32 clients",
            {OURS: {"batch": hot, "transact": (*hot, "--transact")}, ETCD: {"compare and retry": (*hot, "--etcd")}})]


@contextmanager
def started(system: str, folder: Path, options: argparse.Namespace) -> Iterator[tuple[Cluster | EtcdCluster, str]]:
    """The system's servers, and the endpoint to load."""
    if system == ETCD:
        with EtcdCluster(folder, options.programs) as etcd:
            yield etcd, f"{HOST}:{etcd.leader().port}"
        return
    with OurCluster(folder, options.baseline if system == BASELINE else options.programs) as cluster:
        yield cluster, cluster.nodes[NAMES[0]].endpoint


def measure_form(servers: Cluster | EtcdCluster, endpoint: str, command: Command, options: argparse.Namespace) -> Figures:
    def bench(*words: object) -> Figures:
        found: Figures = json.loads(run([str(options.programs / "distrikv-bench"), *map(str, words), "--endpoint", endpoint]))
        return found

    if command[0] == "transfers":
        bench(*command, "--step", "fill")
    elif command[0] == "load":
        bench("fill", "--keys", options.keys)
    meter = Meter(servers)
    found = bench(*command, "--seconds", options.seconds)
    figures: Figures = meter.finish(found) | {"slowest_share": None}
    if command[0] == "transfers":
        bench(*command, "--step", "verify")
        figures["slowest_share"] = min(found["ops_by_client"]) * len(found["ops_by_client"]) / found["ops"]
    return figures


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    rows = [*(plain_rows(options.keys) if options.baseline else []), *transfer_rows(options.keys)]
    systems = [OURS, *([BASELINE] if options.baseline else []), *([ETCD] if Etcd.is_installed() else [])]
    found: dict[str, dict[str, dict[str, list[Figures]]]] = {row.name: {} for row in rows}
    for label, system in turns(systems, options.rounds):
        with started(system, run_dir / system, options) as (servers, endpoint):
            for row in rows:
                for form, command in row.forms.get(system, {}).items():
                    figures = undisturbed(partial(measure_form, servers, endpoint, command, options))
                    found[row.name].setdefault(system, {}).setdefault(form, []).append(figures)
                    say(f"{label} {row.title}; {system}, {form}: {figures[RATE]:,.0f}/s")
    return {"bench": "transactions", "quick": options.quick, "rounds": options.rounds, "seconds": options.seconds,
            "keys": options.keys, "machine": machine(), "etcd": version_of(ETCD) if ETCD in systems else None,
            "rows": [compare(row, found[row.name]) for row in rows]}


def compare(row: Row, rounds: dict[str, dict[str, list[Figures]]]) -> Figures:
    systems = {system: {form: summarize(each) for form, each in forms.items()} for system, forms in rounds.items()}
    ours = next(iter(systems[OURS].values()))
    for system in systems.keys() - {OURS}:
        for summary in systems[system].values():
            summary["ratio"] = ratio(ours, summary)
    return {"name": row.name, "title": row.title, "systems": systems}


def table(report: Figures) -> str:
    lines: list[tuple[str, ...]] = [("", *LOAD_HEADINGS, "slowest client", "ours / this")]
    for row in report["rows"]:
        lines.append((row["title"],))
        for system, forms in row["systems"].items():
            for form, one in forms.items():
                share = "" if one["slowest_share"] is None else f"{one['slowest_share']:.2f}"
                compared = ratio_text(one["ratio"]) if "ratio" in one else ""
                lines.append((f"  {system}, {form}", *load_cells(one), share, compared))
    return "\n".join([*aligned(lines), "", LOAD_NOTES, NOTES, *([] if report["etcd"] else ["etcd is not installed."])])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench transactions", arguments, rounds=(3, 1), seconds=(5, 0.2))
    parser.add_argument("--keys", type=positive(int), default=2000 if is_quick(arguments) else 100_000, help="number of accounts")
    add_baseline(parser)
    options = parser.parse_args(arguments)
    if options.keys < HOT_ACCOUNTS:
        parser.error(f"--keys must be at least {HOT_ACCOUNTS}")
    return conduct(options, (OURS, BASELINE, ETCD), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
