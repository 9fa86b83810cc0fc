"""--require-idle: repeats a measurement during which other programs or the hypervisor took CPU time.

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
HYPERVISOR = 0
MAX_ATTEMPTS = 6
PAUSE_SECONDS = 2
KERNEL_THREADS_PARENT = 2

is_required = False


class Disturbed(Exception):
    """No attempt ran on an idle machine."""


def foreign_ticks() -> dict[int, int]:
    """The CPU time of each process that this one did not start, with that of its ended children. The hypervisor is one of them."""
    parents, ticks = {}, {}
    for stat in Path("/proc").glob("[0-9]*/stat"):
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

    return {pid: ticks[pid] for pid in ticks if is_foreign(pid)} | {HYPERVISOR: int(Path("/proc/stat").read_text().split()[8])}


def undisturbed(measure: Callable[[], Found]) -> Found:
    """Returns measure(). With --require-idle it may run several times, so it must begin with all of its preparation."""
    if not is_required:
        return measure()
    cause = ""
    for _ in range(MAX_ATTEMPTS):
        before, start = foreign_ticks(), time.monotonic()
        found = measure()
        capacity = os.sysconf("SC_CLK_TCK") * (time.monotonic() - start) * (os.cpu_count() or 1)
        shares = {pid: (ticks - before.get(pid, 0)) / capacity for pid, ticks in foreign_ticks().items()}
        stolen = shares.pop(HYPERVISOR)
        programs = sum(shares.values())
        if programs <= MAX_SHARE and stolen <= MAX_STOLEN_SHARE:
            return found
        cause = f"other programs took {programs:.0%} of the CPU time, and the hypervisor {stolen:.0%}"
        print(f"    {cause}; repeating", file=sys.stderr, flush=True)
        time.sleep(PAUSE_SECONDS)
    raise Disturbed(f"the machine is not idle: in the last of {MAX_ATTEMPTS} attempts, {cause}")
