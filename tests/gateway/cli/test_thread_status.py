"""What `distrikv status` shows of the nodes' request threads."""

import json

from scripted_cluster import ScriptedTest


class ThreadStatus(ScriptedTest):
    def test_a_full_thread_is_advice_and_no_problem(self):
        self.cluster.in_sync = ["beta", "gamma"]
        self.cluster.thread_advice = {"alpha": "thread main is full. Raise --threads.", "beta": ""}  # gamma is an older release
        finished = self.distrikv("status")
        self.expect(finished, 0, "\nOn node alpha, thread main is full. Raise --threads.\n", "All is well")
        self.assertNotIn(b"On node beta", finished.stdout)

        report = json.loads(self.distrikv("status", "--json").stdout)
        self.assertEqual(report["problems"], [])
        self.assertEqual([[thread["name"] for thread in node.get("threads", [])] for node in report["nodes"]],
                         [["main", "requests-1"], ["main", "requests-1"], []])
        self.assertEqual(report["nodes"][0]["threads"][0],
                         {"name": "main", "cpu_ms": 900, "busy_ms": 950, "requests": 70, "queued_requests": 3, "shards": 1, "primaries": 1})
