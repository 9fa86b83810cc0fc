"""A drill: copies of the data folders start with --new-hosts beside the cluster, and their other options are out of date."""

import pathlib
import random
import shutil
import time

from machines import NETWORK, SMALL_LIMITS, Machines, system
from nodes import Cluster, eventually

FIRST_HOST = 200
DRILL_S = 90
PARTIAL_S = 4  # the copy of one node calls the original's nodes for so long


def copy_folder(source: pathlib.Path, destination: pathlib.Path) -> None:
    """Replaces `destination`."""
    shutil.rmtree(destination, ignore_errors=True)
    destination.parent.mkdir(exist_ok=True)
    system("cp -a --sparse=always", source, destination)


class Drill(Cluster):
    """The original's own checks find any write of the drill that reaches it, and any key that the drill deletes."""

    def __init__(self, original: Machines, choice: random.Random) -> None:
        folder = original.folder / "drill"
        folder.mkdir()
        super().__init__(folder, {}, original.first_nodes, network=NETWORK)
        self._original, self._choice = original, choice
        self.hosts = {node: f"{NETWORK}{FIRST_HOST + number}" for number, node in enumerate(self.first_nodes)}
        for host in self.hosts.values():
            system(f"ip address add {host}/24 dev switch")

    def run(self) -> None:
        """Needs a healthy original."""
        original = self._original
        for node in self.first_nodes:
            original.freeze(node)
        time.sleep(0.05)  # until all their threads have stopped
        for node in self.first_nodes:
            copy_folder(original.data(node), self.data(node))
        for node in self.first_nodes:
            original.thaw(node)
        if self._choice.random() < 0.7:  # the original gets a newer layout
            zone = f"zone-{self._choice.randrange(1000)}"
            for node in self.first_nodes:
                eventually(lambda: original.cli("node", "zone", node, f"{zone}-{node}").returncode == 0, "the original changes")
        self._choice.choice([self._run_all, self._run_all, self._run_one])()
        self.kill(*self.processes)
        self._check_original()
        original.journal.count("drills")

    def _start(self, nodes: list[str], with_new_hosts: bool) -> None:
        original = self._original
        for node in nodes:
            source = self._choice.choice([["--topology", str(original.topology_file)],
                                          ["--join", ",".join(map(original.rpc, self.first_nodes))],
                                          ["--initial-hosts", ",".join(original.hosts.values())]])
            self.options = list(SMALL_LIMITS)
            for option in self._choice.sample(["--host", "--clients"], self._choice.randint(0, 2)):
                self.options += [option, original.hosts[node]]
            if with_new_hosts:
                self.options += ["--new-hosts", ",".join(f"{one}={self.hosts[one]}" for one in nodes)]
            original.journal.note(f"drill: start {node} with {' '.join([*source, *self.options])}")
            self.start(node, source=source)

    def _succeeds(self, *arguments: str) -> None:
        eventually(lambda: self.cli(*arguments).returncode == 0, f"the drill runs {arguments}", DRILL_S, interval_s=0.5)

    def _run_all(self) -> None:
        """The drill's command stores its addresses, so that it can restart without --new-hosts."""
        for with_new_hosts in True, False:
            self.kill(*self.processes)
            self._start(self.first_nodes, with_new_hosts)
            self._succeeds("node", "zone", self.first_nodes[0], "drill")
            self._succeeds("del-all", "--everything")
            self._succeeds("set", "drill", "1")
            eventually(lambda: self.cli("scan").stdout == "drill\t1\n", "the drill has only its own key", DRILL_S, interval_s=0.5)

    def _run_one(self) -> None:
        """The list names one node. Its original is down at first, or the copy would find it and exit."""
        node = self._choice.choice(self.first_nodes)
        self._original.kill(node)
        self._start([node], with_new_hosts=True)
        eventually(lambda: self.http(node, "GET", "/healthz").status == 200, "the copy runs")
        self._original.revive(node)
        for command in ["del-all", "--everything"], ["set", "drill", "1"], ["node", "zone", node, "drill"]:
            done = self.cli(*command, "--timeout", str(PARTIAL_S), through=[node])
            assert done.returncode != 0, f"the copy of one node of three has run {command}"

    def _check_original(self) -> None:
        original = self._original
        topology = original.look(timeout_s=10)
        assert "site" not in topology and all(node["peer"].startswith(original.hosts[node["name"]] + ":") and node.get("zone") != "drill"
                                              for node in topology["nodes"]), f"the drill has changed the original: {topology}"
        eventually(lambda: original.http(self.first_nodes[0], "GET", "/v1/kv/drill").status == 404, "the original lacks the drill's key")
