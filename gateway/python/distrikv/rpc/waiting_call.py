"""A call of one get or put that waits at the key's primary."""

from collections.abc import Sequence
from typing import Optional

from ..errors import REPEAT, Overloaded, Unavailable
from ..protocol import Operation, Result, WaitFields
from ..runtime.clock import monotonic
from .call import PATIENCE, Call
from .cluster import ONCE_WINDOW, Cluster
from .flight import Flight
from .releases import Ticket
from .wait import PARK_TIME, Wait

# So many calls check their connection every PATIENCE. More of them do so less often.
_WATCHFUL_CALLS = 100
# A wait may have no deadline, so other traffic must not hide the loss of its reply for longer.
_LONGEST_SILENCE = 15.0


class WaitingCall(Call):
    """The client's timeout starts when the wait ends. A put needs `once`."""

    is_urgent = True

    def __init__(self, cluster: Cluster, operations: Sequence[Operation], ack: int, once: Optional[tuple[int, int]],
                 ticket: Optional[Ticket], wait: Wait) -> None:
        super().__init__(cluster, operations, False, wait.ends + cluster.timeout, ack=ack, once=once, ticket=ticket)
        self._wait = wait
        self._was_parked = False

    async def _send_all(self) -> None:
        await self.cluster.await_topology(self._wait.ends)
        await super()._send_all()

    def _cancel(self) -> None:
        """A put that is cancelled leaves its queue at once."""
        for flight in self.flights.values() if self.once else ():
            if not flight.connection.is_inherited():
                flight.connection.try_send(self._encode(next(self.network.request_ids), [0], self._wait.fields(True))[0])
        super()._cancel()

    def _encode(self, request_id: int, places: list[int],
                wait: Optional[WaitFields] = None) -> tuple[bytes, list[int], list[int]]:
        return super()._encode(request_id, places, wait or self._wait.fields())

    def _fly(self, request_id: int, flight: Flight) -> None:
        flight.expires += PARK_TIME
        super()._fly(request_id, flight)

    def _take(self, flight: Flight, results: list[Result]) -> None:
        now, code = monotonic(), results[0].code
        if code == Overloaded.code and not self._was_parked and now >= self._wait.began + self.cluster.timeout:
            self.results[0] = self._unknown(results[0].message) if self.unanswered else results[0]
        elif code == REPEAT:
            self._was_parked, self.moves = True, 0
            self.landed.clear()
            if self.once:  # no attempt has an outcome yet
                self.window_ends = now + ONCE_WINDOW
                self.deadline = min(self._wait.ends + self.cluster.timeout, self.window_ends)
            self._again(0, Result(Unavailable.code, message="timed out behind an older waiter"), None)
        else:
            super()._take(flight, results)

    def _expire(self) -> None:
        for request_id, flight in list(self.flights.items()):
            if monotonic() >= max(flight.sent, flight.carried_at) + _LONGEST_SILENCE:
                self._land(request_id)
                self._ask_again(flight)
        super()._expire()

    def _doubt_at(self) -> float:
        return super()._doubt_at() + min(PARK_TIME, PATIENCE * (len(self.network.askers) // _WATCHFUL_CALLS))

    async def _inquire(self, now: float) -> None:
        """Silence means nothing while the request may be parked."""
        if any(now >= one.sent + PARK_TIME + PATIENCE or not self.network.is_current(one.connection)
               for one in self.flights.values()):
            await super()._inquire(now)
