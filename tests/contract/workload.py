"""The comparison's calls, step by step. The same seed gives each client the same calls, on keys of its own."""

import dataclasses
import random
from collections.abc import Mapping, Sequence

STEPS = 60
STEP_S = 0.1
# Three Node programs need about one core for this. Reads come in groups, or their successes would hide that a client holds a shard back.
WRITES_PER_STEP, READS_PER_GROUP, STEPS_PER_GROUP = 3, 12, 5
LOCKS_PER_SHARD = 6
# The second waiter comes 2 s after the first. So if both wait in slices of 3 s, only the first one's ends before the locks are freed.
FIRST_WAITERS_STEP, SECOND_WAITERS_STEP, LOCKS_FREED_STEP = 0, 20, 40
WRITES = "put", "put", "leased put"
# After the mix, only failing writes go on, with a rare call that can succeed. It is alone, because any success makes a client trust the shard again.
RARE_STEPS, STEPS_BEFORE_RARE, STEPS_PER_RARE = 50, 10, 2
FAILING_PER_STEP, FAILING_MS = 3, 1000
READ_PATTERNS = "{%s}/user", "/config/{%s}", "{%s}/folder/"  # a proxy that normalizes paths would change the last two


@dataclasses.dataclass(frozen=True)
class Request:
    kind: str  # the name under which its success counts
    verb: str
    key: str
    deadline_ms: int = 0
    lease: str = ""
    has_successor: bool = False  # once this put has ended, the program writes another value
    client: int = 0  # see Call


@dataclasses.dataclass(frozen=True)
class Neighbours:
    """Two kinds of call on the keys of one shard, of which a fault stops only the first."""

    shard: str
    failing: str
    sound: str


class Workload:
    def __init__(self, seed: int, tags: Mapping[str, Sequence[str]], lease: str, impatient_ms: int, divisor: int) -> None:
        """`tags` are hash tags, by shard. `lease` is a lease of the shard s2. `divisor` reduces the number of calls."""
        self._random = random.Random(seed)
        self._tags = tags
        self._lease = lease
        self._impatient_ms = impatient_ms
        self._divisor = divisor
        self._puts = 0
        self.read_keys = [pattern % tag for one in tags.values() for tag in one for pattern in READ_PATTERNS]

    def lock_keys(self, shards: Sequence[str]) -> list[str]:
        return [f"locks//{{{tag}}}" for shard in shards for tag in self._tags[shard][:LOCKS_PER_SHARD]]

    def step(self, number: int) -> list[Request]:
        reads = 0 if number % STEPS_PER_GROUP else READS_PER_GROUP
        return self.mixed(WRITES_PER_STEP, WRITES) + self.mixed(reads, ["get"])

    def rare_step(self, number: int, calls: Neighbours) -> list[Request]:
        is_due = number >= STEPS_BEFORE_RARE and number % STEPS_PER_RARE == 0
        return (self._apart("failing", calls.failing, calls.shard, FAILING_MS, FAILING_PER_STEP // self._divisor)
                + self._apart("rare", calls.sound, calls.shard, self._impatient_ms, int(is_due)))

    def mixed(self, count: int, names: Sequence[str], is_patient: bool = False) -> list[Request]:
        choice, deadlines_ms = self._random.choice, (0,) if is_patient else (0, self._impatient_ms)
        return [self._request(choice(names), choice(list(self._tags)), choice(deadlines_ms)) for _ in range(count // self._divisor)]

    def last_requests(self, count: int) -> list[Request]:
        """Those of a script that gives up on the shard s2, and ends."""
        return [request for name in ("get", "put") for request in self._apart("last", name, "s2", self._impatient_ms, count)]

    def _apart(self, label: str, name: str, shard: str, deadline_ms: int, count: int) -> list[Request]:
        """They have a count of their own, and no successors."""
        kind = f"{label} {name} on {shard}"
        return [dataclasses.replace(self._request(name, shard, deadline_ms), kind=kind, has_successor=False) for _ in range(count)]

    def _request(self, name: str, shard: str, deadline_ms: int) -> Request:
        kind, tag = f"{'impatient ' if deadline_ms else ''}{name} on {shard}", self._random.choice(self._tags[shard])
        if name == "get":
            return Request(kind, "get", self._random.choice(READ_PATTERNS) % tag, deadline_ms)
        self._puts += 1
        key = f"{{{tag}}}/{self._puts}"
        if name == "leased put":  # no successor: the node begins it at once, so no client can withdraw it
            return Request(kind, "put", key, deadline_ms, self._lease)
        return Request(kind, "put", key, deadline_ms, has_successor=deadline_ms > 0)
