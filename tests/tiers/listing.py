"""Asks ctest which tests a folder has."""

import dataclasses
import json
import pathlib
import subprocess
from collections.abc import Sequence
from typing import Any

from table import ROOT, STAGES

SCRIPTED_TESTS = ROOT / "tests/scripted.cmake"
SANITIZER_PRESETS = ("asan", "tsan")


@dataclasses.dataclass
class Test:
    name: str
    command: list[str]
    properties: dict[str, Any]

    @property
    def stage(self) -> str | None:
        """In a build without sanitizers. A test program that is not built is listed as one test without a stage."""
        labels = self.properties.get("LABELS", [])
        if "programs" in labels:
            return "system"
        return "unit" if "runtime" in labels else next((label for label in labels if label in STAGES), None)


def quoted(text: object) -> str:
    """As an argument of a CMake command."""
    return f"[==[{text}]==]"


def start_plan(plan: pathlib.Path, source: pathlib.Path) -> pathlib.Path:
    """Makes `plan` a folder from which ctest runs the tests of a build folder or a CMake file. Returns the file that ctest reads."""
    plan.mkdir(parents=True, exist_ok=True)
    file = plan / "CTestTestfile.cmake"
    file.write_text(f"{'include' if source.suffix == '.cmake' else 'subdirs'}({quoted(source.absolute())})\n", encoding="utf-8")
    return file


def tests_in(plan: pathlib.Path, *options: str) -> list[Test]:
    """`options` are ctest's, to select tests."""
    done = subprocess.run(["ctest", "--test-dir", plan, "--show-only=json-v1", *options], capture_output=True, text=True, check=False)
    if done.returncode != 0 or not done.stdout.startswith("{"):  # as after a regular expression that it cannot compile
        raise SystemExit(f"ctest cannot list the tests:\n{done.stdout[:1000]}{done.stderr}")
    return [Test(test["name"], test.get("command", []), {entry["name"]: entry["value"] for entry in test.get("properties", [])})
            for test in json.loads(done.stdout)["tests"]]


def stages_and_names(tests: Sequence[Test], preset: str) -> list[tuple[str, str]]:
    """What identifies each test in the table."""
    return [(preset if preset in SANITIZER_PRESETS else test.stage, test.name) for test in tests if test.stage]
