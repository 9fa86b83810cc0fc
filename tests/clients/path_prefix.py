"""The block for nginx in gateway/docs/monitoring.md, which puts a node under a path prefix."""

from urllib.parse import quote

import nodes
from dashboard_case import NETWORK, PROXY, DashboardCase
from manual import Page
from stream_client import GET, OK, PUT, Stream

[BLOCK] = Page(nodes.ROOT / "gateway/docs/monitoring.md").blocks("nginx")
ENDPOINT = PROXY.removesuffix("/kv")
KEYS_BY_PATH = {"a%2Fb": "a/b", "a//b": "a//b", "/a": "/a", "a/": "a/", "a/../b": "a/../b", "a/./b": "a/./b", "..": "..",
                "../stream": "../stream", "a%2F..%2Fc": "a/../c", "100%25": "100%", "a%252Fb": "a%2Fb", "a%20b": "a b",
                "a+b": "a+b", "a%3Fb%23c": "a?b#c", "%E0%A4%AA%E0%A5%81": "पु"}


class PathPrefix(DashboardCase):
    locations = BLOCK.replace("127.0.0.", NETWORK)

    def test_keys_do_not_change(self) -> None:
        for path, key in KEYS_BY_PATH.items():
            with self.subTest(path):
                stored = nodes.request(ENDPOINT, "PUT", f"/kv/v1/kv/{path}?ttl=1h", path.encode())
                self.assertEqual(stored.status, 201, stored.body)
                direct = self.ask("GET", key.encode())
                self.assertEqual(direct.body, path.encode())
                self.assertIn("X-TTL-Ms", direct.headers)
                self.assertEqual(nodes.request(ENDPOINT, "GET", f"/kv/v1/kv/{path}").body, path.encode())

    def test_a_key_that_leaves_the_prefix_is_not_stored(self) -> None:
        self.assertGreaterEqual(nodes.request(ENDPOINT, "PUT", "/kv/v1/kv/../../../out", b"v").status, 400)
        self.assertEqual([self.ask("GET", key).status for key in (b"../../../out", b"out")], [404, 404])

    def test_the_largest_value_passes(self) -> None:
        self.assertEqual(nodes.request(ENDPOINT, "PUT", "/kv/v1/kv/large", bytes(16 << 20)).status, 201)

    def test_the_stream_passes(self) -> None:
        host, port = ENDPOINT.split(":")
        with Stream(host, int(port), path="/kv/v1/stream") as stream:
            self.assertEqual(stream.call([PUT, b"streamed", b"v"]).code, OK)
            self.assertEqual(stream.call([GET, b"streamed"]).value, b"v")

    def test_the_dashboard_edits_a_key(self) -> None:
        key = "ui//a/../100% पु".encode()
        self.edit(key, b"old")
        self.page.fill("value", "new")
        self.page.press("Save")
        nodes.eventually(lambda: self.ask("GET", key).body == b"new", f"{quote(key)} is saved")
