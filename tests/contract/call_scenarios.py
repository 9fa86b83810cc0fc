"""How the calls of Go and Node reach a node: at their shard's primary, and on a stream. Most must also hold without one."""

import itertools
import json
import time
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor

from application import Application, Call
from contract_test import FORWARD_UPGRADE, NODES
from nodes import PROGRAMS, eventually
from relay import Loss
from scenarios import CALLERS, LONG_TIMEOUT_MS, ON_A, ON_A_AND_C, REPLICATED, SERIES, ScenarioTest
from system_test import RELEASES

SPREAD = {"s1": "abc", "s2": "bca", "s3": "cab"}
FAILOVER_TIMEOUT_MS = 30_000
MAX_PROBES = 5  # messages to a node that gets no call of a series
MAX_UPGRADES = 3  # to a proxy that refuses them
CROWD = 300
FLOOD = 6000  # more than a stream may have open
INVALID_TTL_MS = 200 * 365 * 86_400_000
IDLE_S = 13  # longer than a topology is fresh, and than Node keeps an idle connection
IMPATIENT_MS = 600
SETTLING_ROUNDS = 8  # a late write would have run by then
EXIT_ROUNDS = 10  # an idle connection lasts for longer
COUNTERS = [f"count/{number}" for number in range(CALLERS)]


def failures(calls: Iterable[Call]) -> list[Call]:
    return [call for call in calls if not call.succeeds()]


