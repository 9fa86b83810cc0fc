"""Checks of operations before they are sent, and of their results."""

from typing import List, Optional, Sequence, Tuple

import xxhash

from . import protocol
from .content_types import TYPE_KEY, is_typed
from .errors import ABORTED, NOT_FOUND, OK, DistriKVError, Version, error_of
from .operations import IF_MISSING, KINDS, READS, Operation, bytes_of
from .protocol import Result
from .slots import slot_of


def once_id(name: str) -> Tuple[int, int]:
    """The client id and number that stand for an idempotency key, as HTTP's Idempotency-Key has them."""
    data = bytes_of("idempotency key", name)
    if not 0 < len(data) <= protocol.MAX_IDEMPOTENCY_KEY_BYTES:
        raise ValueError("an idempotency key has 1 to 255 bytes")
    number = xxhash.xxh3_128_intdigest(data)
    return (number >> 64) | 1, ((number & (2**64 - 1)) >> 1) + 1


def size_of(operation: Operation) -> int:
    """What it counts in a request."""
    size = len(operation.key) + len(operation.value) + protocol.OPERATION_OVERHEAD
    if is_typed(operation):
        size += len(TYPE_KEY) + len(operation.content_type or "") + protocol.OPERATION_OVERHEAD
    return size


def illegal(operation: Operation) -> Optional[Result]:
    if not operation.key:
        return Result(3, message="the key is empty: it must have 1 to 480 bytes")
    if len(operation.key) > protocol.MAX_KEY_BYTES:
        return Result(4, message=f"the key has {len(operation.key)} bytes: at most 480 are allowed")
    if operation.key.startswith(protocol.RESERVED_PREFIX):
        return Result(3, message="a key cannot begin with the bytes ff ff 64 6b 76 ff: they mark records that are no "
                      "user's")
    if len(operation.value) > protocol.MAX_VALUE_BYTES:
        return Result(4, message=f"the value has {len(operation.value)} bytes: at most 16 MiB are allowed")
    if operation.condition and operation.condition.kind == IF_MISSING and KINDS[operation.code].needs_record:
        return Result(3, message="a key that must be missing cannot be removed or touched")
    if not protocol.MIN_AMOUNT <= operation.amount <= protocol.MAX_AMOUNT:
        return Result(3, message=f"the amount {operation.amount} does not fit into a signed 64-bit integer")
    return None


def refused_batch(operations: Sequence[Operation], once: bool) -> List[Optional[Result]]:
    """Of an atomic one: what is wrong with it, or None for each."""
    problems = list(map(illegal, operations))
    if any(problems):
        return [problem or Result(ABORTED, message="another operation is not possible") for problem in problems]
    problem = None
    size = protocol.REQUEST_OVERHEAD + sum(map(size_of, operations))
    if len(operations) + sum(map(is_typed, operations)) > protocol.MAX_OPERATIONS:
        problem = Result(3, message=f"an atomic batch has at most {protocol.MAX_OPERATIONS} operations; "
                         "a content type counts as one")
    elif size > protocol.MAX_REQUEST_BYTES:
        problem = Result(4, message="the batch is too large: keys and values of at most 17 MiB together")
    elif once and any(one.code in READS for one in operations):
        problem = Result(3, message="a batch that is to be done once has no gets")
    elif len({slot_of(one.key) for one in operations}) > 1:
        problem = Result(3, message="the keys of an atomic batch must share a slot: give them one {hash tag}")
    return [problem] * len(operations)


def raise_unless_ok(result: Result) -> None:
    if not result.ok:
        raise error_of(result.code, result.message, result.version)


def version_of(result: Result) -> Version:
    raise_unless_ok(result)
    assert result.version is not None
    return result.version


def is_found(result: Result) -> bool:
    """False for a missing key. Raises for any other failure."""
    if result.code == NOT_FOUND:
        return False
    raise_unless_ok(result)
    return True


def value_of(result: Result) -> Optional[bytes]:
    return result.value if is_found(result) else None


def raise_if_aborted(results: Sequence[Result]) -> None:
    """Raises the error that made an atomic batch fail."""
    failed = [index for index, result in enumerate(results) if result.code not in (OK, NOT_FOUND)]
    if not failed:
        return
    cause = next((index for index in failed if results[index].code != ABORTED), failed[0])
    result = results[cause]
    if any(other.code == ABORTED for other in results):
        raise error_at(cause, result)
    raise_unless_ok(result)


def error_at(index: int, result: Result) -> DistriKVError:
    """The error of one operation among several."""
    error = error_of(result.code, f"operation {index}: {result.message}", result.version)
    error.operation = index
    return error
