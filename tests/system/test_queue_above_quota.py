"""A queue drains at a full quota, also where the quota's fixed reserve does not reach."""

import json

from nodes import Response
from queue_fault_test import ONE_NODE, QUEUE, THREE_COPIES, QueueFaultTest
from test_files import info

JOB = "j" * (1 << 20)
JOBS = 70
LIMIT = 4096


class AboveQuota(QueueFaultTest):
    def work_on_one_job(self) -> None:
        receipt = self.take(JOB)
        self.expect(204, self.use(receipt, "hold=2h"))
        self.expect(204, self.finish(receipt))
        self.expect(507, self.ask("POST", f"/v1/queues/{QUEUE}", b"job"))

    def test_it_drains_through_a_failover_and_a_restart(self) -> None:
        self.nodes = self.cluster(THREE_COPIES)
        for _ in range(JOBS):
            self.add(JOB)
        self.command("quota", "set", "shop/", "1MiB")
        self.work_on_one_job()

        self.nodes.kill_primary("s1")
        self.work_on_one_job()

        self.nodes.kill(*self.nodes.running())
        self.nodes.start(*self.nodes.first_nodes)
        self.nodes.wait_ready(*self.nodes.first_nodes)
        self.work_on_one_job()
        self.assertEqual(len(self.drain()), JOBS - 3)

    def test_long_errors_leave_the_reserve_to_takes(self) -> None:
        self.nodes = self.cluster(**ONE_NODE)
        error = "e" + "é" * 2000
        for job in "roomy", "full":
            self.add(job)
        for job, size in ("roomy", "1MiB"), ("full", "1KiB"):
            self.command("quota", "set", "shop/", size)
            self.expect(204, self.ask("POST", f"/v1/receipts/{self.take(job)}?dead=true", error.encode()))
        self.assertEqual([job["error"] for job in self.ask("GET", f"/v1/dead/{QUEUE}").json()["items"]], [error, error[:50]])


class UsedReserve(QueueFaultTest):
    """Saves under a lock use up the fixed reserve, as the tries of 147,000 jobs would. The jobs are nearly the smallest that exist."""

    def setUp(self) -> None:
        self.nodes = self.cluster(**ONE_NODE)
        self.command("quota", "set", "s/", f"{LIMIT}B")
        sizes = [16 << 20] * 3 + [(16 << 20) - 1000, 2000]
        for number in range(len(sizes)):
            self.expect(200, self.ask("LOCK", f"/v1/files/s/{number}", info("ada")))
        self.jobs = 0
        while self.ask("POST", "/v1/queues/s/q", b"").status == 201:
            self.jobs += 1
        self.assertGreater(self.jobs, 50)
        self.assertEqual([self.ask("PUT", f"/v1/files/s/{number}?ID=ada", bytes(size)).status for number, size in enumerate(sizes)], [201] * 4 + [507])

    def take_some(self) -> Response:
        return self.ask("POST", "/v1/take/s/q?count=256&hold=1h&wait=30s", headers={"X-Worker": "w" * 200})

    def take_all(self) -> list[str]:
        receipts: list[str] = []
        while len(receipts) < self.jobs:
            jobs = self.expect(200, self.take_some()).json()["jobs"]
            self.assertTrue(jobs)
            receipts += [job["receipt"] for job in jobs]
        return receipts

    def test_all_jobs_can_be_held_retried_set_aside_and_revived(self) -> None:
        for receipt in self.take_all():
            self.expect(204, self.use(receipt, "delay=0s"))
        for receipt in self.take_all():
            self.expect(204, self.ask("POST", f"/v1/receipts/{receipt}?dead=true", b"e" * 4096))
        for method in "PUT", "DELETE":
            self.expect(204, self.ask(method, "/v1/paused/s/q"))
        self.expect(507, self.ask("POST", "/v1/queues/s/q", b""))
        self.expect(507, self.ask("PUT", "/v1/kv/s/%7Bq%7D.queue/tries/own", b"1"))
        self.assertEqual(self.ask("POST", "/v1/dead/s/q").json(), {"revived": self.jobs})
        for receipt in self.take_all():
            self.expect(204, self.finish(receipt))
        self.assertEqual(self.ask("GET", "/v1/queues/s/").json(), {"queues": []})

    def test_holds_whose_jobs_were_renamed_by_hand_cannot_grow_without_a_limit(self) -> None:
        ready = "s/{q}.queue/ready/"
        for turn in range(20):
            if (reply := self.take_some()).status != 200:
                break
            keys = [item["key"] for item in self.ask("GET", "/v1/kv?limit=1000&prefix=s/%7Bq%7D.queue/ready/").json()["items"]]
            self.expect(200, self.transact(*({"op": "delete", "key": key} for key in keys),
                                           *({"op": "put", "key": f"{ready}{turn:016}-{number:024}", "value": ""} for number in range(len(keys)))))
        self.expect(507, reply)
        [quota] = json.loads(self.command("quota", "list", "--json"))["quotas"]
        self.assertLessEqual(quota["bytes"], 8 * LIMIT + (64 << 20))
