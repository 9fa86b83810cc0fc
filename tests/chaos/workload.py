"""What one client does during a run. Each step checks its answers, or leaves that to the history."""

import contextlib
import itertools
import json
import random
import time
from collections.abc import Callable
from typing import Any

import clients
import distrikv
from clients import TRANSIENT, Failed, call
from doors import Answer, Asyncio, Door, Python
from history import LINEAR, Call, History
from journal import Journal

EXPIRING = b"live/expiring/"
MAX_SHORT_TTL_S = 2.0
LONG_TTL_S = 100_000
TTL_TOLERANCE_S = 2.0  # a shard's clock may lose the time that a message takes
CONTENT_TYPE = "text/css"
# Stored before the first fault, with LONG_TTL_S and CONTENT_TYPE, and never changed. Some values are empty.
FIXED = {b"fixed/%d/%03d" % (group, number): b"%d" % number * (number % 30) for group in range(10) for number in range(120)}
BULK_INCREMENTS = 150
ANSWERS = ("ok", "not_found", "condition_failed", "not_a_counter")
Interval = tuple[float, float]


def get(key: bytes, **more: Any) -> dict[str, Any]:
    return {"op": "get", "key": key, **more}


def put(key: bytes, value: bytes, **more: Any) -> dict[str, Any]:
    return {"op": "put", "key": key, "value": value, **more}


def increment(key: bytes, by: int, **more: Any) -> dict[str, Any]:
    return {"op": "increment", "key": key, "by": by, **more}


def draw_patience(choice: random.Random) -> float:
    """From 0.1 to 300 ms, so that a call may end before it is sent, in flight, or between retries."""
    return float(10 ** choice.uniform(-4, -0.5))


