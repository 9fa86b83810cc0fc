"""The counter outside the store notices what a broken lock would cause."""

import pathlib
import tempfile
import unittest

from fencing import FencedCounter
from journal import Journal

NONE, FIRST, SECOND = (0, 0), (1, 7), (2, 3)


class Fencing(unittest.TestCase):
    def setUp(self):
        self.journal = Journal(pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())))
        self.addCleanup(self.journal._file.close)
        self.counter = FencedCounter(self.journal)

    def overtake(self, paused, other):
        """One holder is paused between its read and its write. Returns whether that write is accepted."""
        stale = self.counter.read(paused, NONE)
        self.assertTrue(self.counter.write(other, self.counter.read(other, NONE) + 1))
        return self.counter.write(paused, stale + 1)

    def test_a_paused_holder_is_fenced_out(self):
        self.assertFalse(self.overtake(FIRST, SECOND))
        self.assertEqual((self.counter.value, self.journal.violations), (1, {}))

    def test_two_holders_of_one_token_lose_an_update(self):
        self.assertTrue(self.overtake(FIRST, FIRST))
        self.assertIn("lost update", self.journal.violations["lock"][-1])

    def test_a_token_must_exceed_those_given_before_the_acquisition_began(self):
        self.counter.read(SECOND, NONE)
        self.assertIsNone(self.counter.read(FIRST, SECOND))
        self.assertIn("is not new", self.journal.violations["lock"][0])

    def test_a_holder_that_is_paused_before_its_read_is_only_refused(self):
        self.counter.read(SECOND, NONE)
        self.assertIsNone(self.counter.read(FIRST, NONE))
        self.assertEqual(self.journal.violations, {})
