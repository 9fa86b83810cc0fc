"""The most expensive requests within the limits, for scripts/bench shared. Keys with the tag {t} share a shard."""

import base64
import contextlib
import json
import random
from collections.abc import Sequence
from typing import Any

import distrikv
from distrikv.protocol import MAX_OPERATIONS, MAX_SCAN_ITEMS, MAX_VALUE_BYTES
from nodes import NO_ANSWER, PATIENCE_S, Cluster

LARGE_VALUES = 8
MAX_PREFIXES, MAX_PREFIX_BYTES = 64, 4 << 20  # of an atomic batch
MANY_KEYS = 200_000


class WorstRequests(contextlib.ExitStack):
    """A context. Sizes are divided by `shrink`. `refusals` collects the errors other than failed conditions."""

    def __init__(self, cluster: Cluster, shrink: int) -> None:
        super().__init__()
        self.cluster, self.shrink = cluster, shrink
        self.client = self.enter_context(distrikv.Client(cluster.rpc(cluster.first_nodes[0]), PATIENCE_S, exactly_once=False, credentials=""))
        self.value = random.Random(1).randbytes(MAX_VALUE_BYTES // shrink)
        self.refusals: set[str] = set()

    def _execute(self, operations: Sequence[distrikv.Operation], atomic: bool = False) -> None:
        try:
            results = self.client.execute_atomically(operations) if atomic else self.client.execute(operations)
        except distrikv.DistriKVError as error:
            self.refusals.add(str(error))
        else:
            self.refusals.update(result.message for result in results
                                 if not result.ok and result.code != distrikv.errors.CONDITION_FAILED)

    def _ask_each_node(self, method: str, target: str, body: bytes | None = None) -> None:
        """So that one executes it, and two forward it."""
        for node in self.cluster.first_nodes:
            try:
                if (reply := self.cluster.http(node, method, target, body)).status >= 300:
                    self.refusals.add(f"HTTP {reply.status}: {reply.body[:200].decode()}")
            except NO_ANSWER as error:
                self.refusals.add(repr(error))

    def _post(self, operations: list[Any], **fields: bool) -> None:
        self._ask_each_node("POST", "/v1/batch", json.dumps({"operations": operations, **fields}).encode())

    def _store_small_keys(self) -> None:
        self.client.put_many((f"{{t}}{number:07}", b"v") for number in range(MANY_KEYS // self.shrink))

    def conditions(self) -> None:
        keys = [f"{{t}}{number}" for number in range(LARGE_VALUES)]
        for key in keys:
            self.client.put(key, self.value[:len(self.value) // 2])
        for condition in (distrikv.if_missing(), distrikv.if_value("other")):
            self._execute([distrikv.put(key, b"v", condition=condition) for key in keys] * (MAX_OPERATIONS // LARGE_VALUES))

    def batches(self) -> None:
        part = self.value[:len(self.value) // MAX_OPERATIONS]
        keys = [f"{{t}}{number}" for number in range(MAX_OPERATIONS)]
        for atomic in (False, True):
            self._execute([distrikv.put(key, part) for key in keys], atomic)
            self._execute([distrikv.get(key) for key in keys], atomic)
        self._execute([distrikv.put(f"any/{number}", part[:len(part) // 8]) for number in range(MAX_OPERATIONS)], atomic=True)

    def values(self) -> None:
        for operation in (distrikv.put("large", self.value), distrikv.get("large"), distrikv.touch("large", 1000)):
            self._execute([operation])
        self._ask_each_node("PUT", "/v1/files/large", self.value)
        self._ask_each_node("GET", "/v1/files/large")

    def prefixes(self) -> None:
        prefixes = [f"{{t}}{number}/" for number in range(MAX_PREFIXES // self.shrink)]
        self.client.put_many((f"{prefix}{number}", b"v") for prefix in prefixes for number in range(MAX_SCAN_ITEMS))
        self._execute([distrikv.get_prefix(prefix) for prefix in prefixes], atomic=True)
        part = self.value[:MAX_PREFIX_BYTES // MAX_SCAN_ITEMS - 200]
        self.client.put_many((f"full/{number}", part) for number in range(MAX_SCAN_ITEMS // self.shrink))
        self._post([{"op": "get", "prefix": "full/"}], atomic=True)

    def delete_all(self) -> None:
        self._store_small_keys()
        self._ask_each_node("DELETE", "/v1/kv?prefix=%7Bt%7D")

    def removed(self) -> None:
        self._store_small_keys()
        self.client.delete_all("{t}")
        for query in ("limit=1", "limit=1&reverse=true", "count=true", "delimiter=/"):
            self._ask_each_node("GET", f"/v1/kv?prefix=%7Bt%7D&{query}")
        self._execute([distrikv.get_prefix("{t}")], atomic=True)

    def large_json(self) -> None:
        size = len(self.value)
        for operations in ([{"op": "put", "key": "json/escapes", "value": "\n" * (size // 2)}],
                           [{"op": "put", "key": "json/binary", "value_b64": base64.b64encode(self.value[:size * 3 // 4]).decode()}],
                           [{"op": "put", "key": f"json/{number}", "value": "v" * (size // MAX_OPERATIONS - 64)}
                            for number in range(MAX_OPERATIONS)]):
            self._post(operations)
            self._post([{"op": "get", "key": operation["key"]} for operation in operations])
        self._ask_each_node("GET", "/v1/kv?prefix=json/b")


ROWS = {"conditions": ("4,096 conditional puts on eight values of 8 MiB", WorstRequests.conditions),
        "batches": ("Batches of 4,096 operations and 16 MiB", WorstRequests.batches),
        "values": ("Values of 16 MiB", WorstRequests.values),
        "prefixes": ("Prefix reads of 64,000 keys, and of 4 MiB", WorstRequests.prefixes),
        "del-all": ("Deleting a range of 200,000 keys", WorstRequests.delete_all),
        "removed": ("Scans over 200,000 deleted keys", WorstRequests.removed),
        "json": ("JSON batches of 16 MiB", WorstRequests.large_json)}
