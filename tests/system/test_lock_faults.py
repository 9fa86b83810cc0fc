"""The locks of all client libraries under faults. The cases are in tests/conformance."""

import sys

from nodes import ROOT
from system_test import SystemTest

sys.path.append(str(ROOT / "tests/conformance"))
import lock_fault_cases as cases  # noqa: E402

ONE_NODE = {"shards": {"s1": ["a"]}, "keepers": ["a"]}


class LockFaults(SystemTest):
    def test_a_holder_that_is_refused_loses_its_lock(self) -> None:
        cases.a_holder_that_is_refused_loses_its_lock(self.cluster(**ONE_NODE, secure=True))

    def test_a_command_whose_holder_is_refused_is_ended(self) -> None:
        cases.a_command_whose_holder_is_refused_is_ended(self.cluster(**ONE_NODE, secure=True))

    def test_a_lock_stays_lost_after_its_time_of_trust(self) -> None:
        cases.a_lock_stays_lost_after_its_time_of_trust(self.cluster(**ONE_NODE))

    def test_a_waiter_outlasts_an_outage_that_began_before_it(self) -> None:
        cases.a_waiter_outlasts_an_outage_that_began_before_it(self.cluster(**ONE_NODE))

    def test_a_wait_for_a_prefix_outlasts_an_outage_that_began_before_it(self) -> None:
        cases.a_wait_for_a_prefix_outlasts_an_outage_that_began_before_it(self.cluster(**ONE_NODE))
