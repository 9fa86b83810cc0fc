"""What a process holds, and whether that has stopped growing."""

import collections
import contextlib
import os
import pathlib
import re
import statistics
from collections.abc import Sequence

from nodes import thread_names

MEMORY, DESCRIPTORS, THREADS = "memory KiB", "descriptors", "threads"
NODE_PORTS = {8080: "http", 7001: "rpc", 7002: "events", 7003: "peer", 7004: "watch"}
SLACK = {MEMORY: 4096, DESCRIPTORS: 6, THREADS: 2}  # growth that still counts as flat; malloc keeps a varying part of freed memory
Footprint = collections.Counter[str]


def _socket_kinds(process: pathlib.Path) -> dict[str, str]:
    kinds = {}
    for line in (process / "net/tcp").read_text().splitlines()[1:]:
        fields = line.split()
        local, remote = (int(address[-4:], 16) for address in fields[1:3])
        kinds[f"socket:[{fields[9]}]"] = f"port {NODE_PORTS[local]}" if local in NODE_PORTS else f"to {NODE_PORTS.get(remote, remote)}"
    return kinds


def footprint_of(pid: int) -> Footprint:
    """The three totals, and the descriptors and threads of each kind. Memory leaves out mapped files."""
    process, found = pathlib.Path(f"/proc/{pid}"), Footprint()
    status = dict(line.split(":", 1) for line in (process / "status").read_text().splitlines())
    found[MEMORY] = int(status["RssAnon"].split()[0])
    sockets = _socket_kinds(process)
    for link in (process / "fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            target = os.readlink(link)
            found.update([DESCRIPTORS, f"{DESCRIPTORS}: {sockets.get(target) or re.sub(r'.*/|[0-9]', '', target)}"])
    for name in thread_names(pid).values():
        found.update([THREADS, f"{THREADS}: {re.sub(r'[0-9]', '', name).strip()}"])
    return found


def levels(samples: Sequence[Footprint], name: str) -> tuple[float, float]:
    """The first third is the warm-up. Returns the medians of the first and of the last quarter of the rest."""
    values = [sample[name] for sample in samples[len(samples) // 3:]]
    quarter = max(1, len(values) // 4)
    return statistics.median(values[:quarter]), statistics.median(values[-quarter:])


def growth_problems(samples: Sequence[Footprint]) -> list[str]:
    """Each names a total that has grown after the warm-up, and the kinds that have."""
    problems = []
    for total, slack in SLACK.items():
        before, after = levels(samples, total)
        if after > before + slack:
            grown = {name: levels(samples, name) for name in sorted(set().union(*samples)) if name.startswith(total)}
            problems.append("; ".join(f"{name} rose from {old:g} to {new:g}" for name, (old, new) in grown.items() if new > old))
    return problems
