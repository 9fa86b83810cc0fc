"""The comparison under one kind of traffic at a time, for Go and TypeScript. A mix would hide these faults, because its successes clear a client's suspicion."""

import collections
import itertools
import math
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from unittest import mock

import delays
from application import FurtherClient
from contest import Contest, on_schedule
from limits import around, time_limits_ms
from score import within
from workload import STEP_S, Request

SHARDS = {"s1": "a", "s2": "c", "s3": "a", "s4": "b"}
DEAD, HEALTHY = "s2", ("s1", "s3", "s4")
KEYS_PER_SHARD = 8
FIRST_LINK_PORT = 8100
TMPFS = "/dev/shm"  # a busy disk would take longer than the short deadlines
BALANCER = "location / { proxy_pass http://nodes; proxy_read_timeout 10s; }"  # by default, a timeout bars the node for 10 s
# A queue of calls takes this share of a time limit, so the deadline below that limit is just enough.
QUEUE_SHARE, LEAST_QUEUE = 0.8, 8
LONGEST_ROUND_TRIP_MS = 1000
# A busy machine disturbs short queues most, so they run several times. Below this range, hardly any call can succeed.
REPEATED_LIMITS_MS, REPEATS = range(50, 501), 3
QUEUES_S = 15  # they start within this time


class Plan:
    """The calls of a round, and the clients that make them."""

    def __init__(self) -> None:
        self.clients: list[FurtherClient] = []
        self.requests: dict[int, list[Request]] = collections.defaultdict(list)  # by step
        self.events: dict[int, Callable[[], None]] = {}

    def add_client(self, client: FurtherClient) -> int:
        self.clients.append(client)
        return len(self.clients)

    def add(self, times_s: Iterable[float], kind: str, verb: str, keys: Sequence[str], deadline_ms: int = 0, client: int = 0) -> None:
        """One call at each of these times. They take the keys in turn."""
        for time_s, key in zip(times_s, itertools.cycle(keys)):
            self.requests[step_at(time_s)].append(Request(kind, verb, key, deadline_ms, client=client))


def has_free_space(folder: str) -> bool:
    return os.access(folder, os.W_OK) and shutil.disk_usage(folder).free >= 1 << 30


def step_at(time_s: float) -> int:
    return round(time_s / STEP_S)


def every(interval_s: float, first_s: float, last_s: float) -> list[float]:
    return [first_s + number * interval_s for number in range(math.floor((last_s - first_s) / interval_s + 1e-6) + 1)]


class PlannedContest(Contest):
    def compare(self, name: str, fill: Callable[[Plan], None], shards: Mapping[str, str], dead_node: str = "", proxy: str = "") -> None:
        def play_round(seed: int) -> None:
            with mock.patch.object(tempfile, "tempdir", TMPFS if has_free_space(TMPFS) else None):
                self.start_nodes(shards, keepers="a")
            self.tagged = {shard: [f"{{{tag}}}" for tag in self.keys(shard, KEYS_PER_SHARD, f"{seed}-%d")] for shard in shards}
            self.put(*itertools.chain(*self.tagged.values()))
            self.live_nodes = "".join(node for node in self.nodes.hosts if node != dead_node)
            self._links: list[str] = []
            plan = Plan()
            plan.add([0], "get on s1", "get", self.tagged["s1"])
            fill(plan)
            self._start_links()
            self.start_contenders(seed, self.live_nodes, proxy, plan.clients)
            self.warm_up("put")
            self.nodes.kill(*dead_node)
            for step in on_schedule(max(plan.requests) + 1):
                plan.events.get(step, lambda: None)()
                self.start_everywhere(plan.requests[step])
            self.await_calls()

        self.judge(name, play_round)

    def direct_urls(self) -> list[str]:
        return [f"http://{self.nodes.hosts[node]}:{delays.HTTP_PORT}" for node in self.live_nodes]

    def slow_url(self, round_trip_ms: float, node: str = "a") -> str:
        """Each has its own port, because fetch shares its connections among all clients of a program."""
        host, port = self.nodes.hosts[node], FIRST_LINK_PORT + len(self._links)
        self._links.append(f"{host},{port},{round_trip_ms}")
        return f"http://{host}:{port}"

    def _start_links(self) -> None:
        if self._links:
            process = self.enterContext(subprocess.Popen([sys.executable, delays.__file__, *self._links], stdout=subprocess.PIPE))
            self.addCleanup(process.kill)
            self.assertEqual(process.stdout.readline(), b"ready\n")

    def compare_quiet(self, name: str, pauses_s: Collection[float], rounds: int) -> None:
        """After each pause, a client gets a key of a healthy shard and one of the dead shard."""
        def fill(plan: Plan) -> None:
            for number, pause_s in enumerate(pauses_s):
                client, first_s = plan.add_client(FurtherClient(self.direct_urls())), number * 3 * STEP_S
                times_s = every(pause_s, first_s, first_s + (rounds - 1) * pause_s)
                plan.add(times_s[:1], "first healthy get", "get", self.tagged["s1"], 200, client)  # no client knows of the fault yet
                plan.add(times_s[1:], within(f"healthy get every {pause_s:g} s", 200), "get", self.tagged["s1"], 200, client)
                plan.add(times_s, "failing get", "get", self.tagged[DEAD], 200, client)

        self.compare(name, fill, SHARDS, dead_node="c")

    def compare_deadlines(self, name: str, verb: str, limits_ms: Sequence[int], longest_ms: int) -> None:
        """Each limit up to `longest_ms` gets queues of calls. The others get a few prompt calls."""
        def fill(plan: Plan) -> None:
            period_s = QUEUES_S * (2 if self.library.name == "ts" else 1)  # fetch needs more processor time
            reached = [ms for ms in limits_ms if ms <= longest_ms]
            for number, limit_ms in enumerate(reversed(reached)):
                repeats = REPEATS if limit_ms in REPEATED_LIMITS_MS else 1
                self._add_queues(plan, verb, limit_ms, [period_s * (repeat + number / len(reached)) / repeats for repeat in range(repeats)])
            for number, limit_ms in enumerate(limits_ms[len(reached):]):
                for deadline_ms in around(limit_ms):
                    times_s = [number * STEP_S + period_s * repeat / REPEATS for repeat in range(REPEATS)]
                    plan.add(times_s, within(f"{verb} near {limit_ms} ms", deadline_ms), verb, self.tagged["s1"], deadline_ms)

        self.compare(name, fill, {"s1": "a"})

    def _add_queues(self, plan: Plan, verb: str, limit_ms: int, starts_s: Sequence[float]) -> None:
        """Two clients run the same calls one at a time, which takes nearly as long as the limit. A patient get first opens the connection."""
        round_trip_ms = min(QUEUE_SHARE * limit_ms / LEAST_QUEUE, LONGEST_ROUND_TRIP_MS)
        times_s = [start_s + 4 * round_trip_ms / 1000 + 2 * STEP_S for start_s in starts_s] * round(QUEUE_SHARE * limit_ms / round_trip_ms)
        for deadline_ms in around(limit_ms):
            client = plan.add_client(FurtherClient([self.slow_url(round_trip_ms)], max_calls=1))
            plan.add(starts_s, "get on s1", "get", self.tagged["s1"], client=client)
            plan.add(times_s, within(f"{verb} near {limit_ms} ms", deadline_ms), verb, self.tagged["s1"], deadline_ms, client)


