"""Scans, metrics and the dashboard come with gzip for a client that asks for it."""

import gzip

from system_test import SystemTest


class Gzip(SystemTest):
    def test_answers_decode_to_their_text(self) -> None:
        cluster = self.cluster({"s": ["a"]}, keepers=["a"])
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/k", b"text " * 1000).status, 201)

        def decoded(target: str) -> bytes:
            return gzip.decompress(cluster.http("a", "GET", target, None, {"Accept-Encoding": "br, gzip, identity;q=0"}).body)
        for target in "/v1/kv", "/ui/chart.js", "/v1/openapi.json":
            self.assertTrue(decoded(target) == cluster.http("a", "GET", target).body, target)
        self.assertIn(b"distrikv_http_connections", decoded("/metrics"))
