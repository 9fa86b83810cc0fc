"""What a step of scripts/test leaves in its folder: the tests that plan.py chose, and ctest's report on them."""

import dataclasses
import json
import pathlib
import re
from xml.etree import ElementTree


@dataclasses.dataclass
class Step:
    preset: str
    tiers: list[str]
    has_whole_groups: bool  # no test of these tiers was left out
    stages: dict[str, str] = dataclasses.field(default_factory=dict)  # by test

    def save(self, plan: pathlib.Path) -> None:
        (plan / "step.json").write_text(json.dumps(dataclasses.asdict(self)), encoding="utf-8")

    @staticmethod
    def load(plan: pathlib.Path) -> "Step":
        return Step(**json.loads((plan / "step.json").read_text(encoding="utf-8")))


@dataclasses.dataclass
class Outcome:
    """A skipped test has neither passed nor failed."""

    name: str
    seconds: float
    passed: bool
    failed: bool
    output: str = ""


def outcomes_in(plan: pathlib.Path) -> list[Outcome]:
    outcomes = []
    for case in ElementTree.parse(plan / "report.xml").iter("testcase"):
        output, has_run = case.findtext("system-out", ""), case.get("status") == "run"
        # ctest also reports a test as skipped if its program is missing.
        is_skipped = case.get("status") == "disabled" or any(skip.get("message", "").startswith("SKIP_") for skip in case.iter("skipped"))
        has_only_skips = re.search(r"^Ran (\d+) tests? in .*\n\nOK \(skipped=\1\)$", output, re.MULTILINE)
        outcomes.append(Outcome(case.attrib["name"], float(case.attrib["time"]), has_run and not has_only_skips, not has_run and not is_skipped, output))
    return outcomes
