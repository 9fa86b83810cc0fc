"""The comparison under faults: each scenario adds one to the same mix of calls."""

import dataclasses
import signal
from collections.abc import Callable, Mapping, Sequence

from contender import Contender, routes_of
from contest import FIRST_PROXY_PORT, Contest, on_schedule
from nodes import eventually, freeze
from workload import FIRST_WAITERS_STEP, LOCKS_FREED_STEP, RARE_STEPS, SECOND_WAITERS_STEP, STEPS, WRITES, Neighbours, Workload

TAGS_PER_SHARD = 16
FAULT_STEP = 5
BACKLOG_STEPS, BACKLOG_PER_STEP = 15, 10
CROWDED_MS = 1500  # the deadline where many calls start at once. With a short one, the programs would race for the processors
BURST_PARTS = 10  # the clients take turns, or the first would have the cluster to itself
LAST_CALLS = 20
EXIT_PATIENCE_ROUNDS = 12  # a node holds a request to a dead shard for longer
OPEN_PROXY = "location / { proxy_pass NODE; }"
READ_ONLY_PROXY = "location /v1/kv/ { limit_except GET { deny all; } proxy_pass NODE; } location / { deny all; }"
BATCH_ROUTE = "location = /v1/batch { proxy_pass NODE; }"


@dataclasses.dataclass(frozen=True)
class Scenario:
    """The shard s1 is on node a, which is the only keeper and stays healthy."""

    name: str
    s2: str = "bc"  # its nodes
    events: Mapping[int, Callable[[], None]] = dataclasses.field(default_factory=dict)  # by step
    lock_shards: Sequence[str] = ("s1", "s2")
    impatient_ms: int = 300  # over 100 ms, so that a node can tell the close from a half-close
    proxy: str = ""  # the locations of an nginx between each client and node a
    neighbours: Neighbours | None = None  # they run after the mix, while its patient calls time out
    repair: Callable[[], None] = lambda: None  # lets the test read the keys of a dead shard


