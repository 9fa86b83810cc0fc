"""What every case works with."""

import unittest
import uuid
from typing import Any, Callable, Dict, List, Optional

import distrikv
from doors import Answer, Door, Unfit

SPREAD = [bytes([byte]) for byte in b"abcdefgh"]  # names that hardly ever share a shard
raises = unittest.TestCase().assertRaises


class Keys:
    """A door, and keys that nobody else has. `other` is a client beside the door."""

    def __init__(self, door: Door, other: distrikv.Client) -> None:
        self.door = door
        self.other = other
        self.prefix = f"{door.name}-{uuid.uuid4()}/".encode()
        self.calls = 0

    def _one(self, op: str, name: bytes, **more: Any) -> Answer:
        self.calls += 1
        return self.door.one({"op": op, "key": self.prefix + name, **more})

    def get(self, name: bytes) -> Answer:
        return self._one("get", name)

    def put(self, name: bytes, value: bytes, condition: Any = None, ttl: Any = None) -> Answer:
        return self._one("put", name, value=value, condition=condition, ttl=ttl)

    def touch(self, name: bytes, ttl: Any, condition: Any = None) -> Answer:
        return self._one("touch", name, ttl=ttl, condition=condition)

    def delete(self, name: bytes, condition: Any = None) -> Answer:
        return self._one("delete", name, condition=condition)

    def increment(self, name: bytes, by: int = 1, condition: Any = None, **more: Any) -> Answer:
        return self._one("increment", name, by=by, condition=condition, **more)

    def batch(self, *operations: Dict[str, Any], atomic: bool = True, once: Optional[str] = None,
              spread: bool = False) -> List[Answer]:
        """The keys of an atomic batch get one hash tag, unless it is `spread`."""
        self.calls += 1
        tag = b"{" + self.prefix + b"}" if atomic and not spread else self.prefix
        return self.door.batch([{**operation, "key": tag + operation["key"]} for operation in operations], atomic, once)

    def transact(self, function: Callable[[Any], Any], **options: Any) -> Any:
        self.calls += 1
        return self.door.transact(function, **options)

    def leased(self, op: str, name: bytes, lease: str, **more: Any) -> Answer:
        return self._one(op, name, lease=lease, **more)

    def library(self) -> Any:
        """The door, for lease(), lock(), fenced_put(), notice_of_loss(), wait() and wait_prefix()."""
        if not hasattr(self.door, "lock"):
            raise Unfit("only the client libraries have these calls")
        self.calls += 1
        return self.door

    def once(self, op: str, name: bytes, once: str, **more: Any) -> Answer:
        return self._one(op, name, once=self.prefix.decode() + once, **more)

    def tagged(self, name: bytes) -> Answer:
        """get() of a key that an atomic batch has named so."""
        self.calls += 1
        return self.door.one({"op": "get", "key": b"{" + self.prefix + b"}" + name})


def expect(answer: Answer, code: str, value: Optional[bytes] = None, created: Optional[bool] = None,
           version: Any = None) -> Answer:
    """Of what the door tells: `version` is one that it must be, or "none" for no record."""
    assert answer.code == code, f"{answer}, where {code} was expected"
    assert value is None or answer.value == value, f"{answer}, where {value!r} was expected"
    assert created is None or answer.created in (None, created), f"{answer}, where created={created} was expected"
    if version == "none":
        assert answer.version is None, f"{answer}, where there is no record"
    elif version is not None:
        assert answer.version in (None, version), f"{answer}, where version {version} was expected"
    return answer
