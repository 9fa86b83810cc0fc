"""A secure cluster loses its site, and is rebuilt with the commands of backup.md."""

import itertools
import json
import os
import shutil
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import distrikv
import test_off_site as base
from manual import Page
from nodes import PATIENCE_S, ROOT, eventually, launch

NODES = "abc"


class SiteLoss(base.OffSiteTest):
    """The home folder is at the other site."""

    def setUp(self) -> None:
        self.start({"s1": ["a"], "s2": ["a"]}, ["a"], secure=True)
        self.new_site = self.cluster({}, (), start=False)
        self.names = {f"{node}.dr.example": self.new_site.new_host(node) for node in NODES}
        self.names |= {"--host '*.dr.example'": " ".join(f"--host {host}" for host in self.names.values()), "/backups/": "backups/"}
        blocks = Page(ROOT / "gateway/docs/backup.md").blocks("sh")
        self.unused = {blocks[0], *itertools.dropwhile(lambda block: not block.startswith("mkdir"), blocks)}  # the backup, and the rebuild
        self.environment["DISTRIKV_CREDENTIALS"] = str(self.nodes.credentials)
        self.succeeds(self.nodes.cli("user", "add", "shop", "--write", "order/", "--out", str(self.home / "shop.json")))
        self.orders = 0

    def step(self, text: str) -> str:
        """The page's block, with the test's addresses."""
        [block] = (block for block in self.unused if text in block)
        self.unused.remove(block)
        for name, replacement in self.names.items():
            block = block.replace(name, replacement)
        return block

    def start_backup(self, command: str) -> subprocess.Popen[bytes]:
        backup = launch(["bash", "-ec", f"exec {command}"], self.home / "backup.log", cwd=self.home, env=self.environment)
        self.addCleanup(backup.wait)
        self.addCleanup(backup.kill)
        return backup

    def points(self, name: str) -> int:
        return len(list(self.home.glob(f"backups/{name}/points/*/*")))

    def write_orders(self, stop: threading.Event) -> None:
        while not stop.wait(0.01):
            self.client.put(f"order/{self.orders}", "paid")
            self.orders += 1

    def lose_the_site(self, has_copy: bool) -> int:
        """Returns a number of orders that must survive."""
        backup, stop = self.start_backup(self.step("/backups/shop ")), threading.Event()
        with ThreadPoolExecutor() as pool:
            load = pool.submit(self.write_orders, stop)
            try:
                eventually(lambda: self.orders >= 10 and self.points("shop"), "the backup runs")
                safe, points = self.orders, self.points("shop")
                eventually(lambda: self.points("shop") >= points + 2, "the backup adds points")
                if has_copy:
                    self.succeeds(self.shell("distrikv-copy-backup backups/shop offsite:shop"))
            finally:
                stop.set()
            load.result()
        self.nodes.kill("a")
        self.nodes.wipe("a")
        backup.kill()
        backup.wait()
        return safe

    def start_new_cluster(self) -> None:
        init, command = self.step("distrikvd").strip().splitlines()
        for node in NODES:
            machine = self.new_site.folder / node
            shutil.copytree(self.home / "credentials/nodes/shared", machine / "shared")
            # On a machine of its own, a node would find its host in the list.
            self.new_site.launch(node, ["bash", "-ec", f"{init}\nexec {command}"], cwd=machine,
                                 env={"PATH": self.environment["PATH"], "DISTRIKVD_HOST": self.new_site.hosts[node]})
        exports, status = self.step("distrikv status").splitlines()
        self.environment |= json.loads(self.succeeds(self.shell(f"{exports}\npython3 -c 'import json, os; print(json.dumps(dict(os.environ)))'")))
        eventually(lambda: "All is well" in self.shell(status).stdout, "the new cluster is well", interval_s=0.5)

    def assert_in_service(self, safe: int) -> None:
        with distrikv.Client(self.new_site.rpc("a"), credentials=os.fspath(self.home / "shop.json"), timeout=PATIENCE_S) as client:
            orders = {item.key.decode() for item in client.scan("order/")}
            client.put("order/next", "paid")
        self.assertGreaterEqual(len(orders), safe)
        self.assertEqual(orders, {f"order/{number}" for number in range(len(orders))})
        self.start_backup(self.step("shop-2"))
        eventually(lambda: self.points("shop-2"), "the new cluster is backed up")

    def unused_commands(self) -> list[str]:
        return sorted(" ".join(block.split()[:3]) for block in self.unused)

    def test_a_backup_at_another_site_and_the_credentials_folder_are_enough(self) -> None:
        safe = self.lose_the_site(has_copy=False)
        self.succeeds(self.shell("distrikv backup verify backups/shop"))
        self.succeeds(self.shell(self.step("credentials issue")))
        self.start_new_cluster()
        self.assertRegex(self.succeeds(self.shell(self.step("distrikv restore").replace("restore shop", "restore backups/shop"))), r"(?m)^shop ")
        self.assert_in_service(safe)
        self.assertEqual(self.unused_commands(), ["distrikv credentials new", "distrikv credentials refresh", "mkdir -m 700"])

    def test_an_off_site_copy_and_its_passphrase_are_enough(self) -> None:
        safe = self.lose_the_site(has_copy=True)
        for folder in "backups", "credentials", ".config":
            shutil.rmtree(self.home / folder)
        del self.environment["DISTRIKV_CREDENTIALS"]
        self.configure()
        self.assertIn("The newest intact point is", self.succeeds(self.shell(self.step("rclone copy"))))
        self.succeeds(self.shell(self.step("credentials new")))
        self.start_new_cluster()
        self.succeeds(self.shell(self.step("distrikv restore")))
        self.assertNotEqual(self.shell("distrikv --credentials shop.json --timeout 1s get order/0").returncode, 0)
        self.succeeds(self.shell(self.step("credentials refresh")))
        self.assert_in_service(safe)
        self.assertEqual(self.unused_commands(), ["distrikv credentials issue"])
