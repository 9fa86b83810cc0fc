"""Finds out why attempts were abandoned. Callers that always give up early would never learn of a silent node or a failover.

The client has no thread for this, so the calls that follow take the steps. None of them waits for a probe.
"""

import contextlib
import random
from collections.abc import Iterable

from . import protocol
from .clock import monotonic
from .errors import Unavailable
from .network import Network

_ROUND_INTERVAL = 0.25
_PROBE_TIMEOUT = 0.5
_OTHER_NODES = 3  # asked in each round, because a suspect may not know that it was replaced
# Abandoned requests at a silent node, after which it gets only probes. It must read them all when it returns.
_MOST_ABANDONED = 64


class Probes:
    """A probe is a request for the topology. The network leaves the replies in its Reachability."""

    def __init__(self, network: Network) -> None:
        self._network = network
        self._next_round = 0.0
        self._unsent: set[str] = set()  # endpoints that are not connected yet

    def advance(self, members: Iterable[str]) -> None:
        """`members` are the rpc endpoints of the cluster."""
        reachability = self._network.reachability
        if monotonic() >= self._next_round:
            self._next_round = monotonic() + _ROUND_INTERVAL
            self._condemn()
            if reachability.suspects:
                self._begin_round(members)
        self._unsent = {endpoint for endpoint in self._unsent if self._must_wait_to_send(endpoint)}
        reachability.is_probing = bool(reachability.suspects or reachability.probed or self._unsent)

    def _condemn(self) -> None:
        network, reachability = self._network, self._network.reachability
        network.drain()  # an idle client has not read the replies
        for endpoint, sent in list(reachability.probed.items()):
            connection = network.connections.get(endpoint)
            if not (connection and connection.is_moving()) and monotonic() >= sent + _PROBE_TIMEOUT:
                reachability.note_silence(endpoint)
                reachability.probed.pop(endpoint, None)
                if connection is not None:
                    connection.is_stalled = connection.abandoned >= _MOST_ABANDONED

    def _begin_round(self, members: Iterable[str]) -> None:
        reachability = self._network.reachability
        reachability.probe_id = reachability.probe_id or next(self._network.request_ids)
        suspects, reachability.suspects = reachability.suspects, set()
        for endpoint in suspects:
            reachability.probed.setdefault(endpoint, monotonic())
        others = [endpoint for endpoint in members if endpoint not in suspects]
        self._unsent = suspects.union(random.sample(others, min(len(others), _OTHER_NODES)))
        for endpoint in self._unsent:
            with contextlib.suppress(Unavailable):
                self._network.connect(endpoint)

    def _must_wait_to_send(self, endpoint: str) -> bool:
        """Sends the probe if it can."""
        connection = self._network.connections.get(endpoint)
        probe = protocol.encode_topology_request(self._network.reachability.probe_id)
        return connection is not None and not connection.try_send(probe) and not connection.has_failed()
