"""What the drills work with: a secure cluster in several zones, an application that writes to it, and the advice of `status`."""

import contextlib
import dataclasses
import itertools
import json
import os
import pathlib
import re
import shutil
import subprocess
import threading
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import distrikv
from named_machines import isolate, system
from nodes import PATIENCE_S, eventually, launch, poll
from prometheus import Prometheus
from test_full_disk import MIB, SmallDiskTest
from test_outage_report import on_terminal

CLUSTER_NAME = "drill"
FIRST_GROUP = 60000  # a firewall tells the nodes apart by their groups
FILLER = "file-of-another-program"
PLACEHOLDER = re.compile(r"\b[A-Z]{2}\w*")
CONNECTION_OPTION = re.compile(r" --(node \S+:7001|credentials \S+)")
CONDITION_LINE = re.compile(r"^\S+ (\w+) (\w+) (began|ended)\b", re.MULTILINE)


@dataclasses.dataclass(frozen=True)
class Layout:
    machines: Mapping[str, tuple[str, int]]  # each node's zone, and its disk in MiB. Nodes without a duty join
    shards: Mapping[str, str]
    keepers: str = "abc"
    shares_certificate: bool = False  # no node can then join
    has_firewall: bool = False  # for Site.cut_off()


class Application:
    """Writes new keys all the time, and remembers those that were acknowledged."""

    def __init__(self, nodes: Sequence[str], credentials: pathlib.Path) -> None:
        self.acknowledged: dict[str, str] = {}
        self.writing = threading.Lock()  # hold it to pause the application
        self._stops = threading.Event()
        self._thread = threading.Thread(target=self._write, args=(nodes, credentials))
        self._thread.start()

    def _write(self, nodes: Sequence[str], credentials: pathlib.Path) -> None:
        with distrikv.Client(nodes, timeout=2, credentials=credentials) as client:
            for number in itertools.count():
                if self._stops.wait(0.05):
                    return
                key, value = f"app/{number}", f"value {number}"
                with self.writing, contextlib.suppress(distrikv.DistriKVError):
                    client.put(key, value)
                    self.acknowledged[key] = value

    def wait_for_writes(self, count: int = 20) -> None:
        goal = len(self.acknowledged) + count
        eventually(lambda: len(self.acknowledged) >= goal, "the application's writes are acknowledged")

    def stop(self) -> None:
        self._stops.set()
        self._thread.join()


