"""The benchmarks notice other work on the machine."""

import contextlib
import io
import itertools
import os
import pathlib
import sys
import tempfile
import unittest
from unittest import mock

from nodes import ROOT

sys.path.append(str(ROOT / "tests/bench"))

import idle


class Idle(unittest.TestCase):
    def attempts(self, *shares):
        """How many attempts --require-idle makes, if other programs and the hypervisor take these shares."""
        measure, others = mock.Mock(side_effect=itertools.count(1)), mock.Mock(side_effect=shares)
        with mock.patch.multiple(idle, is_required=True, PAUSE_SECONDS=0, watch_others=lambda: others), contextlib.redirect_stderr(io.StringIO()):
            self.assertEqual(idle.undisturbed(measure), measure.call_count, "the result is that of the last attempt")
        return measure.call_count

    def test_other_programs_and_the_hypervisor_have_their_own_limits(self):
        self.assertEqual(self.attempts((0.04, 0.09)), 1)
        self.assertEqual(self.attempts((0.06, 0), (0, 0.11), (0, 0)), 3)

    def test_it_gives_up_on_a_busy_machine(self):
        with self.assertRaisesRegex(idle.Disturbed, "other programs took 50% of the CPU time, and the hypervisor 2%"):
            self.attempts(*[(0.5, 0.02)] * idle.MAX_ATTEMPTS)

    def test_only_what_other_programs_use_during_a_measurement_counts(self):
        proc = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (proc / "stat").write_text("cpu 0 0 0 0 0 0 0 0 0 0\n")
        self.enterContext(mock.patch.object(idle, "PROC", proc))
        self.enterContext(mock.patch.object(idle.os, "getpid", return_value=20))
        self.enterContext(mock.patch.object(idle.time, "monotonic", side_effect=[0, 1]))

        def account(pid, parent, own, children=0):
            (proc / str(pid)).mkdir(exist_ok=True)
            (proc / str(pid) / "stat").write_text(f"{pid} (a) name) S {parent} {'0 ' * 9}{own} 0 {children} 0\n")

        for pid, parent in (1, 0), (2, 0), (3, 2), (10, 1), (20, 1), (21, 20):
            account(pid, parent, 1000)
        others = idle.watch_others()
        account(3, 2, 1050)  # a kernel thread
        account(21, 20, 1050)  # a measured server
        (proc / "10/stat").unlink()
        account(1, 0, 1000, children=1007)
        (proc / "stat").write_text("cpu 0 0 0 0 0 0 0 9 0 0\n")
        capacity = os.sysconf("SC_CLK_TCK") * os.cpu_count()
        self.assertEqual(others(), (7 / capacity, 9 / capacity))
