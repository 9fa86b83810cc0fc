"""The choice of a core, and what counts as left for an operator."""

import pathlib
import random
import tempfile
import unittest

from core import choose_core
from journal import DAMAGED_COPY
from leftovers import leftovers_in


class Core(unittest.TestCase):
    def cores(self, keepers: str, in_sync: str) -> set[str]:
        topology = {"nodes": [{"name": name} for name in "abcd"], "keepers": list(keepers),
                    "shards": [{"primary": "a", "replicas": ["b", "c"], "in_sync": list(in_sync)}]}
        return {"".join(sorted(choose_core(topology, random.Random(seed)))) for seed in range(100)}

    def test_the_primary_stays_away_if_a_replica_is_in_sync(self) -> None:
        self.assertEqual(self.cores("abc", "b"), {"bc", "bcd"})

    def test_it_keeps_the_last_copy_in_sync_and_most_keepers(self) -> None:
        self.assertEqual(self.cores("d", ""), {"ad", "abd", "acd"})


class Leftovers(unittest.TestCase):
    def test_only_a_damaged_copy_may_stay(self) -> None:
        data = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        expected = {"damaged-s1-1": DAMAGED_COPY, "damaged-s2-1": None, "replaced-s1-1": None, "kept-s3-1": None,
                    "set-aside/s1-copy-1.writes": None, "set-aside/s1-tail-1.writes": None}
        for name in *expected, "shard-s1":
            (data / name).mkdir(parents=True)
        self.assertEqual({str(path.relative_to(data)): why for path, why in leftovers_in(data, {"s1"})}, expected)
