"""Keeps later calls from overtaking a submitted call whose writes wait for their guards. Mirrors client/guard_queue.cpp.

Each shard has its own line, so one that is down delays no other. There is none while guards are answered promptly.
"""

import time
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from .call import Call


class GuardQueue:
    def __init__(self) -> None:
        self.lines: dict[int, dict[Call, set[int]]] = {}  # by shard: the calls, oldest first, with their unsent places
        self._retries: dict[Call, Callable[[], Awaitable[None]]] = {}

    def join(self, call: "Call", places: list[int], opens_lines: bool = False) -> None:
        for place in places:
            if call.is_ordered(place) and ((shard := call.shard_of(place)) in self.lines or opens_lines):
                self.lines.setdefault(shard, {call: {place}}).setdefault(call, set()).add(place)

    def set_retry(self, call: "Call", retry: Callable[[], Awaitable[None]]) -> None:
        """Nobody may be waiting for a submitted call, so the calls behind it make its retries."""
        if self._has(call):
            self._retries[call] = retry

    def held(self, call: "Call") -> set[int]:
        """The places that must not be sent yet."""
        return {place for line in self.lines.values() if call in line and next(iter(line)) is not call for place in line[call]}

    def note_sent(self, call: "Call", places: list[int]) -> None:
        for line in self.lines.values():
            if call in line:
                line[call].difference_update(places)

    async def retry_ahead_of(self, call: "Call") -> None:
        for first in {next(iter(line)) for line in self.lines.values() if call in line} - {call}:
            if first in self._retries:
                await self._retries[first]()
        self.release()

    def release(self) -> None:
        """Sends what no longer has to wait."""
        while shards := [shard for shard in self.lines if self._can_advance(shard)]:
            line = self.lines[shards[0]]
            first = next(iter(line))
            if len(line) == 1:
                del self.lines[shards[0]]
            del line[first]
            if not self._has(first):
                self._retries.pop(first, None)
            if line:
                call, places = next(iter(line.items()))
                call.send_released(places)

    def _can_advance(self, shard: int) -> bool:
        call, places = next(iter(self.lines[shard].items()))
        return time.monotonic() >= call.deadline or all(call.results[place] for place in places)

    def _has(self, call: "Call") -> bool:
        return any(call in line for line in self.lines.values())
