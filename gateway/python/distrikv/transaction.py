"""transact(): optimistic transactions, built on atomic batches.

Each read is a batch that also checks all earlier reads, so the function never sees a torn state. The commit is one
idempotent batch of those checks and the buffered operations. The nodes keep nothing between these batches.
"""

import contextlib
import random
import time
from collections.abc import Awaitable, Callable, Iterable, Sequence
from typing import Optional, TypeVar

from .blocking import run_blocking
from .checks import gets_of, raise_if_aborted, raise_unless_ok, value_of
from .errors import ABORTED, CONDITION_FAILED, NOT_FOUND, ConditionFailed, Conflict, NotACounter
from .network import Network
from .operations import (GET, INCREMENT, PUT, READS, REMOVE, Bytes, Operation, bytes_of, check, check_prefix, delete,
                         get_prefix, if_missing, if_version, put)
from .protocol import Result

T = TypeVar("T")
# Runs an atomic batch. The flag is set for a commit, which must be idempotent.
RunBatch = Callable[[Sequence[Operation], bool], Awaitable[list[Result]]]

# The random pause before a rerun is at most this many seconds. The limit doubles from the first to the longest.
_FIRST_PAUSE, _LONGEST_PAUSE = 0.004, 0.128


class Attempt:
    """One run of the function: what it has read, and what it will write."""

    def __init__(self, network: Network, run_batch: RunBatch) -> None:
        self._network = network
        self._run_batch = run_batch
        self._checks: list[Operation] = []  # one for each key and prefix that was read
        self._values: dict[bytes, Optional[bytes]] = {}
        self._prefixes: dict[bytes, dict[bytes, bytes]] = {}
        self._buffered: list[Operation] = []
        self._writes: dict[bytes, list[Operation]] = {}  # by key, from its last put or delete on
        self._is_reading = False
        self._is_over = False
        self.failure: Optional[Exception] = None  # of a read or the commit

    async def run(self, function: Callable[["Attempt"], Awaitable[T]]) -> T:
        """A failed read fails the attempt, whatever the function makes of it."""
        try:
            result = await function(self)
        except Exception:
            if not isinstance(self.failure, Conflict):
                raise
        finally:
            self._is_over = True
        if self.failure is not None:
            raise self.failure
        if self._buffered:
            await self._commit()
        return result

    def add(self, operation: Operation) -> None:
        self._require_running()
        if operation.code == GET:
            raise ValueError("add() takes writes and checks; read with get() or scan()")
        self._buffered.append(operation)
        if operation.code in (PUT, REMOVE):
            self._writes[operation.key] = [operation]
        elif operation.code not in READS:
            self._writes.setdefault(operation.key, []).append(operation)

    async def get_many(self, keys: Iterable[Bytes]) -> list[Optional[bytes]]:
        gets = gets_of(keys)
        await self._read([one for one in gets if not self._is_replaced(one.key)])
        return [self._visible(one.key, self._values.get(one.key)) for one in gets]

    async def scan(self, prefix: bytes) -> dict[bytes, bytes]:
        await self._read([get_prefix(prefix)])
        stored = self._prefixes[prefix]
        keys = sorted({*stored, *(key for key in self._writes if key.startswith(prefix))})
        return {key: value for key in keys if (value := self._visible(key, stored.get(key))) is not None}

    def _require_running(self) -> None:
        if self._is_over:
            raise RuntimeError("the transaction has ended; use it only inside its function")

    def _is_replaced(self, key: bytes) -> bool:
        return key in self._writes and self._writes[key][0].code in (PUT, REMOVE)

    def _was_read(self, read: Operation) -> bool:
        return read.key in self._prefixes if read.is_prefix else read.key in self._values

    def _visible(self, key: bytes, value: Optional[bytes]) -> Optional[bytes]:
        """The stored value after the buffered writes."""
        for write in self._writes.get(key, ()):
            if write.code in (PUT, REMOVE):
                value = write.value if write.code == PUT else None
            elif write.code == INCREMENT:
                with contextlib.suppress(ValueError):  # the commit will raise NotACounter
                    value = b"%d" % ((0 if value is None else int(value)) + write.amount)
        return value

    async def _read(self, gets: list[Operation]) -> None:
        """Fetches what has not been read yet. Concurrent tasks take turns, or they would not check each other's reads."""
        while self._is_reading:
            await self._network.wait(self, time.monotonic() + 1)
        self._require_running()
        if self.failure is not None:
            raise self.failure
        new = [one for one in dict.fromkeys(gets) if not self._was_read(one)]
        if not new:
            return
        self._is_reading = True
        try:
            for operation, result in zip(new, await self._execute(new)):
                self._remember(operation, result)
        finally:
            self._is_reading = False
            self._network.wake(self)

    def _remember(self, read: Operation, result: Result) -> None:
        if read.is_prefix:
            self._prefixes[read.key] = {item.key: item.value for item in result.items}
            self._checks.append(check_prefix(read.key, result.etag))
        else:
            self._values[read.key] = value_of(result)
            self._checks.append(check(read.key, if_version(result.version) if result.version else if_missing()))

    async def _commit(self) -> None:
        try:
            await self._execute(self._buffered, is_commit=True)
        except (ConditionFailed, NotACounter):
            # A batch reports only one failure. This one may follow from a read that has changed as well.
            if self._checks:
                await self._execute([])
            raise

    async def _execute(self, operations: list[Operation], is_commit: bool = False) -> list[Result]:
        """Runs the operations if no earlier read has changed."""
        checks = list(self._checks)
        try:
            results = await self._run_batch([*checks, *operations], is_commit)
            for checked, result in zip(checks, results):
                if result.code == CONDITION_FAILED:
                    raise Conflict(f"{checked.key!r} changed during the transaction; nothing was written")
                if result.code not in (ABORTED, NOT_FOUND):
                    raise_unless_ok(result)
            raise_if_aborted(results[len(checks):])
        except Exception as error:
            self.failure = error
            raise
        return results[len(checks):]


