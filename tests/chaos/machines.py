"""A cluster in which each node has a network namespace and a small disk, and every exit is checked.

Use it only inside the private network and mount namespaces that run.py makes. They end with the run.
"""

import collections
import json
import pathlib
import random
import re
import subprocess
import threading
from collections.abc import Mapping, Sequence
from typing import Any

import chart_machines
from journal import Journal
from nodes import NO_ANSWER, Cluster, poll, request
from sickness import Disk

NETWORK = "10.77.0."
NAME_PREFIX = "host-"  # host-5 is the name of 10.77.0.5
DISK_BYTES = 96 << 20
# Small limits make checkpoints and new log segments frequent.
SMALL_LIMITS = ["--memtable", "1MiB", "--memtable-max", "8MiB", "--log-segment", "1MiB"]
FREQUENT_SCRUBS = ["--scrub-interval", "1s", "--scrub-rate", "100MiB"]
MAX_THREADS = 4
HEALTH_S = 5  # the wait for a healthy cluster; a dropped replica must first keep pace for 2 s or more
NOWHERE = "02:00:00:00:00:00"  # no interface has this address, so packets for it vanish


def system(command: str, *arguments: object) -> None:
    subprocess.run([*command.split(), *map(str, arguments)], check=True)


def address_of(host: str) -> str:
    return re.sub(f".*{NAME_PREFIX}", NETWORK, host)


def members(shard: Mapping[str, Any]) -> list[str]:
    return [shard["primary"], *shard["replicas"]]


def by_name(entries: Sequence[Any]) -> dict[str, Any]:
    return {entry["name"]: entry for entry in entries}


