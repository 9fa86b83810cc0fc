"""Starts the calls of a client, with its settings.

Most calls are one request that succeeds at once, and building a Call would cost more than that round trip. So run() makes
the first attempt without one. It decides nothing about errors or time: after anything but a prompt success, a Call takes
over the request and its replies.
"""

import os
from collections.abc import Iterable, Sequence
from typing import Optional, Union

from .. import protocol
from ..duration import Duration, seconds_of
from ..errors import NOT_FOUND, ClientClosed
from ..operations import GET, NAMES_LEASE, READS, REPEATABLE, Operation
from ..protocol import Malformed, Result, Topology, body_of, encode_plain
from ..runtime.clock import monotonic
from ..runtime.network import Inbox, Network
from ..runtime.process import PerProcess
from ..session import Session
from ..slots import slot_of
from . import content_types
from .call import PATIENCE, Call, encode, home_key
from .checks import illegal, once_id, refused_batch
from .cluster import Cluster
from .flight import Flight
from .guarded_call import GuardedCall, needs_guard
from .releases import Releases, Ticket
from .resolver import without_secrets
from .turns import Turn
from .wait import Wait
from .waiting_call import WaitingCall

Nodes = Union[Iterable[str], str, None]
_LOWEST_PORT = 80  # a smaller number is more likely meant as seconds


def _seeds(nodes: Nodes) -> list[str]:
    """Empty for the default nodes."""
    if nodes is None and not (nodes := os.environ.get("DISTRIKV_NODES")):
        return []
    if isinstance(nodes, str):
        nodes = nodes.split(",")
    seeds = [without_secrets(node.strip()) for node in nodes if node.strip()]
    if not seeds:
        raise ValueError("at least one node is required, as HOST:PORT")
    return seeds


def _ack_mode(name: str) -> int:
    if name not in ("committed", "local"):
        raise ValueError(f'ack must be "committed" or "local", not {name!r}')
    return protocol.LOCAL if name == "local" else protocol.COMMITTED


def _sole_shard(topology: Topology, operations: Sequence[Operation], from_replica: bool, once: Optional[str],
                atomic: bool) -> Optional[int]:
    """The shard to ask, if the operations are valid and need just one request."""
    if not operations or operations[0].code in NAMES_LEASE or (from_replica and any(one.code not in READS for one in operations)):
        return None
    if atomic:
        return None if any(refused_batch(operations, once is not None)) else topology.owners[slot_of(home_key(topology, operations))]
    shard = topology.owners[slot_of(operations[0].key)]
    if len(operations) == 1:
        return None if illegal(operations[0]) else shard
    if from_replica or needs_guard(operations, once) or len(operations) > protocol.MAX_OPERATIONS:
        return None
    if len(topology.shards) > 1 and any(topology.owners[slot_of(one.key)] != shard for one in operations):
        return None
    return shard if all([one.plain for one in operations]) else None


def _can_be_resent(operations: Sequence[Operation], atomic: bool) -> bool:
    """The node keeps no result of a get, so a repeated one must not see the batch's later writes."""
    read: set[bytes] = set()
    for operation in operations:
        if operation.code == GET:
            read.add(operation.key)
        elif operation.key in read and operation.code not in READS:
            return False
    return not (atomic and read)


