"""Deletes a range of keys, and spares job queues by the rule of gateway/text/queue_keys.hpp."""

import re
from collections.abc import AsyncIterator, Callable, Sequence
from typing import Optional

from .bulk import ROUND_KEYS, Execute
from .checks import is_found
from .errors import UnknownOutcome
from .operations import Operation, delete
from .protocol import Item

_QUEUE_STEM = re.compile(rb"([^{}]*/)?\{([^{}/]+)\}\.queue(?=/)")  # a queue's base without its last slash


class Deleted(int):
    """The number of keys that delete_all() has deleted. `spared_queues` names the job queues that it has left."""

    spared_queues: Sequence[str] = ()


async def delete_range(execute: Execute, scan_from: Callable[[bytes], AsyncIterator[Item]], prefix: bytes, start: bytes,
                       end: bytes, with_queues: bool) -> Deleted:
    """`scan_from` returns the keys of the range from a given one on."""
    count = 0
    deletes: list[Operation] = []
    spared: list[str] = []
    last_stem, skipped = b"", 0
    items = scan_from(start)
    while (item := await _next_of(items)) is not None:
        queue = None if with_queues else _QUEUE_STEM.match(item.key)
        if queue is None or prefix.startswith(queue[0]) or (start.startswith(queue[0]) and end.startswith(queue[0])):
            deletes.append(delete(item.key))
            if len(deletes) == ROUND_KEYS:
                count += await _delete_round(execute, deletes)
                deletes = []
        elif queue[0] != last_stem:
            last_stem, skipped = queue[0], 0
            spared.append(b"".join(queue.groups(b"")).decode(errors="replace"))
        elif (skipped := skipped + 1) == ROUND_KEYS:  # for a shorter queue, a new scan would cost more than it saves
            items = scan_from(last_stem + b"0")  # the byte after the slash
    deleted = Deleted(count + await _delete_round(execute, deletes))
    deleted.spared_queues = spared
    return deleted


async def _next_of(items: AsyncIterator[Item]) -> Optional[Item]:
    async for item in items:
        return item
    return None


async def _delete_round(execute: Execute, deletes: Sequence[Operation]) -> int:
    """Repeats unanswered deletes once, since the shard may have a new primary."""
    results = await execute(deletes)
    deleted = sum(is_found(result) for result in results if result.code != UnknownOutcome.code)
    unanswered = [one for one, result in zip(deletes, results) if result.code == UnknownOutcome.code]
    return deleted + sum(map(is_found, await execute(unanswered)))
