"""The life of one call: its operations are sent, answered or sent again, and each ends with a result."""

import collections
import contextlib
import enum
import math
import random
from typing import Any, Awaitable, Dict, FrozenSet, Iterable, List, Optional, Sequence, Set, Tuple

from .. import protocol
from ..credentials import LoginGrace
from ..errors import (ABORTED, MOVED, NOT_FOUND, OK, REPEAT, BadRequest, ClientClosed, ConditionFailed, LeaseEnded, NotACounter,
                      Overloaded, Reused, TooLarge, Unauthenticated, Unavailable, UnknownOutcome)
from ..operations import LEASE_PREFIX, NAMES_LEASE, READS, REPEATABLE
from ..protocol import Operation, Refusal, Result, Topology
from ..runtime.clock import monotonic
from ..runtime.network import Inbox
from ..session import Session
from ..slots import slot_of
from . import content_types
from .checks import illegal, refused_batch, size_of
from .cluster import ONCE_WINDOW, Cluster
from .connection import Connection
from .flight import Flight
from .releases import NO_SPACE_FOR_OUTCOMES, Ticket
from .turns import Turn

_FINAL = (OK, NOT_FOUND, ABORTED, ConditionFailed.code, NotACounter.code, Reused.code, BadRequest.code, TooLarge.code,
          LeaseEnded.code)
_OUTCOMES = (OK, NOT_FOUND, ABORTED, ConditionFailed.code)  # what a late answer is taken for
_NOTHING_WAS_DONE = (MOVED, Overloaded.code, Unavailable.code, REPEAT)
# How long an answer may take before it is worth asking whether the shard has another primary, and between asking.
PATIENCE = 0.2
# A connection that is not there by then may come to be while something better is tried.
_CONNECT_TIME = 0.25
# A key that moves more often than this in one call is going round in circles: pauses begin.
_MOVES_AT_ONCE = 3
# A wait has no deadline, and must not collect unanswered requests for ever.
_MAX_OVERDUE = 256
# In bytes per second. A request may wait in the buffers of a tunnel, where its progress cannot be seen.
_SLOWEST_LINK = 500_000
# The time for the reply to a refused write's last attempt: this share of the call's time, and at most so many seconds.
_REPLY_SHARE, _LONGEST_REPLY = 0.05, 0.5
_REPEATABLE = frozenset(REPEATABLE)
Request = Tuple[str, int, List[int]]  # endpoint, shard and places


class Verdict(enum.Enum):
    """What the answer to an operation means for it."""

    IS_RESULT = "result"
    SEND_AGAIN = "again"
    IS_UNKNOWN = "unknown"  # the result is UnknownOutcome, whatever this answer says


def judge(code: int, repeatable: bool, pending: bool) -> Verdict:
    """The rule of messages/README.md, "Retries". `repeatable`: it writes nothing, or has a name. `pending`: it was
    sent before without an answer, and may have been done then."""
    if code in _NOTHING_WAS_DONE or (code == UnknownOutcome.code and repeatable):
        return Verdict.SEND_AGAIN
    # All others speak of this attempt, and not of those before.
    return Verdict.IS_UNKNOWN if pending and code not in _FINAL else Verdict.IS_RESULT


def home_key(topology: Topology, operations: Sequence[Operation]) -> bytes:
    """The key whose primary runs an atomic batch: that of the first write to a durable shard, else of the first write,
    else of the first operation."""
    written = [one.key for one in operations if one.code not in READS]
    return durable_key(topology, written) or (written[0] if written else operations[0].key)


def durable_key(topology: Topology, keys: Iterable[bytes]) -> Optional[bytes]:
    """The first that belongs to a durable shard."""
    return next((key for key in keys if topology.shards[topology.owners[slot_of(key)]].store == "lmdb"), None)


def encode(request_id: int, operations: Sequence[Operation], has_types: bool, from_replica: bool, ack: int,
           once: Optional[Tuple[int, int]], numbers: Sequence[int], session: Optional[Session], atomic: bool,
           answers_early: bool, wait: Optional[protocol.WaitFields] = None) -> Tuple[bytes, List[int], List[int]]:
    """The request, the codes of its operations, and those with the ones that carry content types."""
    read = protocol.REPLICA if from_replica else protocol.LINEARIZABLE
    client_id, first = once or (0, 0)
    codes = wire_codes = [one.code for one in operations]
    if has_types:
        operations, numbers = content_types.split(operations, numbers)
        wire_codes = [one.code for one in operations]
    data = protocol.encode_request(protocol.TYPE_OPERATIONS, request_id, operations, read, ack, client_id, first, None, atomic,
                                   None, numbers, session, False, answers_early, wait)
    return data, codes, wire_codes


