"""The clients that use leases, locks, waiting reads and a local copy: starts them, and makes their final checks."""

import contextlib
import itertools
import pathlib
import random
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import distrikv
import watchers
from async_bridge import AsyncBridge
from clients import TIMEOUT_S, Failed, Hosts, attempt, curl, until_done
from fencing import LOCK, Holders
from journal import Journal
from nodes import eventually
from workload import FIXED

LEASED, SIGNAL = "live/coordination/leased/", "live/coordination/signal"
STEADY = [f"{LEASED}steady/{number}" for number in range(8)]
STEADY_TTL_S, SHORT_TTL_S, WAIT_S = 20, 2, 3
REVOKED_TTL_S, TRUSTED_SHARE = 6, 0.6
COPIED = ["live/coordination/", LEASED, "live/account/", "fixed/1/"]  # two overlap, and the last never changes
PAIR = [b"live/coordination/{pair}/host", b"live/coordination/{pair}/password"]  # always written together
Wait = Callable[[Any], tuple[int, Any]]  # from the version or ETag that it knows, to the signal's value and the new one


class LocalCopy:
    """The records under COPIED, from nothing but a watch."""

    def __init__(self, name: str, events: Iterator[watchers.Event], journal: Journal) -> None:
        self.name, self._journal = name, journal
        self.records: dict[bytes, tuple[bytes, Any]] = {}
        journal.spawn(lambda: self._follow(events))

    def _follow(self, events: Iterator[watchers.Event]) -> None:
        is_complete = False
        for event in events:
            if event.kind == "reset":
                self.records = {}
            elif event.kind == "put":
                self.records[event.key] = (event.value, event.version)
            elif event.kind == "delete":
                self.records.pop(event.key, None)
            elif event.kind == "gap":
                self._journal.violation("local copy", f"{self.name}: a gap instead of a reset")
            elif event.kind == "synced" and (lacks := [key for key in FIXED if key.startswith(b"fixed/1/") and key not in self.records]):
                self._journal.violation("local copy", f"{self.name}: synced without {lacks[:3]}")
            is_complete = event.kind == "synced" or (is_complete and event.kind != "reset")
            if is_complete and not event.more:
                self._check_pair()

    def _check_pair(self) -> None:
        values = [self.records.get(key, (None,))[0] for key in PAIR]
        if values[0] != values[1]:
            self._journal.violation("local copy", f"{self.name}: half a transaction: {values}")


