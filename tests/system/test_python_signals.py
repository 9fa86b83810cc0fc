"""Runs applications/signal_cases.py with Debian's Python, and with 3.14, which runs signal handlers at more points."""

import os
import subprocess
import sys
import unittest

from nodes import ROOT
from system_test import SystemTest

NEW_PYTHON = ROOT / "build/tools/bin/python3.14"


class Signals(SystemTest):
    def passes_with(self, python: str) -> None:
        nodes = self.cluster({"s1": ["a"], "s2": ["a"]}, ["a"])
        environment = {**os.environ, "PYTHONPATH": str(ROOT / "gateway/python"), "DISTRIKV_NODES": nodes.rpc("a")}
        self.succeeds(subprocess.run([python, "-X", "faulthandler", ROOT / "tests/system/applications/signal_cases.py", "--failfast"],
                                     env=environment, capture_output=True, text=True, check=False))

    def test_debians_python(self) -> None:
        self.passes_with(sys.executable)

    @unittest.skipUnless(NEW_PYTHON.exists(), "needs scripts/install-dependencies --clients, with micromamba")
    def test_python_3_14(self) -> None:
        self.passes_with(str(NEW_PYTHON))
