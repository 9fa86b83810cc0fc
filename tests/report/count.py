"""Counts the tests of one stage of scripts/test, and prints "PASSED FAILED SKIPPED".

    count.py SKIPS UNITTEST_LOG
    count.py SKIPS CTEST_REPORT GTEST_REPORTS

It appends the name and the reason of each skipped test to the file SKIPS. Where one ctest test runs many GoogleTest or
unittest tests, it counts those.
"""

import dataclasses
import pathlib
import re
import sys
from xml.etree import ElementTree

NO_REASON = "no reason given"


@dataclasses.dataclass
class Count:
    passed: int = 0
    failed: int = 0
    skipped: list[tuple[str, str]] = dataclasses.field(default_factory=list)

    def add_unittest(self, log: str) -> bool:
        """Returns False if the log has no summary."""
        summary = re.search(r"^Ran (\d+) tests? in .*\n\n((?:OK|FAILED).*)", log, re.MULTILINE)
        if summary is None:
            return False
        numbers = {word: int(number) for word, number in re.findall(r"(\w+)=(\d+)", summary[2])}
        failed = numbers.get("failures", 0) + numbers.get("errors", 0)
        name, skipped = "", []
        for line in log.splitlines():
            if begun := re.match(r"\w+ \(([\w.]+)\)", line):
                name = begun[1]
            if reason := re.search(r"(?:^|\.\.\. )skipped ['\"](.*)['\"]$", line):
                skipped.append((name, reason[1]))
        skipped += [("", NO_REASON)] * (numbers.get("skipped", 0) - len(skipped))
        self.passed += max(0, int(summary[1]) - failed - len(skipped))
        self.failed += failed
        self.skipped += skipped
        return True

    def add_case(self, case: ElementTree.Element, name: str) -> None:
        if (skipped := case.find("skipped")) is not None:
            output = case.findtext("system-out") or skipped.get("message", "")
            # GoogleTest puts the reason below the file and line.
            reason = re.split(r"^.*:\d+(?:: Skipped)?\n", output, maxsplit=1, flags=re.MULTILINE)[-1].partition("\n")[0]
            self.skipped.append((name, reason or NO_REASON))
        elif case.find("failure") is not None:
            self.failed += 1
        else:
            self.passed += 1

    def add_ctest(self, report: pathlib.Path, gtest_reports: pathlib.Path) -> None:
        for case in ElementTree.parse(report).iter("testcase"):
            name, failed_before = case.get("name", ""), self.failed
            details = gtest_reports / f"{name}.xml"
            if details.is_file() and details.stat().st_size:
                for test in ElementTree.parse(details).iter("testcase"):
                    self.add_case(test, f"{test.get('classname')}.{test.get('name')}")
            elif fuzzed := re.findall(r"^[a-z_]+ +\d+ executions", case.findtext("system-out", ""), re.MULTILINE):
                self.passed += len(fuzzed)
            elif not self.add_unittest(case.findtext("system-out", "")):
                self.add_case(case, name)
            if case.find("failure") is not None and self.failed == failed_before:
                self.failed += 1  # after its last test, as with a memory leak


def main() -> None:
    skips, report, *gtest_reports = map(pathlib.Path, sys.argv[1:])
    count = Count()
    if gtest_reports:
        count.add_ctest(report, gtest_reports[0])
    else:
        count.add_unittest(report.read_text(encoding="utf-8", errors="replace"))
    with skips.open("a", encoding="utf-8") as file:
        file.writelines(f"{name}\t{reason}\n" for name, reason in count.skipped)
    print(count.passed, count.failed, len(count.skipped))


if __name__ == "__main__":
    main()
