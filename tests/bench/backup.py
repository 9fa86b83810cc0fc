"""scripts/bench backup: the speed and memory of backup and restore, and what a backup costs the clients.

Four shards have one node each, and no replicas. A round fills a cluster, copies it and restores it into a new one.
It also measures the clients: one load runs on while the modes take turns in short windows, so that checkpoints and other
disturbances fall on all modes alike."""

import argparse
import json
import math
import os
import shutil
import subprocess
import sys
import time
from collections import Counter
from functools import partial
from pathlib import Path

from backup_deleted import deleted_table, measure_deleted
from backup_reads import ROWS, measure_reads, reads_table
from backup_scratch import measure_scratch, scratch_table
from idle import undisturbed
from rounds import RATE, SPREAD_NOTE, Figures, ratio, ratio_text, spread_text, summarize, turns
from servers import STEP_SECONDS, Failed, Load, Node, machine, run
from session import add_baseline, add_only, conduct, is_quick, parser_of, positive, say
from swarm import Swarm, new_topology
from tables import aligned

FOLDER = "backup"
SHARDS = 4
SIZES, QUICK_SIZES = (1_000_000, 10_000_000), (5_000,)
CALLERS = 256
# Each series follows a new backup. In a longer one, the log would pass the 1 GiB at which --follow reads new bases.
SERIES, ROUNDS_PER_SERIES = 6, 6
# A window opens this long after its mode has started. A backup needs that time to notice the load.
SETTLE_SECONDS = {"alone": 0.1, "during a backup": 0.5, "under --follow": 0.1}
# Each speed, and the one that it is compared with.
SPEEDS = {"fill": None, "export": None, "backup": "export", "restore": "fill"}
MODES = tuple(SETTLE_SECONDS)


def tool(node: Node, *arguments: object) -> list[str]:
    return ["setpriv", "--pdeathsig", "KILL", str(node.programs / "distrikv"), *map(str, arguments), "--node", node.endpoint]


def measure_tool(command: list[str], keys: int, output: Path) -> Figures:
    """The peak memory includes mapped files, and is at least that of this process."""
    begin = time.monotonic()
    with open(output, "wb") as file, subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=file) as process:
        _, status, usage = os.wait4(process.pid, 0)
    if status:
        raise Failed(f"distrikv {command[4]} exited with {os.waitstatus_to_exitcode(status)}")
    return {RATE: keys / (time.monotonic() - begin), "peak_mib": usage.ru_maxrss / 1024}


def window_of(load: Figures, begin: float, seconds: float) -> Figures:
    """What the clients saw in the first `seconds` of whole steps after `begin`."""
    first = max(0, math.ceil((begin - load["began_ns"] / 1e9) / STEP_SECONDS))
    count = max(1, round(seconds / STEP_SECONDS))
    latencies: Counter[float] = Counter()
    for step in load["course"][first:first + count]:
        latencies.update(dict(step["latency_ms"]))
    if not latencies:  # a stall counts as one write that took the whole window, so that ratios exist
        return {RATE: 1 / seconds, "p99_ms": 1000 * seconds}
    ordered = sorted(latencies.elements())
    return {RATE: len(ordered) / (count * STEP_SECONDS), "p99_ms": ordered[int(0.99 * len(ordered))]}


def back_up_for(node: Node, folder: Path, seconds: float) -> None:
    """A backup that ends early is started again, and the last one is killed."""
    end = time.monotonic() + seconds
    while (left := end - time.monotonic()) > 0:
        shutil.rmtree(folder, ignore_errors=True)
        try:
            subprocess.run(tool(node, "backup", folder), stdout=subprocess.DEVNULL, timeout=left, check=True)
        except subprocess.TimeoutExpired:
            return
        except subprocess.CalledProcessError as failure:
            raise Failed(f"distrikv backup exited with {failure.returncode}") from failure


