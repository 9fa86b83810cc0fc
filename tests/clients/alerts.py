"""The alert rules, evaluated by Prometheus's own tool."""

import pathlib
import re
import subprocess
import unittest

CASES = pathlib.Path(__file__).with_name("alerts_test.yml")
RULES = pathlib.Path(__file__).resolve().parents[2] / "scripts/prometheus/alerts.yml"


class Alerts(unittest.TestCase):
    def test_the_rules_fire_when_they_should(self) -> None:
        done = subprocess.run(["promtool", "test", "rules", CASES], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_every_rule_has_a_case_in_which_it_fires(self) -> None:
        self.assertEqual(set(re.findall(r"- alert: (\w+)", RULES.read_text())),
                         set(re.findall(r"- alertname: (\w+)", CASES.read_text())))


if __name__ == "__main__":
    unittest.main(verbosity=2)
