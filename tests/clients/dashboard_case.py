"""What the dashboard's tests share. The browser reaches the open cluster only through nginx, under a path prefix, over plain HTTP."""

import contextlib
import json
import tempfile
import unittest
from pathlib import Path
from typing import Sequence
from urllib.parse import quote

import nodes
from dashboard_page import ENTER, DashboardPage, patiently
from proxy import nginx_with

NETWORK, PROXY = "127.1.2.", "10.117.0.9:8004/kv"
KEYS = ".entries .mono"
OVERFLOW = "const page = document.documentElement; arguments[0]([page.scrollWidth > page.clientWidth, page.scrollHeight > page.clientHeight]);"


class DashboardCase(unittest.TestCase):
    cluster: nodes.Cluster
    page: DashboardPage
    folder: Path
    locations = f"location /kv/ {{ proxy_pass http://{NETWORK}2:8080/; }}"  # the hard case: it normalizes paths

    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.cluster = cls.enterClassContext(contextlib.closing(
            nodes.Cluster(cls.folder, {"s1": ["a", "b"], "s2": ["b", "c"]}, "abc", network=NETWORK)))
        cls.cluster.start(*"abc")
        cls.page = cls.enterClassContext(DashboardPage())
        cls.addClassCleanup(cls.page.open, "about:blank")
        cls.cluster.wait_healthy()
        cls.enterClassContext(nginx_with(cls.folder, PROXY, cls.locations))
        cls.page.open(f"http://{PROXY}/ui")

    def tearDown(self) -> None:
        self.assertEqual(self.page.script_errors(), [])

    def own_cluster(self, shards: dict[str, list[str]], keepers: Sequence[str], secure: bool = False) -> nodes.Cluster:
        """Not started yet. The browser leaves it before it stops."""
        folder = Path(tempfile.mkdtemp(dir=self.folder))
        cluster = self.enterContext(contextlib.closing(nodes.Cluster(folder, shards, keepers, secure=secure)))
        self.addCleanup(self.page.open, "about:blank")
        return cluster

    def visit(self, route: str) -> None:
        self.page.open(f"http://{PROXY}/ui/#/{route}")

    def ask(self, method: str, key: bytes, body: bytes | None = None, query: str = "", **headers: str) -> nodes.Response:
        def attempt() -> nodes.Response:
            response = self.cluster.http("a", method, f"/v1/kv/{quote(key)}?forward=true&{query}", body,
                                         {name.replace("_", "-"): value for name, value in headers.items()})
            self.assertIn(response.status, (200, 201, 204, 404), response.body)
            return response
        return patiently(attempt)

    def put_many(self, records: dict[str, str]) -> None:
        batch = json.dumps({"operations": [{"op": "put", "key": key, "value": value} for key, value in records.items()]})
        nodes.eventually(lambda: self.cluster.http("a", "POST", "/v1/batch", batch.encode()).json().get("done"), "they are stored")

    def edit(self, key: bytes, value: bytes, query: str = "", **headers: str) -> None:
        etag = self.ask("PUT", key, value, query, **headers).headers["ETag"]
        self.visit(f"keys?key={quote(key)}")
        self.page.see_exactly([key.decode()], ".editor h2")
        self.page.see(etag.strip('"'), ".facts")

    def secure_node(self) -> nodes.Cluster:
        cluster = self.own_cluster({"s": ["a"]}, "a", secure=True)
        cluster.start("a")
        cluster.wait_ready("a")
        return cluster

    def sign_in_as(self, cluster: nodes.Cluster, user: str, rights: str, route: str) -> None:
        """Adds the user. `rights` is a query."""
        token = nodes.eventually(lambda: (added := cluster.http("a", "POST", f"/v1/users/{user}?{rights}")).status == 201
                                 and added.json()["token"], "the user is added")
        self.page.open(f"https://{cluster.hosts['a']}:8080/ui/#/{route}")
        self.page.fill("token", token + ENTER)

    def sign_out(self) -> None:
        self.page.press("Sign out")
        self.page.see("Sign in", "h1")

    def resize(self, width: int, height: int) -> None:
        self.addCleanup(self.page.devtools, "Emulation.clearDeviceMetricsOverride")
        self.page.resize(width, height)
