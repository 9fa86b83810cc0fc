"""scripts/bench restart: what clients notice of a rolling restart that waits only for /readyz."""

import argparse
import statistics
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

from cluster import RING, Cluster
from idle import undisturbed
from servers import machine
from session import add_baseline, conduct, parser_of, say
from tables import aligned

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "gateway/python"))
import distrikv  # noqa: E402
from distrikv.slots import slot_of  # noqa: E402

FOLDER = "restart"
PAUSE_SECONDS = 0.005
SLOTS = 16384


def key_in_shard(index: int) -> bytes:
    """Shards of equal weight own equal, consecutive ranges of slots."""
    keys = (b"key-%d" % number for number in range(SLOTS))
    return next(key for key in keys if slot_of(key) * len(RING) // SLOTS == index)


def write(endpoints: str, key: bytes, done: threading.Event) -> list[tuple[float, float, bool]]:
    """Returns the start, the end and the success of each write."""
    writes = []
    with distrikv.Client(endpoints, exactly_once=False) as client:
        while not done.wait(PAUSE_SECONDS):
            start, succeeded = time.monotonic(), True
            try:
                client.put(key, b"value")
            except distrikv.DistriKVError:
                succeeded = False
            writes.append((start, time.monotonic(), succeeded))
    return writes


def roll(cluster: Cluster, rounds: int) -> dict[str, Any]:
    done = threading.Event()
    restarts = []
    with ThreadPoolExecutor(len(RING)) as pool:
        writers = [pool.submit(write, cluster.endpoints(), key_in_shard(index), done) for index in range(len(RING))]
        try:
            time.sleep(0.5)  # the clients connect
            for node in rounds * list(cluster.nodes.values()):
                began = time.monotonic()
                node.stop()
                node.launch()
                node.wait_until_ready()
                restarts.append((began, time.monotonic()))
        finally:
            done.set()
    writes = [one for writer in writers for one in writer.result()]
    waits = [max((end - start for start, end, _ in writes if start < ended and end > began), default=0.0)
             for began, ended in restarts]
    errors = sum(not succeeded for _, _, succeeded in writes)
    return {"longest_wait_seconds": waits, "writes": len(writes), "errors": errors}


def measure(options: argparse.Namespace, run_dir: Path) -> dict[str, Any]:
    programs = {"this build": options.programs} | ({"baseline": options.baseline} if options.baseline else {})
    results = {}
    for name, folder in programs.items():
        say(f"restarting the nodes of {name}")
        with Cluster(run_dir / FOLDER, folder, RING) as cluster:
            results[name] = undisturbed(partial(roll, cluster, options.rounds))
    return {"bench": "restart", "quick": options.quick, "machine": machine(), "results": results}


def table(report: dict[str, Any]) -> str:
    rows = [("longest write during a restart, seconds", "median", "min", "max", "writes", "errors")]
    for name, result in report["results"].items():
        waits = result["longest_wait_seconds"]
        rows.append((name, f"{statistics.median(waits):.2f}", f"{min(waits):.2f}", f"{max(waits):.2f}", f"{result['writes']:,}",
                     str(result["errors"])))
    return "\n".join(aligned(rows))


def main() -> int:
    parser = parser_of("scripts/bench restart", sys.argv[1:], rounds=(5, 1))
    add_baseline(parser)
    options = parser.parse_args()
    return conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main())
