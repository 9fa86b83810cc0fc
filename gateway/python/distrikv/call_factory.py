"""Turns a client's settings and a request into a Call."""

import os
import random
import time
import weakref
from collections.abc import Iterable, Sequence
from typing import Optional, Union

from . import protocol
from .call import Call
from .checks import once_id
from .cluster import Cluster
from .network import Network
from .operations import READS, Operation
from .session import Session

Nodes = Union[Iterable[str], str, None]
_LOWEST_PORT = 80  # a smaller number is more likely meant as seconds


def _seeds(nodes: Nodes) -> list[str]:
    if nodes is None:
        nodes = os.environ.get("DISTRIKV_NODES", "127.0.0.2:7001")
    if isinstance(nodes, str):
        nodes = nodes.split(",")
    seeds = [node.strip() for node in nodes if node.strip()]
    if not seeds:
        raise ValueError("at least one node is required, as HOST:PORT")
    return seeds


def _ack_mode(name: str) -> int:
    if name not in ("committed", "local"):
        raise ValueError(f'ack must be "committed" or "local", not {name!r}')
    return protocol.LOCAL if name == "local" else protocol.COMMITTED


class CallFactory:
    """After a fork, the child's factory has its own connections and idempotency keys."""

    def __init__(self, network: Network, nodes: Nodes, timeout: float, ack: str, exactly_once: bool) -> None:
        seeds = _seeds(nodes)
        if not any(":" in seed for seed in seeds) and isinstance(timeout, int) and timeout >= _LOWEST_PORT:
            raise ValueError(f'the second argument is the timeout, not a port: pass "{seeds[0]}:{timeout}" as the first')
        self.cluster = Cluster(network, seeds, timeout)
        self._ack = _ack_mode(ack)
        self._exactly_once = exactly_once
        self.reset()
        _factories.add(self)

    def reset(self) -> None:
        self.cluster.network.reset()
        self.submitted: dict[Call, None] = {}  # calls whose results nobody has waited for, oldest first
        self._client_id = random.SystemRandom().getrandbits(64) | 1
        self._next_number = 1

    def make(self, operations: Sequence[Operation], from_replica: bool, ack: Optional[str], once: Optional[str],
             session: Optional[Session], atomic: bool = False) -> Call:
        """The call's timeout starts now."""
        operations = list(operations)
        return Call(self.cluster, operations, from_replica, time.monotonic() + self.cluster.timeout, atomic,
                    self._ack if ack is None else _ack_mode(ack),
                    self._automatic_id(operations, atomic) if once is None else once_id(once), session)

    def _automatic_id(self, operations: Sequence[Operation], atomic: bool) -> Optional[tuple[int, int]]:
        """The client id and the first operation's number, if the writes are to be idempotent."""
        if not self._exactly_once:
            return None
        reads = [one.code in READS for one in operations]
        if all(reads) or (atomic and any(reads)):
            return None
        first = self._next_number
        self._next_number += len(operations)
        return self._client_id, first


_factories: "weakref.WeakSet[CallFactory]" = weakref.WeakSet()


def _after_fork() -> None:
    for factory in list(_factories):
        factory.reset()


os.register_at_fork(after_in_child=_after_fork)
