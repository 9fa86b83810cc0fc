"""The rows of scripts/bench clients: the libraries, the setups that they run in, and what a run selects."""

import itertools
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from client_loads import CALLERS, SIZES, WEB, WORKS, Calls

OURS = "distrikv"
PIPELINING = " with pipelining"
ONE_NODE, THREE_NODES, ONE_SHARD, TLS, BALANCER = "one-node", "three-nodes", "one-shard", "tls", "balancer"
LAYOUTS = {ONE_NODE: "One node", THREE_NODES: "Three nodes", ONE_SHARD: "Three nodes with one shard", TLS: "Three nodes with TLS",
           BALANCER: "Three nodes behind HAProxy"}
STREAM, NO_STREAM, RELEASED = "stream", "no-stream", "0.9.0"
CLIENTS = {STREAM: "", NO_STREAM: ", without the stream", RELEASED: f", with the clients of {RELEASED}"}
USUAL_CALLERS, WEB_CALLERS = 20, 50

# What runs without --only.
DEFAULT_SLICES = ("node,go,get,put,mix,one-node",
                  "node,go,get,put,three-nodes,one-shard,tls,balancer",
                  "node,go,get,1,one-node,three-nodes",
                  "node,go,web,batch,three-nodes,one-shard",
                  "node,go,transaction,lock,three-nodes",
                  "python,asyncio,cpp,get,put,three-nodes",
                  "python,get,1,three-nodes",
                  "python,scan,three-nodes")


@dataclass(frozen=True)
class Library:
    title: str
    peer: str | None
    uses_http: bool = False  # only then has it a web service, the stream, and a peer with pipelining
    warm_up_rounds: float = 0.5

    def peer_forms(self, calls: Calls, waits: bool) -> list[str]:
        """Redis has no ordered scan. A lone caller has nothing to pipeline, and WATCH cannot share a connection.
        WAITAOF stalls until another connection writes: see ReplicatedRedis.forms()."""
        if self.peer is None or calls.work == "scan":
            return []
        is_concurrent = self.uses_http and calls.callers > 1
        forms = [self.peer, *([self.peer + PIPELINING] if is_concurrent and calls.work != "transaction" else [])]
        return [*(f"{form}, WAIT" for form in forms), *([f"{self.peer}, WAITAOF"] if is_concurrent else [])] if waits else forms


LIBRARIES = {
    "node": Library("Node", "ioredis", uses_http=True, warm_up_rounds=2),  # for the JIT compiler
    "go": Library("Go", "redigo", uses_http=True),
    "go-no-deadline": Library("Go without deadlines", "redigo", uses_http=True),
    "python": Library("Python", "redis-py"),
    "asyncio": Library("asyncio", "redis-py"),
    "cpp": Library("C++", None),
}
WORDS = [*LIBRARIES, *WORKS, *map(str, CALLERS), *SIZES, *LAYOUTS, *CLIENTS]


@dataclass(frozen=True)
class Setup:
    layout: str
    client: str

    def __str__(self) -> str:
        return LAYOUTS[self.layout] + CLIENTS[self.client]


@dataclass(frozen=True)
class Row:
    library: str
    calls: Calls
    setup: Setup

    def is_meaningful(self) -> bool:
        needs_http = self.calls.work == WEB or self.setup.layout in (TLS, BALANCER) or self.setup.client != STREAM
        return self.calls.is_meaningful() and (LIBRARIES[self.library].uses_http or not needs_http)

    def order(self) -> tuple[int, ...]:
        """Large values come last, because they leave work for checkpoints and rewrites."""
        return (list(SIZES).index(self.calls.size), list(LIBRARIES).index(self.library), WORKS.index(self.calls.work), self.calls.callers,
                list(LAYOUTS).index(self.setup.layout), list(CLIENTS).index(self.setup.client))


def rows_of(words: Sequence[str]) -> Iterator[Row]:
    """Every combination of the named items. A group of which none is named has its usual ones."""
    def chosen(group: Sequence[Any], *usual: Any) -> list[Any]:
        return [item for item in group if str(item) in words] or list(usual)

    setups = list(itertools.starmap(Setup, itertools.product(chosen(list(LAYOUTS), ONE_NODE, THREE_NODES), chosen(list(CLIENTS), STREAM))))
    libraries = chosen(list(LIBRARIES), "node", "go", "python", "asyncio", "cpp")
    for library, size, work, setup in itertools.product(libraries, chosen(list(SIZES), "small"), chosen(WORKS, *WORKS), setups):
        for callers in chosen(CALLERS, WEB_CALLERS if work == WEB else USUAL_CALLERS):
            yield Row(library, Calls(size, work, callers), setup)


def plan(slices: Sequence[Sequence[str]]) -> list[Row]:
    """The rows of all slices, or of the default ones, in the order of their measurement."""
    rows = {row for words in slices or [one.split(",") for one in DEFAULT_SLICES] for row in rows_of(words)}
    return sorted(filter(Row.is_meaningful, rows), key=Row.order)
