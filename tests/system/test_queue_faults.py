"""Job queues when workers, replies and nodes are lost, and while the cluster changes."""

import concurrent.futures
import http.client

from nodes import PROGRAMS, eventually
from queue_fault_test import BASE, ONE_NODE, QUEUE, THREE_COPIES, QueueFaultTest
from system_test import RELEASES


class LostWorkers(QueueFaultTest):
    def setUp(self) -> None:
        self.nodes = self.cluster(**ONE_NODE)

    def test_the_job_of_a_lost_worker_returns_ahead_of_the_backlog(self) -> None:
        for number in range(50):
            self.add(str(number))
        lost = self.take("0")
        self.expect(204, self.finish(self.take("1")))
        self.expect(204, self.use(lost, "hold=100ms"))
        eventually(lambda: self.counts() == {"ready": 49}, "the hold ends")
        receipt = self.take("0", 2)
        self.expect(412, self.finish(lost))
        self.expect(204, self.finish(receipt))
        self.assertEqual(self.drain(), [str(number) for number in range(2, 50)])
        self.assertEqual(self.keys(), [])

    def test_a_waiting_worker_gets_a_job_when_it_is_due_and_when_its_hold_ends(self) -> None:
        self.add("tomorrow", "delay=1d")
        waiting = self.waiting_take("a")
        self.add("soon", "delay=1s")
        lost = self.expect_job(waiting.result(), "soon")
        waiting = self.waiting_take("a")
        self.expect(204, self.use(lost, "hold=500ms"))
        self.expect_job(waiting.result(), "soon", 2)
        self.assertEqual(self.counts(), {"held": 1, "delayed": 1})

    def test_a_due_job_starts_before_those_that_were_added_later(self) -> None:
        self.add("before")
        self.add("delayed", "delay=200ms")
        eventually(lambda: self.counts() == {"ready": 2}, "the job is due")
        backlog = [f"after {number}" for number in range(20)]
        for job in backlog:
            self.add(job)
        self.assertEqual(self.drain(), ["before", "delayed", *backlog])

    def test_a_take_whose_reply_is_lost_uses_a_try(self) -> None:
        self.add("job")
        connection = self.send_take("a", "hold=500ms")
        connection.sock.recv(1)
        connection.close()
        self.expect(204, self.finish(self.take("job", 2)))

    def test_a_take_whose_worker_has_closed_finishes_its_jobs_and_takes_none(self) -> None:
        self.add("done")
        self.add("next")
        receipt = self.take("done")
        self.nodes.freeze("a")
        connection = http.client.HTTPConnection(self.nodes.hosts["a"], 8080)
        connection.request("POST", f"/v1/take/{QUEUE}?count=1&hold=1h", receipt.encode())
        connection.close()
        self.nodes.thaw("a")
        eventually(lambda: self.counts() == {"ready": 1}, "the job is finished")
        self.take("next")

    def test_a_job_that_ends_every_worker_is_set_aside(self) -> None:
        job_id = self.add("poison")
        for try_number in 1, 2:
            lost = self.take("poison", try_number, "hold=100ms&tries=2")
        eventually(lambda: self.counts() == {"ready": 1}, "the hold ends")
        self.add("sound")
        self.take("sound", 1, "hold=1h&tries=2")
        self.assertEqual([(one["id"], one["value"]) for one in self.ask("GET", f"/v1/dead/{QUEUE}").json()["items"]], [(job_id, "poison")])
        self.expect(412, self.finish(lost))
        self.assertEqual(self.counts(), {"held": 1, "dead": 1})

    def test_only_the_newest_worker_commits_its_writes(self) -> None:
        self.add("job")
        late, newest = self.take("job", 1, "hold=100ms"), self.take("job", 2)
        statuses = [self.transact({"op": "finish_job", "receipt": receipt}, {"op": "increment", "key": "shop/sent"}).status
                    for receipt in (late, newest, newest, late)]
        self.assertEqual((statuses, self.ask("GET", "/v1/kv/shop/sent").body), ([412, 200, 412, 412], b"1"))


