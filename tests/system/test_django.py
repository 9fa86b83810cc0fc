"""distrikv.django, installed outside the checkout, with Debian's Django and with the current one."""

import copy
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

from distrikv import Client, Forbidden, QueueCounts
from distrikv.django import Cache
from key_shards import shard_name
from manual import Page
from nodes import PATIENCE_S, ROOT, eventually
from system_test import SystemTest
from web_server import APPLICATIONS, WebServerTest

TOOLS = ROOT / "build/tools"
installed = ""  # the folder of the package


def setUpModule() -> None:
    global installed
    folder = pathlib.Path(unittest.enterModuleContext(tempfile.TemporaryDirectory()))
    installed = str(folder / "installed")
    subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--no-index", "--no-deps", "--no-build-isolation", "--target", installed,
                    shutil.copytree(ROOT / "gateway/python", folder / "source")], check=True)


class WithoutDjango(unittest.TestCase):
    def test_the_client_neither_imports_nor_requires_it(self) -> None:
        program = "import distrikv, importlib.metadata, sys; print(*sys.modules, *importlib.metadata.requires('distrikv'))"
        names = subprocess.check_output([sys.executable, "-c", program], env={"PYTHONPATH": installed}, text=True)
        self.assertIn("pyzmq", names)
        self.assertNotRegex(names, "(?i)django|asgiref")


class SecureCluster(SystemTest):
    def test_a_grant_on_the_prefix_is_enough(self) -> None:
        cluster = self.cluster({"s1": ["a"]}, ["a"], secure=True)
        options = {"credentials": cluster.folder / "site.json", "timeout": PATIENCE_S}
        self.succeeds(cluster.cli("user", "add", "site", "--write", "django/", "--out", str(options["credentials"])))
        cache = Cache(cluster.rpc("a"), {"OPTIONS": options})
        self.addCleanup(cache.client.close)
        cache.set_many({"a": 1, "b": 1.5})
        self.assertEqual((cache.incr("a"), cache.incr("b"), "a" in cache), (2, 2.5, True))
        cache.clear()
        self.assertEqual(cache.get_many(["a", "b"]), {})
        self.assertRaises(Forbidden, Cache(cluster.rpc("a"), {"OPTIONS": {**options, "prefix": "other/"}}).set, "a", 1)
        self.assertRaises(Forbidden, Cache(cluster.rpc("a"), {"OPTIONS": {**options, "prefix": "other/", "ignore_outages": True}}).get, "a")


class IgnoredOutages(SystemTest):
    def test_only_the_keys_of_a_dead_shard_miss_and_only_one_call_waits(self) -> None:
        cluster = self.cluster({"s1": ["a"], "s2": ["b"]}, ["a"])
        cache = Cache(cluster.rpc("a"), {"TIMEOUT": None, "OPTIONS": {"timeout": 2, "ignore_outages": True}})
        self.addCleanup(cache.client.close)
        self.enterContext(mock.patch("distrikv.outages._VERDICT_LIFE", 10 * PATIENCE_S))  # only a probe may end the misses
        entries = {f"k{number}": number for number in range(20)}
        eventually(lambda: cache.set_many(entries) == [], "all are stored")
        topology = cache.client.topology()
        dead = [key for key in entries if shard_name(topology, f"django/:1:{key}".encode()) == "s2"]
        cluster.kill("b")
        eventually(lambda: cache.get_many(entries).keys() == entries.keys() - dead, "the other shard serves")
        eventually(lambda: cache.set_many(entries) == dead, "the other shard is written")
        with mock.patch.object(cache.client._network, "run", side_effect=AssertionError), mock.patch("distrikv.outages.Outages._probe_if_due"):
            key = dead[0]
            self.assertEqual([cache.get(key, "miss"), cache.set(key, 1), cache.delete_many(dead)], ["miss", None, None])
            self.assertEqual([key in cache, cache.add(key, 1), cache.touch(key), cache.delete(key)], [False] * 4)
            self.assertRaises(ValueError, cache.incr, key)
        cluster.start("b")
        eventually(lambda: cache.get_many(entries) == entries, "the shard is used again")


class DebianDjango(WebServerTest):
    python = sys.executable

    def test_the_cache_and_the_sessions(self) -> None:
        environment = {**os.environ, "PYTHONPATH": installed, "DISTRIKV_NODES": self.endpoints, "UNUSED_ADDRESS": self.address}
        self.succeeds(subprocess.run([self.python, APPLICATIONS / "django_cases.py"], env=environment, capture_output=True, text=True,
                                     timeout=3 * PATIENCE_S, check=False))

    def test_the_site_of_the_manual_keeps_every_login_and_count(self) -> None:
        folder = self.nodes.folder
        settings, views, *_ = Page(ROOT / "gateway/docs/frameworks.md").blocks("python")
        (folder / "page_settings.py").write_text(settings.replace("127.0.0.", self.nodes.network))
        (folder / "page_views.py").write_text(views)
        site = shutil.copy(APPLICATIONS / "django_site.py", folder)
        visitor, *_ = self.check_logins(lambda: self.serve([self.python, site, self.address], folder, PYTHONPATH=installed))
        self.check_counter()

        visitor.text("POST", "/clear")
        self.assertEqual((visitor.text("POST", "/visits"), visitor.text("GET", "/me")), ("1", visitor.name))
        copy.deepcopy(visitor).text("POST", "/logout")
        self.assertEqual(visitor.text("GET", "/me"), "")

    def test_the_worker_of_the_manual_outlasts_closed_database_connections(self) -> None:
        folder = self.nodes.folder
        settings, _, _, sign_up, command, *_ = Page(ROOT / "gateway/docs/frameworks.md").blocks("python")
        (folder / "shop/management/commands").mkdir(parents=True)
        (folder / "shop/management/commands/welcome.py").write_text(command)
        (folder / "page_settings.py").write_text(settings.replace("127.0.0.", self.nodes.network))
        (folder / "page_sign_up.py").write_text(sign_up)
        manage = [self.python, shutil.copy(APPLICATIONS / "django_jobs.py", folder)]
        options = {"cwd": folder, "env": {"PYTHONPATH": installed}, "text": True, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        queue = self.enterContext(Client(self.endpoints, PATIENCE_S)).queue("shop/welcome")
        self.succeeds(subprocess.run([*manage, "sign-up"], timeout=PATIENCE_S, check=False, **options))
        self.assertEqual(queue.counts().ready, 12)

        worker = self.enterContext(subprocess.Popen([*manage, "welcome"], **options))
        self.addCleanup(worker.kill)
        eventually(lambda: queue.counts() == QueueCounts(0, 0, 0, 0) or any(queue.jobs("delayed")), "the jobs have run")
        worker.terminate()
        mails, errors = worker.communicate(timeout=PATIENCE_S)
        self.assertNotIn("failed", errors)
        self.assertEqual(worker.returncode, 0, errors)
        self.assertCountEqual(re.findall(r"To: (\S+)@", mails), [f"user{number}" for number in range(12)])


@unittest.skipUnless((TOOLS / "bin/django-admin").exists(), "needs scripts/install-dependencies --clients, with micromamba")
class CurrentDjango(DebianDjango):
    python = str(TOOLS / "bin/python")
