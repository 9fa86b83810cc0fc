"""What a cluster must answer."""

import base64
import copy
import dataclasses
import time
from collections.abc import Iterable

import distrikv

TTL_S = 86400
TTL_TOLERANCE_S = 120


class Failure(Exception):
    """`outcome` is what the sweep's table counts it as."""

    def __init__(self, outcome: str, message: str) -> None:
        super().__init__(message)
        self.outcome = outcome


def expect(is_right: bool, message: str) -> None:
    if not is_right:
        raise Failure("WRONG", message)


def shown(value: bytes) -> str:
    return value.decode(errors="replace") if len(value) <= 16 else f"{value[:16].decode(errors='replace')}... of {len(value)} bytes"


@dataclasses.dataclass(frozen=True)
class Record:
    value: bytes
    content_type: str | None = None
    expires_at: float | None = None  # by time.monotonic()
    version: tuple[int, int] | None = None  # None if the write's reply was lost

    def __repr__(self) -> str:
        ttl_s = self.expires_at and round(self.expires_at - time.monotonic())
        return f"({shown(self.value)}, {self.content_type!r}, {ttl_s} s, {self.version})"

    def matches(self, value: bytes, content_type: str | None, ttl_ms: int | None, version: tuple[int, int] | None) -> bool:
        if (ttl_ms is None) != (self.expires_at is None):
            return False
        # A shard's clock may stand still while its nodes are down.
        if ttl_ms is not None and not self.expires_at - time.monotonic() - TTL_TOLERANCE_S < ttl_ms / 1000 < TTL_S + TTL_TOLERANCE_S:
            return False
        return (value, content_type) == (self.value, self.content_type) and (None in (version, self.version) or version == self.version)


class AnyRecord(Record):
    def matches(self, *_: object) -> bool:
        return True


class Model:
    """The possible states of each key that was ever used. None is a missing key. A write that failed leaves two."""

    def __init__(self) -> None:
        self.states: dict[bytes, tuple[Record | None, ...]] = {}
        self.session = distrikv.Session()  # makes replicas show every write

    def copy(self) -> "Model":
        other = Model()
        other.states, other.session = dict(self.states), copy.deepcopy(self.session)
        return other

    def allow_losses(self, salvage: dict) -> None:
        """Allows what the report of `distrikv salvage --json` names, and nothing else."""
        def bound(lost: dict, name: str, default: bytes) -> bytes:
            return lost[name].encode() if name in lost else base64.b64decode(lost.get(name + "_b64", "")) or default

        ranges = [(bound(lost, "after", b""), bound(lost, "before", b"\xff")) for lost in salvage.get("lost_ranges", [])]
        complete_upto = min(((lost["after"]["epoch"], lost["after"]["seq"]) for lost in salvage.get("lost_writes", [])), default=None)
        for key, states in self.states.items():
            if complete_upto and not all(state and state.version and state.version <= complete_upto for state in states):
                states = (None, AnyRecord(b""))
            if salvage.get("lost_metadata"):
                states += tuple(dataclasses.replace(state, content_type=None) for state in states if state)
            if any(after < key < before for after, before in ranges):
                states += (None,)
            self.states[key] = states
        self.session = distrikv.Session()

    def present(self) -> list[bytes]:
        return sorted(key for key, states in self.states.items() if None not in states)

    def check(self, what: str, key: bytes, found: tuple | None) -> None:
        """`found` has the arguments of Record.matches, or is None for a missing key."""
        states = self.states.get(key, (None,))
        if not (None in states if found is None else any(state and state.matches(*found) for state in states)):
            expect(False, f"{what} of {key!r} found {found and (shown(found[0]), *found[1:])}, expected one of {states}")

    def check_listing(self, what: str, records: Iterable[tuple[bytes, tuple]], reverse: bool = False, start: bytes = b"") -> None:
        """If `records` ends with an exception, what came before it must be right too."""
        required = [key for key in self.present() if key >= start][::1 if reverse else -1]
        last = None
        for key, found in records:
            expect(last is None or (key < last if reverse else key > last), f"{what} returned {key!r} after {last!r}")
            self.check(what, key, found)
            if required and (key <= required[-1] if reverse else key >= required[-1]):
                skipped = required.pop()
                expect(key == skipped, f"{what} skipped {skipped!r}")
            last = key
        expect(not required, f"{what} ended without its last {len(required)} keys")

    def check_count(self, count: int) -> None:
        least, most = len(self.present()), sum(any(states) for states in self.states.values())
        expect(least <= count <= most, f"the count is {count}, expected {least} to {most}")
