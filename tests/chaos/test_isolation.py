"""The checks of transactions notice what is planted: in a store under the real workloads, and in short histories."""

import itertools
import math
import pathlib
import random
import tempfile
import unittest

from doors import Answer, Door
from isolation import KEYS, Transaction, final_problems, state_problems
from journal import Journal
from transaction_load import idle_problems
from transactions import Teller
from transactors import Transactor


class Store(Door):
    """Runs atomic batches in memory. Before some, it lets another client take a step. A version is the value itself."""

    def __init__(self, bug):
        self.bug, self.choice, self.state, self.meanwhile, self.outcomes = bug, random.Random(1), {}, [], {}

    def scan(self, prefix):
        return sorted(item for item in self.state.items() if item[0].startswith(prefix))

    def one(self, operation):
        key = operation["key"]
        if operation.get("prefix"):
            return Answer("ok", version=("etag", self.scan(key)), items=self.scan(key))
        if operation["op"] == "put":
            self.state[key] = operation["value"]
        elif operation["op"] == "increment":
            self.state[key] = b"%d" % (int(self.state[key]) + operation["by"])
        elif operation["op"] == "delete":
            del self.state[key]
        return Answer("ok", self.state.get(key), self.state.get(key))

    def holds(self, operation):
        condition, value = operation.get("condition"), self.state.get(operation["key"])
        if operation.get("prefix"):
            return self.bug == "phantom" or condition in (None, ("etag", self.scan(operation["key"])))
        if self.bug == "lost update" and operation["op"] == "check":
            return True
        return (condition in (None, value, "exists" if value else "missing")
                and ("min" not in operation or int(value) + operation["by"] >= operation["min"]))

    def batch(self, operations, atomic, once=None):
        if self.meanwhile and self.choice.random() < 0.6:
            other = self.meanwhile.pop()
            other.step()
            self.meanwhile.append(other)
        if once in self.outcomes and self.bug != "twice":
            return self.outcomes[once]
        if not all(map(self.holds, operations)):
            return [Answer("condition_failed")]
        if self.bug == "torn" and any(one["op"] == "increment" for one in operations):
            self.bug, operations = None, [one for one in operations if one.get("by", 0) <= 0]
        answers = list(map(self.one, operations))
        if once:
            self.outcomes[once] = answers
        return [Answer("unknown_outcome")] if once and self.choice.random() < 0.2 else answers


class PlantedInAStore(unittest.TestCase):
    def problems(self, bug, steps=300):
        journal = Journal(pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())))
        self.addCleanup(journal._file.close)
        store, history, ticks = Store(bug), [], itertools.count()
        client = Transactor(store)
        tellers = [Teller(client, random.Random(number), history, journal, lambda: next(ticks) / 50) for number in range(2)]
        tellers[1]._words = tellers[0]._words
        while not tellers[0].attempt(tellers[0].found_bank):
            pass
        store.meanwhile.append(tellers[1])
        for _ in range(steps):
            tellers[0].step()
        found = [*itertools.chain(*journal.violations.values()), *final_problems(history, client.scan(KEYS))]
        return "\n".join([*found, *idle_problems(tellers)])

    def test_a_correct_store_is_clean(self):
        self.assertEqual(self.problems(None), "")

    def test_one_torn_transfer_is_caught(self):
        self.assertIn("torn transfer", self.problems("torn"))

    def test_a_transfer_that_counts_twice_is_caught(self):
        self.assertIn("ledger", self.problems("twice"))

    def test_a_lost_update_is_caught(self):
        self.assertIn("lost update", self.problems("lost update"))

    def test_a_phantom_is_caught(self):
        self.assertIn("phantom: there are", self.problems("phantom", 800))

    def test_a_run_with_few_commits_is_not_clean(self):
        self.assertIn("committed only", self.problems(None, 3))


def txn(invoked, returned, reads=None, writes=None, **more):
    return Transaction("c", invoked, returned, reads=reads or {}, writes=writes or {}, **more)


class PlantedInAHistory(unittest.TestCase):
    def assert_caught(self, problem, history, final):
        self.assertIn(problem, "\n".join(final_problems(history, final)))

    def test_write_skew_is_a_cycle(self):
        reads = {"x": "", "y": ""}
        self.assert_caught("cycle", [txn(0, 9, reads, {"x": "1"}), txn(0, 9, reads, {"y": "2"})], {"x": "1", "y": "2"})

    def test_reading_half_of_a_transaction_is_a_cycle(self):
        both = {"x": "1", "y": "1"}
        self.assert_caught("missed the phantom y", [txn(0, 9, writes=both), txn(0, 9, {"x": "1", "y": ""})], both)

    def test_opposite_orders_of_writes_are_a_cycle(self):
        history = [txn(0, 9, writes={"x": "1", "y": "2 1"}), txn(0, 9, writes={"x": "1 2", "y": "2"})]
        self.assert_caught("cycle", history, {"x": "1 2", "y": "2 1"})

    def test_a_stale_read_is_a_cycle_only_if_it_began_after_the_write_returned(self):
        write, others = txn(0, 2, writes={"x": "1"}), [txn(0, 3), txn(0, 4)]
        self.assert_caught("returned before", [write, *others, txn(5, 6, {"x": ""})], {"x": "1"})
        self.assertEqual(final_problems([write, *others, txn(1, 6, {"x": ""})], {"x": "1"}), [])

    def test_an_unknown_outcome_may_commit_late_or_never_but_not_in_part(self):
        history = [txn(0, math.inf, writes={"x": "1", "y": "1"}), txn(5, 6, {"x": ""})]
        self.assertEqual(final_problems(history, {}), [])
        self.assertEqual(final_problems(history, {"x": "1", "y": "1"}), [])
        self.assert_caught("torn transaction", history, {"x": "1"})

    def test_a_failed_transaction_must_leave_nothing(self):
        failed = txn(0, math.inf, writes={"x": "1"}, has_failed=True)
        self.assert_caught("aborted", [failed], {"x": "1"})
        self.assert_caught("dirty read", [failed, txn(1, 2, {"x": "1"})], {})

    def test_a_word_must_be_written_and_appear_once(self):
        for value in ("1 1", "1 2"):
            self.assert_caught("unknown write", [txn(0, 1, writes={"x": "1"})], {"x": value})

    def test_a_backup_holds_what_a_crash_could_have_left(self):
        history = [txn(0, 1, writes={"x": "1", "y": "1"}), txn(2, 5, writes={"z": "2"}), txn(3, 6, {"z": "2"}, {"w": "3"})]
        first = {"x": "1", "y": "1"}
        for state, earliest, latest, problem in (
                ({}, 0.5, 9, ""), (first, 4, 9, ""), ({**first, "z": "2", "w": "3"}, 0, 9, ""),
                ({"x": "1"}, 0, 9, "torn transaction"), ({}, 1.5, 9, "lost update"), ({"z": "2"}, 0, 9, "lost update"),
                ({**first, "w": "3"}, 0, 9, "lost update"), ({**first, "z": "2"}, 0, 1.5, "aborted or later write")):
            with self.subTest(state=state, earliest=earliest):
                self.assertEqual(next(state_problems(history, state, earliest, latest), "").partition(":")[0], problem)
