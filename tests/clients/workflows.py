#!/usr/bin/python3
"""Checks the GitHub workflows."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(1, str(ROOT / "tests/tiers"))

from table import Table  # noqa: E402

WORKFLOWS = ROOT / ".github/workflows"
ACTIONLINT = shutil.which("actionlint", path=f"{os.environ['PATH']}:{ROOT}/build/tools/bin")


class Workflows(unittest.TestCase):
    @unittest.skipUnless(ACTIONLINT, "actionlint is neither in PATH nor in build/tools")
    def test_actionlint_finds_nothing(self):
        done = subprocess.run([ACTIONLINT, *WORKFLOWS.glob("*.yml")], cwd=ROOT, capture_output=True, text=True, check=False)
        self.assertEqual((done.returncode, done.stdout + done.stderr), (0, ""))

    def test_the_daily_run_has_every_slice(self):
        [daily] = re.findall(r"\|\| '(\[.*\])'", (WORKFLOWS / "test.yml").read_text(encoding="utf-8"))
        self.assertEqual(json.loads(daily), ["core", *Table().slices()])


if __name__ == "__main__":
    unittest.main(verbosity=2)
