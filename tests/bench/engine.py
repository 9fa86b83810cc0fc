"""scripts/bench engine: one node compared with Redis, Valkey and a bare append to a file."""

import argparse
import json
import sys
import time
from pathlib import Path

import replay
from contest import NOT_INSTALLED, OURS, Contest, Row, Schedule, fastest
from engine_servers import PEERS, RECORD_BYTES, Work, version_of
from rounds import RATE, Figures, ratio, ratio_text, spread_text, summarize
from servers import append_command, machine, run
from session import add_baseline, add_only, conduct, parser_of
from tables import LOAD_HEADINGS, LOAD_NOTES, aligned, load_cells

STORES = ("redis", "valkey")
DISK_ROW, DISK_BATCH = "log-1000", 1000
KEYS, QUICK_KEYS = (1_000_000, 10_000_000), (20_000, 100_000)
MOST_READ_SECONDS = 5
CHECKPOINTS = 3


def rows(few: int, many: int) -> list[Row]:
    return [
        Row("set-32", "durable SET, 32 callers on one client", Work("set", 32, 1, few), STORES),
        Row("set-32-connections", "durable SET, 32 clients", Work("set", 32, 1, few, True), STORES),
        Row("set-32x64", "durable SET, 32 batches of 64 on one client", Work("set", 32, 64, few), STORES),
        Row("set-32x64-connections", "durable SET, 32 clients, batches of 64", Work("set", 32, 64, few, True), STORES),
        Row("get-32", "GET, 32 callers on one client", Work("get", 32, 1, few), STORES),
        Row("get-32x64", "GET, 32 batches of 64 on one client", Work("get", 32, 64, few), STORES),
        Row("mixed", "half GET, half SET, Zipfian keys, 32 batches of 16 on one client", Work("mixed", 32, 16, few), STORES),
        Row(DISK_ROW, "durable SET, 1,000 callers on one client", Work("set", DISK_BATCH, 1, few), ()),
        Row("sustained", f"durable SET, {many:,} keys, 32 batches of 64 on one client", Work("set", 32, 64, many), STORES),
        Row("get-many", f"GET, {many:,} keys, 32 batches of 64 on one client", Work("get", 32, 64, many), STORES),
    ]


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    few, many = QUICK_KEYS if options.quick else KEYS
    wanted = [row for row in rows(few, many) if not options.only or row.name in options.only]
    schedule = Schedule(options.rounds, options.seconds, min(options.seconds, MOST_READ_SECONDS),
                        checkpoints=0 if options.quick else CHECKPOINTS, restart_keys=many)
    contest = Contest(run_dir, options.programs, wanted, schedule)
    appends = []
    for number in range(1, options.rounds + 1):
        contest.run_round(number)
        if any(row.name == DISK_ROW for row in wanted):
            found = json.loads(run(append_command(options.programs, run_dir, DISK_BATCH, schedule.read_seconds)))
            appends.append({RATE: found["ops"] / found["seconds"]})
    compared = {row.name: contest.compare(row) for row in wanted}
    if appends:
        disk = summarize(appends)
        compared[DISK_ROW]["append"] = disk | {"ratio": ratio(fastest(compared[DISK_ROW]["systems"][OURS]), disk)}
    report = {"bench": "engine", "date": time.strftime("%Y-%m-%d"), "rounds": options.rounds, "seconds": options.seconds,
              "quick": options.quick, "machine": machine(),
              "versions": {name: version_of(PEERS[name].name) for name in contest.peers}, "many_keys": many,
              "restart": summarize(contest.restarts) if contest.restarts else None, "rows": list(compared.values())}
    if options.baseline and (not options.only or replay.NAME in options.only):
        report[replay.NAME] = replay.measure(run_dir / OURS, options.programs, options.baseline, Work("set", 32, 64, many),
                                             options.rounds, options.seconds)
    return report


def restart_text(report: Figures) -> list[str]:
    if not (restart := report["restart"]):
        return []
    return [f"With {report['many_keys']:,} keys: {spread_text(restart, 'memory_bytes', 1e-9)} GB of memory besides the "
            f"page cache, {spread_text(restart, 'disk_bytes', 1e-9)} GB on disk, ready "
            f"{spread_text(restart, 'restart_seconds')} s after kill -9."]


def lines_of(row: Figures) -> list[tuple[str, ...]]:
    lines: list[tuple[str, ...]] = [(row["title"],)]
    for system, found in row["systems"].items():
        if found == NOT_INSTALLED:
            lines.append((f"  {system}", found))
            continue
        for form, summary in found["forms"].items():
            written = summary["disk_bytes_per_op"]
            writes = written is not None and not row["name"].startswith("get")
            cells = (f"  {system}, {form}", *load_cells(summary), f"{written / RECORD_BYTES:.1f}" if writes else "")
            if system != OURS:
                cells += (ratio_text(summary["ratio"]),)
            lines.append(cells)
    if disk := row.get("append"):
        lines.append(("  append and fdatasync", spread_text(disk), *[""] * len(LOAD_HEADINGS), ratio_text(disk["ratio"])))
    return lines


def table(report: Figures) -> str:
    text = aligned([("", *LOAD_HEADINGS, "write amp.", "ours / this"), *(line for row in report["rows"] for line in lines_of(row))])
    return "\n".join([*text, "", *restart_text(report), *([replay.text(report[replay.NAME])] if replay.NAME in report else []), LOAD_NOTES,
                      "Write amp.: bytes written to the block device per byte of keys and values."])


def main(arguments: list[str]) -> int:
    names = [row.name for row in rows(*KEYS)]
    parser = parser_of("scripts/bench engine", arguments, rounds=(3, 1), seconds=(30, 0.2))
    add_only(parser, [*names, replay.NAME], [])
    add_baseline(parser)
    options = parser.parse_args(arguments)
    if replay.NAME in options.only and not options.baseline:
        parser.error(f"the row {replay.NAME} needs --baseline")
    return conduct(options, (OURS, *STORES, "appended"), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
