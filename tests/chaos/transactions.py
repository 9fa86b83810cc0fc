"""The bank and list-append workloads of one client. isolation.py checks what they record."""

import itertools
import json
import random
import time
from collections.abc import Callable
from typing import TypeVar

from clients import TRANSIENT, Failed
from doors import Answer, Version
from isolation import ACCOUNTS, ENTRIES, FEWEST_ACCOUNTS, LISTS, MONEY, MOST_ACCOUNTS, State, Transaction, audit_problems
from journal import Journal
from transactors import Operation, Transactor, Txn, in_text
from workload import CONTENT_TYPE, LONG_TTL_S

ACCOUNT_NAMES = [f"{ACCOUNTS}{number}" for number in range(16)]
FOUNDED = "live/founded"
LIST_NAMES = ["a", "b", "c", "d", "{pair}e", "{pair}f"]
LIST_AGE_S = 3  # then all clients move to new keys, so that lists stay short and keys are often missing
CONFLICTS = ("condition_failed", "aborted")
T = TypeVar("T")


class Teller:
    def __init__(self, client: Transactor, choice: random.Random, history: list[Transaction], journal: Journal,
                 clock: Callable[[], float] = time.monotonic) -> None:
        self.client, self.choice, self.history, self.journal, self.clock = client, choice, history, journal, clock
        self._words = (f"{client.name}-{number}" for number in itertools.count())
        self._known_accounts: list[str] = []
        self.commits = {ENTRIES: 0, LISTS: 0}  # acknowledged transactions that wrote several keys, by workload
        self.steps: dict[Callable[[], None], int] = {
            self.transfer: 3, self.transfer_in_batch: 3, self.open_or_close: 2, self.open_or_close_in_batch: 2, self.audit: 2,
            self.append: 4, self.append_in_batch: 4, self.read_lists: 2, self.read_without_transaction: 2}

    def step(self) -> None:
        self.attempt(self.choice.choices(list(self.steps), list(self.steps.values()))[0])

    def attempt(self, step: Callable[[], None]) -> bool:
        try:
            step()
        except Failed as failure:
            if failure.code in TRANSIENT:
                self.journal.note(f"{self.client.name}: {step.__name__}: {failure}")
            elif failure.code in CONFLICTS:
                self._known_accounts = []
            else:
                self.journal.violation("error", f"{self.client.name}: {step.__name__}: {failure}")
            return False
        return True

    # ---- recording

    def _begin(self) -> Transaction:
        self.history.append(record := Transaction(self.client.name, self.clock()))
        return record

    def _finish(self, runs: list[Transaction], send: Callable[[], T]) -> T:
        """Only the last of `runs` may commit."""
        try:
            result = send()
        except Failed as failure:
            if runs and failure.code != "unknown_outcome":
                runs[-1].has_failed = True
            raise
        runs[-1].returned = self.clock()
        self.journal.count("transactions")
        for workload in self.commits:
            keys = sum(key.startswith(workload) for key in runs[-1].writes)
            self.commits[workload] += keys > (workload == LISTS)  # an entry always comes with two accounts
        return result

    def _batch(self, record: Transaction, operations: list[Operation]) -> list[Answer]:
        return self._finish([record], lambda: self.client.atomic(operations))

    def _transact(self, body: Callable[[Txn, Transaction], None]) -> None:
        """Each run of the function also counts as a transaction that only reads, because it must see no torn state."""
        runs: list[Transaction] = []

        def function(txn: Txn) -> None:
            if runs:
                runs[-1].has_failed = True
            runs.append(record := self._begin())
            try:
                body(txn, record)
            finally:
                self.history.append(Transaction(record.client, record.invoked, self.clock(), reads=record.reads))

        self._finish(runs, lambda: self.client.transact(function))

    # ---- the bank

    def _entry(self, record: Transaction, amounts: dict[str, int]) -> Operation:
        key, value = ENTRIES + next(self._words), json.dumps(amounts, separators=(",", ":"))
        record.writes[key] = value
        return {"op": "put", "key": key, "value": value, "ttl": LONG_TTL_S, "content_type": CONTENT_TYPE}

    def _audited(self, accounts: State) -> State:
        for problem in audit_problems(accounts):
            self.journal.violation("transactions", f"{self.client.name}: {problem}")
        self._known_accounts = list(accounts)
        return accounts

    def _read_accounts(self) -> tuple[State, Version | None]:
        result, = self._batch(self._begin(), [{"op": "get", "key": ACCOUNTS, "prefix": True}])
        return self._audited(in_text(result.items)), result.version

    def _two_accounts(self) -> list[str]:
        """They may be closed by now. Reading them first would need every shard."""
        return self.choice.sample(self._known_accounts or list(self._read_accounts()[0]), 2)

    def found_bank(self) -> None:
        if self.client.get(FOUNDED):
            return
        record, amounts = self._begin(), dict.fromkeys(ACCOUNT_NAMES[:FEWEST_ACCOUNTS], MONEY // FEWEST_ACCOUNTS)
        puts = [{"op": "put", "key": key, "value": str(amount)} for key, amount in amounts.items()]
        self._batch(record, [{"op": "put", "key": FOUNDED, "value": "yes", "condition": "missing"}, *puts, self._entry(record, amounts)])

    def audit(self) -> None:
        self._read_accounts()

    def transfer(self) -> None:
        source, target = self._two_accounts()

        def body(txn: Txn, record: Transaction) -> None:
            paying, paid = txn.get_many([source, target])
            if paying and paid:
                amount = self.choice.randint(0, abs(int(paying)))
                txn.put(source, str(int(paying) - amount))
                txn.put(target, str(int(paid) + amount))
                txn.add(self._entry(record, {source: -amount, target: amount}))

        self._transact(body)

    def transfer_in_batch(self) -> None:
        source, target = self._two_accounts()
        record, amount = self._begin(), self.choice.randint(1, MONEY // 8)
        operations = [{"op": "increment", "key": source, "by": -amount, "min": 0, "condition": "exists"},
                      {"op": "increment", "key": target, "by": amount, "condition": "exists"},
                      self._entry(record, {source: -amount, target: amount})]
        self._batch(record, self.choice.sample(operations, len(operations)))  # any of them may be the home

    def _open_or_close(self, record: Transaction, accounts: State) -> list[Operation]:
        """Only the check of the prefix keeps two of these from passing a limit together."""
        old, other = self.choice.sample(list(accounts), 2)
        if len(accounts) > self.choice.randint(FEWEST_ACCOUNTS, MOST_ACCOUNTS - 1):
            amount = int(accounts[old])
            return [{"op": "delete", "key": old, "condition": accounts[old].encode()},
                    {"op": "increment", "key": other, "by": amount, "condition": "exists"}, self._entry(record, {old: -amount, other: amount})]
        new, amount = self.choice.choice([name for name in ACCOUNT_NAMES if name not in accounts]), int(accounts[old]) // 2
        return [{"op": "put", "key": new, "value": str(amount), "condition": "missing"},
                {"op": "increment", "key": old, "by": -amount, "min": 0, "condition": "exists"}, self._entry(record, {old: -amount, new: amount})]

    def open_or_close(self) -> None:
        def body(txn: Txn, record: Transaction) -> None:
            for operation in self._open_or_close(record, self._audited(txn.scan(ACCOUNTS))):
                txn.add(operation)

        self._transact(body)

    def open_or_close_in_batch(self) -> None:
        accounts, etag = self._read_accounts()
        record = self._begin()
        self._batch(record, [{"op": "check", "key": ACCOUNTS, "prefix": True, "condition": etag}, *self._open_or_close(record, accounts)])

    # ---- lists

    def _lists(self) -> tuple[str, list[str]]:
        """The current prefix, and all its keys in a random order."""
        prefix = f"{LISTS}{int(self.clock() // LIST_AGE_S)}/"
        return prefix, [prefix + name for name in self.choice.sample(LIST_NAMES, len(LIST_NAMES))]

    def _append_to_some(self, record: Transaction) -> State:
        """The other keys are only read, which invites write skew."""
        word = next(self._words)
        for key in self.choice.sample(list(record.reads), self.choice.randint(1, min(3, len(record.reads)))):
            record.writes[key] = f"{record.reads[key]} {word}".lstrip()
        return record.writes

    def append(self) -> None:
        def body(txn: Txn, record: Transaction) -> None:
            prefix, keys = self._lists()
            for some in (keys[:1], keys[1:self.choice.randint(2, 4)]):
                record.reads.update(zip(some, txn.get_many(some)))
            if self.choice.random() < 0.3:
                scanned = {**dict.fromkeys(keys, ""), **txn.scan(prefix)}
                if not record.reads.items() <= scanned.items():
                    self.journal.violation("transactions", f"torn read: a scan returned {scanned} in {record}")
                record.reads.update(scanned)
            for key, value in self._append_to_some(record).items():
                txn.put(key, value)

        self._transact(body)

    def _read_lists(self) -> tuple[State, list[Operation]]:
        """Returns some lists, and the checks that they are unchanged."""
        record, (prefix, keys) = self._begin(), self._lists()
        if self.choice.random() < 0.4:
            result, = self._batch(record, [{"op": "get", "key": prefix, "prefix": True}])
            record.reads = {**dict.fromkeys(keys, ""), **in_text(result.items)}
            return record.reads, [{"op": "check", "key": prefix, "prefix": True, "condition": result.version}]
        keys = keys[:self.choice.randint(2, 4)]
        results = self._batch(record, [{"op": "get", "key": key} for key in keys])
        record.reads = {key: (result.value or b"").decode() for key, result in zip(keys, results)}
        return record.reads, [{"op": "check", "key": key, "condition": result.value or "missing"} for key, result in zip(keys, results)]

    def read_lists(self) -> None:
        self._read_lists()

    def append_in_batch(self) -> None:
        reads, checks = self._read_lists()
        record = self._begin()
        record.reads = reads
        self._batch(record, [*checks, *({"op": "put", "key": key, "value": value} for key, value in self._append_to_some(record).items())])

    def read_without_transaction(self) -> None:
        """Plain gets and scans are not atomic, but each key that they return is current."""
        began, (prefix, keys) = self.clock(), self._lists()
        if self.choice.random() < 0.7:
            keys = keys[:1]
            found = self.client.get(keys[0])
        else:
            found = self.client.scan(prefix)
        ended = self.clock()
        self.history.extend([Transaction(self.client.name, began, ended, reads={key: found.get(key, "")}) for key in keys])
