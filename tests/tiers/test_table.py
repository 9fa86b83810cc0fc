"""The table's rules, its check, and how measurements change it."""

import pathlib
import tempfile
import unittest

import check
import listing
import measure
from step import Outcome, Step
from table import Table


class TableTest(unittest.TestCase):
    def table(self, *rows):
        self.path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "tiers.txt"
        self.path.write_text("\n".join(["# a comment", "budget core 100", "budget slice 60", *rows]))
        return Table(self.path)

    def saved_rows(self, table):
        table.save()
        return [" ".join(line.split()) for line in self.path.read_text().splitlines()[3:] if line]


class Rows(TableTest):
    def test_the_closest_row_applies(self):
        table = self.table("plain sim 3 9 *", "2 sim 3 9 *", "3 sim 3 9 Rules/*", "4 sim 3 9 Rules/M1", "5 unit 2 9 Rules/M12")
        tiers = [[row.tier for row in table.rows_of("sim", name)] for name in ("Seeds.A", "Rules/M12", "Rules/M1  # GetParam() = <17-1F>")]
        self.assertEqual(tiers, [["plain", "2"], ["3"], ["4"]])
        self.assertEqual(table.rows_of("e2e", "Seeds.A"), [])

    def test_a_sum_counts_slots_and_the_longest_test_of_each_stage(self):
        table = self.table("plain unit 2 90 *", "plain e2e 3 20 A", "core e2e 3 20 B", "core e2e 6 5 C", "core system 1 40 d", "1 e2e 1 7 E")
        self.assertEqual([table.total("core"), table.total("1")], [30 + 25 + 40, 7])

    def test_a_wrong_line_is_named(self):
        for line in "slice system 1 5 a", "1 sistem 1 5 a", "1 system 7 5 a", "1 system 1 5,5 a", "1 system 1 5":
            with self.assertRaisesRegex(SystemExit, "tiers.txt:4: expected"):
                self.table(line)


class Check(TableTest):
    def test_a_sum_may_not_exceed_its_budget(self):
        rows = "plain system 6 60 a", "core system 6 40 b", "1 system 6 60 c"
        self.assertEqual(list(check.problems_of_table(self.table(*rows), "1")), [])
        for row, problem in (("plain unit 6 1 *", "core takes 101 s"), ("1 e2e 1 1 D", "slice 1 takes 61 s"), ("2 e2e 1 - D", "not been measured"),
                             ("2 e2e 1 1 D.*", "its own row"), ("1 system 1 0 c", "c has 2 rows"), ("22 e2e 1 1 D", "without a gap")):
            [found] = check.problems_of_table(self.table(*rows, row), "1")
            self.assertIn(problem, found)
        [found] = check.problems_of_table(self.table(*rows), "2")
        self.assertIn("slice.txt names '2'", found)

    def test_every_test_needs_a_row_and_every_row_a_test(self):
        table = self.table("plain unit 2 9 *", "1 system 1 9 gone", "1 e2e 1 9 moved", "2 asan 2 9 *")
        tests = [listing.Test(name, [], {"LABELS": labels}) for name, labels in (("A.B", ["runtime"]), ("moved", ["e2e", "programs"]), ("bare", []))]
        self.assertEqual([problem.partition(". ")[0] for problem in check.problems_of_tests(table, tests)],
                         ["bare is in no tier, because it has no label of a stage.", "moved is in no tier",
                          "the stage system has no test gone", "the stage e2e has no test moved"])

    def test_rows_of_a_program_that_is_not_built_are_kept(self):
        self.assertEqual(list(check.problems_of_tests(self.table("1 e2e 1 9 A.B"), [listing.Test("e2e_test_NOT_BUILT", [], {})])), [])


class Measuring(TableTest):
    def measure(self, table, stage, tiers, seconds, whole=True, failed=()):
        tests = [Outcome(name, time, name not in failed, name in failed) for name, time in seconds.items()]
        measure.update(table, Step("release", tiers, whole, dict.fromkeys(seconds, stage)), tests)
        return self.saved_rows(table)

    def test_a_slow_test_leaves_its_group_and_keeps_its_tiers(self):
        rows = self.measure(self.table("plain sim 3 50 *", "2 sim 3 50 *"), "sim", ["2"], {"A": 1, "B": 2, "C": 30})
        self.assertEqual(rows, ["plain sim 3 50.0 *", "plain sim 3 0.0 C", "2 sim 3 3.0 *", "2 sim 3 30.0 C"])

    def test_a_group_that_all_tests_have_left_takes_no_time(self):
        self.assertEqual(self.measure(self.table("1 tsan 3 - *"), "tsan", ["1"], {"A": 30}), ["1 tsan 3 0.0 *", "1 tsan 3 30.0 A"])

    def test_a_new_slow_test_goes_to_the_slice_with_the_most_time_left(self):
        rows = self.measure(self.table("plain e2e 1 1 A", "1 e2e 3 50 B", "2 e2e 3 20 C", "3\tasan\t2\t1\t*"), "e2e", ["plain"], {"Quick": 1, "Slow": 10})
        self.assertEqual(rows, ["plain e2e 1 1.0 A", "plain e2e 1 1.0 Quick", "1 e2e 3 50.0 B", "2 e2e 3 20.0 C", "2 e2e 1 10.0 Slow", "3 asan 2 1.0 *"])

    def test_a_failed_test_and_a_part_of_a_group_change_nothing(self):
        rows = self.measure(self.table("1 unit 2 50 *", "1 unit 2 50 A", "1 unit 2 50 B"), "unit", ["1"], {"A": 1, "B": 2, "C": 3}, False, ["A"])
        self.assertEqual(rows, ["1 unit 2 50.0 *", "1 unit 2 50.0 A", "1 unit 2 2.0 B"])
