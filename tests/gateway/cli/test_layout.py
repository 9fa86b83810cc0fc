"""`distrikv node`, `shard` and `rebalance` among scripted nodes: what they ask for, how long they wait, and what
`distrikv status` shows meanwhile."""

import json
import unittest

from scripted_cluster import ANY_RATE, BAD_REQUEST, CONTROL, ERROR, SLOTS, UNAVAILABLE, ScriptedTest, Town

ADD_NODE, MOVE_NODE, REMOVE_NODE, ADD_COPY, REMOVE_COPY, GIVE_KEEPERS = range(4, 10)
ADD_SHARD, REMOVE_SHARD, WEIGH_SHARD, REBALANCE, AWAIT_MOVES, LIMIT_MOVES, STOP_MOVES = range(10, 17)
PUNE = ["127.0.0.10:8080", "127.0.0.10:7001", "127.0.0.10:7002", "127.0.0.10:7003", "127.0.0.10:7004"]


def under_way(what):
    return ERROR, [UNAVAILABLE, f"under way: {what}. Send the command again to go on"]


class LayoutTest(ScriptedTest):
    def asked(self, *arguments):
        """What the only request said."""
        self.cluster.controls.clear()
        self.expect(self.distrikv(*arguments), 0, "done")
        self.assertEqual(len(self.cluster.controls), 1)
        return list(self.cluster.controls[0][1:])

    def answer_in_turn(self, *answers):
        left = list(answers)
        self.cluster.on_control = lambda *_: left.pop(0)

    def actions(self):
        return [control[1] for control in self.cluster.controls]

    # ---- what commands ask for

    def test_node_commands(self):
        self.assertEqual(self.asked("node", "add", "pune", "--host", "127.0.0.10"),
                         [ADD_NODE, "", "pune", PUNE, 0, False])
        self.assertEqual(self.asked("node", "add", "pune", "--host", "127.0.0.10", "--http", "80")[3],
                         ["127.0.0.10:80", *PUNE[1:]])
        self.assertEqual(self.asked("node", "move", "beta", "--host", "127.0.0.10"),
                         [MOVE_NODE, "", "beta", PUNE, 0, False])
        self.assertEqual(self.asked("node", "remove", "beta"), [REMOVE_NODE, "", "beta", [], 0, False])
        self.assertEqual(self.asked("node", "remove", "beta", "--fewer-copies")[4], 1)
        self.assertEqual(self.asked("node", "keepers", "alpha", "beta", "gamma"),
                         [GIVE_KEEPERS, "", "", ["alpha", "beta", "gamma"], 0, False])

    def test_shard_commands(self):
        self.assertEqual(self.asked("shard", "add", "town", "gamma", "beta", "--fewer-copies"),
                         [ADD_SHARD, "town", "", ["gamma", "beta"], 0, False])
        self.assertEqual(self.asked("shard", "add", "town", "gamma", "--weight", "3", "--volatile", "--dry-run"),
                         [ADD_SHARD, "town", "memory", ["gamma"], 3, True])
        self.assertEqual(self.asked("shard", "weigh", "city", "2"), [WEIGH_SHARD, "city", "", [], 2, False])
        self.assertEqual(self.asked("shard", "remove", "city"), [REMOVE_SHARD, "city", "", [], 0, False])
        self.assertEqual(self.asked("shard", "add-copy", "city", "beta"), [ADD_COPY, "city", "beta", [], 0, False])
        self.assertEqual(self.asked("shard", "remove-copy", "city", "beta", "--copies", "2"),
                         [REMOVE_COPY, "city", "beta", [], 2, False])

    def test_healing_commands(self):
        for line, action, node, amount in (
                ("heal after 1m30s", 31, "", 90_000), ("heal off", 31, "", 0), ("heal pause 2h", 32, "", 7_200_000),
                ("heal pause 0", 32, "", 0), ("node drain beta", 33, "beta", 0), ("node undrain beta", 34, "beta", 0),
                ("rebalance --copies", 35, "", 0)):
            self.assertEqual(self.asked(*line.split()), [action, "", node, [], amount, False])

    def test_rebalance(self):
        for options, action, amount in (
                ([], REBALANCE, 0), (["--stop"], STOP_MOVES, 0), (["--pause"], LIMIT_MOVES, 0),
                (["--resume"], LIMIT_MOVES, ANY_RATE), (["--limit", "10"], LIMIT_MOVES, 10 * 1024)):
            self.assertEqual(self.asked("rebalance", *options), [action, "", "", [], amount, False])

    # ---- wrong usage

    def test_wrong_usage_is_named_and_asks_nobody(self):
        for arguments, problem in (
                (["shard"], "the commands of shard are add"), (["node", "ad"], 'unknown command "ad"'),
                (["put", "k", "v"], 'did you mean "set"'), (["delete", "k"], 'did you mean "del"'), (["stauts"], 'did you mean "status"'),
                (["user", "delete", "u"], 'did you mean "remove"'), (["help", "gte"], 'did you mean "get"'), (["xyzzy"], "the commands are get"),
                (["heal", "after"], "DURATION is required"), (["heal", "after", "0s"], "from 1s to 30d"), (["heal", "after", "10"], "units"),
                (["heal", "of"], "not expected"), (["heal", "off", "after", "1m"], "not expected"),
                (["rebalance", "--copies", "--stop"], "excludes"), (["compression", "enable"], "the commands of compression are on, off"),
                (["shard", "add"], "SHARD is required"), (["shard", "weigh", "city"], "WEIGHT is required"),
                (["shard", "weigh", "city", "0"], "range 1 to 1000"), (["node", "add", "pune"], "--host is required"),
                (["node", "add", "pune", "--host", "0.0.0.0"], "use distrikvd --listen"),
                (["node", "add", "pune", "--host", "127.0.0.1", "--clients", "a b"], '"a b" is not an address or hostname'),
                (["node", "add", "pune", "--host", "127.0.0"], '"127.0.0" is not an IPv4 or IPv6 address'),
                (["rebalance", "--limit", "0"], "--limit"), (["rebalance", "--pause", "--stop"], "excludes --stop")):
            with self.subTest(arguments):
                self.expect(self.distrikv(*arguments), 2, problem)
        self.assertEqual(self.cluster.controls, [])

    def test_help_is_a_command_too(self):
        for command in [], ["get"], ["shard"], ["shard", "add"], ["backup", "list"]:
            shown = self.distrikv("help", *command, ask=())
            self.expect(shown, 0, " ".join(["Usage: distrikv", *command, "[OPTIONS]"]))
            self.assertEqual(shown.stdout, self.distrikv(*command, "--help", ask=()).stdout)

    def test_global_options_may_precede_help(self):
        node = self.cluster.nodes["alpha"].endpoint
        for words in ["--node", node, "help"], [f"--node={node}", "--json", "help"], ["help", "--node", node]:
            self.expect(self.distrikv(*words, "restore", ask=()), 0, "Usage: distrikv restore")
        self.expect(self.distrikv("--topology", "help", "restore", ask=()), 2, "DIR is required")

    def test_a_wrong_option_is_named_once(self):
        self.assertEqual(self.distrikv("set", "a", "1", "--ttl", "").stderr.count(b"--ttl"), 1)

    def test_a_refusal_is_shown_and_not_repeated(self):
        self.answer_in_turn((ERROR, [BAD_REQUEST, 'there is no node "pune"']))
        self.expect(self.distrikv("shard", "add", "town", "pune", "--fewer-copies"), 2, 'there is no node "pune"')

    def test_removing_what_is_not_there_fails_without_if_exists(self):
        for kind in "shard", "node":
            for options in [], ["--dry-run"], ["--json"]:
                self.expect(self.distrikv(kind, "remove", "typo", *options), 2, f'there is no {kind} "typo"', "--if-exists")
            self.expect(self.distrikv(kind, "remove", "typo", "--if-exists"), 0, f'there is no {kind} "typo"')

    def test_a_removal_that_times_out_says_how_to_repeat_it(self):
        self.cluster.on_control = lambda *_: (ERROR, [UNAVAILABLE, "no majority of the keepers"])
        self.expect(self.distrikv("node", "remove", "beta", timeout="0.5"), 3, "again with --if-exists")

    def test_a_removal_succeeds_although_its_last_attempt_finds_nothing(self):
        self.cluster.town = Town(slots=0, goal=0, weight=0)

        def lose_the_answer(*_):
            self.cluster.town = None
            self.answer_in_turn((CONTROL, ["done"]))
            return ERROR, [UNAVAILABLE, "no majority of the keepers"]
        self.cluster.on_control = lose_the_answer
        self.expect(self.distrikv("shard", "remove", "town"), 0, "done")

    def test_moving_a_running_node_says_to_restart_it(self):
        self.expect(self.distrikv("node", "move", "beta", "--host", "127.0.0.10"), 0, "beta is still running", "--join")

    def test_adding_a_shard_warns_if_it_gets_no_slots(self):
        self.expect(self.distrikv("shard", "add", "town", "gamma", "--volatile"), 0, "town gets no slots")
        self.assertEqual(self.distrikv("shard", "add", "town", "gamma", "--fewer-copies").stderr, b"")

    # ---- waiting

    def test_waits_until_all_is_done_and_says_what_for(self):
        self.cluster.town = Town(slots=0, goal=8192, copied=(1234, 5 << 20), left=300)
        self.answer_in_turn(under_way("8192 slots from city to town"), (CONTROL, ["done, in topology version 9"]))
        finished = self.distrikv("shard", "weigh", "town", "1")
        self.expect(finished, 0)
        self.assertEqual(finished.stdout.decode(), "done, in topology version 9\n")
        self.assertEqual(finished.stderr.decode().splitlines(),
                         ["8192 slots from city to town",
                          "8192 slots from city to town: 1234 records (5 MiB) copied, about 300 remaining"])
        self.assertEqual(self.actions(), [WEIGH_SHARD, WEIGH_SHARD])

    def test_does_not_begin_to_rebalance_again_once_somebody_may_have_stopped_it(self):
        self.answer_in_turn(under_way("820 slots"), under_way("20 slots"), (CONTROL, ["done"]))
        self.expect(self.distrikv("rebalance"), 0, "820 slots", "20 slots")
        self.assertEqual(self.actions(), [REBALANCE, AWAIT_MOVES, AWAIT_MOVES])

    def test_names_the_nodes_that_do_not_answer(self):
        self.cluster.down = {"gamma"}
        self.answer_in_turn(under_way("all copies of shard town are to be in sync"), (CONTROL, ["done"]))
        self.expect(self.distrikv("shard", "add", "town", "gamma", "--fewer-copies"), 0, "are to be in sync\n", "gamma is unreachable")

    def test_a_waiting_command_shows_the_problems_of_copies(self):
        self.cluster.said = {"alpha": (True, "serving", "the disk is nearly full")}
        self.answer_in_turn(under_way("820 slots"), (CONTROL, ["done"]))
        self.expect(self.distrikv("rebalance"), 0, "shard city on alpha: the disk is nearly full")

    def test_naming_keepers_waits_until_they_have_a_majority(self):
        self.cluster.silent_keepers = {"beta", "gamma"}
        admissions = iter([{"beta", "gamma"}])

        def admit(node):
            if node == "alpha" and self.cluster.controls:
                self.cluster.silent_keepers = next(admissions, set())
        self.cluster.on_status = admit
        self.expect(self.distrikv("node", "keepers", "alpha", "beta", "gamma"), 0)
        self.assertEqual(self.cluster.silent_keepers, set())

    def test_a_removal_that_waits_for_another_dead_node_says_to_remove_that_too(self):
        def lose_gamma(*_):
            self.cluster.down = {"gamma"}
            self.answer_in_turn((CONTROL, ["done"]))
            return under_way("shard city is to be in sync on gamma")
        self.cluster.on_control = lose_gamma
        self.expect(self.distrikv("node", "remove", "beta"), 0, "also run: distrikv node remove gamma")

    def test_gives_up_where_nothing_gets_under_way(self):
        self.cluster.on_control = lambda *_: (ERROR, [UNAVAILABLE, "no majority of the keepers"])
        self.expect(self.distrikv("rebalance", timeout="0.5"), 3, "no majority of the keepers")

    # ---- status

    def status(self):
        return json.loads(self.distrikv("status", "--json").stdout)

    def test_status_shows_slots_on_their_way(self):
        self.cluster.town = Town(slots=0, goal=8192, copied=(1234, 5 << 20), left=300)
        self.cluster.rate = 10 * 1024
        self.expect(self.distrikv("status"), 0,
                    "Migrating 8192 slots from city to town: 1234 records (5 MiB) copied, about 300 remaining.\n",
                    "Migration is limited to 10 MiB/s.")
        shown = self.status()
        self.assertEqual(shown["moves"], [{"from": "city", "to": "town", "slot_count": 8192, "copied_records": 1234,
                                           "copied_bytes": 5 << 20, "records_to_come": 300, "waits_until": ""}])
        self.assertEqual(shown["move_rate"], 10 * 1024)
        self.assertEqual([shard["slot_count"] for shard in shown["shards"]], [SLOTS, 0])

    def test_status_says_what_keeps_slots_from_moving(self):
        self.cluster.town = Town(slots=0, goal=8192)
        self.cluster.down = {"gamma"}
        self.expect(self.distrikv("status", timeout="1"), 0, "to town: waiting until shard town is available",
                    "shard town has no slots and cannot receive any")
        self.cluster.down = set()
        self.cluster.rate = 0
        self.expect(self.distrikv("status"), 0, "Migration is paused. For normal speed, run: distrikv rebalance --resume")

    def test_status_shows_shards_that_come_or_go(self):
        self.cluster.town = Town(slots=0, goal=0, weight=0)
        self.expect(self.distrikv("status"), 0, "Shard town has no slots: it is being added or removed", "--weight N")
        self.cluster.town = Town(slots=100, goal=0, weight=0)
        self.expect(self.distrikv("status"), 0, "Shard town is being removed and still has 100 slots", "shard remove town --if-exists")
        self.cluster.town = Town(slots=100, goal=100, weight=0)
        self.expect(self.distrikv("status"), 0, "migration was stopped", "keep the shard, run: distrikv shard add town gamma ",
                    "--weight N")

    def test_status_shows_nodes_that_are_being_removed(self):
        self.cluster.leaving = ["beta"]
        self.expect(self.distrikv("status"), 0,
                    "Node beta is being removed and is still replica of shard city. To finish, run: distrikv node remove beta --if-exists")
        self.assertEqual(self.status()["leaving"], ["beta"])

    def test_status_reports_a_removal_that_cannot_finish(self):
        self.cluster.in_sync, self.cluster.leaving = ["beta", "gamma"], ["beta"]
        self.assertEqual(self.status()["problems"], [])
        self.cluster.leaving = ["alpha", "beta", "gamma"]
        self.expect(self.distrikv("status"), 0, "! the removal of beta cannot finish: no other reachable node",
                    "distrikv node add beta --host ")


if __name__ == "__main__":
    unittest.main()
