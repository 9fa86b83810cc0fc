"""Two shards outgrow their nodes, and then two larger spare nodes. Healing keeps two current copies of each."""

import time

import distrikv
from nodes import PATIENCE_S, eventually
from redundancy import in_sync
from test_full_disk import MIB, VALUE, SmallDiskTest
from test_healing import HealingTest

VALUE_BYTES = MIB // 8
STALE_FACTS_S = 4  # kFactLifetime and kHealInterval of the steward
TWO_COPIES = {"s1": "ab", "s2": "ba"}
THREE_COPIES = {"s1": "abc", "s2": "bca"}


class OutgrownDisksTest(HealingTest, SmallDiskTest):
    def outgrow(self, shards):
        self.nodes = self.cluster(shards, "abc", start=False)
        for node in "abc":
            self.mount(self.nodes.data(node).parent, "tmpfs", 40 * MIB)
        self.nodes.start(*"abc")
        self.await_text("All is well")
        if "c" not in shards["s1"]:
            self.order("node drain c")
        for node in "de":
            self.mount(self.nodes.data(node).parent, "tmpfs", 72 * MIB)
            self.nodes.join(node, "a")
            self.nodes.wait_ready(node)
        self.order("heal after 2s")
        self.grow_evenly(42 * MIB)

        def is_outgrown():
            return self.puts() == {507} and all(in_sync(shard) == set("de") for shard in self.shards())

        eventually(is_outgrown, "only the spare nodes are in sync, and they are full", 4 * PATIENCE_S)
        self.await_text("no other node can take the stand-in", "heal")

    def grow_evenly(self, size):
        """Repeats a refused put. Otherwise one shard could fill the spare disks before the other has left its full ones."""
        for number in range(size // VALUE_BYTES):
            key = f"even{number}"
            eventually(lambda key=key: self.nodes.http("a", "PUT", f"/v1/kv/{key}", VALUE[:VALUE_BYTES]).status in (201, 204), f"{key} is stored")
            self.sizes[key] = VALUE_BYTES

    def puts(self):
        return {self.put(self.nodes, VALUE_BYTES, timeout_s=5) for _ in range(16)}

    def check_deletes(self):
        self.until(lambda: all(len(in_sync(shard)) >= 2 for shard in self.shards()), "each shard has two current copies")
        for key in list(self.sizes)[:8]:
            eventually(lambda key=key: self.nodes.http("a", "DELETE", f"/v1/kv/{key}").status in (204, 404), f"{key} is deleted")
            del self.sizes[key]

    def check_values(self, without):
        seeds = [self.nodes.rpc(node) for node in self.nodes.running()]
        with distrikv.Client(seeds, timeout=PATIENCE_S) as client:
            lost = [key for key, size in self.sizes.items() if client.get(key) != VALUE[:size]]
        self.assertEqual(lost, [], f"acknowledged writes are lost without {without}")


class AFurtherSpare(OutgrownDisksTest):
    def check(self, shards):
        self.outgrow(shards)
        self.check_deletes()
        self.nodes.join("f", "a")
        self.until(lambda: self.puts() == {201}, "puts resume")
        self.nodes.kill("f")
        self.check_values(without="f")

    def test_it_lets_puts_resume_with_three_copies(self):
        self.check(THREE_COPIES)

    def test_it_lets_puts_resume_with_two_copies(self):
        self.check(TWO_COPIES)


class LostNode(OutgrownDisksTest):
    def await_healings_verdict(self):
        """Healing reports the same for a disk that is only filling up, so this first lets its earlier measurements expire."""
        def kept():
            tasks = self.report("heal")["tasks"]
            return {(task["shard"], task["target"]) for task in tasks if task["state"] == "covered"}

        time.sleep(STALE_FACTS_S)
        self.until(lambda: kept() == {(shard, node) for shard in ("s1", "s2") for node in "de"}, "healing keeps the stand-ins on the full disks")

    def check(self, shards):
        self.outgrow(shards)
        self.await_healings_verdict()
        for node in "deabc":
            self.check_deletes()
            self.nodes.kill(node)
            self.check_values(without=node)
            self.nodes.start(node)
        self.check_deletes()

    def test_no_write_is_lost_with_three_copies(self):
        self.check(THREE_COPIES)

    def test_no_write_is_lost_with_two_copies(self):
        self.check(TWO_COPIES)
