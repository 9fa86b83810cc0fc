#!/usr/bin/python3
"""Runs the applications of gateway/docs/frameworks.md through a failover: frameworks.py [OPTION of unittest]...

DKV_PROGRAMS names the folder of distrikvd. tests/system/test_django.py runs the lines for Django."""

import json
import pathlib
import shlex
import subprocess
import sys
import unittest
from collections.abc import Callable

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "system"))

from manual import Page  # noqa: E402
from nodes import PATIENCE_S, ROOT  # noqa: E402
from redis_server import RedisServer, move  # noqa: E402
from web_server import Visitor, WebServerTest  # noqa: E402


class Frameworks(WebServerTest):
    def setUp(self) -> None:
        """Saves the page's files. Only their addresses change."""
        super().setUp()
        self.project = self.nodes.folder / "project"
        self.project.mkdir()
        for name, text in Page(ROOT / "gateway/docs/frameworks.md").files().items():
            (self.project / name).write_text(text.replace("127.0.0.", self.nodes.network).replace("localhost", self.host))

    def prepare(self, *command: str | pathlib.Path) -> None:
        self.succeeds(subprocess.run(command, cwd=self.project, capture_output=True, text=True, timeout=3 * PATIENCE_S, check=False))

    def test_fastapi_counts_every_visit_once(self) -> None:
        self.serve([sys.executable, "-B", "-m", "uvicorn", "main:app", "--host", self.host], self.project, PYTHONPATH=str(ROOT / "gateway/python"))
        self.check_counter()

    def test_fastapi_runs_under_its_test_client(self) -> None:
        program = "import fastapi.testclient, main; site = fastapi.testclient.TestClient(main.app); print(*(site.post('/visits').text for _ in range(3)))"
        printed = subprocess.check_output([sys.executable, "-B", "-c", program], cwd=self.project, env={"PYTHONPATH": str(ROOT / "gateway/python")}, text=True)
        self.assertEqual(printed, "1 2 3\n")

    def install_express(self, *others: str) -> None:
        locked = json.loads((HERE / "typescript/package-lock.json").read_text())["packages"]
        self.prepare(ROOT / "scripts/package", "--npm", "--out", self.project)
        self.prepare("npm", "install", "--prefix", ".", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline", *self.project.glob("*.tgz"),
                     *(f"{name}@{locked[f'node_modules/{name}']['version']}" for name in ("express", "express-session")), *others)

    def serve_express(self, file: str) -> Callable[[], None]:
        urls = ",".join(f"http://{host}:8080" for host in self.nodes.hosts.values())
        return self.serve(["node", file], self.project, DISTRIKV_URL=urls, SESSION_SECRET="test")

    def test_express_keeps_every_login(self) -> None:
        self.install_express()
        self.check_logins(lambda: self.serve_express("app.mjs"))

    def test_an_express_login_survives_the_move_from_redis(self) -> None:
        self.install_express("connect-redis@11.0.0", "redis@6.4.0")
        old = self.enterContext(RedisServer(self.nodes))
        imports = 'import { RedisStore } from "connect-redis";\nimport { createClient } from "redis";\n'
        store = f'new RedisStore({{ client: await createClient({{ url: "{old.url}" }}).connect() }})'
        (self.project / "old.mjs").write_text(imports + (self.project / "app.mjs").read_text().replace("new SessionStore(client)", store))
        stop = self.serve_express("old.mjs")
        visitor = Visitor(self.address)
        visitor.text("POST", "/login/ada")
        stop()
        [line] = (block for block in Page(ROOT / "gateway/docs/move-in.md").blocks("sh") if "express-session/" in block)
        self.assertEqual(self.succeeds(move(self.nodes, old.url, *shlex.split(line.partition("|")[0])[4:])), "imported 1 records\n")
        old.kill()
        self.serve_express("app.mjs")
        self.assertEqual((visitor.text("GET", "/me"), Visitor(self.address).text("GET", "/me")), ("ada", ""))

    def test_go_counts_every_visit_once(self) -> None:
        self.prepare("go", "mod", "init", "site")
        self.prepare("go", "mod", "edit", "-require=distrikv@v0.0.0", f"-replace=distrikv={ROOT}/gateway/go")
        self.prepare("go", "build")
        self.serve(["./site"], self.project)
        self.check_counter()


if __name__ == "__main__":
    unittest.main(verbosity=2)
