"""A core is a set of nodes with a majority of the keepers and an in-sync copy of each shard. It must serve without the other nodes."""

import random
from collections.abc import Set
from typing import Any

from machines import by_name


def in_sync(shard: Any) -> set[str]:
    return {shard["primary"], *shard["in_sync"]}


def has_most_keepers(nodes: Set[str], topology: Any) -> bool:
    return 2 * len(nodes & set(topology["keepers"])) > len(topology["keepers"])


def is_core(nodes: Set[str], topology: Any) -> bool:
    return has_most_keepers(nodes, topology) and all(nodes & in_sync(shard) for shard in topology["shards"])


def choose_core(topology: Any, choice: random.Random) -> set[str]:
    """Leaves out one node, or as many as it can. It tries the primaries first, because their shards must then fail over."""
    core, primaries = set(by_name(topology["nodes"])), {shard["primary"] for shard in topology["shards"]}
    fewest = choice.choice([1, len(core) - 1])
    for node in sorted(choice.sample(sorted(core), len(core)), key=lambda name: name not in primaries):
        if len(core) > fewest and is_core(core - {node}, topology):
            core.remove(node)
    return core


def copies_for_write(shard: Any, topology: Any, allows_one_copy: bool) -> int:
    """As operations.md says under "Require two copies"."""
    has_three = 1 + len(shard["replicas"]) - len(shard.get("stand_ins", [])) >= 3
    return int(topology.get("min_in_sync", 2 if has_three and not allows_one_copy else 1))
