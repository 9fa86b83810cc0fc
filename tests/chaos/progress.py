"""With one sick node in a healthy cluster, the others must serve without an operator."""

import collections
import itertools
import time
from typing import Any

from chart_machines import key_of_each
from machines import Machines, members
from nodes import NO_ANSWER, eventually, request

PROGRESS_S = 45
SLOW_PROGRESS_S = 150
WRITE_S = 0.6  # less than a sync of the slowest disk
STREAK = 5  # writes in a row to each shard
VALUE_BYTES = 2000  # more than a packet


class Progress:
    def __init__(self, cluster: Machines) -> None:
        self.cluster, self.journal = cluster, cluster.journal
        self._serial = itertools.count()
        self._acknowledged: list[str] = []
        self._outcomes: collections.Counter[str] = collections.Counter()  # of the current check's writes

    def shards_that_tolerate(self, node: str) -> list[Any]:
        """Those with three copies in sync, or none on the node. None if the cluster has a problem, or depends on this keeper."""
        if not self.cluster.becomes_healthy():
            return []
        topology = self.cluster.look(timeout_s=5)
        if topology["moves"] or topology["leaving"] or topology.get("drained") or topology["keepers"] == [node]:
            return []
        return [shard for shard in topology["shards"] if shard["slots"] and (len(shard["in_sync"]) >= 2 or node not in members(shard))]

    def check(self, shards: list[Any], sick: str, fault: str) -> None:
        host = next(self.cluster.hosts[node] for node in self.cluster.nodes() if node != sick)
        began = time.monotonic()
        self._outcomes.clear()
        for shard in shards:
            while not all(self._write(host, shard) for _ in range(STREAK)):
                if time.monotonic() > began + PROGRESS_S:
                    self.journal.violation("progress", f"{shard['name']} stalls for {PROGRESS_S} s after {fault} {sick} ({self._summary()}):\n"
                                                       + self.cluster.cli("status", "--timeout", "2").stdout)
                    return
                time.sleep(0.1)
        self.journal.note(f"progress after {time.monotonic() - began:.1f} s ({self._summary()})")
        self.journal.count("progress checks")

    def check_commits(self, shards: list[Any]) -> None:
        """For shards that need a slow disk. The clients overload it, so any one write may time out."""
        def commits() -> dict[str, int]:
            nodes = self.cluster.status().get("nodes", [])
            return {copy["shard"]: copy["commit"] for node in nodes for copy in node.get("status", {}).get("members", [])
                    if copy["role"] == "primary" and copy["state"] == "serving"}

        for name in (shard["name"] for shard in shards):
            first = eventually(lambda: commits().get(name), f"{name} serves beside a slow disk", SLOW_PROGRESS_S, 0.5)
            eventually(lambda: commits().get(name, 0) > first + STREAK, f"{name} commits beside a slow disk", SLOW_PROGRESS_S, 0.5)
        self.journal.count("progress checks")

    def _summary(self) -> str:
        """Shows whether writes waited in the cluster, or a starved machine could not even finish their TLS handshakes."""
        return "; ".join(f"{count} times {outcome}" for outcome, count in self._outcomes.most_common())

    def _write(self, host: str, shard: Any) -> bool:
        [key] = key_of_each([shard], f"progress/{next(self._serial)}/")
        try:
            reply = request(f"{host}:8080", "PUT", f"/v1/kv/{key}?forward=true", key.encode().ljust(VALUE_BYTES), timeout_s=WRITE_S,
                            credentials=self.cluster.credentials)
        except NO_ANSWER as error:
            self._outcomes[str(error)] += 1
            return False
        self._outcomes[f"status {reply.status}"] += 1
        if reply.status < 300:
            self._acknowledged.append(key)
        return reply.status < 300

    def check_nothing_is_lost(self) -> None:
        """After the cluster has healed."""
        done = eventually(lambda: (scan := self.cluster.cli("scan", "progress/")).returncode == 0 and scan, "the keys are scanned")
        if lost := set(self._acknowledged) - set(done.stdout.split()):
            self.journal.violation("lost record", f"{len(lost)} writes beside a sick node are missing, such as {min(lost)}")
