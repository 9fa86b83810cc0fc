"""The soak must find a leak, and nothing else."""

import contextlib
import os
import unittest

from footprint import DESCRIPTORS, MEMORY, Footprint, footprint_of, growth_problems


class Growth(unittest.TestCase):
    def test_leaked_descriptors_are_named(self):
        samples = []
        with contextlib.ExitStack() as leaked:
            for _ in range(30):
                leaked.enter_context(open(os.devnull, "rb"))
                samples.append(footprint_of(os.getpid()))
        # The samples themselves take memory, which may count as growth too.
        [problem] = [problem for problem in growth_problems(samples) if problem.startswith(DESCRIPTORS)]
        self.assertIn("descriptors: null rose", problem)

    def test_leaked_memory_is_found_under_a_sawtooth(self):
        [problem] = growth_problems([Footprint({MEMORY: 200 * n + 8000 * (n % 5)}) for n in range(120)])
        self.assertIn("memory", problem)

    def test_a_warm_up_a_sawtooth_and_a_burst_are_flat(self):
        samples = [Footprint({MEMORY: 1000 * min(n, 40) + 8000 * (n % 5), DESCRIPTORS: 500 if n == 119 else min(n, 40)})
                   for n in range(120)]
        self.assertEqual(growth_problems(samples), [])