def follow_for(node: Node, folder: Path, seconds: float) -> float:
    """Continues the backup in `folder`. Returns when it had caught up with the logs, which is `seconds` before it was stopped."""
    with subprocess.Popen(tool(node, "backup", folder, "--follow", "--json"), stdout=subprocess.PIPE, text=True) as follower:
        try:
            follower.stdout.readline()
            caught_up = time.monotonic()
            time.sleep(seconds)
        finally:
            follower.terminate()
        follower.communicate()
        if follower.returncode != 0:
            raise Failed(f"distrikv backup --follow exited with {follower.returncode}")
    return caught_up


def run_mode(node: Node, folder: Path, mode: str, seconds: float) -> float:
    """Keeps up the mode for one window. Returns when that window opened."""
    begin, lasts = time.monotonic(), SETTLE_SECONDS[mode] + seconds + STEP_SECONDS
    if mode == "alone":
        time.sleep(lasts)
    elif mode == "during a backup":
        back_up_for(node, folder / "full", lasts)
    else:
        begin = follow_for(node, folder / "followed", lasts)
    return begin + SETTLE_SECONDS[mode]


def measure_series(node: Node, folder: Path, keys: int, options: argparse.Namespace) -> list[tuple[str, Figures]]:
    shutil.rmtree(folder, ignore_errors=True)
    run(tool(node, "backup", folder / "followed"))
    os.sync()  # deleting the earlier files must not count for the first window
    with Load(node.bench("load", "--callers", CALLERS, "--keys", keys, "--until-input-ends")) as load:
        time.sleep(options.seconds)
        windows = [(mode, run_mode(node, folder, mode, options.seconds))
                   for _, mode in turns(MODES, 1 if options.quick else ROUNDS_PER_SERIES)]
        found = load.finish()
    return [(mode, window_of(found, begin, options.seconds)) for mode, begin in windows]


def measure_clients(node: Node, folder: Path, keys: int, options: argparse.Namespace) -> list[tuple[str, Figures]]:
    windows = []
    for _ in range(1 if options.quick else SERIES):
        for mode, window in measure_series(node, folder, keys, options):
            windows.append((mode, window))
            say(f"clients {mode}: {window[RATE]:,.0f}/s, p99 {window['p99_ms']:.1f} ms")
    return windows


def summarize_clients(windows: list[tuple[str, Figures]]) -> Figures:
    modes = {wanted: summarize([window for mode, window in windows if mode == wanted]) for wanted in MODES}
    return {mode: one | {"ratio": ratio(one, modes["alone"]), "p99_ratio": ratio(one, modes["alone"], "p99_ms")}
            for mode, one in modes.items()}


def measure_export(node: Node, keys: int, output: Path) -> Figures:
    found = measure_tool(tool(node, "export"), keys, output)
    output.unlink()
    return found


def measure_baseline_export(folder: Path, keys: int, options: argparse.Namespace) -> Figures:
    """Both the command and the nodes are the baseline's. It needs no distrikv-bench."""
    with Swarm(folder / "baseline", options.baseline, new_topology(options.baseline, SHARDS, 0)) as swarm:
        node = swarm.nodes[0]
        run([str(options.programs / "distrikv-bench"), "fill", "--endpoint", node.endpoint, "--keys", str(keys)])
        return measure_export(node, keys, folder / "output")


