"""Which builds and stages each mode of scripts/test has. A copy of the script runs in a checkout without sources or tests."""

import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from nodes import PATIENCE_S, ROOT

FASTER_STAGES = {"system", "unit", "e2e", "sim", "lint"}


class Stages(unittest.TestCase):
    def plan(self, *options: str) -> tuple[set[str], set[str]]:
        """The presets that were built, and the names in the summary."""
        checkout = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        scripts = shutil.copytree(ROOT / "scripts", checkout / "scripts")
        (scripts / "install-dependencies").write_text("#!/bin/sh\n")
        (scripts / "build").write_text('#!/bin/sh\necho "$2" >>presets\n')
        subprocess.run([scripts / "test", *options], capture_output=True, timeout=PATIENCE_S, check=False)
        summary = (checkout / "build/test-logs/results.txt").read_text()
        return set((checkout / "presets").read_text().split()), set(re.findall(r"(?m)^(\S+) +\d+ s", summary))

    def test_the_plain_run_has_one_build(self) -> None:
        self.assertEqual(self.plan(), ({"release"}, FASTER_STAGES))

    def test_ci_adds_the_sanitizers_and_fuzzing(self) -> None:
        presets, stages = self.plan("--ci")
        self.assertEqual(presets, {"release", "asan", "tsan"})
        self.assertLessEqual(FASTER_STAGES | {"tsan", "races", "fuzz", "asan", "clients"}, stages)

    def test_ctest_accepts_the_lists_of_slow_tests(self) -> None:
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "CTestTestfile.cmake").write_text("add_test(chaos.cities true)\nadd_test(quick true)\n")
        for name in "long.txt", "full.txt":
            patterns = re.findall(r"(?m)^[^#\n].*", (ROOT / "tests" / name).read_text())
            listed = subprocess.check_output(["ctest", "--show-only", "--exclude-regex", "|".join(patterns)], cwd=folder, text=True)
            self.assertEqual(re.findall(r"#\d+: (.*)", listed), ["quick"], name)

    def test_a_stage_of_ci_can_be_named_alone(self) -> None:
        self.assertEqual(self.plan("--stage", "fuzz"), ({"asan"}, {"fuzz"}))
