"""Compares what `distrikv history` lists with what the clients were told."""

import collections
from collections.abc import Iterator
from typing import Any

from history import Call
from workload import ANSWERS

Line = dict[str, Any]


def may_have_left(write: Call, value: bytes | None) -> bool:
    """Whether this write can explain that its key has the value, or is missing."""
    if write.operation["op"] == "increment":
        return value is not None and (write.answer.code != "ok" or write.answer.value == value)
    return write.operation.get("value") == value


def possible_writes(history: list[Call]) -> dict[bytes, list[Call]]:
    """Those that succeeded or had no answer, by key."""
    writes = collections.defaultdict(list)
    for call in history:
        if call.operation["op"] != "get" and (call.answer.code == "ok" or call.answer.code not in ANSWERS):
            writes[call.operation["key"]].append(call)
    return writes


def version_of(line: Line) -> tuple[int, ...]:
    return tuple(map(int, line["version"].split("-")))


class ListedHistory:
    def __init__(self, lines: list[Line], cuts: dict[int, tuple[float, float]]) -> None:
        """`cuts` has two times for each point, between which it was taken. The last follows all writes."""
        self.cuts, self.confirmed = cuts, 0
        self.gaps = {min(cuts), *(line["point"]["number"] for line in lines if line["event"] == "gap")}
        self.by_key: dict[bytes, list[Line]] = collections.defaultdict(list)
        for line in lines:
            if "key" in line:
                self.by_key[line["key"].encode()].append(line)

    def problems(self, history: list[Call]) -> Iterator[str]:
        writes = possible_writes(history)
        for key in {*writes, *self.by_key}:
            changes = [line for line in self.by_key[key] if line["event"] != "value"]
            if (versions := list(map(version_of, changes))) != sorted(set(versions)):
                yield f"{key!r} has its changes twice or out of order: {versions}"
            yield from (f"no client wrote {line}" for line in self.by_key[key]
                        if not any(self._explains(write, line) for write in writes[key]))
            for write in (one for one in writes[key] if one.answer.code == "ok"):
                if any(self._explains(write, line) for line in changes):
                    self.confirmed += 1
                elif not any(self._may_precede(write, gap) for gap in self.gaps):
                    yield f"neither a change nor a gap shows {write}"

    def state_problems(self, number: int, values: dict[bytes, bytes]) -> Iterator[str]:
        """The lines up to a point give its values. Only a gap may hide a delete."""
        for key in {*values, *self.by_key}:
            last = [{}, *(line for line in self.by_key[key] if line["point"]["number"] <= number)][-1]
            if last.get("value") == (values[key].decode() if key in values else None):
                continue
            if key in values or not any(last["point"]["number"] <= gap <= number for gap in self.gaps):
                yield f"{key!r} has {values.get(key)!r}, but its history ends with {last}"

    def _may_precede(self, write: Call, number: int) -> bool:
        """Whether it may have happened between this point and the previous one."""
        is_earlier = write.answer.code == "ok" and number - 1 in self.cuts and write.returned < self.cuts[number - 1][0]
        return write.invoked <= self.cuts[number][1] and not is_earlier

    def _explains(self, write: Call, line: Line) -> bool:
        has_version = write.answer.code != "ok" or not write.answer.version or tuple(write.answer.version) == version_of(line)
        return (has_version and may_have_left(write, line["value"].encode() if "value" in line else None)
                and (line["event"] == "value" or self._may_precede(write, line["point"]["number"])))
