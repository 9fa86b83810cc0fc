"""The loads of scripts/bench clients: their keys, and the checks of what they leave in a store."""

import base64
import hmac
import json
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from engine_servers import VALUE_BYTES
from servers import Failed

WEB = "web"
WORKS = ("get", "put", "mix", WEB, "increment", "batch", "transaction", "lock", "scan")
TITLES = {"mix": "nine gets to one put"}
CALLERS = (1, 20, 50, 200)
SIZES = {"small": VALUE_BYTES, "large": 100 << 10}
KEYS = 200  # each number of callers divides it, so no two callers share a key
KEYS_PER_CALL = {"small": 100, "large": 10}  # of a batch or scan
MANY_KEYS, COUNTERS = ("batch", "scan"), ("increment", "transaction")
SESSIONS = 1000
SESSION_SECRET = b"bench"  # as in applications/calls_web.mjs
SESSION = {"cookie": {"originalMaxAge": None, "expires": None, "httpOnly": True, "path": "/"},
           "user": 1, "views": 0, "cart": [f"item-{number}" for number in range(30)], "csrf": "x" * 64}


@dataclass(frozen=True)
class Store:
    """The benchmark's own connection to a server."""
    put_many: Callable[[Any], object]
    get_many: Callable[[list[str]], Sequence[bytes | None]]


@dataclass(frozen=True)
class Calls:
    size: str
    work: str
    callers: int

    def __str__(self) -> str:
        if self.work == WEB:
            return f"web service, {self.callers} connection{'s' * (self.callers > 1)}"
        what = TITLES.get(self.work, self.work) + f" of {len(self.keys())}" * (self.work in MANY_KEYS)
        size = f" ({SIZES['large'] >> 10} KiB)" * (self.size == "large")
        return f"{what}{size}, {self.callers} caller{'s' * (self.callers > 1)}"

    def is_meaningful(self) -> bool:
        """Counters and locks have no large values, and 200 large batches at once only measure the memory."""
        return self.size == "small" or self.work in ("get", "put") or (self.work in MANY_KEYS and self.callers < CALLERS[-1])

    def writes(self) -> bool:
        return self.work not in ("get", *MANY_KEYS)

    def prefix(self) -> str:
        return f"{self.work}/{self.size}/"

    def keys(self) -> list[str]:
        count = SESSIONS if self.work == WEB else KEYS_PER_CALL[self.size] if self.work in MANY_KEYS else KEYS
        return [f"{self.prefix()}{1000 + number}" for number in range(count)]

    def cookies(self) -> list[str]:
        """Of all sessions, signed as express-session does."""
        def signature(name: str) -> str:
            return base64.b64encode(hmac.digest(SESSION_SECRET, name.encode(), "sha256")).decode().rstrip("=")

        return [f"s:{name}.{signature(name)}" for name in (key.removeprefix(self.prefix()) for key in self.keys())]

    def value(self, key: str) -> bytes:
        return key.encode().ljust(SIZES[self.size], b"v")

    def words(self) -> tuple[object, ...]:
        """An application's line of input, without the seconds."""
        return self.work, self.callers, self.prefix(), len(self.keys()), SIZES[self.size]

    def prepare(self, store: Store) -> None:
        keys = self.keys()
        if self.work in ("put", *COUNTERS):
            store.put_many(dict.fromkeys(keys, b"0"))
        elif self.work == WEB:
            store.put_many(dict.fromkeys(keys, json.dumps(SESSION, separators=(",", ":"))))
        elif self.work != "lock" and store.get_many(keys[:1])[0] is None:
            store.put_many({key: self.value(key) for key in keys})

    def check(self, store: Store, calls: int) -> None:
        """After that many calls since prepare(). The applications check their reads themselves."""
        if self.work in COUNTERS:
            if (total := sum(int(value or 0) for value in store.get_many(self.keys()))) != calls:
                raise Failed(f"the counters add up to {total} after {calls} calls")
        elif self.work == "put":
            keys = self.keys()[:self.callers]  # every caller makes at least one call
            if list(store.get_many(keys)) != list(map(self.value, keys)):
                raise Failed("a key lacks the value that was put")
        elif self.work == WEB and not any(json.loads(value)["views"] for value in store.get_many(self.keys()) if value):
            raise Failed("no session was written")
        elif self.work == "lock" and any(value is not None for value in store.get_many(self.keys())):
            raise Failed("a lock was not released")
