"""The latency row of scripts/race: durable writes at a fixed rate, while each store writes its data out in the background.

By default neither would do that within a round. So both are set to start after the same number of writes."""

import re
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from contest import OURS
from engine_servers import PEERS, RECORD_BYTES, VALUE_BYTES, Redis
from idle import undisturbed
from large_node import LargeNode
from rounds import Figures, summarize, turns
from servers import Failed, Load, Meter, Server, poll
from session import say

NAME = "set-latency"
WRITES_PER_SECOND, CONNECTIONS = 5_000, 32
BACKGROUND_WRITES = 3  # per round, if it is long enough
LEAST_WRITES_BETWEEN = 8_000  # the smallest --memtable-log
OUR_LOG_BYTES, AOF_BYTES = RECORD_BYTES + 16, RECORD_BYTES + 28  # of one write
PATIENCE_SECONDS = 120


def under_load(server: Server, command: list[str], seconds: float, finished: Callable[[], int]) -> Figures:
    """Runs for `seconds`, and then until a background write has finished. `finished` counts those."""
    before = finished()
    meter = Meter(server)
    with Load([*command, "--rate", str(WRITES_PER_SECOND)]) as load:
        time.sleep(seconds)
        poll(lambda: finished() > before or load.process.poll() is not None, PATIENCE_SECONDS, interval_s=0.25)
        count = finished() - before
        found = load.finish()
    if not count:
        raise Failed(f"{server.name} finished no checkpoint or rewrite in {PATIENCE_SECONDS} s")
    return meter.finish(found) | {"p999_ms": found["p999_ms"], "checkpoints": count}


def across_checkpoints(node: LargeNode, keys: int, seconds: float, writes_between: int) -> Figures:
    node.restart("--memtable-log", str(writes_between * OUR_LOG_BYTES))
    return under_load(node, node.bench("http", "--keys", keys, "--callers", CONNECTIONS), seconds,
                      lambda: int(re.search(rb"\ndistrikv_checkpoints_total\S* (\d+)", node.ask("/metrics"))[1]))


def measure_ours(folder: Path, programs: Path, keys: int, seconds: float, writes_between: int) -> Figures:
    with LargeNode(folder, programs, keys, VALUE_BYTES) as node:
        node.fill(keys)
        node.flush_memtable()
        return across_checkpoints(node, keys, seconds, writes_between)


def measure_peer(server: Redis, keys: int, seconds: float, writes_between: int) -> Figures:
    def info() -> dict[str, str]:
        return dict(line.split(":", 1) for line in server.ask("INFO", "persistence").split() if ":" in line)

    def rewrites() -> int:
        found = info()
        if found["aof_last_bgrewrite_status"] != "ok":
            raise Failed(f"{server.name} could not rewrite its file")
        return int(found["aof_rewrites"]) - int(found["aof_rewrite_in_progress"])

    with server:
        server.fill(keys)
        server.ask("CONFIG", "SET", "auto-aof-rewrite-percentage", "1",
                   "auto-aof-rewrite-min-size", str(int(info()["aof_base_size"]) + writes_between * AOF_BYTES))
        return under_load(server, server.load("--keys", keys, "--connections", CONNECTIONS), seconds, rewrites)


def measure(run_dir: Path, programs: Path, peer: str, keys: int, rounds: int, seconds: float) -> Figures:
    """The summary of each system that is installed."""
    between = max(LEAST_WRITES_BETWEEN, round(WRITES_PER_SECOND * seconds / (BACKGROUND_WRITES + 0.5)))
    found: dict[str, list[Figures]] = {system: [] for system in (OURS, peer) if system == OURS or PEERS[peer].is_installed()}
    for label, system in turns(found, rounds):
        say(f"{label} {system}: {WRITES_PER_SECOND:,} writes per second to {keys:,} keys")
        found[system].append(undisturbed(partial(measure_ours, run_dir / OURS, programs, keys, seconds, between) if system == OURS
                                         else lambda: measure_peer(PEERS[peer](run_dir / peer, programs), keys, seconds, between)))
    return {"writes_per_second": WRITES_PER_SECOND, "writes_between": between,
            "systems": {system: summarize(each) for system, each in found.items()}}