class Machines(Cluster):
    disk_bytes = DISK_BYTES

    def __init__(self, folder: pathlib.Path, shards: Mapping[str, Sequence[str]], keepers: Sequence[str],
                 journal: Journal, seed: int, named: bool = False, short_of_memory: bool = False, ext4: bool = False) -> None:
        self._ext4 = ext4
        self.disks: dict[str, Disk] = {}  # with `ext4`: those that can be sick
        self.short_of_memory = short_of_memory
        if named:
            (folder / "hosts").write_text("".join(f"{NETWORK}{n} {NAME_PREFIX}{n}\n" for n in range(2, 255)), encoding="utf-8")
            system("mount -n --bind", folder / "hosts", "/etc/hosts")
        system("mount -n -t tmpfs none /run")  # for `ip netns`
        system("ip link add switch address 02:00:00:00:00:01 up type bridge")
        system(f"ip address add {NETWORK}1/24 dev switch")
        self.journal = journal
        self.lock = threading.RLock()
        self.topology: dict[str, Any] = {"version": -1}  # the newest that a node has reported
        self.disk_was_exhausted = False
        self.was_wiped = False  # some folder is gone for good
        self.is_unaided = False  # see seed_kinds.py
        self.damaged_shards: dict[str, set[str]] = collections.defaultdict(set)  # by node: a fault has damaged those copies
        self.taken_over: str | None = None  # another cluster uses this node's address
        self._exit_checked: set[subprocess.Popen[bytes]] = set()
        self._may_refuse: set[subprocess.Popen[bytes]] = set()
        super().__init__(folder, shards, keepers, network=NAME_PREFIX if named else NETWORK)
        self.old_nodes: dict[str, pathlib.Path] = {}  # those that still run a release, with its folder
        self.options = list(SMALL_LIMITS)
        if short_of_memory:
            self.options = ["--memory", "160MiB", "--idle-after", "1", "--memtable-log", "1MiB", "--log-segment", "1MiB"]
        self._seed = seed
        self._thread_choices: dict[str, random.Random] = {}  # by node, so that the order of the starts does not matter
        self.options += FREQUENT_SCRUBS

    def new_host(self, node: str) -> str:
        with self.lock:
            if node not in self.hosts:
                system("ip netns add", node)
                system(f"ip link add to-{node} master switch up type veth peer name eth0 netns", node)
                for device in ("lo", "eth0"):
                    system(f"ip -n {node} link set {device} up")
                self.data(node).parent.mkdir()
                if self._ext4:
                    self.disks[node] = Disk(self.data(node).parent, self.disk_bytes)
                elif not self.short_of_memory:  # a tmpfs is always cached
                    system(f"mount -n -t tmpfs -o size={self.disk_bytes} none", self.data(node).parent)
            host = super().new_host(node)
            system(f"ip -n {node} address add {address_of(host)}/24 dev eth0")
            return host

    def manage_credentials(self, command: str, *arguments: str) -> None:
        with self.lock:
            self.journal.note(f"distrikv credentials {command} {' '.join(arguments)}")
            super().manage_credentials(command, *arguments)

    def launcher(self, node: str) -> list[str]:
        return ["nsenter", f"--net=/run/netns/{node}"]

    def command_line(self, node: str, arguments: Sequence[str]) -> list[str]:
        if release := self.old_nodes.get(node):
            return [*self.launcher(node), str(release / "distrikvd"), *arguments, *SMALL_LIMITS]
        threads = self._thread_choices.setdefault(node, random.Random(f"{self._seed} threads {node}")).randint(1, MAX_THREADS)
        return super().command_line(node, [*arguments, "--threads", str(threads)])

    def join(self, node: str, *through: str) -> None:
        with self.lock:
            # An empty node cannot know which cluster is meant.
            super().join(node, *([other for other in through if other != self.taken_over] or self.running()))
            self._may_refuse.add(self.processes[node])  # the cluster may be unable to add a node now

    def revive(self, node: str, by_join: bool = False) -> None:
        """Starts the node unless it runs: as before, or with `--join` and all other nodes."""
        with self.lock:
            if node in self.running():
                return
            self.check_exits()
            others = ",".join(self.rpc(other) for other in self.hosts if other != node)
            is_empty = not (self.data(node) / "node.json").exists()
            self.journal.note(f"start {node}")
            self.evict(node)
            self.start(node, source=["--join", others] if by_join or node not in self.first_nodes else None)
            if is_empty:
                self._may_refuse.add(self.processes[node])  # it cannot know whether it was removed

    def kill(self, *nodes: str) -> None:
        with self.lock:
            self.check_exits()
            self._exit_checked.update(self.processes[node] for node in nodes)
            super().kill(*nodes)

    def check_exits(self) -> None:
        with self.lock:
            for node, process in self.processes.items():
                if process in self._exit_checked or (code := process.poll()) is None:
                    continue
                self._exit_checked.add(process)
                last_line = "".join(self.log(node).splitlines()[-1:])
                self.journal.note(f"{node} exited with {code}")
                is_refusal = code == 2 and process in self._may_refuse or code == 3 and "No space left" in last_line
                if code != 0 and not is_refusal:
                    self.journal.violation("crash", f"node {node} exited with {code}; its log ends: {last_line}")

    def cut(self, sender: str, host: str) -> None:
        system(f"ip -n {sender} neighbour replace {address_of(host)} lladdr {NOWHERE} nud permanent dev eth0")

    def reconnect(self, sender: str) -> None:
        system(f"ip -n {sender} neighbour flush dev eth0 nud permanent")

    def look(self, timeout_s: float = 0.3) -> dict[str, Any]:
        """Asks all running nodes, and returns the newest topology."""
        for node in self.running():
            try:
                response = request(f"{self.hosts[node]}:8080", "GET", "/v1/topology", timeout_s=timeout_s)
            except NO_ANSWER:
                continue
            with self.lock:
                if response.status == 200 and response.json()["version"] > self.topology["version"]:
                    self.topology = response.json()
        return self.topology

    def nodes(self) -> list[str]:
        return list(by_name(self.topology["nodes"]))

    def status(self) -> dict[str, Any]:
        status = json.loads(self.cli("status", "--json", "--timeout", "2").stdout)
        return {"problems": [status["error"]["message"]], "nodes": [], "shards": []} if "error" in status else status

    def findings(self, code: str) -> list[Any]:
        return [finding for finding in self.status().get("findings", []) if finding["code"] == code]

    def copies_on(self, node: str) -> list[Any]:
        """As the node reports them. Empty if it does not answer."""
        try:
            return list(request(f"{self.hosts[node]}:8080", "GET", "/v1/status", timeout_s=1).json().get("members", []))
        except NO_ANSWER:
            return []

    def becomes_healthy(self) -> bool:
        return bool(poll(lambda: not self.status()["problems"], HEALTH_S, interval_s=0.5))

    def awaits_keepers(self) -> bool:
        """Whether most keepers have come back empty, so that the nodes wait for their folders or for an operator."""
        return any("distrikv rebuild-keepers" in problem for problem in self.status()["problems"])


class Pods(Machines):
    """Three nodes at first. All have the options of the Helm chart at every start, and keep their host names."""

    disk_bytes = chart_machines.DISK_BYTES

    def __init__(self, folder: pathlib.Path, journal: Journal, seed: int, ext4: bool) -> None:
        super().__init__(folder, {"unused": chart_machines.NODES}, chart_machines.NODES, journal, seed, named=True, ext4=ext4)
        self.options = [*chart_machines.CHART_OPTIONS, *FREQUENT_SCRUBS]

    def new_host(self, node: str) -> str:
        with self.lock, open(self.folder / "hosts", "a", encoding="utf-8") as names:
            self.network = f"{node}.{NAME_PREFIX}"
            host = super().new_host(node)
            print(address_of(host), host, file=names)
            return host

    def start(self, *nodes: str, source: Sequence[str] | None = None) -> None:
        for node in nodes:
            initial = chart_machines.chart_source(self.hosts[node], (self.hosts[first] for first in self.first_nodes))
            super().start(node, source=[*initial, "--join", ",".join(map(self.rpc, self.hosts))])
