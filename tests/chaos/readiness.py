"""Checks that some node passes /readyz whenever all shards accept writes, so that a load balancer has somewhere to go."""

import contextlib
import threading

from machines import Machines, members
from nodes import NO_ANSWER, request

PAUSE_S = 0.3
TIMEOUT_S = 2
LOOKS = 3  # in a row, because the nodes and the status are not seen at the same instant


class Readiness:
    def __init__(self, cluster: Machines) -> None:
        self._cluster, self._stop, self._failed_looks = cluster, threading.Event(), 0
        self._thread = cluster.journal.repeat(self._look, PAUSE_S, self._stop)

    def stop(self) -> None:
        self._stop.set()
        self._thread.join()

    def _is_ready(self, node: str) -> bool:
        with contextlib.suppress(*NO_ANSWER):
            return request(f"{self._cluster.hosts[node]}:8080", "GET", "/readyz", timeout_s=TIMEOUT_S).status == 200
        return False

    def _has_ready_holder(self) -> bool:
        """A node without copies does not count: it is always ready."""
        holders = {node for shard in self._cluster.topology["shards"] for node in members(shard)}
        return any(self._is_ready(node) for node in self._cluster.running() if node in holders)

    def _look(self) -> None:
        self._cluster.look()
        is_sound = self._has_ready_holder() or not self._cluster.status().get("writable") or self._has_ready_holder()
        self._failed_looks = 0 if is_sound else self._failed_looks + 1
        if self._failed_looks == LOOKS:
            self._cluster.journal.violation("readiness", "all shards accept writes, but no node with a copy is ready")