class Comparison(Contest):
    def compare(self, scenario: Scenario) -> None:
        self.judge(scenario.name, lambda seed: self.play_round(scenario, seed))

    def play_round(self, scenario: Scenario, seed: int) -> None:
        self.prepare(scenario, seed)
        locks = self.workload.lock_keys(scenario.lock_shards)
        held = [contender.key(key) for contender in self.contenders for key in locks]
        self.put(*self.workload.read_keys, *held)
        for step in on_schedule(STEPS):
            scenario.events.get(step, lambda: None)()
            if step == LOCKS_FREED_STEP:
                self.delete(*held)
            for number, waiters_step in enumerate((FIRST_WAITERS_STEP, SECOND_WAITERS_STEP)):
                for contender in self.contenders if step == waiters_step else ():
                    contender.add_waiters(locks, number)
            self.start_everywhere(self.workload.step(step))
        if scenario.neighbours:
            for step in on_schedule(RARE_STEPS):
                self.start_everywhere(self.workload.rare_step(step, scenario.neighbours))
        self.await_calls()
        exited = self.end_programs()
        scenario.repair()
        for contender in self.contenders:
            contender.finish(list(map(self.value, contender.replaced)), len(locks), contender in exited)
        if scenario.proxy == OPEN_PROXY:  # behind the other, a refusal hides the requests that would follow it
            routes = [routes_of(self.proxied_requests(FIRST_PROXY_PORT + number)) for number in range(len(self.contenders))]
            for contender, used in zip(self.contenders, routes):
                contender.score.add("new routes", len(used - routes[0]), 1)

    def prepare(self, scenario: Scenario, seed: int) -> None:
        self.start_nodes({"s1": "a", "s2": scenario.s2, "s3": "bc"}, keepers="a")
        eventually(lambda: all(len(shard["in_sync"]) == len(shard["replicas"]) for shard in self.nodes.http("a", "GET", "/v1/topology").json()["shards"]),
                   "all replicas are in sync")
        tags = {shard: self.keys(shard, TAGS_PER_SHARD, "%d") for shard in ("s1", "s2")}
        lease = self.nodes.http("a", "POST", f"/v1/leases?ttl=10m&key={tags['s2'][0]}")
        self.assertEqual(lease.status, 201, lease.body)
        divisor = 3 if self.library.name == "ts" else 1  # fetch needs that much more processor time
        self.workload = Workload(seed, tags, lease.body.decode().strip(), scenario.impatient_ms, divisor)
        self.start_contenders(seed, proxy=scenario.proxy)

    def end_programs(self) -> list[Contender]:
        """Returns those that exit while the fault lasts."""
        def exited() -> list[Contender]:
            return [one for one in self.contenders if one.application.process.poll() is not None]

        self.start_everywhere(self.workload.last_requests(LAST_CALLS))
        self.await_calls()
        for contender in self.contenders:
            contender.application.end_input()
        self.rounds(EXIT_PATIENCE_ROUNDS, until=lambda: exited() == self.contenders)
        return exited()

    def outage(self, name: str, s2: str, fault: Callable[[], None], neighbours: Neighbours | None = None,
               repair: Callable[[], None] = lambda: None) -> Scenario:
        """It lasts until the end. A backlog of writes stands for those that would gather during a longer test."""
        backlog = dict.fromkeys(range(FAULT_STEP + 1, FAULT_STEP + 1 + BACKLOG_STEPS),
                                lambda: self.start_everywhere(self.workload.mixed(BACKLOG_PER_STEP, WRITES, is_patient=True)))
        return Scenario(name, s2, {FAULT_STEP: fault, **backlog}, lock_shards=["s1"], neighbours=neighbours, repair=repair)

    def test_refused_writes(self) -> None:
        self.compare(self.outage("refused writes", "abc", lambda: (self.nodes.stop("b"), self.nodes.stop("c")), Neighbours("s2", "put", "get")))

    def test_the_dead_shard_of_a_lease(self) -> None:
        self.compare(self.outage("dead shard", "c", lambda: self.nodes.kill("c"), Neighbours("s1", "leased put", "put"), lambda: self.nodes.start("c")))

    def test_a_failover(self) -> None:
        self.compare(Scenario("failover", "bc", {FAULT_STEP: lambda: self.nodes.kill("b")}))

    def test_a_frozen_node(self) -> None:
        self.compare(self.outage("frozen node", "c", lambda: self.nodes.freeze("c"), repair=lambda: self.nodes.thaw("c")))

    def test_a_stalled_program(self) -> None:
        def stall() -> None:
            """As with a blocked event loop. The locks become free meanwhile."""
            for contender in self.contenders:
                freeze(contender.application.process)

        def resume() -> None:
            for contender in self.contenders:
                contender.application.process.send_signal(signal.SIGCONT)

        self.compare(Scenario("stall", events={SECOND_WAITERS_STEP + 5: stall, LOCKS_FREED_STEP + 5: resume}, impatient_ms=CROWDED_MS))

    def test_a_burst(self) -> None:
        def burst() -> None:
            for _ in range(BURST_PARTS):
                self.start_everywhere(self.workload.mixed(3 * self.library.backlog // BURST_PARTS, ["get", *WRITES], is_patient=True))

        self.compare(Scenario("burst", events={FAULT_STEP: burst}, impatient_ms=CROWDED_MS))


class ComparisonOverHttp(Comparison):
    def test_a_restrictive_proxy(self) -> None:
        batches = "" if self.library.name == "go" else BATCH_ROUTE  # TypeScript has always read through them
        self.compare(Scenario("restrictive proxy", proxy=READ_ONLY_PROXY + batches))

    def test_a_failover_behind_a_proxy(self) -> None:
        self.compare(Scenario("proxy", "bc", {FAULT_STEP: lambda: self.nodes.kill("b")}, proxy=OPEN_PROXY))