class Calls(ScenarioTest):
    waves = 0

    def increment_all(self, application: Application, fault: Callable[[], None] = lambda: None) -> list[Call]:
        """One wave, with the fault while it runs."""
        calls = application.start_all(Call("increment", key) for key in COUNTERS)
        self.waves += 1
        fault()
        self.assertEqual(failures(calls)[:3], [])
        return calls

    def increment_during(self, application: Application, work: Callable[[], object]) -> None:
        with ThreadPoolExecutor() as pool:
            working = pool.submit(work)
            while not working.done():
                self.increment_all(application, lambda: time.sleep(0.01))
        working.result()

    def assert_counted_once(self) -> None:
        self.assertEqual(self.stored("count/"), dict.fromkeys(COUNTERS, str(self.waves)), "each acknowledged increment counts once")

    def await_transport(self, application: Application) -> None:
        """Until a whole wave takes the streams, if the client has them."""
        eventually(lambda: all(map(self.has_used_transport, self.increment_all(application))), "all calls use the streams")

    def await_routing(self, application: Application, shard: str) -> None:
        [key] = self.keys(shard, 1, "routed/%d")

        def reaches_only_the_primary(verb: str) -> bool:
            sent = self.series(application, FAILOVER_TIMEOUT_MS, verb, key)
            return sent is not None and sent.pop(self.nodes.primary(shard)) >= SERIES and max(sent.values()) <= MAX_PROBES

        for verb in "put", "get":
            eventually(lambda: reaches_only_the_primary(verb), f"each {verb} goes to the primary of {shard}", interval_s=0.5)

    def test_replica_reads_reach_every_node_also_one_without_a_stream(self) -> None:
        self.start_nodes(REPLICATED, relayed=True)
        self.nodes.wait_healthy()
        self.relays["b"].strips_upgrades = not self.secure  # with TLS, a node lacks a stream until its topology is read
        application = self.application(timeout_ms=FAILOVER_TIMEOUT_MS)
        eventually(lambda: (sent := self.series(application, FAILOVER_TIMEOUT_MS)) and min(sent.values()) >= SERIES // 4,
                   "each node gets its share of the reads", interval_s=0.5)

    def test_calls_go_to_their_primary_and_follow_a_failover(self) -> None:
        self.start_nodes(SPREAD, relayed=True)
        self.nodes.wait_healthy()
        application = self.application(timeout_ms=FAILOVER_TIMEOUT_MS)
        for shard in SPREAD:
            self.await_routing(application, shard)
        self.nodes.kill_primary("s2")
        self.await_routing(application, "s2")

    def test_calls_follow_a_primary_that_was_moved_without_a_fault(self) -> None:
        self.start_nodes(REPLICATED, relayed=True)
        self.nodes.wait_healthy()
        application = self.application()
        self.await_routing(application, "s1")
        self.succeeds(self.nodes.cli("failover", "s1", "--to", "c" if self.nodes.primary("s1") == "b" else "b"))
        self.await_routing(application, "s1")

    def test_a_primary_that_is_none_of_the_urls_gets_no_connection(self) -> None:
        self.start_nodes(ON_A_AND_C, relayed=True)
        application = self.application("ab")
        self.await_transport(application)
        self.assertLessEqual(set(self.keys("s2", 5, "count/%d")), set(COUNTERS), "some keys are on c")
        self.assertEqual(self.relays["c"].connections, 0)

    def test_invalid_puts_fail_no_others_beside_a_frozen_node(self) -> None:
        self.start_nodes(REPLICATED)
        self.nodes.wait_healthy()
        application = self.application(timeout_ms=FAILOVER_TIMEOUT_MS)
        self.await_transport(application)
        self.nodes.freeze(frozen := self.nodes.primary("s1"))
        calls = application.start_all(Call("put", f"put/{number}", ttl_ms=0 if number % 10 else INVALID_TTL_MS) for number in range(CROWD))
        failed = failures(calls)
        self.nodes.thaw(frozen)
        self.assertEqual([call for call in failed if not call.ttl_ms][:3], [], f"{len(failed)} have failed")
        self.assertEqual(self.stored("put/"), {call.key: "1" for call in calls if not call.ttl_ms})

    def lock_by_a_stuck_transaction(self, key: str) -> None:
        """The key of s1 stays locked until b, the transaction's home, starts again."""
        def head() -> int:
            return int(self.nodes.http("a", "GET", "/v1/status").json()["members"][0]["head"])

        keys = [*self.keys("s2", 1), key, *self.keys("s3", 1)]
        batch = json.dumps({"atomic": True, "operations": [{"op": "put", "key": one, "value": "stuck"} for one in keys]}).encode()
        self.nodes.freeze("c")  # its vote is missing, so the home cannot decide
        before = head()
        with ThreadPoolExecutor() as pool:
            pool.submit(self.nodes.http, "a", "POST", "/v1/batch", batch)
            eventually(lambda: head() > before, "the intent is logged")
            self.nodes.kill("b")
        self.nodes.thaw("c")
        eventually(lambda: self.nodes.metric("a", "distrikv_locked_keys") == 1, "the key stays locked")

    def test_a_locked_key_delays_no_other(self) -> None:
        self.start_nodes({"s1": "a", "s2": "b", "s3": "c"}, keepers="a")
        application = self.application("a", LONG_TIMEOUT_MS)
        keys = self.keys("s1", CALLERS, "put/%d")
        self.lock_by_a_stuck_transaction(locked := keys[CALLERS // 2])
        stalled = []
        for verb in "put", "get", "put":
            calls = application.start_all(Call(verb, key) for key in keys)
            stalled += [call for call in calls if call.key == locked]
            self.assertEqual(failures(call for call in calls if call.key != locked), [])
        self.assert_pending(stalled)
        self.nodes.start("b")
        self.assertEqual(failures(call for call in stalled if call.verb == "put"), [])

    def test_a_client_that_was_idle_needs_no_more_requests_than_a_warm_one(self) -> None:
        self.start_nodes(SPREAD)
        application = self.application(timeout_ms=FAILOVER_TIMEOUT_MS)
        self.await_transport(application)

        def requests_after_a_pause() -> int:
            """Calls do not wait for a stream that opens slowly, as it may on a busy machine."""
            time.sleep(IDLE_S)
            calls = application.start_all(Call("put", f"put/{number}") for number in range(CROWD))
            self.assertEqual(failures(calls)[:3], [])
            return max(call.requests for call in calls)

        most = CROWD // 10 + (0 if self.streams else CROWD)
        eventually(lambda: requests_after_a_pause() <= most, f"the puts need at most {most} plain requests")

    def check_late_writes(self, frozen: str, start: Callable[[int], Application]) -> None:
        """Puts end at a frozen node by a deadline, a cancellation and the client's timeout. `start` takes a client's timeout."""
        patient, impatient = start(LONG_TIMEOUT_MS), start(4 * IMPATIENT_MS)
        self.nodes.freeze(frozen)
        abandoned = [*patient.start_all(Call("put", f"late/deadline/{number}", IMPATIENT_MS, data="old") for number in range(7)),
                     *patient.start_all(Call("put", f"late/cancel/{number}", IMPATIENT_MS, data="old", hides_deadline=True) for number in range(7)),
                     *impatient.start_all(Call("put", f"late/timeout/{number}", data="old") for number in range(7))]
        self.assertEqual(failures(abandoned), abandoned)
        keys, later = [call.key for call in abandoned], []
        if frozen == "a":  # no other node can take them
            later = patient.start_all(Call("put", key) for key in keys)
        else:
            self.put(*keys)
        time.sleep(0.5)
        self.nodes.thaw(frozen)
        self.assertEqual(failures(later), [])
        self.rounds(SETTLING_ROUNDS)
        self.assertEqual([key for key, value in self.stored("late/").items() if value != "1"], [], "acknowledged puts are lost")

    def test_an_abandoned_write_at_a_frozen_forwarder_replaces_no_later_one(self) -> None:
        self.start_nodes(ON_A)
        self.check_late_writes("c", lambda timeout_ms: self.application("c", timeout_ms))

    def test_an_abandoned_write_at_a_frozen_primary_replaces_no_later_one(self) -> None:
        self.start_nodes(ON_A)
        self.check_late_writes("a", lambda timeout_ms: self.application("a", timeout_ms))

    def test_an_abandoned_write_behind_nginx_replaces_no_later_one(self) -> None:
        self.start_nodes(ON_A)
        url = self.start_nginx(f"location / {{ proxy_pass NODE; {FORWARD_UPGRADE} }}", node="c")
        self.check_late_writes("c", lambda timeout_ms: self.application("c", timeout_ms, url=url))

    def test_increments_count_once_through_a_kill(self) -> None:
        self.start_nodes(SPREAD)
        self.nodes.wait_healthy()
        application = self.application(timeout_ms=FAILOVER_TIMEOUT_MS)
        self.await_transport(application)
        self.increment_during(application, lambda: self.nodes.kill_primary("s2"))
        self.await_transport(application)
        self.assert_counted_once()

    def restart_each(self, application: Application) -> None:
        """With today's programs. No call may fail."""
        def restart(node: str) -> None:
            self.nodes.wait_for_successors(*NODES)
            self.assertEqual(self.nodes.stop(node), 0)
            self.nodes.start(node)
            self.nodes.wait_ready(node)

        self.nodes.programs = PROGRAMS
        for node in NODES:
            self.increment_during(application, lambda: restart(node))
        self.await_transport(application)
        self.assert_counted_once()

    def test_a_stopping_node_fails_no_call(self) -> None:
        self.start_nodes(SPREAD)
        application = self.application(timeout_ms=FAILOVER_TIMEOUT_MS)
        self.await_transport(application)
        self.restart_each(application)

    def test_released_nodes_get_plain_requests_until_their_upgrade(self) -> None:
        self.start_nodes(SPREAD, relayed=True, programs=self.release(RELEASES[-1]))
        application = self.application(timeout_ms=FAILOVER_TIMEOUT_MS, is_offered_stream=False)
        for _ in range(3):
            self.increment_all(application)
        self.assert_no_stream(application)
        self.restart_each(application)

    def test_a_proxy_may_strip_or_refuse_the_upgrade(self) -> None:
        self.start_nodes(ON_A)
        refusals = [f"location = /v1/stream {{ return {status}; }}" for status in (200, 401, 403, 503)]
        for port, refusal in enumerate(["", *refusals], 8010):
            with self.subTest(refusal):
                url = self.start_nginx(f"location / {{ proxy_pass NODE; }} {refusal}", port)
                application = self.application("a", FAILOVER_TIMEOUT_MS, url=url, is_offered_stream=False)
                for _ in range(4):
                    self.increment_all(application)
                upgrades = self.proxied_requests(port).count("GET /v1/stream")
                self.assertIn(upgrades, range(1, MAX_UPGRADES + 1) if self.streams else [0])
        self.assert_counted_once()

    def test_a_flood_for_a_dead_shard_delays_no_other(self) -> None:
        self.start_nodes(ON_A_AND_C)
        application, bystander = self.application("a", LONG_TIMEOUT_MS), self.application("a")
        keys = self.keys("s2", 500, "flood/%d")
        self.nodes.kill("c")
        flood = application.start_all(Call("increment", key) for key in itertools.islice(itertools.cycle(keys), FLOOD))
        application.run("ping")

        def are_answered() -> bool:
            calls = [one.start(verb, self.key, 2000) for one in (application, bystander) for verb in ("get", "put")]
            time.sleep(0.2)  # the series must span the flood's retries
            return not failures(calls)

        eventually(lambda: all(are_answered() for _ in range(SERIES)), "all calls of the healthy shard succeed")
        self.assert_pending(flood)
        self.nodes.start("c")
        self.assertEqual(failures(flood)[:3], [])
        self.assertEqual(self.stored("flood/"), dict.fromkeys(keys, str(FLOOD // len(keys))), "each acknowledged increment counts once")

    def assert_exits(self, applications: Sequence[Application]) -> None:
        def codes() -> list[int | None]:
            return [one.process.poll() for one in applications]

        for application in applications:
            application.end_input()
        self.rounds(EXIT_ROUNDS, until=lambda: None not in codes())
        self.assertEqual(codes(), [0] * len(applications))

    def test_a_program_exits_by_itself(self) -> None:
        self.start_nodes(ON_A)
        done, has_given_up = self.application("ab"), self.application("c")
        self.nodes.freeze("c")
        self.assertEqual([call for call in has_given_up.start_all(Call(verb, self.key, IMPATIENT_MS) for verb in ("get", "put")) if call.succeeds()], [])
        self.increment_all(done)
        self.assert_exits([done, has_given_up])

    def test_a_program_does_not_exit_before_its_last_call_ends(self) -> None:
        if self.library.name == "go":
            self.skipTest("only Node decides that")
        self.start_nodes(ON_A)
        application = self.application("c", LONG_TIMEOUT_MS)
        self.nodes.freeze("c")
        call = application.start("increment", self.key)
        application.end_input()
        self.rounds(4)
        self.nodes.thaw("c")
        call.result()
        self.assert_exits([application])


class OpenCalls(Calls):
    """The relays must see into these streams."""

    def test_increments_count_once_through_a_fallback_to_plain_requests(self) -> None:
        if not self.streams:
            self.skipTest("needs a stream")
        self.start_nodes(ON_A_AND_C, relayed=True)
        application, relay = self.application("a", FAILOVER_TIMEOUT_MS), self.relays["a"]
        self.await_transport(application)
        before, losses = relay.stream_calls, [Loss.REPLY]
        relay.strips_upgrades = True
        relay.inspect = lambda message: losses.pop() if losses and b"count/" in message else None
        calls = self.increment_all(application)
        self.assertEqual((losses, relay.stream_calls > before), ([], True), "the stream has lost a reply")
        self.assertTrue(any(call.requests for call in calls), "the calls were resent as plain requests")
        self.increment_all(application)
        self.assert_counted_once()

    def test_a_retry_behind_a_balancer_leaves_the_connection_to_a_frozen_node(self) -> None:
        self.start_nodes(ON_A, relayed=True)
        application = self.application("c")
        self.await_transport(application)
        self.nodes.freeze("c")
        self.relays["c"].target = self.nodes.hosts["b"]
        if not self.streams:
            self.relays["c"].close_idle_connections()  # each would cost an attempt
        self.increment_all(application)
        self.await_transport(application)
        self.assert_counted_once()


class SecureCalls(Calls):
    def test_a_revoked_right_or_token_ends_at_once(self) -> None:
        self.start_nodes(ON_A, relayed=True)
        application = self.writers(NODES, 0, [self.add_user("ada", "--write=public/", "--write=of/")])
        file = self.nodes.folder / "ada.json"
        for command, key, status in (("revoke", "ada", "--prefix=of/"), "of/a", 403), (("remove", "ada"), "public/a", 401):
            eventually(lambda: self.has_used_transport(application.start_all([Call("put", key, client=1)])[0]), "the user writes")
            self.succeeds(self.nodes.cli("user", *command))
            for node in NODES:
                eventually(lambda: self.nodes.http(node, "GET", f"/v1/kv/{key}", credentials=file).status == status, f"{node} refuses the user")
            calls = application.start_all(Call(verb, key, data="late", client=1) for verb in ("put", "get", "put"))
            self.assertEqual(failures(calls), calls)
            self.assertEqual([call for call in calls if ("grant" if status == 403 else "token") not in str(call.error)], [])
            self.assertEqual(self.value(key), "1")
        self.await_transport(application)
