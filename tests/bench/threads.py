"""The CPU time of a node's threads per operation, and the rate that the busiest thread allows."""

import re
from collections.abc import Callable
from pathlib import Path

from rounds import RATE, Figures, number_text
from servers import TICKS, Server

MAIN = "main"
LEAST_SHARE = 0.03  # of a row's CPU time; threads that stay below it in every row count as "other"


def thread_seconds(pid: int) -> dict[tuple[str, str], float]:
    """User and system time, by thread id and kind."""
    found: dict[tuple[str, str], float] = {}
    for task in Path(f"/proc/{pid}/task").iterdir():  # oldest first
        try:
            name, _, fields = (task / "stat").read_text().partition("(")[2].rpartition(")")
            exact = task / "schedstat"  # not in every kernel; stat rounds to ticks
            seconds = int(exact.read_text().split()[0]) / 1e9 if exact.exists() else sum(map(int, fields.split()[11:13])) / TICKS
        except OSError:
            continue  # the thread has just ended
        found[task.name, kind_of(name, any(kind == MAIN for _, kind in found))] = seconds
    return found


def kind_of(name: str, after_main: bool) -> str:
    """A thread's name without the shard or number that follows it. The gateway's threads have that of the thread that started them."""
    if name == "distrikvd" or (name == MAIN and after_main):
        return "gateway"
    return "libzmq" if name.startswith("ZMQbg") else re.split(r"[^A-Za-z]", name)[0]


def with_threads(server: Server, measure: Callable[[], Figures]) -> Figures:
    """Adds to the figures of `measure`, in microseconds per operation: each kind of thread, and the busiest single thread."""
    assert server.process is not None
    before = thread_seconds(server.process.pid)
    found = measure()
    scale = 1e6 / (found[RATE] * found["seconds"])
    each = {thread: scale * (seconds - before.get(thread, 0)) for thread, seconds in thread_seconds(server.process.pid).items()}
    kinds: dict[str, float] = {}
    for (_, kind), spent in each.items():
        kinds[kind] = kinds.get(kind, 0) + spent
    return found | {"thread_us": kinds, "busiest_thread_us": max(each.values())}


def thread_lines(rows: list[tuple[str, Figures, bool]]) -> list[tuple[str, ...]]:
    """A table with its headings. A row is a title, a summary, and whether the load saturates the node and so gives a ceiling."""
    shares: dict[str, float] = {}
    for _, summary, _ in rows:
        for kind, spent in summary["thread_us"].items():
            shares[kind] = max(shares.get(kind, 0), spent / summary["server_cpu_us"])
    kinds = sorted((kind for kind in shares if shares[kind] >= LEAST_SHARE), key=lambda kind: -shares[kind])
    lines = [("CPU time per key, µs", *kinds, "other", "Ceiling, keys/s")]
    for title, summary, saturated in rows:
        spent, busiest = summary["thread_us"], summary["busiest_thread_us"]
        times = [*(spent.get(kind, 0) for kind in kinds), sum(spent[kind] for kind in spent if kind not in kinds)]
        lines.append((title, *(f"{one:.2f}" if one < 1 else f"{one:.1f}" for one in times),
                      number_text(1e6 / busiest) if saturated and busiest else ""))
    return lines