class LostNodes(QueueFaultTest):
    def test_a_lone_worker_gets_the_jobs_of_one_node_in_order(self) -> None:
        self.nodes = self.cluster(THREE_COPIES)
        jobs = [str(number) for number in range(90)]
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            added = pool.submit(lambda: [self.add(job, via="b") for job in jobs])
            for job in jobs:
                self.expect(204, self.finish(self.take(job, via="abc"[int(job) // 5 % 3])))
            added.result()

    def test_receipts_and_holds_outlast_the_node_that_gave_them(self) -> None:
        self.nodes = self.cluster({"s1": ["a"]})
        self.add("kept")
        self.add("lost")
        kept, _ = self.take("kept", via="c"), self.take("lost", 1, "hold=1s", via="c")
        self.nodes.kill("c")
        self.take("lost", 2, via="b")
        self.expect(204, self.finish(kept, via="b"))
        self.assertEqual(self.counts(), {"held": 1})

    def test_a_take_does_not_outwait_its_client_for_a_claim(self) -> None:
        """The shard serves scans, and the node repeats the refused claim for longer than a client waits."""
        self.nodes = self.cluster({"s1": ["a", "b"]})
        self.command("min-in-sync", "2")
        self.add("job", key="job")
        self.nodes.kill("b")
        eventually(lambda: b"min_in_sync" in self.nodes.http("a", "PUT", "/v1/kv/key", b"").body, "writes are refused")
        self.assertIn(b"refuses writes", self.expect(503, self.nodes.http("c", "POST", f"/v1/take/{QUEUE}")).body)
        self.nodes.start("b")
        self.take("job", via="c")

    def check_takers_wait_and_holds_stay(self, change) -> None:
        self.add("held")
        self.add("expires")
        self.add("tomorrow", "delay=1d")
        held, expires = self.take("held"), self.take("expires")
        waiting = [self.waiting_take(node) for node in "bc"]
        change()
        eventually(lambda: self.use(expires, "hold=100ms").status in (204, 412), "the hold is shortened")
        self.add("new", key="new")
        self.assertEqual({(one.result().status, one.result().body, one.result().headers["X-Try"]) for one in waiting},
                         {(200, b"expires", "2"), (200, b"new", "1")})
        self.expect(204, self.try_take())
        self.expect(204, self.finish(held))
        self.assertEqual(self.counts(), {"held": 2, "delayed": 1})

    def test_takers_wait_and_holds_stay_through_a_failover(self) -> None:
        self.nodes = self.cluster(THREE_COPIES)
        self.check_takers_wait_and_holds_stay(lambda: self.assertEqual(self.nodes.kill_primary("s1"), "a"))

    def test_takers_wait_and_holds_stay_when_the_primary_freezes(self) -> None:
        def freeze() -> None:
            self.nodes.wait_for_successors(*"abc")
            self.nodes.freeze("a")
            eventually(lambda: self.ask("GET", "/v1/topology").json()["shards"][0]["primary"] != "a", "a replica takes over")
        self.nodes = self.cluster(THREE_COPIES)
        self.check_takers_wait_and_holds_stay(freeze)

    def test_takers_wait_and_holds_stay_through_a_migration(self) -> None:
        def migrate() -> None:
            self.command("shard", "add", "s2", "b", "c", "--fewer-copies")
            self.command("shard", "remove", "s1")
        self.nodes = self.cluster({"s1": ["a", "b"]})
        self.check_takers_wait_and_holds_stay(migrate)

    def test_a_resent_add_makes_one_job_at_any_node_and_after_its_finish(self) -> None:
        def add_all(via: str) -> list[str]:
            batch = eventually(lambda: (reply := self.transact({"op": "increment", "key": "shop/orders"}, {"op": "add_job", "queue": QUEUE, "value": "two"},
                                                               key="2", via=via)).status != 504 and reply, "the outcome is known")
            return [self.expect(200, batch).json()["results"][1]["id"], self.add("one", key="1", via=via), self.add("three", "delay=1d", "3", via)]
        self.nodes = self.cluster(THREE_COPIES)
        ids = add_all("a")
        self.assertEqual(add_all("b"), ids)
        self.assertCountEqual(self.drain(), ["one", "two"])
        self.nodes.kill_primary("s1")
        self.assertEqual(add_all("c"), ids)
        self.assertEqual((self.counts(), self.ask("GET", "/v1/kv/shop/orders").body), ({"delayed": 1}, b"1"))

    def test_a_queue_works_during_a_rolling_upgrade(self) -> None:
        def upgrade(node: str) -> None:
            self.nodes.stop(node)
            self.nodes.start(node)
            self.nodes.wait_healthy()
        self.nodes = self.cluster(THREE_COPIES, start=False)
        self.nodes.programs = self.release(RELEASES[-1])
        self.nodes.start(*"abc")
        self.nodes.programs = PROGRAMS
        self.nodes.wait_healthy()
        upgrade("c")
        self.assertEqual(self.nodes.primary("s1"), "a")

        waiting = self.waiting_take("c")
        self.add("job", key="job", via="c")
        self.expect(204, self.use(self.expect_job(waiting.result(), "job"), "delay=100ms", via="c"))
        receipt, waiting = self.take("job", 2, via="c"), self.waiting_take("c")
        upgrade("a")
        upgrade("b")
        self.expect(200, self.transact({"op": "finish_job", "receipt": receipt}, {"op": "add_job", "queue": QUEUE, "value": "next"}, via="a"))
        self.expect(204, self.finish(self.expect_job(waiting.result(), "next"), via="b"))
        self.assertEqual([key for key in self.keys() if not key.startswith(f"{BASE}ids/")], [])
