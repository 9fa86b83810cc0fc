"""The same watch in every client library. Each runs in a process that prints its events as `distrikv watch --json` does."""

import contextlib
import json
import pathlib
import subprocess
import sys
import threading
from collections.abc import Iterator, Sequence

from nodes import PATIENCE_S, ROOT, Cluster, eventually

sys.path.append(str(ROOT / "tests/conformance"))

import typescript_door  # noqa: E402

PREFIX = "w/"
PYTHON = """
import asyncio, importlib.util, json, sys
folder, kind, endpoint, prefix, options = sys.argv[1:]
spec = importlib.util.spec_from_file_location("distrikv", folder + "/__init__.py")
distrikv = sys.modules["distrikv"] = importlib.util.module_from_spec(spec)
spec.loader.exec_module(distrikv)

def show(event):
    print(json.dumps({"event": event.kind, "key": event.key.decode(), "place": event.place,
                      "more": getattr(event, "more", False)}), flush=True)

async def follow():
    async for event in distrikv.AsyncClient(endpoint, 60).watch(prefix, **json.loads(options)):
        show(event)

if kind == "asyncio":
    asyncio.run(follow())
for event in distrikv.Client(endpoint, 60).watch(prefix, **json.loads(options)):
    show(event)
"""
TYPESCRIPT = """
const [module, urls, prefix, options] = process.argv.slice(1);
const { Client } = await import(module);
let known = JSON.parse(urls).slice(0, 1); // it begins at the first node, as the other clients do
for await (const { kind, key, resumeToken, more } of new Client({ nodes: () => known }).watch(prefix, JSON.parse(options))) {
  known = JSON.parse(urls);
  console.log(JSON.stringify({ event: kind, key, place: resumeToken, more }));
}
"""


class Follower:
    def __init__(self, name: str, command: Sequence[str | pathlib.Path]) -> None:
        self.name = name
        self.events: list[dict[str, str]] = []
        self.errors = ""
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self._reader = threading.Thread(target=self._read)
        self._reader.start()

    def _read(self) -> None:
        for line in self.process.stdout or ():
            if line.startswith('{"event"'):
                self.events.append(json.loads(line))
            else:
                self.errors += line

    def close(self) -> None:
        self.process.kill()
        self._reader.join()
        self.process.communicate()

    def kinds(self) -> list[str]:
        return [event["event"] for event in self.events]

    def keys(self) -> list[str]:
        return [event["key"] for event in self.events if event["event"] == "put"]

    def await_key(self, key: str, timeout_s: float = PATIENCE_S) -> None:
        eventually(lambda: key in self.keys() or not self._reader.is_alive(), f"the {self.name} watch reports {key}", timeout_s)
        assert key in self.keys(), f"the {self.name} watch has ended: {self.errors}"

    def await_failure(self) -> str:
        eventually(lambda: not self._reader.is_alive(), f"the {self.name} watch fails")
        return self.errors


@contextlib.contextmanager
def followers(cluster: Cluster, release: pathlib.Path | None = None, after: str = "",
              progress: bool = False) -> Iterator[list[Follower]]:
    """Watches PREFIX at the first node, until that fails. With `release`, uses its Python client and CLI."""
    options = json.dumps({"after": after, "progress": True} if progress else {"after": after})
    package = release / "python-distrikv" if release else ROOT / "gateway/python/distrikv"
    commands: dict[str, Sequence[str | pathlib.Path]] = {
        kind: [sys.executable, "-c", PYTHON, package, kind, cluster.rpc("a"), PREFIX, options] for kind in ("python", "asyncio")}
    commands["cli"] = [(release or cluster.programs) / "distrikv", "watch", PREFIX, "--json", f"--node={cluster.rpc('a')}",
                       "--timeout=60", *(["--after", after] if after else []), *(["--progress"] if progress else [])]
    if not release and not typescript_door.ABSENCE:
        urls = json.dumps([f"http://{host}:8080" for host in cluster.hosts.values()])
        for name in typescript_door.MODULES:
            commands[name] = ["node", "--input-type=module", "--eval", TYPESCRIPT, typescript_door.module(name), urls, PREFIX, options]
    with contextlib.ExitStack() as stack:
        started = [stack.enter_context(contextlib.closing(Follower(*pair))) for pair in commands.items()]
        eventually(lambda: all(one.events or one.process.poll() for one in started), "all watches have begun")
        assert all("open" in one.kinds() for one in started), [(one.name, one.events, one.errors) for one in started]
        yield started
