"""The shipped programs contain no way to turn a safety rule off (actors/safety_rule.hpp)."""

import subprocess
import unittest

from nodes import PROGRAMS

SWITCH = "dkv::SafetyRule::disabled()"


def symbols(program: str) -> str:
    command = ["nm", "--demangle", str(PROGRAMS / program)]
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


class SafetyRules(unittest.TestCase):
    def test_only_the_simulator_can_disable_a_rule(self) -> None:
        for program, can_disable in (("distrikv-sim", True), ("distrikvd", False), ("distrikv", False)):
            with self.subTest(program):
                listed = symbols(program)
                self.assertTrue("dkv::" in listed, "the program has no symbol table")
                self.assertEqual(SWITCH in listed, can_disable)
