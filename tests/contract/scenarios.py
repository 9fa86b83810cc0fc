"""The contract of gateway/docs/clients.md, rule by rule.

A busy machine can fail any call that has a deadline. So a scenario asks for a series of successes that a wrong client cannot have,
and repeats it until it has one.
"""

import json
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor

from application import Application, Call, FurtherClient
from contract_test import NODES, ContractTest
from nodes import eventually

REPLICATED, ON_A, ON_A_AND_C = {"s1": "abc"}, {"s1": "a"}, {"s1": "a", "s2": "c"}
LONG_TIMEOUT_MS = 300_000  # such a call outlasts its scenario
SERIES = 30
CALLERS = 50
MAX_CONNECTIONS = 450  # to one node: Go's 320 for calls, and its probes. A connection for each attempt makes over 700
MAX_DIALS_PER_S = 30


class ScenarioTest(ContractTest):
    def has_used_transport(self, call: Call) -> bool:
        """Whether it succeeds, on a stream if the client should use one."""
        return call.used_stream() if self.streams else call.succeeds()

    def series(self, application: Application, deadline_ms: int, verb: str = "get_replica", key: str = "") -> dict[str, int] | None:
        """Calls one by one. Only a replica read may go to any node. Returns the number of messages to each node, or None if a call has failed."""
        before = {node: relay.messages for node, relay in self.relays.items()}
        if not all(application.start(verb, key or self.key, deadline_ms).succeeds() for _ in range(SERIES)):
            return None
        return {node: relay.messages - before[node] for node, relay in self.relays.items()}

    def writers(self, nodes: str, timeout_ms: int, tokens: Sequence[str] = ()) -> Application:
        """Has a further client for each token, or one for the admin. Each has written, and uses a stream if it should."""
        tokens = tokens or [json.loads(self.nodes.credentials.read_text())["token"] if self.secure else ""]
        urls = [self._url(f"{self.relays[node].host}:8080") for node in nodes]
        application = self.application(nodes, timeout_ms, further=[FurtherClient(urls, token=token) for token in tokens])

        def is_ready(client: int) -> bool:
            calls = application.start_all(Call("put", "public/first", client=client) for _ in range(CALLERS))
            return all([self.has_used_transport(call) for call in calls])

        for client in range(1, len(tokens) + 1):
            eventually(lambda: is_ready(client), "concurrent writes succeed, on a stream if the client has one")
        return application

    def add_user(self, name: str, *grants: str) -> str:
        """Returns the token. The grants must allow reading public/."""
        file = self.nodes.folder / f"{name}.json"
        self.succeeds(self.nodes.cli("user", "add", name, *grants, f"--out={file}"))
        for node in self.nodes.hosts:
            eventually(lambda: self.nodes.http(node, "GET", "/v1/kv/public/a", credentials=file).status == 404, f"{node} knows the user")
        return json.loads(file.read_text())["token"]


