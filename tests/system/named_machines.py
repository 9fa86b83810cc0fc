"""A cluster whose nodes have a network namespace each, with a private /etc/hosts and DNS server. Needs root."""

import ctypes
import os
import pathlib
import socket
import subprocess
import unittest
from collections.abc import Mapping, Sequence

from nodes import Cluster

NETWORK = "10.78.0."
GATEWAY = NETWORK + "1"  # the test's own address
CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000
HOSTS_BYTES = 2048


def system(command: str, *arguments: object) -> None:
    subprocess.run([*command.split(), *map(str, arguments)], check=True)


def isolate() -> None:
    """Moves this process into new network and mount namespaces for good, or skips the test."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS | CLONE_NEWNET) != 0:
        raise unittest.SkipTest(f"namespaces need root: {os.strerror(ctypes.get_errno())}")
    system("mount -n --make-rprivate /")
    if subprocess.run(f"ip link add switch address 02:00:00:00:00:01 up type bridge && ip address add {GATEWAY}/24 dev switch",
                      shell=True, check=False).returncode != 0:
        raise unittest.SkipTest("this system cannot create a network bridge")
    system("ip link set lo up")
    os.makedirs("/run/netns", exist_ok=True)
    system("mount -n -t tmpfs none /run/netns")


class NamedMachines(Cluster):
    """With `named`, node x is known as x.test, and otherwise by its address. Call isolate() first.

    DNS is not asked, until silence_dns().
    """

    def __init__(self, folder: pathlib.Path, shards: Mapping[str, Sequence[str]], keepers: Sequence[str],
                 named: bool = True, secure: bool = False) -> None:
        self.named = named
        self.addresses: dict[str, str] = {}
        self.names: dict[str, Sequence[str]] = {"localhost": ["::1", "127.0.0.1"]}
        self._dns: socket.socket | None = None
        self._files = {"hosts": "", "nsswitch.conf": "hosts: files\n", "host.conf": "multi on\n",
                       "resolv.conf": f"nameserver {GATEWAY}\noptions timeout:30 attempts:5\n"}
        self._files = {name: text for name, text in self._files.items() if os.path.exists(f"/etc/{name}")}
        for name, text in self._files.items():
            (folder / name).write_text(text, encoding="utf-8")
            system("mount -n --bind", folder / name, f"/etc/{name}")
        super().__init__(folder, shards, keepers, network=NETWORK, secure=secure)

    def close(self) -> None:
        super().close()
        if self._dns is not None:
            self._dns.close()
        for name in self._files:
            system(f"umount -n -l /etc/{name}")

    def launcher(self, node: str) -> list[str]:
        return ["nsenter", f"--net=/run/netns/{node}"]

    def new_host(self, node: str) -> str:
        """Makes the node's machine."""
        system("ip netns add", node)
        system(f"ip link add to-{node} master switch up type veth peer name eth0 netns", node)
        system(f"ip -n {node} link set lo up")
        self.plug({node: len(self.addresses) + 2})
        self.hosts[node] = f"{node}.test" if self.named else self.addresses[node]
        if self.credentials:
            self.manage_credentials("issue", "--node", node, "--host", self.hosts[node])
        return self.hosts[node]

    def plug(self, numbers: Mapping[str, int]) -> None:
        """Replaces each node's address with NETWORK + number, and updates its name.

        The MAC address follows the IP address, so that no ARP entry is ever stale.
        """
        for node, number in numbers.items():
            self.addresses[node] = f"{NETWORK}{number}"
            subprocess.run(["ip", "-n", node, "-batch", "-"], text=True, check=True, input=(
                f"address flush dev eth0\nlink set eth0 address 02:00:00:00:00:{number:02x} up\n"
                f"address add {self.addresses[node]}/24 dev eth0\n"))
            if not self.named:
                self.hosts[node] = self.addresses[node]
        self.set_names({f"{node}.test": [self.addresses[node]] for node in numbers})

    def set_names(self, names: Mapping[str, Sequence[str]]) -> None:
        self.names.update(names)
        text = "".join(f"{address} {name}\n" for name, addresses in self.names.items() for address in addresses)
        with open(self.folder / "hosts", "r+", encoding="utf-8") as file:  # a reader must never find it truncated
            file.write(text.ljust(HOSTS_BYTES, "\n"))

    def silence_dns(self) -> None:
        """From now on, the lookup of a name that is not in /etc/hosts takes minutes in new processes."""
        (self.folder / "nsswitch.conf").write_text("hosts: files dns\n", encoding="utf-8")
        self._dns = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._dns.bind((GATEWAY, 53))
