"""`distrikv credentials`, which works on files alone."""

import contextlib
import json
import os
import pathlib
import shutil
import ssl
import subprocess
import tempfile
import unittest

import distrikv
import zmq

PROGRAM = os.path.join(os.environ["DKV_PROGRAMS"], "distrikv")
TOPOLOGY = ('[cluster]\nname = "c"\n[[node]]\nname = "a"\nhost = "127.0.0.2"\nclients = "a.example.com"\n'
            '[[node]]\nname = "b"\nhost = "::1"\n[[shard]]\nname = "s"\nprimary = "a"\nreplicas = ["b"]\n')


def accepts(ca, node_folder, host):
    """Whether a strict client completes a handshake with the node's certificate, in memory."""
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.load_cert_chain(node_folder / "cert.pem", node_folder / "key.pem")
    client = ssl.create_default_context(cadata=ca)
    client.verify_flags |= ssl.VERIFY_X509_STRICT
    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    ends = [client.wrap_bio(down, up, server_hostname=host), server.wrap_bio(up, down, server_side=True)]
    try:
        for end in ends * 2:
            with contextlib.suppress(ssl.SSLWantReadError):
                end.do_handshake()
    except ssl.SSLCertVerificationError:
        return False
    return ends[0].version() is not None


def contents(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


class CredentialsTest(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.topology = self.root / "topology.toml"
        self.topology.write_text(TOPOLOGY)
        self.folder = self.new("secrets")

    def credentials(self, *arguments, code=0):
        done = subprocess.run([PROGRAM, "credentials", *arguments], capture_output=True, text=True, timeout=60, umask=0,
                              check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def new(self, name, *options):
        self.credentials("new", self.root / name, "--topology", self.topology, *options)
        return self.root / name

    def rotate(self, *arguments, code=0):
        """Also checks that a repeated or refused step changes nothing."""
        if code == 0:
            self.credentials("rotate", self.folder, *arguments)
        before = contents(self.folder)
        said = self.credentials("rotate", self.folder, *arguments, code=code)
        self.assertEqual(contents(self.folder), before)
        return said

    def admin(self):
        return json.loads((self.folder / "admin.json").read_text())

    def is_trusted(self, node="a", host="127.0.0.2", ca=None):
        return accepts(ca or self.admin()["ca"], self.folder / "nodes" / node, host)

    def test_a_shared_certificate_covers_a_wildcard_and_keeps_it_through_a_rotation(self):
        self.folder = self.root / "pods"
        for hosts in [], ["--host", "*.test"], ["--host", "a.*.kv.test"]:
            self.credentials("new", self.folder, *hosts, code=2)
        self.credentials("new", self.folder, "--host", "*.kv.test", "--host", "service.test")
        for step in "add", "switch", "drop":
            self.rotate("ca", step)
        self.assertEqual([self.is_trusted("shared", host) for host in ("kv-7.kv.test", "service.test", "other.test")],
                         [True, True, False])

    def test_every_node_s_certificate_can_name_a_service(self):
        self.folder = self.new("service", "--host", "service.test")
        self.assertTrue(self.is_trusted() and self.is_trusted("a", "service.test") and self.is_trusted("b", "service.test"))

    def test_a_secret_volume_is_read_with_mode_0440_and_the_error_for_0644_names_that_mode(self):
        volume = self.root / "volume"
        shutil.copytree(self.folder / "nodes/a", volume / "..2026")
        (volume / "..data").symlink_to("..2026")
        for mode, complaint in (0o644, "defaultMode: 0440"), (0o440, "missing.toml"):
            for file in (volume / "..2026").iterdir():
                file.chmod(mode)
                (volume / file.name).unlink(missing_ok=True)
                (volume / file.name).symlink_to(f"..data/{file.name}")
            done = subprocess.run([PROGRAM + "d", "--data", self.root / "data", "--node", "a", "--credentials", volume,
                                   "--topology", self.root / "missing.toml"], capture_output=True, text=True, timeout=60, check=False)
            self.assertIn(complaint, done.stderr)

    def test_new_makes_private_files_and_prints_no_secret(self):
        said = self.credentials("new", self.root / "x/y/", "--topology", self.topology)
        made = self.root / "x/y"
        self.assertNotIn((made / "admin.token").read_text().strip(), said)
        self.assertEqual(sorted(os.listdir(made)), ["admin.json", "admin.token", "ca.key", "ca.pem", "nodes"])
        self.assertEqual(sorted(os.listdir(made / "nodes/b")), ["admin.hash", "ca.pem", "cert.pem", "key.pem", "node.key"])
        self.assertEqual([path for path in [made, *made.rglob("*")] if path.stat().st_mode & 0o077], [])

    def test_a_certificate_names_the_hosts_of_its_node_only(self):
        self.assertTrue(self.is_trusted() and self.is_trusted(host="a.example.com") and self.is_trusted("b", "::1"))
        self.assertFalse(self.is_trusted("b") or self.is_trusted("b", "b"))

    def test_new_never_overwrites(self):
        before = contents(self.folder)
        self.assertIn("already exists", self.credentials("new", self.folder, "--topology", self.topology, code=2))
        self.assertEqual(contents(self.folder), before)

    def test_the_first_token_can_be_the_operators(self):
        token = self.root / "token"
        token.write_text("weak-secret\n")
        said = self.credentials("new", self.root / "own", "--topology", self.topology, "--token-file", token, code=2)
        self.assertNotIn("weak-secret", said)
        self.assertFalse((self.root / "own").exists())
        token.write_text("t" * 40 + "\r\n")
        self.folder = self.new("own", "--token-file", token)
        self.assertEqual(self.admin()["token"], "t" * 40)

    def test_files_as_people_save_them_are_read_or_refused_with_the_cause(self):
        file, ca, token = self.root / "file", (self.folder / "ca.pem").read_text(), self.admin()["token"]
        own = ("--topology", self.topology, "--certificates", self.folder / "nodes", "--ca", file)
        file.write_bytes(ca.replace("\n", "\r").encode())
        self.credentials("new", self.root / "own", *own)
        self.assertEqual((self.root / "own/ca.pem").read_text(), ca)
        for content, cause in ((b"\r\n", "it is empty"), (ca.encode("utf-16"), "UTF-16"), (ssl.PEM_cert_to_DER_cert(ca), "convert DER"),
                               ((ca + ca[:200]).encode(), "damaged certificate (1 of 2"), ((ca.strip() + ca).encode(), "own lines")):
            file.write_bytes(content)
            self.assertIn(cause, self.credentials("new", self.root / "refused", *own, code=2))
        file.write_bytes(token.encode("utf-16"))
        self.assertIn("UTF-16", self.credentials("new", self.root / "refused", *own[:2], "--token-file", file, code=2))
        file.write_bytes(TOPOLOGY.encode("utf-16"))
        self.assertIn("UTF-16", self.credentials("new", self.root / "refused", "--topology", file, code=2))

    def test_both_clients_say_what_is_wrong_with_a_credentials_file(self):
        file, token = self.root / "file", self.admin()["token"]
        for content, cause in ((b"", "it is empty"), (json.dumps(self.admin()).encode("utf-16"), "UTF-16"),
                               (f'{{\n"token": "{token}"\n// a comment\n}}'.encode(), "Line 3 has a syntax error"),
                               (b"[1e999]", "expected a credentials file")):
            file.write_bytes(content)
            with self.assertRaises(distrikv.Unauthenticated) as raised:
                distrikv.Client(["127.0.0.2:7001"], credentials=file)
            for said in str(raised.exception), self.credentials("refresh", self.folder, file, code=2):
                self.assertIn(cause, said)
                self.assertNotIn(token, said)

    def test_no_error_quotes_a_secret_that_was_given_in_the_wrong_place(self):
        def said(program, *arguments, **variables):
            done = subprocess.run([os.path.join(os.path.dirname(PROGRAM), program), *arguments], cwd=self.root, timeout=60,
                                  env={**os.environ, **variables}, capture_output=True, text=True, check=False)
            self.assertEqual(done.returncode, 2, done.stderr)
            return done.stdout + done.stderr

        token, key_file = self.admin()["token"], self.folder / "nodes/a/node.key"
        own_token, node_key = "/k3J9+aQ/x7Lm2Zp0Rt5Vw8Yb1Nc4Hd=", key_file.read_text().strip()
        for given, secret in (token, token), (own_token, own_token), (node_key, node_key), (json.dumps(self.admin()), token):
            with self.assertRaises(distrikv.Unauthenticated) as raised:
                distrikv.Client("127.0.0.2:7001", credentials=given)
            for text in (str(raised.exception), said("distrikvd", "--data", "data", DISTRIKVD_CREDENTIALS=given),
                         said("distrikv", "--node=127.0.0.2:1", "--timeout=0.05", "get", "k", DISTRIKV_CREDENTIALS=given),
                         said("distrikv", "credentials", "new", "x", "--topology", self.topology, f"--token-file={given}")):
                self.assertIn("expected a path", text)
                self.assertNotIn(secret[-20:], text)
        self.assertNotIn(node_key[:20], said("distrikvd", "--config", key_file))
        for command in (("distrikvd", "--config", self.folder / "admin.token"), ("distrikvd", "--data=data", f"--token={token}"),
                        ("distrikv", f"--token={token}", "status"), ("distrikv", f"--node=https://admin:{token}@a", "status")):
            self.assertNotIn(token[:30], said(*command))
        self.assertIn("missing/folder/of/a/long/name.json", self.credentials(
            "refresh", self.folder, self.root / "missing/folder/of/a/long/name.json", code=2))

    def test_a_rotation_can_be_cancelled_until_the_switch(self):
        before, wrong = contents(self.folder), self.new("wrong") / "ca.pem"
        self.assertIn("no CA certificate", self.rotate("ca", "add", "--ca", self.folder / "nodes/a/cert.pem", code=2))
        with_old = self.root / "with-old.pem"
        with_old.write_text((self.folder / "ca.pem").read_text() + wrong.read_text())
        for what, options in ("ca", ("--ca", wrong)), ("ca", ("--ca", with_old)), ("ca", ()), ("node-key", ()):
            self.rotate(what, "add", *options)
            self.rotate(what, "cancel")
            self.assertEqual(contents(self.folder), before)
        self.rotate("ca", "add", "--ca", wrong)
        (self.folder / "previous-ca.pem").unlink()  # as an older release leaves the folder
        self.assertIn("ca cancel", self.rotate("ca", "add", "--ca", with_old, code=2))
        self.rotate("ca", "cancel")
        self.assertEqual(contents(self.folder), before)
        for what in "ca", "node-key":
            self.rotate(what, "add")
            self.rotate(what, "switch")
            self.assertIn("has begun", self.rotate(what, "cancel", code=2))

    def test_issue_adds_a_node_and_renews_with_the_same_names(self):
        self.assertIn("--host", self.credentials("issue", self.folder, "--node", "c", code=2))
        self.credentials("issue", self.folder, "--node", "../c", "--host", "127.0.0.4", code=2)
        self.credentials("issue", self.folder, "--node", "c", "--host", "x,DNS:y", code=2)
        self.credentials("issue", self.folder, "--node", "c", "--host", "127.0.0.4")
        nodes = self.folder / "nodes"
        for name in ("node.key", "admin.hash", "ca.pem"):
            self.assertEqual((nodes / "c" / name).read_text(), (nodes / "a" / name).read_text())
        old = (nodes / "c/cert.pem").read_text()
        (nodes / "c/key.pem").chmod(0o640)
        self.credentials("issue", self.folder, "--node", "c", "--host", "c.example.com")
        self.assertNotEqual((nodes / "c/cert.pem").read_text(), old)
        self.assertEqual((nodes / "c/key.pem").stat().st_mode & 0o777, 0o640)
        self.assertTrue(self.is_trusted("c", "127.0.0.4") and self.is_trusted("c", "c.example.com"))

    def test_a_ca_rotation_keeps_the_clients_of_the_previous_step_working(self):
        old = self.admin()["ca"]
        self.assertIn("ca add", self.rotate("ca", "switch", code=2))
        self.rotate("ca", "add")
        both = self.admin()["ca"]
        self.assertTrue(self.is_trusted(ca=old))
        self.assertIn("ca switch", self.rotate("ca", "drop", code=2))
        self.rotate("ca", "switch")
        self.assertTrue(self.is_trusted(ca=both, host="a.example.com"))
        self.assertIn("ca drop", self.rotate("ca", "add", code=2))
        self.rotate("ca", "drop")
        self.assertEqual(old + self.admin()["ca"], both)
        self.assertEqual({path.read_text() for path in self.folder.rglob("*ca.pem")}, {self.admin()["ca"]})
        self.credentials("issue", self.folder, "--node", "a")
        self.assertTrue(self.is_trusted())

    def test_a_node_key_rotation_reaches_all_nodes_and_credentials_files(self):
        (self.folder / "users").mkdir()
        app = pathlib.Path(shutil.copy(self.folder / "admin.json", self.folder / "users/app"))

        def keys():
            [text] = {path.read_bytes() for path in self.folder.glob("nodes/*/node.key")}
            public = [zmq.curve_public(key).decode() for key in text.split()]
            self.assertEqual([self.admin()["server_keys"], json.loads(app.read_text())["server_keys"]], [public] * 2)
            return public

        [old] = keys()
        self.rotate("node-key", "switch", code=2)
        self.rotate("node-key", "add")
        new = keys()[1]
        self.assertEqual(keys(), [old, new])
        self.rotate("node-key", "drop", code=2)
        unswitched = (self.folder / "nodes/a/node.key").read_text()
        self.assertIn("Restart", self.rotate("node-key", "switch"))
        (self.folder / "nodes/a/node.key").write_text(unswitched)  # as after an interruption
        self.rotate("node-key", "drop", code=2)
        self.rotate("node-key", "add", code=2)
        self.rotate("node-key", "switch")
        self.assertEqual(keys(), [new, old])
        self.rotate("node-key", "drop")
        self.assertEqual(keys(), [new])

    def test_refresh_updates_a_file_elsewhere_and_keeps_its_other_fields(self):
        app, own = self.root / "app.json", {"token": "t" * 40, "allow_open": True}
        app.write_text(json.dumps({**self.admin(), **own}))
        self.rotate("ca", "add")
        self.rotate("node-key", "add")
        self.credentials("refresh", self.folder, app)
        self.assertEqual(json.loads(app.read_text()), {**self.admin(), **own})

    def test_own_certificates_need_no_ca_key(self):
        first, second = self.folder, self.new("second")
        said = self.credentials("new", self.root / "own", "--topology", self.topology, "--certificates", first / "nodes",
                                "--ca", second / "ca.pem", code=2)
        self.assertIn("would reject", said)
        with_key = self.root / "with-key.pem"
        with_key.write_text((first / "ca.key").read_text() + (first / "ca.pem").read_text())
        self.folder = self.new("own", "--certificates", first / "nodes", "--ca", with_key)
        self.assertEqual(self.admin()["ca"], (first / "ca.pem").read_text())
        self.assertTrue(self.is_trusted())
        self.assertIn("--certificates", self.credentials("issue", self.folder, "--node", "a", code=2))
        said = self.credentials("issue", self.folder, "--node", "c", "--host", "127.0.0.4", "--certificates", first / "nodes/a")
        self.assertIn("does not name 127.0.0.4", said)
        self.rotate("node-key", "add")
        self.credentials("issue", second, "--node", "c", "--host", "127.0.0.4")
        self.rotate("ca", "add", "--ca", second / "ca.pem")
        self.assertIn("--certificates", self.rotate("ca", "switch", code=2))
        self.rotate("ca", "switch", "--certificates", second / "nodes")
        self.rotate("ca", "drop")
        self.assertEqual(self.admin()["ca"], (second / "ca.pem").read_text())
        self.assertTrue(self.is_trusted("c", "127.0.0.4"))
