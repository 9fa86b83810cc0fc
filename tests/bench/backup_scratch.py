"""The row `scratch` of scripts/bench backup: the bytes that `export --from` writes beside its output, and its CPU time.

Every record has a content type, and the log has as many random writes as there are keys."""

import argparse
import os
import shutil
import subprocess
from pathlib import Path

from backup_reads import UNCHANGED_KEY
from rounds import Figures, spread_text, summarize
from servers import Failed, run
from session import say
from tables import aligned

LOG_POINTS = 100


def measure_export(programs: Path, folder: Path, prefix: str, keys: int) -> Figures:
    """The peak memory is at least that of this process."""
    command = [str(programs / "distrikv"), "export", prefix, "--from", str(folder), "--scratch", str(folder.parent)]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as process:
        lines, output_bytes = map(int, subprocess.check_output(["wc", "-lc"], stdin=process.stdout).split())
        os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)  # its counters stay until it is reaped
        counters = dict(line.split(": ") for line in Path(f"/proc/{process.pid}/io").read_text(encoding="ascii").splitlines())
        _, status, usage = os.wait4(process.pid, 0)
    if status or lines != keys:
        raise Failed(f"distrikv export exited with {os.waitstatus_to_exitcode(status)}, and printed {lines} of {keys} records")
    return {"output_bytes": output_bytes, "scratch_bytes": int(counters["wchar"]) - output_bytes,
            "cpu_seconds": usage.ru_utime + usage.ru_stime, "peak_mib": usage.ru_maxrss / 1024}


def measure_scratch(folder: Path, keys: int, options: argparse.Namespace) -> Figures:
    say(f"writing a folder of {keys:,} keys with content types")
    run([str(options.programs / "backup_day"), *map(str, (folder, keys, LOG_POINTS + 1, keys // LOG_POINTS)), "application/json"])
    rows = {name + suffix: summarize([measure_export(programs, folder, prefix, count) for _ in range(options.rounds)])
            for name, prefix, count in (("all keys", "", keys), ("one key", UNCHANGED_KEY, 1))
            for suffix, programs in (("", options.programs), (" (baseline)", options.baseline)) if programs}
    shutil.rmtree(folder)
    return {"keys": keys, "rows": rows}


def scratch_table(sizes: list[Figures]) -> list[str]:
    lines: list[tuple[str, ...]] = [("export --from", "output MB", "scratch MB", "CPU seconds", "peak MiB")]
    for size in sizes:
        lines.append((f"{size['keys']:,} keys",))
        lines += [(f"  {row}", spread_text(one, "output_bytes", 1e-6), spread_text(one, "scratch_bytes", 1e-6),
                   spread_text(one, "cpu_seconds"), spread_text(one, "peak_mib")) for row, one in size["rows"].items()]
    return [*aligned(lines), ""] if sizes else []
