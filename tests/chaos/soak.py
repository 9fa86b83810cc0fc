"""scripts/chaos --soak: three nodes without faults, whose memory, descriptors and threads must stop growing."""

import functools
import json
import os
import pathlib
import random
import threading
import time
from collections.abc import Callable

from clients import TRANSIENT, Failed, call
from footprint import SLACK, Footprint, footprint_of, growth_problems, levels
from journal import Journal
from nodes import Cluster
from visitors import Visitors

SHARDS = {"s1": ["a", "b", "c"], "s2": ["b", "c", "a"], "s3": ["c", "a", "b"]}
# Small sizes, so that caches, memtables and logs reach them during the warm-up.
OPTIONS = ["--memory", "256MiB", "--memtable", "1MiB", "--memtable-log", "4MiB", "--log-segment", "2MiB", "--log-retain", "8MiB",
           "--scrub-interval", "60s"]
SAMPLES = 600


def visit(step: Callable[[], None], journal: Journal) -> None:
    """A planned failover, or a starved machine, explains a few errors."""
    try:
        call(step)
    except Failed as failure:
        if failure.code not in TRANSIENT:
            raise
        journal.note(f"{step.__name__}: {failure}")
        journal.count(f"failed {step.__name__}")
    else:
        journal.count(step.__name__)


def record(cluster: Cluster, seconds: float, journal: Journal) -> dict[str, list[Footprint]]:
    samples: dict[str, list[Footprint]] = {node: [] for node in cluster.first_nodes}
    began = time.monotonic()
    with open(cluster.folder / "footprints.jsonl", "w", encoding="utf-8", buffering=1) as file:
        while (elapsed_s := time.monotonic() - began) < seconds and not journal.violations:
            assert cluster.running() == cluster.first_nodes, f"only these nodes still run: {cluster.running()}"
            for node, process in cluster.processes.items():
                samples[node].append(footprint_of(process.pid))
                print(json.dumps({"seconds": round(elapsed_s), "node": node, **samples[node][-1]}), file=file)
            time.sleep(max(1, seconds / SAMPLES))
    return samples


def soak(folder: pathlib.Path, _tools: pathlib.Path, seed: int, journal: Journal, secure: bool, seconds: float) -> None:
    cluster = Cluster(folder, SHARDS, ["a", "b", "c"], secure=secure)
    cluster.options = OPTIONS
    cluster.start(*cluster.first_nodes)
    cluster.wait_healthy()
    if secure:
        os.environ["DISTRIKV_CREDENTIALS"] = str(cluster.credentials)
    visitors, stop = Visitors(cluster, random.Random(seed)), threading.Event()
    threads = [journal.repeat(functools.partial(visit, step, journal), pause_s, stop) for step, pause_s in visitors.visits.items()]
    samples = record(cluster, seconds, journal)
    stop.set()
    for thread in threads:
        thread.join()
    for name in (step.__name__ for step in visitors.visits):
        done, failed = journal.counts[name], journal.counts[f"failed {name}"]
        journal.count("visits", done)
        journal.count("failed visits", failed)
        if failed > 1 + done // 10:
            journal.violation("error", f"{name} failed {failed} times, and succeeded {done} times")
    for node, each in samples.items():
        journal.results.append(f"node {node}: " + ", ".join("{} {:,.0f} to {:,.0f}".format(total, *levels(each, total)) for total in SLACK))
        for problem in growth_problems(each):
            journal.violation("growth", f"node {node}: {problem}")
