"""A large write commits although the replicas that it needs are behind slow links."""

import random

import distrikv
from nodes import PATIENCE_S, Cluster, Response, eventually
from slow_link import NODE_PORTS, SlowLink
from system_test import SystemTest

VALUE = random.Random(1).randbytes(2_000_000)


class SlowReplicaLink(SystemTest):
    def start(self, *copies: str) -> Cluster:
        """Writes need two of the copies. All nodes share one link of 5 Mbit/s."""
        link = self.enterContext(SlowLink())
        cluster: Cluster = self.cluster({"s1": copies}, start=False)
        link.start_nodes(cluster, ports=NODE_PORTS)
        self.succeeds(cluster.cli("min-in-sync", "2"))
        cluster.wait_for_successors(*copies)
        self.client = self.enterContext(distrikv.Client(list(map(cluster.rpc, copies)), PATIENCE_S, exactly_once=False))
        link.mbit_per_s = 5
        return cluster

    def put_until_acknowledged(self) -> list[str]:
        """Returns the errors. The write is not idempotent, so the last attempt itself has reached a replica."""
        errors: list[str] = []

        def is_acknowledged() -> bool:
            try:
                self.client.put("large", VALUE)
            except distrikv.UnknownOutcome as error:
                errors.append(str(error))
                return False
            return True

        eventually(is_acknowledged, "the large write is acknowledged")
        return errors

    def test_a_primary_that_gives_way_names_the_link_and_the_next_one_waits(self) -> None:
        cluster = self.start("a", "b", "c")
        failovers = [error for error in self.put_until_acknowledged() if "primary now" in error]
        if failovers:  # a primary does not give way to replicas whose disks are busy
            self.assertIn("links to the replicas", " ".join(failovers))
        cluster.kill_primary("s1")
        self.assertTrue(self.client.get("large") == VALUE)

    def test_a_primary_waits_for_its_only_replica(self) -> None:
        cluster = self.start("a", "b")
        self.put_until_acknowledged()
        self.assertRegex(cluster.log("a") + cluster.log("b"), "the link to replica [ab] is slow")

    def expect_timeout_to_name_the_link(self, node: str) -> None:
        cluster = self.start("a", "b")
        value = VALUE * 2  # more than the link carries before the timeout
        answers: list[Response] = []

        def is_acknowledged() -> bool:
            answers.append(cluster.http(node, "PUT", "/v1/kv/large?forward=true", value, {"Idempotency-Key": "large"}))
            return answers[-1].status < 300

        eventually(is_acknowledged, "a retry is acknowledged")
        self.assertRegex(b" ".join(answer.body for answer in answers if answer.status == 504), b"link to node [ab] is slow")
        self.assertTrue(self.client.get("large") == value)

    def test_an_http_timeout_names_the_link(self) -> None:
        self.expect_timeout_to_name_the_link("a")

    def test_the_timeout_of_a_forwarded_write_names_the_link(self) -> None:
        self.expect_timeout_to_name_the_link("b")
