"""A wrong cleanup job that runs for 15 seconds."""

from wrong_cleanup import WrongCleanupTest


class LongCleanup(WrongCleanupTest):
    def test_every_key_returns_after_a_failover_and_a_migration(self):
        self.check_job_under_a_backup(job_s=15, calm_s=3, migration=("shard", "weigh", "s1", "3"))

    def test_every_key_returns_if_the_backup_ends_before_the_mistake(self):
        self.check_job_after_the_backup(job_s=15)
