"""The alert rules, evaluated by Prometheus's own tool."""

import pathlib
import re
import subprocess
import unittest

import yaml

CASES = pathlib.Path(__file__).with_name("alerts_test.yml")
RULES = pathlib.Path(__file__).resolve().parents[2] / "scripts/prometheus/alerts.yml"
RUNBOOK = RULES.parents[2] / "gateway/docs/findings.md"


class Alerts(unittest.TestCase):
    def test_the_rules_fire_when_they_should(self) -> None:
        done = subprocess.run(["promtool", "test", "rules", CASES], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_every_rule_has_a_case_in_which_it_fires(self) -> None:
        self.assertEqual(set(re.findall(r"- alert: (\w+)", RULES.read_text())),
                         set(re.findall(r"- alertname: (\w+)", CASES.read_text())))

    def test_every_rule_names_its_entry_in_the_runbook_and_the_critical_ones_come_first(self) -> None:
        [group] = yaml.safe_load(RULES.read_text())["groups"]
        rules = {rule["alert"]: rule for rule in group["rules"]}
        entries = re.findall(r"(?m)^### (\w+)\n\n.+\.\n.+\.$", RUNBOOK.read_text())  # a line for the meaning, and one for the remedy
        self.assertCountEqual(entries, rules)
        self.assertEqual(entries, sorted(entries, key=lambda name: rules[name]["labels"]["severity"] != "critical"))
        for name, rule in rules.items():
            self.assertEqual(rule["annotations"]["runbook"], f"{RUNBOOK.name}#{name.lower()}")

    def test_a_rule_is_silenced_only_by_rules_that_exist(self) -> None:
        names = set(re.findall(r"- alert: Distrikv(\w+)", RULES.read_text()))
        causes = {name for names in re.findall(r'alertname=~?"Distrikv\(?([\w|]+)', RULES.read_text()) for name in names.split("|")}
        self.assertIn("DiskFull", causes)
        self.assertLessEqual(causes, names)

    def test_the_scrape_configuration_is_valid(self) -> None:
        done = subprocess.run(["promtool", "check", "config", "--syntax-only", RULES.with_name("prometheus.yml")],
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
