"""The check of `distrikv history` finds each kind of wrong list."""

import unittest

from doors import Answer
from history import Call
from past import ListedHistory
from workload import put

CUTS = {1: (0, 1), 2: (10, 11), 3: (20, 21)}
WRITES = [Call(1, put(b"k", b"%d" % seq), Answer("ok", version=(1, seq)), seq, seq + 0.5) for seq in (4, 5)]


def line(seq, point=2, event="put"):
    return {"event": event, "key": "k", "value": str(seq), "version": f"1-{seq}", "point": {"number": point}}


def gap(point):
    return {"event": "gap", "point": {"number": point}}


class Check(unittest.TestCase):
    def test_true_lists_pass(self):
        for lines in [line(4), line(5)], [gap(2), line(5, event="value")]:
            listed = ListedHistory(lines, CUTS)
            self.assertEqual([*listed.problems(WRITES), *listed.state_problems(3, {b"k": b"5"})], [])
            self.assertTrue(list(listed.state_problems(3, {b"k": b"4"})))

    def test_lost_repeated_reordered_invented_and_misdated_changes_fail(self):
        for lines in ([line(5)], [line(5), gap(3)], [line(4), line(5), line(5)], [line(5), line(4)], [line(4), line(5), line(6)],
                      [line(4), line(5, point=3)]):
            self.assertTrue(list(ListedHistory(lines, CUTS).problems(WRITES)), lines)
