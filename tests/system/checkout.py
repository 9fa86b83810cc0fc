"""The base class of the tests of scripts/test."""

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from nodes import PATIENCE_S, ROOT
from system_test import RELEASES


class CheckoutTest(unittest.TestCase):
    """Has a checkout with a copy of the test scripts, and without sources or tests. It installs and builds nothing."""

    def setUp(self) -> None:
        self.checkout = checkout = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "checkout"
        for folder in ".ci", "scripts", "tests/tiers", "tests/report":
            shutil.copytree(ROOT / folder, checkout / folder)
        shutil.copy(ROOT / "tests/scripted.cmake", checkout / "tests")
        (checkout / "scripts/install-dependencies").write_text("#!/bin/sh\n")
        (checkout / "scripts/build").write_text('#!/bin/sh\necho "$2" >>presets\n')
        self.shared_release = checkout.parent / "shared/released" / RELEASES[-1]
        self.shared_release.mkdir(parents=True)
        self.environment = {**os.environ, "PATH": f"{checkout}/bin:{os.environ['PATH']}"}
        for name in "DKV_SIM_SEEDS", "DISTRIKV_BIN":
            self.environment.pop(name, None)

    def run_script(self, script: str, *options: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([self.checkout / script, *options], env=self.environment, cwd=self.checkout, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=3 * PATIENCE_S, check=False)

    def stand_in(self, program: str, script: str) -> None:
        """Replaces a program of the system."""
        file = self.checkout / "bin" / program
        file.parent.mkdir(exist_ok=True)
        file.write_text(f"#!/bin/bash\n{script}\n")
        file.chmod(0o755)
