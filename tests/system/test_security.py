"""Secure clusters as operators run them: rights over rpc, restarts, lost tokens, and the way from an open cluster."""

import json
import pathlib
import re
import shutil
import threading
import time

import distrikv
import msgpack
import zmq
from distrikv import protocol
from nodes import PATIENCE_S, eventually, log_in, request
from system_test import SystemTest

OK, ABORTED, UNAUTHENTICATED, FORBIDDEN = 0, 16, 18, 19
OPERATIONS = {"get": distrikv.get, "put": lambda key: distrikv.put(key, "1"), "increment": distrikv.increment,
              "touch": lambda key: distrikv.touch(key, 1000),
              "check": lambda key: distrikv.check(key, distrikv.if_value("2")), "delete": distrikv.delete}


class SecurityTest(SystemTest):
    def add_user(self, cluster, name, *options):
        file = cluster.folder / f"{name}.json"
        self.succeeds(cluster.cli("user", "add", name, *options, f"--out={file}"))
        return file

    def status_for(self, cluster, node, credentials):
        return cluster.http(node, "GET", "/v1/kv/app/k", credentials=credentials).status

    def rpc_socket(self, cluster, credentials):
        socket = self.enterContext(self.enterContext(zmq.Context()).socket(zmq.DEALER))
        socket.linger, socket.rcvtimeo = 0, int(PATIENCE_S * 1000)
        log_in(socket, credentials)
        socket.connect(f"tcp://{cluster.rpc('a')}")
        return socket

    def codes(self, socket, *operations, **options):
        socket.send(protocol.encode_request(protocol.TYPE_OPERATIONS, 1, list(operations), **options))
        body = protocol.decode_reply(socket.recv(), [one.code for one in operations]).body
        return [result.code for result in body] if isinstance(body, list) else body.code

    def test_every_operation_over_rpc_needs_its_grant(self):
        cluster = self.cluster({"s1": ["a"]}, ["a"], secure=True)
        reader, writer, revoked = (self.rpc_socket(cluster, self.add_user(cluster, name, grant)) for name, grant in (
            ("reader", "--read=app/"), ("writer", "--write=app/"), ("revoked", "--write=app/")))
        self.assertEqual(self.codes(revoked, distrikv.put("app/k", "1")), [OK])
        self.succeeds(cluster.cli("user", "remove", "revoked"))
        self.assertEqual({operation("k").code for operation in OPERATIONS.values()}, set(distrikv.operations.KINDS))
        for name, operation in OPERATIONS.items():
            with self.subTest(name):
                self.assertEqual(self.codes(revoked, operation("app/k")), UNAUTHENTICATED)
                self.assertEqual(self.codes(reader, operation("app/k")), [OK if name in ("get", "check") else FORBIDDEN])
                self.assertEqual(self.codes(writer, operation("apple"), operation("app/k")), [FORBIDDEN, OK])
        self.assertEqual(self.codes(writer, distrikv.put("app/{t}", "1"), distrikv.put("{t}", "1"), atomic=True), [ABORTED, FORBIDDEN])
        self.assertEqual(self.codes(reader, distrikv.get_prefix("app/"), atomic=True), [OK])
        self.assertEqual(self.codes(reader, distrikv.get_prefix("app"), atomic=True), FORBIDDEN)
        self.assertEqual(self.succeeds(cluster.cli("count")).strip(), "0")
        self.succeeds(cluster.cli("set", "app/k", "v"))
        for command in ("status",), ("user", "list"), ("rebalance",), ("scan",), ("count", "app"), ("del-all", "app/"):
            refused = cluster.cli(*command, credentials=cluster.folder / "reader.json")
            self.assertEqual(refused.returncode, 2, refused)
            self.assertIn("forbidden", refused.stderr)
        for line in "quota set a 1MiB", "quota remove a", "node zone a z", "failover s1", "promote s1 --to a", "rebuild-keepers":
            self.assertIn("needs the role admin", cluster.cli(*line.split(), credentials=cluster.folder / "reader.json").stderr, line)

    def test_a_forbidden_batch_names_its_operation(self):
        cluster = self.cluster({"s1": ["a"]}, ["a"], secure=True)
        shop = self.add_user(cluster, "shop", "--write=app/", "--write={app/")
        self.assertEqual(cluster.http("a", "POST", "/v1/queues/app/mail", b"17").status, 201)
        receipt = cluster.http("a", "POST", "/v1/take/app/mail").headers["X-Receipt"]
        allowed, forbidden = ({"op": "put", "key": key, "value": "1"} for key in ("app/k", "other"))
        finish = {"op": "finish_job", "receipt": receipt}
        for atomic, operations in (False, [allowed, forbidden]), (True, [forbidden, allowed]), (True, [allowed, finish, forbidden]):
            body = json.dumps({"atomic": atomic, "operations": operations}).encode()
            refused = cluster.http("a", "POST", "/v1/batch", body, credentials=shop)
            self.assertEqual((refused.status, refused.json()["error"]["operation"]), (403, operations.index(forbidden)))
        self.assertIn("operation 1: ", cluster.cli("batch", text=json.dumps({"operations": [allowed, forbidden]}), credentials=shop).stderr)
        self.assertEqual(self.status_for(cluster, "a", shop), 404)

    def test_an_idempotency_key_belongs_to_its_user_on_every_path(self):
        cluster = self.cluster({"s1": ["b"]}, ["a"], secure=True)
        one, two = (self.add_user(cluster, name, "--write=app/") for name in ("one", "two"))
        for user, expected in (one, 1), (two, 2):
            for node in "ab":
                eventually(lambda: self.status_for(cluster, node, user) != 401, f"{node} knows the user")
                answer = cluster.http(node, "POST", "/v1/kv/app/n/incr", b"", {"Idempotency-Key": "order"}, credentials=user)
                self.assertEqual(int(answer.body), expected)
            with distrikv.Client([cluster.rpc("a")], PATIENCE_S, credentials=user) as client:
                self.assertEqual(client.increment("app/n", once="order"), expected)

    def test_users_survive_restarts_and_a_node_key_replaces_a_lost_token(self):
        cluster = self.cluster(secure=True)
        app, lost = self.add_user(cluster, "app", "--read=app/"), cluster.credentials
        cluster.credentials = cluster.folder / "new-admin.json"
        self.succeeds(cluster.cli("user", "rotate", "admin", f"--out={cluster.credentials}", credentials=cluster.node_credentials("a")))
        cluster.wait_healthy()
        cluster.kill("a", "b", "c")
        cluster.wipe("c")
        cluster.start("a", "b", "c")
        cluster.join("d", "a")
        cluster.wait_ready(*"abcd")
        for node in "abcd":
            self.assertEqual([self.status_for(cluster, node, user) for user in (app, cluster.credentials, lost)], [404, 404, 401])
        secrets = [json.loads(file.read_text())["token"] for file in (app, lost, cluster.credentials)]
        secrets.append((cluster.node_credentials("a") / "node.key").read_text().strip())
        for file in [*cluster.folder.glob("*.log"), *cluster.folder.glob("?/data/topology"), *cluster.folder.glob("?/data/keeper/*")]:
            self.assertEqual([secret for secret in secrets if secret.encode() in file.read_bytes()], [], file)
        self.assertRegex("".join(map(cluster.log, "abc")), r'audit: a holder of the node key at \S+ sent: user rotate "admin"')
        cluster.stop("b")
        cluster.credentials = None
        cluster.start("b")
        self.assertEqual(cluster.processes["b"].wait(PATIENCE_S), 2)
        self.wait_for_line(cluster, "b", "start it with --credentials")

    def test_a_node_of_another_key_cannot_join(self):
        cluster = self.cluster({"s1": ["a"]}, ["a"], secure=True)
        other = self.cluster({"s1": ["x"]}, ["x"], start=False, secure=True)
        other.start("x", source=["--join", cluster.rpc("a"), "--host", other.hosts["x"]])
        self.assertEqual(other.processes["x"].wait(PATIENCE_S), 2)
        self.wait_for_line(other, "x", "key")
        self.assertEqual(len(cluster.http("a", "GET", "/v1/topology").json()["nodes"]), 1)

    def test_a_wiped_first_node_finds_its_secure_cluster(self):
        cluster = self.cluster({"s1": ["a"]}, ["a"], secure=True)
        cluster.join("b", "a")
        cluster.wait_ready("b")
        for command in ("set", "k", "v"), ("shard", "add-copy", "s1", "b"), ("node", "keepers", "b"):
            self.succeeds(cluster.cli(*command))
        cluster.wait_healthy()
        cluster.kill("a")
        cluster.wipe("a")
        cluster.start("a")
        eventually(lambda: cluster.http("a", "GET", "/v1/kv/k").body == b"v", "node a serves the cluster's key")

    def test_unusable_files_leave_the_previous_credentials_in_use(self):
        cluster = self.cluster({"s1": ["a"]}, ["a"], secure=True)
        folder = cluster.node_credentials("a")
        shutil.copy(folder / "ca.pem", folder / "cert.pem")
        eventually(lambda: "the previous credentials remain in use" in cluster.log("a"), "the node reports the wrong file")
        self.assertIn("before the next restart", cluster.cli("status").stdout)
        metrics = cluster.http("a", "GET", "/metrics").body.decode()
        self.assertRegex(metrics, r"\ndistrikv_certificate_expiry_timestamp_seconds \d{10}\n")
        self.assertIn("\ndistrikv_open_ports 0\n", metrics)
        cluster.stop("a")
        for damage, cause in (lambda: None, "not the key of"), (lambda: (folder / "node.key").chmod(0o644), "chmod 600"):
            damage()
            cluster.start("a")
            self.assertEqual(cluster.processes["a"].wait(PATIENCE_S), 2)
            self.assertIn(cause, cluster.log("a").splitlines()[-1])

    def test_status_names_the_steps_that_an_operator_has_missed(self):
        cluster = self.cluster({"s1": ["a"], "s2": ["b"]}, ["a"], secure=True)
        self.succeeds(cluster.cli("set", "k", "v"))

        def expect_status(text):
            eventually(lambda: text in cluster.cli("status").stdout, f"status says: {text}")

        def install(source, node):
            for name in "cert.pem", "key.pem":
                shutil.copy(source / name, cluster.node_credentials(node))

        outdated = shutil.copytree(cluster.node_credentials("b"), cluster.folder / "outdated")
        for step in "add", "switch", "drop":
            cluster.manage_credentials("rotate", "ca", step)
        cluster.wait_healthy()
        install(outdated, "b")
        expect_status("cert.pem: it is not from a CA in ca.pem; the previous credentials remain in use")
        install(cluster.node_credentials("a"), "b")
        expect_status(f"cert.pem: it is not valid for {cluster.hosts['b']}; the previous credentials remain in use")
        cluster.manage_credentials("issue", "--node", "b", "--host", cluster.hosts["b"])
        for step in "add", "switch":
            cluster.manage_credentials("rotate", "node-key", step)
        for node in "ab":
            expect_status(f"{node}: it still listens with the old node key")
        cluster.manage_credentials("rotate", "node-key", "drop")
        cluster.wait_healthy()
        self.assertEqual(cluster.http("b", "GET", "/v1/kv/k").body, b"v")

        cluster.credentials = None
        cluster.stop("b")
        cluster.start("b")
        cluster.join("c", "a")
        for node, advice in ("b", "start it with --credentials"), ("c", "distrikv credentials issue"):
            self.assertEqual(cluster.processes[node].wait(PATIENCE_S), 2)
            self.wait_for_line(cluster, node, advice)

    def test_status_and_the_dashboard_name_a_node_that_missed_a_rotation(self):
        cluster = self.cluster({"s1": ["a"], "s2": ["b"]}, ["a"], start=False, secure=True)
        folder = cluster.node_credentials("b")
        for step in "add", "switch":
            cluster.manage_credentials("rotate", "node-key", step)
        outdated = shutil.copytree(folder, cluster.folder / "outdated")
        cluster.manage_credentials("rotate", "node-key", "drop")
        for step in "add", "switch", "drop":
            cluster.manage_credentials("rotate", "ca", step)
        current_key = (folder / "node.key").read_text()
        shutil.copytree(outdated, folder, dirs_exist_ok=True)
        cluster.start("a", "b")

        def reports():
            dashboard = cluster.http("a", "GET", "/v1/cluster").body.decode()
            return dashboard, cluster.cli("status").stdout

        for text in "b seems to have missed the step ca switch", "a trusts key ", "b trusts keys ":
            eventually(lambda: all(text in report for report in reports()), f"both say: {text}")
        (folder / "cert.pem").write_text("damaged")
        (folder / "node.key").write_text(current_key)
        eventually(lambda: "different node keys" not in cluster.cli("status").stdout, "b drops the key despite its cert.pem")

        cluster.kill("b")
        self.assertIn("node b has not confirmed", cluster.cli("user", "add", "app", "--timeout=1").stderr)
        eventually(lambda: b"node b has not confirmed" in cluster.http("a", "POST", "/v1/users/app/grant?read=k").body,
                   "the HTTP API names the node")

    def test_status_and_every_dashboard_agree_on_a_missed_ca_switch(self):
        cluster = self.cluster({"s1": ["a"], "s2": ["b"]}, ["a"], start=False, secure=True)
        folder = cluster.node_credentials("b")
        installed = shutil.copytree(folder, cluster.folder / "installed")
        cluster.node_credentials = lambda node: installed if node == "b" else folder.with_name(node)
        cluster.start("a", "b")
        cluster.wait_healthy()
        old = shutil.copy(cluster.credentials, cluster.folder / "old.json")
        cluster.manage_credentials("rotate", "ca", "add")
        both = pathlib.Path(shutil.copy(cluster.credentials, cluster.folder / "both.json"))

        def expect_problems(*texts):
            def agree():
                status = json.loads(cluster.cli("status", "--json").stdout)["problems"]
                dashboards = [cluster.http(node, "GET", "/v1/cluster", credentials=both).json()["problems"] for node in "ab"]
                return dashboards == [status] * 2 and len(status) == len(texts) and all(map(str.__contains__, status, texts))
            eventually(agree, f"all report exactly: {texts}")

        self.assertRegex(cluster.cli("status").stdout, "(?s)Warning: .* ca switch has not reached a and b.*All is well")
        issued = time.time()
        eventually(lambda: time.time() > issued + 1, "new certificates get a later date")
        cluster.manage_credentials("rotate", "ca", "switch")
        missed = "b seems to have missed the step ca switch"
        expect_problems(missed)  # although b does not even trust the new CA
        self.assertNotRegex(cluster.cli("status").stdout, "All is well|drop")
        self.assertIn("a is not from a CA in your credentials", cluster.cli("status", credentials=old).stdout)

        cluster.manage_credentials("rotate", "ca", "drop")
        shutil.copy(folder / "ca.pem", installed)
        expect_problems("the previous credentials remain in use", missed)
        shutil.copytree(folder, installed, dirs_exist_ok=True)
        expect_problems()

        other = self.cluster({"s1": ["x"]}, ["x"], start=False, secure=True)
        shutil.copy(other.credentials_folder / "ca.pem", installed)
        expect_problems("the previous credentials remain in use")

    def test_a_monitors_status_and_a_users_topology_show_are_no_refusals(self):
        cluster = self.cluster({"s1": ["a"]}, ["a"], secure=True)
        self.succeeds(cluster.cli("import", text='{"key":"k","value":"v"}\n'))
        monitor, user = self.add_user(cluster, "eye", "--role=monitor"), self.add_user(cluster, "app", "--read=app/")
        self.succeeds(cluster.cli("set", ".distrikv-restore", '{"point":2}'))
        self.assertNotIn("is unfinished", self.succeeds(cluster.cli("status", credentials=monitor)))
        self.assertIn("s1", self.succeeds(cluster.cli("topology", "show", "--json", credentials=user)))
        self.assertIn("export --allow-partial", cluster.cli("export", "app/", credentials=user).stderr)
        self.assertEqual(cluster.metric("a", "distrikv_access_refusals_total"), 0)
        self.assertNotIn("audit: refused", cluster.log("a"))

        for credentials, key in (monitor, "k"), (user, ".distrikv-restore"):
            self.assertIn("forbidden", cluster.cli("get", key, credentials=credentials).stderr)
        self.assertEqual(cluster.metric("a", "distrikv_access_refusals_total"), 2)
        self.succeeds(cluster.cli("user", "grant", "eye", "--read=.distrikv-"))
        self.assertIn("is unfinished", self.succeeds(cluster.cli("status", credentials=monitor)))
        self.succeeds(cluster.cli("del", ".distrikv-restore"))
        self.assertEqual(cluster.cli("export", "app/", credentials=user).stderr, "")

    def test_the_audit_log_has_every_command_and_range_delete_at_any_log_level(self):
        cluster = self.cluster({"s1": ["a"]}, ["a"], start=False, secure=True)
        cluster.options = ["--log-level", "warning"]
        cluster.start("a")
        cluster.wait_ready("a")
        app = self.add_user(cluster, "app", "--write=app/")
        socket = self.rpc_socket(cluster, app)
        for number in range(1, 25):
            socket.send(msgpack.packb([1, 4, number, 0, 0, [1, "s1", ""]]))
            self.assertEqual(msgpack.unpackb(socket.recv())[3][0], FORBIDDEN)
        self.assertEqual(cluster.metric("a", "distrikv_access_refusals_total"), 24)
        for number in range(25):
            answer = cluster.http("a", "POST", f"/v1/users/user{number}?write=a/&read=a/b")
            self.assertIn("restricts nothing", answer.json()["warnings"][0])
        with distrikv.Client(cluster.rpc("a"), PATIENCE_S, credentials=app) as client:
            client.execute([distrikv.put(f"app/{way}/{number}", "v") for way in ("python", "cli", "http") for number in range(3)])
            client.delete("app/cli/0")
            client.delete_all("app/python/")
        self.succeeds(cluster.cli("del-all", "app/cli/", credentials=app))
        self.assertEqual(cluster.http("a", "DELETE", "/v1/kv?prefix=app/http/", credentials=app).status, 200)
        log = cluster.log("a")
        self.assertEqual(log.count('sent: user add "user'), 25)
        self.assertEqual(re.findall(r"user app at \S+ sent: (.*)", log),
                         [f'delete keys from "app/{way}/" to "app/{way}0"' for way in ("python", "cli", "http")])

    def test_an_open_cluster_becomes_secure_without_an_error(self):
        cluster = self.cluster()
        cluster.secure()
        cluster.credentials.write_text(json.dumps({**json.loads(cluster.credentials.read_text()), "allow_open": True}))
        client = self.enterContext(distrikv.Client([cluster.rpc("a")], PATIENCE_S, credentials=cluster.credentials))
        stop, sums = threading.Event(), []

        def write():
            while not stop.wait(0.01):
                sums.append(sum(client.increment(f"n{number}") for number in range(10)))
            sums.append("no error")

        writer = threading.Thread(target=write)
        writer.start()
        self.addCleanup(stop.set)
        for mode in "allow", "prefer", "require":
            cluster.options = ["--security", mode]
            for node in "abc":
                cluster.stop(node)
                cluster.start(node)
                cluster.wait_ready(node)
            open_answer = request(f"{cluster.hosts['a']}:8080", "GET", "/v1/kv/app/k")
            self.assertEqual(open_answer.status == 404, mode == "allow", open_answer)
            if mode == "allow":
                app = self.add_user(cluster, "app", "--read=app/")
        stop.set()
        writer.join()
        self.assertEqual(sums, [*range(10, 10 * len(sums), 10), "no error"])
        self.assertEqual(self.status_for(cluster, "a", app), 404)