class CoordinationLoad:
    """The clients work from construction until finish()."""

    def __init__(self, hosts: Hosts, tools: pathlib.Path, seed: int, journal: Journal, admin: pathlib.Path | None) -> None:
        self._hosts, self._journal, self._stop, self._admin = hosts, journal, threading.Event(), admin
        self._choice, self._numbers = random.Random(f"{seed} coordination"), itertools.count()
        nodes = [f"{host}:7001" for host in hosts()]
        self._client, reader, bridge = distrikv.Client(nodes, TIMEOUT_S), distrikv.Client(nodes, TIMEOUT_S), AsyncBridge(nodes, TIMEOUT_S)
        self._signals: list[tuple[float, int]] = []  # when each value was acknowledged
        self._seen: dict[str, tuple[int, Any]] = {}
        until_done(self._signal, "the signal is stored")
        self._steady = until_done(lambda: self._client.lease(STEADY_TTL_S), "a lease is granted")
        for key in STEADY:
            until_done(lambda: self._client.put(key, "here", lease=self._steady), "a key is attached")
        self.steady_since, self._steady_until = time.monotonic(), float("inf")
        self._waits: dict[str, Wait] = {
            "python": lambda version: self._wait_for_key(reader, version),
            "asyncio prefix": lambda etag: self._wait_for_prefix(bridge, etag),
            "http": lambda etag: self._wait_over_http(f"/v1/kv/{SIGNAL}?", etag),
            "http prefix": lambda etag: self._wait_over_http(f"/v1/kv?prefix={SIGNAL}&", etag)}
        self._threads = [self._repeat(self._signal, 0.7), self._repeat(self._rent, 0.2),
                         self._repeat(self._revoke_as_admin, 0.5), self._repeat(self._list_leases, 1),
                         *(self._repeat(lambda name=name: self._read(name), 0.1) for name in self._waits)]
        query = "initial=true&" + "&".join(f"prefix={prefix}" for prefix in COPIED)
        self._copies = [LocalCopy("http", watchers.http_events(hosts, random.Random(f"{seed} copy"), self._stop, query, True), journal),
                        LocalCopy("python", watchers.python_events(hosts, distrikv.Client, COPIED, initial=True), journal)]
        self._holders = Holders(hosts, tools, seed, journal)

    def _repeat(self, step: Callable[[], Any], pause_s: float) -> threading.Thread:
        return self._journal.repeat(lambda: attempt(step), pause_s, self._stop)

    def _curl(self, *request: Any, as_admin: bool = False) -> Any:
        return curl(self._choice.choice(self._hosts()), *request, credentials=self._admin if as_admin else None)

    def write_pairs(self) -> None:
        client = distrikv.Client([f"{host}:7001" for host in self._hosts()], TIMEOUT_S)
        self._threads.append(self._repeat(lambda: self._write_pair(client), 0.1))

    def _write_pair(self, client: distrikv.Client) -> None:
        """The key between the two is not copied, so a filter may split the frame."""
        value = str(next(self._numbers))
        client.execute_atomically([distrikv.put(key, value) for key in (PAIR[0], b"live/between/{pair}", PAIR[1])])
        self._journal.count("pairs")

    # ---- leases

    def _succeeds(self, method: str, target: str, *unless: str, as_admin: bool = False) -> bool:
        try:
            return bool(self._curl(method, target, as_admin=as_admin))
        except Failed as failure:
            if failure.code not in unless:
                raise
            return False

    def _rent(self) -> None:
        """A short lease with keys on any shards. It is renewed for a while, and then revoked or left to expire."""
        lease = self._curl("POST", f"/v1/leases?ttl={SHORT_TTL_S}s").body.decode()
        keys = [f"{LEASED}{next(self._numbers)}" for _ in range(3)]
        if not all(self._succeeds("PUT", f"/v1/kv/{key}?lease={lease}", "lease_ended") for key in keys):
            return
        proof = None  # that the lease has ended
        for key in keys * self._choice.randint(1, 3):
            self._stop.wait(SHORT_TTL_S / 5)
            with contextlib.suppress(Failed):
                if not self._succeeds("GET", f"/v1/kv/{key}", "not_found"):
                    proof = f"{key} was missing"
                if not self._succeeds("POST", f"/v1/leases/{lease}", "lease_ended"):
                    proof = "it had ended"
                elif proof:
                    self._journal.violation("lease", f"{lease} was renewed, although {proof}")
        self._journal.count("leases")
        if self._choice.random() < 0.5:
            self._succeeds("DELETE", f"/v1/leases/{lease}", "lease_ended")

    def _revoke_as_admin(self) -> None:
        """Its holder tries to go on until the TTL is over."""
        granted = time.monotonic()
        lease = self._curl("POST", f"/v1/leases?ttl={REVOKED_TTL_S}s").body.decode()
        key = f"{LEASED}{next(self._numbers)}"
        if not (self._succeeds("PUT", f"/v1/kv/{key}?lease={lease}", "lease_ended")
                and self._succeeds("POST", f"/v1/revoke-lease/{lease}", "lease_ended", as_admin=True)):
            return
        self._journal.count("revocations")
        while time.monotonic() < granted + REVOKED_TTL_S and not self._stop.wait(0.4):
            if attempt(lambda: self._succeeds("POST", f"/v1/leases/{lease}", "lease_ended")) == [True]:
                self._journal.violation("lease", f"{lease} was renewed after an admin had revoked it")
            is_gone = attempt(lambda: self._succeeds("GET", f"/v1/kv/{key}?forward=true", "not_found")) == [False]
            if is_gone and time.monotonic() < granted + TRUSTED_SHARE * REVOKED_TTL_S:
                self._journal.violation("lease", f"{key} went while the holder of the revoked {lease} could trust it")

    def _list_leases(self) -> None:
        """Pages that lack no shard have the steady lease once, with all its keys."""
        pages: list[Any] = []
        while not pages or "cursor" in pages[-1]:
            cursor = f"&cursor={pages[-1]['cursor']}" if pages else ""
            pages.append(self._curl("GET", f"/v1/leases?limit=3{cursor}", as_admin=True).json())
        counts = [one["key_count"] for page in pages for one in page["leases"] if one["lease"] == self._steady.id]
        if counts != [len(STEADY)] and not any(page["unavailable_shards"] for page in pages):
            self._journal.violation("lease", f"a list has the steady lease with these numbers of keys: {counts}")

    # ---- waiting reads

    def _signal(self) -> None:
        value = self._client.increment(SIGNAL)
        self._signals.append((time.monotonic(), value))

    @staticmethod
    def _wait_for_key(client: Any, version: Any) -> tuple[int, Any]:
        record = client.wait(SIGNAL, version, WAIT_S)
        return int(record.value), record.version

    @staticmethod
    def _wait_for_prefix(client: Any, etag: Any) -> tuple[int, Any]:
        listing = client.wait_prefix(SIGNAL, etag, WAIT_S)
        return int(listing.items[0].value), listing.etag

    def _wait_over_http(self, target: str, etag: str | None) -> tuple[int, Any]:
        response = self._curl("GET", f"{target}wait={WAIT_S}s", None, {"If-None-Match": etag} if etag else {}, WAIT_S)
        if response.status == 304:
            return 0, etag
        return int(response.json()["items"][0]["value"] if "prefix" in target else response.body), response.headers["ETag"]

    def _read(self, name: str) -> None:
        """An answer has all that was acknowledged before the wait. One without a change has also what came early in it."""
        began, (known, tag) = time.monotonic(), self._seen.get(name, (0, None))
        value, new_tag = self._waits[name](tag)
        value, as_of = (known, began + WAIT_S / 2) if new_tag == tag else (value, began)
        least = max([known, *(signal for at, signal in self._signals if at < as_of)])
        if value < least:
            self._journal.violation("wait", f"{name}: a wait that began at {began:.3f} with {known} returned {value}, not {least}")
        self._seen[name] = value, new_tag
        self._journal.count("waits")

    # ---- in the end

    def finish(self) -> None:
        """On a healed cluster. The other clients must stop soon, or the copies never equal the store."""
        self._holders.finish()
        last = self._signals[-1][1]
        eventually(lambda: all(self._seen.get(name, (0,))[0] > last for name in self._waits), "each waiting reader sees a new value", 20)
        self._stop.set()
        for thread in self._threads:
            thread.join()
        if lost := [key for key in STEADY if until_done(lambda: self._client.get(key), "a key is read") is None]:
            self._journal.violation("lease", f"a lease that was renewed all the time has lost {lost}")
        self._steady_until = time.monotonic()
        until_done(self._steady.revoke, "the lease is revoked")
        eventually(lambda: attempt(lambda: self._client.count(LEASED) + self._client.count(LOCK)) == [0],
                   "the keys of all ended leases are gone", 30)
        for copy in self._copies:
            eventually(lambda: attempt(self._stored) == [copy.records], f"the {copy.name} copy equals the store")

    def _stored(self) -> dict[bytes, tuple[bytes, Any]]:
        return {item.key: (item.value, item.version) for prefix in COPIED for item in self._client.scan(prefix)}

    def restore_problems(self, records: dict[bytes, dict[str, Any]], earliest: float, aged_s: float) -> list[str]:
        """A restore drops leases, and gives their keys the full TTL. The cut was taken after `earliest`."""
        problems = [f"{key!r} has outlived its lease for good" for key, record in records.items()
                    if key.decode().startswith((LEASED, LOCK)) and not 0 < record.get("ttl_ms", 0) <= STEADY_TTL_S * 1000]
        if self.steady_since < earliest < self._steady_until and aged_s < STEADY_TTL_S / 2:
            problems += [f"it lacks the leased key {key}" for key in STEADY if key.encode() not in records]
        return problems
