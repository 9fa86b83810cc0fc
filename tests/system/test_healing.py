"""Real nodes rebuild a missing copy without an operator, and `status`, `heal` and the metrics say how far they are."""

import json
import subprocess

from nodes import eventually
from redundancy import in_sync, is_whole, newest_topology, placement, ring_of
from test_full_disk import MIB, VALUE, SmallDiskTest
from test_removed_copies import CopiesTest, records_in

RECORDS = {f"key/{number}": f"value {number}" for number in range(100)}
LOOK_S = 0.3


class HealingTest(CopiesTest):
    def start(self, shards, keepers, after=""):
        self.nodes = self.cluster(shards, keepers, start=False)  # a subclass may add options
        self.nodes.start(*self.nodes.first_nodes)
        self.nodes.wait_ready(*self.nodes.first_nodes)
        self.store(self.nodes, RECORDS)
        self.await_text("All is well")
        self.first = self.placement()
        if after:
            self.order(f"heal after {after}")

    def order(self, line):
        return self.succeeds(self.nodes.cli(*line.split(), "--timeout=60"))

    def report(self, command="status"):
        return json.loads(self.nodes.cli(command, "--json", "--timeout=2").stdout)

    def shards(self):
        return newest_topology(self.nodes)["shards"]

    def placement(self):
        return placement(newest_topology(self.nodes))

    def until(self, condition, what):
        try:
            return eventually(condition, what, interval_s=LOOK_S)
        except AssertionError as timeout:
            raise AssertionError(f"{timeout}\n{self.nodes.cli('status').stdout}") from None

    def await_text(self, text, command="status"):
        return self.until(lambda: text in (shown := self.nodes.cli(command, "--timeout=2").stdout) and shown, f"{command} says {text!r}")

    def await_whole(self):
        self.until(lambda: is_whole(self.nodes), "every shard has three copies")

    def await_problems(self, *nodes):
        """Each of these nodes is one problem, and there is no other."""
        def report():
            found = self.report()
            return [problem.split()[0] for problem in found.get("problems", ["?"])] == list(nodes) and found

        return self.until(report, f"the problems are {nodes}")

    def await_metric(self, name, total):
        self.until(lambda: sum(self.nodes.metric(node, name) for node in self.nodes.running()) == total, f"{name} is {total}")

    def restart_each(self):
        for node in self.nodes.first_nodes:
            self.assertEqual(self.nodes.stop(node), 0)
            self.nodes.start(node)
            self.nodes.wait_ready(node)
            self.await_text("All is well")

    def check_records(self):
        self.assertEqual(records_in(self.order("export")), RECORDS)
        self.store(self.nodes, RECORDS)


