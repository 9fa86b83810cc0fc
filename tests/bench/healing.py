"""The rows of scripts/bench sick in which nodes die for good, and the cluster rebuilds their copies. etcd does not do that."""

import argparse
import shutil
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from chart_machines import key_of_each
from nodes import Cluster, eventually, poll
from rebalance import phase_of
from redundancy import in_sync, is_whole, newest_topology, ring_of
from rounds import RATE, Figures, spread_text, summarize
from servers import Failed, Load, run
from session import say

NODES = ["n1", "n2", "n3", "n4", "n5"]
VALUE_BYTES = 1000
CALLERS = 32
HEAL_S = 120  # for small shards
REBUILD_S = 3600
REBUILD_BYTES = 13e9  # of four copies
LOOK_S = 0.25


@contextmanager
def filled_cluster(options: argparse.Namespace, folder: Path, shards: int, keys: int) -> Iterator[Cluster]:
    """Five nodes, all of them keepers."""
    folder.mkdir()
    try:
        with closing(Cluster(folder, ring_of(NODES, shards), NODES)) as cluster:
            cluster.programs = options.programs
            cluster.options = ["--memory", "1GiB"]
            cluster.start(*NODES)
            cluster.wait_healthy()
            run(bench(cluster, "fill", keys))
            cluster.wait_healthy()
            yield cluster
    except AssertionError as problem:
        raise Failed(str(problem)) from problem
    shutil.rmtree(folder)


def bench(cluster: Cluster, command: str, keys: int) -> list[str]:
    return [str(cluster.programs / "distrikv-bench"), command, "--endpoint", cluster.rpc(NODES[-1]), "--keys", str(keys),
            "--value-bytes", str(VALUE_BYTES)]


def heal_soon(cluster: Cluster) -> None:
    run(cluster.command("heal", "after", "2s", "--timeout", "1m"))


def measure_deaths(options: argparse.Namespace, folder: Path) -> Figures:
    """The two nodes share two shards, which would stop without healing."""
    with filled_cluster(options, folder, len(NODES), 1000 if options.quick else 100_000) as cluster:
        heal_soon(cluster)
        began = time.monotonic()
        for node in NODES[:2]:
            cluster.kill(node)
            poll(lambda: is_whole(cluster), HEAL_S, LOOK_S)
        seconds, shards = time.monotonic() - began, newest_topology(cluster)["shards"]
        return {"seconds": seconds, "serving": sum(cluster.cli("set", key, "v").returncode == 0 for key in key_of_each(shards, "probe-")),
                "fewest_copies": min(len(in_sync(shard) & set(cluster.running())) for shard in shards)}


def measure_rebuild(options: argparse.Namespace, folder: Path) -> Figures:
    """The writes go to the shard that is rebuilt. It has three copies while it is `healthy`, and two `before` the rebuild."""
    def steady() -> tuple[float, float]:
        time.sleep(options.seconds / 3)
        began = time.monotonic()
        time.sleep(options.seconds)
        return began, time.monotonic()

    keys = 20_000 if options.quick else 2_000_000
    disk = shutil.disk_usage(folder.parent)
    if not options.quick and disk.free - REBUILD_BYTES < disk.total / 4:
        raise Failed("healing would wait for space: choose a --run-dir that has a quarter of its disk free, and 13 GB more")
    with filled_cluster(options, folder, 1, keys) as cluster, \
            Load([*bench(cluster, "load", keys), "--callers", str(CALLERS), "--until-input-ends"]) as load:
        phases = {"healthy": steady()}
        cluster.kill(newest_topology(cluster)["shards"][0]["replicas"][0])
        phases["before"] = steady()
        heal_soon(cluster)
        eventually(lambda: "stand_ins" in newest_topology(cluster)["shards"][0], "the shard gets a stand-in", HEAL_S)
        start = time.monotonic()
        run(cluster.command("heal", "after", "10m", "--timeout", "1m"))  # or a brief stall would restart the copy
        eventually(lambda: is_whole(cluster), "the stand-in is in sync", REBUILD_S, LOOK_S)
        phases["during"] = start, time.monotonic()
        found = load.finish()
    rates = {name: phase_of(found, *times)[RATE] for name, times in phases.items()}
    return {**rates, "gigabytes": keys * VALUE_BYTES / 1e9, "seconds": phases["during"][1] - start,
            "relative_to_before": rates["during"] / rates["before"], "relative_to_healthy": rates["during"] / rates["healthy"]}


ROWS = {"two-die": (measure_deaths, "Two of five nodes die in turn: {serving} of 5 shards accept writes, each with at least "
                                    "{fewest_copies} copies, after {seconds} s."),
        "rebuild": (measure_rebuild, "A copy of {gigabytes} GB is rebuilt in {seconds} s, beside {during} writes/s. That is "
                                     "{relative_to_before} relative to just before, and {relative_to_healthy} to before the death.")}


def measure(options: argparse.Namespace, folder: Path) -> Figures:
    found = {}
    for name in filter(ROWS.__contains__, options.only):
        say(f"healing: {name}")
        found[name] = summarize([ROWS[name][0](options, folder) for _ in range(options.rounds)])
    return found


def lines(found: Figures) -> list[str]:
    return [ROWS[name][1].format(**{figure: spread_text(summary, figure) for figure in summary["rounds"][0]})
            for name, summary in found.items()]
