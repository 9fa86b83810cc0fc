"""The rows of scripts/bench backup that read a folder. They need no cluster: backup_day writes the folder.

Each command runs first with the files out of the page cache, as a backup leaves them, and then again. Folders stay cached."""

import argparse
import json
import os
import shutil
import subprocess
import time
from pathlib import Path

from rounds import Figures, ratio, ratio_text, spread_text, summarize
from servers import Failed, run
from session import say
from tables import aligned

ROWS = ["get-newest", "get-oldest", "history", "export-from"]
WRITES_PER_POINT = 20
CHANGING_KEY, UNCHANGED_KEY = "key:0000000000", "key:0000000001"


def evict(folder: Path) -> None:
    for parent, _, names in os.walk(folder):
        for name in names:
            file = os.open(f"{parent}/{name}", os.O_RDONLY)
            os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
            os.close(file)


def measure_command(command: list[str], expected: bytes, count: int) -> tuple[float, float]:
    """Seconds and peak MiB, which is at least that of this process. The output must have `count` lines with `expected`."""
    begin = time.monotonic()
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as process:
        found = int(subprocess.run(["grep", "-cF", expected], stdin=process.stdout, capture_output=True, check=False).stdout)
        _, status, usage = os.wait4(process.pid, 0)
    if status or found != count:
        raise Failed(f"distrikv {command[1]} exited with {os.waitstatus_to_exitcode(status)}, and printed {found} of {count} results")
    return time.monotonic() - begin, usage.ru_maxrss / 1024


def measure_reads(folder: Path, keys: int, options: argparse.Namespace) -> Figures:
    say(f"writing a folder of {keys:,} keys and {options.points:,} points")
    run([str(options.programs / "backup_day"), *map(str, (folder, keys, options.points, WRITES_PER_POINT))])
    os.sync()
    program, source = str(options.programs / "distrikv"), ["--from", str(folder), "--json"]
    oldest, before_hour = ["get", UNCHANGED_KEY, "--point", "1"], max(1, options.points - 3600)
    since = json.loads(run([program, *oldest, *source]))["point"]["time_ms"] + 1000 * (before_hour - 1)
    commands = {"get-newest": (["get", UNCHANGED_KEY], b'"value": "1 ', 1),
                "get-oldest": (oldest, b'"value": "1 ', 1),
                "history": (["history", CHANGING_KEY, "--since", str(since)], b'"put"', options.points // 60 - before_hour // 60),
                "export-from": (["export", "--scratch", str(folder.parent)], b'"key"', keys)}

    def measure_round(row: str) -> Figures:
        arguments, expected, count = commands[row]
        evict(folder)
        seconds, peak_mib = measure_command([program, *arguments, *source], expected, count)
        cached = None if row == "export-from" else measure_command([program, *arguments, *source], expected, count)[0]
        return {"seconds": seconds, "cached_seconds": cached, "peak_mib": peak_mib}

    rows = {row: summarize([measure_round(row) for _ in range(options.rounds)]) for row in ROWS if row in options.only}
    shutil.rmtree(folder)
    return {"keys": keys, "points": options.points, "rows": rows}


def reads_table(sizes: list[Figures]) -> list[str]:
    """The ratios are relative to the first size."""
    lines: list[tuple[str, ...]] = [(f"{sizes[0]['points']:,} points of {WRITES_PER_POINT} writes", "seconds", "ratio",
                                     "cached", "peak MiB", "ratio")]
    for size in sizes:
        lines.append((f"{size['keys']:,} keys",))
        for row, one in size["rows"].items():
            slower, larger = (ratio_text(ratio(one, sizes[0]["rows"][row], figure)) for figure in ("seconds", "peak_mib"))
            cached = spread_text(one, "cached_seconds") if one["cached_seconds"] else ""
            lines.append((f"  {row}", spread_text(one, "seconds"), slower, cached, spread_text(one, "peak_mib"), larger))
    return [*aligned(lines), ""]
