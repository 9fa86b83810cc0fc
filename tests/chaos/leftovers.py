"""The check that a run without a forced command or a rollback leaves no file for an operator."""

import pathlib
from collections.abc import Iterator, Set

from journal import DAMAGED_COPY
from machines import Machines
from nodes import poll

REPAIR_S = 60
PATTERNS = ("set-aside/*", "shard-*/*.writes", "damaged-*", "replaced-*", "former-*-*", "kept-*", "salvaged-*", "split-*")


def leftovers_in(data: pathlib.Path, damaged_shards: Set[str]) -> Iterator[tuple[pathlib.Path, str | None]]:
    """Each file or folder that is set aside, and the exception that allows it."""
    for path in (path for pattern in PATTERNS for path in data.glob(pattern)):
        yield path, DAMAGED_COPY if any(path.name.startswith(f"damaged-{shard}-") for shard in damaged_shards) else None


def check_nothing_is_left(cluster: Machines) -> None:
    """Once all nodes are back."""
    def leftovers() -> dict[pathlib.Path, str | None]:
        return dict(found for node in cluster.nodes() for found in leftovers_in(cluster.data(node), cluster.damaged_shards[node]))

    poll(lambda: all(leftovers().values()), REPAIR_S, interval_s=1)
    for path, exception in leftovers().items():
        if exception:
            cluster.journal.note(f"{path} stays: {exception}")
            cluster.journal.count(exception)
        else:
            cluster.journal.violation("leftover", f"{path} is left for an operator")
    for finding in cluster.findings("writes_set_aside"):
        if finding["severity"] == "problem":
            cluster.journal.violation("leftover", f"status reports lost writes: {finding}")
