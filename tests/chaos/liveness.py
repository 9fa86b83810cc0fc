"""The check that a core serves while the other nodes stay away. The known limits in guarantees.md have each exception."""

import shutil
import time
from collections.abc import Callable, Set
from typing import Any

from core import copies_for_write, has_most_keepers, in_sync
from journal import FULL_COPY, NOT_IN_SYNC, UNBEGUN_EPOCH
from machines import Machines, by_name, members
from nodes import poll
from service import Service

SERVE_S = 60  # for each kind of request
EXCUSE_AFTER_S = 8  # so that a state which passes by itself is no exception
ROOM_SHARE = 1 / 4  # of a small disk: with less free space, a copy does not replace a full one
Excuse = Callable[[Any], str | None]  # why a shard need not answer


def begun_epochs(cluster: Machines) -> set[tuple[str, int]]:
    """Shards and epochs in which a primary serves now. So all in-sync copies have an event of that epoch."""
    return {(copy["shard"], copy["epoch"]) for node in cluster.running() for copy in cluster.copies_on(node)
            if copy["role"] == "primary" and copy["state"] in ("serving", "too_few_copies")}


class Liveness:
    def __init__(self, cluster: Machines, core: Set[str], full: Set[str], begun: Set[tuple[str, int]], allows_one_copy: bool) -> None:
        """`full` are the nodes outside the core that are still connected. `begun` is from before the outage."""
        self._cluster, self._journal = cluster, cluster.journal
        self._core, self._full, self._begun, self._allows_one_copy = core, full, begun, allows_one_copy
        self._began = time.monotonic()

    def check(self) -> None:
        service, names = Service(self._cluster, min(self._core)), list(self._shards())
        readable = [name for name in names if self._require(service.reads, [name], self._excuse_read)]
        writable = [name for name in readable if self._require(service.writes, [name], self._excuse_write, self._must_write)]
        for requests in [service.locks, service.transactions, *([service.watches] if readable == names else [])]:
            self._require(requests, writable, self._excuse_write, self._must_write)
        self._journal.count("shards read", len(readable))
        self._journal.count("shards written", len(writable))

    def _shards(self) -> dict[str, Any]:
        """Failovers, healing and migrations go on, so each attempt is judged by the newest topology."""
        return by_name([shard for shard in self._cluster.look()["shards"] if shard["slots"]])

    def _require(self, requests: Callable[[list[Any]], bool], names: list[str], excuse: Excuse,
                 is_due: Callable[[Any], bool] = lambda _: True) -> bool:
        """Returns whether the requests have succeeded."""
        began, what = time.monotonic(), f"{requests.__name__} of {' '.join(names)}"
        while shards := [shard for name, shard in self._shards().items() if name in names and is_due(shard)]:
            if poll(lambda: requests(shards), 0.5, interval_s=0.2):
                self._journal.note(f"the core serves {what} after {time.monotonic() - self._began:.1f} s")
                return True
            if time.monotonic() > self._began + EXCUSE_AFTER_S and (exception := next(filter(None, map(excuse, shards)), None)):
                self._journal.note(f"no {what}: {exception}")
                self._journal.count(exception)
                break
            if time.monotonic() > began + SERVE_S:
                self._journal.violation("liveness", f"the core {sorted(self._core)} serves no {what} for {SERVE_S} s:\n"
                                                    + self._cluster.cli("status", "--timeout", "2", through=sorted(self._core)).stdout)
                break
        return False

    def _excuse_read(self, shard: Any) -> str | None:
        candidates = self._core & in_sync(shard)
        if not candidates or not has_most_keepers(self._core, self._cluster.topology):
            return NOT_IN_SYNC
        if (shard["name"], shard["epoch"]) in self._begun or not shard["in_sync"] or set(members(shard)) <= self._core | self._full:
            return None
        states = [copy["state"] for node in candidates for copy in self._cluster.copies_on(node) if copy["shard"] == shard["name"]]
        return UNBEGUN_EPOCH if states == ["comparing"] * len(candidates) else None

    def _with_room(self, shard: Any) -> set[str]:
        disks = {node: shutil.disk_usage(self._cluster.data(node).parent) for node in self._core & set(members(shard))}
        return {node for node, disk in disks.items() if disk.free >= ROOM_SHARE * self._cluster.disk_bytes}

    def _must_write(self, shard: Any) -> bool:
        return len(self._with_room(shard)) >= copies_for_write(shard, self._cluster.topology, self._allows_one_copy)

    def _excuse_write(self, shard: Any) -> str | None:
        """A full copy stays in sync unless two others remain. It also stays if those share a zone, and it is outside."""
        zones = {node["name"]: node.get("zone") for node in self._cluster.topology["nodes"]}
        others = self._with_room(shard)
        full = (in_sync(shard) & (self._core | self._full)) - others
        remaining = {zones.get(node) for node in others}
        keeps_zone = len(remaining) == 1 and any(zones.get(node) not in remaining for node in full)
        return FULL_COPY if full and (len(others) < 2 or keeps_zone) else self._excuse_read(shard)
