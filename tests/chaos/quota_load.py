"""A user who exceeds a quota that refuses and one that evicts, while an operator changes both."""

import itertools
import json
import pathlib
import random
import threading
from typing import Any

import distrikv
from clients import TIMEOUT_S, Failed, Hosts, attempt, call, curl, until_done
from commands import Commands
from nodes import eventually

QUOTAS, LIMITED, CACHE = "quota/", "quota/limited/", "quota/cache/"
QUOTA_KIB = (96, 128, 192)
VALUE_BYTES, PAUSE_S, CHANGE_PAUSE_S = 4096, 0.05, 2
# The documented overshoot: while the nodes reach each other, and for each node while they do not.
CONNECTED_SHARE, CUT_OFF_SHARE = 1.2, 1.3
PINNED = 3  # keys of each kind that must not be evicted
CACHE_KEYS = (min(QUOTA_KIB) << 10) // VALUE_BYTES - 2 * PINNED  # that fit beside those, under the lowest limit


def value_of(key: str) -> bytes:
    return key.encode().ljust(VALUE_BYTES - len(key))


class QuotaLoad:
    """Works from its construction until finish(). Each key has VALUE_BYTES together with its value, and is written once."""

    def __init__(self, hosts: Hosts, commands: Commands, choice: random.Random, credentials: pathlib.Path | None) -> None:
        self._hosts, self._commands, self._choice, self._credentials = hosts, commands, choice, credentials
        self._journal, self._numbers, self._stop = commands.journal, itertools.count(), threading.Event()
        # One for each writer's thread.
        self._client, self._cache_client = (
            distrikv.Client([f"{host}:7001" for host in hosts()], TIMEOUT_S, credentials=str(credentials or "")) for _ in range(2))
        self._stored: list[str] = []  # under LIMITED: acknowledged, and no delete was sent
        self._absent: set[str] = set()  # refused, or deleted
        self._cache_writes = 0  # that were acknowledged
        self._set_quotas(min(QUOTA_KIB))
        lease = until_done(lambda: self._curl("POST", "/v1/leases?ttl=1h").body.decode())
        # The last kind lies just outside the quota, and would expire first.
        self._pinned = {f"{stem}{number}": query for number in range(PINNED) for stem, query in (
            (f"{CACHE}permanent", ""), (f"{CACHE}leased", f"&lease={lease}"), (CACHE[:-1], "&ttl=1h"))}
        for key, query in self._pinned.items():
            until_done(lambda: self._put(key, query))
        self._threads = [self._journal.repeat(lambda step=step: attempt(step), PAUSE_S, self._stop)
                         for step in (self._write_limited, self._write_cache)]
        self._threads.append(self._journal.repeat(self._change_quota, CHANGE_PAUSE_S, self._stop))

    def _set_quotas(self, size_kib: int) -> None:
        for line in (f"quota set {LIMITED} {size_kib}KiB", f"quota set {CACHE} {size_kib}KiB --evict"):
            eventually(lambda: self._commands.run(line, 20), f"distrikv {line} succeeds")

    def _change_quota(self) -> None:
        """The outer quota never binds. Setting it makes all shards count again."""
        size = f"{self._choice.choice(QUOTA_KIB)}KiB"
        line = self._choice.choice([f"set {LIMITED} {size}", f"set {CACHE} {size} --evict"] * 2 + [f"set {QUOTAS} 1GiB", f"remove {QUOTAS}"])
        if not self._commands.cluster.taken_over and self._commands.run(f"quota {line}", self._choice.choice([0.1, 4, 4])):
            self._journal.count("quota changes")

    def _curl(self, method: str, target: str, body: bytes | None = None) -> Any:
        return curl(self._choice.choice(self._hosts()), method, target, body, credentials=self._credentials)

    def _put(self, key: str, query: str = "") -> None:
        self._curl("PUT", f"/v1/kv/{key}?forward=true{query}", value_of(key))

    def _write_cache(self) -> None:
        self._put(f"{CACHE}{next(self._numbers)}", "&ttl=1d")
        self._journal.count("cache writes")
        self._cache_writes += 1
        if self._cache_writes % CACHE_KEYS == 0:  # on the writer's thread, because a scan is no snapshot
            attempt(self._check_cache_size)

    def _cached_keys(self) -> set[str]:
        return set(call(lambda: [item.key.decode() for item in self._cache_client.scan(CACHE)])) - set(self._pinned)

    def _check_cache_size(self) -> None:
        """Nodes that do not hear each other go by old sums, so this allows for half of the keys."""
        if (left := len(self._cached_keys())) < CACHE_KEYS // 2:
            self._journal.violation("quota", f"eviction has left {left} keys, although at least {CACHE_KEYS} fit")

    def _check_shrinking(self) -> None:
        """A lower limit must leave exactly the keys that expire last."""
        eventually(lambda: self._commands.run(f"quota set {CACHE} 1MiB --evict", 20), "the cache's quota is raised")
        days = range(2, 2 + 3 * CACHE_KEYS)
        for day in self._choice.sample(days, len(days)):
            until_done(lambda: self._put(f"{CACHE}day{day}", f"&ttl={day}d"))
        self._set_quotas(min(QUOTA_KIB))
        eventually(lambda: len(until_done(self._cached_keys)) <= CACHE_KEYS, "the cache shrinks to its quota")
        if lost := {f"{CACHE}day{day}" for day in days[-CACHE_KEYS:]} - until_done(self._cached_keys):
            self._journal.violation("quota", f"{len(lost)} keys beyond the excess were evicted, such as {min(lost)}")

    def _add_limited(self) -> bool:
        """One key over HTTP, or two in a transaction. Returns False if the quota refuses."""
        keys = [f"{LIMITED}{next(self._numbers)}" for _ in range(self._choice.choice([1, 1, 2]))]
        try:
            if keys[1:]:
                call(self._client.execute_atomically, [distrikv.put(key, value_of(key)) for key in keys])
            else:
                self._put(keys[0])
        except Failed as failure:
            if failure.code != "disk_full" or LIMITED not in str(failure):
                raise
            self._absent.update(keys)
            self._journal.count("quota refusals")
            return False
        self._stored += keys
        return True

    def _write_limited(self) -> None:
        if self._add_limited():
            self._expect_within(len(self._commands.cluster.hosts) * CUT_OFF_SHARE * (max(QUOTA_KIB) << 10))
        elif self._stored and self._choice.random() < 0.3:
            key = self._stored.pop(self._choice.randrange(len(self._stored)))
            call(self._client.delete, key)
            self._absent.add(key)

    def _expect_within(self, bound_bytes: float) -> None:
        """And one request per node."""
        stored_bytes = len(self._stored) * VALUE_BYTES
        assert stored_bytes <= bound_bytes + len(self._hosts()) * 2 * VALUE_BYTES, f"the quota has accepted {stored_bytes} bytes"

    def _records(self, prefix: str) -> dict[str, bytes]:
        return until_done(lambda: {item.key.decode(): item.value for item in self._client.scan(prefix)})

    def _is_filled(self, limit_bytes: int) -> bool:
        is_refused = attempt(self._add_limited) == [False]
        self._expect_within(CONNECTED_SHARE * limit_bytes)
        return is_refused and len(self._records(LIMITED)) * VALUE_BYTES > limit_bytes / 2

    def _is_counted_exactly(self) -> bool:
        done = self._commands.cluster.cli("quota", "list", "--json")
        listed = {quota["prefix"]: (quota["keys"], quota["bytes"]) for quota in json.loads(done.stdout).get("quotas", [])}
        found = {prefix: (count := len(self._records(prefix)), count * VALUE_BYTES) for prefix in {*listed, LIMITED, CACHE}}
        self._journal.note(f"quotas: listed {listed}, found {found}")
        return listed == found

    def finish(self) -> None:
        """On a healed cluster. Leaves both quotas full."""
        self._stop.set()
        for thread in self._threads:
            thread.join()
        self._check_records()
        limit_bytes = min(QUOTA_KIB) << 10
        until_done(lambda: self._client.delete_all(LIMITED))
        self._stored.clear()
        self._set_quotas(min(QUOTA_KIB))
        eventually(lambda: attempt(self._add_limited) == [True], "deletes make room under the quota")
        eventually(lambda: self._is_filled(limit_bytes), "the quota is filled, and refuses more", interval_s=PAUSE_S)
        for _ in range(2 * limit_bytes // VALUE_BYTES):
            until_done(self._write_cache)
        eventually(lambda: len(self._records(CACHE)) * VALUE_BYTES <= limit_bytes, "the cache fits its quota")
        self._check_shrinking()
        eventually(self._is_counted_exactly, "`quota list` agrees with the stored keys")
        self._check_records()

    def _check_records(self) -> None:
        records = self._records(QUOTAS)
        for problem, keys in {"lost or evicted": {*self._stored, *self._pinned} - set(records),
                              "refused or deleted, but stored": self._absent & set(records),
                              "changed": {key for key, value in records.items() if value != value_of(key)}}.items():
            if keys:
                self._journal.violation("quota", f"{len(keys)} keys were {problem}, such as {min(keys)}")
