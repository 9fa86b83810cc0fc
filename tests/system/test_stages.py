"""Which builds and stages each mode of scripts/test has. A copy of the script runs in a checkout without sources or tests."""

import re

from checkout import CheckoutTest
from system_test import RELEASES

FASTER_STAGES = {"system", "unit", "e2e", "sim", "lint"}


class Stages(CheckoutTest):
    def plan(self, *options: str) -> tuple[set[str], set[str]]:
        """The presets that were built, and the names in the summary."""
        self.run_script("scripts/test", *options)
        summary = (self.checkout / "build/test-logs/results.txt").read_text()
        return set((self.checkout / "presets").read_text().split()), set(re.findall(r"(?m)^(\S+) +\d+ s", summary))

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

    def test_ci_builds_the_newest_release_only_if_it_is_missing(self) -> None:
        def outcome(*mode: str) -> tuple[bool, list[str]]:
            """Whether a build has failed, and the releases that are built."""
            self.plan(*mode, "--stage", "system")
            return ("release build" in (self.checkout / "build/test-logs/results.txt").read_text(),
                    [path.parent.name for path in self.checkout.glob("build/released/*/distrikvd")])

        self.stand_in("git", "tar --create --files-from /dev/null")
        self.stand_in("cmake", "exit 1")
        self.assertEqual(outcome("--ci"), (False, []))
        self.shared_release.rmdir()
        self.assertEqual(outcome(), (False, []))
        self.assertEqual(outcome("--ci"), (True, []))
        (self.checkout / "gateway/typescript").mkdir(parents=True)
        (self.checkout / "gateway/typescript/install-libraries").symlink_to("/bin/true")
        self.stand_in("cmake", "mkdir -p build/release/bin gateway/python/distrikv scripts ../npm\n"
                               "touch build/release/bin/distrikv{,d} ../npm/client.tgz; ln -sf /bin/true scripts/package")
        self.assertEqual(outcome("--ci"), (False, [RELEASES[-1]]))
        self.stand_in("cmake", "exit 1")
        self.assertEqual(outcome("--ci"), (False, [RELEASES[-1]]))

    def test_the_core_has_one_build(self) -> None:
        self.assertEqual(self.plan("--tier", "core"), ({"release"}, FASTER_STAGES))

    def test_the_gate_finds_a_named_stage_in_any_tier(self) -> None:
        for stage in "races", "helm":
            self.assertEqual(self.plan("--gate", "--stage", stage)[1], {stage})

    def test_a_stage_of_ci_can_be_named_alone(self) -> None:
        self.assertEqual(self.plan("--stage", "fuzz"), ({"asan"}, {"fuzz"}))
