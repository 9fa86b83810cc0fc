"""A second cluster from a look-alike topology file, which takes over addresses of the cluster under test."""

import random
import re

from machines import NETWORK, Machines, address_of, system
from nodes import Cluster, eventually

FIRST_HOST = 230
HTTP_PORT = 8081  # a plain HTTP client cannot tell one cluster from another
RECORDS = "".join(f"stranger/{number}\t{number}\n" for number in range(10, 50))


class Strangers(Cluster):
    """Runs only during a takeover. One node then has the machine and the address of a stopped node of `first`."""

    def __init__(self, first: Machines, choice: random.Random) -> None:
        folder = first.folder / "strangers"
        folder.mkdir()
        super().__init__(folder, {}, first.first_nodes, network=NETWORK)
        self._first, self._choice = first, choice
        self._homes = {node: f"{NETWORK}{FIRST_HOST + number}" for number, node in enumerate(self.first_nodes)}
        self._machines: dict[str, str] = {}
        self.hosts = dict(self._homes)
        for host in self._homes.values():
            system(f"ip address add {host}/24 dev switch")
        self.topology_file.write_text(re.sub(
            r'name = "(\w+)"\nhost = ".*"\n', lambda node: f'name = "{node[1]}"\nhost = "{self._homes[node[1]]}"\nhttp = {HTTP_PORT}\n',
            first.topology_file.read_text(encoding="utf-8")), encoding="utf-8")
        if first.credentials:
            self.secure()

    def launcher(self, node: str) -> list[str]:
        return self._first.launcher(self._machines[node]) if node in self._machines else []

    def cli_succeeds(self, *arguments: str, text: str = "") -> None:
        eventually(lambda: self.cli(*arguments, text=text).returncode == 0, f"the second cluster runs {arguments}")

    def bootstrap(self) -> None:
        """An import raises the topology version, and a zone changes the layout."""
        self.start(*self.first_nodes)
        self.cli_succeeds("import", text="key\tvalue\n" + RECORDS)
        if self._choice.random() < 0.7:
            self.cli_succeeds("node", "zone", self.first_nodes[0], "elsewhere")
        self.kill(*self.first_nodes)

    def take_over(self, machine: str) -> str:
        """Starts all nodes, and returns the one at the address of `machine`. It has the same id, if it can."""
        node = machine if machine in self._homes else self._choice.choice(self.first_nodes)
        self._machines = {node: machine}
        self.hosts = {**self._homes, node: address_of(self._first.hosts[machine])}
        if self.credentials:
            self.manage_credentials("issue", "--node", node, "--host", self.hosts[node])
        self.options = ["--new-hosts", ",".join(f"{name}={host}" for name, host in self.hosts.items())]
        self.start(*self.first_nodes)
        return node

    def check(self) -> None:
        """It must serve its own keys, and no others."""
        eventually(lambda: self.cli("scan").stdout == RECORDS, "the second cluster has exactly its own keys")
        assert self.running() == self.first_nodes, f"only these nodes of the second cluster run: {self.running()}"
        assert not list(self.folder.glob("*/data/split-*")), "a node of the second cluster has set its data aside"