class Worker:
    def __init__(self, number: int, client: Door, choice: random.Random, history: History, journal: Journal,
                 fixed_at: Interval) -> None:
        self.number, self.client, self.choice = number, client, choice
        self.history, self.journal, self.fixed_at = history, journal, fixed_at
        self.serial = itertools.count(number * 10_000_000)
        self.versions: dict[bytes, tuple[int, int]] = {}  # the last that this client saw
        self.deletable: list[bytes] = []
        self.increments = 0
        self.bulk_counters: list[bytes] = []  # of the last increment_many()
        self.steps: dict[Callable[[], None], int] = {
            self.contend: 12, self.insert_and_delete: 4, self.expire: 3, self.transfer: 2, self.increment_once: 2,
            self.read_own_write: 2, self.read_fixed: 2, self.touch: 1, self.scan: 1, self.count: 1,
            self.delete_prefix: 1, self.send_bad_input: 1, self.retry_reordered: 1}
        if isinstance(client, clients.CommandLine):
            self.steps.update({self.export: 2, self.copy: 1})
        if isinstance(client, Python):
            self.steps[self.put_and_get_many] = 1
        if isinstance(client, Asyncio):  # it has exactly_once
            self.steps[self.increment_many] = 1
        if isinstance(client, clients.Impatient):
            self.steps[self.give_up] = 4
        if isinstance(client, clients.ImpatientDriver):
            self.steps[self.call_concurrently] = 6

    def step(self) -> None:
        self.attempt(self.choice.choices(list(self.steps), list(self.steps.values()))[0])

    def attempt(self, step: Callable[[], None]) -> bool:
        try:
            step()
        except Failed as failure:
            self.expect(failure.code in TRANSIENT, "error", f"{step.__name__}: {failure}")
            self.journal.note(f"{self.client.name}: {step.__name__}: {failure}".strip())
            return False
        return True

    def expect(self, holds: bool, kind: str, text: str) -> None:
        if not holds:
            self.journal.violation(kind, f"{self.client.name}: {text}")

    def send(self, *operations: dict[str, Any], atomic: bool = False) -> list[Answer]:
        """Records the operations. Raises Failed unless each has an answer."""
        invoked = time.monotonic()
        try:
            if len(operations) == 1:
                answers = [call(self.client.one, operations[0])]
            else:
                answers = call(self.client.batch, list(operations), atomic)
        except Failed as failure:
            answers = [Answer(failure.code)] * len(operations)
        returned = time.monotonic()
        self.history.extend([Call(self.number, *pair, invoked, returned) for pair in zip(operations, answers)])
        errors = [answer.code for answer in answers if answer.code not in ANSWERS]
        self.journal.count("operations", len(answers) - len(errors))
        if errors:
            raise Failed(min(errors, key=lambda code: (code == "aborted", code in TRANSIENT)), operations[0]["key"])
        return answers

    def unique(self) -> bytes:
        return b"%d" % next(self.serial)

    def give_up(self) -> None:
        """Another step, by a caller who hardly waits. Its checks still apply, and so do those of the client's later calls."""
        self.client.patience_s = draw_patience(self.choice)
        if not self.attempt(self.choice.choice([self.contend, self.insert_and_delete, self.transfer, self.increment_once, self.read_fixed])):
            self.journal.count("abandoned calls")
        self.client.patience_s = None

    def call_concurrently(self) -> None:
        """Another step, whose operations are calls of their own. They share the streams, and each must get its own answer."""
        self.client.splits_batches = True
        try:
            self.choice.choice([self.insert_and_delete, self.insert_and_delete, self.read_fixed, self.give_up])()
        finally:
            self.client.splits_batches = False

    def contend(self) -> None:
        """All clients share a few keys. These change every 4 s, which bounds the unknown outcomes of one key."""
        key = LINEAR + b"shared/%d/%d" % (time.monotonic() // 4, self.choice.randrange(6))
        condition = self.choice.choice([None, None, "exists", self.versions.get(key)])
        answer, = self.send(self.choice.choice([
            get(key), get(key), put(key, self.unique(), condition=condition), put(key, self.unique(), condition="missing"),
            increment(key, 1), {"op": "delete", "key": key, "condition": condition}]))
        if answer.version:
            self.versions[key] = answer.version

    def insert_and_delete(self) -> None:
        """No later put hides the loss of one of these writes."""
        keys = [LINEAR + b"unique/" + self.unique() for _ in range(8)]
        self.deletable += keys[:4]
        self.choice.shuffle(self.deletable)
        self.send(*(put(key, key * 40) for key in keys))
        self.send(*({"op": "delete", "key": self.deletable.pop()} for _ in range(3)))

    def expire(self) -> None:
        self.send(*(put(EXPIRING + self.unique(), b"x", ttl=self.choice.uniform(0.05, MAX_SHORT_TTL_S)) for _ in range(16)))

    def transfer(self) -> None:
        account, amount = b"live/account/{%d}" % self.choice.randrange(8), self.choice.randint(1, 1000)
        self.send(increment(account + b"a", amount), increment(account + b"b", -amount), atomic=True)
        answers = self.send(get(account + b"a"), get(account + b"b"), atomic=True)
        self.expect(sum(int(answer.value or 0) for answer in answers) == 0, "atomic batch", f"{account!r}: {answers}")

    def increment_once(self) -> None:
        """The n-th name is sent until it has an answer, and again later. Its answer is always n."""
        for n in (self.increments + 1, self.choice.randint(max(1, self.increments - 30), self.increments + 1)):
            answer, = self.send(increment(b"live/once/%d" % self.number, 1, once=f"{self.number}-{n}"))
            self.expect(answer.value == b"%d" % n, "idempotent write", f"increment {n} returned {answer}")
            self.increments = max(self.increments, n)

    def retry_reordered(self) -> None:
        """Whatever has become of a transaction, it does not run again with its operations in another order."""
        name = self.unique()
        keys = [b"live/reordered/%s/%d" % (name, number) for number in range(2)]
        for order in keys, keys[::-1]:
            with contextlib.suppress(Failed):
                call(self.client.batch, [increment(key, 1) for key in order], True, f"reordered-{name.decode()}")
        values = [answer.value for answer in self.send(*map(get, keys))]
        self.expect(b"2" not in values, "idempotent write", f"a reordered retry left {values} in {keys}")

    def read_own_write(self) -> None:
        key = b"live/session/%d" % self.choice.randrange(8)
        read = get(key, session=True, replica=True)
        for operation in (read, put(key, self.unique(), session=True), read):
            seen, version = self.versions.get(key, (0, 0)), self.send(operation)[0].version or (0, 0)
            self.expect(version >= seen, "session", f"{operation} returned version {version} after {seen}")
            self.versions[key] = version

    def expect_ttl(self, key: object, ttl_ms: int | None, written: Interval, read_from: float) -> None:
        least, most = LONG_TTL_S - (time.monotonic() - written[0]), LONG_TTL_S - (read_from - written[1])
        self.expect(least - TTL_TOLERANCE_S <= (ttl_ms or 0) / 1000 <= most + TTL_TOLERANCE_S, "TTL",
                    f"{key!r} has {ttl_ms} ms left, expected {least:.1f} s to {most:.1f} s")

    def read_fixed(self) -> None:
        keys, began = self.choice.sample(list(FIXED), self.choice.choice([1, 10])), time.monotonic()
        for key, answer in zip(keys, self.send(*map(get, keys))):
            self.expect(answer.value == FIXED[key], "lost record", f"{key!r}: {answer}")
            self.expect_ttl(key, answer.ttl_ms, self.fixed_at, began)
        if isinstance(self.client, clients.Http):
            found = self.client.content_type(keys[0])
            self.expect(found == CONTENT_TYPE, "content type", f"{keys[0]!r} has {found}")

    def touch(self) -> None:
        key = b"live/touched/" + self.unique()
        self.send(put(key, b"1"))
        began = time.monotonic()
        self.send({"op": "touch", "key": key, "ttl": LONG_TTL_S})
        ended = time.monotonic()
        self.send(put(key, b"2", ttl="keep"))
        self.expect_ttl(key, self.send(get(key))[0].ttl_ms, (began, ended), ended)

    def expect_listing(self, what: str, found: list[Any], expected: list[Any]) -> None:
        self.journal.count("scans")
        self.expect(found == expected, "scan", f"{what} returned {len(found)} items, {len(set(found) & set(expected))} "
                                               f"of the {len(expected)} expected")

    def scan(self) -> None:
        prefix, reverse = self.choice.choice([b"fixed/", b"fixed/3/", b"fixed/7/"]), self.choice.random() < 0.3
        found = call(self.client.scan, prefix=prefix, reverse=reverse, limit=400 if prefix == b"fixed/" else 25)
        self.expect_listing("a scan", found, sorted((pair for pair in FIXED.items() if pair[0].startswith(prefix)), reverse=reverse))

    def count(self) -> None:
        counted = call(self.client.count, prefix=b"fixed/")
        self.expect(counted == len(FIXED), "scan", f"counted {counted} of {len(FIXED)} keys")
        self.expect_listing("a scan with a delimiter", call(self.client.scan, prefix=b"fixed/", delimiter=b"/"),
                            sorted({(key[:key.rindex(b"/") + 1], None) for key in FIXED}))

    def delete_prefix(self) -> None:
        prefix = b"live/range/%s/" % self.unique()
        keys = [prefix + b"%d" % number for number in range(12)]
        self.send(*(put(key, b"x") for key in keys))
        call(self.client.delete_all, prefix=prefix)
        left = sum(answer.code == "ok" for answer in self.send(*map(get, keys)))
        self.expect(left == 0, "scan", f"a delete by prefix left {left} of {len(keys)} keys")

    def put_and_get_many(self) -> None:
        """Confirmed writes are readable, and refused ones have no effect."""
        library, value = self.client.client, self.unique()
        expected = {b"many/%s/%d" % (value, number): value for number in range(12)}
        try:
            library.put_many(expected)
        except distrikv.PartialFailure as failure:
            for key, error in failure.errors.items():
                self.expect(clients.CODES[error.code] in TRANSIENT, "error", f"put_many: {error}")
                expected[key] = None
                if isinstance(error, distrikv.UnknownOutcome):
                    del expected[key]
        found = call(library.get_many, expected)
        self.expect(found == list(expected.values()), "put_many", f"expected {expected}, read {found}")

    def increment_many(self) -> None:
        """Enough increments for releases. None counts twice, not even later."""
        library, earlier = self.client.client, self.bulk_counters
        keys = self.bulk_counters = [b"many/%s/counter" % self.unique() for _ in range(4)]
        results = call(library.execute, [distrikv.increment(key) for key in keys] * BULK_INCREMENTS)
        for place, key in enumerate(keys):
            sums = [int(result.value) for result in results[place::len(keys)] if result.ok]
            self.expect(len(set(sums)) == len(sums) and max(sums, default=0) <= BULK_INCREMENTS, "idempotent write",
                        f"{BULK_INCREMENTS} increments of {key!r} returned {sums}")
        for key, value in zip(earlier, call(library.get_many, earlier)):
            self.expect(int(value or 0) <= BULK_INCREMENTS, "idempotent write", f"{key!r} has reached {value!r}")

    def send_bad_input(self) -> None:
        """A key that is too long fails an atomic batch before its first write."""
        key = b"refused/{a}" + self.unique()
        batch = [put(key, b"x"), put(self.choice.choice([b"refused/{b}", key]) + b"x" * 480, b"x")]
        codes = {answer.code for answer in call(self.client.batch, batch, True)}
        self.expect(codes <= {"bad_request", "too_large", "aborted", *TRANSIENT}, "bad input", f"a bad batch returned {codes}")
        self.expect(self.send(get(key))[0].code == "not_found", "bad input", "a refused batch wrote a key")

    def expect_export(self, prefix: bytes, expected: dict[bytes, bytes], written: Interval) -> None:
        began = time.monotonic()
        records = [json.loads(line) for line in self.client.export(prefix).splitlines()]
        self.expect_listing("an export", [(one["key"].encode(), one["value"].encode()) for one in records], list(expected.items()))
        types = {one.get("content_type") for one in records}
        self.expect(types <= {CONTENT_TYPE}, "content type", f"an export has {types}")
        records.sort(key=lambda one: one.get("ttl_ms", 0))
        for one in records[:1] + records[-1:]:
            self.expect_ttl(one["key"], one.get("ttl_ms"), written, began)

    def export(self) -> None:
        self.expect_export(b"fixed/", FIXED, self.fixed_at)

    def copy(self) -> None:
        """A deadline may move by the time that its record is in transit."""
        source, target, began = b"fixed/5/0", b"copy/%s/" % self.unique(), time.monotonic()
        self.client.load(self.client.export(source).replace(source, target))
        expected = {key.replace(source, target): value for key, value in FIXED.items() if key.startswith(source)}
        self.expect_export(target, expected, (self.fixed_at[0], self.fixed_at[1] + time.monotonic() - began))
