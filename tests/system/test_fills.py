"""Every new copy fills in the same way: it leaves its node ready, obeys the commands, and reports the time left."""

import re
import subprocess

from nodes import PATIENCE_S
from redundancy import in_sync
from test_healing import HealingTest

# At the lowest limit, 1 MiB/s, this takes far longer than a test needs to look at the fill.
BULK = {f"bulk/{number:04}": f"{number:04}" * 12_500 for number in range(800)}
SHORT_LOG = ["--memtable=1MiB", "--log-segment=1MiB", "--log-retain=0"]
TIME_LEFT = r"\d+ of about \d+ {}, about \d+ (s|min) left, limited to 1 MiB/s"


class FillsTest(HealingTest):
    options = []

    def cluster(self, *arguments, **options):
        cluster = super().cluster(*arguments, **options)
        cluster.options += self.options
        return cluster

    def start_with_bulk(self, shards, keepers, after=""):
        self.start(shards, keepers)
        self.store(self.nodes, BULK)
        self.await_text("All is well")
        self.order("rebalance --limit 1")
        if after:
            self.order(f"heal after {after}")

    def in_background(self, line):
        """Returns the process, and a function that reads its output so far."""
        path = self.nodes.folder / f"{line}.out"
        with open(path, "wb") as output:
            process = subprocess.Popen(self.nodes.command(*line.split(), "--timeout=60"), stdout=output, stderr=output)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process, lambda: path.read_text(encoding="utf-8")

    def copy_on(self, node):
        return next(iter(self.nodes.http(node, "GET", "/v1/status").json().get("members", [])), {})

    def progress_on(self, node):
        copy = self.copy_on(node)
        return copy.get("copied_records") or copy.get("head", 0)

    def is_ready(self, node):
        return self.nodes.http(node, "GET", "/readyz").status == 200

    def await_time_left(self, read, unit):
        self.until(lambda: re.search(TIME_LEFT.format(unit), " ".join(read().split())), "the time left is shown")

    def expect_standstill(self, node):
        """The healer counts in real time, so the wait must outlast its delay of a second."""
        def stands_still():
            seen.append(self.progress_on(node))
            return seen[-12:] == seen[-1:] * 12

        seen = []
        self.until(stands_still, "the fill stands still")
        self.assertTrue(any(node in shard["replicas"] and node not in shard["in_sync"] for shard in self.shards()))


class Readiness(FillsTest):
    def test_the_survivors_stay_ready_while_a_dead_node_is_removed(self):
        self.start_with_bulk({"s1": "abc", "s2": "bcd"}, "abd")
        self.nodes.kill("c")
        self.until(lambda: all("c" not in in_sync(shard) for shard in self.shards()), "c is dropped")
        self.until(lambda: all(self.is_ready(node) for node in "abd"), "the survivors serve")
        removal, output = self.in_background("node remove c")
        self.await_time_left(output, "events")
        self.assertEqual([in_sync(shard) for shard in self.shards()], [set("ab"), set("bd")])
        self.assertEqual([self.is_ready(node) for node in "abd"], [True] * 3)
        self.order("rebalance --resume")
        self.assertEqual(removal.wait(PATIENCE_S), 0, output())
        self.await_whole()

    def test_a_wiped_node_is_ready_only_with_its_copy_and_ignores_the_pause(self):
        self.start({"s1": "ab"}, "acd")
        self.order("shard add-copy s1 c --wait")
        self.order("shard add-copy s1 d --wait")
        self.order("rebalance --pause")
        self.nodes.kill("b")
        self.until(lambda: "b" not in in_sync(self.shards()[0]), "b is dropped")
        self.nodes.wipe("b")
        self.nodes.start("b")
        self.nodes.wait_ready("b")
        self.assertIn("b", in_sync(self.shards()[0]))


class MoveFromTheLog(FillsTest):
    unit = "events"

    def test_limit_pause_and_stop_act_on_a_move(self):
        self.start_with_bulk({"s1": "ab", "s2": "ba"}, "abc", after="1s")
        move, output = self.in_background("rebalance --copies")
        self.await_time_left(output, self.unit)
        self.await_time_left(lambda: self.nodes.cli("status").stdout, self.unit)
        self.assertTrue(self.is_ready("c"))

        self.assertEqual(self.nodes.cli("rebalance", "--pause", "--timeout=60").stderr, "")
        self.await_text("moves are paused", "heal")
        self.expect_standstill("c")
        self.store(self.nodes, {f"key/{number}": "written meanwhile" for number in range(10)})

        self.order("rebalance --stop")
        self.assertEqual(self.placement(), self.first)
        self.assertEqual(move.wait(PATIENCE_S), 2, output())
        self.assertIn("a move was cancelled", output())

        self.order("rebalance --resume")
        self.order("rebalance --copies")
        self.assertIn("c", set.union(*self.placement().values()))
        self.order("verify")


class MoveBySnapshot(MoveFromTheLog):
    options, unit = SHORT_LOG, "records"


class StandIn(FillsTest):
    options = SHORT_LOG

    def test_heal_pause_holds_a_fill_and_heal_off_cancels_it(self):
        self.start_with_bulk({"s1": "abc"}, "abd", after="1s")
        self.nodes.kill("c")
        self.await_time_left(lambda: self.nodes.cli("heal", "--timeout=2").stdout, "records")
        stopped = self.nodes.cli("rebalance", "--stop", "--timeout=60")
        self.assertEqual((stopped.returncode, "distrikv heal off" in stopped.stderr), (0, True), stopped.stderr)

        self.order("heal pause 1h")
        self.expect_standstill("d")
        held_at = self.progress_on("d")
        self.order("heal pause 0")
        self.until(lambda: self.progress_on("d") > held_at, "the fill goes on")

        self.order("heal off")
        self.assertEqual(self.placement(), self.first)


class NoEffect(FillsTest):
    def test_a_command_without_effect_says_so_and_succeeds(self):
        self.start({"s1": "ab"}, "abc")
        self.assertEqual(self.nodes.cli("heal", "off", "--timeout=60").stderr, "")
        for line in ("heal off", "rebalance --stop", "rebalance --resume", "rebalance", "rebalance --copies", "node undrain a",
                     "shard add-copy s1 b"):
            done = self.nodes.cli(*line.split(), "--timeout=60")
            self.assertRegex(self.succeeds(done), r"^done, in topology version \d+\n$")
            self.assertIn("nothing was changed", done.stderr, line)
        paused = self.nodes.cli("rebalance", "--pause", "--timeout=60")
        self.assertEqual((paused.returncode, "applies to later moves" in paused.stderr), (0, True), paused.stderr)
