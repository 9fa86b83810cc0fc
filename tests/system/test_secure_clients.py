"""The client libraries against secure nodes. The CLI stands for the C++ client."""

import asyncio
import concurrent.futures
import fcntl
import json
import os
import queue
import ssl
import subprocess
import threading
import unittest.mock

import msgpack
import zmq

import distrikv
from distrikv.credentials import CredentialsSource
from distrikv.watch import watch
from manual import Page
from nodes import PATIENCE_S, ROOT, eventually
from system_test import SystemTest

ONE_NODE = {"shards": {"s1": ["a"], "s2": ["a"]}, "keepers": ["a"]}


class Follower:
    """Watches `shop/` with the CLI and with both Python clients. Each reports keys, and then how it ended."""

    def __init__(self, test, cluster, credentials):
        self.reports = [queue.Queue() for _ in range(3)]
        self._cli = subprocess.Popen(cluster.command("watch", "shop/", "--json", "--timeout=60", credentials=credentials),
                                     stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        test.addCleanup(self._cli.kill)
        nodes = [cluster.rpc(node) for node in cluster.hosts]
        for report, follow in zip(self.reports, (self._with_cli, self._blocking, self._with_asyncio)):
            threading.Thread(target=self._run, args=(follow, report, nodes, credentials), daemon=True).start()
        test.assertEqual(self.next(), ["open"] * 3)

    def next(self, skipped=()):
        return [next(one for one in iter(lambda: report.get(timeout=PATIENCE_S), None) if one not in skipped)
                for report in self.reports]

    def _run(self, follow, report, nodes, credentials):
        try:
            follow(report, nodes, credentials)
        except distrikv.DistriKVError as error:
            report.put(type(error).__name__.lower())

    def _with_cli(self, report, *_):
        with self._cli:
            for line in self._cli.stdout:
                event = json.loads(line + self._cli.stdout.read() if line == b"{\n" else line)  # an error is indented
                report.put(event["error"]["code"] if "error" in event else event.get("key", event["event"]))

    def _blocking(self, report, nodes, credentials):
        with distrikv.Client(nodes, PATIENCE_S, credentials=credentials) as client:
            for event in client.watch("shop/"):
                report.put(event.key.decode() or event.kind)

    def _with_asyncio(self, report, nodes, credentials):
        async def follow():
            async with distrikv.AsyncClient(nodes, PATIENCE_S, credentials=credentials) as client:
                async for event in client.watch("shop/"):
                    report.put(event.key.decode() or event.kind)
        asyncio.run(follow())


class SecureClients(SystemTest):
    def add_user(self, cluster):
        path = cluster.credentials_folder / "shop.json"
        self.succeeds(cluster.cli("user", "add", "shop", "--write", "shop/", "--out", str(path)))
        return path

    def client(self, cluster, credentials):
        return self.enterContext(distrikv.Client(cluster.rpc("a"), PATIENCE_S, credentials=credentials))

    def variant(self, cluster, name, **fields):
        path = cluster.folder / f"{name}.json"
        path.write_text(json.dumps({**json.loads(cluster.credentials.read_text()), **fields}))
        return path

    def restart(self, cluster, mode):
        cluster.stop("a")
        cluster.options = ["--security", mode]
        cluster.start("a")
        cluster.wait_ready("a")

    def assert_watch_fails(self, cluster, credentials, cause):
        events = watch([f"{cluster.hosts['a']}:8080"], b"", "", False, credentials=CredentialsSource(credentials))
        with concurrent.futures.ThreadPoolExecutor() as pool:
            cli = pool.submit(cluster.cli, "watch", "--timeout=60", credentials=credentials)
            self.assertRaisesRegex(distrikv.Unauthenticated, cause, next, events)
        self.assertEqual(cli.result().returncode, 2, cli.result().stderr)
        self.assertRegex(cli.result().stderr, cause)

    def test_a_user_can_do_everything_within_its_prefix(self):
        cluster = self.cluster(**ONE_NODE, secure=True)
        path = self.add_user(cluster)
        client, session = self.client(cluster, path), distrikv.Session()
        keys = [b"shop/%d/%d" % (i % 3, i) for i in range(2500)]
        client.put_many(dict.fromkeys(keys, "v"), content_type="text/plain", session=session)
        client.put("shop/large", bytes(16 << 20), once="large")
        self.assertEqual(len(client.get("shop/large")), 16 << 20)
        self.assertEqual(len(self.succeeds(cluster.cli("get", "shop/large", credentials=path)).rstrip("\n")), 16 << 20)
        self.assertTrue(client.delete("shop/large"))
        self.assertEqual(client.get_many(keys, from_replica=True, session=session), [b"v"] * len(keys))
        self.assertEqual([item.key for item in client.scan("shop/", reverse=True)], sorted(keys, reverse=True))
        self.assertEqual([len(list(client.scan("shop/", delimiter="/", reverse=down))) for down in (False, True)], [3, 3])
        self.assertEqual(client.count("shop/"), len(keys))
        self.assertEqual(self.succeeds(cluster.cli("count", "shop/", credentials=path)).strip(), str(len(keys)))
        place = client.scan("shop/").place
        self.assertEqual(client.delete_all("shop/"), len(keys))
        self.assertEqual(next(event for event in client.watch("shop/", after=place) if event.key).kind, "delete")

        for refused in (lambda: client.get("other"), client.count, lambda: client.status(cluster.rpc("a")),
                        lambda: next(client.watch("other/"))):
            self.assertRaises(distrikv.Forbidden, refused)
        security = self.client(cluster, cluster.credentials).status(cluster.rpc("a"))["security"]
        self.assertEqual((security["mode"], security["open_ports"]), ("require", []))

        (code,) = [block for block in Page(ROOT / "messages/README.md").blocks("python") if "curve" in block]
        names = {}
        with unittest.mock.patch.dict(os.environ, DISTRIKV_CREDENTIALS=str(path)):
            exec(code.replace("127.0.0.2:7001", cluster.rpc("a")), names)
        with names["socket"] as socket:
            socket.setsockopt(zmq.RCVTIMEO, int(1000 * PATIENCE_S))
            socket.send(msgpack.packb([1, 2, 7, 0, 0, []]))
            self.assertEqual(msgpack.unpackb(socket.recv())[:3], [1, 2, 7])

    def test_a_watch_names_what_is_wrong_with_its_credentials(self):
        cluster = self.cluster(**ONE_NODE, secure=True)
        plain = watch([f"{cluster.hosts['a']}:8080"], b"", "", False, credentials=CredentialsSource(""))
        with concurrent.futures.ThreadPoolExecutor() as pool:
            for check in [
                pool.submit(self.assertRaisesRegex, distrikv.Unauthenticated, "requires credentials", next, plain),
                pool.submit(self.assert_watch_fails, cluster, self.variant(cluster, "a", token="x" * 40), "refused the token"),
                pool.submit(self.assert_watch_fails, cluster, self.variant(cluster, "b", ca=""), "certificate.*(issuer|signed)"),
                pool.submit(self.assert_watch_fails, cluster, self.variant(cluster, "c", ca="x"), "holds no certificate"),
            ]:
                check.result()

        for days, host, cause in ((0, cluster.hosts["a"], "has expired"), (1, "127.0.0.1", "mismatch")):
            folder = cluster.node_credentials("a")
            (cluster.folder / "names").write_text(f"subjectAltName=IP:{host}\n")
            subprocess.run(["openssl", "x509", "-new", "-subj", "/CN=a", "-key", folder / "key.pem", "-days", str(days),
                            "-extfile", cluster.folder / "names", "-out", cluster.folder / "cert.pem"],
                           check=True, capture_output=True)
            trusting = self.variant(cluster, "d", ca=(cluster.folder / "cert.pem").read_text())
            (cluster.folder / "cert.pem").replace(folder / "cert.pem")
            cluster.stop("a")  # a running node refuses such a certificate, but one that starts has no other
            cluster.start("a")
            served = (folder / "cert.pem").read_text()
            eventually(lambda: ssl.get_server_certificate((cluster.hosts["a"], 8080)) == served, "a has the certificate")
            self.assert_watch_fails(cluster, trusting, cause)

    def test_clients_and_watches_follow_every_change_of_credentials(self):
        cluster = self.cluster(**ONE_NODE)
        cluster.secure()
        admin = cluster.credentials
        self.assertRaisesRegex(distrikv.Unauthenticated, "is not secured", next, watch(
            [f"{cluster.hosts['a']}:8080"], b"", "", False, credentials=CredentialsSource(admin)))
        admin.write_text(json.dumps({**json.loads(admin.read_text()), "allow_open": True}))
        follower = Follower(self, cluster, admin)
        client = self.enterContext(distrikv.Client(cluster.rpc("a"), PATIENCE_S, credentials=admin, exactly_once=True))

        def check(step):
            client.put(f"shop/{step}", "v")
            self.assertEqual(follower.next(skipped=["open"]), [f"shop/{step}"] * 3)

        check("open")
        self.restart(cluster, "require")
        check("secure")
        for step in ("add", "switch"):
            cluster.manage_credentials("rotate", "ca", step)
            cluster.manage_credentials("rotate", "node-key", step)
        self.restart(cluster, "require")
        check("rotated")
        self.succeeds(cluster.cli("user", "add", "other", "--role", "admin", "--out", str(cluster.folder / "other.json")))
        self.succeeds(cluster.cli("user", "rotate", "admin", "--out", str(admin)))
        self.assertEqual(follower.next(), ["open"] * 3)
        check("token")
        self.succeeds(cluster.cli("user", "remove", "admin", credentials=cluster.folder / "other.json"))
        self.assertEqual(follower.next(skipped=["open"]), ["unauthenticated"] * 3)
        self.assertRaisesRegex(distrikv.Unauthenticated, "refused the token", client.get, "shop/token")

    def test_a_new_token_is_in_its_file_before_the_nodes_confirm_it(self):
        cluster = self.cluster(secure=True)
        cluster.wait_healthy()
        cluster.kill("c")
        old = cluster.credentials.read_text()
        # A full pipe holds the command at its warning about c.
        read_end, write_end = os.pipe()
        os.write(write_end, b" " * fcntl.fcntl(write_end, fcntl.F_GETPIPE_SZ))
        command = cluster.command("user", "rotate", "admin", "--timeout=60", "--out", str(cluster.credentials))
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=write_end) as rotation, open(read_end) as warnings:
            os.close(write_end)
            eventually(lambda: cluster.credentials.read_text() != old, "the file has the new token")
            self.assertRegex(warnings.read().strip(), "c ha(s|ve) not confirmed")
        self.assertEqual(rotation.returncode, 0)
