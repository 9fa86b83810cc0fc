"""Transactions through any client of tests/conformance. Operations are those of doors.py, but keys and values are text."""

import itertools
from collections.abc import Callable
from typing import Any

import doors
from clients import TIMEOUT_S, TRANSIENT, Failed, call
from doors import Answer
from isolation import State

Operation = dict[str, Any]
MOST_SENDS = 3


def in_bytes(operation: Operation) -> Operation:
    return {name: value.encode() if name in ("key", "value") else value for name, value in operation.items()}


def in_text(records: Any) -> State:
    return {key.decode(): value.decode() for key, value in records}


def unless_failed(answers: list[Answer]) -> list[Answer]:
    if errors := [answer.code for answer in answers if answer.code not in ("ok", "not_found")]:
        raise Failed(min(errors, key=lambda code: code == "aborted"))
    return answers


class Txn:
    """What the function of a transaction gets. This one wraps that of a client library."""

    def __init__(self, door: doors.Door, txn: Any) -> None:
        self._door, self._txn = door, txn

    def get_many(self, keys: list[str]) -> list[str]:
        """A missing key is empty."""
        return [(value or b"").decode() for value in self._txn.get_many([key.encode() for key in keys])]

    def scan(self, prefix: str) -> State:
        return in_text(self._txn.scan(prefix.encode()).items())

    def put(self, key: str, value: str) -> None:
        self._txn.put(key.encode(), value.encode())

    def add(self, operation: Operation) -> None:
        self._door.add(self._txn, in_bytes(operation))


class CheckedReads:
    """The same with plain atomic batches, as a user of curl does it."""

    def __init__(self, client: "Transactor") -> None:
        self._client = client
        self.checks: list[Operation] = []
        self.writes: list[Operation] = []

    def _read(self, keys: list[str], prefix: bool) -> list[Answer]:
        gets = [{"op": "get", "key": key, "prefix": prefix} for key in keys]
        answers = self._client.atomic([*self.checks, *gets])[-len(gets):]
        self.checks += [{**get, "op": "check", "condition": answer.version or "missing"} for get, answer in zip(gets, answers)]
        return answers

    def get_many(self, keys: list[str]) -> list[str]:
        return [(answer.value or b"").decode() for answer in self._read(keys, prefix=False)]

    def scan(self, prefix: str) -> State:
        return in_text(self._read([prefix], prefix=True)[0].items)

    def put(self, key: str, value: str) -> None:
        self.add({"op": "put", "key": key, "value": value})

    def add(self, operation: Operation) -> None:
        self.writes.append(operation)


class Transactor:
    """Every method raises Failed for all errors."""

    def __init__(self, door: doors.Door) -> None:
        self.name, self._door = door.name, door
        self._names = (f"{self.name}-commit-{number}" for number in itertools.count())

    def atomic(self, operations: list[Operation]) -> list[Answer]:
        """A batch that writes is idempotent, and is sent again after an unknown outcome."""
        once = next(self._names) if any(one["op"] not in ("get", "check") for one in operations) else None
        is_in_doubt = False
        for _ in range(MOST_SENDS if once else 1):
            try:
                return unless_failed(call(self._door.batch, list(map(in_bytes, operations)), True, once))
            except Failed as failure:
                is_in_doubt |= failure.code == "unknown_outcome"
                if failure.code not in TRANSIENT or not is_in_doubt:
                    raise
        raise Failed("unknown_outcome")

    def transact(self, function: Callable[[Any], None]) -> None:
        try:
            call(self._door.transact, lambda txn: function(Txn(self._door, txn)), TIMEOUT_S)
        except doors.Unfit:
            function(txn := CheckedReads(self))
            if txn.writes:
                self.atomic([*txn.checks, *txn.writes])

    def get(self, key: str) -> State:
        answer, = unless_failed([call(self._door.one, {"op": "get", "key": key.encode()})])
        return {key: answer.value.decode()} if answer.value else {}

    def scan(self, prefix: str) -> State:
        return in_text(call(self._door.scan, prefix=prefix.encode()))
