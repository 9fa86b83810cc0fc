"""One round of a scan: a page from every shard that has slots, with proof that they cover every slot once.

A shard's reply names the topology version under which it was read. The page counts only if the shard has exactly the
same slots in that version as in the client's topology.
"""

import dataclasses
import time
from typing import NamedTuple, Optional

from . import protocol
from .call import Call
from .checks import raise_unless_ok
from .cluster import Cluster
from .errors import NOT_FOUND, BadRequest, DistriKVError, InternalError, Overloaded, Unavailable
from .operations import get
from .protocol import Page, Reply, Scan, Topology
from .session import Session

_RETRY_PAUSE = 0.025


class _Part(NamedTuple):
    page: Page
    seen: Session
    read_under: Topology


def _has_same_slots(shard: int, a: Topology, b: Topology) -> bool:
    return a is b or all((x == shard) == (y == shard) for x, y in zip(a.owners, b.owners))


class ScanRound:
    def __init__(self, cluster: Cluster, scan: Scan, from_replica: bool, session: Session) -> None:
        self._cluster = cluster
        self._scan = dataclasses.replace(scan, checks_coverage=True, with_types=not scan.keys_only)
        self._from_replica = from_replica
        self._session = session
        self._deadline = time.monotonic() + cluster.timeout
        self._parts: dict[int, _Part] = {}
        self._redirects: dict[int, str] = {}  # from replicas that are behind the session

    async def run(self) -> dict[int, Page]:
        """Advances the session to what the pages show. Raises Unavailable if there is no proof within the timeout."""
        await self._cluster.ensure_topology()
        while (shard := self._missing_shard()) is not None:
            if time.monotonic() >= self._deadline:
                raise Unavailable("the shards did not all answer in time")
            try:
                self._parts[shard] = await self._read(shard)
            except (Unavailable, Overloaded) as problem:
                await self._prepare_retry(problem)
        for part in self._parts.values():
            self._session.take(part.seen)
        # A shard without slots begins a later epoch when it gets some. A watch resumes there.
        known, skipped = self._cluster.topology(), Session()
        skipped.seen = dict.fromkeys(known.shards.keys() - self._parts.keys(), (known.version + 1, 0))
        self._session.take(skipped)
        return {shard: part.page for shard, part in self._parts.items()}

    def _missing_shard(self) -> Optional[int]:
        """Drops the pages that do not fit the client's topology, and returns a shard whose slots are not covered."""
        known = self._cluster.topology()
        self._parts = {shard: part._replace(read_under=known) for shard, part in self._parts.items()
                       if _has_same_slots(shard, part.read_under, known)}
        return next((shard for shard in known.shards if shard not in self._parts and shard in known.owners), None)

    async def _prepare_retry(self, problem: DistriKVError) -> None:
        await self._cluster.network.sleep(min(self._deadline, time.monotonic() + _RETRY_PAUSE))
        try:
            await self._cluster.fetch_topology(self._deadline)
        except Unavailable as error:
            raise problem from error
        if time.monotonic() >= self._deadline:
            raise problem

    async def _read(self, shard: int) -> _Part:
        endpoint = self._redirects.pop(shard, None) or self._cluster.member(shard, self._from_replica)
        reply = await self._ask(endpoint, dataclasses.replace(self._scan, shard=shard))
        if isinstance(reply.body, Page) and reply.body.moved is not None:
            if self._from_replica:
                self._redirects[shard] = reply.body.moved.rpc
            raise Unavailable("too many redirects for the shard; retry later")
        if not isinstance(reply.body, Page) or reply.session is None:
            raise InternalError(f"{endpoint} did not answer with a page and its topology version")
        version = reply.session.topology_version
        if version != self._cluster.topology().version:
            theirs = await self._cluster.topology_at(endpoint, self._attempt_deadline())
            if not (theirs and theirs.version == version and _has_same_slots(shard, theirs, self._cluster.topology())):
                raise Unavailable("the shards disagree on who owns which slots; retry")
        return _Part(reply.body, reply.session, self._cluster.topology())

    async def _ask(self, endpoint: str, scan: Scan) -> Reply:
        """Repeats in an older form what a node of an older release refuses."""
        read = protocol.REPLICA if self._from_replica else protocol.LINEARIZABLE
        try:
            reply = await self._cluster.ask(endpoint, protocol.TYPE_SCAN, self._attempt_deadline(), read, scan,
                                            self._session)
        except BadRequest:
            if scan.checks_coverage:
                return await self._ask(endpoint, dataclasses.replace(scan, checks_coverage=False, with_types=False))
            if scan.delimiter:
                return await self._ask(endpoint, dataclasses.replace(scan, delimiter=b""))
            raise
        if reply is None:
            raise Unavailable(f"no answer from {endpoint}")
        if self._scan.with_types and not scan.with_types and isinstance(reply.body, Page):
            await self._fetch_types(reply.body)
        return reply

    async def _fetch_types(self, page: Page) -> None:
        """A node of an older release reports content types only to gets."""
        items = [item for item in page.items if not item.is_group]
        gets = [get(item.key, with_type=True) for item in items]
        call = Call(self._cluster, gets, self._from_replica, self._deadline)
        for item, result in zip(items, await call.run()):
            if result.code != NOT_FOUND:
                raise_unless_ok(result)
            item.content_type = result.content_type

    def _attempt_deadline(self) -> float:
        return min(self._deadline, time.monotonic() + self._cluster.try_time)
