"""Finds a key's shard in the topology of the Python client."""

from distrikv import slot_of
from distrikv.protocol import Topology


def shard_name(topology: Topology, key: bytes) -> str:
    return topology.shards[topology.owners[slot_of(key)]].name