class Call:
    """Operations that were asked for together: what is on its way, and what is still to be sent.

    An atomic one is always on its way as a whole, and has one outcome.
    """

    # Most calls never change these.
    unanswered: FrozenSet[int] = frozenset()  # places of writes that have been sent, and may have been done
    late_answers: Sequence[Tuple[Flight, List[Result]]] = ()
    # Its replies are large, and a node discards those that exceed its buffer: one request at a time per node.
    is_paced = False
    held: Sequence[int] = ()  # places that wait for the end of a flight
    not_before = 0.0
    pause = 0.005
    moves = 0
    refresh = False
    has_refused_write = False  # the last reply was a refusal, and no write is in doubt
    long_refused: FrozenSet[int] = frozenset()  # places that nodes have refused as unavailable for a whole timeout
    lacks_outcome_space = False  # a node would accept its writes only without their numbers
    paused_at = math.inf  # when the present pause began
    asked_at = 0.0  # the topology, in doubt
    login_grace: Optional[LoginGrace] = None
    login_in_doubt: Optional[bytes] = None  # of the connection that has left a write unanswered
    turn: Optional[Turn] = None
    queued_at: FrozenSet[Optional[int]] = frozenset()  # the shards of its retries
    is_urgent = False  # its retries do not queue behind those of other calls

    def __init__(self, cluster: Cluster, operations: Sequence[Operation], from_replica: bool, deadline: float,
                 atomic: bool = False, ack: int = protocol.COMMITTED, once: Optional[Tuple[int, int]] = None,
                 session: Optional[Session] = None, ticket: Optional[Ticket] = None, answers_early: bool = False) -> None:
        self.cluster = cluster
        self.network = cluster.network
        self.trace = cluster.network.trace()  # other callers may send its requests and take its replies
        self.session = session
        self.once = once  # by these its writes are done once: a client's id, and the number of the first
        self.ticket = ticket  # only where `once` is automatic
        self.ack = ack
        self.operations = operations
        self.is_plain, self.has_types = True, False
        for operation in operations:
            if not operation.plain:
                self.is_plain, self.has_types = False, any(map(content_types.is_typed, operations))
                break
        self.from_replica = from_replica
        self.began = monotonic()
        # A caller's key may have an outcome already. For an automatic one, the window begins with the first attempt in doubt.
        self.window_ends = self.began + ONCE_WINDOW if once and ticket is None else math.inf
        self.deadline = min(deadline, self.window_ends)
        self.atomic = atomic
        self.answers_early = answers_early
        # Then what it reads has no outcome of its own.
        self.writes_as_one = atomic and any(one.code not in READS for one in operations)
        self.results: List[Any] = [None] * len(operations)  # each becomes a Result
        self.last: Dict[int, Result] = {}  # why an unfinished operation's last try failed
        self.refused_at: Dict[int, float] = {}  # by place: when a node first answered Unavailable
        self.flights: Dict[int, Flight] = {}
        self.landed: List[int] = []  # the request ids of earlier flights
        self.overdue: Dict[int, Flight] = {}  # those that were sent again for lack of an answer, which may still come
        self.to_send: List[int] = []
        self.redirects: Dict[int, str] = {}  # by place: where a node has told us to send it next

    async def run(self) -> List[Result]:
        """If this is cancelled, nothing more is sent, and late replies are dropped."""
        try:
            if later := self._start():
                await self._unless_closed(later)
            return await self._finish()
        except BaseException:
            self._cancel()
            raise

    async def take_over(self, flight: Flight, size: int, inbox: Inbox) -> List[Result]:
        """As run(), after a first attempt that has sent all operations in a request of `size` bytes."""
        try:
            self._prepare(flight, size)
            self._fly(flight.request_id, flight)
            for endpoint, envelope in inbox.replies:
                if flight.request_id in self.flights:
                    with contextlib.suppress(protocol.Malformed):
                        self.take_answer(flight.request_id, endpoint, envelope)
            if self.flights:
                self.network.drain()  # reading may have stopped at a reply that was of no use
            return await self._finish()
        except BaseException:
            self._cancel()
            raise

    async def submit(self) -> None:
        """Sends what can be sent. resume() does the rest."""
        if later := self._start():
            await self._unless_closed(later)

    async def resume(self) -> List[Result]:
        """May be called again, and in a forked child."""
        if self.ticket is not None and not self.ticket.may_send():
            self.unanswered |= {place for place, one in enumerate(self.operations) if self._may_write(one.code)}
            self._abort(ClientClosed("the call belongs to the parent process"))
        return await self._finish()

    async def retry(self) -> None:
        """Sends what is due, without waiting for replies. Must not run beside resume()."""
        await self._unless_closed(self._review())
        if self.to_send and self.not_before <= monotonic() < self.deadline:
            await self._unless_closed(self._send_due())

    def is_ordered(self, place: int) -> bool:
        """Whether the operation must follow those of earlier calls on its shard."""
        return not self.from_replica or self.operations[place].code not in READS

    def shard_of(self, place: int) -> int:
        operation, owners = self.operations[place], self.cluster.topology().owners
        if operation.code in NAMES_LEASE:
            return owners[int(operation.key[len(LEASE_PREFIX):].partition(b"-")[0])]
        return owners[slot_of(operation.key)]

    def send_released(self, released: Set[int]) -> None:
        """The guard queue no longer holds these places."""
        places = {place for place in self.to_send if self.atomic or place in released}
        if places and monotonic() < self.deadline:
            self.to_send = [place for place in self.to_send if place not in places]
            self._send_or_keep(sorted(places))

    def _cancel(self) -> None:
        self.deadline = 0.0
        for request_id, flight in list(self.flights.items()):
            self.network.reachability.note_abandoned(flight.connection)
            self._land(request_id)
        self._forget_overdue()
        if self.ticket is not None:
            self.ticket.close()

    def _start(self) -> Optional[Awaitable[None]]:
        """Sends the first requests. Returns the rest of that work if it needs the topology or a connection."""
        self.network.check_usable()
        self.cluster.probe()
        if not (places := self._admit()):
            return None
        if self.cluster.known is None:
            self.to_send = places
            return self._send_all()
        if self.network.guard_queue.lines:
            self.network.guard_queue.release()
            self.network.guard_queue.join(self, [place for place, result in enumerate(self.results) if result is None])
        unsent = self._send_ready(places)
        return self._connect_and_send(unsent) if unsent else None

    async def _unless_closed(self, sending: Awaitable[None]) -> None:
        try:
            await sending
        except ClientClosed as error:
            self._abort(error)

    def _admit(self) -> List[int]:
        """Gives invalid operations their results, and returns the places to send first."""
        if self.atomic:
            self.results = refused_batch(self.operations, self.once is not None)
        elif self.is_plain:
            return list(range(len(self.operations)))
        else:
            self.results = list(map(illegal, self.operations))
        return [place for place, result in enumerate(self.results) if result is None]

    @property
    def is_done(self) -> bool:
        return not self.flights and not self.to_send

    async def _finish(self) -> List[Result]:
        """Waits for every operation's result, until the deadline."""
        try:
            while (self.flights or self.to_send) and ((now := monotonic()) < self.deadline or self._follow_transfers()):
                if self._is_between_attempts():
                    await self._pause()
                    if (now := monotonic()) >= self.deadline:
                        break
                if self.has_refused_write and now > self.deadline - min((self.deadline - self.began) * _REPLY_SHARE, _LONGEST_REPLY):
                    self.not_before = self.deadline  # without a reply in time, its outcome would be unknown
                if self.to_send and now >= self.not_before:
                    await self._send_all()
                if self.flights and not self.late_answers:
                    await self.network.wait(self, self._next_wake())
                if self.late_answers or self.flights:
                    await self._review()
        except ClientClosed as error:
            self._abort(error)
        if self.flights:
            self.network.drain()  # a reply that has arrived counts, however late the caller looks
        if self.overdue:
            self._take_late_answers()
            self._forget_overdue()
        if self.flights or self.to_send or not all(self.results):
            self._give_up()
        else:
            for shard in self.queued_at:
                self.cluster.retries.release(shard)
        if self.ticket is not None:
            self.ticket.close()
        if self.network.guard_queue.lines:
            self.network.guard_queue.release()
        return self.results[:]

    def _is_between_attempts(self) -> bool:
        return bool(self.to_send) and not self.flights and not self.late_answers

    async def _pause(self) -> None:
        """Other calls may use its turn meanwhile."""
        if (turn := self.turn) is not None:
            turn.turns.give_up(turn)
        await self.network.wait(self, self._next_wake())
        if self._is_between_attempts() and not self.is_urgent and not self.redirects:
            shard, now = None if self.cluster.known is None else self.shard_of(self.to_send[-1]), monotonic()
            self.queued_at |= {shard}
            # Half of its time stays for further attempts.
            until = min(self.deadline, max(now + PATIENCE, (now + self.deadline) / 2))
            await self.cluster.retries.wait(shard, self, until, self._is_between_attempts)
        if turn is not None and monotonic() < self.deadline and not turn.turns.request(turn, is_retry=True):
            deadline = await turn.turns.wait(turn, self.deadline)
            self.deadline = min(deadline, self.window_ends)

    async def _review(self) -> None:
        if self.late_answers:
            self._take_late_answers()
        self._expire()
        await self._doubt()

    def _prepare(self, flight: Flight, size: int) -> None:
        flight.expires = flight.sent + self.cluster.try_time + size / _SLOWEST_LINK
        flight.writes = self.once is None and not _REPEATABLE.issuperset(flight.codes)

    def _fly(self, request_id: int, flight: Flight) -> None:
        self.flights[request_id] = flight
        self.network.askers[request_id] = self

    def _land(self, request_id: int) -> None:
        del self.flights[request_id]
        self.landed.append(request_id)
        self.network.askers.pop(request_id, None)
        if self.held:
            self.to_send += self.held
            self.held = []

    # ---- sending ----

    async def _send_all(self) -> None:
        await self.network.guard_queue.retry_ahead_of(self)
        await self._send_due()
        self.network.guard_queue.release()

    async def _send_due(self) -> None:
        self.cluster.probe()
        try:
            if self.cluster.known is None or (self.refresh and self.cluster.fetched_at < self.paused_at):
                await self.cluster.fetch_topology(self.deadline)
            self.refresh, self.paused_at = False, math.inf
        except Unavailable as error:
            for place in self.to_send:
                self.last[place] = Result(Unavailable.code, message=str(error))
            self._back_off()
            return
        except Unauthenticated as error:
            self._fail_login(self.to_send, str(error))
            self.to_send = []
            return
        if self.late_answers:
            self._take_late_answers()
        if self.lacks_outcome_space and not (self.flights or self.unanswered):  # so none of the rest can have been done
            self.once = None
        places, self.to_send = self.to_send, []
        if places and (unsent := self._send_ready(places)):
            await self._connect_and_send(unsent)

    def _send_ready(self, places: List[int]) -> List[Request]:
        """Sends on the connections that are there, so that a dead node delays no other. Returns the rest."""
        if self.network.guard_queue.lines and not (places := self._without_held(places)):
            return []
        unsent = []
        for endpoint, shard, share in self._requests(places):
            if not self._send(self.cluster.ready(endpoint), shard, share):
                unsent.append((endpoint, shard, share))
        return unsent

    def _send_or_keep(self, places: List[int]) -> None:
        for _, _, unsent in self._send_ready(places):
            self.to_send += unsent

    def _without_held(self, places: List[int]) -> List[int]:
        """Those that the guard queue holds go back to `to_send`."""
        held = self.network.guard_queue.held(self).intersection(places)
        if not held:
            return places
        held = set(places) if self.atomic else held
        why = Result(Unavailable.code, message="not sent: the key's shard has not answered an earlier call")
        for place in sorted(held):
            self._again(place, why, None)
        self._back_off()
        return [place for place in places if place not in held]

    def _connect_time(self, endpoint: str) -> float:
        return min(self.cluster.try_time, _CONNECT_TIME)

    async def _connect_and_send(self, requests: List[Request]) -> None:
        problems: Dict[str, Optional[str]] = {}  # by endpoint: the error's text, or None if there is just no connection
        for endpoint, shard, places in requests:
            try:
                if endpoint not in problems:
                    try_ends = min(self.deadline, monotonic() + self._connect_time(endpoint))
                    if self._send(await self.cluster.connect(endpoint, try_ends), shard, places):
                        continue
                    problems[endpoint] = None
            except Unavailable as error:
                problems[endpoint] = str(error)
            except Unauthenticated as error:
                self._note_unreachable(endpoint, "the login was refused")
                self._retry_login(places, str(error))
                continue
            self._note_unreachable(endpoint, problems[endpoint] or "no connection")
            why = Result(Unavailable.code, message=(problems[endpoint] or f"no connection to {endpoint}") + self.cluster.advice())
            for place in places:
                self._again(place, why, None)
            self.refresh = True
            self._back_off()

    def _note_unreachable(self, endpoint: str, problem: str) -> None:
        if self.trace is not None:
            self.trace.note_attempt(endpoint)
            self.trace.note_failure(endpoint, problem)

    def _note_failure(self, flight: Flight, problem: str) -> None:
        if self.trace is not None:
            self.trace.note_failure(flight.endpoint, problem)

    def _requests(self, places: List[int]) -> List[Request]:
        if self.atomic or len(places) == 1:
            endpoint, shard = self._target(places[0], self.redirects.get(places[0]))
            return [(endpoint, shard, places)]
        return [(*target, share) for target, group in self._route(places).items() for share in self._cut(group)]

    def _route(self, places: List[int]) -> Dict[Tuple[str, int], List[int]]:
        """By endpoint and shard."""
        if self.from_replica or self.redirects or not self.is_plain:
            groups: Dict[Tuple[str, int], List[int]] = {}
            for place in places:
                groups.setdefault(self._target(place, self.redirects.get(place)), []).append(place)
            return groups
        topology, operations = self.cluster.topology(), self.operations
        if len(topology.shards) == 1:
            return {self._target(places[0], None): places}
        by_shard: Dict[int, List[int]] = collections.defaultdict(list)
        for place in places:
            by_shard[topology.owners[slot_of(operations[place].key)]].append(place)
        return {(self.cluster.member(shard, False), shard): group for shard, group in by_shard.items()}

    def _target(self, place: int, told: Optional[str]) -> Tuple[str, int]:
        """Where to, and for which shard: a request holds operations of one shard."""
        topology, operation = self.cluster.topology(), self.operations[place]
        shard = topology.owners[slot_of(home_key(topology, self.operations))] if self.atomic else self.shard_of(place)
        if told is not None:
            return told, shard
        if self.from_replica and operation.code in READS:
            return self.cluster.member(shard, True), shard
        return topology.nodes[topology.shards[shard].primary].rpc, shard

    def _cut(self, places: List[int]) -> List[List[int]]:
        """As many as the limits of a request need."""
        if self.is_plain and len(places) <= protocol.MAX_OPERATIONS:
            return [places]
        most = protocol.MAX_OPERATIONS // 2 if self.has_types else protocol.MAX_OPERATIONS
        shares: List[List[int]] = [[]]
        size = protocol.REQUEST_OVERHEAD
        for place in places:
            more = size_of(self.operations[place])
            if shares[-1] and (len(shares[-1]) == most or size + more > protocol.MAX_REQUEST_BYTES):
                shares.append([])
                size = protocol.REQUEST_OVERHEAD
            shares[-1].append(place)
            size += more
        return shares

    def _numbers(self, first: int, places: List[int]) -> List[int]:
        return [first + place for place in places]

    def _encode(self, request_id: int, places: List[int],
                wait: Optional[protocol.WaitFields] = None) -> Tuple[bytes, List[int], List[int]]:
        operations = self.operations
        if self.last or len(places) < len(operations):  # only a retry changes the order
            operations = [operations[place] for place in places]
        numbers = self._numbers(self.once[1], places) if self.once and not self.atomic else []
        return encode(request_id, operations, self.has_types, self.from_replica, self.ack, self.once, numbers, self.session,
                      self.atomic, self.answers_early, wait)

    def _send(self, connection: Optional[Connection], shard: int, places: List[int]) -> bool:
        """False if there is no connection."""
        if connection is None:
            return False
        if self.unanswered and connection.login != self.login_in_doubt and not self.unanswered.isdisjoint(places):
            # Idempotency keys belong to a user, and the new token may be another's.
            self._fail_login([place for place in places if place in self.unanswered], "no answer came before the token was replaced")
            self.to_send += [place for place in places if place not in self.unanswered]
            return True
        if self.is_paced and any(one.endpoint == connection.endpoint and not one.writes for one in self.flights.values()):
            self.held = [*self.held, *places]
            return True
        request_id, ticket = next(self.network.request_ids), self.ticket
        data, codes, wire_codes = self._encode(request_id, places)
        flight = Flight(connection, request_id, self.cluster.try_time, places, codes, wire_codes)
        self._prepare(flight, len(data))
        # First, because an interrupted send may have succeeded.
        self._fly(request_id, flight)
        if ticket is not None:
            ticket.unanswered += 1
        if not connection.try_send(data):
            self._land(request_id)
            if ticket is not None:
                ticket.unanswered -= 1
            return False
        if self.trace is not None:
            self.trace.note_attempt(connection.endpoint)
        if self.network.guard_queue.lines:
            self.network.guard_queue.note_sent(self, places)
        if ticket is not None and any(code not in READS for code in codes):  # reads may go to a replica
            ticket.releases.after_write(connection, shard, len(places))
        return True

    def _retry_login(self, places: Sequence[int], why: str) -> None:
        """The node has refused the login, so it has executed none of these."""
        self.login_grace = self.login_grace or LoginGrace()
        if self.login_grace.is_over():
            self._fail_login(places, why)
            return
        for place in places:
            self._again(place, Result(Unauthenticated.code, message=why), None)
        self.refresh = True
        self._back_off()

    def _fail_login(self, places: Sequence[int], why: str) -> None:
        for place in places:
            maybe = place in self.unanswered
            self.results[place] = self._unknown(why) if maybe else Result(Unauthenticated.code, message=why)

    # ---- receiving ----

    def _next_wake(self) -> float:
        until = self._doubt_at()
        if until > self.deadline:
            until = self.deadline
        for flight in self.flights.values():
            if flight.expires < until and not flight.writes:
                until = flight.expires
        return min(until, self.not_before) if self.to_send else until

    def take_answer(self, request_id: int, endpoint: str, envelope: List[Any]) -> None:
        """Raises Malformed."""
        flight = self.flights.get(request_id) or self.overdue[request_id]
        if flight.endpoint != endpoint:
            return
        body, seen = protocol.body_of(envelope, flight.wire_codes)
        if self.session is not None:
            self.session.take(seen)
        wire_body = body
        if self.has_types and isinstance(body, list):
            body = content_types.join([self.operations[place] for place in flight.places], body)
        if request_id in self.overdue:
            if isinstance(body, list) and all(one.code in _OUTCOMES for one in body):
                self.late_answers = [*self.late_answers, (flight, body)]
            elif isinstance(body, (list, Refusal)):
                self._note_refusals(flight, body if isinstance(body, list) else [Result(body.code)] * len(flight.places))
            return
        if self.late_answers:
            self._keep_late_results()
        if isinstance(body, list):
            self._take(flight, body)
            refused = [one.message for one in body if one.code == Unavailable.code] if self.to_send else None
            if refused:
                self.network.note_refusal(request_id, endpoint, refused[0])
        elif isinstance(body, Refusal) and body.code == Unauthenticated.code:
            self._note_failure(flight, "the login was refused")
            self._retry_login(flight.places, flight.connection.refusal or body.message)
        else:
            code, text = (body.code, body.message) if isinstance(body, Refusal) else (13, "unexpected reply")
            self.is_paced |= code == UnknownOutcome.code  # the node has discarded the reply
            self._take(flight, [Result(code, message=f"{endpoint}: {text}")] * len(flight.places))
        self._land(request_id)  # last: if a signal interrupts this thread, the outcome must stay unknown
        if self.ticket is not None:
            self.ticket.count_reply(wire_body)
            if self.is_done and all(self.results):  # nobody may ever wait for a submitted call
                self.ticket.close()

    def _take(self, flight: Flight, results: List[Result]) -> None:
        is_answered = not self.last
        for result in results:
            if result.code > NOT_FOUND:
                is_answered = False
        if is_answered and len(results) == len(self.results):
            self.results = results
            return
        if is_answered or (self.atomic and not self._is_refused(results)):
            for place, result in zip(flight.places, results):
                self.results[place] = result
            return
        if self.atomic:  # by what was in the way, where the others are aborted
            reason = next(result for result in results if result.code != ABORTED)
            results = [reason] * len(results)
        refused = moved = False
        unanswered = set()
        # Too many values for one reply: some gets were answered, the others would be, asked for alone.
        overflow = not self.atomic and any(result.value for result in results)
        for place, result, code in zip(flight.places, results, flight.codes):
            if self.results[place] is not None:  # by a late answer
                continue
            if overflow and result.code == TooLarge.code and code in READS:
                self.is_paced = True
                self._again(place, result, None)
                continue
            verdict = self._judge(place, result)
            if verdict is not Verdict.SEND_AGAIN:
                self.results[place] = result if verdict is Verdict.IS_RESULT else self._unknown(result.message)
                continue
            if result.code == Overloaded.code and NO_SPACE_FOR_OUTCOMES in result.message:
                self.lacks_outcome_space = self.ticket is not None and self.ticket.is_optional
            is_open = result.code == UnknownOutcome.code
            if is_open and self._may_write(code):
                unanswered.add(place)
            told = None if result.moved is None else self._follow(result.moved)
            if told is None:
                refused = True
            else:
                moved = True
            if is_open or result.code == Unavailable.code:
                self.refresh = True
            self._note_failure(flight, result.message if result.moved is None else f"redirected to {result.moved.rpc}")
            self._again(place, result, told)
        self._note_doubt(flight, unanswered)
        self._note_refusals(flight, results)
        self.has_refused_write = refused and not moved and not self.unanswered and any(map(self._may_write, flight.codes))
        self.moves += moved
        if refused or self.moves > _MOVES_AT_ONCE:
            self._back_off()

    def _keep_late_results(self) -> None:
        """The first answer counts, because a repeated get sees the writes that follow it in its batch."""
        for flight, results in self.late_answers:
            for place, result in zip(flight.places, results):
                self.results[place] = self.results[place] or result

    def _take_late_answers(self) -> None:
        """Otherwise a node that always takes longer than a try would never be heard."""
        self._keep_late_results()
        self.late_answers = ()
        for request_id, flight in list(self.flights.items()):
            if all(self.results[place] for place in flight.places):
                self._land(request_id)
        self.to_send = [place for place in self.to_send if self.results[place] is None]

    def _forget_overdue(self) -> None:
        while self.overdue:
            self.network.askers.pop(self.overdue.popitem()[0], None)

    def _may_write(self, code: int) -> bool:
        """The reads and checks of an atomic batch share the outcome of its writes."""
        return code not in REPEATABLE or self.writes_as_one

    def _judge(self, place: int, result: Result) -> Verdict:
        writes = self._may_write(self.operations[place].code)
        return judge(result.code, self.once is not None or not writes, place in self.unanswered)

    def _is_refused(self, results: List[Result]) -> bool:
        """Whether these are no results of an atomic batch, which is sent again as a whole or not at all."""
        verdicts = [self._judge(0, result) for result in results if result.code != ABORTED]
        return bool(verdicts) and Verdict.IS_RESULT not in verdicts

    def _follow(self, moved: protocol.Moved) -> Optional[str]:
        """Where to send what moved; None when our own topology is newer."""
        version = self.cluster.topology().version
        if moved.topology_version < version:
            return None
        if moved.topology_version > version:
            self.refresh = True
        return moved.rpc

    # ---- time ----

    def _again(self, place: int, why: Result, told: Optional[str]) -> None:
        self.last[place] = why
        self.to_send.append(place)
        if told is None:
            self.redirects.pop(place, None)
        else:
            self.redirects[place] = told

    def _back_off(self) -> None:
        now = self.paused_at = monotonic()
        self.not_before = now + self.pause * random.uniform(0.5, 1.0)
        self.pause = min(self.pause * 2, 0.1)

    def _expire(self) -> None:
        """A frame of reads alone may be asked again; one with a write only waits."""
        now = monotonic()
        for request_id, flight in list(self.flights.items()):
            if flight.writes or flight.expires > now:
                continue
            if flight.connection.is_moving():  # it may be this answer
                flight.expires = now + self.cluster.try_time
                continue
            self._land(request_id)
            self.overdue[request_id], self.network.askers[request_id] = flight, self
            if len(self.overdue) > _MAX_OVERDUE:
                oldest = next(iter(self.overdue))
                del self.overdue[oldest]
                self.network.askers.pop(oldest, None)
            self.refresh = True
            self._ask_again(flight)

    def _ask_again(self, flight: Flight) -> None:
        """It was not answered: what it holds may have been done, and may be sent again."""
        self._note_doubt(flight, {place for place, code in zip(flight.places, flight.codes) if self._may_write(code)})
        self.has_refused_write = False
        self.network.reachability.note_silence(flight.endpoint)
        self.network.reachability.note_abandoned(flight.connection)
        self._note_failure(flight, "no answer" if self.network.is_current(flight.connection) else "the connection was lost")
        why = self._earlier_refusal(flight.endpoint) or f"no answer from {flight.endpoint}"
        for place in flight.places:
            self._again(place, Result(Unavailable.code, message=why), None)

    def _note_doubt(self, flight: Flight, writes: Set[int]) -> None:
        """These may have been done, so they can be sent again only while their outcomes are kept."""
        if writes:
            self.unanswered |= writes
            self.login_in_doubt = flight.connection.login
            self.window_ends = min(self.window_ends, flight.sent + ONCE_WINDOW)
            self.deadline = min(self.deadline, self.window_ends)

    def _note_refusals(self, flight: Flight, results: List[Result]) -> None:
        if refused := [place for place, result in zip(flight.places, results) if result.code == Unavailable.code]:
            now, places = monotonic(), flight.places if self.atomic else refused
            self.long_refused |= {place for place in places if now >= self.refused_at.setdefault(place, now) + self.cluster.timeout}

    def _earlier_refusal(self, endpoint: str) -> Optional[str]:
        """The message for a timeout, if the node has refused an attempt of this call."""
        for request_id in reversed(self.landed):
            sender, message = self.network.refusals.get(request_id, ("", ""))
            if sender == endpoint:
                return f"timed out; {endpoint} refused an earlier attempt ({message})"
        return None

    def _doubt_at(self) -> float:
        """When an answer has been so long in coming that the shard may have another primary."""
        for oldest in self.flights.values():
            return (oldest.sent if oldest.sent > self.asked_at else self.asked_at) + PATIENCE
        return self.deadline

    def _follow_transfers(self) -> bool:
        """Restarts the default timeout while data is in transit. Returns whether the call has time left.

        Operations that have long been refused gain no time, because retries and refusals are in transit too."""
        if any([flight.is_in_transit() and not self.long_refused.issuperset(flight.places) for flight in self.flights.values()]):
            self.deadline = self.cluster.extended(self.deadline, self.began)
        return monotonic() < self.deadline

    async def _doubt(self) -> None:
        """Reads that wait at a node that is not the primary any more are asked again, there."""
        now = monotonic()
        if not self.flights or now < self._doubt_at():
            return
        self._follow_transfers()
        if any(one.carried_at < now for one in self.flights.values()):
            await self._inquire(now)
        self.asked_at = monotonic()
        lost = {one.connection for one in self.flights.values() if not self.network.is_current(one.connection)}
        self.network.drain()  # what came before that
        for request_id, flight in list(self.flights.items()):
            target = self._target(flight.places[0], None)[0]
            is_lost = flight.connection in lost and now >= flight.sent + PATIENCE
            if flight.writes:
                if is_lost:
                    self._land(request_id)
                    self._finish_unanswered(flight, f"the connection to {flight.endpoint} was lost")
            elif is_lost or (target != flight.endpoint and not self.from_replica and flight.carried_at < now):
                self._land(request_id)
                self._ask_again(flight)

    async def _inquire(self, now: float) -> None:
        if now < self.cluster.fetched_at + PATIENCE:  # another call has just asked
            return
        try:
            await self.cluster.fetch_topology(min(self.deadline, now + PATIENCE))
        except (Unavailable, Unauthenticated):
            pass

    def _finish_unanswered(self, flight: Flight, why: str) -> None:
        for place, code in zip(flight.places, flight.codes):
            if self.results[place] is None:
                self.results[place] = self._unknown(why) if self._may_write(code) else Result(Unavailable.code, message=why)

    def _unknown(self, why: str, is_doubt_stated: bool = False) -> Result:
        has_callers_key = self.once is not None and self.ticket is None
        decide = "retry with the same idempotency key" if has_callers_key else "read the key before retrying"
        doubt = "" if is_doubt_stated else ": the write may have been applied, or may still be"
        return Result(UnknownOutcome.code, message=f"{why}{doubt}; {decide}")

    def _abort(self, error: ClientClosed) -> None:
        for request_id, flight in list(self.flights.items()):
            self._land(request_id)
            self._finish_unanswered(flight, str(error))
        self.last = dict.fromkeys(range(len(self.operations)), Result(Unavailable.code, message=str(error)))
        self._give_up()

    def _give_up(self) -> None:
        """Gives every operation without a result the one that is true at the deadline."""
        for request_id, flight in list(self.flights.items()):
            self._land(request_id)
            self.network.reachability.note_abandoned(flight.connection)
            why = self._earlier_refusal(flight.endpoint) or f"no answer from {flight.endpoint} in time"
            self._finish_unanswered(flight, why)
        self.to_send = []
        for place, result in enumerate(self.results):
            if result is None:
                last = self.last.get(place, Result(Unavailable.code, message="timed out before the request was sent"))
                message = last.message if last.moved is None else "too many redirects for the key; retry later"
                code = last.code if last.code in (Overloaded.code, Unauthenticated.code) else Unavailable.code
                maybe = place in self.unanswered
                self.results[place] = self._unknown(message, last.code == UnknownOutcome.code) if maybe else Result(code, message=message)
