"""Runs the failed tests of a step again, for the gate. It exits with 0 if each of them has then passed three times, alone.

    rerun.py PLAN RARE LOGS

PLAN is the step's folder from plan.py, with ctest's report.xml. For each test that passes, a line with its name and
the path of its first log is appended to the file RARE. That log goes into the folder LOGS.
Of a test that consists of unittest cases, only the failed cases run again.
"""

import pathlib
import re
import subprocess
import sys
import time

from failures import googletest_failures, unittest_failures, why_final
from listing import Test, quoted, tests_in
from step import Step, outcomes_in
from table import STAGES_WITH_NODES

RERUNS = 3
TOO_MANY = 3  # rare failures in one run of the gate


def is_googletest(test: Test) -> bool:
    return any(word.startswith("--gtest_filter=") for word in test.command)


def run_alone(test: Test, cases: list[str], folder: pathlib.Path) -> tuple[bool, str]:
    """Returns whether it passed, and its output. A skipped test has not passed."""
    command = [*test.command, *(word for case in cases for word in ("-k", f"*{case}", "-k", f"*{case}.*"))]
    properties = {name: ";".join(value) if isinstance(value, list) else value for name, value in test.properties.items()
                  if name in ("ENVIRONMENT", "TIMEOUT", "WORKING_DIRECTORY")}
    folder.mkdir(exist_ok=True)
    (folder / "report.xml").unlink(missing_ok=True)
    (folder / "CTestTestfile.cmake").write_text(
        f"add_test(again {' '.join(map(quoted, command))})\n"
        + "".join(f"set_tests_properties(again PROPERTIES {name} {quoted(value)})\n" for name, value in properties.items()), encoding="utf-8")
    subprocess.run(["ctest", "--output-junit", "report.xml", "--test-output-size-passed", "1000000"], cwd=folder, capture_output=True, check=False)
    [outcome] = outcomes_in(folder)
    has_run = re.search(r"^Ran [1-9].*\n\nOK$" if cases else r"^\[  PASSED  \] 1 test", outcome.output, re.MULTILINE)
    return outcome.passed and bool(has_run), outcome.output


def passes_again(test: Test, cases: list[str], folder: pathlib.Path) -> bool:
    for number in range(1, RERUNS + 1):
        print(f"Rerun {number} of {RERUNS}: {test.name}", *cases, flush=True)
        passed, output = run_alone(test, cases, folder)
        if not passed:
            print(f"It failed again:\n{output[-20_000:]}")
            return False
    return True


def main(plan: pathlib.Path, rare: pathlib.Path, logs: pathlib.Path) -> bool:
    failed = {outcome.name: outcome.output for outcome in outcomes_in(plan) if outcome.failed}
    stages = Step.load(plan).stages
    tests = [test for test in tests_in(plan) if test.name in failed]
    cases, is_final = {}, False
    for test in tests:
        output = failed[test.name]
        failures = googletest_failures(output) if is_googletest(test) else unittest_failures(output)
        cases[test.name] = sorted({failure.case for failure in failures if failure.case})
        if reason := why_final(output, failures) if stages[test.name] in STAGES_WITH_NODES else "a test without real nodes":
            print(f"Not run again: {test.name} ({reason})")
            is_final = True
    if is_final or not tests:
        return False
    for test in tests:
        if not passes_again(test, cases[test.name], plan / "again"):
            return False
        names = [f"{test.name}: {case}" for case in cases[test.name]] or [test.name]
        logs.mkdir(exist_ok=True)
        log = logs / f"{time.strftime('%Y%m%d-%H%M%S')}-{re.sub(r'[^A-Za-z0-9_.]', '-', test.name)}.log"
        log.write_text(failed[test.name], encoding="utf-8")
        with rare.open("a", encoding="utf-8") as file:
            file.writelines(f"{name}\t{log}\n" for name in names)
        if len(rare.read_text(encoding="utf-8").splitlines()) >= TOO_MANY:
            print(f"{TOO_MANY} rare failures fail the gate.")
            return False
    return True


if __name__ == "__main__":
    sys.exit(0 if main(*map(pathlib.Path, sys.argv[1:])) else 1)
