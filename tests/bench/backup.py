"""scripts/bench backup: the speed and memory of backup and restore, and what a backup costs the clients.

Four shards have one node each, and no replicas. A round fills a cluster, copies it and restores it into a new one.
The first round of each size also measures the clients."""

import argparse
import json
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

from rounds import RATE, SPREAD_NOTE, Figures, ratio, ratio_text, spread_text, summarize, turns
from servers import Failed, Load, Node, machine, run
from session import conduct, is_quick, parser_of, positive, say
from swarm import Swarm, new_topology
from tables import aligned, goal_text, verdict

FOLDER = "backup"
SHARDS = 4
SIZES, QUICK_SIZES = (1_000_000, 10_000_000), (5_000,)
CALLERS = 256
CLIENT_ROUNDS = 3
# Each speed, what it is compared with, and the goal for the ratio.
SPEEDS = {"fill": None, "export": None, "backup": ("export", 4), "restore": ("fill", 0.7)}
MODES = {"alone": None, "during a backup": 0.8, "under --follow": 0.9}
GOAL_FOLLOW_P99, GOAL_MIB = 1.5, 256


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


def measure_load(node: Node, keys: int, meanwhile: Callable[[], object]) -> Figures:
    with Load(node.bench("load", "--callers", CALLERS, "--keys", keys, "--until-input-ends")) as load:
        meanwhile()
        found = load.finish()
    return {RATE: found["ops"] / found["seconds"], "p99_ms": found["p99_ms"]}


def measure_mode(node: Node, folder: Path, mode: str, keys: int, seconds: float) -> Figures:
    """A backup that ends early is started again, and the last one is killed."""
    def back_up() -> None:
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            shutil.rmtree(folder, ignore_errors=True)
            try:
                subprocess.run(tool(node, "backup", folder), stdout=subprocess.DEVNULL, timeout=left, check=True)
            except subprocess.TimeoutExpired:
                return
            except subprocess.CalledProcessError as failure:
                raise Failed(f"distrikv backup exited with {failure.returncode}") from failure

    shutil.rmtree(folder, ignore_errors=True)
    os.sync()  # deleting the previous mode's files must not count for this one
    if mode != "under --follow":
        return measure_load(node, keys, back_up if mode == "during a backup" else lambda: time.sleep(seconds))
    with subprocess.Popen(tool(node, "backup", folder, "--follow", "--json"), stdout=subprocess.PIPE, text=True) as follower:
        try:
            follower.stdout.readline()  # the bases are complete
            found = measure_load(node, keys, lambda: time.sleep(seconds))
        finally:
            follower.terminate()
        follower.communicate()
        if follower.returncode != 0:
            raise Failed(f"distrikv backup --follow exited with {follower.returncode}")
    return found


def measure_clients(node: Node, folder: Path, keys: int, options: argparse.Namespace) -> Figures:
    found: dict[str, list[Figures]] = {mode: [] for mode in MODES}
    measure_mode(node, folder, "alone", keys, options.seconds)  # until every shard writes checkpoints
    for label, mode in turns(MODES, 1 if options.quick else CLIENT_ROUNDS):
        found[mode].append(measure_mode(node, folder, mode, keys, options.seconds))
        say(f"{label} clients {mode}: {found[mode][-1][RATE]:,.0f}/s")
    modes = {mode: summarize(rounds) for mode, rounds in found.items()}
    return {mode: one | {"ratio": ratio(one, modes["alone"]), "p99_ratio": ratio(one, modes["alone"], "p99_ms")}
            for mode, one in modes.items()}


def measure_round(folder: Path, keys: int, options: argparse.Namespace, with_clients: bool) -> Figures:
    topology, backup, output = new_topology(options.programs, SHARDS, 0), folder / "files", folder / "output"
    with Swarm(folder / "source", options.programs, topology) as swarm:
        node = swarm.nodes[0]
        filled = json.loads(run(node.bench("fill", "--keys", keys)))
        found = {"fill": {RATE: filled["ops"] / filled["seconds"]},
                 "backup": measure_tool(tool(node, "backup", backup), keys, output),
                 "export": measure_tool(tool(node, "export"), keys, output)}
        output.unlink()
        if with_clients:
            found["clients"] = measure_clients(node, folder / "scratch", keys, options)
    with Swarm(folder / "target", options.programs, topology) as swarm:
        found["restore"] = measure_tool(tool(swarm.nodes[0], "restore", backup, "--json"), keys, output)
    if (restored := json.loads(output.read_bytes())["restored"]) != keys:
        raise Failed(f"{restored:,} of {keys:,} keys were restored")
    shutil.rmtree(folder)
    return found


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    sizes = []
    for keys in options.keys:
        rounds = []
        for number in range(1, options.rounds + 1):
            say(f"[round {number} of {options.rounds}] {keys:,} keys")
            rounds.append(measure_round(run_dir / FOLDER, keys, options, with_clients=number == 1))
        speeds = {name: summarize([one[name] for one in rounds]) for name in SPEEDS}
        for name, goal in SPEEDS.items():
            if goal:
                speeds[name]["ratio"] = ratio(speeds[name], speeds[goal[0]])
        sizes.append({"keys": keys, **speeds, "clients": rounds[0]["clients"]})
    return {"bench": "backup", "quick": options.quick, "rounds": options.rounds, "seconds": options.seconds,
            "machine": machine(), "sizes": sizes}


def table(report: Figures) -> str:
    speeds: list[tuple[str, ...]] = [("", "keys/s", "relative to", "ratio", "goal", "peak MiB", "goal")]
    clients: list[tuple[str, ...]] = [(f"{CALLERS} callers", "writes/s", "ratio", "goal", "p99 ms", "ratio", "goal")]
    for size in report["sizes"]:
        for lines in (speeds, clients):
            lines.append((f"{size['keys']:,} keys",))
        for name, goal in SPEEDS.items():
            one = size[name]
            cells = (goal[0], ratio_text(one["ratio"]), goal_text(one["ratio"], goal[1]), spread_text(one, "peak_mib"),
                     f"< {GOAL_MIB} {verdict(one['peak_mib'] < GOAL_MIB)}") if goal else ()
            speeds.append((f"  {name}", spread_text(one), *cells))
        for mode, goal in MODES.items():
            one = size["clients"][mode]
            p99_goal = f"<= {GOAL_FOLLOW_P99} {verdict(one['p99_ratio']['median'] <= GOAL_FOLLOW_P99)}"
            clients.append((f"  {mode}", spread_text(one), ratio_text(one["ratio"]) if goal else "", goal_text(one["ratio"], goal),
                            spread_text(one, "p99_ms"), ratio_text(one["p99_ratio"]) if goal else "",
                            p99_goal if mode == "under --follow" else ""))
    return "\n".join([*aligned(speeds), "", *aligned(clients), "", SPREAD_NOTE])


def key_counts(text: str) -> list[int]:
    return [int(positive(int)(size)) for size in text.split(",")]


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench backup", arguments, rounds=(1, 1), seconds=(6, 0.3))
    parser.add_argument("--keys", type=key_counts, default=QUICK_SIZES if is_quick(arguments) else SIZES, help="numbers of keys")
    options = parser.parse_args(arguments)
    return conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