def measure_round(folder: Path, keys: int, options: argparse.Namespace) -> Figures:
    topology, backup, output = new_topology(options.programs, SHARDS, 0), folder / "files", folder / "output"
    with Swarm(folder / "source", options.programs, topology) as swarm:
        node = swarm.nodes[0]
        filled = json.loads(run(node.bench("fill", "--keys", keys)))
        found: Figures = {"fill": {RATE: filled["ops"] / filled["seconds"]},
                          "backup": measure_tool(tool(node, "backup", backup), keys, output)}
        if not options.baseline:
            found["export"] = measure_export(node, keys, output)
        found["clients"] = measure_clients(node, folder / "scratch", keys, options)
    with Swarm(folder / "target", options.programs, topology) as swarm:
        found["restore"] = measure_tool(tool(swarm.nodes[0], "restore", backup, "--json"), keys, output)
    if (restored := json.loads(output.read_bytes())["restored"]) != keys:
        raise Failed(f"{restored:,} of {keys:,} keys were restored")
    if options.baseline:
        found["export"] = measure_baseline_export(folder, keys, options)
    shutil.rmtree(folder)
    return found


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    reads = [measure_reads(run_dir / FOLDER, keys, options) for keys in options.keys if set(ROWS) & set(options.only)]
    scratch = [measure_scratch(run_dir / FOLDER, keys, options) for keys in options.keys if "scratch" in options.only]
    deleted = [measure_deleted(run_dir / FOLDER, keys, options) for keys in options.keys if "deleted" in options.only]
    sizes = []
    for keys in options.keys if "cluster" in options.only else ():
        rounds = []
        for number in range(1, options.rounds + 1):
            say(f"[round {number} of {options.rounds}] {keys:,} keys")
            rounds.append(undisturbed(partial(measure_round, run_dir / FOLDER, keys, options)))
        speeds = {name: summarize([one[name] for one in rounds]) for name in SPEEDS}
        for name, reference in SPEEDS.items():
            if reference:
                speeds[name]["ratio"] = ratio(speeds[name], speeds[reference])
        clients = summarize_clients([window for one in rounds for window in one["clients"]])
        sizes.append({"keys": keys, **speeds, "clients": clients})
    return {"bench": "backup", "quick": options.quick, "rounds": options.rounds, "seconds": options.seconds,
            "baseline": bool(options.baseline), "machine": machine(), "sizes": sizes, "reads": reads, "scratch": scratch,
            "deleted": deleted}


def table(report: Figures) -> str:
    speeds: list[tuple[str, ...]] = [("", "keys/s", "relative to", "ratio", "peak MiB")]
    clients: list[tuple[str, ...]] = [(f"{CALLERS} callers", "writes/s", "ratio", "p99 ms", "ratio")]
    for size in report["sizes"]:
        for lines in (speeds, clients):
            lines.append((f"{size['keys']:,} keys",))
        for name, reference in SPEEDS.items():
            one = size[name]
            cells = (reference, ratio_text(one["ratio"]), spread_text(one, "peak_mib")) if reference else ()
            title = "export (baseline)" if name == "export" and report["baseline"] else name
            speeds.append((f"  {title}", spread_text(one), *cells))
        for mode in MODES:
            one = size["clients"][mode]
            rate, p99 = ("" if mode == "alone" else ratio_text(one[name]) for name in ("ratio", "p99_ratio"))
            clients.append((f"  {mode}", spread_text(one), rate, spread_text(one, "p99_ms"), p99))
    cluster = [*aligned(speeds), "", *aligned(clients), ""] if report["sizes"] else []
    return "\n".join([*cluster, *(reads_table(report["reads"]) if report["reads"] else []), *scratch_table(report["scratch"]),
                      *deleted_table(report["deleted"]), SPREAD_NOTE])


def key_counts(text: str) -> list[int]:
    return [int(positive(int)(size)) for size in text.split(",")]


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench backup", arguments, rounds=(1, 1), seconds=(1, 0.3))
    add_baseline(parser)
    add_only(parser, ["cluster", *ROWS, "scratch", "deleted"], ["cluster", *ROWS, "scratch"])
    parser.add_argument("--points", type=positive(int), default=200 if is_quick(arguments) else 86_400, help="number of restore points")
    parser.add_argument("--keys", type=key_counts, default=QUICK_SIZES if is_quick(arguments) else SIZES, help="numbers of keys")
    options = parser.parse_args(arguments)
    return conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
