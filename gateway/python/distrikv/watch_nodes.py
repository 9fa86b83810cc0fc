"""The HTTP endpoints through which a watch can continue, as the cluster changes."""

import http.client
import json
from collections.abc import Callable, Sequence
from typing import Optional

from .lineage import Lineage, why_not_member
from .protocol import Topology


class WatchNodes:
    """`topology` returns the newest topology of the client that began the watch."""

    def __init__(self, given: Sequence[str], topology: Optional[Callable[[], Topology]]) -> None:
        self._given = given
        self._topology = topology
        self._lineage: Optional[Lineage] = None
        self._current: list[str] = []

    def endpoints(self) -> list[str]:
        known = self._topology() if self._topology else None
        if known is not None and (self._lineage is None or known.version > self._lineage.version):
            self._lineage, self._current = known.lineage, [node.http for node in known.nodes.values()]
        return list(dict.fromkeys([*self._current, *self._given]))

    def check(self, node: str, timeout: float) -> None:
        """Asks the node for its topology. Raises what learn() and http.client raise."""
        connection = http.client.HTTPConnection(node, timeout=timeout)
        try:
            connection.request("GET", "/v1/topology")
            answer = connection.getresponse()
            if answer.status not in (401, 403, 404):  # a proxy may forward only watches
                self.learn(answer.read())
        finally:
            connection.close()

    def learn(self, text: bytes) -> None:
        """Takes a node's JSON description of its cluster. Raises ConnectionError if that is not the watched one."""
        known = self._lineage
        try:
            told = json.loads(text)
            folders = known.folders if known else {}  # older releases report only the id
            if "keeper_folders" in told:
                folders = {int(one["id"], 16): one["since"] for one in told["keeper_folders"]}
            lineage = Lineage(int(told["id"], 16), int(told["version"]), folders)
            endpoints = [node["http"] for node in told["nodes"]]
        except (ValueError, KeyError, TypeError) as error:
            raise ConnectionError("it did not report its topology") from error
        if known is not None and (rejection := why_not_member(lineage, known)):
            raise ConnectionError(f"it {rejection}")
        if known is None or lineage.version >= known.version:
            self._lineage, self._current = lineage, endpoints
