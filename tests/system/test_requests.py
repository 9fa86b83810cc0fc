"""Requests and command lines as people send them: preconditions, unusual framing and unset shell variables."""

import concurrent.futures
import os
import pathlib
import re
import socket
from unittest import mock

from system_test import SystemTest


class RequestsTest(SystemTest):
    def start(self, *others: str) -> None:
        self.nodes = self.cluster({"s": ["a", *others]}, keepers=["a"])

    def put(self) -> str:
        """Stores 1 under the key k and returns the ETag."""
        return str(self.nodes.http("a", "PUT", "/v1/kv/k", b"1").headers["ETag"])

    def value(self) -> bytes:
        return bytes(self.nodes.http("a", "GET", "/v1/kv/k").body)

    def raw(self, line: str, fields: str = "", body: str = "", host: str = "a") -> tuple[int, bytes]:
        """Returns the status, and all bytes after the head."""
        with socket.create_connection((self.nodes.hosts["a"], 8080), timeout=60) as connection:
            connection.sendall(f"{line} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n{fields}\r\n{body}".encode())
            with connection.makefile("rb") as stream:
                head, _, rest = stream.read().partition(b"\r\n\r\n")
        return int(head.split()[1]), rest

    def test_a_write_evaluates_any_list_of_tags(self) -> None:
        self.start("b")
        cases = [('"1-1", TAG', "", 200), ('"foreign", TAG', "", 200), ("W/TAG", "", 412), ('"foreign"', "", 412),
                 ('"1-1", "999-1"', "", 412), ("", "TAG", 412), ("", '"x", W/TAG', 412), ("", '"1-1", "x"', 200),
                 ("", '"999-1"', 200), ("TAG", '"1-1"', 200), ("TAG", "TAG", 412), ("*", "*", 412), ("x", "", 400)]
        for node in ("a", "b"):
            for match, none_match, status in cases:
                with self.subTest(node=node, match=match, none_match=none_match):
                    tag = self.put()
                    fields = {name: text.replace("TAG", tag)
                              for name, text in (("If-Match", match), ("If-None-Match", none_match)) if text}
                    answer = self.nodes.http(node, "PUT", "/v1/kv/k?forward=true", b"2", fields)
                    self.assertEqual((answer.status, self.value()), (status, b"2" if status == 200 else b"1"))
                    self.assertEqual(answer.headers["ETag"] == tag, status == 412)
        for method, name, status in (("PUT", "If-Match", 412), ("DELETE", "If-None-Match", 404),
                                     ("PUT", "If-None-Match", 201), ("DELETE", "If-None-Match", 204)):
            self.assertEqual(self.nodes.http("a", method, "/v1/kv/new", None, {name: '"1-1", "x"'}).status, status)

    def test_a_write_with_a_list_of_tags_is_atomic_and_idempotent(self) -> None:
        self.start()

        def increment(fields: dict[str, str]) -> int:
            return int(self.nodes.http("a", "POST", "/v1/kv/k/incr", None, fields).status)

        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            self.assertEqual(sorted(pool.map(increment, [{"If-Match": f'"x", {self.put()}'}] * 8)), [200] + [412] * 7)
            named = {"If-None-Match": '"999-1"', "Idempotency-Key": "order"}
            self.assertEqual(set(pool.map(increment, [named] * 16)), {200})
        self.assertEqual(increment({**named, "If-None-Match": '"x"'}), 422)
        self.assertEqual(self.value(), b"3")

    def test_heads_and_chunks_are_read_as_the_rfcs_say(self) -> None:
        self.start()
        tag = self.put()
        for tags in ((tag, '"x"', '"y"'), ('"x"', tag)):
            self.assertEqual(self.raw("GET /v1/kv/k", "".join(f"If-None-Match: {one}\r\n" for one in tags))[0], 304)
            self.assertEqual(self.raw("GET /v1/kv/k", "".join(f"If-Match: {one}\r\n" for one in tags))[0], 200)
        chunked = "Transfer-Encoding: chunked\r\n"
        for size, status in (("1 ;a=b", 200), ("1\t; a", 200), ("1 1;a", 400), (" ;a", 400)):
            self.assertEqual(self.raw("PUT /v1/kv/k", chunked, f"{size}\r\nx\r\n0\r\n\r\n")[0], status, size)
        for host in ("a b/c", "a/b", "user@a", "a:b", "a:1:2", "[::1", "[::1]x"):
            self.assertEqual(self.raw("GET /healthz", host=host)[0], 400, host)
        for host in ("", "a:", "my_node.Example:80", "[::1]:8080", "[fe80::1%25eth0]"):
            self.assertEqual(self.raw("GET /healthz", host=host)[0], 200, host)
        for target, fields, body, status in (("/", "no colon\r\n", "", 400), ("/", chunked, "x\r\n", 400),
                                             ("/" + "x" * 20_000, "", "", 414), ("/nothing", "", "", 404)):
            self.assertEqual(self.raw(f"HEAD {target}", fields, body), (status, b""))

    def test_an_empty_value_confirms_nothing(self) -> None:
        self.start()
        self.put()
        for line in ("DELETE /v1/kv?prefix=&all=", "DELETE /v1/nodes/a?fewer-copies=", "POST /v1/rebalance?stop=",
                     f"PUT /v1/nodes/a?move=&host={self.nodes.hosts['a']}"):
            status, body = self.raw(line)
            self.assertEqual(status, 400, line)
            self.assertIn(b"is empty", body)
        for words in (["del-all", "", "--everything="], ["del-all", "--end=", "user/"],
                      ["promote", "s", "--to", "a", "--force=", "--yes="], ["node", "remove", "a", "--fewer-copies="],
                      ["del-all", "--everything", "--topology", ""], ["del-all", "--everything", "--node", ","]):
            with mock.patch.dict(os.environ, DISTRIKV_NODES=self.nodes.rpc("a")):
                result = self.nodes.cli(*words)
            self.assertEqual(result.returncode, 2, words)
            self.assertRegex(result.stderr, "is empty|is not HOST:PORT")
        self.assertEqual(self.value(), b"1")
        self.succeeds(self.nodes.cli("set", "--", "k", "--text="))
        self.assertEqual(self.raw("DELETE /v1/kv?all"), (200, b'{"deleted":1}\n'))

    def test_a_malformed_batch_costs_little_more_memory_than_its_size(self) -> None:
        self.start()
        size = 8 << 20

        def memory(name: str) -> int:
            status = pathlib.Path(f"/proc/{self.nodes.processes['a'].pid}/status").read_text(encoding="utf-8")
            return int(re.findall(name + r":\s*(\d+) kB", status)[0]) << 10

        for start, filler, end in ((b"", b"\n", b"x"), (b"", b"[", b""), (b"[", b"0,", b"0]"), (b"", b"1", b""),
                                   (b'"', b"a", b""), (b'["', b"a", b'" x'), (b'"', b"a", b'\\ud800"'), (b'"', b"a", b'\xff"'),
                                   (b'\\"', b"[", b""), (b'["', b"a", b'"]')):
            before = memory("VmRSS")  # grows as more workers keep a buffer
            body = start + filler * (size // len(filler)) + end
            self.assertEqual(self.nodes.http("a", "POST", "/v1/batch", body).status, 400)
            self.assertLess(memory("VmHWM") - before, 5 * size, (start, filler, end))
        padded = "\n" * (1 << 20) + '{"operations": [{"op": "get", "key": "k", "' + "x" * (1 << 20) + '": 1}]}'
        for error in (self.nodes.http("a", "POST", "/v1/batch", padded.encode()).body.decode(),
                      self.nodes.cli("batch", text=padded).stderr):
            self.assertRegex(error, "unexpected field 'x{40}'")

    def test_the_node_option_takes_a_list(self) -> None:
        self.start("b")
        self.succeeds(self.nodes.cli("count", "--node", f"{self.nodes.rpc('a')},{self.nodes.rpc('b')}"))
