#!/usr/bin/python3
"""Runs tests, and writes their seconds into tiers.txt. Use an idle machine with two cores and a warm cache.

Without options it measures the core and every slice. A test that fails or is skipped keeps its seconds.
A slow test leaves the group * for a row of its own. A new test gets a row: in the tier plain if it is quick, and
otherwise in that slice of its stage which has the most time left.
"""

import argparse
import dataclasses
import re
import subprocess
import sys
from collections.abc import Iterator

import check
from listing import stages_and_names
from step import Outcome, Step, outcomes_in
from table import ROOT, STAGES, Row, Table, row_name

SLOW_S = 6.0


def give_row(table: Table, stage: str, test: Outcome) -> None:
    """To a test that is new, or too slow for the group of all quick tests."""
    rows = table.rows_of(stage, test.name)
    if not rows:
        tiers = table.tiers_of(stage)
        slices = [tier for tier in tiers if tier.isdigit()]
        tier = tiers[0] if not slices or (test.seconds < SLOW_S and tiers[0] == "plain") else min(slices, key=table.total)
        table.rows.append(Row(tier, stage, 1, test.seconds, row_name(test.name)))
    elif rows[0].name == "*" and test.seconds >= SLOW_S:
        # In the group's other tiers, its sum has this test's seconds until they are measured again.
        table.rows += [dataclasses.replace(row, name=row_name(test.name), seconds=0) for row in rows]


def update(table: Table, step: Step, tests: list[Outcome]) -> None:
    for test in tests:
        if test.passed:
            give_row(table, step.stages[test.name], test)
    for row in table.rows:
        if row.is_group and step.has_whole_groups and row.tier in step.tiers and row.stage in step.stages.values():
            row.seconds = 0
    for test in tests:
        for row in table.rows_of(step.stages[test.name], test.name):
            if row.tier in step.tiers and (step.has_whole_groups if row.is_group else test.passed):
                row.seconds = test.seconds + ((row.seconds or 0) if row.is_group else 0)


def record_last_run() -> None:
    table, state = Table(), ROOT / "build/test-logs/state"
    if not (state / "options").is_file() or not (state / "options").read_text(encoding="utf-8").startswith("--tiers"):
        raise SystemExit("The table needs a run of scripts/test with --tier or --gate, and without DKV_SIM_SEEDS and DISTRIKV_BIN.")
    for report in sorted(state.glob("*/report.xml")):
        if (step := Step.load(report.parent)).preset != "conda":
            update(table, step, outcomes_in(report.parent))
    table.save()


def runs(options: argparse.Namespace) -> Iterator[list[str]]:
    """The options of each run of scripts/test."""
    table = Table()
    if options.new:
        if subprocess.run([ROOT / "scripts/build", "--tests", "--strict"], check=False).returncode != 0:
            sys.exit(1)
        tests = stages_and_names(check.all_tests(ROOT / "build/release"), "release")
        for stage in STAGES:
            if names := [re.sub(r"([][.*+?^$()|\\])", r"\\\1", name) for its, name in tests if its == stage and not table.rows_of(its, name)]:
                yield ["--tier", table.tiers_of(stage)[0], "--stage", stage, "--match", f"^({'|'.join(names)})$"]
        return
    stages = [word for stage in options.stage for word in ("--stage", stage)]
    tiers = options.tier or ["core", *table.slices()]
    if options.match:
        yield [*(word for tier in tiers for word in ("--tier", tier)), *stages, "--match", options.match]
        return
    wanted = {"core" if tier == "plain" else tier for stage in options.stage or STAGES for tier in table.tiers_of(stage)}
    for tier in options.tier or [tier for tier in tiers if tier in wanted] or ["full"]:
        yield ["--tier", tier, *stages]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--tier", action="append", help="plain, core, the number of a slice, or full; may be repeated")
    parser.add_argument("--stage", action="append", default=[], choices=STAGES, metavar="NAME", help="may be repeated")
    parser.add_argument("--match", metavar="REGEX", help="only these tests; the sums of groups stay as they are")
    parser.add_argument("--new", action="store_true", help="only the tests that are in no tier")
    parser.add_argument("--last-run", action="store_true", help="run nothing, and take the seconds of the last run of scripts/test")
    options = parser.parse_args()
    if sum(map(bool, [options.new, options.last_run, options.tier or options.stage or options.match])) > 1:
        parser.error("--new and --last-run take no other options")
    worst = 0
    for arguments in [None] if options.last_run else runs(options):
        code = 0 if arguments is None else subprocess.run([ROOT / "scripts/test", "--strict", *arguments], check=False).returncode
        if code not in (0, 1):
            return code
        worst = max(worst, code)
        record_last_run()
    return max(worst, subprocess.run([sys.executable, check.__file__], check=False).returncode)


if __name__ == "__main__":
    sys.exit(main())
