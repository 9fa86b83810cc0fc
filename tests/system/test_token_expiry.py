"""Tokens that expire: at every port, in the commands that set the time, in the warnings, and in backups."""

import concurrent.futures
import json
import pathlib
import time
import urllib.parse

import distrikv
import zmq
from nodes import PATIENCE_S, Cluster, connect, eventually, log_in
from system_test import SystemTest
from zmq.utils.monitor import recv_monitor_message

ONE_NODE = {"s1": ["a"]}
DAY_S = 86400


def token_in(file: pathlib.Path) -> str:
    return str(json.loads(file.read_text(encoding="utf-8"))["token"])


class TokenExpiry(SystemTest):
    def setUp(self) -> None:
        self.nodes = self.cluster(ONE_NODE, ["a"], secure=True)

    def add(self, name: str, *options: str) -> pathlib.Path:
        file = self.nodes.folder / f"{name}.json"
        self.succeeds(self.nodes.cli("user", "add", name, "--write=app/", *options, f"--out={file}"))
        return file

    def expiry_of(self, name: str, cluster: Cluster | None = None) -> int:
        return int((cluster or self.nodes).http("a", "GET", f"/v1/users/{name}").json().get("expires", 0))

    def status_for(self, file: pathlib.Path, cluster: Cluster | None = None) -> int:
        return (cluster or self.nodes).http("a", "GET", "/v1/whoami", headers={"Authorization": f"Bearer {token_in(file)}"}).status

    def expire(self, file: pathlib.Path) -> None:
        """The token stays the same, and still works for a while after the last change of the users."""
        self.assertEqual(self.nodes.http("a", "POST", f"/v1/users/{file.stem}/rotate?expires=3s", token_in(file).encode()).status, 200)

    def test_it_ends_open_connections_watches_and_waits(self) -> None:
        nodes, app = self.nodes, self.add("app", "--expires=1d")
        kept, stream = (connect(f"{nodes.hosts['a']}:8080", PATIENCE_S, app) for _ in range(2))
        for connection in kept, stream:
            self.addCleanup(connection.close)

        def status_on_kept_connection() -> int:
            kept.request("GET", "/v1/kv/app/k")
            response = kept.getresponse()
            response.read()
            return response.status

        self.assertEqual(status_on_kept_connection(), 404)
        cookie = nodes.http("a", "POST", "/v1/watch/cookie", credentials=app).headers["Set-Cookie"].partition(";")[0]
        with_cookie = {"Authorization": None, "Cookie": cookie}
        stream.request("GET", "/v1/watch?prefix=app/", headers=with_cookie)
        events = stream.getresponse()
        self.assertEqual(events.status, 200)
        subscriber = self.enterContext(self.enterContext(zmq.Context()).socket(zmq.SUB))
        subscriber.linger = 0
        log_in(subscriber, app)
        disconnects = self.enterContext(subscriber.get_monitor_socket(zmq.EVENT_DISCONNECTED))
        disconnects.rcvtimeo = int(PATIENCE_S * 1000)
        subscriber.subscribe(b"kapp/")
        subscriber.connect(f"tcp://{nodes.hosts['a']}:7004")
        eventually(lambda: nodes.http("a", "PUT", "/v1/kv/app/held", b"v") and subscriber.poll(100), "the subscriber gets events")
        client = self.enterContext(distrikv.Client([nodes.rpc("a")], PATIENCE_S, credentials=app))
        held = client.get_record("app/held")
        assert held is not None

        with concurrent.futures.ThreadPoolExecutor() as pool:
            rpc_wait = pool.submit(client.wait, "app/held", held.version, timeout=PATIENCE_S)
            http_wait = pool.submit(nodes.http, "a", "GET", "/v1/kv/app/missing?wait=50s", credentials=app)
            eventually(lambda: nodes.metric("a", "distrikv_http_waiting_requests") == 1, "the request waits")
            self.expire(app)
            status_on_kept_connection()  # the connection remembers the login
            self.assertEqual(http_wait.result().status, 401)
            self.assertIsInstance(rpc_wait.exception(), distrikv.Unauthenticated)
        self.assertIn(b"the token of user app expired at", events.read())
        self.assertEqual(recv_monitor_message(disconnects)["event"], zmq.EVENT_DISCONNECTED)
        self.assertEqual(eventually(status_on_kept_connection, "the node answers"), 401)
        stream.close()
        stream.request("GET", "/v1/watch?prefix=app/", headers=with_cookie)
        self.assertEqual(stream.getresponse().status, 401)
        nodes.kill("a")
        nodes.start("a")
        nodes.wait_healthy()
        self.assertEqual(self.status_for(app), 401)
        self.assertIn("unauthenticated", nodes.cli("get", "app/held", credentials=app).stderr)

    def test_a_rotation_keeps_changes_or_removes_the_expiry(self) -> None:
        nodes, before = self.nodes, int(time.time())
        app = self.add("app", "--expires=90d")
        first = self.expiry_of("app")
        self.assertTrue(before - 1 <= first - 90 * DAY_S <= time.time(), first)
        self.assertIn("the token expires at", nodes.cli("user", "rotate", "app").stderr)
        self.succeeds(nodes.cli("user", "grant", "app", "--read-all"))
        self.assertEqual(self.expiry_of("app"), first)
        for text, expected in ("2100-01-01", 4102444800), ("2100-01-01T05:30:01+05:30", 4102444801), ("never", 0):
            self.succeeds(nodes.cli("user", "rotate", "app", f"--expires={text}", f"--out={app}"))
            self.assertEqual(self.expiry_of("app"), expected)
        self.assertEqual(nodes.http("a", "POST", "/v1/users/web?read=a&expires=2100-01-01T00:00:00Z&read=b").status, 201)
        for query, expected in ("", 4102444800), ("?expires=2100-01-02", 4102444800 + DAY_S), ("?expires=never", 0):
            self.assertEqual(nodes.http("a", "POST", f"/v1/users/web/rotate{query}").status, 200)
            self.assertEqual(self.expiry_of("web"), expected)
        self.wait_for_line(nodes, "a", 'user rotate "web" --expires 2100-01-02T00:00:00Z')

        self.expire(app)
        eventually(lambda: self.status_for(app) == 401, "the token expires")
        self.assertIn("a rotation keeps that time", nodes.cli("user", "rotate", "app").stderr)
        self.assertEqual(nodes.http("a", "POST", "/v1/users/app/rotate").status, 400)
        self.succeeds(nodes.cli("user", "rotate", "app", "--expires=1d", f"--out={app}"))
        self.succeeds(nodes.cli("set", "app/k", "v", credentials=app))

    def test_the_command_and_http_read_times_as_programs_print_them(self) -> None:
        for second, text in enumerate(["2100-01-01T00:00:00.000Z", "Fri Jan  1 01:00:01 CET 2100", "2100-01-01 05:30:02 +0530 IST"]):
            self.add(f"cli{second}", f"--expires={text}")
            self.assertEqual(self.nodes.http("a", "POST", f"/v1/users/web{second}?expires={urllib.parse.quote(text)}").status, 201)
            self.assertEqual([self.expiry_of(f"{name}{second}") for name in ("cli", "web")], [4102444800 + second] * 2)

    def test_wrong_times_and_a_lockout_are_refused(self) -> None:
        for text in "", "90", "0s", "-1d", "1M", "2020-01-01", "2100-02-30", "2100-01-01T00:00:00", "2100-01-01x", "999999w":
            with self.subTest(text):
                self.assertEqual(self.nodes.cli("user", "add", "app", "--expires", text).returncode, 2)
                self.assertEqual(self.nodes.http("a", "POST", f"/v1/users/app?expires={text}").status, 400)
        for target in "app?expires=1d&expires=2d", "admin/grant?read=a&expires=1d", "admin/rotate?read=a":
            self.assertEqual(self.nodes.http("a", "POST", f"/v1/users/{target}").status, 400, target)
        self.assertIn("last admin whose token never expires", self.nodes.cli("user", "rotate", "admin", "--expires=1d").stderr)
        self.assertEqual([user["name"] for user in self.nodes.http("a", "GET", "/v1/users").json()["users"]], ["admin"])

    def test_the_list_status_and_a_metric_warn(self) -> None:
        self.add("later", "--expires=15d")
        self.add("soon", "--expires=13d")
        listed = self.nodes.cli("user", "list")
        self.assertRegex(listed.stdout, r"EXPIRES\nadmin .* never\nlater .* 2\d{3}-\S+Z\n")
        status = self.succeeds(self.nodes.cli("status"))
        report = eventually(lambda: (body := self.nodes.http("a", "GET", "/v1/cluster").body.decode()) and "soon" in body and body,
                            "the dashboard warns")
        for text in listed.stderr, status, str(report):
            self.assertIn("the token of user soon expires at", text)
            self.assertNotIn("user later", text)
        self.assertIn("All is well", status)
        self.assertEqual(self.nodes.metric("a", "distrikv_token_expiry_timestamp_seconds"), self.expiry_of("soon") + self.expiry_of("later"))

    def test_no_backup_makes_a_token_last_longer(self) -> None:
        app, lasting = self.add("app", "--expires=90d"), self.add("lasting")
        target = self.cluster(ONE_NODE, ["a"], secure=True)
        folder = str(target.folder / "backup")
        self.succeeds(self.nodes.cli("backup", folder))
        self.succeeds(target.cli("restore", folder))
        self.assertEqual(self.status_for(lasting, target), 200)
        self.assertEqual((self.status_for(app, target), self.expiry_of("app", target)), (200, self.expiry_of("app")))