class Site:
    """Starts the nodes, Prometheus and the application. All of them end with `test`."""

    def __init__(self, test: SmallDiskTest, layout: Layout, speedup: float = 30) -> None:
        self.test = test
        if layout.has_firewall:
            if not shutil.which("nft"):
                test.skipTest("needs nftables: run scripts/install-dependencies --tests")
            isolate()
        self.cluster = cluster = test.cluster(layout.shards, layout.keepers, start=False, name=CLUSTER_NAME, secure=not layout.shares_certificate)
        self._shares_certificate = layout.shares_certificate
        if layout.shares_certificate:
            cluster.manage_credentials("new", *(f"--host={host}" for host in cluster.hosts.values()))
            cluster.credentials = cluster.credentials_folder / "admin.json"
        self.nodes: list[str] = []  # those that the operator and Prometheus contact
        self.credentials = cluster.credentials  # the operator's
        self._log_starts: dict[str, int] = {}
        cluster.node_credentials = lambda node: cluster.folder / f"{node}-credentials"
        if layout.has_firewall:
            cluster.launcher = lambda node: ["setpriv", f"--regid={FIRST_GROUP + ord(node)}", "--keep-groups"]
        for node in cluster.first_nodes:
            self._install(node, *layout.machines[node], ["--topology", str(cluster.topology_file)])
        cluster.wait_ready(*cluster.first_nodes)
        for node in sorted(layout.machines.keys() - cluster.first_nodes):
            self._join(node, *layout.machines[node])
        self.wait_until_well()
        self.prometheus = Prometheus(test, cluster, speedup)
        login = cluster.folder / "app.json"
        self.cli("user", "add", "app", "--write=app/", f"--out={login}")
        self.application = Application([cluster.rpc(node) for node in self.nodes], login)
        test.addCleanup(self.application.stop)
        self.application.wait_for_writes()
        for shard, (primary, *_) in layout.shards.items():
            if cluster.primary(shard) != primary:  # it can move on a busy machine
                eventually(lambda: cluster.cli("failover", shard, "--to", primary).returncode == 0, f"{primary} leads {shard}")
                self.wait_until_well()

    # ---- machines

    def provision(self, node: str, disk_mib: int) -> None:
        """Gives a machine its disk and its credentials."""
        self.test.mount(self.disk(node), "tmpfs", disk_mib * MIB)
        shutil.copytree(self.cluster.credentials_folder / "nodes" / ("shared" if self._shares_certificate else node), self.cluster.node_credentials(node))
        self.nodes.append(node)

    def _install(self, node: str, zone: str, disk_mib: int, source: list[str]) -> None:
        self.provision(node, disk_mib)
        self.cluster.start(node, source=[*source, "--zone", zone])

    def _join(self, node: str, zone: str, disk_mib: int) -> None:
        through = ",".join(map(self.cluster.rpc, self.cluster.running()))
        self._install(node, zone, disk_mib, ["--join", through, "--host", self.cluster.new_host(node)])
        self.cluster.wait_ready(node)

    def add_node(self, node: str, zone: str) -> None:
        self._join(node, zone, 144)
        self.prometheus.set_targets(self.nodes)

    def forget(self, *nodes: str) -> None:
        """Takes removed nodes out of Prometheus's targets."""
        self.nodes = [node for node in self.nodes if node not in nodes]
        self.prometheus.set_targets(self.nodes)

    def start(self, *nodes: str) -> None:
        """With their usual options."""
        for node in nodes:
            self._log_starts[node] = len(self.cluster.log(node))
        self.cluster.start(*nodes)

    @contextlib.contextmanager
    def cut_off(self, node: str) -> Iterator[None]:
        """Only clients reach the node. Its other connections are reset, so that none delivers anything later."""
        rules = [f"meta skgid {FIRST_GROUP + ord(node)} tcp sport != {{ 7001, 8080 }}",
                 f"ip daddr {self.cluster.hosts[node]} tcp dport {{ 7002, 7003 }}"]
        chain = "".join(f"{rule} reject with tcp reset; " for rule in rules)
        system("nft", f"table ip cut {{ chain sent {{ type filter hook output priority 0; {chain}}}; }}")
        try:
            yield
        finally:
            system("nft delete table ip cut")

    def disk(self, node: str) -> pathlib.Path:
        return self.cluster.data(node).parent

    def fill_disk(self, node: str, free_percent: int) -> None:
        usage = shutil.disk_usage(self.disk(node))
        with open(self.disk(node) / FILLER, "ab") as file:
            os.posix_fallocate(file.fileno(), file.tell(), usage.free - usage.total * free_percent // 100)

    def enlarge_disk(self, node: str) -> None:
        size = 2 * shutil.disk_usage(self.disk(node)).total
        subprocess.run(["mount", "-n", "-t", "tmpfs", "-o", f"remount,size={size}", "none", self.disk(node)], check=True)

    # ---- what the operator sees

    def command(self, *arguments: str) -> list[str]:
        return self.cluster.command(*arguments, through=self.nodes, credentials=self.credentials)

    def cli(self, *arguments: str, text: str = "") -> str:
        return self.test.succeeds(self.cluster.cli(*arguments, "--timeout=60", text=text))

    def findings(self) -> list[dict[str, Any]] | None:
        """As a terminal shows them, with one for each cause, but without notices. None if `status` has no report."""
        printed = subprocess.run(self.command("status", "--json", "--timeout=2"), capture_output=True, text=True, check=False).stdout
        report = json.loads(printed or "{}")
        if "findings" not in report:
            return None
        return [one for one in report["causes"] + report["findings"] if "cause" not in one and one["severity"] != "notice"]

    def redundancy(self) -> tuple[int, dict[str, int]]:
        """The number of keepers, and of each shard's copies."""
        report = json.loads(self.cli("status", "--json"))
        return len(report["keepers"]), {shard["name"]: 1 + len(shard["replicas"]) for shard in report["shards"]}

    def screen(self) -> str:
        return on_terminal(self.command("status", "--timeout=2"))

    def wait_for_findings(self, codes: Sequence[str], timeout_s: float = PATIENCE_S) -> None:
        """Until there are exactly these."""
        def are_shown() -> bool:
            return (found := self.findings()) is not None and sorted(one["code"] for one in found) == sorted(codes)

        if not poll(are_shown, timeout_s, interval_s=0.5):
            raise AssertionError(f"status should show {list(codes)}:\n{self.screen()}")

    def wait_until_well(self) -> None:
        self.wait_for_findings([])
        eventually(lambda: "\nAll is well: " in self.screen(), "all is well, without a warning")

    def conditions(self, node: str) -> dict[str, list[str]]:
        """What the node has logged since its last start, such as {"disk_full": ["error began", "info ended"]}."""
        lines: dict[str, list[str]] = {}
        for level, code, change in CONDITION_LINE.findall(self.cluster.log(node)[self._log_starts.get(node, 0):]):
            lines.setdefault(code, []).append(f"{level} {change}")
        return lines

    def advice(self, pattern: str) -> "Advice | None":
        """The first step under "To do" whose text matches, if there is one now."""
        for action in (action for finding in self.findings() or [] for action in finding["actions"]):
            if match := re.search(pattern, " ".join(action[part] for part in ("text", "command", "note"))):
                if not action["command"]:
                    return Advice(self, match, "")
                printed = (line.strip() for line in self.screen().splitlines())
                return next((Advice(self, match, line) for line in printed if CONNECTION_OPTION.sub("", line) == action["command"]), None)
        return None


@dataclasses.dataclass
class Advice:
    site: Site
    match: re.Match[str]
    command: str  # as a terminal shows it

    def _shell(self, values: Mapping[str, object]) -> list[str]:
        """A shell that knows nothing of the cluster."""
        assert self.command, f"this advice has no command: {self.match.string}"
        line = PLACEHOLDER.sub(lambda name: str(values[name[0]]), self.command)
        return ["env", "-i", f"PATH={self.site.cluster.programs}:{os.defpath}", f"HOME={self.site.cluster.folder}", "bash", "-c", line]

    def attempt(self, **placeholders: object) -> subprocess.CompletedProcess[str]:
        """Types the cluster's name if the command asks for confirmation."""
        return subprocess.run(self._shell(placeholders), input=CLUSTER_NAME + "\n", capture_output=True, text=True,
                              cwd=self.site.cluster.folder, timeout=3 * PATIENCE_S, check=False)

    def run(self, **placeholders: object) -> str:
        return self.site.test.succeeds(self.attempt(**placeholders))

    def printed(self, output: str, start: str) -> list["Advice"]:
        """The commands in a command's output that begin with `start`."""
        lines = [line.strip() for line in output.splitlines() if line.startswith(f"    {start}")]
        self.site.test.assertTrue(lines, f"no command begins with {start!r}:\n{output}")
        return [dataclasses.replace(self, command=line) for line in lines]

    def start_node(self, node: str, zone: str) -> None:
        """Runs this `distrikvd` command on a new machine."""
        site, cluster = self.site, self.site.cluster
        host = cluster.new_host(node)
        site.provision(node, 144)
        cluster.launch(node, self._shell({"NAME": node, "HOST": host, "DIR": cluster.data(node), "ZONE": zone,
                                          "CREDENTIALS": cluster.node_credentials(node)}))
        cluster.wait_ready(node)
        site.prometheus.set_targets(site.nodes)

    def run_in_background(self, **placeholders: object) -> None:
        process = launch(self._shell(placeholders), self.site.cluster.folder / "background.log")
        self.site.test.addCleanup(process.wait)
        self.site.test.addCleanup(process.kill)
