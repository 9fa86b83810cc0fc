"""One team's watches and waits do not harm another team's."""

import zmq
from nodes import PATIENCE_S, eventually
from system_test import SystemTest
from teams import IF_MISSING, MAX_WATCHES, MAX_WATCHES_AND_WAITS, Team, response_of, start_small, tag_in
from watch_clients import PREFIX, followers

LARGE = b"v" * 500_000


class SharedWatches(SystemTest):
    def setUp(self) -> None:
        self.nodes = self.cluster({"s1": ["a"], "s2": ["b"]}, ["a"], start=False)
        start_small(self.nodes)
        self.tag = tag_in(self.nodes, "s1")
        self.greedy, self.modest = (self.enterContext(Team(self.nodes, number)) for number in (1, 2))

    def put(self, key: str, value: bytes = b"v") -> None:
        self.assertIn(self.modest.ask("PUT", f"/v1/kv/{key}?forward=true", value).status, (200, 201, 204))

    def await_metric(self, name: str, value: int) -> None:
        eventually(lambda: self.nodes.metric("a", f"distrikv_{name}") == value, f"{name} is {value}")

    def await_subscription(self, subscriber: zmq.Socket, key: str) -> None:
        def has_event() -> bool:
            self.put(key)
            return bool(subscriber.poll(50))

        eventually(has_event, "an event arrives")

    def test_stalled_watches_do_not_cut_a_healthy_one(self) -> None:
        keys = [f"{self.tag}greedy{number:02}" for number in range(24)]  # watches of one key would share its bytes
        for key in keys:
            self.assertEqual(next(self.greedy.watch(f"prefix={key}", stalls=True)), "open")
        healthy = self.modest.watch(f"prefix={self.tag}modest", stalls=True)
        self.assertEqual(next(healthy), "open")
        for key in keys:
            self.put(key, LARGE[:200_000])
        for _ in range(2):
            self.put(f"{self.tag}modest", LARGE)
        self.put(f"{self.tag}modest")
        self.assertEqual([next(healthy, None) for _ in range(3)], ["put"] * 3)
        self.assertLess(self.nodes.metric("a", "distrikv_http_streams"), 25)

    def test_initial_records_do_not_wait_for_the_dead_shard_of_others(self) -> None:
        self.nodes.kill("b")
        waiting = [self.greedy.watch("initial=true") for _ in range(30)]
        self.assertIn("synced", self.greedy.watch(f"prefix={self.tag}&initial=true"))
        self.nodes.start("b")
        for events in waiting:
            self.assertIn("synced", events)

    def test_a_team_that_has_every_slot_gives_way(self) -> None:
        watches = [self.greedy.watch("prefix=quiet") for _ in range(MAX_WATCHES)]
        for _ in range(MAX_WATCHES_AND_WAITS - MAX_WATCHES - 1):
            self.greedy.send("GET", "/v1/kv/job?wait=1h")
        self.await_metric("http_waiting_requests", MAX_WATCHES_AND_WAITS - MAX_WATCHES - 1)
        newest = self.greedy.send("GET", "/v1/kv?prefix=jobs&wait=1h", None, {"If-None-Match": '"0-0"'})
        self.await_metric("http_waiting_requests", MAX_WATCHES_AND_WAITS - MAX_WATCHES)
        self.assertEqual(self.greedy.ask("GET", "/v1/kv/job?wait=1h").status, 429)
        self.assertEqual(self.modest.ask("PUT", "/v1/kv/lock?wait=1h", b"me", IF_MISSING).status, 201)
        self.assertEqual(response_of(newest).status, 429)
        self.assertEqual(next(self.modest.watch("prefix=quiet")), "open")
        self.assertIn("error", watches[-1])

    def test_the_waits_of_a_lone_team_do_not_refuse_its_watch(self) -> None:
        for _ in range(MAX_WATCHES_AND_WAITS):
            self.greedy.send("GET", "/v1/kv/job?wait=1h")
        self.await_metric("http_waiting_requests", MAX_WATCHES_AND_WAITS)
        self.assertEqual(next(self.greedy.watch("prefix=quiet")), "open")

    def test_puts_that_exceed_the_memory_for_waits_still_wait(self) -> None:
        self.put(f"{self.tag}lock")
        puts = [self.greedy.send("PUT", f"/v1/kv/{self.tag}lock?wait=2s", LARGE[:60_000], IF_MISSING) for _ in range(100)]
        self.assertEqual({response_of(put).status for put in puts}, {412})

    def test_every_client_resumes_a_watch_that_has_given_way(self) -> None:
        clients = 5  # Python, asyncio, the CLI, and both entry points of TypeScript
        own = [self.watch(self.nodes) for _ in range(MAX_WATCHES - clients)]  # from the address of the clients
        for events in own:
            next(events)
        with followers(self.nodes) as watches:
            for _ in range(clients):
                self.modest.watch("prefix=quiet")
            eventually(lambda: all(watch.kinds().count("open") > 1 for watch in watches), "each client has reconnected")
            self.put(f"{PREFIX}key")
            for watch in watches:
                watch.await_key(f"{PREFIX}key")

    def test_a_stalled_subscriber_costs_another_no_event(self) -> None:
        healthy = self.modest.subscribe(f"k{self.tag}modest")
        self.await_subscription(healthy, f"{self.tag}modest")
        self.await_subscription(self.greedy.subscribe(f"k{self.tag}greedy", stalls=True), f"{self.tag}greedy")
        for _ in range(16):
            self.put(f"{self.tag}greedy", LARGE)
        self.put(f"{self.tag}modest", LARGE)
        eventually(lambda: LARGE in healthy.recv_multipart()[1], "the large event arrives")

    def test_a_team_that_has_every_subscription_gives_way(self) -> None:
        topics = [f"k{number}".ljust(200, ".") for number in range(1_300)]
        greedy = self.greedy.subscribe(*topics[:1_200])
        self.await_subscription(greedy, topics[1_199][1:])
        modest = self.modest.subscribe()
        with greedy.get_monitor_socket(zmq.EVENT_DISCONNECTED) as ends, modest.get_monitor_socket(zmq.EVENT_DISCONNECTED) as own_ends:
            for topic in topics[1_200:]:
                modest.subscribe(topic)
            self.assertTrue(ends.poll(PATIENCE_S * 1000))
            self.await_subscription(modest, topics[-1][1:])
            self.assertFalse(own_ends.poll(0))
