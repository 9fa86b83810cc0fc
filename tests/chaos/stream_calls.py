"""Counts the calls that Node and Go have made on streams. Without that, a client that always fell back to plain requests would pass."""

from collections.abc import Iterable

import clients
from doors import Door
from http_driver import HttpDriver
from journal import Journal
from nodes import poll
from workload import FIXED, get

RETURN_S = 90  # a client asks rarely at a node that has refused it
TOTALS = {"ts-node": "stream calls from Node", "go": "stream calls from Go"}


def offers_stream(host: str) -> bool:
    return any(response.json().get("stream") for response in clients.attempt(lambda: clients.curl(host, "GET", "/v1/topology")))


class StreamCalls:
    """Create it just before the faults."""

    def __init__(self, doors: Iterable[Door], hosts: clients.Hosts, journal: Journal) -> None:
        self._hosts, self._journal = hosts, journal
        self._before = {door: door.stream_calls for door in doors if isinstance(door, HttpDriver) and door.has_stream}
        self._was_offered = any(map(offers_stream, hosts()))

    def count(self) -> None:
        """When the faults end."""
        for door, before in self._before.items():
            self._journal.count(TOTALS[door.name], door.stream_calls - before)
            if self._was_offered and door.stream_calls == before:
                self._journal.violation("stream", f"a {door.name} client made no call on a stream during the faults")

    def check_healed(self) -> None:
        """No fault or old node has made a client give up streams for good. REQUIRES: no other thread uses the clients."""
        def uses_stream(door: HttpDriver) -> bool:
            before = door.stream_calls
            door.one(get(next(iter(FIXED))))
            return door.stream_calls > before

        if all(map(offers_stream, self._hosts())):
            for door in self._before:
                if not poll(lambda: uses_stream(door), RETURN_S):
                    self._journal.violation("stream", f"a {door.name} client uses no stream on the healed cluster")