class Healing(HealingTest):
    def test_two_of_five_nodes_die_in_turn(self):
        self.start(ring_of("abcde", 3), "abcde", after="2s")
        for dead, spare in ("b", 1), ("bc", 0):  # in the end, each remaining keeper is needed
            self.nodes.kill(dead[-1])
            self.await_whole()
            report = self.await_problems(*dead)
            self.assertEqual([shard["can_lose"] for shard in report["shards"]], [{"writes": spare, "data": 2}] * 3)
            self.assertIn("stand-in", report["problems"][-1])
            self.await_metric("distrikv_tolerated_failures", 3 * spare)
            self.check_records()

    def test_a_node_that_returns_gets_its_shard_back_and_the_stand_in_goes(self):
        self.start({"s1": "abc"}, "bcd", after="2s")
        self.nodes.kill("a")
        self.await_whole()
        self.assertEqual(self.shards()[0]["stand_ins"], [{"node": "d", "for": "a"}])
        self.await_text("stand-in on d", "heal")
        self.nodes.start("a")
        self.until(lambda: self.placement() == self.first and self.shards()[0]["primary"] == "a", "all is as before")
        self.until(lambda: not self.copies_on(self.nodes, "d"), "the stand-in's files are deleted")
        self.await_text("All is well")
        self.check_records()

    def test_restarts_move_no_copy(self):
        self.start({"s1": "abc"}, "bcd", after="1m")
        self.restart_each()
        self.nodes.kill(*"abcd")
        self.nodes.start(*"abcd")
        self.await_text("All is well")
        self.assertEqual(self.placement(), self.first)  # a stand-in would stay for a minute
        self.assertEqual(newest_topology(self.nodes)["keepers"], list("bcd"))

    def test_status_says_why_a_shard_does_not_heal(self):
        self.start({"s1": "abc"}, "abc")
        self.nodes.kill("c")
        for line, reason in ("heal off", "healing is off"), ("heal after 1s", "already has a copy"), ("heal pause 1h", "healing is paused"):
            self.order(line)
            self.await_text(reason, "heal")
            report = self.await_problems("c")
            self.assertIn(reason, report["problems"][0])
            self.assertEqual(report["healing"]["blocked_shards"], ["s1"])
            self.await_metric("distrikv_healing_blocked", 1)
        self.nodes.join("d", "a")
        self.nodes.wait_ready("d")
        self.assertEqual(self.placement(), self.first)
        self.order("heal pause 0")
        self.await_whole()
        self.until(lambda: set(newest_topology(self.nodes)["keepers"]) == set("abd"), "d takes the keeper's seat")
        self.await_metric("distrikv_healing_blocked", 0)


