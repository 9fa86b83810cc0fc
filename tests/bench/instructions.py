"""scripts/bench --check: how many instructions an operation takes, beside what is on record.

distrikv-operations does many of one kind in one thread, and Valgrind's callgrind counts. Of two runs one does more: by what
it needs more the operations are known, without the start. Neither the machine's speed nor what else it does matters."""

import argparse
import json
import re
import subprocess
import sys
from pathlib import Path

from servers import Failed
from session import say
from tables import aligned

RECORD = Path(__file__).with_name("instructions.json")
OPERATIONS = ("get", "put", "replicate", "http-get")
TOLERANCE = 0.05
FEW, MANY = 1_000, 3_000


def collected(program: Path, operation: str, count: int) -> int:
    """Instructions of one run."""
    try:
        done = subprocess.run(["valgrind", "--tool=callgrind", "--callgrind-out-file=/dev/null", str(program), operation, str(count)],
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    except FileNotFoundError:
        raise Failed("valgrind is missing: scripts/install-dependencies --bench installs it") from None
    found = re.search(r"Collected : (\d+)", done.stderr)
    if done.returncode != 0 or found is None:
        raise Failed(f"{program.name} {operation} exited with {done.returncode}: {done.stderr.strip()}")
    return int(found[1])


def measure(programs: Path) -> dict[str, int]:
    program = programs / "distrikv-operations"
    found = {}
    for operation in OPERATIONS:
        say(f"counting {operation}")
        more = collected(program, operation, MANY) - collected(program, operation, FEW)
        found[operation] = round(more / (MANY - FEW))
    return found


def table(found: dict[str, int], record: dict[str, int]) -> str:
    lines = [("", "instructions", "recorded", "")]
    for operation, instructions in found.items():
        recorded = record.get(operation)
        lines.append((operation, f"{instructions:,}", f"{recorded:,}" if recorded else "none",
                      f"{instructions / recorded - 1:+.1%}" if recorded else ""))
    return "\n".join(aligned(lines))


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="scripts/bench --check", allow_abbrev=False)
    parser.add_argument("--programs", type=Path, required=True, help="folder of distrikv-operations")
    parser.add_argument("--write", action="store_true", help="record the new counts")
    options = parser.parse_args(arguments)
    record = json.loads(RECORD.read_text()) if RECORD.exists() else {}
    try:
        found = measure(options.programs)
    except Failed as problem:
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
