"""Certificates that distri-kv did not make, in `distrikv credentials` and on a running node."""

import json
import os
import pathlib
import shutil
import ssl
import subprocess
import tempfile
import time
import unittest

import distrikv
import msgpack
import zmq
from certificates import DAY, certify, shorten
from distrikv.credentials import CredentialsSource
from nodes import eventually
from one_node import PROGRAMS, OneNodeTest
from prometheus import Prometheus
from system_test import SystemTest

CA = "basicConstraints=critical,CA:TRUE"


def joined(*files):
    return "".join(file.read_text() for file in files)


class OwnCertificatesTest(unittest.TestCase):
    NAMES = "subjectAltName=IP:127.0.0.2"

    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.root / "topology.toml").write_text(
            '[cluster]\nname = "c"\n[[node]]\nname = "a"\nhost = "127.0.0.2"\n[[shard]]\nname = "s"\nprimary = "a"\n')
        self.ca = certify(self.root / "ca", None, CA)

    def credentials(self, *arguments, code=0):
        done = subprocess.run([os.path.join(PROGRAMS, "distrikv"), "credentials", *arguments], cwd=self.root, text=True,
                              capture_output=True, timeout=60, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stderr

    def new(self, name, certificates, ca):
        self.credentials("new", name, "--topology", "topology.toml", "--certificates", certificates, "--ca", ca)
        return self.root / name / "nodes/a"

    def test_a_certificate_that_tls_rejects_replaces_nothing(self):
        node = self.new("secrets", certify(self.root / "good", self.ca, self.NAMES), self.ca / "cert.pem")
        before = joined(node / "cert.pem", node / "key.pem")
        for number, (cause, flaw) in enumerate((
                ("has expired", {"ends": -60}), ("not yet valid", {"begins": DAY}), ("too weak", {"digest": "sha1"}),
                ("too small", {"key": ("rsa:1024",)}), ("purpose", {"extensions": "extendedKeyUsage=clientAuth"}),
                ("TLS cannot use", {"key": ("ec", "-pkeyopt", "ec_paramgen_curve:secp256k1")}))):
            with self.subTest(cause):
                bad = certify(self.root / f"bad{number}", self.ca, **{"extensions": self.NAMES, **flaw})
                self.assertIn(cause, self.credentials("issue", "secrets", "--node", "a", "--certificates", bad, code=2))
        self.assertEqual(joined(node / "cert.pem", node / "key.pem"), before)

    def test_the_common_name_counts_only_without_other_names(self):
        self.new("secrets", certify(self.root / "first", self.ca, self.NAMES), self.ca / "cert.pem")
        for node, extensions, warns in ("b", "basicConstraints=CA:FALSE", False), ("c", "subjectAltName=DNS:other.test", True):
            leaf = certify(self.root / node, self.ca, extensions, name="kv.test")
            said = self.credentials("issue", "secrets", "--node", node, "--host", "kv.test", "--certificates", leaf)
            self.assertEqual("does not name kv.test" in said, warns, said)

    def test_an_intermediate_ca_can_be_trusted_and_rotated_to(self):
        first, second = (certify(self.root / name, self.ca, CA) for name in ("first", "second"))
        self.new("secrets", certify(self.root / "old", first, self.NAMES), first / "cert.pem")
        self.credentials("rotate", "secrets", "ca", "add", "--ca", second / "cert.pem")
        self.credentials("rotate", "secrets", "ca", "switch", "--certificates", certify(self.root / "new", second, self.NAMES))
        self.credentials("rotate", "secrets", "ca", "drop")
        self.assertEqual((self.root / "secrets/ca.pem").read_text(), (second / "cert.pem").read_text())

    def test_a_bundle_in_any_order_yields_only_the_chain_and_its_key(self):
        middle = certify(self.root / "middle", self.ca, CA)
        leaf = certify(self.root / "leaf", middle, self.NAMES)
        wanted = joined(leaf / "cert.pem", middle / "cert.pem"), joined(leaf / "key.pem")
        bundle = joined(middle / "cert.pem", leaf / "key.pem", leaf / "cert.pem", middle / "key.pem")
        for name in "cert.pem", "key.pem":
            (leaf / name).write_text(bundle)
        node = self.new("secrets", leaf, self.ca / "cert.pem")
        self.assertEqual((joined(node / "cert.pem"), joined(node / "key.pem")), wanted)

    def test_a_renewal_does_not_write_a_key_over_a_linked_certificate(self):
        self.credentials("new", "secrets", "--topology", "topology.toml")
        node = self.root / "secrets/nodes/a"
        both = joined(node / "key.pem", node / "cert.pem")
        (node / "key.pem").write_text(both)
        (node / "cert.pem").unlink()
        (node / "cert.pem").symlink_to("key.pem")
        self.assertIn("the same file", self.credentials("issue", "secrets", "--node", "a", code=2))
        self.assertEqual(joined(node / "cert.pem"), both)


class RenewalTest(OneNodeTest):
    is_secure = True

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.host, cls.installed, cls.ca = cls.node.split(":")[0], cls.admin.parent / "nodes/a", cls.folder / "ca"
        cls.ca.mkdir()
        shutil.copy(cls.admin.parent / "ca.pem", cls.ca / "cert.pem")
        shutil.copy(cls.admin.parent / "ca.key", cls.ca / "key.pem")

    def certify(self, name, **options):
        return certify(self.folder / name, self.ca, f"subjectAltName=IP:{self.host}", **options)

    def install(self, folder):
        for name in "key.pem", "cert.pem":
            (self.installed / name).write_text(joined(folder / name))

    def served(self):
        return ssl.get_server_certificate((self.host, 8080))

    def problems(self):
        return " ".join(json.loads(self.distrikv("status", "--json").stdout)["problems"])

    def security(self):
        with distrikv.Client(self.node, 60, credentials=self.admin) as client:
            return client.status(self.node)["security"]

    def test_a_node_keeps_its_certificate_until_the_new_one_works(self):
        before = self.served(), self.security()["certificate_expires"]
        for cause, flaw in ("has expired", {"ends": -60}), ("too weak", {"digest": "sha1"}):
            self.install(self.certify("bad", **flaw))
            eventually(lambda cause=cause: cause in self.problems(), "status reports the problem")
            self.assertEqual((self.served(), self.security()["certificate_expires"]), before)
        self.install(certify(self.folder / "unnamed", self.ca, "basicConstraints=CA:FALSE", name=self.host))
        eventually(lambda: f"not valid for {self.host}" in self.problems(), "status reports the problem")
        self.assertEqual(self.served(), before[0])
        begins = int(time.time()) + 3
        early = self.certify("early", begins=3)
        self.install(early)
        eventually(lambda: self.served() == joined(early / "cert.pem"), "the node serves the certificate")
        self.assertGreaterEqual(time.time(), begins)
        eventually(lambda: not self.problems(), "status reports no problem")

    def test_the_expiry_warning_scales_with_the_lifetime(self):
        for days_used, warnings in (12, 1), (1, 0):
            short = self.certify("short", begins=-days_used * DAY, ends=(14 - days_used) * DAY)
            self.install(short)
            eventually(lambda short=short: self.served() == joined(short / "cert.pem"), "the node serves the certificate")
            self.assertEqual(self.problems().count("distrikv credentials issue DIR --node a"), warnings)

    def test_only_the_valid_path_decides_the_expiry(self):
        ending = certify(self.folder / "ending", None, CA, begins=-300 * DAY, ends=DAY, name="root")
        renewed = certify(shutil.copytree(ending, self.folder / "renewed"), None, CA, name="root")
        unrelated = certify(self.folder / "unrelated", None, CA, ends=-60)
        (self.installed / "ca.pem").write_text(joined(*(ca / "cert.pem" for ca in (ending, renewed, unrelated, self.ca))))
        leaf = certify(self.folder / "leaf", renewed, f"subjectAltName=IP:{self.host}", ends=200 * DAY)
        own = joined(leaf / "cert.pem")
        (leaf / "cert.pem").write_text(own + joined(unrelated / "cert.pem"))
        self.install(leaf)
        eventually(lambda: self.served() == own, "the node serves the certificate")
        self.assertAlmostEqual(self.security()["certificate_expires"], time.time() + 200 * DAY, delta=DAY)
        eventually(lambda: not self.security()["problems"], "status reports the problem")

    def test_a_key_beside_a_certificate_is_never_passed_on(self):
        both = self.certify("both")
        own = joined(both / "cert.pem")
        for name in "cert.pem", "key.pem":
            (self.installed / name).write_text(joined(both / "key.pem") + own)
        with_key = joined(self.ca / "cert.pem", self.ca / "key.pem")
        (self.installed / "ca.pem").write_text(with_key)
        eventually(lambda: self.served() == own, "the node serves the certificate")
        login = CredentialsSource(self.admin).current
        with zmq.Context() as context, context.socket(zmq.DEALER) as socket:
            socket.linger, socket.rcvtimeo, socket.curve_serverkey = 0, 60_000, login.server_keys[0]
            socket.curve_secretkey, socket.curve_publickey = login.secret_key, login.public_key
            socket.connect(f"tcp://{self.node}")
            socket.send(msgpack.packb([1, 3, 1, 0, 0, [True]]))
            security = msgpack.unpackb(socket.recv())[3][8]
        self.assertEqual((security[3], len(security)), (own.encode(), 5))  # older clients refuse more fields

        older_file = self.folder / "older.json"
        older_file.write_text(json.dumps({**json.loads(self.admin.read_text()), "ca": with_key}))
        for name, caller in ("one", self.installed), ("two", older_file):
            self.distrikv("user", "add", name, "--out", self.folder / name, "--credentials", caller).check_returncode()
            self.assertEqual(json.loads((self.folder / name).read_text())["ca"], joined(self.ca / "cert.pem"))


class SharedCertificate(SystemTest):
    def test_its_expiry_is_one_alert_and_the_advised_command_renews_it(self):
        cluster = self.cluster({"s": "ab"}, "a", start=False)
        cluster.manage_credentials("new", *(f"--host={host}" for host in cluster.hosts.values()))
        secrets, installed = cluster.credentials_folder, cluster.folder / "installed"
        shutil.copytree(secrets / "nodes/shared", installed)
        cluster.credentials, cluster.node_credentials = secrets / "admin.json", lambda _: installed
        cluster.start(*"ab")
        cluster.wait_healthy()
        prometheus = Prometheus(self, cluster)

        def install(folder):
            for name in "key.pem", "cert.pem":
                (installed / name).write_text(joined(folder / name))

        install(shorten(installed, secrets, ends=8))
        prometheus.wait_for("DistrikvCertificateExpired")
        self.wait_for_line(cluster, "b", "warning certificate_expiring began")
        expired = [one for one in json.loads(cluster.cli("status", "--json").stdout)["findings"] if one["code"] == "certificate_expiring"]
        self.assertIn("Prometheus", expired[0]["impact"][0])
        [command] = {one["actions"][0]["command"] for one in expired}
        subprocess.run(command.replace("DIR", str(secrets)).split(), executable=cluster.programs / "distrikv", check=True, capture_output=True)
        install(secrets / "nodes/shared")
        cluster.wait_healthy()
        self.wait_for_line(cluster, "b", "info certificate_expiring ended")
        prometheus.wait_for()
