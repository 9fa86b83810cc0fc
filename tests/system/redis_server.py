"""Redis and Valkey on the loopback network of a Cluster, and the pipe that moves their keys into it."""

import contextlib
import os
import pathlib
import socket
import subprocess
import sys
import tempfile
from collections.abc import Sequence

import redis
from manual import Page
from nodes import PATIENCE_S, ROOT, Cluster, eventually, launch

ENVIRONMENT = {"PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT / "gateway/python"), "PYTHONDONTWRITEBYTECODE": "1"}


class RedisServer(contextlib.AbstractContextManager):
    """`client` uses the unix socket, so it needs no TLS."""

    def __init__(self, nodes: Cluster, *options: str, number: int = 0, password: str | None = None, program="redis-server") -> None:
        self.host = f"{nodes.network}{100 + number}"
        self.url = f"redis://{self.host}:6379"
        folder = pathlib.Path(tempfile.mkdtemp(dir=nodes.folder))
        self.socket = folder / "socket"
        self._command = [program, "--bind", self.host, "--bind-source-addr", self.host, "--protected-mode", "no", "--save", "",
                         "--unixsocket", self.socket, "--requirepass", password or "", *options]
        self.client = redis.Redis(unix_socket_path=str(self.socket), password=password, socket_timeout=PATIENCE_S)
        self.start()

    def start(self) -> None:
        folder = self.socket.parent
        self.process = launch(self._command, folder / "log", cwd=folder)

        def listens() -> bool:
            assert self.process.poll() is None, (folder / "log").read_text()
            with socket.socket(socket.AF_UNIX) as probe:
                return probe.connect_ex(str(self.socket)) == 0

        eventually(listens, "Redis listens")

    def cluster(self, *arguments):
        return self.client.execute_command("CLUSTER", *arguments)

    def add_mover(self) -> str:
        """Adds the user that the manual describes, and returns a URL for it."""
        [rule] = (block for block in Page(ROOT / "gateway/docs/move-in.md").blocks("text") if block.startswith("ACL"))
        self.client.execute_command(*rule.split())
        return f"redis://mover:PASSWORD@{self.host}"

    def limit_memory(self, policy: str, free_bytes: int) -> None:
        self.client.config_set("maxmemory-policy", policy)
        self.client.config_set("maxmemory", self.client.info("memory")["used_memory"] + free_bytes)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def __exit__(self, *_) -> None:
        self.client.connection_pool.disconnect()
        self.kill()


def start_export(*arguments: str | bytes, python: Sequence = (sys.executable,), **environment: str) -> subprocess.Popen[bytes]:
    return subprocess.Popen([*python, "-m", "distrikv.from_redis", *arguments], env={**ENVIRONMENT, **environment},
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE)


def finish_move(nodes: Cluster, export: subprocess.Popen[bytes], timeout_s: float = 2 * PATIENCE_S,
                launcher: Sequence = ()) -> subprocess.CompletedProcess[str]:
    """The result of `import`, with the messages of both programs. Checks that they fail or succeed together."""
    with export:
        done = subprocess.run([*launcher, *nodes.command("import", "--timeout", "1m")], stdin=export.stdout, capture_output=True, text=True,
                              timeout=timeout_s, check=False)
        export.stdout.close()
        done.stderr = export.stderr.read().decode() + done.stderr
    assert (export.returncode == 0) == (done.returncode == 0), f"exit codes {export.returncode} and {done.returncode}: {done.stderr}"
    assert "Traceback" not in done.stderr, done.stderr
    return done


def move(nodes: Cluster, *arguments: str | bytes, **options) -> subprocess.CompletedProcess[str]:
    return finish_move(nodes, start_export(*arguments, **options))
