"""Reads from a cluster's topology how far healing has come, for the system tests, the chaos test and the benchmark."""

import contextlib
from collections.abc import Mapping, Sequence
from typing import Any

from nodes import NO_ANSWER, Cluster


def ring_of(nodes: Sequence[str], shards: int) -> dict[str, list[str]]:
    """Shards with three copies, each on a node and the next two."""
    return {f"s{first + 1}": [nodes[(first + step) % len(nodes)] for step in range(3)] for first in range(shards)}


def newest_topology(cluster: Cluster) -> Any:
    """Raises ConnectionError if no running node has one."""
    known = []
    for node in cluster.running():
        with contextlib.suppress(*NO_ANSWER):
            if (response := cluster.http(node, "GET", "/v1/topology")).status == 200:
                known.append(response.json())
    if not known:
        raise ConnectionError("no node has a topology")
    return max(known, key=lambda topology: topology["version"])


def in_sync(shard: Mapping[str, Any]) -> set[str]:
    return {shard["primary"], *shard["in_sync"]}


def placement(topology: Mapping[str, Any]) -> dict[str, set[str]]:
    """The nodes of each shard, stand-ins included."""
    return {shard["name"]: {shard["primary"], *shard["replicas"]} for shard in topology["shards"]}


def is_whole(cluster: Cluster, copies: int = 3) -> bool:
    """Whether the running nodes have exactly so many copies of each shard, and just those are in sync."""
    topology, running = newest_topology(cluster), set(cluster.running())
    nodes = placement(topology)
    return all(in_sync(shard) == nodes[shard["name"]] & running and len(in_sync(shard)) == copies for shard in topology["shards"])
