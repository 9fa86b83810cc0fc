"""A queue whose backlog is further above its quota than the quota's reserve reaches."""

from queue_fault_test import ONE_NODE, QUEUE, THREE_COPIES, QueueFaultTest

JOB = "j" * (1 << 20)
JOBS = 70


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