class FullCopies(HealingTest, SmallDiskTest):
    def test_writes_resume_on_stand_ins_which_go_when_the_disk_is_enlarged(self) -> None:
        """Node b leads one shard, and is the replica of the other."""
        self.nodes = self.cluster({"s1": "ab", "s2": "ba"}, "abc", start=False)
        disk = self.nodes.data("b").parent
        self.mount(disk, "tmpfs", 32 * MIB)
        self.nodes.start(*"abc")
        self.await_text("All is well")
        self.order("heal off")
        eventually(lambda: [self.put(self.nodes, MIB // 8) for _ in range(8)] == [507] * 8, "the disk of b is full")
        self.until(lambda: self.put(self.nodes, MIB // 8) == 507 and self.report()["healing"]["blocked_shards"] == ["s1", "s2"],
                   "healing is held")
        self.order("heal after 1h")
        self.until(lambda: self.put(self.nodes, MIB // 8) == 507 and any(
            "Healing of shard s1 is due" in problem and "the disk of b is full" in problem for problem in self.report()["problems"]),
            "status says when writes will resume")
        self.assertEqual(self.placement(), {"s1": set("ab"), "s2": set("ab")})

        self.order("heal after 2s")
        self.until(lambda: self.put(self.nodes, MIB // 8) and all(in_sync(shard) == set("ac") for shard in self.shards()),
                   "the stand-ins have replaced b")
        for _ in range(40):
            eventually(lambda: self.put(self.nodes, MIB // 8) == 201, "a value is stored")
        self.await_text("Shards s1 and s2 have a stand-in on c", "heal")

        subprocess.run(["mount", "-n", "-o", f"remount,size={512 * MIB}", disk], check=True)
        self.until(lambda: self.placement() == {"s1": set("ab"), "s2": set("ab")}, "the stand-ins are gone")
        self.await_text("All is well")
        for key, size in self.sizes.items():
            eventually(lambda key=key, size=size: self.nodes.http("a", "GET", f"/v1/kv/{key}").body == VALUE[:size], f"{key} is read")


class Commands(HealingTest):
    def test_a_drained_node_leads_nothing_until_it_is_undrained(self):
        self.start(ring_of("abc", 3), "abc")
        self.order("node drain a")
        self.assertNotIn("a", [shard["primary"] for shard in self.shards()])
        self.assertIn("run: distrikv node undrain a", self.await_text("All is well"))
        self.order("rebalance")
        self.assertNotIn("a", [shard["primary"] for shard in self.shards()])
        self.order("node undrain a")
        self.await_text("All is well")
        self.order("rebalance")
        self.assertEqual({shard["primary"] for shard in self.shards()}, set("abc"))

    def test_a_failover_does_not_choose_a_drained_node(self):
        self.start({"s1": "ab"}, "abc")
        self.order("node drain b")
        self.until(lambda: "drained" in self.nodes.cli("failover", "s1", "--timeout=2").stderr, "the failover is refused")
        self.assertEqual(self.shards()[0]["primary"], "a")

    def test_a_failover_to_the_current_primary_keeps_it_there(self):
        self.start({"s1": "abc"}, "abc")
        self.nodes.stop("a")
        heir = self.until(lambda: (primary := self.shards()[0]["primary"]) != "a" and primary, "another node leads")
        self.until(lambda: self.nodes.http(heir, "POST", f"/v1/failover/s1?to={heir}").status == 200, "the failover succeeds")
        self.until(lambda: "home" not in self.shards()[0], "the primary is at home")
        self.nodes.start("a")
        self.await_text("All is well")
        self.check_records()
        self.assertEqual(self.shards()[0]["primary"], heir)

    def test_the_copies_of_a_dead_keeper_move_although_its_seat_cannot(self):
        self.start({"s1": "abc"}, "abcde", after="1h")
        self.nodes.kill("c")
        removal = self.nodes.cli("node", "remove", "c", "--timeout=60")
        self.assertEqual((removal.returncode, "keeper" in removal.stderr), (2, True), removal.stderr)
        self.assertNotIn("c", self.placement()["s1"])
        self.await_whole()
        self.assertIn("the removal of c cannot finish", self.await_problems("c")["problems"][0].lower())
        self.nodes.join("f", "a")
        self.nodes.wait_ready("f")
        self.order("node remove c --if-exists")  # the cluster may have finished it
        self.await_text("All is well")
        self.check_records()

    def test_rebalance_gives_an_empty_node_its_share_of_the_copies(self):
        self.start({"s1": "ab", "s2": "ba", "s3": "ab"}, "abc")
        self.assertRegex(self.order("rebalance --copies --dry-run"), "moves from . to c")
        self.assertEqual(self.placement(), self.first)
        self.order("rebalance --copies")
        self.assertEqual(sorted(node for nodes in self.placement().values() for node in nodes), list("aabbcc"))
        self.check_records()

    def test_a_replacement_restores_the_zone_of_a_node_that_was_healed(self):
        self.start({"s1": "abc"}, "abd")
        for node, zone in zip("abcd", "xyzx"):
            self.order(f"node zone {node} {zone}")
        self.order("heal after 2s")
        self.nodes.kill("c")
        self.await_whole()
        self.nodes.join("e", "a")
        self.nodes.wait_ready("e")
        self.order("node zone e z")
        self.order("node remove c")
        self.assertEqual(self.placement(), {"s1": set("abe")})
        self.check_records()

    def test_a_drained_keeper_gets_no_stand_in(self):
        self.start({"s1": "ab"}, "abc", after="1s")
        self.order("node drain c")
        self.nodes.kill("b")
        self.await_text("no node can take a copy: c is drained", "heal")
        self.assertEqual(self.placement(), self.first)

    def test_a_single_copy_is_named_and_add_copy_can_wait(self):
        self.start({"s1": "a"}, "abc")
        self.assertRegex(self.order("status"), "Warning: shard s1 has only one copy.* distrikv shard add-copy s1 b")
        self.order("shard add-copy s1 b --wait")
        self.assertEqual(in_sync(self.shards()[0]), set("ab"))
        self.assertNotIn("only one copy", self.order("status"))
        self.nodes.kill("c")
        added = self.nodes.cli("shard", "add-copy", "s1", "c", "--timeout=60")
        self.assertRegex(self.succeeds(added), r"^done, in topology version \d+\n$")
        self.assertIn("is filling", added.stderr)
        waited = self.nodes.cli("shard", "add-copy", "s1", "c", "--wait")
        self.assertEqual((waited.returncode, "c is unreachable" in waited.stderr), (3, True), waited.stderr)
