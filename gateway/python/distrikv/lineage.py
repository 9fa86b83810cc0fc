"""Tells a cluster from others, including those started from the same topology file (topology/lineage.hpp)."""

from typing import NamedTuple, Optional

# A register that has lost its folders restarts with new ones, about a million versions later.
_REGISTER_RESTART_GAP = 500_000
# No series of restarts skips this many. A restore has raised the version, which keeps the keepers.
_RAISE_GAP = 100_000_000


class Lineage(NamedTuple):
    """`folders` maps the number of each keeper's folder to the topology version that made it a keeper's."""

    id: int
    version: int
    folders: dict[int, int]


def why_not_member(other: Lineage, known: Lineage) -> Optional[str]:
    """None if a node that reports `other` belongs to the cluster of `known`, as far as that can be told."""
    if other.id == known.id:
        if not known.folders or known.folders.keys() & other.folders.keys():
            return None
        older, newer = (known, other) if other.version > known.version else (other, known)
        reaches_back = (not _REGISTER_RESTART_GAP <= newer.version - older.version < _RAISE_GAP
                        and any(since <= older.version for since in newer.folders.values()))
        if not other.folders or not reaches_back:
            return None if other.folders and newer is other else "has not joined this client's cluster"
    return "belongs to another cluster"