class AnyLibrary(ScenarioTest):
    def wave(self, application: Application, count: int, deadline_ms: int) -> int:
        """Reads concurrently, and returns the number of successes."""
        return sum(call.succeeds() for call in application.start_all(Call("get", self.key, deadline_ms) for _ in range(count)))

    def start_backlog(self, application: Application, fault: Callable[[str], None]) -> list[Call]:
        """Takes s2 down, and starts enough gets and increments there to take all turns."""
        keys = self.keys("s2", self.library.backlog // 2, "backlog/%d")
        self.put(*keys)
        application.run("get", keys[0])
        fault("c")
        backlog = application.start_all(Call(verb, key) for key in keys for verb in ("get", "increment"))
        application.run("ping")
        self.rounds(4)
        return backlog

    def test_impatient_callers_avoid_a_silent_node_until_it_returns(self) -> None:
        deadline_ms = 800  # before any client repeats an attempt by default
        self.start_nodes(REPLICATED, relayed=True)
        self.nodes.wait_healthy()
        application = self.impatient_application(deadline_ms)
        silent = "b" if self.nodes.primary("s1") == "c" else "c"

        def wait_for_messages(counts: range, what: str) -> None:
            eventually(lambda: (sent := self.series(application, deadline_ms)) and sent[silent] in counts, what, interval_s=0.5)

        wait_for_messages(range(SERIES // 4, 2 * SERIES), "the node gets its share of the reads")
        self.nodes.freeze(silent)
        wait_for_messages(range(3), "all reads succeed, and the silent node gets only probes")
        self.nodes.thaw(silent)
        wait_for_messages(range(SERIES // 4, 2 * SERIES), "the node gets its share again")

    def check_other_shard(self, fault: Callable[[str], None], repair: Callable[[str], None]) -> None:
        application = self.application("ab", LONG_TIMEOUT_MS)
        backlog = self.start_backlog(application, fault)

        def is_answered() -> bool:
            call = application.start("get", self.key, 2000)
            time.sleep(0.2)  # the series must span the backlog's retries
            return call.succeeds()

        eventually(lambda: all(is_answered() for _ in range(SERIES)), "all reads of the healthy shard succeed")
        self.assert_pending(backlog)
        repair("c")
        for call in backlog:
            call.result()
        self.assertEqual(self.stored("backlog/"), {call.key: "2" for call in backlog}, "each increment counts once")

    def test_a_dead_shard_delays_no_other(self) -> None:
        self.start_nodes(ON_A_AND_C)
        self.check_other_shard(self.nodes.kill, self.nodes.start)

    def test_a_frozen_shard_delays_no_other(self) -> None:
        self.start_nodes(ON_A_AND_C)
        self.check_other_shard(self.nodes.freeze, self.nodes.thaw)

    def test_waits_watches_renewals_and_releases_do_not_queue(self) -> None:
        self.start_nodes(ON_A_AND_C)
        lock, news = self.keys("s1", 2, "{%d}")
        application = self.application("ab", LONG_TIMEOUT_MS, ttl_ms=30_000)
        application.run("lock", lock)
        lost_at = time.monotonic() + 18  # without a renewal
        backlog = self.start_backlog(application, self.nodes.freeze)
        listeners = application.start_all([Call("wait", news), Call("watch", news)])
        self.put(news)
        self.assertEqual([call.result() for call in listeners], ["1", "1"])
        time.sleep(max(0, lost_at - time.monotonic()))
        self.assertEqual(application.run("held", lock), "held")
        application.run("release", lock)
        self.assertEqual(self.stored(lock), {})
        self.assert_pending(backlog)

    def test_a_deadline_ends_queued_calls(self) -> None:
        self.start_nodes(ON_A_AND_C)
        [key] = self.keys("s2", 1)
        deadline_ms, timeout_ms = (2000, LONG_TIMEOUT_MS) if self.library.uses_http else (0, 2000)
        application = self.application("ab", timeout_ms)

        def all_fail() -> bool:
            """A call that starts its deadline only after the queue is still running when the node returns."""
            self.put(key)
            self.nodes.freeze("c")
            calls = application.start_all(Call("get", key, deadline_ms) for _ in range(2 * self.library.backlog))
            application.run("ping")
            time.sleep(3)
            self.nodes.thaw("c")
            return sum(call.succeeds() for call in calls) == 0

        eventually(all_fail, "no call outlives its deadline")
        eventually(lambda: application.start("get", key).succeeds(), "the client has its turns back")

    def test_impatient_callers_do_not_flood_a_paused_node(self) -> None:
        self.start_nodes(ON_A, relayed=True)
        application = self.impatient_application(200, "ab")
        self.nodes.freeze("a")  # b still answers probes, but no read
        self.assertEqual(sum(self.wave(application, CALLERS, 200) for _ in range(SERIES)), 0)
        opened = {node: relay.connections for node, relay in self.relays.items()}
        self.assertLessEqual(max(opened.values()), MAX_CONNECTIONS, opened)
        self.assertLessEqual(self.relays["a"].stream_calls, MAX_CONNECTIONS, "on a stream, a call is what a connection is elsewhere")
        self.nodes.thaw("a")
        eventually(lambda: application.start("get", self.key, 2000).succeeds(), "the client reads again")

    def test_callers_share_the_dials_to_a_dead_node(self) -> None:
        self.start_nodes(ON_A, relayed=True)
        application = self.application("a", LONG_TIMEOUT_MS)
        self.nodes.kill("a")
        began = time.monotonic()
        calls = application.start_all(Call("increment", self.key) for _ in range(CALLERS))
        time.sleep(4)
        self.assertLessEqual(self.relays["a"].connections, 2 * CALLERS + MAX_DIALS_PER_S * (time.monotonic() - began))
        self.nodes.start("a")
        for call in calls:
            call.result()
        self.assertEqual(application.run("get", self.key), str(1 + CALLERS))

    def test_a_busy_leader_keeps_its_lock_through_a_frozen_node(self) -> None:
        self.start_nodes(ON_A)
        application = self.application()
        application.run("lock", "leader")
        for step, duration_s in (self.nodes.freeze, 10), (self.nodes.thaw, 4):
            step("c")
            until = time.monotonic() + duration_s
            while time.monotonic() < until:
                self.wave(application, 1000 if self.library.name == "go" else CALLERS, 200)
                time.sleep(0.1)
            self.assertEqual(application.run("held", "leader"), "held")

    def test_interrupted_waiters_leave_no_lock_or_lease(self) -> None:
        self.start_nodes(ON_A)
        application = self.application(ttl_ms=4000)
        self.put("leader")
        waiters = application.start_all(Call("lock", "leader", 2**power) for power in range(10))
        self.assertEqual([call for call in waiters if call.succeeds()], [])
        eventually(lambda: self.nodes.http("a", "DELETE", "/v1/kv/leader").status == 404, "the lock is free")
        eventually(lambda: self.nodes.http("a", "GET", "/v1/leases").json().get("leases") == [], "no lease is left")
        application.run("lock", "leader")


class HttpLibrary(AnyLibrary):
    """These clients choose among nodes that forward, and work behind proxies."""

    def test_concurrent_writes_wait_for_no_other_shard(self) -> None:
        self.start_nodes(ON_A_AND_C, relayed=True)
        application = self.writers("ab", LONG_TIMEOUT_MS)
        keys = [key for pair in zip(self.keys("s1", 10, "count/%d"), self.keys("s2", 10, "count/%d")) for key in pair]
        for fault, repair in (self.nodes.freeze, self.nodes.thaw), (self.nodes.kill, self.nodes.start):
            fault("c")
            stalled = []
            for _ in range(3):
                calls = application.start_all(Call("increment", key, client=1) for key in keys)
                for call in calls[::2]:
                    call.result()
                stalled += calls[1::2]
            self.assert_pending(stalled)
            repair("c")
            for call in stalled:
                call.result()
        self.assertEqual(self.stored("count/"), dict.fromkeys(keys, "6"))

    def test_concurrent_increments_count_once_through_a_migration_and_a_frozen_primary(self) -> None:
        self.start_nodes(REPLICATED, relayed=True)
        application = self.writers(NODES, 30_000)
        keys = [f"count/{number}" for number in range(CALLERS)]
        waves = 0

        def increment_all(fault: Callable[[], None] = lambda: None) -> None:
            nonlocal waves
            calls = application.start_all(Call("increment", key, client=1) for key in keys)
            fault()
            for call in calls:
                call.result()
            waves += 1

        with ThreadPoolExecutor() as pool:
            migration = pool.submit(self.nodes.cli, "shard", "add", "s2", *"bca")
            while not migration.done():
                increment_all(lambda: time.sleep(0.02))
        self.succeeds(migration.result())
        self.assertLessEqual(set(self.keys("s2", 5, "count/%d")), set(keys), "some keys have moved")
        self.nodes.wait_healthy()
        primary = self.nodes.primary("s2")
        increment_all(lambda: self.nodes.freeze(primary))
        increment_all()
        self.nodes.thaw(primary)
        increment_all()
        self.assertEqual(self.stored("count/"), dict.fromkeys(keys, str(waves)))

    def test_a_stream_of_calls_to_a_frozen_shard_delays_no_other(self) -> None:
        self.start_nodes(ON_A_AND_C)
        keys = self.keys("s2", 30)  # 150 a second, each held for seconds, need more connections than a client has
        application = self.application("ab")
        self.nodes.freeze("c")

        def is_answered() -> bool:
            application.start_all(Call("get", key) for key in keys)
            call = application.start("get", self.key, 1000)
            time.sleep(0.2)
            return call.succeeds()

        eventually(lambda: all(is_answered() for _ in range(2 * SERIES)), "all reads of the healthy shard succeed")

    def test_an_abandoned_call_condemns_no_live_node(self) -> None:
        self.start_nodes(ON_A_AND_C, relayed=True)
        [key] = self.keys("s2", 1)
        self.nodes.freeze("c")

        def uses_both() -> bool:
            application = self.application("ab")
            self.assertFalse(application.start("get", key, 800).succeeds())
            self.rounds(2)
            sent = self.series(application, 0)
            return sent is not None and min(sent["a"], sent["b"]) >= SERIES // 4

        self.assertTrue(any(uses_both() for _ in range(5)))

    def test_a_node_stops_forwarding_impatient_reads_to_a_frozen_replica(self) -> None:
        self.start_nodes({"s1": "ac"})
        self.nodes.wait_healthy()
        application = self.application("b")
        for _ in range(SERIES):
            application.run("get_replica", self.key)
        self.nodes.freeze("c")
        eventually(lambda: all(application.start("get_replica", self.key, 500).succeeds() for _ in range(SERIES)), "all reads succeed")

    def test_an_election_behind_a_balancer_survives_a_frozen_node(self) -> None:
        self.start_nodes(ON_A, relayed=True)
        balancer = self.relays["c"]
        application = self.application("c")
        self.put("leader")
        waiters = application.start_all([Call("lock", "leader"), Call("wait", "news")])
        self.rounds(4)
        self.assert_pending(waiters)
        self.nodes.freeze("c")
        # From now on, only the waiting requests lead to the frozen node. Any probe succeeds.
        balancer.target = self.nodes.hosts["b"]
        balancer.close_idle_connections()
        self.nodes.http("a", "DELETE", "/v1/kv/leader")
        self.put("news")
        self.rounds(64, until=lambda: all(call.ended.is_set() for call in waiters))
        self.assertEqual([call for call in waiters if not call.ended.is_set() or call.error], [])

    def test_a_proxy_changes_no_key(self) -> None:
        self.start_nodes(ON_A)
        application = self.application("a", url=f"{self.start_nginx()}/kv", is_offered_stream=False)
        keys = [f"odd/{key}" for key in ("https://shop.test/a", "ada/../bob", "./c", "d/.", "e//", "f%2Fg", "h?i#j", "k l+m", "n\\o", "é")]
        for key in keys:
            application.run("put", key)
            application.run("increment", key)
        self.assertEqual(self.stored("odd/"), dict.fromkeys(keys, "2"))
        self.assertEqual([application.run("get", key) for key in keys], ["2"] * len(keys))


class SecureHttpLibrary(HttpLibrary):
    def test_concurrent_writes_of_two_users_keep_their_own_rights(self) -> None:
        self.start_nodes(ON_A, relayed=True)
        users = {1: "ada", 2: "bob"}  # by client
        application = self.writers(NODES, LONG_TIMEOUT_MS, [self.add_user(user, "--write=public/", f"--write=of/{user}/") for user in users.values()])
        keys = [f"of/{user}/{number}" for number in range(10) for user in users.values()]
        for _ in range(3):
            for call in application.start_all(Call("increment", key, client=client) for key in keys for client in users):
                self.assertEqual(call.succeeds(), users[call.client] in call.key, call)
                self.assertTrue(call.error is None or "has no write grant" in call.error, call)
        self.assertEqual(self.stored("of/"), dict.fromkeys(keys, "3"))


class LibraryWithTokenFunction(SecureHttpLibrary):
    """TypeScript on a secure cluster."""

    def test_each_call_has_its_callers_token(self) -> None:
        self.start_nodes(ON_A)
        application, guest = self.application(has_token_function=True), self.add_user("guest", "--read=public/")
        for tokens in ["", guest] * 3, [guest, ""] * 3:
            calls = application.start_all(Call("get", self.key, token=token) for token in tokens)
            outcomes = [call.value if call.succeeds() else call.error.partition(":")[0] for call in calls]
            self.assertEqual(outcomes, ["forbidden" if token else "1" for token in tokens])
