"""The drills that CI leaves out, and routine work, which needs nobody on call."""

import re

from drills import DRILLS, FOUR_NODES, IN_CI, DrillTest
from on_call import Site


class Drills(DrillTest, drills=[name for name in DRILLS if name not in IN_CI]):
    def test_a_rolling_restart_under_writes_gives_no_alert_and_no_warning(self) -> None:
        site = Site(self, FOUR_NODES, speedup=6)  # each node has 20 s to return
        for node in site.nodes:
            self.assertEqual(site.cluster.stop(node), 0)
            site.start(node)
            site.wait_until_well()
            site.application.wait_for_writes()
        self.assert_all_is_well(site)
        self.assertEqual(site.prometheus.ever_fired(), set())
        self.assertEqual(re.findall(r"(?m)^\S+ (?:warning|error) .*", "".join(map(site.cluster.log, site.nodes))), [])
