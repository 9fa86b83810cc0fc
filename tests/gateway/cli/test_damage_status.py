"""What `distrikv status` and `promote` say about damage, among scripted nodes."""

import json
import time

from scripted_cluster import NAMES, WEEK_MS, ScriptedTest

DAMAGE = "page 7 is damaged"
SALVAGE = "stop the shard's nodes, and on alpha run: distrikv salvage DATA_DIR --shard city --force"


class DamageStatusTest(ScriptedTest):
    def status(self, code, *words, without=()):
        finished = self.distrikv("status", timeout="1" if self.cluster.down else "5")
        self.expect(finished, code, *words)
        for word in without:
            self.assertNotIn(word, finished.stdout.decode())

    def test_damage_with_a_sound_copy_needs_no_command_but_is_not_well(self):
        self.cluster.in_sync = ["beta", "gamma"]
        self.cluster.damage = {"beta": DAMAGE}
        self.status(0, f"beta, replica of shard city: damaged: {DAMAGE}", without=("All is well", "run: "))
        self.cluster.said = {"beta": (False, "damaged", f"{DAMAGE}; it will be rebuilt")}
        self.status(0, "it will be rebuilt", without=("All is well", "run: "))
        shown = json.loads(self.distrikv("status", "--json").stdout)
        self.assertEqual([node["status"]["members"][0].get("damage") for node in shown["nodes"]], [None, DAMAGE, None])

    def test_without_a_sound_copy_the_primary_is_salvaged(self):
        self.cluster.damage = dict.fromkeys(NAMES, DAMAGE)
        self.status(1, "no copy is sound", SALVAGE, without=("promote",))
        self.cluster.leaderless = True
        self.cluster.said = dict.fromkeys(NAMES, (False, "damaged", DAMAGE))
        self.status(3, "unavailable until it has a sound copy", SALVAGE, without=("promote", "takes over"))

    def test_an_empty_copy_is_no_alternative_to_a_salvage(self):
        self.cluster.damage = {"alpha": DAMAGE, "beta": DAMAGE}
        self.cluster.durable["gamma"] = 0
        self.status(1, "no copy is sound", without=("promote",))

    def test_a_sound_copy_that_is_behind_leaves_a_choice(self):
        self.cluster.damage = {"alpha": DAMAGE, "beta": DAMAGE}
        self.status(1, SALVAGE, "lose the writes that it lacks, stop alpha and run: distrikv promote city --to gamma --force")
        self.cluster.said = {"gamma": (False, "copying", "")}  # it waits for a snapshot that the primary refuses
        self.status(1, "distrikv promote city --to gamma --force", without=("no copy is sound",))

    def test_a_node_that_may_hold_the_last_sound_copy_is_neither_removed_nor_emptied(self):
        self.cluster.damage = {"alpha": DAMAGE}
        self.cluster.down = {"beta"}
        self.status(1, "Start beta with the existing data", without=("node remove", "empty data folder", "promote"))

    def test_no_promotion_prefers_a_damaged_copy(self):
        self.cluster.damage = {"beta": DAMAGE}
        self.cluster.down = {"alpha"}
        self.status(3, "Start alpha with the existing data", without=("--to beta", "takes over"))
        self.cluster.down, self.cluster.isolated = {"alpha", "gamma"}, {"beta"}
        self.status(3, "Start alpha and gamma", without=("promote",))
        self.cluster.lead("beta")
        self.status(1, "Start alpha and gamma", without=("promote",))

    def test_a_full_primary_is_not_told_to_fail_over_to_a_damaged_replica(self):
        self.cluster.said = {"alpha": (False, "read_only", "the disk is full")}
        self.cluster.damage = {"beta": DAMAGE}
        self.status(3, "Free disk space or delete keys", without=("failover",))

    def test_promote_warns_of_a_damaged_copy_and_does_not_recommend_one(self):
        self.cluster.down, self.cluster.damage = {"alpha"}, {"beta": DAMAGE}
        self.expect(self.distrikv("promote", "city", "--to", "beta", "--force", timeout="3"), 2, "It is DAMAGED")
        refused = self.distrikv("promote", "city", "--to", "gamma", "--force", timeout="3")
        self.expect(refused, 2, "and is damaged")
        self.assertNotIn(b"promoting beta", refused.stdout + refused.stderr)

    def test_a_failing_disk_is_a_problem(self):
        self.cluster.in_sync, self.cluster.failing = ["beta", "gamma"], {"gamma"}
        self.status(0, "the disk of gamma is failing", "3 times in the last week", without=("All is well",))

    def test_the_last_scrub_is_shown_and_an_overdue_one_is_a_warning(self):
        self.cluster.in_sync = ["beta", "gamma"]
        now_ms = int(time.time() * 1000) - 60_000
        self.cluster.scrubbed_ms = {"alpha": now_ms - 2 * WEEK_MS, "beta": now_ms - 3 * WEEK_MS}
        self.status(0, "14 d ago", "Warning: the scrub of shard city on beta is overdue: the last one ended 21 d ago",
                    "All is well", without=("on alpha is overdue", "on gamma is overdue"))
