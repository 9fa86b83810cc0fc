"""The base class of tests that use real nodes as an operator does."""

import pathlib
import sys
import tempfile
import unittest

from nodes import ROOT, Cluster

RING = {"s1": ["a", "b"], "s2": ["b", "c"], "s3": ["c", "a"]}


class SystemTest(unittest.TestCase):
    def cluster(self, shards=RING, keepers=("a", "b", "c"), start=True, **options):
        """A cluster that ends with the test. The ends of its logs go to standard error."""
        folder = self.enterContext(tempfile.TemporaryDirectory())
        cluster = Cluster(pathlib.Path(folder), shards, keepers, **options)
        self.addCleanup(self.print_logs, cluster)
        self.addCleanup(cluster.close)
        if start:
            cluster.start(*cluster.first_nodes)
            cluster.wait_ready(*cluster.first_nodes)
        return cluster

    def print_logs(self, cluster):
        for node in cluster.processes:
            print(f"---- {node}", *cluster.log(node).splitlines()[-15:], sep="\n", file=sys.stderr)

    def succeeds(self, result):
        """Returns the output of a command that must exit with 0."""
        self.assertEqual(result.returncode, 0, f"{result.args}\n{result.stdout}{result.stderr}")
        return result.stdout

    def release(self, commit):
        """The folder with the programs and the Python client of a release. Skips the test if it is missing."""
        folder = ROOT.parent / "shared/released" / commit
        if not folder.is_dir():
            self.skipTest(f"the programs of release {commit} are not in ../shared/released")
        return folder
