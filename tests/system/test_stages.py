"""Which builds and stages each mode of scripts/test has. A copy of the script runs in a checkout without sources or tests."""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from nodes import PATIENCE_S, ROOT
from system_test import RELEASES

FASTER_STAGES = {"system", "unit", "e2e", "sim", "lint"}


class Stages(unittest.TestCase):
    def setUp(self) -> None:
        self.checkout = checkout = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "checkout"
        scripts = shutil.copytree(ROOT / "scripts", checkout / "scripts")
        (scripts / "install-dependencies").write_text("#!/bin/sh\n")
        (scripts / "build").write_text('#!/bin/sh\necho "$2" >>presets\n')
        self.shared_release = checkout.parent / "shared/released" / RELEASES[-1]
        self.shared_release.mkdir(parents=True)

    def plan(self, *options: str) -> tuple[set[str], set[str]]:
        """The presets that were built, and the names in the summary. Programs in the checkout's `bin` replace the system's."""
        checkout = self.checkout
        subprocess.run([checkout / "scripts/test", *options], env={**os.environ, "PATH": f"{checkout}/bin:{os.environ['PATH']}"},
                       capture_output=True, timeout=PATIENCE_S, check=False)
        summary = (checkout / "build/test-logs/results.txt").read_text()
        return set((checkout / "presets").read_text().split()), set(re.findall(r"(?m)^(\S+) +\d+ s", summary))

    def test_the_plain_run_has_one_build(self) -> None:
        self.assertEqual(self.plan(), ({"release"}, FASTER_STAGES))

    def test_ci_adds_the_sanitizers_and_fuzzing(self) -> None:
        presets, stages = self.plan("--ci")
        self.assertEqual(presets, {"release", "asan", "tsan"})
        self.assertLessEqual(FASTER_STAGES | {"tsan", "races", "fuzz", "asan", "clients"}, stages)

    def test_a_folder_with_dev_builds_no_other_preset(self) -> None:
        folder = self.checkout / "tests/actors/log"
        folder.mkdir(parents=True)
        (folder / "CMakeLists.txt").touch()
        self.assertEqual(self.plan(str(folder), "--dev"), ({"dev"}, {"tests/actors/log"}))
        self.assertEqual(self.plan(str(folder)), ({"dev", "release"}, {"tests/actors/log", "sim"}))

    def stand_in(self, program: str, script: str) -> None:
        file = self.checkout / "bin" / program
        file.parent.mkdir(exist_ok=True)
        file.write_text(f"#!/bin/bash\n{script}\n")
        file.chmod(0o755)

    def test_ci_builds_the_newest_release_only_if_it_is_missing(self) -> None:
        def outcome(*mode: str) -> tuple[bool, list[str]]:
            """Whether a build has failed, and the releases that are built."""
            self.plan(*mode, "--stage", "system")
            return ("newest release" in (self.checkout / "build/test-logs/results.txt").read_text(),
                    [path.parent.name for path in self.checkout.glob("build/released/*/distrikvd")])

        self.stand_in("git", "tar --create --files-from /dev/null")
        self.stand_in("cmake", "exit 1")
        self.assertEqual(outcome("--ci"), (False, []))
        self.shared_release.rmdir()
        self.assertEqual(outcome(), (False, []))
        self.assertEqual(outcome("--ci"), (True, []))
        self.stand_in("cmake", "mkdir -p build/release/bin gateway/python/distrikv; touch build/release/bin/distrikv{,d}")
        self.assertEqual(outcome("--ci"), (False, [RELEASES[-1]]))
        self.stand_in("cmake", "exit 1")
        self.assertEqual(outcome("--ci"), (False, [RELEASES[-1]]))

    def test_ctest_accepts_the_lists_of_slow_tests(self) -> None:
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "CTestTestfile.cmake").write_text("add_test(chaos.cities true)\nadd_test(quick true)\n")
        for name in "long.txt", "full.txt":
            patterns = re.findall(r"(?m)^[^#\n].*", (ROOT / "tests" / name).read_text())
            listed = subprocess.check_output(["ctest", "--show-only", "--exclude-regex", "|".join(patterns)], cwd=folder, text=True)
            self.assertEqual(re.findall(r"#\d+: (.*)", listed), ["quick"], name)

    def test_a_stage_of_ci_can_be_named_alone(self) -> None:
        self.assertEqual(self.plan("--stage", "fuzz"), ({"asan"}, {"fuzz"}))
