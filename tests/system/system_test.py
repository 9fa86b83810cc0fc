"""The base class of tests that use real nodes as an operator does."""

import http.client
import importlib.util
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest
import urllib.parse
from collections.abc import Iterator, Mapping, Sequence

from named_machines import isolate
from nodes import PATIENCE_S, ROOT, Cluster, eventually

RING = {"s1": ["a", "b"], "s2": ["b", "c"], "s3": ["c", "a"]}
RELEASES = ("0c52350",)  # those whose programs are supported, oldest first


def release_folder(commit: str) -> pathlib.Path | None:
    return next(filter(pathlib.Path.is_dir, [ROOT / "build/released" / commit, ROOT.parent / "shared/released" / commit]), None)


class SystemTest(unittest.TestCase):
    def cluster(self, shards=RING, keepers=("a", "b", "c"), start=True, **options):
        """A cluster that ends with the test. If the test fails, the ends of its logs go to standard error."""
        folder = self.enterContext(tempfile.TemporaryDirectory())
        cluster = Cluster(pathlib.Path(folder), shards, keepers, **options)
        self.addCleanup(self.print_logs, cluster)
        self.addCleanup(cluster.close)
        if start:
            cluster.start(*cluster.first_nodes)
            cluster.wait_ready(*cluster.first_nodes)
        return cluster

    def upgrade_from(self, commit: str, cluster: Cluster) -> Cluster:
        """Bootstraps the cluster with a release and restarts it with this one. It can then be downgraded."""
        programs = cluster.programs
        for cluster.programs in self.release(commit), programs:
            for node in cluster.running():
                cluster.stop(node)
            cluster.start(*cluster.first_nodes)
            cluster.wait_ready(*cluster.first_nodes)
        return cluster

    def stored_cluster(self, archive: str, shards: Mapping[str, Sequence[str]], keepers: Sequence[str]) -> Cluster:
        """A stopped cluster on folders from tests/e2e/released. They record their addresses, so the process moves to its own network."""
        isolate()
        cluster: Cluster = self.cluster(shards, keepers, start=False, network="127.0.0.")
        cluster.unpack(archive)
        return cluster

    def run(self, result=None):
        self._result = result if result is not None else self.defaultTestResult()
        self._problems_before = self._problems()
        return super().run(self._result)

    def _problems(self):
        return len(self._result.failures) + len(self._result.errors)

    def print_logs(self, cluster):
        """The logs of tests that passed would push those of a failed one out of the report."""
        if self._problems() == self._problems_before:
            return
        for node in cluster.processes:
            print(f"---- {node}", *cluster.log(node).splitlines()[-15:], sep="\n", file=sys.stderr)

    def require_strace(self) -> None:
        if subprocess.run(["strace", "-o", os.devnull, "true"], check=False).returncode != 0:
            self.skipTest("needs the right to trace")

    def wait_for_line(self, cluster: Cluster, node: str, text: str, count: int = 1) -> None:
        eventually(lambda: cluster.log(node).count(text) >= count, f"{node} logs {text!r}")

    def wait_for_match(self, cluster: Cluster, node: str, pattern: str) -> None:
        eventually(lambda: re.search(pattern, cluster.log(node)), f"{node} logs {pattern!r}")

    def assert_logged_times(self, cluster: Cluster, node: str, text: str, count: int) -> None:
        self.wait_for_line(cluster, node, text, count)
        self.assertEqual(cluster.log(node).count(text), count, text)

    def succeeds(self, result):
        """Returns the output of a command that must exit with 0."""
        self.assertEqual(result.returncode, 0, f"{result.args}\n{result.stdout}{result.stderr}")
        return result.stdout

    def fencing_token(self, cluster: Cluster) -> tuple[int, ...]:
        printed = self.succeeds(cluster.cli("lock", "fence", "--timeout", "1m", "--", "printenv", "DISTRIKV_LOCK_TOKEN"))
        return tuple(map(int, printed.split("-")))

    def watch(self, cluster: Cluster, after: str = "", prefix: str = "") -> Iterator[dict[str, str]]:
        """Yields the fields of each event. Ends after a minute of nothing but heartbeats."""
        connection = http.client.HTTPConnection(cluster.hosts["a"], 8080, timeout=PATIENCE_S)
        connection.request("GET", f"/v1/watch?prefix={urllib.parse.quote(prefix)}",
                           headers={"Last-Event-ID": after} if after else {})
        fields: dict[str, str] = {}
        heartbeats = 0
        for line in self.enterContext(connection.getresponse()):
            name, _, value = line.decode().strip().partition(": ")
            heartbeats += name == ":"
            if name:
                fields[name] = value
            elif "event" in fields:
                yield fields
                fields, heartbeats = {}, 0
            elif heartbeats > PATIENCE_S:
                return

    def release(self, commit):
        """The folder with the programs and the Python client of a release. Skips the test if it is missing."""
        return release_folder(commit) or self.skipTest(f"release {commit} is not built: run scripts/build-releases")

    def released_package(self, commit):
        spec = importlib.util.spec_from_file_location(f"distrikv_{commit}",
                                                      self.release(commit) / "python-distrikv/__init__.py")
        package = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(package)
        return package
