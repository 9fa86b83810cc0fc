"""Validates the replies of real nodes against the OpenAPI description that they serve."""

import concurrent.futures
import fnmatch
import json
import re
import urllib.parse

import jsonschema
from nodes import PATIENCE_S, Response, connect, eventually
from system_test import SystemTest

PLACES = {"key": "k", "shard": "s", "node": "ghost", "user": "ghost", "file": "index.html", "id": "1-1-1-15000",
          "prefix": "k", "queue": "q", "folder": "shop", "receipt": f"cQ.r.1790000000000000-{'0' * 24}.1-1"}
TOO_LARGE = {"Content-Length": str(1 << 30)}


class OpenApiTest(SystemTest):
    def resolve(self, part):
        return self.resolver.resolve(part["$ref"])[1] if "$ref" in part else part

    def validate(self, value, schema):
        jsonschema.Draft4Validator(schema, resolver=self.resolver).validate(value)  # the draft nearest to OpenAPI 3.0

    def operation(self, method, target):
        """The description of the most specific path that matches."""
        path = urllib.parse.urlsplit(target).path
        known = [one for one, methods in self.description["paths"].items()
                 if method.lower() in methods and re.fullmatch(re.sub(r"{\w+}", ".*", one), path)]
        if not known:
            return {"responses": {"default": {"$ref": "#/components/responses/Refused"}}}
        return self.description["paths"][max(known, key=lambda one: (len(re.sub(r"{\w+}", "", one)), -len(one)))][method.lower()]

    def connect(self, node, plain=False):
        return connect(f"{self.nodes.hosts[node]}:8080", PATIENCE_S, None if plain else self.nodes.credentials)

    def send(self, method, target, body=None, headers=None, node="a", plain=False):
        is_kept = node == "a" and not plain  # TLS handshakes would take most of the test's time
        connection = self.kept if is_kept else self.connect(node, plain)
        connection.request(method, target, body, headers or {})
        reply = connection.getresponse()
        is_stream = reply.headers.get_content_type() == "text/event-stream"
        response = Response(reply.status, reply.headers, b"" if is_stream else reply.read())
        reply.close()
        if is_stream or not is_kept:
            connection.close()
        return response

    def check(self, method, target, reply):
        responses = self.operation(method, target)["responses"]
        self.assertTrue(str(reply.status) in responses or reply.status >= 400, f"{reply.status} is not described")
        described = self.resolve(responses.get(str(reply.status), responses["default"]))
        for name, header in described.get("headers", {}).items():
            header = self.resolve(header)
            if header.get("required") or name in reply.headers:
                text = reply.headers[name]
                self.validate(int(text) if header["schema"]["type"] == "integer" else text, header["schema"])
        if "content" not in described:
            self.assertEqual(reply.body, b"")
            return
        media_type = reply.headers.get_content_type()
        schemas = [content["schema"] for name, content in described["content"].items()
                   if fnmatch.fnmatch(media_type, name.partition(";")[0])]
        self.assertTrue(schemas, f"{media_type} is not described")
        if media_type == "application/json" and media_type in described["content"]:
            self.validate(reply.json(), schemas[0])

    def expect(self, status, method, target, body=None, headers=None, **options):
        """`status`: None for any."""
        reply = self.send(method, target, body, headers, **options)
        with self.subTest(method=method, target=target[:80], headers=headers, status=reply.status):
            self.assertEqual(reply.status, status or reply.status, reply.body)
            self.check(method, target, reply)
        return reply

    def examples(self):
        """A method and a target for each operation, with its required parameters."""
        for path, methods in self.description["paths"].items():
            for method, operation in methods.items():
                query = {one["name"]: PLACES.get(one["name"], one["example"])
                         for one in map(self.resolve, operation.get("parameters", []))
                         if one["in"] == "query" and one.get("required")}
                yield method.upper(), f"{path.format(**PLACES)}?{urllib.parse.urlencode(query, doseq=True)}"

    def batch(self, status, *operations, atomic=True, headers=None):
        self.expect(status, "POST", "/v1/batch", json.dumps({"operations": operations, "atomic": atomic}), headers)

    def test_replies_are_as_described(self):
        self.nodes = self.cluster({"s": ["a", "b"]}, ["a", "b", "c"], secure=True)
        self.kept = self.connect("a")
        self.addCleanup(self.kept.close)
        self.description = self.send("GET", "/v1/openapi.json").json()
        self.resolver = jsonschema.RefResolver.from_schema(self.description)
        for schema in self.description["components"]["schemas"].values():
            jsonschema.Draft4Validator.check_schema(schema)
        self.check_keys()
        self.check_files()
        self.check_batches()
        self.check_leases()
        self.check_queues()
        self.check_refusals()
        self.check_users_and_layout()
        self.check_outage()

    def check_keys(self):
        tag = self.expect(201, "PUT", "/v1/kv/k?ttl=1h", b"\xff", {"Content-Type": "image/png"}).headers["ETag"]
        for target in ("/v1/kv/k?", "/get?key=k"):
            self.expect(200, "GET", target, headers={"X-Session": "new"})
            self.expect(304, "GET", target, headers={"If-None-Match": tag})
            self.expect(307, "GET", f"{target}&forward=false", node="c")
        for target in ("/v1/kv", "/v1/kv?count", "/v1/kv?wait=0s", "/v1/kv?delimiter=k", "/ui/", "/ui/keys/view.js"):
            self.expect(200, "GET", target)
        self.expect(304, "GET", "/ui/", headers={"If-None-Match": self.send("GET", "/ui/").headers["ETag"]})
        self.expect(409, "POST", "/v1/kv/k/incr")
        self.expect(412, "POST", "/v1/kv/n/incr?min=2&max=3&ttl=1h")
        self.expect(412, "PUT", "/v1/kv/k", b"1", {"If-None-Match": "*"})
        self.expect(413, "PUT", "/v1/kv/" + "k" * 500, b"1")
        self.expect(200, "PUT", "/v1/kv/k", b"1", {"Idempotency-Key": "put"})
        self.expect(422, "PUT", "/v1/kv/k", b"2", {"Idempotency-Key": "put"})
        self.expect(200, "GET", "/set?key=k&value=1")
        for target in ("/set?key=k&value=1", "/delete?key=k"):
            self.expect(403, "GET", target, headers={"User-Agent": "Mozilla/5.0"})
        self.expect(200, "DELETE", "/v1/kv?prefix=k")
        self.expect(404, "GET", "/v1/kv/k")

    def check_files(self):
        self.expect(201, "POST", "/v1/files/ttl=1h/f", b"abc")
        self.expect(206, "GET", "/v1/files/f", headers={"Range": "bytes=1-"})
        self.expect(416, "GET", "/v1/files/f", headers={"Range": "bytes=3-"})
        self.expect(412, "PUT", "/v1/files/f?ID=a", b"")
        self.assertEqual(self.send("LOCK", "/v1/files/f", b'{"ID": "b"}').status, 200)
        self.expect(423, "PUT", "/v1/files/f?ID=a", b"")

    def check_batches(self):
        put = {"op": "put", "key": "b", "value_b64": "/w==", "ttl": "1h", "content_type": "image/png"}
        self.batch(200, put, {"op": "get", "key": "b"}, {"op": "get", "key": "none"}, {"op": "get", "key": ""}, atomic=False)
        self.batch(400, {"op": "fly"})
        self.batch(400, {"op": "get", "key": ""})
        self.batch(200, {"op": "get", "prefix": ""}, {"op": "check", "key": "b", "if_value_b64": "/w=="}, *({**put, "key": key} for key in "xyz"))
        self.batch(400, put, {"op": "get", "prefix": ""})
        self.batch(412, put, {"op": "increment", "key": "n", "max": 0})
        self.batch(409, put, {"op": "increment", "key": "b"})
        self.batch(412, {**put, "if_none_match": "*"})
        self.batch(413, {**put, "key": "k" * 500})
        self.batch(200, put, headers={"Idempotency-Key": "batch"})
        self.batch(422, {"op": "delete", "key": "b"}, headers={"Idempotency-Key": "batch"})

    def check_leases(self):
        lease = self.expect(201, "POST", "/v1/leases?ttl=1h").body.decode()
        self.expect(201, "PUT", f"/v1/kv/leased?lease={lease}", b"1")
        self.expect(200, "GET", "/v1/kv/leased")
        self.batch(200, {"op": "touch", "key": "leased", "lease": lease}, {"op": "get", "key": "leased"})
        for target in "/v1/leases?limit=1", f"/v1/leases/{lease}":
            self.expect(200, "GET", target)
        self.expect(200, "POST", "/v1/revoke-lease/" + self.expect(201, "POST", "/v1/leases?ttl=2s").body.decode())
        for status, method in (204, "POST"), (204, "DELETE"), (410, "POST"):
            self.expect(status, method, f"/v1/leases/{lease}")
        self.expect(410, "PUT", f"/v1/kv/leased?lease={lease}", b"1")
        self.batch(410, {"op": "put", "key": "leased", "value": "1", "lease": lease})

    def check_queues(self):
        def take():
            return self.expect(200, "POST", "/v1/take/shop/mail?tries=1").headers["X-Receipt"]

        self.expect(201, "POST", "/v1/queues/shop/mail", b"\xff", {"Content-Type": "image/png"})
        self.expect(413, "POST", "/v1/queues/shop/mail", bytes(2 << 20))
        self.expect(200, "GET", "/v1/queues/shop/mail")
        for status, method, target in ((204, "PUT", "paused/shop/mail"), (200, "GET", "queues/shop/"), (200, "GET", "queues/shop/mail"),
                                       (204, "DELETE", "paused/shop/mail"), (200, "GET", "jobs/shop/mail")):
            self.expect(status, method, f"/v1/{target}")
        receipt = take()
        self.expect(200, "GET", "/v1/jobs/shop/mail?state=held")
        for status, method, query in (204, "POST", "hold=1m"), (204, "POST", "delay=0s"), (412, "POST", "hold=1m"), (412, "DELETE", ""):
            self.expect(status, method, f"/v1/receipts/{receipt}?{query}")
        self.expect(204, "POST", "/v1/take/shop/mail?tries=1")
        self.expect(404, "DELETE", f"/v1/dead/shop/mail?id={'0' * 24}")
        for method in "GET", "POST", "DELETE":
            self.expect(200, method, "/v1/dead/shop/mail")
        finish = {"op": "finish_job", "receipt": take()}
        for status in 200, 412:
            self.batch(status, finish, {"op": "add_job", "queue": "shop/mail", "value": ""})
        self.expect(204, "DELETE", f"/v1/receipts/{take()}")

    def check_refusals(self):
        nobody = {"Authorization": "Bearer " + self.expect(201, "POST", "/v1/users/nobody").json()["token"]}
        for method, target in self.examples():
            is_public = self.operation(method, target).get("security") == []
            self.expect(400, method, target, plain=True)
            self.expect(413, method, target, headers=TOO_LARGE, plain=True)
            if method == "HEAD":
                continue
            self.expect(None if is_public else 401, method, target, headers={"Authorization": None})
            self.expect(None, method, target, headers=nobody)
            self.expect(None if target.startswith(("/ui", "/v1/files/")) else 400, method, f"{target}&nonsense=1")
        self.expect(403, "GET", "/v1/kv/k", headers=nobody)
        self.expect(403, "PUT", "/v1/kv/k", b"1", {"Origin": "https://elsewhere.example"})
        self.expect(404, "GET", "/nowhere")
        self.expect(404, "GET", "/ui/nothing")
        self.expect(405, "PATCH", "/v1/kv/k")
        self.expect(414, "GET", "/v1/kv/" + "k" * 20_000)
        self.expect(415, "PUT", "/v1/kv/k", b"1", {"Content-Encoding": "gzip"})
        self.expect(417, "PUT", "/v1/kv/k", b"1", {"Expect": "more"})

    def check_users_and_layout(self):
        for status, method, target in (
                (200, "POST", "/v1/users/nobody/grant?read=%FF&write=a"), (200, "GET", "/v1/users/nobody"),
                (200, "POST", "/v1/users/nobody/revoke?prefix=a"), (200, "POST", "/v1/users/nobody/rotate"),
                (200, "DELETE", "/v1/users/nobody"), (200, "PUT", "/v1/copies/s/c?dry-run"), (200, "POST", "/v1/failover/s?to=a"),
                (None, "PUT", "/v1/quotas/%FF?size=1G&evict=true"), (200, "GET", "/v1/usage?delimiter=e")):
            self.expect(status, method, target)
        for method, target in self.examples():
            if target.startswith(("/v1/kv/", "/get", "/delete")):
                self.send("PUT", "/v1/kv/k", b"1")
            changes_layout = re.match("/v1/(nodes|copies|keepers|shards|min-in-sync|heal|compression|drains|rebalance)", target)
            self.expect(None, method, target + ("&dry-run" if changes_layout else "&to=a" if "failover" in target else ""))

    def check_outage(self):
        """The node that is left has no replica, and no majority of the keepers."""
        self.nodes.kill("a", "b", "c")
        self.nodes.start("c")
        eventually(lambda: self.send("GET", "/healthz", node="c"), "the node listens")
        self.expect(503, "GET", "/v1/kv/k", headers={"Authorization": "Bearer unknown"}, node="c")
        get = {"op": "get", "key": "k"}
        requests = [("GET", "/readyz"), ("GET", "/v1/kv/k"), ("PUT", "/v1/kv/k", b"1"), ("GET", "/v1/kv"), ("GET", "/v1/cluster"),
                    ("GET", "/v1/status"), ("GET", "/v1/slow"), ("DELETE", "/v1/kv?prefix=k"), ("POST", "/v1/users/late"), ("POST", "/v1/rebalance"),
                    ("GET", "/v1/top"), ("POST", "/v1/queues/q"), ("POST", "/v1/take/q"), ("GET", "/v1/queues/q"),
                    ("GET", "/v1/queues/"), ("GET", "/v1/jobs/q"), ("PUT", "/v1/paused/q"),
                    *(("POST", "/v1/batch", json.dumps({"operations": [get], "atomic": atomic})) for atomic in (False, True))]
        with concurrent.futures.ThreadPoolExecutor(len(requests)) as pool:  # some wait for the request timeout
            replies = list(pool.map(lambda request: self.send(*request, node="c"), requests))
        for (method, target, *_), reply in zip(requests, replies):
            with self.subTest(method=method, target=target, status=reply.status):
                self.check(method, target, reply)
        self.assertIn(503, [reply.status for reply in replies])
