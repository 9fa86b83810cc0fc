"""The upgrade from 0.3.0. It repeats the tests of the upgrade from 0.2.0, and adds what topology format 8 needs."""

import test_enable_resilience as earlier
from nodes import PROGRAMS, eventually


class Upgrade(earlier.Upgrade):
    commit = "04e6016"

    def test_min_in_sync_stays_and_a_released_node_that_joins_later_is_named(self) -> None:
        self.start_released()
        self.released_cli("min-in-sync", "1")
        self.restart(*"abc")
        self.assertEqual(self.nodes.http("a", "PUT", "/v1/enable").status, 200)
        eventually(lambda: "min_in_sync is 1" in self.nodes.cli("status").stdout, "status reports the setting")
        self.nodes.join("new", "a")
        self.nodes.wait_ready("new")
        self.nodes.programs = self.release(self.commit)
        self.nodes.join("old", "a")
        self.nodes.programs = PROGRAMS
        eventually(lambda: "node old runs a release before 0.5.0" in self.nodes.cli("status").stdout, "status names the node")
