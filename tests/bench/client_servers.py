"""The servers of scripts/bench clients. They run side by side, so that all forms of a row can take turns."""

import json
import re
import shutil
import ssl
import sys
import urllib.request
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from pathlib import Path

import redis
from client_loads import WORKS, Store
from client_plan import BALANCER, ONE_NODE, ONE_SHARD, THREE_NODES, TLS
from client_programs import GATEWAY
from cluster import NAMES, Member
from engine_servers import HOST, OurCluster, Ours, Redis, Valkey, free_ports
from replicated_redis import ReplicatedRedis
from servers import READY_SECONDS, Failed, Node, Server, fetch, http_address, reserve_network, run

sys.path.insert(0, str(GATEWAY / "python"))
import distrikv  # noqa: E402

HAPROXY_FILE = GATEWAY.parent / "tests/clients/haproxy.cfg"


@dataclass(frozen=True)
class Target:
    """What an application calls."""
    servers: Sequence[Server]
    store: Store
    endpoints: str  # for ZeroMQ, or of the peer
    urls: str = ""
    environment: dict[str, str] = field(default_factory=dict)


def open_store(nodes: Sequence[Node], running: ExitStack, credentials: Path | None = None) -> Store:
    client = running.enter_context(distrikv.Client(nodes[0].endpoint, timeout=60, exactly_once=False, credentials=credentials))
    return Store(client.put_many, client.get_many)


class SecureMember(Member):
    def command(self) -> list[str]:
        return [*super().command(), "--credentials", str(self.cluster.credentials / "nodes" / self.name)]

    def ask(self, path: str) -> bytes:
        folder = self.cluster.credentials
        https = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=folder / "ca.pem"))
        token = (folder / "admin.token").read_text().strip()
        request = urllib.request.Request(f"https://{http_address(self)}{path}", headers={"Authorization": f"Bearer {token}"})
        with urllib.request.build_opener(urllib.request.ProxyHandler({}), https).open(request, timeout=2) as reply:
            return reply.read()


class SecureCluster(OurCluster):
    """Its user has a grant for the prefix of each kind of call."""

    member_type = SecureMember

    def start(self) -> None:
        self.credentials, program = self.folder / "credentials", str(self.programs / "distrikv")
        self.user = self.credentials / "bench.json"
        self.folder.mkdir(parents=True)
        (self.folder / "topology.toml").write_text(self.file())
        run([program, "credentials", "new", str(self.credentials), "--topology", str(self.folder / "topology.toml")])
        super().start()
        run([program, "user", "add", "bench", *(f"--write={work}/" for work in WORKS), f"--out={self.user}", "--timeout=60",
             f"--node={self.nodes[NAMES[0]].endpoint}", f"--credentials={self.credentials / 'admin.json'}"])

    def application_environment(self) -> dict[str, str]:
        ca = str(self.credentials / "ca.pem")
        return {"NODE_EXTRA_CA_CERTS": ca, "SSL_CERT_FILE": ca, "BENCH_TOKEN": json.loads(self.user.read_text())["token"]}


class Balancer(Server):
    """HAProxy, with the file that the manual recommends."""

    name = "haproxy"

    def __init__(self, folder: Path, nodes: Sequence[Node]):
        super().__init__(folder)
        self.nodes, self.address = nodes, f"{HOST}:{free_ports(1)[0]}"

    def command(self) -> list[str]:
        if not (program := shutil.which(self.name) or shutil.which(self.name, path="/usr/sbin")):
            raise Failed("haproxy is missing: run scripts/install-dependencies --bench")
        text = re.sub(r"(?m)^\s*server .*\n", "", re.sub(r"\bbind \S+", f"bind {self.address}", HAPROXY_FILE.read_text()))
        (self.folder / "haproxy.cfg").write_text(text + "".join(f"    server {node.name} {http_address(node)} check\n" for node in self.nodes))
        return [program, "-db", "-f", "haproxy.cfg"]

    def is_ready(self) -> bool:
        try:
            return bool(fetch(f"http://{self.address}/readyz"))
        except OSError:
            return False


class Targets:
    """Each starts when it is first asked for, and ends with `running`."""

    def __init__(self, folder: Path, programs: Path, running: ExitStack):
        self.folder, self.programs, self.running = folder, programs, running
        self.peer_type = Valkey if Valkey.is_installed() else Redis
        self.layouts: dict[str, Target] = {}
        self.peers: dict[bool, Target] = {}

    def ours(self, layout: str) -> Target:
        if layout not in self.layouts:
            self.layouts[layout] = self.start_layout(layout, self.folder / layout)
        return self.layouts[layout]

    def peer(self, has_replicas: bool) -> Target:
        if has_replicas not in self.peers:
            servers = self.start_replicated() if has_replicas else [self.running.enter_context(self.peer_type(self.folder / "peer", self.programs))]
            client = self.running.enter_context(redis.Redis(HOST, servers[0].port))
            self.peers[has_replicas] = Target(servers, Store(client.mset, client.mget), f"{HOST}:{servers[0].port}")
        return self.peers[has_replicas]

    def has_waitaof(self) -> bool:
        return self.peer(has_replicas=True).servers[0].has_waitaof()

    def start_layout(self, layout: str, folder: Path) -> Target:
        if layout == ONE_NODE:
            return self.target_of([self.running.enter_context(Ours(folder, self.programs))])
        if layout == BALANCER:
            behind = self.ours(THREE_NODES)
            return replace(behind, urls=f"http://{self.running.enter_context(Balancer(folder, behind.servers)).address}")
        network, reservation = reserve_network()
        self.running.enter_context(reservation)
        shards = 1 if layout == ONE_SHARD else len(NAMES)
        cluster = self.running.enter_context((SecureCluster if layout == TLS else OurCluster)(folder, self.programs, shards, network.rstrip(".")))
        if layout == TLS:
            return replace(self.target_of(cluster.members, cluster.user), environment=cluster.application_environment())
        return self.target_of(cluster.members)

    def target_of(self, nodes: Sequence[Node], credentials: Path | None = None) -> Target:
        scheme = "https" if credentials else "http"
        return Target(nodes, open_store(nodes, self.running, credentials), ",".join(node.endpoint for node in nodes),
                      ",".join(f"{scheme}://{http_address(node)}" for node in nodes))

    def start_replicated(self) -> list[Redis]:
        peer = ReplicatedRedis(self.peer_type, self.folder / "replicated", self.programs)
        for server in peer.servers:
            self.running.callback(server.stop)
        peer.start()
        peer.await_replicas(READY_SECONDS)
        return peer.servers
