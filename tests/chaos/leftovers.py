"""The check that a run without a forced command or a rollback leaves no file for an operator."""

import json
import pathlib
from collections.abc import Iterator, Set
from typing import Any

from journal import DAMAGED_COPY, PRECAUTION
from machines import Machines
from nodes import poll

REPAIR_S = 60
PATTERNS = ("set-aside/*", "shard-*/*.writes", "damaged-*", "replaced-*", "former-*-*", "kept-*", "salvaged-*", "split-*")


def leftovers_in(data: pathlib.Path, damaged_shards: Set[str], findings: list[Any]) -> Iterator[tuple[pathlib.Path, str | None]]:
    """Each file or folder that is set aside, and the exception that allows it."""
    precautions = [text for text in map(json.dumps, findings) if "precaution" in text]
    for path in (path for pattern in PATTERNS for path in data.glob(pattern)):
        if any(path.name.startswith(f"damaged-{shard}-") for shard in damaged_shards):
            yield path, DAMAGED_COPY
        else:
            yield path, PRECAUTION if any(str(path) in text for text in precautions) else None


def check_nothing_is_left(cluster: Machines, was_upgraded: bool) -> None:
    """Once all nodes are back. A cluster that began with named epochs needs no precautions."""
    def leftovers() -> dict[pathlib.Path, str | None]:
        findings = cluster.status().get("findings", []) if was_upgraded else []
        return dict(found for node in cluster.nodes() for found in leftovers_in(cluster.data(node), cluster.damaged_shards[node], findings))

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
