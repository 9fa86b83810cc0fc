"""The quick tests: the table of limits matches the clients, and the comparison judges as README.md says."""

import unittest

from limits import Limit, differences, limits, sources
from score import Score, within

MOST_LIMITS_OF_CALLS, MOST_LIMITS_OF_QUEUES = 172, 28


def score_of(counts, chances=100):
    score = Score()
    for name, count in counts.items():
        score.add(name, count, chances)
    return score


class Limits(unittest.TestCase):
    def test_the_table_matches_the_sources(self):
        self.assertEqual(list(differences(limits(), sources())), [], "update limits.txt")

    def test_the_table_does_not_grow(self):
        for is_of_queues, most in (False, MOST_LIMITS_OF_CALLS), (True, MOST_LIMITS_OF_QUEUES):
            self.assertLessEqual(sum(row.is_of_queues == is_of_queues for row in limits()), most, "see README.md: the failure handling is frozen")

    def test_it_notices_each_kind_of_edit(self):
        rows = [Limit("go", "a.go", (100,), "pause = 100 * time.Millisecond"), Limit("go", "a.go", (), "most = 16")]
        source = 'const pause = 100 * time.Millisecond // 2 of them\nconst most  = 16\nvar name = "v2"\nif left > 0 {}\n'
        self.assertEqual(list(differences(rows, {("go", "a.go"): source})), [])
        for old, new in (("100", "1000"), ("16", "160"), ("16", "16 << 10"), ("const most  = 16", ""), ("> 0", "> timeout/4"),
                         ("> 0", "> time.Second"), ("> 0", "> 0.5")):
            with self.subTest(new):
                self.assertTrue(list(differences(rows, {("go", "a.go"): source.replace(old, new)})))

    def test_it_notices_wrong_milliseconds(self):
        for code in "pause = 2 * time.Second", "PAUSE_MS = 2_000":
            for ms, count in (2000, 0), (200, 1):
                self.assertEqual(len(list(differences([Limit("go", "a", (ms,), code)], {("go", "a"): code}))), count, code)


class Scores(unittest.TestCase):
    def test_a_longer_deadline_may_lose_only_the_margin(self):
        score = score_of({within("put", 90): 90, within("put", 110): 70, within("put", 1000): 69, within("get", 2000): 0})
        self.assertEqual(score.drops(), [(within("put", 90), within("put", 1000))])

    def test_a_count_may_differ_from_the_releases_only_by_the_margin(self):
        for name, chances, released, allowed, worse in ("put", 100, 90, 70, 69), ("connections", 1, 100, 170, 171):
            release = score_of({name: released}, chances)
            self.assertEqual([score_of({name: count}, chances).is_worse(name, release) for count in (allowed, worse)], [False, True])
