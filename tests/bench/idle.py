"""The CPU time that other programs and the hypervisor take, and --require-idle, which repeats a measurement that they have disturbed.

Kernel threads do not count, because they work for the measured servers."""

import os
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

Found = TypeVar("Found")

MAX_SHARE = 0.05  # of all processors
MAX_STOLEN_SHARE = 0.1  # a load that often sleeps has some stolen time even on a quiet host
MAX_ATTEMPTS = 6
PAUSE_SECONDS = 2
KERNEL_THREADS_PARENT = 2
PROC = Path("/proc")

is_required = False


class Disturbed(Exception):
    """No attempt ran on an idle machine."""


def foreign_ticks() -> tuple[int, int]:
    """The CPU time of the processes that this one did not start, and the stolen time. A process that ends passes its time to its parent."""
    parents, ticks = {}, {}
    for stat in PROC.glob("[0-9]*/stat"):
        try:
            fields = stat.read_text().rpartition(")")[2].split()
        except OSError:
            continue  # it has just ended
        pid = int(stat.parent.name)
        parents[pid], ticks[pid] = int(fields[1]), sum(map(int, fields[11:15]))

    def is_foreign(pid: int) -> bool:
        while pid in parents and pid not in (os.getpid(), KERNEL_THREADS_PARENT):
            pid = parents[pid]
        return pid not in parents

    return sum(ticks[pid] for pid in ticks if is_foreign(pid)), int((PROC / "stat").read_text().split()[8])


def watch_others() -> Callable[[], tuple[float, float]]:
    """Returns a function that gives the shares of all processors that other programs and the hypervisor have taken since this call."""
    before, start = foreign_ticks(), time.monotonic()

    def shares() -> tuple[float, float]:
        capacity = os.sysconf("SC_CLK_TCK") * (time.monotonic() - start) * (os.cpu_count() or 1)
        programs, stolen = (max(0, now - then) / capacity for now, then in zip(foreign_ticks(), before, strict=True))
        return programs, stolen

    return shares


def undisturbed(measure: Callable[[], Found]) -> Found:
    """Returns measure(). With --require-idle it may run several times, so it must begin with all of its preparation."""
    if not is_required:
        return measure()
    cause = ""
    for _ in range(MAX_ATTEMPTS):
        others = watch_others()
        found = measure()
        programs, stolen = others()
        if programs <= MAX_SHARE and stolen <= MAX_STOLEN_SHARE:
            return found
        cause = f"other programs took {programs:.0%} of the CPU time, and the hypervisor {stolen:.0%}"
        print(f"    {cause}; repeating", file=sys.stderr, flush=True)
        time.sleep(PAUSE_SECONDS)
    raise Disturbed(f"the machine is not idle: in the last of {MAX_ATTEMPTS} attempts, {cause}")