class _Writes:
    """The methods that only buffer, and so are the same in both clients."""

    def __init__(self, attempt: Attempt) -> None:
        self._attempt = attempt

    def put(self, key: Bytes, value: Bytes, *, ttl: Optional[float] = None, keep_ttl: bool = False,
            content_type: Optional[str] = None) -> None:
        self.add(put(key, value, ttl=ttl, keep_ttl=keep_ttl, content_type=content_type))

    def delete(self, key: Bytes) -> None:
        self.add(delete(key))

    def add(self, operation: Operation) -> None:
        """Buffers any write or check. If its condition fails at the commit, transact() raises ConditionFailed."""
        self._attempt.add(operation)


class Transaction(_Writes):
    """The argument of a function that Client.transact() runs. Its reads see its writes."""

    def get(self, key: Bytes) -> Optional[bytes]:
        """Returns the value, or None for a missing key."""
        return self.get_many([key])[0]

    def get_many(self, keys: Iterable[Bytes]) -> list[Optional[bytes]]:
        """As get() for each key, in one request."""
        return run_blocking(self._attempt.get_many(keys))

    def scan(self, prefix: Bytes) -> dict[bytes, bytes]:
        """Returns all keys with the prefix and their values, in key order. Over 1,000 stored keys raise TooLarge."""
        return run_blocking(self._attempt.scan(bytes_of("prefix", prefix)))


class AsyncTransaction(_Writes):
    """As Transaction, for AsyncClient.transact(). Only reads are awaited."""

    async def get(self, key: Bytes) -> Optional[bytes]:
        return (await self.get_many([key]))[0]

    async def get_many(self, keys: Iterable[Bytes]) -> list[Optional[bytes]]:
        return await self._attempt.get_many(keys)

    async def scan(self, prefix: Bytes) -> dict[bytes, bytes]:
        return await self._attempt.scan(bytes_of("prefix", prefix))


async def transact(network: Network, run_batch: RunBatch, function: Callable[[Attempt], Awaitable[T]],
                   timeout: float) -> T:
    """Reruns the function while its reads change, but not after `timeout` seconds."""
    deadline, pause = time.monotonic() + timeout, _FIRST_PAUSE
    while True:
        attempt = Attempt(network, run_batch)
        try:
            return await attempt.run(function)
        except Conflict as conflict:
            if conflict is not attempt.failure or time.monotonic() >= deadline:
                raise
        await network.sleep(min(deadline, time.monotonic() + random.uniform(0, pause)))
        pause = min(2 * pause, _LONGEST_PAUSE)
