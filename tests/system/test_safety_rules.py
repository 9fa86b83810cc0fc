"""One page states all safety rules, and the shipped programs cannot turn one off (actors/safety_rule.hpp)."""

import re
import subprocess
import unittest

from nodes import PROGRAMS, ROOT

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

    def test_the_simulator_refuses_a_name_that_selects_nothing(self) -> None:
        for options in ["--scenario"], ["--mutations", "--rule"]:
            done = subprocess.run([PROGRAMS / "distrikv-sim", *options, "mistyped"], check=False, capture_output=True, text=True)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn("mistyped", done.stderr)

    def test_the_page_states_every_rule_that_the_simulator_breaks(self) -> None:
        page = (ROOT / "actors/safety-rules.md").read_text(encoding="utf-8")
        rows = re.findall(r"(?m)^\| ([A-Z]\d+ )?([^|]+) \|", page)
        stated = {code + name for code, names in rows for name in names.split(", ")}
        mutations = (ROOT / "tests/sim/mutations.cpp").read_text(encoding="utf-8")
        broken = set(re.findall(r'"([A-Z]\d+ [^"]+)"', mutations) + re.findall(r'(?m)^ *\{"([^"]+)"', mutations))
        self.assertIn("R1 all-ack", broken)
        self.assertEqual(broken - stated, set())
