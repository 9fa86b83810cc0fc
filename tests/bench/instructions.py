"""scripts/bench --check: how many instructions an operation takes, beside what is on record.

distrikv-operations does many of one kind in one thread, and Valgrind's callgrind counts. Of two runs one does more: by what
it needs more the operations are known, without the start. Neither the machine's speed nor what else it does matters.
HTTP requests are counted in a real node (counted_node.py), and again while other keys use every feature."""

import argparse
import itertools
import json
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterable
from pathlib import Path

from counted_clients import BATCH, HttpBatchClients, HttpClients
from counted_node import SAMPLES, CountedNode
from feature_uses import USES, Neighbour
from servers import Failed
from session import say
from tables import aligned

RECORD = Path(__file__).with_name("instructions.json")
OPERATIONS = ("get", "put", "replicate")
TOLERANCE = 0.05
FEW, MANY = 1_000, 3_000
HTTP_LOADS = (("", HttpClients, 1, SAMPLES), ("batch-", HttpBatchClients, BATCH, 2))
NEIGHBOUR_KEYS = 20_000  # enough to reach most slots


def collected(program: Path, operation: str, count: int) -> int:
    """Instructions of one run."""
    done = subprocess.run(["valgrind", "--tool=callgrind", "--callgrind-out-file=/dev/null", str(program), operation, str(count)],
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    found = re.search(r"Collected : (\d+)", done.stderr)
    if done.returncode != 0 or found is None:
        raise Failed(f"{program.name} {operation} exited with {done.returncode}: {done.stderr.strip()}")
    return int(found[1])


def measure_http(programs: Path, profiles: Path | None, uses: Iterable[str] = (), suffix: str = "") -> dict[str, int]:
    """A batch counts per key. `uses` names the features that other keys use."""
    found = {}
    with (tempfile.TemporaryDirectory() as folder, CountedNode(Path(folder, "node"), programs.resolve()) as node,
          Neighbour(node, NEIGHBOUR_KEYS) as neighbour):
        for use in uses:
            USES[use][1](neighbour)
        for (kind, clients, keys, samples), method in itertools.product(HTTP_LOADS, ("GET", "PUT")):
            name = f"http-{kind}{method.lower()}{suffix}"
            say(f"counting {name}")
            instructions, profile = node.count(clients(node), method, samples)
            found[name] = round(instructions / keys)
            if profiles is not None:
                profiles.mkdir(parents=True, exist_ok=True)
                shutil.copy(profile, profiles / name)
    return found


def measure(programs: Path, profiles: Path | None) -> dict[str, int]:
    if shutil.which("valgrind") is None:
        raise Failed("valgrind is missing: scripts/install-dependencies --bench installs it")
    program = programs / "distrikv-operations"
    found = {}
    for operation in OPERATIONS:
        say(f"counting {operation}")
        more = collected(program, operation, MANY) - collected(program, operation, FEW)
        found[operation] = round(more / (MANY - FEW))
    return found | measure_http(programs, profiles) | measure_http(programs, profiles, USES, "-features")


def table(found: dict[str, int], record: dict[str, int]) -> str:
    lines = [("", "instructions", "recorded", "")]
    for operation, instructions in found.items():
        recorded = record.get(operation)
        lines.append((operation, f"{instructions:,}", f"{recorded:,}" if recorded else "none",
                      f"{instructions / recorded - 1:+.1%}" if recorded else ""))
    return "\n".join(aligned(lines))


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="scripts/bench --check", allow_abbrev=False)
    parser.add_argument("--programs", type=Path, required=True, help="folder of distrikv-operations and distrikvd")
    parser.add_argument("--profiles", type=Path, help="folder for the profiles of the HTTP requests")
    parser.add_argument("--write", action="store_true", help="record the new counts")
    options = parser.parse_args(arguments)
    record = json.loads(RECORD.read_text()) if RECORD.exists() else {}
    try:
        found = measure(options.programs, options.profiles)
    except (Failed, OSError) as problem:
        say(f"error: {problem}")
        return 1
    print(table(found, record))
    if options.write:
        RECORD.write_text(json.dumps(found, indent=2) + "\n")
        return 0
    slower = [name for name in found if found[name] > record.get(name, 0) * (1 + TOLERANCE)]
    print(f"\nMore than {TOLERANCE:.0%} above the recorded count: {', '.join(slower) or 'none'}.")
    return 1 if slower else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
