"""The TypeScript client as a door. It needs Node, and npm for its compiler and libraries."""

import fcntl
import functools
import os
import pathlib
import shutil
import subprocess
from collections.abc import Callable

from http_driver import HttpDriver

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROJECT = ROOT / "gateway/typescript"  # its compiler also serves the releases
MODULES = {"ts": "dist/index.js", "ts-node": "dist/node/index.js"}  # of `distrikv/fetch` and `distrikv/node`, by the name in reports
# A note for the report if the door cannot run here, else None.
ABSENCE = next((f"the TypeScript client is left out: {tool} is not installed" for tool in ("node", "npm") if not shutil.which(tool)), None)


@functools.cache
def compiled(checkout: pathlib.Path = ROOT) -> pathlib.Path:
    """The package's folder. Tests that run at the same time compile it once."""
    sources, package = checkout / "gateway/typescript", checkout / "build/typescript"
    package.mkdir(parents=True, exist_ok=True)
    manifest = package / "package.json"
    with open(package / "lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        inputs = [sources, *sources.iterdir(), *sources.glob("src/**/*")]
        if not manifest.exists() or any(path.stat().st_mtime >= manifest.stat().st_mtime for path in inputs):
            subprocess.run([PROJECT / "install-libraries", package], check=True)
            done = subprocess.run([PROJECT / "node_modules/.bin/tsc", "--project", sources], stdout=subprocess.PIPE, text=True, check=False)
            assert done.returncode in (0, 2), done.stdout  # 2: it has findings, which are the linter's business
            shutil.copy(sources / "package.json", manifest)
    return package


def module(name: str) -> pathlib.Path:
    return compiled() / MODULES[name]


class TypeScript(HttpDriver):
    """driver.mjs speaks the protocol of driver.cpp. `endpoints` returns the HTTP endpoints, which may change.

    A `token` replaces that of DISTRIKV_CREDENTIALS."""

    def __init__(self, endpoints: Callable[[], list[str]], timeout: float = 20.0, name: str = "ts", stream: bool = True, token: str = "") -> None:
        self.name, self.has_stream = name if stream else "ts-http", stream and name == "ts-node"
        self._endpoints = endpoints
        command = ["node", "--no-warnings", pathlib.Path(__file__).with_name("driver.mjs"), module(name), str(timeout * 1000),
                   "stream" if stream else "no-stream"]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=os.environ | {"DRIVER_TOKEN": token})
