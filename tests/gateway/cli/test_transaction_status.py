"""What `distrikv status` says about transactions, among scripted nodes."""

from scripted_cluster import ScriptedTest


class TransactionStatusTest(ScriptedTest):
    def test_all_is_well_only_when_no_key_stays_locked(self):
        self.cluster.in_sync = ["beta", "gamma"]
        self.cluster.transactions = {"alpha": [7, 2, 1, []], "beta": [3, 1, 0, []]}
        self.expect(self.distrikv("status"), 0, "10 committed, 3 restarted", "All is well")
        self.cluster.transactions["alpha"][3] = [["town", 4, 9500]]
        finished = self.distrikv("status")
        self.expect(finished, 0, "! shard city: 4 keys stay locked by transactions that wait for shard town, for up to 9 s")
        self.assertNotIn("All is well", finished.stdout.decode())
