#!/usr/bin/python3
"""Checks tiers.txt against the tests of a build, and prints the sum of the core and of each slice.

It fails if a sum exceeds its budget, if a test is in no tier, or if a row has no test.
"""

import argparse
import collections
import pathlib
import sys
import tempfile
from collections.abc import Collection, Iterator

from listing import SANITIZER_PRESETS, SCRIPTED_TESTS, Test, stages_and_names, start_plan, tests_in
from table import ROOT, STAGES_WITH_NODES, Table, row_name, title

SLICE = ROOT / "tests/tiers/slice.txt"
MEASURE = "tests/tiers/measure.py"


def problems_of_table(table: Table, current_slice: str) -> Iterator[str]:
    for tier in "core", *table.slices():
        if table.total(tier) > table.budget(tier):
            yield f"{title(tier)} takes {table.total(tier):.0f} s, and its budget is {table.budget(tier)} s. Move tests to another slice, or to a new one."
    for (tier, _, name), count in collections.Counter((row.tier, row.stage, row.name) for row in table.rows).items():
        if count > 1:
            yield f"{name} has {count} rows in {title(tier)}."
    for row in table.rows:
        if row.seconds is None and row.tier != "full":
            yield f"{row.name} has not been measured. Run {MEASURE} --tier {row.tier} --stage {row.stage}"
        if row.is_group and row.stage in STAGES_WITH_NODES and row.tier != "full":
            yield f"{row.name} would admit new tests with real nodes unmeasured. Give each test its own row."
    if table.slices() != [str(number + 1) for number in range(len(table.slices()))]:
        yield f"the slices must be numbered from 1 without a gap, not {', '.join(table.slices())}."
    if current_slice not in table.slices():
        yield f"{SLICE.name} names '{current_slice}', and the slices are {', '.join(table.slices())}."


def problems_of_tests(table: Table, tests: Collection[Test]) -> Iterator[str]:
    unbuilt = [test for test in tests if test.name.endswith("_NOT_BUILT")]
    for test in tests:
        if test.stage is None and test not in unbuilt:
            yield f"{test.name} is in no tier, because it has no label of a stage."
    used = set()
    for stage, name in stages_and_names(list(tests), "release"):
        rows = table.rows_of(stage, name)
        used |= {(row.stage, row.name) for row in rows}
        if not rows:
            yield f"{row_name(name)} is in no tier. Run {MEASURE} --new"
    for row in table.rows:
        if not unbuilt and row.stage not in SANITIZER_PRESETS and (row.stage, row.name) not in used:
            yield f"the stage {row.stage} has no test {row.name}. Rename or delete its row."


def all_tests(build: pathlib.Path) -> list[Test]:
    with tempfile.TemporaryDirectory() as folder:
        plan = pathlib.Path(folder)
        return [test for source in (build, SCRIPTED_TESTS) for test in tests_in(start_plan(plan, source).parent)]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", nargs="?", type=pathlib.Path, default=ROOT / "build/release", help="default: build/release")
    build = parser.parse_args().build
    if not (build / "CTestTestfile.cmake").is_file():
        parser.error(f"{build} has no tests: run scripts/build --tests")
    table = Table()
    for tier in "core", *table.slices():
        print(f"{title(tier):<10}{table.total(tier):5.0f} s of {table.budget(tier)}")
    problems = [*problems_of_table(table, SLICE.read_text(encoding="utf-8").strip()), *problems_of_tests(table, all_tests(build))]
    for problem in problems:
        print(f"tests/tiers/tiers.txt: {problem}")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
