"""Chooses the tests of one step of scripts/test, and prints their number. It fails if ctest has no test to choose from.

It makes a folder for ctest, because two runs of ctest cannot share one. There the chosen tests have the label "chosen",
and the slots of their rows. The longest start first.
"""

import argparse
import pathlib

from listing import quoted, stages_and_names, start_plan, tests_in
from step import Step
from table import Row, Table

FIRST_COST = 10_000  # above the costs that the build sets


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("plan", type=pathlib.Path)
    parser.add_argument("source", type=pathlib.Path, help="a build folder, or a CMake file that adds tests")
    parser.add_argument("--preset", default="")
    parser.add_argument("--tiers", default="", help="separated by spaces (default: all)")
    parser.add_argument("--later", default="", help="the tiers that this run has still to do")
    parser.add_argument("--match", help="a regular expression of ctest")
    options, filters = parser.parse_known_args()
    file = start_plan(options.plan, options.source)
    tests = tests_in(options.plan, *filters, *(["--tests-regex", options.match] if options.match else []))
    if not tests and not options.match:
        raise SystemExit(f"ctest finds no tests in {options.source}.")
    table, step = Table(), Step(options.preset, options.tiers.split(), has_whole_groups=not options.match)
    with file.open("a", encoding="utf-8") as commands:
        for stage, name in stages_and_names(tests, options.preset):
            # A new test runs at once. check.py says that it needs a row.
            rows = table.rows_of(stage, name) or [Row(table.tiers_of(stage)[0], stage, 1, None, name)]
            row = next((row for row in rows if row.tier in step.tiers or not step.tiers), None)
            if row and any(other.tier in options.later.split() for other in rows):
                step.has_whole_groups = False  # a test of several tiers runs once, in the last of them
            elif row:
                cost = "" if row.is_group else f" COST {FIRST_COST + (row.seconds or 0) * row.slots}"
                commands.write(f"set_tests_properties({quoted(name)} PROPERTIES LABELS chosen PROCESSORS {row.slots}{cost})\n")
                step.stages[name] = stage
    step.save(options.plan)
    print(len(step.stages))


if __name__ == "__main__":
    main()
