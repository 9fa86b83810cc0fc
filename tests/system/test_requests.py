"""Requests and command lines as people send them: preconditions, unusual framing and unset shell variables."""

import base64
import concurrent.futures
import contextlib
import hashlib
import json
import os
import pathlib
import re
import socket
import subprocess
import time
from unittest import mock

import distrikv
from nodes import PATIENCE_S, ROOT, connect, eventually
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

    def test_a_write_is_refused_unless_its_checksums_match(self) -> None:
        self.start()

        def checksums(body: bytes) -> list[dict[str, str]]:
            md5, sha, sha256, sha512 = (base64.b64encode(hashlib.new(name, body).digest()).decode()
                                        for name in ("md5", "sha1", "sha256", "sha512"))
            return [{"Content-MD5": md5}, {"content-md5": hashlib.md5(body).hexdigest().upper()},
                    {"Content-Digest": f"new=:AA==:, sha-256=:{sha256}:;a=b"}, {"Repr-Digest": f"sha-512=:{sha512}:"},
                    {"Digest": f"SHA={sha}"}, {"Content-Digest": f"sha-256={hashlib.sha256(body).hexdigest()}"}]

        batch = b'{"operations": [{"op": "put", "key": "k", "value": "2"}]}'
        for method, target, body in (("PUT", "/v1/kv/k", b"2"), ("POST", "/set?key=k", b"2"), ("POST", "/v1/batch", batch),
                                     ("POST", "/v1/files/k", b"2" * 200_000)):
            for right, wrong in zip(checksums(body), checksums(body + b" ")):
                with self.subTest(target=target, headers=right):
                    self.put()
                    self.assertEqual((self.nodes.http("a", method, target, body, wrong).status, self.value()), (400, b"1"))
                    self.assertEqual((self.nodes.http("a", method, target, body, right).status, self.value()[:1]), (200, b"2"))
        self.assertEqual(self.nodes.http("a", "PUT", "/v1/kv/k", b"1", {"Content-Digest": "crc32c=:AAAAAA==:"}).status, 200)
        for hashed, status, value in (b"4", 400, b"1"), (b"3", 200, b"3"):
            chunks = f"1\r\n3\r\n0\r\nContent-MD5: {hashlib.md5(hashed).hexdigest()}\r\n\r\n"
            self.assertEqual((self.raw("PUT /v1/kv/k", "Transfer-Encoding: chunked\r\n", chunks)[0], self.value()), (status, value))

    def test_durations_and_types_are_read_as_other_programs_write_them(self) -> None:
        self.start()
        for text, ms in {"1m0s": 60_000, "1h30m0s": 5_400_000, "2.5s": 2500, "59.9998731s": 60_000, "1d0h": 86_400_000}.items():
            self.assertEqual(self.nodes.http("a", "POST", f"/v1/leases?ttl={text}").headers["X-TTL-Ms"], str(ms))
        for text in "0m0s", "1.2.3s", "1m0", "-1s", "36526d", "9" * 30 + "s":
            self.assertEqual(self.nodes.http("a", "PUT", f"/v1/kv/k?ttl={text}", b"1").status, 400, text)
        content_type = 'text/plain;\tname="Grüße"'
        self.assertEqual(self.raw("PUT /v1/kv/k?ttl=1m0s", f"Content-Type: {content_type}\r\n")[0], 201)
        self.assertEqual(self.nodes.http("a", "GET", "/v1/kv/k").headers["Content-Type"].encode("latin-1").decode(), content_type)
        self.assertEqual(self.nodes.http("a", "GET", "/v1/kv").json()["items"][0]["content_type"], content_type)

    def test_a_wait_with_the_last_etag_goes_on_after_a_delete(self) -> None:
        self.start()
        tag = self.put()
        self.nodes.http("a", "DELETE", "/v1/kv/k")
        gone = self.nodes.http("a", "GET", "/v1/kv/k?wait=1m", headers={"If-None-Match": tag})
        self.assertEqual((gone.status, gone.headers["ETag"]), (404, '"0-0"'))
        with contextlib.closing(connect(f"{self.nodes.hosts['a']}:8080", PATIENCE_S)) as waiter:
            waiter.request("GET", "/v1/kv/k?wait=1m", headers={"If-None-Match": gone.headers["ETag"]})
            self.assertEqual(self.nodes.http("a", "GET", "/v1/kv/k?wait=200ms").status, 404)
            self.put()
            self.assertEqual(waiter.getresponse().read(), b"1")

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

    def test_a_client_that_follows_no_redirect_loses_no_write(self) -> None:
        self.nodes = self.cluster({"s": ["b"]}, keepers=["a"])  # node a owns no key
        for line, status in (("PUT /v1/kv/k", 201), ("POST /v1/kv/k/incr", 200), ("POST /v1/kv/k/touch?ttl=1h", 204),
                             ("PUT /v1/kv/gone", 201), ("DELETE /v1/kv/gone", 204), ("GET /v1/kv/gone", 404),
                             ("DELETE /v1/kv/k?forward=false", 307), ("GET /delete?key=k", 307), ("GET /get?key=k", 307),
                             ("GET /set?key=k&value=0", 307)):
            body = "1" if line.startswith("PUT") else ""
            self.assertEqual(self.raw(line, f"Content-Length: {len(body)}\r\n", body)[0], status, line)
        self.nodes.stop("a")
        self.nodes.options = ["--forward"]
        self.nodes.start("a")
        self.nodes.wait_ready("a", "b")
        eventually(lambda: self.raw("GET /get?key=k") == (200, b"2"), "the short form is forwarded")
        self.assertEqual([self.raw(f"GET {target}forward=false")[0] for target in ("/v1/kv/k?", "/get?key=k&")], [307, 307])

    def test_a_page_cannot_read_a_local_node_under_its_own_name(self) -> None:
        self.nodes = self.cluster({"s": ["a"]}, keepers=["a"], start=False)
        self.nodes.options = ["--allow-origin", "http://allowed.example:3000"]
        self.nodes.start("a")
        self.nodes.wait_ready("a")
        self.put()
        browser = "User-Agent: Mozilla/5.0\r\n"
        for target in "/v1/kv/k", "/get?key=k", "/v1/kv", "/v1/kv?wait=0s", "/v1/files/k", "/v1/watch", "/v1/dead/q", "/v1/top":
            for fields in browser, "User-Agent: other\r\nAccept-Language: en\r\n", browser + "X-Forwarded-For: 127.0.0.1\r\n":
                status, body = self.raw(f"GET {target}", fields, host="shop.example:8080")
                self.assertEqual(status, 403, (target, fields))
                self.assertIn(b"--allow-origin http://shop.example:8080", body)
        for host in ("localhost:8080", "app.localhost", "127.0.0.1:8080", "0.0.0.0:8080", "[::1]", "upstream", "allowed.example:8080",
                     "localhost.", "h.internal"):
            self.assertEqual(self.raw("GET /v1/kv/k", browser, host=host), (200, b"1"), host)
        self.assertEqual(self.raw("GET /healthz", browser, host="shop.example")[0], 200)
        for fields in "User-Agent: curl/7.88.1\r\n", browser + "Via: 1.1 proxy\r\n", browser + "Sec-Fetch-Site: none\r\n":
            self.assertEqual(self.raw("GET /v1/kv/k", fields, host="shop.example"), (200, b"1"), fields)

    def test_an_empty_value_confirms_nothing(self) -> None:
        self.start()
        self.put()
        for line in ("DELETE /v1/kv?prefix=&all=", "DELETE /v1/kv?prefix=k&end=", "DELETE /v1/kv?prefix=k&start=", "DELETE /v1/kv?prefix=k&with_queues=",
                     "DELETE /v1/nodes/a?fewer-copies=", "POST /v1/rebalance?stop=",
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

    def test_an_empty_etag_makes_no_write_unconditional(self) -> None:
        self.start()
        self.assertEqual(self.raw("PUT /v1/kv/hello", "If-Match:\r\nContent-Length: 0\r\n")[0], 400)
        manual = (ROOT / "gateway/docs/http.md").read_text().replace("127.0.0.2", self.nodes.hosts["a"])
        example = re.findall(r"(?m)^\$ (etag=.*|.*If-Match.*)", manual)
        self.assertEqual(len(example), 3)
        self.assertNotEqual(subprocess.run(["sh", "-c", "\n".join(example)], capture_output=True, check=False).returncode, 0)
        self.assertEqual(self.nodes.http("a", "GET", "/v1/kv/hello").status, 404)

    def test_a_unix_time_is_no_ttl(self) -> None:
        self.start()
        ttl = f"{int(time.time())}s"
        batch = json.dumps({"operations": [{"op": "put", "key": "k", "value": "", "ttl": ttl}]}).encode()
        for method, target, body in (("PUT", f"/v1/kv/k?ttl={ttl}", b""), ("POST", f"/v1/kv/k/incr?ttl={ttl}", b""),
                                     ("POST", f"/v1/kv/k/touch?ttl={ttl}", b""), ("GET", f"/set?key=k&value=&ttl={ttl}", None),
                                     ("PUT", f"/v1/files/k?ttl={ttl}", b""), ("PUT", f"/v1/files/ttl={ttl}/k", b""),
                                     ("LOCK", f"/v1/files/k?ttl={ttl}", b'{"ID":"1"}'), ("POST", f"/v1/leases?ttl={ttl}", b""),
                                     ("POST", f"/v1/users/ada?expires={ttl}", b""), ("POST", "/v1/batch", batch)):
            reply = self.nodes.http("a", method, target, body)
            self.assertEqual((reply.status, b"Is it a timestamp?" in reply.body), (400, True), target)

    def test_a_range_delete_ends_early_only_for_callers_that_follow_cursors(self) -> None:
        self.start()
        client = self.enterContext(distrikv.Client(self.nodes.rpc("a"), PATIENCE_S))
        client.put_many({f"t/{number:04}/{{q}}.queue/paused": "" for number in range(1500)})  # so many queues end a part
        keys = {f"t/{number:04}/key": "" for number in range(1500)}

        def delete(query: str, headers: dict[str, str]) -> tuple[int, bool, bool]:
            """Returns the status, whether the reply has a cursor, and whether keys are left."""
            client.put_many(keys)
            reply = self.nodes.http("a", "DELETE", "/v1/kv?prefix=t/" + query, None, {"Accept-Encoding": "", **headers})
            left = client.count("t/") - 1500
            self.assertEqual(reply.json()["deleted"] + left, len(keys))
            self.assertEqual(reply.json()["spared_queues"][:2], ["t/0000/q", "t/0001/q"])
            self.assertEqual(reply.json().get("more_spared_queues", False), len(reply.json()["spared_queues"]) == 100)
            return reply.status, "cursor" in reply.json(), left > 0

        for headers in {}, {"User-Agent": "Go-http-client/1.1", "Accept-Encoding": "gzip"}, {"Accept-Language": "*"}:
            self.assertEqual(delete("", headers), (200, False, False), headers)
        self.assertEqual(delete("&cursor=00", {}), (200, True, True))
        for agent in "distrikv", "Go-http-client/1.1":
            self.assertEqual(delete("", {"User-Agent": agent}), (200, True, True), agent)
        self.assertEqual(delete("", {"Accept-Language": "*", "Pragma": "no-cache"}), (503, True, True))
        self.assertIn("job queues were spared: t/0000/q, t/0001/q", self.succeeds(self.nodes.cli("del-all", "t/")))
        self.assertEqual(self.nodes.http("a", "DELETE", "/v1/kv?all=true").json(), {"deleted": 1500})

    def test_a_batch_that_the_cluster_refuses_whole_has_that_status(self) -> None:
        self.start()
        self.nodes.http("a", "PUT", "/v1/kv/full/old", b"v" * 1000)
        self.succeeds(self.nodes.cli("quota", "set", "full/", "500B"))
        eventually(lambda: self.nodes.http("a", "PUT", "/v1/kv/full/probe", b"v").status == 507, "the quota refuses writes")

        def put(*keys: str, **more: str) -> tuple[int, str | None, list[int]]:
            batch = json.dumps({"operations": [{"op": "put", "key": key, "value": "v", **more} for key in keys]})
            reply = self.nodes.http("a", "POST", "/v1/batch", batch.encode())
            return reply.status, reply.json().get("error", {}).get("code"), [one["status"] for one in reply.json()["results"]]

        self.assertEqual(put("full/a", "full/b"), (507, "disk_full", [507, 507]))
        self.assertEqual(put("full/a", "free"), (200, None, [507, 201]))
        self.assertEqual(put("free", if_none_match="*"), (200, None, [412]))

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
