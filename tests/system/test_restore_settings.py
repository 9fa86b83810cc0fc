"""A restore into a new cluster names the settings that differ from the backup's."""

import re

import test_restore_safety as safety
from nodes import PATIENCE_S, PROGRAMS


class Settings(safety.RestoreTest):
    def replace_cluster(self):
        self.nodes = self.cluster({"s1": ["a", "b"]}, ["a"])

    def configure(self, *commands):
        for command in commands:
            self.succeeds(self.nodes.cli(*command.split(), f"--timeout={PATIENCE_S}"))

    def adopt(self, *codes):
        """Runs the commands of these warnings, after which they must be gone."""
        warnings = self.restore("--dry-run")["warnings"]
        self.assertEqual(list(warnings), list(codes))
        for message in warnings.values():
            command = re.split("(?i)run: ", message)[1]
            self.paste(command.replace("&& ", f"&& {PROGRAMS}/"))
        self.assertEqual(self.restore("--dry-run")["warnings"], {})

    def test_a_new_cluster_is_told_how_to_get_each_setting(self):
        self.replace_cluster()
        self.configure("set k v", "quota set q/ 1MiB --evict")
        self.back_up()
        defaults = self.backup
        self.configure("min-in-sync 2", "heal after 30m", "rebalance --limit 7", "compression on")
        self.backup += " 2"
        self.succeeds(self.nodes.cli("backup", self.backup))

        self.replace_cluster()
        self.configure("quota set q/ 2MiB")
        self.assertRegex(self.restore("--dry-run")["warnings"]["healing_differs"], "was after 30m .* is after 10m .* distrikv heal after 30m --node")
        self.assertEqual(list(self.restore("--prefix", "k", "--dry-run")["warnings"]), ["compression_off"])
        self.adopt("compression_off", "min_in_sync_differs", "healing_differs", "move_rate_differs", "quota_differs")
        self.backup = defaults
        self.adopt("min_in_sync_differs", "healing_differs", "move_rate_differs", "compression_on")

    def test_fast_failover_is_compared_too(self):
        self.nodes = self.cluster({"s1": ["a"]}, ["a"], start=False)
        file = self.nodes.topology_file
        file.write_text(file.read_text().replace("[cluster]\n", '[cluster]\nfailover = "fast"\n'))
        self.nodes.start("a")
        self.nodes.wait_ready("a")
        self.configure("set k v", "heal off")
        self.back_up()
        self.nodes = self.cluster({"s1": ["a"]}, ["a"])
        warnings = self.restore()["warnings"]
        self.assertEqual(list(warnings), ["healing_differs", "failover_differs"])
        self.assertIn("topology new --failover fast", warnings.pop("failover_differs"))
        for message in warnings.values():
            self.paste(message.split("Run: ")[1])
        self.assertEqual(set(self.restore("--everything")["warnings"]), {"failover_differs"})