class CallFactory:
    """After a fork, the child's factory has its own connections and idempotency keys."""

    def __init__(self, network: Network, nodes: Nodes, timeout: Optional[Duration], ack: str, exactly_once: bool) -> None:
        seeds = _seeds(nodes)
        if seeds and not any(":" in seed for seed in seeds) and isinstance(timeout, int) and timeout >= _LOWEST_PORT:
            raise ValueError(f'the second argument is the timeout, not a port: pass "{seeds[0]}:{timeout}" as the first')
        self.cluster = Cluster(network, seeds, seconds_of(timeout))
        self._ack = _ack_mode(ack)
        self._exactly_once = exactly_once
        self._releases = PerProcess(lambda: Releases(network.request_ids))
        self._first_wait = max(0.0, min(PATIENCE, self.cluster.try_time, self.cluster.timeout))

    async def run(self, operations: Sequence[Operation], from_replica: bool = False, ack: Optional[str] = None,
                  once: Optional[str] = None, session: Optional[Session] = None, atomic: bool = False,
                  is_idempotent: Optional[bool] = None, turn: Optional[Turn] = None, queued: float = 0.0) -> list[Result]:
        """Has the effect of make().run(), with `queued` seconds less. Requires that the network has followed any fork.

        It is one long function because each Python call would add about 2% to the cost of a get."""
        cluster = self.cluster
        network = cluster.network
        if network.reachability.is_probing:
            cluster.probe()
        topology, timeout = cluster.known, cluster.timeout - queued - network.queued
        plain = operations[0].plain if len(operations) == 1 and not (from_replica or atomic) else None
        shard = connection = None
        if topology is not None and not network.guard_queue.lines:
            shard = topology.owners[slot_of(plain[1])] if plain else _sole_shard(topology, operations, from_replica, once, atomic)
            if shard is not None:
                connection = cluster.ready(cluster.member(shard, True) if from_replica else topology.nodes[topology.shards[shard].primary].rpc)
        if shard is None or connection is None:
            call = self.make(operations, from_replica, ack, once, session, atomic, is_idempotent)
            call.turn, call.deadline = turn, min(call.deadline, call.began + timeout)
            return await call.run()

        ack_mode, request_id = self._ack if ack is None else _ack_mode(ack), next(network.request_ids)
        call_id = ticket = None
        if once is not None or self._exactly_once or is_idempotent:
            call_id, ticket = self._identify(operations, once, atomic, is_idempotent)
        has_types = not plain and (atomic or len(operations) == 1) and any(map(content_types.is_typed, operations))
        answers_early = atomic and is_idempotent is True and session is None
        try:
            if plain and session is None:
                data = encode_plain(request_id, ack_mode, (plain,), *call_id or ())
                codes = wire_codes = [plain[0]]
            else:
                numbers = range(call_id[1], call_id[1] + len(operations)) if call_id and not atomic else ()
                data, codes, wire_codes = encode(request_id, operations, has_types, from_replica, ack_mode, call_id, numbers,
                                                 session, atomic, answers_early)
            inbox = network.askers[request_id] = Inbox()
            began, left = monotonic(), self._first_wait
            if ticket is not None:
                ticket.unanswered = 1  # first, because an interrupted send may have succeeded
            if is_sent := connection.try_send(data):
                if network.on_call is not None:
                    network.note_attempt(connection.endpoint)
                if ticket is not None:
                    ticket.releases.after_write(connection, shard, len(operations))
                try:
                    await network.wait_for_reply(inbox, left)
                    while not inbox.replies and (left := began + self._first_wait - monotonic()) > 0:
                        await network.wait_for_reply(inbox, left)
                    if inbox.replies and inbox.replies[0][0] == connection.endpoint:
                        results, seen = body_of(inbox.replies[0][1], wire_codes)
                        if type(results) is list and (results[0].code if plain else max([one.code for one in results])) <= NOT_FOUND:
                            if session is not None:
                                session.take(seen)
                            if ticket is not None:
                                ticket.unanswered = 0
                            return content_types.join(operations, results) if has_types else results
                except (ClientClosed, Malformed):
                    pass  # the Call meets them again
                except BaseException:
                    network.reachability.note_abandoned(connection)
                    raise

            call = Call(cluster, operations, from_replica, began + timeout, atomic, ack_mode, call_id, session, ticket, answers_early)
            call.turn = turn
            if is_sent:
                flight = Flight(connection, request_id, cluster.try_time, range(len(operations)), codes, wire_codes)
                flight.sent = began
                return await call.take_over(flight, len(data), inbox)
            if ticket is not None:
                ticket.unanswered = 0
            return await call.run()
        finally:
            network.askers.pop(request_id, None)
            if ticket is not None:
                ticket.close()

    def make(self, operations: Sequence[Operation], from_replica: bool, ack: Optional[str], once: Optional[str],
             session: Optional[Session], atomic: bool = False, is_idempotent: Optional[bool] = None,
             wait: Optional[Wait] = None) -> Call:
        """The call's timeout starts now, or when its wait ends. `is_idempotent` overrides the client's setting. An atomic
        batch with it is a transaction's commit, which needs no versions."""
        ack_mode = self._ack if ack is None else _ack_mode(ack)
        call_id, ticket = self._identify(operations, once, atomic, is_idempotent)
        if wait is not None:
            return WaitingCall(self.cluster, operations, ack_mode, call_id, ticket, wait)
        kind = GuardedCall if once is not None and not atomic and needs_guard(operations, once) else Call
        deadline = monotonic() + self.cluster.timeout - self.cluster.network.queued
        return kind(self.cluster, operations, from_replica, deadline, atomic, ack_mode, call_id, session, ticket,
                    atomic and is_idempotent is True and session is None)

    def _identify(self, operations: Sequence[Operation], once: Optional[str], atomic: bool,
                  is_idempotent: Optional[bool]) -> tuple[Optional[tuple[int, int]], Optional[Ticket]]:
        """The client id and first number of a call whose writes are idempotent, and its ticket if they are automatic."""
        if once is not None:
            return once_id(once), None
        if (self._exactly_once if is_idempotent is None else is_idempotent) and _can_be_resent(operations, atomic):
            for operation in operations:
                if operation.code not in REPEATABLE:
                    ticket = self._releases.get().open(len(operations))
                    ticket.is_optional = not is_idempotent
                    return (ticket.releases.client_id, ticket.first), ticket
        return None, None
