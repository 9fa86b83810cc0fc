"""The check of the watches notices a skipped event."""

import math
import pathlib
import tempfile
import time
import unittest
from collections.abc import Iterable, Iterator

from doors import Answer
from history import Call, History
from journal import Journal
from watchers import Event, Watcher

KEY = b"live/key"
GAP = Event("gap", b"", b"", None, "")
FIRST, SECOND, THIRD = (Event("put", KEY, b"v", (1, seq), "") for seq in (1, 3, 5))
DELETES = [Event("delete", KEY, b"", (1, seq), "") for seq in (2, 4)]


def call(op: str, answer: Answer, invoked: float = 0.0) -> Call:
    return Call(1, {"op": op, "key": KEY}, answer, invoked, invoked)


PUTS = [call("put", Answer("ok", version=event.version)) for event in (FIRST, SECOND, THIRD)]


class Watchers(unittest.TestCase):
    def missing(self, events: Iterable[Event], calls: list[Call]) -> list[str]:
        journal = Journal(pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())))
        self.addCleanup(journal._file.close)
        watcher = Watcher("test", iter(events), journal)
        watcher.thread.join()
        self.assertEqual(journal.violations, {})
        return watcher.missing(History(calls))

    def test_a_skipped_put_needs_a_gap_in_its_place(self) -> None:
        skipped = ["put of live/key, version (1, 3)"]
        self.assertEqual(self.missing([FIRST, SECOND, THIRD], PUTS), [])
        self.assertEqual(self.missing([FIRST, THIRD], PUTS), skipped)
        self.assertEqual(self.missing([FIRST, GAP, THIRD], PUTS), [])
        self.assertEqual(self.missing([FIRST, THIRD, GAP], PUTS), skipped)
        self.assertEqual(self.missing([GAP], [PUTS[1]._replace(invoked=math.inf)]), skipped)

    def test_each_delete_needs_its_own_event(self) -> None:
        calls = [call("delete", Answer("ok"))] * 2
        self.assertEqual(self.missing(DELETES, calls), [])
        self.assertEqual(len(self.missing(DELETES[:1], calls)), 1)

    def test_a_delete_in_a_gap_leaves_the_next_one_its_event(self) -> None:
        calls = [call("delete", Answer("ok"))]

        def events() -> Iterator[Event]:
            yield GAP
            calls.append(call("delete", Answer("ok"), time.monotonic()))
            yield DELETES[1]

        self.assertEqual(self.missing(events(), calls), [])

    def test_a_key_that_is_gone_needs_a_delete(self) -> None:
        calls = [call("get", Answer("not_found"), math.inf)]
        self.assertEqual(self.missing([FIRST, DELETES[0]], calls), [])
        self.assertEqual(len(self.missing([FIRST], calls)), 1)
