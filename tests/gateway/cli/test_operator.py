"""`distrikv status`, `failover` and `promote` among scripted nodes."""

import json
import time
import unittest

from scripted_cluster import CONTROL, ERROR, NAMES, STATUS, UNAVAILABLE, ScriptedTest, Town

HAND_OVER, PROMOTE, PROMOTE_WITHOUT_MISSING = 1, 2, 3


class OperatorTest(ScriptedTest):
    # ---- status

    def test_status_shows_in_sync_sets_leases_and_keepers(self):
        finished = self.distrikv("status")
        self.expect(finished, 0, "800 ms", "keepers alpha, beta, gamma: 3 of 3 reachable")
        rows = {line.split()[0]: line.split() for line in finished.stdout.decode().splitlines() if line.strip()}
        self.assertEqual([rows[name][8] for name in NAMES], ["-", "yes", "no"])
        shown = json.loads(self.distrikv("status", "--json").stdout)
        self.assertEqual(shown["shards"], [{"name": "city", "served": True, "primary": "alpha", "epoch": 5,
                                            "in_sync": ["beta"], "weight": 1, "slot_count": 16384, "writable": True,
                                            "can_lose": {"writes": 0, "data": 1},
                                            "leases": {"count": 0, "attached_keys": 0, "expired": 0},
                                            "transactions": {"commits": 0, "restarts": 0, "pending": 0, "locked": []},
                                            "replicas": [{"node": "beta", "sync": "in_sync", "lag_events": 0},
                                                         {"node": "gamma", "sync": "behind", "lag_events": 0}]}])
        self.assertEqual(shown["keepers"][0], {"node": "alpha", "reached_by": 3})
        self.assertEqual(shown["nodes"][0]["status"]["members"][0]["lease_ms"], 800)

    def test_status_asks_a_silent_node_once_although_the_whole_topology_has_other_details(self):
        answer, topology, asked = self.cluster.answer, self.cluster.topology, []

        def count(name, type_, body):
            asked.append((name, type_))
            return answer(name, type_, body)
        self.cluster.answer, self.cluster.down = count, {"gamma"}
        self.cluster.topology = lambda name, is_whole: topology(name, is_whole).replace(b":8080", b":8081" if is_whole else b":8080")
        self.expect(self.distrikv("status", ask=["alpha"], timeout="2"), 0, "gamma is unreachable")
        self.assertEqual(asked.count(("gamma", STATUS)), 1)

    def test_status_wait_gives_replicas_a_moment_to_join(self):
        asked = []

        def join_late(name):
            asked.append(name)
            if asked.count("alpha") == 3:
                self.cluster.in_sync = ["beta", "gamma"]
        self.cluster.on_status = join_late
        self.expect(self.distrikv("status", "--wait", ask=["alpha"], timeout="30"), 0, "All is well")

    def test_every_command_asks_again_after_it_has_waited_for_a_silent_node(self):
        def die_after_one_answer(name):
            if name == "beta":
                self.cluster.down.add(name)
        self.cluster.on_status, self.cluster.down = die_after_one_answer, {"gamma"}
        self.expect(self.distrikv("heal", ask=["alpha"], timeout="1"), 0, "Node beta is unreachable", "Node gamma is unreachable")

    def test_all_is_well_only_when_every_replica_is_in_sync_and_every_keeper_counts(self):
        self.assertNotIn("All is well", self.distrikv("status").stdout.decode())
        self.expect(self.distrikv("status"), 0, "the replica on gamma is not in sync yet")
        self.cluster.in_sync = ["beta", "gamma"]
        self.expect(self.distrikv("status"), 0, "All is well")
        self.cluster.silent_keepers = {"gamma"}
        finished = self.distrikv("status")
        self.expect(finished, 0, "keeper gamma is unreachable", "2 of 3 remain, and a majority is 2", "empty data folder is admitted")
        self.assertNotIn("All is well", finished.stdout.decode())

    def test_status_says_how_to_go_on_without_keepers_that_are_lost_for_good(self):
        self.cluster.down = {"alpha", "beta"}
        self.cluster.isolated = {"gamma"}
        self.expect(self.distrikv("status", timeout="1"), 3, "Start alpha and beta with their data folders",
                    "distrikv recover --lost alpha,beta")

    def test_status_says_when_only_an_operator_can_choose_a_copy(self):
        self.cluster.in_sync = []
        self.cluster.said = {name: (False, "contradicted", "another copy has writes that this one lacks")
                             for name in NAMES}
        self.cluster.leaderless = True
        self.expect(self.distrikv("status"), 3, "until you promote a replica", "its replicas have diverged",
                    "distrikv promote city --to alpha --force (shows")
        self.cluster.said["beta"] = (False, "comparing", "it leads only once it knows what alpha has")
        self.expect(self.distrikv("status"), 3, "which takes a few seconds")
        self.cluster.said = {name: (False, "empty", "this copy is empty") for name in NAMES}
        self.cluster.durable = {name: 0 for name in NAMES}
        self.expect(self.distrikv("status"), 3, "all its replicas are empty", "distrikv promote city --to alpha --force (shows")

    def test_status_says_who_takes_over_from_a_dead_primary(self):
        self.cluster.down = {"alpha"}
        self.expect(self.distrikv("status", timeout="1"), 3, "alpha is unreachable", "city is unavailable",
                    "until an in-sync replica (beta) takes over", "Node alpha is a keeper: 2 of 3 remain, and a majority is 2")

    def test_a_dead_node_is_one_problem(self):
        self.cluster.in_sync, self.cluster.down = ["beta"], {"gamma"}
        shown = json.loads(self.distrikv("status", "--json", timeout="1").stdout)
        [problem], finding = shown["problems"], shown["findings"][0]
        self.assertRegex(problem, "^gamma is unreachable .* Node gamma is a keeper.* cannot heal: .* run: distrikv node remove gamma$")
        self.assertEqual((finding["code"], finding["severity"], finding["subject"]), ("node_unreachable", "problem", {"node": "gamma"}))
        self.assertEqual(finding["impact"], ["Shard city serves reads and writes, with 2 of 3 copies in sync.",
                                             "Node gamma is a keeper: 2 of 3 remain, and a majority is 2."])
        self.assertIn("cannot heal", finding["automatic"][0])
        self.assertEqual([(action["command"], action["risk"]) for action in finding["actions"]],
                         [("distrikvd --node gamma ...", "none"), ("", "none"), ("distrikv node remove gamma", "lasting")])

    def test_status_says_how_to_go_on_without_any_in_sync_member(self):
        self.cluster.down = {"alpha", "beta"}
        self.expect(self.distrikv("status", timeout="1"), 3, "Start alpha and beta",
                    "distrikv recover --lost alpha,beta", "1 of 3 is not a majority")

    def test_status_names_a_command_when_an_in_sync_replica_waits_for_a_dead_node(self):
        self.cluster.down = {"alpha"}
        self.cluster.said = {"beta": (False, "comparing", "it leads only once it knows what alpha has")}
        self.expect(self.distrikv("status", timeout="1"), 3, "Start alpha", "distrikv recover --lost alpha", "copy of shard city is on beta")

    def test_status_claims_no_majority_while_every_node_is_isolated(self):
        self.cluster.down = {"gamma"}
        self.expect(self.distrikv("status", timeout="1"), 0, "2 of 3 remain, and a majority is 2", "distrikv node remove gamma")
        self.cluster.isolated = {"alpha", "beta"}
        self.expect(self.distrikv("status", timeout="1"), 1, "no replica can take over", "distrikv recover --lost gamma")

    def test_status_names_isolated_nodes_and_those_that_are_behind(self):
        self.cluster.isolated = {"beta"}
        self.cluster.old = {"gamma": "alpha"}
        self.expect(self.distrikv("status"), 0, "beta is isolated", "gamma has topology version 4")

    def test_status_says_that_nobody_could_take_over(self):
        self.cluster.in_sync = []
        self.expect(self.distrikv("status"), 0, "no replica is in sync")

    def test_diverged_histories_are_ranked_by_epoch_and_not_by_length(self):
        self.cluster.in_sync, self.cluster.registered, self.cluster.leaderless = [], [], True
        self.cluster.said = {name: (False, "contradicted", "another copy has writes that this one lacks") for name in NAMES}
        self.cluster.version = self.cluster.epoch = 2_000_005  # after rebuilds; epochs that are close would mean a rollback
        self.cluster.last_epoch = {"alpha": 2, "beta": 2, "gamma": 1_000_004}
        self.expect(self.distrikv("status"), 3, "alpha and beta end at event 90 of epoch 2; gamma ends at event 70 of epoch 1000004",
                    "same history for every shard", "distrikv promote city --to gamma --force")
        finished = self.distrikv("promote", "city", "--to", "gamma")
        self.expect(finished, 2, "on alpha ends at event 90 (epoch 2)", "alpha and beta may have another history")
        self.assertNotIn("would lose fewer", finished.stderr.decode())

    def test_status_names_a_full_disk(self):
        self.cluster.said = {"alpha": (False, "read_only", "the disk is full")}
        finished = self.distrikv("status")
        self.expect(finished, 3, "alpha, primary of shard city: the disk is full", "Free disk space or delete keys")
        self.assertNotIn("distrikv failover", finished.stdout.decode())
        self.assertNotIn("All is well", finished.stdout.decode())
        self.assertNotIn("is unavailable", finished.stdout.decode())

    def test_status_names_the_problem_of_a_copy_that_serves(self):
        self.cluster.said = {"alpha": (True, "serving", "store: cannot commit")}
        finished = self.distrikv("status")
        self.expect(finished, 0, "alpha, primary of shard city: store: cannot commit")
        self.assertNotIn("All is well", finished.stdout.decode())

    def test_status_counts_unwritten_events_as_lag_of_a_stuck_replica(self):
        self.cluster.said = {"gamma": (False, "catching_up", "the disk is full")}
        self.cluster.unwritten = {"gamma": 20}
        self.assertRegex(self.distrikv("status").stdout.decode(), r"catching_up +5 +90 +70 +20 ")

    def test_status_does_not_blame_the_network_for_a_new_keeper(self):
        self.cluster.unreached = {("beta", "gamma")}
        self.expect(self.distrikv("status"), 0, "beta cannot reach the keeper on gamma")
        self.cluster.unreached.add(("gamma", "gamma"))
        finished = self.distrikv("status")
        self.expect(finished, 0, "keeper gamma is being admitted")
        self.assertNotIn(b"network", finished.stdout)

    def test_status_names_the_commands_for_a_shard_that_has_lost_all_its_nodes(self):
        self.cluster.town = Town(slots=100, goal=100)
        self.cluster.down = {"gamma"}
        finished = self.distrikv("status", timeout="1")
        self.expect(finished, 3, "distrikv shard add-copy town alpha && distrikv promote town --to alpha --force",
                    "--force && distrikv shard remove-copy town gamma")
        self.assertNotIn(b"given up", finished.stdout)

    def test_status_says_what_to_do_after_nodes_were_given_up(self):
        self.cluster.keepers, self.cluster.registered = ["beta"], ["alpha", "beta"]
        self.assertNotIn(b"only keeper", self.distrikv("status").stdout)
        self.cluster.version += 1_000_000
        self.expect(self.distrikv("status"), 0, "distrikv node keepers beta alpha gamma")
        self.cluster.down = {"gamma"}
        self.expect(self.distrikv("status", timeout="1"), 0, "never start it with its old data folder")

    # ---- failover

    def test_failover_asks_the_primary_and_says_who_leads(self):
        def hand_over(node, _action, to):
            self.cluster.lead(to or "beta")
            self.cluster.in_sync = [node]  # who hands over stays in sync
            return CONTROL, ["done"]
        self.cluster.on_control = hand_over
        self.expect(self.distrikv("failover", "city"), 0, "beta is the primary of shard city in epoch 6 (previously alpha)", " s.")
        self.assertEqual(self.cluster.controls, [("alpha", HAND_OVER, "city", "")])
        finished = self.distrikv("failover", "city", "--to", "alpha", "--json")
        self.expect(finished, 0)
        shown = json.loads(finished.stdout)
        self.assertEqual((shown["from"], shown["to"], shown["epoch"]), ("beta", "alpha", 7))
        self.assertEqual(self.cluster.controls[1:], [("beta", HAND_OVER, "city", "alpha")])

    def test_failover_goes_to_the_primary_that_a_newer_topology_names(self):
        self.cluster.lead("beta")
        self.cluster.in_sync = ["gamma"]
        self.cluster.old = {"alpha": "alpha"}

        def hand_over(node, _action, to):
            if node != "beta":
                return ERROR, [UNAVAILABLE, "ask beta"]
            self.cluster.lead(to)
            return CONTROL, ["done"]
        self.cluster.on_control = hand_over
        self.expect(self.distrikv("failover", "city", "--to", "gamma", ask=["alpha"]), 0, "gamma is the primary of shard city")

    def test_failover_tries_again_while_nothing_was_done(self):
        refusals = [3]

        def hand_over(_node, _action, _to):
            refusals[0] -= 1
            if refusals[0] >= 0:
                return ERROR, [UNAVAILABLE, "not just now"]
            self.cluster.lead("beta")
            return CONTROL, ["done"]
        self.cluster.on_control = hand_over
        self.expect(self.distrikv("failover", "city"), 0, "beta is the primary")
        self.assertEqual(len(self.cluster.controls), 4)

    def test_a_failover_that_is_refused_until_its_timeout_gives_the_reason(self):
        def refuse(*_):
            time.sleep(0.15)
            return ERROR, [UNAVAILABLE, "not just now"]
        self.cluster.on_control = refuse
        for timeout in "1", "1.07", "1.14":  # one of them ends during a request
            self.expect(self.distrikv("failover", "city", timeout=timeout), 3, "not just now")

    def test_a_failover_without_an_answer_is_of_unknown_outcome_and_asked_once(self):
        self.cluster.on_control = lambda *_: None
        self.expect(self.distrikv("failover", "city", timeout="1"), 3, "unknown_outcome")
        self.assertEqual(len(self.cluster.controls), 1)

    def test_failover_of_what_is_not_there_is_wrong_usage(self):
        self.expect(self.distrikv("failover", "town"), 2, '"town"', "city")
        self.expect(self.distrikv("failover", "city", "--to", "delta"), 2, '"delta"', "alpha, beta, gamma")
        self.expect(self.distrikv("failover"), 2, "SHARD")
        self.assertEqual(self.cluster.controls, [])

    def test_failover_to_the_current_primary_needs_its_answer(self):
        self.cluster.in_sync = []
        self.expect(self.distrikv("failover", "city", "--to", "alpha"), 0, "already")
        self.assertEqual(self.cluster.controls, [("alpha", HAND_OVER, "city", "alpha")])
        self.cluster.down = {"alpha"}
        self.expect(self.distrikv("failover", "city", "--to", "alpha", timeout="1"), 3)

    def test_failover_from_a_dead_primary_says_what_happens_by_itself(self):
        self.cluster.down = {"alpha"}
        self.expect(self.distrikv("failover", "city", timeout="1"), 3, "takes over automatically")

    # ---- promote

    def lose_all_in_sync(self):
        self.cluster.down = {"alpha", "beta"}
        self.cluster.on_control = lambda node, _action, _to: (self.cluster.lead(node), (CONTROL, ["done"]))[1]

    def test_promote_says_what_may_be_lost_and_does_nothing_without_force(self):
        self.lose_all_in_sync()
        self.expect(self.distrikv("promote", "city", "--to", "gamma", typed="city\n"), 2, "event 70", "NOT in sync",
                    "alpha and beta", "--force", "nothing was changed")
        self.assertEqual(self.cluster.controls, [])

    def test_promote_wants_the_shards_name_to_be_typed(self):
        self.lose_all_in_sync()
        for typed in ("", "\n", "yes\n", "gamma\n", "city \n"):
            finished = self.distrikv("promote", "city", "--to", "gamma", "--force", typed=typed)
            self.expect(finished, 2, "not confirmed")
        self.assertEqual(self.cluster.controls, [])
        finished = self.distrikv("promote", "city", "--to", "gamma", "--force", typed="city\n")
        self.expect(finished, 0, "gamma is the primary of shard city in epoch 6")
        self.assertEqual(self.cluster.controls, [("gamma", PROMOTE, "city", "gamma")])

    def test_promote_names_the_newest_copy_of_those_that_answer(self):
        self.lose_all_in_sync()
        self.cluster.down = {"alpha"}
        self.cluster.in_sync = []
        finished = self.distrikv("promote", "city", "--to", "gamma", "--force", "--yes")
        self.expect(finished, 0, "on beta ends at event 90", "At least 20 events", "gamma is the primary")

    def test_promote_calls_only_an_intact_registered_copy_in_sync(self):
        self.cluster.leaderless = True
        for state, durable, registered, verdict in (
                ("comparing", 90, NAMES, "registered as in sync"), ("comparing", 90, [], "No replica is known"),
                ("empty", 0, [], "EMPTY"), ("replaced", 0, NAMES, "EMPTY"), ("catching_up", 0, NAMES, "EMPTY"),
                ("replaced", 40, NAMES, "NOT in sync"), ("contradicted", 40, NAMES, "NOT in sync")):
            with self.subTest(state=state, durable=durable):
                self.cluster.said = {"alpha": (False, state, "")}
                self.cluster.durable["alpha"], self.cluster.registered = durable, registered
                self.expect(self.distrikv("promote", "city", "--to", "alpha"), 2, verdict)

    def test_promote_does_not_ask_to_stop_a_primary_that_was_replaced(self):
        self.cluster.leaderless = True
        self.expect(self.distrikv("promote", "city", "--to", "gamma"), 2, "Make sure that alpha")
        self.cluster.said = {"alpha": (False, "replaced", "")}
        self.assertNotIn(b"Make sure", self.distrikv("promote", "city", "--to", "gamma").stderr)

    def test_promote_waits_for_a_new_copy_to_open(self):
        self.cluster.leaderless = True
        states = iter(["starting", "recovering"])

        def open_copy(node):
            if node == "gamma":
                self.cluster.said = {node: (False, next(states, "catching_up"), "")}
        self.cluster.on_status = open_copy
        self.expect(self.distrikv("promote", "city", "--to", "gamma"), 2, "on gamma ends at event 70")

    def test_promote_refuses_while_the_shard_is_served(self):
        finished = self.distrikv("promote", "city", "--to", "gamma", "--force", "--yes")
        self.expect(finished, 2, "is available on alpha", "distrikv failover city --to gamma")
        self.assertEqual(self.cluster.controls, [])

    def test_promote_needs_a_copy_that_runs(self):
        self.cluster.down = {"alpha", "gamma"}
        self.expect(self.distrikv("promote", "city", "--to", "gamma", "--force", "--yes"), 3, "gamma is unreachable")
        self.expect(self.distrikv("promote", "city", "--force"), 2, "--to")

    # ---- promote --give-up-missing

    def lose_the_register(self):
        self.cluster.down = {"alpha", "beta"}
        self.cluster.isolated = {"gamma"}

        def begin_anew(node, action, _to):
            if action == PROMOTE:
                self.cluster.lead(node)
                return CONTROL, ["done"]
            self.cluster.isolated = set()
            return ERROR, [UNAVAILABLE, "the register begins anew"]
        self.cluster.on_control = begin_anew

    def test_promote_says_what_giving_up_the_missing_means_and_does_nothing_without_force(self):
        self.lose_the_register()
        self.expect(self.distrikv("promote", "city", "--to", "gamma"), 2, "until it reaches a majority of the keepers",
                    "--give-up-missing")
        self.expect(self.distrikv("promote", "city", "--to", "gamma", "--give-up-missing"), 2, "event 70",
                    "will continue without alpha and beta", "move its data folder away", "nothing was changed")
        finished = self.distrikv("promote", "city", "--to", "gamma", "--force", "--give-up-missing", typed="no\n")
        self.expect(finished, 2, "not confirmed")
        self.assertEqual(self.cluster.controls, [])

    def test_promote_has_a_lost_register_begin_anew_and_the_copy_lead(self):
        self.lose_the_register()
        finished = self.distrikv("promote", "city", "--to", "gamma", "--force", "--give-up-missing", typed="city\n",
                                 timeout="30")
        self.expect(finished, 0, "gamma is the primary of shard city in epoch 6")
        self.assertEqual(self.cluster.controls, [("gamma", PROMOTE_WITHOUT_MISSING, "city", "gamma"),
                                                 ("gamma", PROMOTE, "city", "gamma")])

    def test_promote_asks_again_once_it_can_see_what_the_copy_has(self):
        self.lose_the_register()
        self.cluster.said = {"gamma": (False, "starting", "")}
        begin_anew = self.cluster.on_control

        def open_copy(*asked):
            self.cluster.said = {}
            return begin_anew(*asked)
        self.cluster.on_control = open_copy
        finished = self.distrikv("promote", "city", "--to", "gamma", "--force", "--give-up-missing", typed="city\n",
                                 timeout="30")
        self.expect(finished, 2, "is not open yet", "may lack any", "ends at event 70", "no replica was promoted")
        self.assertEqual(len(self.cluster.controls), 1)

    def test_promote_forces_nothing_where_the_members_find_a_primary_by_themselves(self):
        self.cluster.down = {"alpha"}
        self.cluster.isolated = {"beta", "gamma"}

        def begin_anew(_node, _action, _to):
            self.cluster.isolated = set()
            self.cluster.lead("beta")
            return ERROR, [UNAVAILABLE, "the register begins anew"]
        self.cluster.on_control = begin_anew
        finished = self.distrikv("promote", "city", "--to", "gamma", "--force", "--give-up-missing", "--yes",
                                 timeout="30")
        self.expect(finished, 0, "beta is the primary of shard city")
        self.assertEqual(len(self.cluster.controls), 1)

    def test_promote_gives_nobody_up_while_the_register_lives_elsewhere(self):
        self.cluster.isolated = {"gamma"}
        forced = ("promote", "city", "--to", "gamma", "--force", "--give-up-missing", "--yes")
        self.expect(self.distrikv(*forced), 3, "all nodes are reachable", "Nothing was changed")
        self.cluster.down = {"alpha"}
        self.expect(self.distrikv(*forced), 3, "beta reaches a majority", "Nothing was changed")
        self.assertEqual(self.cluster.controls, [])


if __name__ == "__main__":
    unittest.main()
