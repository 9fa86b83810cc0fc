"""The row replay of scripts/bench engine: the time until two builds are ready after the same kill -9."""

import os
import shutil
import time
from pathlib import Path

from engine_servers import VALUE_BYTES, ZEROMQ, Work
from large_node import LargeNode
from rounds import Figures, ratio, ratio_text, spread_text, summarize, turns
from servers import run
from session import say

NAME = "replay"
BUILD, BASELINE = "this build", "baseline"


def measure(folder: Path, programs: Path, baseline: Path, work: Work, rounds: int, seconds: float) -> Figures:
    """The baseline writes the data, because it may not read a newer build's. Each start gets a copy, in the page cache."""
    builds = {BUILD: programs, BASELINE: baseline}
    found: dict[str, list[Figures]] = {name: [] for name in builds}
    node = LargeNode(folder, programs, work.keys, VALUE_BYTES)
    node.server_programs = baseline
    with node:
        say(f"{BASELINE}: writing {work.keys:,} keys")
        node.fill(work.keys)
        run(node.commands(work, seconds)[ZEROMQ])
        node.kill()
        crashed = (folder / "data").rename(folder / "crashed")
        for label, name in turns(builds, rounds):
            shutil.copytree(crashed, folder / "data")
            os.sync()
            node.server_programs = builds[name]
            begin = time.monotonic()
            node.start()
            found[name].append({"seconds": time.monotonic() - begin, "cpu_seconds": node.cpu_seconds()})
            node.kill()
            shutil.rmtree(folder / "data")
            say(f"{label} {name}: ready after {found[name][-1]['seconds']:.2f} s")
    summaries = {name: summarize(each) for name, each in found.items()}
    return summaries | {"ratio": ratio(summaries[BUILD], summaries[BASELINE], "seconds")}


def text(found: Figures) -> str:
    return (f"Ready after the same kill -9: {BUILD} {spread_text(found[BUILD], 'seconds')} s, "
            f"{BASELINE} {spread_text(found[BASELINE], 'seconds')} s, ratio {ratio_text(found['ratio'])}.")