class Traffic(PlannedContest):
    def test_wide_batches(self) -> None:
        def fill(plan: Plan) -> None:
            def batches(shards: Iterable[str]) -> list[str]:
                return [" ".join(keys) for keys in zip(*(self.tagged[shard] for shard in shards))]

            plan.add(every(1 / 25, 0, 13), "failing batch", "get_many", batches(SHARDS), 1000)
            plan.add(every(2, 3, 13), "rare batch", "get_many", batches(HEALTHY), 700)

        self.compare("wide batches", fill, SHARDS, dead_node="c")

    def test_unknown_shards(self) -> None:
        def fill(plan: Plan) -> None:
            client = plan.add_client(FurtherClient(self.direct_urls(), skips_check=True))
            plan.add(every(1 / 40, 0, 9), "failing put", "put", self.tagged[DEAD], 500, client)
            plan.add(every(1, 2, 9), "rare put", "put", self.tagged["s1"], 500, client)

        self.compare("unknown shards", fill, SHARDS, dead_node="c")

    def test_a_cold_start_on_a_slow_link(self) -> None:
        def fill(plan: Plan) -> None:
            # A first call needs up to three round trips. A deadline of a whole number of them would end with the answer.
            for round_trip_ms, first_s, deadlines_ms in (200, 0, (350, 550, 700)), (80, 1, (140, 200, 280)):
                for deadline_ms in deadlines_ms:
                    client = plan.add_client(FurtherClient([self.slow_url(round_trip_ms)]))
                    kind = within(f"put over {round_trip_ms} ms", deadline_ms)
                    plan.add(every(round_trip_ms / 250, first_s, 10), kind, "put", self.tagged["s1"], deadline_ms, client)

        self.compare("cold start", fill, {"s1": "a"})

    def test_a_quiet_service(self) -> None:
        self.compare_quiet("quiet service", [3] * 4, rounds=4)

    def test_a_proxy_with_a_short_timeout(self) -> None:
        def fill(plan: Plan) -> None:
            locks = [f"lock/{number}" for number in range(9)]

            def held() -> list[str]:
                return [contender.key(key) for contender in self.contenders for key in locks]

            plan.events = {0: lambda: self.put(*held()), step_at(13.5): lambda: self.delete(*held())}
            plan.add([0] * len(locks), "lock", "lock", locks, 16_000)
            plan.add(every(0.2, 11.5, 14), "get beside waiters", "get", self.tagged["s1"], 1000)

        self.compare("short proxy timeout", fill, SHARDS, proxy=BALANCER)

    def test_deadlines_around_each_limit(self) -> None:
        self.compare_deadlines("deadlines", "put", time_limits_ms(self.library.name), longest_ms=2000)


class SlowTraffic(PlannedContest):
    def test_deadlines_of_gets(self) -> None:
        verb = "get_many" if self.library.name == "ts-node" else "get"  # it would join a queue of gets into one request
        self.compare_deadlines("deadlines of gets", verb, time_limits_ms(self.library.name), longest_ms=2000)

    def test_deadlines_of_long_queues(self) -> None:
        self.compare_deadlines("long queues", "put", [ms for ms in time_limits_ms(self.library.name) if 2000 < ms <= 30_000], longest_ms=30_000)

    def test_pauses_of_a_quiet_service(self) -> None:
        self.compare_quiet("quiet pauses", [0.5, 1.5, 4.5, 5.5, 11] * 3, rounds=4)

    def test_slow_puts_at_three_nodes(self) -> None:
        def fill(plan: Plan) -> None:
            for _ in range(2):
                client = plan.add_client(FurtherClient([self.slow_url(70, node) for node in self.live_nodes]))
                plan.add([0] * 3, "get on s1", "get", self.tagged["s1"], client=client)
                plan.add(every(0.2, 1, 11), "put", "put", self.tagged["s1"], 200, client)

        self.compare("slow puts", fill, SHARDS)
