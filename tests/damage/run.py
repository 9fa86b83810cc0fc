"""Damages files of real data folders, and checks that every answer is right or an error. See README.md."""

import argparse
import collections
import concurrent.futures
import contextlib
import dataclasses
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
import traceback

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[1:1] = [str(ROOT / "tests/system"), str(ROOT / "gateway/python")]

from case import Case
from file_damage import KINDS
from model import Failure
from templates import COMPRESSED_SHAPES, SHAPES, Template

TMPFS = pathlib.Path("/dev/shm")
KEPT_PER_TEMPLATE = 3


@dataclasses.dataclass(frozen=True)
class Result:
    copies: int
    part: str
    kind: str
    outcome: str  # in capitals if the case failed


def run_case(case: Case) -> tuple[str, str]:
    """Returns the outcome, and what went wrong."""
    try:
        return case.run(), ""
    except Failure as failure:
        return failure.outcome, str(failure)
    except (AssertionError, subprocess.TimeoutExpired):
        return "STUCK", traceback.format_exc()


def run_cases(numbers: list[int], options: argparse.Namespace) -> list[Result]:
    """All of one template."""
    shape, results = options.shapes[numbers[0] % len(options.shapes)], []
    mode = "--compression " if shape in COMPRESSED_SHAPES else ""
    has_tmpfs = os.access(TMPFS, os.W_OK) and shutil.disk_usage(TMPFS).free > 1 << 30
    with tempfile.TemporaryDirectory(prefix="damage-sweep-", dir=TMPFS if has_tmpfs else None) as folder:
        template = Template(shape, pathlib.Path(folder), options.programs, options.seed)
        with contextlib.closing(template.cluster):
            template.build()
            for number in numbers:
                case, began = Case(template, options.seed, number, options.patience), time.monotonic()
                outcome, problem = run_case(case)
                results.append(Result(shape.copies, case.damage.part, case.damage.kind, outcome))
                text = f"{outcome} in {time.monotonic() - began:.1f} s: {mode}--seed {options.seed} --case {number}: {case}"
                if problem:
                    text += f"\n  {problem.strip()}"
                if problem and sum(result.outcome.isupper() for result in results) <= KEPT_PER_TEMPLATE:
                    kept = pathlib.Path(tempfile.mkdtemp(prefix="damage-sweep-")) / f"case-{number}"
                    case.keep(kept)
                    text += f"\n  Data and logs: {kept}"
                if problem or options.verbose:
                    print(text, flush=True)
    return results


def summary_of(results: list[Result]) -> str:
    counts = collections.Counter(result.outcome for result in results)
    return ", ".join(f"{count} {outcome}" for outcome, count in sorted(counts.items())) or "-"


def print_table(title: str, results: list[Result]) -> None:
    rows = [["", *KINDS]]
    for part in sorted({result.part for result in results}):
        rows.append([part, *(summary_of([one for one in results if (one.part, one.kind) == (part, kind)]) for kind in KINDS)])
    widths = [max(map(len, column)) for column in zip(*rows)]
    print(f"\n{title}: {summary_of(results)}")
    for row in rows:
        print("  ".join(cell.ljust(width) for cell, width in zip(row, widths)).rstrip())


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/damage-sweep", description=__doc__.replace("README", "tests/damage/README"),
                                     epilog="Exit codes: 0 all cases passed, 1 some failed, 2 wrong usage.")
    parser.add_argument("--cases", type=int, default=2000, metavar="N", help="how many to run (default: 2000)")
    parser.add_argument("--case", type=int, action="append", metavar="NUMBER", help="run only this one; may be repeated")
    parser.add_argument("--seed", type=int, default=1, help="fixes the data and the damage (default: 1)")
    parser.add_argument("--compression", dest="shapes", action="store_const", const=COMPRESSED_SHAPES, default=SHAPES,
                        help="use stores with compressed values, and also damage their dictionaries")
    parser.add_argument("--jobs", type=int, default=len(SHAPES), metavar="N", help=f"cases at once (default and most: {len(SHAPES)})")
    parser.add_argument("--patience", type=float, default=60, metavar="SECONDS", help="time for a repair (default: 60)")
    parser.add_argument("--programs", type=pathlib.Path, default=os.environ.get("DISTRIKV_BIN"), metavar="DIR",
                        help="the folder of distrikvd and distrikv (default: $DISTRIKV_BIN, or build them)")
    parser.add_argument("--verbose", action="store_true", help="also print the cases that pass")
    options = parser.parse_args()
    if options.cases < 1 or options.jobs < 1:
        parser.error("--cases and --jobs must be at least 1")
    if options.programs is None:
        subprocess.run([ROOT / "scripts/build", "--target", "distrikvd", "--target", "distrikv"], check=True)
        options.programs = ROOT / "build/release/bin"
    options.programs = options.programs.resolve()
    if not all((options.programs / name).is_file() for name in ("distrikvd", "distrikv")):
        parser.error(f"{options.programs} lacks distrikvd or distrikv")
    return options


def main() -> int:
    options, began = parse_options(), time.monotonic()
    os.environ.pop("DISTRIKV_CREDENTIALS", None)
    by_template = collections.defaultdict(list)
    for number in options.case or range(options.cases):
        by_template[number % len(options.shapes)].append(number)
    with concurrent.futures.ProcessPoolExecutor(min(options.jobs, len(by_template))) as pool:
        runs = [pool.submit(run_cases, numbers, options) for numbers in by_template.values()]
        results = [result for run in runs for result in run.result()]
    for copies, title in (1, "A lone copy"), (2, "With a sound replica"):
        print_table(title, [result for result in results if result.copies == copies])
    failed = sum(result.outcome.isupper() for result in results)
    print(f"\n{len(results) - failed} passed, {failed} failed in {time.monotonic() - began:.0f} s")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
