"""Slower cases of `distrikv recover`."""

import json
import subprocess

from confirmation import confirm_after
from nodes import eventually
from system_test import RELEASES
from test_recover import FIVE_NODES, RECORDS, THREE_COPIES, RecoverTest, wait_for_saved_topology


class RecoverVariants(RecoverTest):
    def test_a_killed_run_continues(self):
        cluster = self.filled(self.cluster(FIVE_NODES))
        cluster.kill("b", "c")
        for progress in "rebuilding the keepers", "promoted", "removing c":
            with subprocess.Popen(cluster.command("recover", "--lost", "b,c", "--yes"), stdout=subprocess.DEVNULL,
                                  stderr=subprocess.PIPE, text=True) as run:
                self.assertTrue(any(progress in line for line in run.stderr), progress)
                if progress.startswith("rebuilding"):
                    eventually(lambda: any("rebuilding without" in cluster.log(node) for node in "ade"), "the rebuild begins")
                run.kill()
        self.succeeds(cluster.cli("recover", "--lost", "b,c", "--yes"))
        self.assert_recovered(cluster, "ade")

    def test_forces_nothing_after_an_ordinary_failover(self):
        cluster = self.filled(self.cluster(THREE_COPIES))
        cluster.kill("c")
        result = json.loads(self.succeeds(cluster.cli("recover", "--lost", "c", "--yes", "--json")))
        self.assertEqual(({shard["action"] for shard in result["shards"]}, result["done"]), ({"keep"}, True))
        self.assertEqual([step["text"] for step in result["losses"]], ["Writes: none.", "Users and tokens: none.", "Settings: none."])
        self.assertFalse(any("forced" in cluster.log(node) for node in "abd"))
        self.assert_recovered(cluster, "abd")

    def test_survivors_that_have_restarted(self):
        cluster = self.filled(self.cluster(FIVE_NODES))
        cluster.kill(*"abcde")
        cluster.start(*"ade")
        self.succeeds(cluster.cli("recover", "--lost", "b,c", "--yes"))
        self.assert_recovered(cluster, "ade")

    def test_continues_with_the_copy_that_was_in_sync(self):
        """Healing has moved the copy and the seat of a. Then only a and b return from a crash."""
        cluster = self.cluster({"s1": ["a", "b"]})
        cluster.join("d", "a")
        cluster.wait_ready("d")
        cluster.wait_healthy()
        self.succeeds(cluster.cli("heal", "after", "1s"))
        cluster.kill("a")
        eventually(lambda: "a" not in (topology := self.topology(cluster, "b"))["keepers"] and topology["shards"][0]["in_sync"],
                   "healing has replaced a")
        self.succeeds(cluster.cli("set", "late", "write"))
        wait_for_saved_topology(cluster, "b")
        cluster.kill("b", "c", "d")
        cluster.start("a", "b")
        result = cluster.cli("recover", "--lost", "c,d", "--fewer-copies", "--yes")
        self.assertRegex(self.succeeds(result), r"s1 +b \(forced\) +none known")
        self.assertEqual(self.records(cluster), {"late": "write"})

    def test_a_shard_without_a_copy_is_left_to_the_operator(self):
        cluster = self.filled(self.cluster({"s1": ["d", "e"], "s2": ["d", "a"]}))
        cluster.kill("d", "e")
        result = json.loads(self.fails(cluster.cli("recover", "--lost", "d,e", "--yes", "--json"), 3, "s1 has no copy left").stdout)
        self.assertEqual([shard.get("obstacle") for shard in result["shards"]], ["no_copy", None])
        self.assertTrue(self.topology(cluster)["shards"][1]["in_sync"])
        for line in (line for step in result["next_steps"] for line in step["commands"]):
            self.succeeds(self.run_advice(cluster, line, "s1\n" if "promote" in line else "test\n"))
        cluster.wait_healthy()
        self.assertEqual([len(shard["replicas"]) for shard in self.topology(cluster)["shards"]], [1, 1])
        kept = self.records(cluster)
        self.assertTrue(0 < len(kept) < len(RECORDS) and kept.items() <= RECORDS.items(), kept)

    def test_a_stale_copy_is_shown_as_a_loss_and_a_returning_node_sets_its_writes_aside(self):
        cluster = self.filled(self.cluster({"s1": ["b", "c", "a"]}))
        cluster.kill("a")
        self.succeeds(cluster.cli("set", "late", "write", "--timeout", "30"))
        cluster.kill("b", "c")
        cluster.start("a")
        first = self.fails(cluster.cli("recover", "--lost", "b,c", "--yes"), 3, "Add 2 nodes")
        self.assertRegex(first.stdout, r"s1 +a \(forced\) +unknown")
        self.succeeds(cluster.cli("set", "key0", "newer"))
        cluster.start("b", "c")
        [file] = eventually(lambda: list(cluster.data("b").glob("set-aside/*.writes")), "b sets its writes aside")
        saved = subprocess.check_output([cluster.programs / "distrikv", "export-set-aside", file], text=True)
        self.assertIn('"late"', saved)
        eventually(lambda: len(self.topology(cluster)["shards"][0]["in_sync"]) == 2, "b and c are replicas of a")
        self.assertEqual(self.records(cluster), RECORDS | {"key0": "newer"})

    def test_a_revoked_token_that_works_again_is_warned_of_in_every_run(self):
        cluster = self.filled(self.cluster({"s1": ["b", "c", "a"]}, secure=True))
        login = cluster.folder / "former.json"
        self.succeeds(cluster.cli("user", "add", "former", "--read-all", "--out", str(login)))
        wait_for_saved_topology(cluster, "a")
        self.lose_all_but_a_stale_node(cluster, "user remove former")
        runs = [cluster.cli("recover", "--lost", "b,c", "--fewer-copies", "--yes", credentials=cluster.node_credentials("a")) for _ in range(2)]
        self.assertRegex(" ".join(self.succeeds(runs[0]).split()), "users and tokens.* distrikv user list")
        self.succeeds(cluster.cli("get", "key0", credentials=login))
        for run in runs:
            self.fails(run, 0, "Users and tokens: unknown")
            [line] = [line for line in run.stderr.splitlines() if "distrikv user list" in line]
            self.assertIn("former", self.succeeds(self.run_advice(cluster, line)))

    def test_a_token_with_too_few_rights_is_named_although_the_keepers_are_lost(self):
        cluster = self.cluster({"s1": ["b", "c", "a"]}, secure=True)
        for user, rights in ("reader", ["--read-all"]), ("watcher", ["--role", "monitor"]):
            self.succeeds(cluster.cli("user", "add", user, *rights, "--out", str(cluster.folder / user)))
        wait_for_saved_topology(cluster, "a")
        self.lose_all_but_a_stale_node(cluster)
        eventually(lambda: "recover --lost" in cluster.cli("status", credentials=cluster.node_credentials("a")).stdout, "a answers")
        for user in "reader", "watcher":
            run = cluster.cli("recover", "--lost", "b,c", "--yes", "--timeout", "5", credentials=cluster.folder / user)
            self.fails(run, 3, f"user {user}")

    def test_nodes_that_return_between_two_runs_stay_and_their_writes_are_restored(self):
        cluster = self.filled(self.cluster({"s1": ["b", "c", "a"]}))
        self.lose_all_but_a_stale_node(cluster, "set late write", "set key0 lost", "set key1 lost")
        self.fails(cluster.cli("recover", "--lost", "b,c", "--yes"), 3, "Add 2 nodes")
        self.succeeds(cluster.cli("set", "key1", "newer"))
        cluster.start("b", "c")
        eventually(lambda: len(self.topology(cluster)["shards"][0]["in_sync"]) == 2, "b and c are replicas of a")
        last = cluster.cli("recover", "--lost", "b,c", "--yes")
        self.assertIn("Keep b and c running", self.succeeds(last))
        self.assertNotIn("Never start", last.stdout)
        self.assertEqual(sorted(self.topology(cluster)["keepers"]), ["a", "b", "c"])
        [line] = [line for line in last.stderr.splitlines() if "restore-lost --data DIR" in line]
        self.succeeds(self.run_advice(cluster, line.replace("DIR", str(cluster.data("b")))))
        self.assertEqual(self.records(cluster), RECORDS | {"late": "write", "key0": "lost", "key1": "newer"})

    def test_the_newest_lost_write_of_all_sources_returns_with_its_attributes_and_can_be_undone(self):
        cluster = self.filled(self.cluster({"s1": ["b", "c", "a"]}))
        backup, undo = cluster.folder / "backup", cluster.folder / "undo"
        many = {f"many{number}": "v" * 5000 for number in range(2000)}  # several batches, and more than one window
        (cluster.folder / "many").write_text("".join(json.dumps({"key": key, "value": value}) + "\n" for key, value in many.items()))
        self.lose_all_but_a_stale_node(cluster, "set key0 first", "set brief gone --ttl 1s", f"backup {backup}",
                                       "set key0 second --ttl 1h --content-type text/csv", f"import {cluster.folder / 'many'}")
        self.succeeds(cluster.cli("recover", "--lost", "b,c", "--fewer-copies", "--yes"))
        self.restore_lost(cluster, "--from", backup, "--data", cluster.data("b"), "--data", cluster.data("c"), "--undo", undo)
        self.assertEqual(self.records(cluster), RECORDS | many | {"key0": "second"})
        record = json.loads(self.succeeds(cluster.cli("get", "key0", "--json")))
        self.assertEqual((record["content_type"], 0 < record["ttl_ms"] < 3_600_000), ("text/csv", True))
        self.succeeds(cluster.cli("undo", str(undo), "--yes"))
        self.assertEqual(self.records(cluster), RECORDS)
        other = self.cluster({"other": ["a"]}, ["a"])
        self.succeeds(other.cli("backup", str(other.folder / "backup")))
        other.stop("a")
        for source in ["--from", str(other.folder / "backup")], ["--data", str(other.data("a"))]:
            self.fails(cluster.cli("restore-lost", *source, "--yes"), 2, "another cluster")
        self.succeeds(cluster.cli("backup", str(cluster.folder / "later")))
        self.fails(cluster.cli("restore-lost", "--from", str(cluster.folder / "later"), "--yes"), 2, "no restore point from before")

    def test_a_stale_copy_under_sound_keepers_loses_only_writes_and_migrated_keys_stay_deleted(self):
        cluster = self.filled(self.cluster({"s1": ["a"]}))
        for node in "de":
            cluster.join(node, "a")
        cluster.wait_ready("d", "e")
        self.succeeds(cluster.cli("shard", "add", "s2", "d", "e"))
        self.succeeds(cluster.cli("shard", "remove", "s1"))
        cluster.wait_healthy()
        cluster.kill("e")
        self.succeeds(cluster.cli("set", "key0", "lost", "--timeout", "30"))
        cluster.kill("d")
        cluster.start("e")
        first = self.fails(cluster.cli("recover", "--lost", "d", "--yes"), 0, "Writes: probably some", "Settings: none")
        self.assertRegex(first.stdout, "any writes after event")
        self.fails(cluster.cli("recover", "--lost", "d"), 0, "Writes: unknown", "Settings: none")
        self.succeeds(cluster.cli("del-all", "key"))
        result = self.restore_lost(cluster, "--data", cluster.data("d"))
        self.assertEqual((self.records(cluster), result["warnings"]), ({"key0": "lost"}, []))

    def test_a_key_that_the_preview_keeps_does_not_return_if_it_is_then_deleted(self):
        cluster = self.filled(self.cluster({"s1": ["b", "c", "a"]}))
        self.lose_all_but_a_stale_node(cluster, "set key0 lost", "set late lost")
        self.succeeds(cluster.cli("recover", "--lost", "b,c", "--fewer-copies", "--yes"))
        self.succeeds(cluster.cli("set", "late", "newer"))
        command = cluster.command("restore-lost", "--data", str(cluster.data("b")))
        self.fails(confirm_after(command, lambda: self.succeeds(cluster.cli("del", "late"))), 0, "and kept: late")
        self.assertEqual(self.records(cluster), RECORDS | {"key0": "lost"})

    def test_folders_without_lists_of_epochs_are_recovered_and_their_lost_writes_restored(self):
        """Under 0.3.0, kept, deleted and changed were set to "old". Then only b and c saw kept and changed set to "lost"."""
        cluster = self.stored_cluster("04e6016/stale-node", {"s1": ["b", "c", "a"]}, "abc")
        cluster.start("a")
        self.succeeds(cluster.cli("recover", "--lost", "b,c", "--fewer-copies", "--yes"))
        self.fails(cluster.cli("recover", "--lost", "b,c", "--fewer-copies"), 0, "Writes: unknown")
        for words in "del deleted", "set changed newer":
            self.succeeds(cluster.cli(*words.split()))
        result = self.restore_lost(cluster, "--data", cluster.data("b"))
        self.assertEqual(result["warnings"], [])
        self.assertEqual(self.records(cluster), {"kept": "lost", "changed": "newer"})

    def test_after_a_promotion_without_lists_of_epochs_the_restore_warns_that_deleted_keys_return(self):
        """Under 0.3.0, c was promoted by force. It had the key early, and lacked 100 later keys of a and b."""
        cluster = self.stored_cluster("04e6016/forced-promotion", {"s1": ["a", "b", "c"]}, "cde")
        cluster.start(*"cde")
        self.succeeds(cluster.cli("del", "early", "--timeout=60"))
        result = self.restore_lost(cluster, "--data", cluster.data("a"))
        self.assertEqual([warning["code"] for warning in result["warnings"]], ["deleted_keys_return"])
        self.assertEqual(len(self.records(cluster)), 101)

    def test_a_rebuild_of_empty_keepers_ends_with_steps_that_restore_the_writes(self):
        cluster = self.filled(self.cluster({"s1": ["b", "c", "a"]}))
        self.lose_all_but_a_stale_node(cluster, "set key0 lost", f"backup {cluster.folder / 'backup'}")
        for node in "bc":
            cluster.wipe(node)
        cluster.start("b", "c")
        eventually(lambda: "rebuild-keepers" in cluster.cli("status").stdout, "status advises a rebuild")
        rebuild = self.fails(cluster.cli("rebuild-keepers", "--yes"), 0, "Writes: unknown", "Settings: unknown")
        [line] = [line for line in rebuild.stderr.splitlines() if "restore-lost --from BACKUP" in line]
        self.succeeds(self.run_advice(cluster, line.replace("BACKUP", str(cluster.folder / "backup"))))
        self.assertEqual(self.records(cluster), RECORDS | {"key0": "lost"})

    def test_a_migration_to_a_lost_primary_is_no_loss(self):
        cluster = self.filled(self.cluster({"s1": ["a", "d", "e"]}))
        self.succeeds(cluster.cli("import", text="".join(json.dumps({"key": f"large{n}", "value": "v" * 8000}) + "\n" for n in range(2000))))
        before = self.records(cluster)
        self.succeeds(cluster.cli("rebalance", "--limit", "1"))
        with subprocess.Popen(cluster.command("shard", "add", "s2", "b", "c", "d"), stderr=subprocess.DEVNULL) as adding:
            eventually(lambda: any(move["copied_records"] > 100 for move in self.report(cluster)["moves"]), "records arrive")
            adding.kill()
        cluster.kill("b", "c")
        self.succeeds(cluster.cli("recover", "--lost", "b,c", "--yes"))
        eventually(lambda: "set-aside" in str(report := self.report(cluster)) and not report["moves"], "d reports the records that had arrived")
        self.assertEqual(self.report(cluster)["problems"], [])
        self.assertEqual(self.records(cluster), before)

    def test_a_move_that_was_under_way_needs_no_further_node(self):
        cluster = self.filled(self.cluster({"s1": ["b", "a", "c"], "s2": ["b", "a", "c"]}))
        for node in "de":
            cluster.join(node, "a")
            cluster.wait_ready(node)
        cluster.wait_healthy()
        self.succeeds(cluster.cli("rebalance", "--pause"))
        with subprocess.Popen(cluster.command("rebalance", "--copies"), stderr=subprocess.DEVNULL) as moving:
            pairs = eventually(lambda: [pair for shard in self.topology(cluster)["shards"] for pair in shard.get("stand_ins", [])], "a copy moves")
            moving.kill()
        self.assertEqual([pair["for"] for pair in pairs], ["a"])
        cluster.kill("b", "c")
        self.succeeds(cluster.cli("recover", "--lost", "b,c", "--yes"))
        self.assert_recovered(cluster, "ade")

    def report(self, cluster):
        return json.loads(cluster.cli("status", "--json", "--timeout=2").stdout)

    def test_a_removal_that_was_under_way_is_finished(self):
        """The removal of b, a keeper and the primary, waits for the copy on d."""
        cluster = self.filled(self.cluster({"s1": ["b", "a", "d"]}))
        cluster.join("e", "a")
        cluster.wait_ready("e")
        cluster.wait_healthy()
        cluster.kill("d")
        eventually(lambda: self.topology(cluster)["shards"][0]["in_sync"] == ["a"], "d is out of sync")
        with subprocess.Popen(cluster.command("node", "remove", "b"), stderr=subprocess.DEVNULL) as removal:
            eventually(lambda: self.topology(cluster)["leaving"], "the removal begins")
            removal.kill()
        self.succeeds(cluster.cli("recover", "--lost", "d", "--yes"))
        self.assertEqual(self.topology(cluster)["leaving"], [])
        self.assert_recovered(cluster, "ace")

    def test_says_that_writes_stay_refused(self):
        cluster = self.filled(self.cluster({"s1": ["a", "b", "c"]}))
        self.succeeds(cluster.cli("min-in-sync", "2"))
        cluster.kill("b", "c")
        steps = " ".join(self.fails(cluster.cli("recover", "--lost", "b,c", "--fewer-copies", "--yes"), 3).stderr.split())
        self.assertRegex(steps, "Add 1 node.* writes to shard s1 stay refused.* use distrikv min-in-sync 1,")
        self.fails(cluster.cli("set", "key0", "newer", "--timeout", "1"), 3)
        self.succeeds(cluster.cli("min-in-sync", "1"))
        self.succeeds(cluster.cli("set", "key0", "newer"))

    def test_a_keeper_that_was_replaced_under_its_name_stays(self):
        cluster = self.filled(self.cluster({"s1": ["a", "b", "c"]}))
        cluster.kill("c")
        first = self.fails(cluster.cli("recover", "--lost", "c", "--yes"), 3, "nothing was changed")
        cluster.wipe("c")
        cluster.start("c")
        cluster.wait_ready("c")
        self.succeeds(self.run_advice(cluster, first.stderr.splitlines()[-1]))
        self.assertEqual(len(self.topology(cluster)["shards"][0]["in_sync"]), 2)
        self.assert_recovered(cluster, "abc")

    def test_a_replacement_that_starts_before_the_rebuild_stays(self):
        cluster = self.filled(self.cluster(THREE_COPIES))
        cluster.kill("b", "c")
        cluster.wipe("b")
        cluster.start("b")
        eventually(lambda: (report := self.report(cluster))["nodes"][1]["reachable"] and report["keepers"][1]["reached_by"] == 0,
                   "b runs, and its old folder is missed")
        self.assertIn("so stay: b.", self.succeeds(cluster.cli("recover", "--lost", "b,c", "--yes")))
        self.assertIn("Nothing is left", self.succeeds(cluster.cli("recover", "--lost", "b,c")))
        self.assert_recovered(cluster, "abd")

    def test_a_secure_cluster(self):
        cluster = self.filled(self.cluster(FIVE_NODES, secure=True))
        cluster.kill("b", "c")
        other = self.cluster({"s1": ["c"]}, ["c"], start=False, secure=True)
        other.manage_credentials("issue", "--node", "c", "--host", cluster.hosts["c"])
        cluster.launch("c", cluster.command_line("c", ["--topology", str(cluster.topology_file), "--node", "c", "--data",
                                                       str(cluster.data("c")), "--credentials", str(other.node_credentials("c"))]))
        self.wait_for_line(cluster, "c", "ready:", 2)
        self.fails(cluster.cli("recover", "--lost", "b,c", "--yes", through="ade"), 2, "c is not lost", "credentials")
        cluster.kill("c")
        self.succeeds(cluster.cli("recover", "--lost", "b,c", "--yes"))
        self.assert_recovered(cluster, "ade")

    def test_a_secure_cluster_whose_survivors_have_restarted(self):
        cluster = self.filled(self.cluster(FIVE_NODES, secure=True))
        cluster.kill(*"abcde")
        cluster.start(*"ade")
        self.succeeds(cluster.cli("recover", "--lost", "b,c", "--yes", credentials=cluster.node_credentials("a")))
        self.assert_recovered(cluster, "ade")

    def test_nodes_of_the_last_release(self):
        cluster = self.cluster(THREE_COPIES, start=False)
        launcher, old = cluster.command_line, self.release(RELEASES[-1])
        cluster.command_line = lambda node, arguments: [str(old / "distrikvd"), *launcher(node, arguments)[1:]]
        cluster.start(*cluster.first_nodes)
        self.lose_two_keepers_of_four_nodes(self.filled(cluster))
