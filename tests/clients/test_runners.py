#!/usr/bin/python3
"""Runs the tests of gateway/docs/frameworks.md with its commands: test_runners.py [OPTION of unittest]...

DKV_PROGRAMS names the folder of distrikv and distrikvd."""

import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "system"), str(TESTS / "conformance"), str(TESTS.parent / "gateway/python")]

import go_door  # noqa: E402
import typescript_door  # noqa: E402
from manual import Page  # noqa: E402
from nodes import PATIENCE_S, PROGRAMS, ROOT  # noqa: E402
from system_test import SystemTest  # noqa: E402

MANUAL = Page(ROOT / "gateway/docs/frameworks.md")


class Runners(SystemTest):
    def setUp(self) -> None:
        self.project = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, text in MANUAL.files().items():
            (self.project / name).write_text(text, encoding="utf-8")

    def output_of(self, runner: str, **variables: str) -> str:
        [command] = (block for block in MANUAL.blocks("sh") if runner in block)
        environment = {**os.environ, "PATH": f"{PROGRAMS}:{os.environ['PATH']}", **variables}
        return self.succeeds(subprocess.run(command.split(), cwd=self.project, env=environment, capture_output=True, text=True,
                                            timeout=5 * PATIENCE_S, check=False))

    def test_pytest(self) -> None:
        path = f"{PROGRAMS}:/usr/bin:{os.environ['PATH']}"  # Debian's Python has the libraries
        self.assertIn("1 passed", self.output_of("pytest", PATH=path, PYTHONPATH=str(ROOT / "gateway/python"), PYTHONDONTWRITEBYTECODE="1"))

    def test_go(self) -> None:
        (self.project / "go.mod").write_text(f'module site\ngo 1.19\nrequire distrikv v0.0.0\nreplace distrikv => "{ROOT}/gateway/go"\n')
        self.assertRegex(self.output_of("go test", **go_door.GO_SETTINGS), r"^ok\s+site\s+[\d.]+s$")

    def test_node(self) -> None:
        package, sources = self.project / "node_modules/distrikv", typescript_door.PROJECT
        package.mkdir(parents=True)
        subprocess.run([sources / "install-libraries", package], check=True)
        subprocess.run([sources / "compile", package / "dist"], check=True)
        shutil.copy(sources / "package.json", package)
        self.assertIn(" pass 1\n", self.output_of("node --test"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
