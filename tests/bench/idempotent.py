"""scripts/bench idempotent: sustained idempotent writes on one node, compared with plain writes before and right after.

Outcomes expire after ten minutes, so only the end of the default run shows the steady state."""

import argparse
import shutil
import sys
import time
from pathlib import Path

from engine_servers import Ours
from rounds import RATE, Figures
from servers import Failed, Load, Meter, machine
from session import add_keys, conduct, parser_of, say
from tables import aligned

FOLDER = "idempotent"
CALLERS, BATCH = 32, 64
RETENTION_MINUTES = 10
STEPS_PER_SECOND = 10  # Course::kStep
MAX_PLAIN_SECONDS = 60
MIN_FREE_BYTES = 2 << 30
TITLES = {"before": "plain, before", "idempotent": "idempotent", "after": "plain, right after"}


def disk_bytes(node: Ours) -> int:
    total = 0
    for file in node.folder.glob("data/**/*"):
        try:
            total += file.stat().st_blocks * 512
        except FileNotFoundError:
            pass  # a trimmed log segment
    return total


def wait_with_room(node: Ours, load: Load, seconds: float) -> None:
    begin = time.monotonic()
    while (passed := time.monotonic() - begin) < seconds and load.process.poll() is None:
        if shutil.disk_usage(node.folder).free < MIN_FREE_BYTES:
            raise Failed(f"less than {MIN_FREE_BYTES >> 30} GiB of disk is free after {passed:.0f} s, and the node uses "
                         f"{disk_bytes(node) / 1e9:.1f} GB; use fewer --seconds, or a --run-dir on a larger disk")
        time.sleep(min(1, seconds - passed))


def figures_of(steps: list[Figures]) -> Figures:
    return {RATE: STEPS_PER_SECOND * sum(step["ops"] for step in steps) / len(steps),
            "longest_ms": max(step["longest_ms"] for step in steps)}


def measure_phase(node: Ours, keys: int, seconds: float, *flags: str) -> Figures:
    meter = Meter(node)
    with Load(node.load("--callers", CALLERS, "--batch", BATCH, "--keys", keys, "--until-input-ends", *flags)) as load:
        wait_with_room(node, load, seconds)
        found = load.finish()
    used: Figures = meter.finish(found)
    steps = found["course"][:max(1, int(seconds * STEPS_PER_SECOND))]
    minute = 60 * STEPS_PER_SECOND
    return used | {"p999_ms": found["p999_ms"], "longest_ms": figures_of(found["course"])["longest_ms"],
                   "disk_bytes": disk_bytes(node),
                   "minutes": [figures_of(steps[first:first + minute]) for first in range(0, len(steps), minute)]}


def measure(options: argparse.Namespace, run_dir: Path) -> Figures:
    plain = min(options.seconds, MAX_PLAIN_SECONDS)
    phases = {}
    with Ours(run_dir / FOLDER, options.programs) as node:
        node.fill(options.keys)
        for name, seconds, flags in (("before", plain, []), ("idempotent", options.seconds, ["--exactly-once"]), ("after", plain, [])):
            say(f"{TITLES[name]}: {seconds:g} s")
            phases[name] = measure_phase(node, options.keys, seconds, *flags)
        node.kill()
    return {"bench": "idempotent", "quick": options.quick, "seconds": options.seconds, "keys": options.keys,
            "machine": machine(), "phases": phases}


def steady_state(before: Figures, idempotent: Figures) -> list[str]:
    expiring = idempotent["minutes"][RETENTION_MINUTES:]
    if not expiring:
        return [f"No outcome expired, so this is not the steady state. Use more than {RETENTION_MINUTES * 60} --seconds."]
    ratio = sum(minute[RATE] for minute in expiring) / len(expiring) / before[RATE]
    p999 = idempotent["p999_ms"] / before["p999_ms"]
    return [f"While outcomes expire, relative to plain writes: {ratio:.2f}",
            f"p99.9, relative to plain writes: {p999:.2f}"]


def table(report: Figures) -> str:
    phases = report["phases"]

    def cells(one: Figures) -> tuple[str, ...]:
        return f"{one[RATE]:,.0f}", f"{one[RATE] / phases['before'][RATE]:.2f}", f"{one['longest_ms']:,.0f}"

    lines: list[tuple[str, ...]] = [("", "op/s", "relative", "longest ms", "p99.9 ms", "server CPU us/op", "disk GB")]
    for name, one in phases.items():
        lines.append((TITLES[name], *cells(one), f"{one['p999_ms']:.1f}", f"{one['server_cpu_us']:.2f}", f"{one['disk_bytes'] / 1e9:.1f}"))
        if len(one["minutes"]) > 1:
            lines += [(f"  minute {number}", *cells(minute)) for number, minute in enumerate(one["minutes"], 1)]
    return "\n".join([*aligned(lines), "", f"One client keeps {CALLERS} batches of {BATCH} writes in flight.",
                      *steady_state(phases["before"], phases["idempotent"])])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench idempotent", arguments, seconds=(720, 0.5))
    add_keys(parser, arguments)
    options = parser.parse_args(arguments)
    return conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
