"""What the scenarios share: a cluster of three nodes, and applications that use one library."""

import dataclasses
import itertools
import json
import os
import pathlib
import shutil
import time
import urllib.parse
import uuid
from collections.abc import Callable, Mapping, Sequence

import distrikv
from application import Application, Call, FurtherClient
from libraries import Library
from nodes import PROGRAMS, ROOT, eventually, launch, request
from relay import Relay
from system_test import SystemTest

NODES = "abc"
ROUND_PAUSE_S = 0.25
FORWARD_UPGRADE = "proxy_http_version 1.1; proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $http_connection;"
NGINX = """daemon off; master_process off; pid nginx.pid; error_log stderr; events { worker_connections 4096; }
http {
    client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
    log_format requests '$request_method $request_uri';
    upstream nodes { %s }
    server { %s; access_log requests.log requests; %s }
}"""


class ContractTest(SystemTest):
    """run.py makes a subclass for each library and mode, with these attributes."""

    library: Library
    checkout: pathlib.Path
    secure: bool

    def start_nodes(self, shards: Mapping[str, str], relayed: bool = False, keepers: str = NODES, programs: pathlib.Path = PROGRAMS) -> None:
        """Node a must be the primary of s1, where `self.key` gets the value 1. With `relayed`, clients go through `self.relays`."""
        self.nodes = nodes = self.cluster(shards, keepers, start=False, secure=self.secure)
        self.relays: dict[str, Relay] = {}
        if relayed:
            self._add_relays()
        nodes.programs = programs
        nodes.start(*nodes.first_nodes)
        nodes.wait_ready(*nodes.first_nodes)
        [self.key] = self.keys("s1", 1)
        self.put(self.key)

    def _add_relays(self) -> None:
        topology = self.nodes.topology_file.read_text()
        for number, (node, host) in enumerate(self.nodes.hosts.items(), 100):
            self.relays[node] = relay = Relay(f"{self.nodes.network}{number}", host)
            self.addCleanup(relay.close)
            topology = topology.replace(f'"{host}"', f'"{host}"\nclients = "{relay.host}"')
        self.nodes.topology_file.write_text(topology)
        if self.secure:  # any relay may lead to any node
            for node, host in self.nodes.hosts.items():
                self.nodes.manage_credentials("issue", "--node", node, f"--host={host}", *(f"--host={one.host}" for one in self.relays.values()))

    def start_nginx(self, locations: str = "location /kv/ { proxy_pass NODE/; }", port: int = 8004, node: str = "a") -> str:
        """Returns its URL. NODE stands for that node, and the upstream `nodes` has all. The default is the manual's example."""
        if not (program := shutil.which("nginx", path=f"{os.environ['PATH']}:/usr/sbin")):
            self.skipTest("needs nginx")
        folder, host, own = self.nodes.folder / f"nginx-{port}", self.nodes.hosts[node], self.nodes.node_credentials(node)
        tls = f" ssl; ssl_certificate {own}/cert.pem; ssl_certificate_key {own}/key.pem; proxy_ssl_protocols TLSv1.3" if self.secure else ""
        folder.mkdir()
        servers = " ".join(f"server {one}:8080;" for one in self.nodes.hosts.values())
        (folder / "nginx.conf").write_text(NGINX % (servers, f"listen {host}:{port}{tls}", locations.replace("NODE", self._url(f"{host}:8080"))))
        process = self.enterContext(launch([program, "-e", "stderr", "-p", folder, "-c", "nginx.conf"], folder / "nginx.log"))
        self.addCleanup(process.kill)
        eventually(lambda: request(f"{host}:{port}", "GET", "/healthz", credentials=self.nodes.credentials), "nginx serves")
        return self._url(f"{host}:{port}")

    def proxied_requests(self, port: int) -> list[str]:
        """The method and target of each request that this nginx has finished."""
        return (self.nodes.folder / f"nginx-{port}/requests.log").read_text().splitlines()

    def _url(self, address: str) -> str:
        return f"{'https' if self.secure else 'http'}://{address}"

    def application(self, nodes: str = NODES, timeout_ms: int = 0, ttl_ms: int = 15_000, url: str = "",
                    checkout: pathlib.Path | None = None, further: Sequence[FurtherClient] = (),
                    has_token_function: bool = False, is_offered_stream: bool = True) -> Application:
        """Its client has reached the cluster, and uses a stream if it should. A timeout of zero is the library's default."""
        checkout = checkout or self.checkout
        hosts = [self.relays[node].host if self.relays else self.nodes.hosts[node] for node in nodes]
        http, credentials = [f"{host}:8080" for host in hosts], self.nodes.credentials
        settings = {"rpc": [f"{host}:7001" for host in hosts], "http": http, "urls": [url] if url else list(map(self._url, http)),
                    "timeout_ms": timeout_ms, "ttl_ms": ttl_ms, "backlog": self.library.backlog, "credentials": str(credentials or ""),
                    "token": json.loads(credentials.read_text())["token"] if credentials else "",
                    "further": list(map(dataclasses.asdict, further)), "has_token_function": has_token_function,
                    "disables_stream": self.library.disables_stream and checkout == ROOT, "counts_requests": checkout == ROOT}
        trust = dict.fromkeys(("SSL_CERT_FILE", "NODE_EXTRA_CA_CERTS") if self.secure else (), str(self.nodes.credentials_folder / "ca.pem"))
        application = Application([*self.library.command(checkout), json.dumps(settings)], os.environ | trust)
        self.addCleanup(application.close)
        for _ in nodes:
            eventually(lambda: application.start("get", self.key).succeeds(), "the client reads")
        if self.streams and checkout == ROOT and is_offered_stream and not has_token_function:
            self.await_stream(application)
        elif self.library.disables_stream:
            self.addCleanup(self.assert_no_stream, application)
        return application

    @property
    def streams(self) -> bool:
        """Whether the library under test should use a stream. That of another commit may lack it."""
        return self.library.has_stream and not self.library.disables_stream and self.checkout == ROOT

    def await_stream(self, application: Application, client: int = 0) -> None:
        eventually(lambda: application.start_all([Call("get", self.key, client=client)])[0].used_stream(), "the client uses a stream")

    def assert_no_stream(self, application: Application) -> None:
        self.assertEqual((application.stream_calls, sum(relay.upgrades for relay in self.relays.values())), (0, 0), "it has used a stream")

    def impatient_application(self, deadline_ms: int, nodes: str = NODES) -> Application:
        """For calls with this deadline. If the library cannot end a single call, it is the client's timeout."""
        return self.application(nodes, 0 if self.library.cancels else deadline_ms)

    def keys(self, shard: str, count: int, pattern: str = "key/%d") -> list[str]:
        [slots] = [one["slots"] for one in self.nodes.http("a", "GET", "/v1/topology").json()["shards"] if one["name"] == shard]
        keys = (pattern % number for number in itertools.count())
        return list(itertools.islice((key for key in keys if any(low <= distrikv.slot_of(key.encode()) <= high for low, high in slots)), count))

    def put(self, *keys: str) -> None:
        """Gives them the value 1, without the library."""
        self._write([{"op": "put", "key": key, "value": "1"} for key in keys])

    def delete(self, *keys: str) -> None:
        self._write([{"op": "delete", "key": key} for key in keys], {"Idempotency-Key": uuid.uuid4().hex})  # a waiter may take the key at once

    def _write(self, operations: Sequence[Mapping[str, str]], headers: Mapping[str, str] | None = None) -> None:
        body = json.dumps({"operations": operations}).encode()
        eventually(lambda: b'"error"' not in self.nodes.http("a", "POST", "/v1/batch", body, headers).body, "the keys are written")

    def value(self, key: str) -> str:
        target = f"/v1/kv/{urllib.parse.quote(key)}"
        return eventually(lambda: (reply := self.nodes.http("a", "GET", target)).status < 500 and reply, "the key is read").body.decode()

    def stored(self, prefix: str) -> dict[str, str]:
        target = f"/v1/kv?limit=1000&prefix={urllib.parse.quote(prefix)}"
        page = eventually(lambda: (reply := self.nodes.http("a", "GET", target)).status == 200 and reply.json(), "the keys are listed")
        return {item["key"]: item["value"] for item in page["items"]}

    def rounds(self, count: int, until: Callable[[], bool] = lambda: False) -> None:
        """Lets time pass, in rounds of a write and a pause. On a busy machine they slow down with the nodes."""
        for _ in range(count):
            if until():
                return
            self.put(self.key)
            time.sleep(ROUND_PAUSE_S)

    def assert_pending(self, calls: Sequence[Call]) -> None:
        self.assertEqual([call for call in calls if call.ended.is_set()][:3], [])
