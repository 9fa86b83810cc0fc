"""A cluster of real nodes on a loopback network of its own, for all tests that are written in Python. The benchmarks
use its functions too.

DKV_PROGRAMS names the folder of the programs under test.
"""

import contextlib
import dataclasses
import functools
import hashlib
import http.client
import json
import os
import pathlib
import random
import re
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import time
import urllib.parse
from collections.abc import Callable, Mapping, Sequence
from typing import Any, TypeVar

import zmq
import zmq.utils.z85

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROGRAMS = pathlib.Path(os.environ.get("DKV_PROGRAMS", ROOT / "build/release/bin")).resolve()
RELEASED_DATA = ROOT / "tests/e2e/released"
PATIENCE_S = 60.0  # far more than any step needs
FREEZE_PATIENCE_S = 10.0
INTERVAL_S = 0.05
MAX_REDIRECTS = 8
NO_ANSWER = (OSError, http.client.HTTPException)
CRASH_SIGNALS = (signal.SIGILL, signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGSEGV, signal.SIGSYS)
T = TypeVar("T")
Command = Sequence[str | pathlib.Path]


def poll(condition: Callable[[], T], timeout_s: float, interval_s: float = INTERVAL_S) -> T | None:
    """Returns the first true result of `condition`, or None after the timeout. A node that does not answer counts as false."""
    deadline = time.monotonic() + timeout_s
    while True:
        with contextlib.suppress(*NO_ANSWER):
            if result := condition():
                return result
        if time.monotonic() >= deadline:
            return None
        time.sleep(interval_s)


def eventually(condition: Callable[[], T], what: str, timeout_s: float = PATIENCE_S, interval_s: float = INTERVAL_S) -> T:
    """Like poll(), but a timeout fails the test."""
    if (result := poll(condition, timeout_s, interval_s)) is None:
        raise AssertionError(f"timed out waiting until {what}")
    return result


def thread_names(pid: int) -> dict[int, str]:
    """By thread id, oldest first. An idle HTTP worker's thread may end at any time."""
    names = {}
    for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            names[int(task.name)] = (task / "comm").read_text().strip()
    return names


def launch(command: Command, log: pathlib.Path, **options: Any) -> subprocess.Popen[bytes]:
    """Starts a server, and appends its output to `log`. `options` are those of Popen."""
    with open(log, "ab") as output:
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, **options)


def init_folder(program: str | pathlib.Path, data: str | pathlib.Path) -> None:
    """Lets a data folder form a cluster. A folder that is unusable is left for the node's start to report."""
    subprocess.run([program, "--data", data, "--init"], capture_output=True, check=False)


def report_crash(program: str, exit_code: int | None) -> None:
    """The gate must not rerun a test that had a crash: see tests/tiers/failures.py. A launcher adds 128 to the signal."""
    for number in CRASH_SIGNALS:
        if exit_code in (-number, 128 + number):
            print(f"{program} crashed with signal {number}", file=sys.stderr)


def freeze(process: subprocess.Popen[Any]) -> None:
    """After SIGSTOP, all threads run on until one of them has taken the signal. A thread on a hung disk may never take it."""
    def has_stopped() -> bool:
        states = (path.read_text() for path in pathlib.Path(f"/proc/{process.pid}/task").glob("*/status"))
        return process.poll() is not None or any(re.search(r"State:\s[Tt]", state) for state in states)

    process.send_signal(signal.SIGSTOP)
    poll(has_stopped, FREEZE_PATIENCE_S, interval_s=0.001)


@dataclasses.dataclass
class Response:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    def json(self) -> Any:
        return json.loads(self.body)


@functools.cache
def tls_context(ca: str) -> ssl.SSLContext:
    return ssl.create_default_context(cadata=ca)


class SecureConnection(http.client.HTTPSConnection):
    """Trusts the CA of a credentials file, and sends its token unless the request has an Authorization header."""

    def __init__(self, endpoint: str, timeout_s: float, credentials: pathlib.Path) -> None:
        self._credentials = credentials
        super().__init__(endpoint, timeout=timeout_s, context=tls_context(self._field("ca")))

    def _field(self, name: str) -> str:
        return str(json.loads(self._credentials.read_text(encoding="utf-8"))[name])

    def connect(self) -> None:
        self._context = tls_context(self._field("ca"))  # it may have been rotated
        try:
            super().connect()
        except ssl.SSLCertVerificationError as error:  # an OSError would count as no answer
            raise AssertionError(f"{self.host}: {error}") from error

    def request(self, method: str, url: str, body: Any = None, headers: Any = None, **options: Any) -> None:
        headers = {"Authorization": f"Bearer {self._field('token')}", **(headers or {})}
        super().request(method, url, body, {name: value for name, value in headers.items() if value is not None}, **options)


def connect(endpoint: str, timeout_s: float, credentials: pathlib.Path | None = None) -> http.client.HTTPConnection:
    """Uses HTTPS if there are credentials, here or in DISTRIKV_CREDENTIALS."""
    if path := credentials or os.environ.get("DISTRIKV_CREDENTIALS"):
        return SecureConnection(endpoint, timeout_s, pathlib.Path(path))
    return http.client.HTTPConnection(endpoint, timeout=timeout_s)


def log_in(zmq_socket: Any, credentials: pathlib.Path) -> None:
    """Gives a plain ZeroMQ socket the key of a credentials file."""
    fields = json.loads(credentials.read_text(encoding="utf-8"))
    secret = zmq.utils.z85.encode(hashlib.sha256(f"distrikv curve key:{fields['token']}".encode()).digest())
    zmq_socket.curve_serverkey = fields["server_keys"][0].encode()
    zmq_socket.curve_secretkey, zmq_socket.curve_publickey = secret, zmq.curve_public(secret)


def request(endpoint: str, method: str, target: str, body: bytes | None = None,
            headers: Mapping[str, str] | None = None, timeout_s: float = PATIENCE_S,
            credentials: pathlib.Path | None = None) -> Response:
    """Sends one HTTP request and follows redirects, as `curl -L` does."""
    for _ in range(MAX_REDIRECTS):
        connection = connect(endpoint, timeout_s, credentials)
        try:
            connection.request(method, target, body, dict(headers or {}))
            reply = connection.getresponse()
            response = Response(reply.status, reply.headers, reply.read())
        finally:
            connection.close()
        if response.status != 307:
            break
        location = urllib.parse.urlsplit(response.headers["Location"])
        endpoint, target = location.netloc, location._replace(scheme="", netloc="").geturl()
    return response


def reserve_network() -> tuple[str, socket.socket]:
    """Returns "127.x.y." and a socket. No other Cluster gets that network while the socket is open."""
    choice = random.SystemRandom()
    for _ in range(100):
        network = f"127.{choice.randint(1, 254)}.{choice.randint(0, 255)}."
        try:
            return network, socket.create_server((network + "254", 7000))
        except OSError:
            continue
    raise RuntimeError("no loopback network is free")


class Cluster:
    """Writes a topology file into `folder` and starts nothing. `shards` gives each shard's nodes, primary first."""

    def __init__(self, folder: pathlib.Path, shards: Mapping[str, Sequence[str]], keepers: Sequence[str],
                 name: str = "test", network: str = "", secure: bool = False) -> None:
        self.folder = folder
        os.environ["XDG_STATE_HOME"] = str(folder.absolute() / "state")  # keeps undo files out of the real home folder
        self.programs = PROGRAMS
        self.options: list[str] = []  # for every node that starts from now on
        self.prepares_starts = True  # see launch()
        self.credentials: pathlib.Path | None = None  # the admin's file, which http() and cli() use
        self.credentials_folder = folder / "credentials"
        self.hosts: dict[str, str] = {}
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.network, self._reservation = reserve_network()
        self.network = network or self.network
        self._hosts_used = 1
        self._all_hosts: dict[str, list[str]] = {}
        self._sources: dict[str, Sequence[str]] = {}
        self._launched: set[str] = set()
        self.first_nodes = sorted({*keepers, *(node for nodes in shards.values() for node in nodes)})
        text = f'[cluster]\nname = "{name}"\nkeepers = {json.dumps(list(keepers))}\n'
        for node in self.first_nodes:
            text += f'[[node]]\nname = "{node}"\nhost = "{self.new_host(node)}"\n'
        for shard, (primary, *replicas) in shards.items():
            text += f'[[shard]]\nname = "{shard}"\nprimary = "{primary}"\nreplicas = {json.dumps(replicas)}\n'
        self.topology_file = folder / "topology.toml"
        self.topology_file.write_text(text, encoding="utf-8")
        if secure:
            self.secure()

    def secure(self) -> None:
        """Makes credentials, for every node that starts from now on."""
        self.manage_credentials("new", "--topology", str(self.topology_file))
        self.credentials = self.credentials_folder / "admin.json"

    def manage_credentials(self, command: str, *arguments: str) -> None:
        done = subprocess.run([self.programs / "distrikv", "credentials", command, self.credentials_folder, *arguments],
                              capture_output=True, text=True, check=False)
        assert done.returncode == 0, f"distrikv credentials {command} {arguments}: {done.stdout}{done.stderr}"

    def node_credentials(self, node: str) -> pathlib.Path:
        return self.credentials_folder / "nodes" / node

    def close(self) -> None:
        self.kill(*self.processes)
        for node, process in self.processes.items():
            report_crash(f"node {node}", process.returncode)
        self._reservation.close()

    def new_host(self, node: str) -> str:
        """Gives the node an address that no node has had."""
        self._hosts_used += 1
        self.hosts[node] = f"{self.network}{self._hosts_used}"
        self._all_hosts.setdefault(node, []).append(self.hosts[node])
        if self.credentials:
            self.manage_credentials("issue", "--node", node, *(f"--host={host}" for host in self._all_hosts[node]))
        return self.hosts[node]

    def rpc(self, node: str) -> str:
        return f"{self.hosts[node]}:7001"

    def data(self, node: str) -> pathlib.Path:
        return self.folder / node / "data"

    def log(self, node: str) -> str:
        return (self.folder / f"{node}.log").read_text(encoding="utf-8", errors="replace")

    def running(self) -> list[str]:
        return [node for node, process in list(self.processes.items()) if process.poll() is None]

    def launcher(self, node: str) -> list[str]:
        """The words before `distrikvd` on the node's command line."""
        return []

    def command_line(self, node: str, arguments: Sequence[str]) -> list[str]:
        return [*self.launcher(node), str(self.programs / "distrikvd"), *arguments, *self.options]

    def start(self, *nodes: str, source: Sequence[str] | None = None) -> None:
        """Does not wait. `source` replaces `--topology FILE`, at later starts too."""
        for node in nodes:
            if source is not None:
                self._sources[node] = source
            self.data(node).parent.mkdir(exist_ok=True)
            security = ["--credentials", str(self.node_credentials(node))] if self.credentials else []
            arguments = [*self._sources.get(node, ["--topology", str(self.topology_file)]),
                         "--node", node, "--data", str(self.data(node)), *security]
            self.launch(node, self.command_line(node, arguments))

    def launch(self, node: str, command: Command, **options: Any) -> subprocess.Popen[bytes]:
        """Starts a node with a command line of the test's own. `options` are those of Popen.

        If `prepares_starts`, and the command has the path of a distrikvd, this does what an operator would: it adds
        --insecure unless there are credentials, and runs --init before the first start of a node that does not only join."""
        if self.prepares_starts:
            command = self._prepared(node, list(map(str, command)), pathlib.Path(options.get("cwd", "")))
        self._launched.add(node)
        if node in self.processes:
            report_crash(f"node {node}", self.processes[node].poll())
        self.processes[node] = launch(command, self.folder / f"{node}.log", **options)
        return self.processes[node]

    def _prepared(self, node: str, words: list[str], cwd: pathlib.Path) -> list[str]:
        program = next((word for word in words if re.fullmatch(r"/\S*/distrikvd", word)), None)
        if program is None:
            return words
        is_founder = node not in self._launched and ("--join" not in words or "--initial-hosts" in words)
        if is_founder and "--data" in words:
            init_folder(program, cwd / words[words.index("--data") + 1])
        after = words.index(program) + 1
        return words if "--credentials" in words else [*words[:after], "--insecure", *words[after:]]

    def init(self, *nodes: str) -> None:
        """Lets these nodes form a new cluster, as after wipe()."""
        for node in nodes:
            init_folder(self.programs / "distrikvd", self.data(node))

    def unpack(self, archive: str) -> None:
        """Extracts RELEASED_DATA/ARCHIVE.tar.xz into the cluster's folder. As in an upgrade, no node then gets --init."""
        subprocess.run(["tar", "-xf", RELEASED_DATA / f"{archive}.tar.xz", "-C", self.folder], check=True)
        self._launched.update(self.first_nodes)

    def init_in_mounts(self, node: str) -> None:
        """For a running node whose launcher mounts a file system over its data folder."""
        data = pathlib.Path(f"/proc/{self.processes[node].pid}/root{self.data(node)}")
        eventually((data / "node.json").exists, f"{node} has taken its folder")
        init_folder(self.programs / "distrikvd", data)

    def join(self, node: str, *through: str) -> None:
        """Starts a new node that adds itself. Does not wait. Later starts leave `--host` out."""
        source = ["--join", ",".join(map(self.rpc, through))]
        self.start(node, source=[*source, "--host", self.hosts.get(node) or self.new_host(node)])
        self._sources[node] = source

    def wait_ready(self, *nodes: str) -> None:
        for node in nodes:
            eventually(lambda: self.http(node, "GET", "/readyz").status == 200, f"{node} is ready")

    def wait_for_successors(self, *nodes: str) -> None:
        """Until these nodes know an in-sync replica of every shard."""
        for node in nodes:
            eventually(lambda: all(shard["in_sync"] for shard in self.http(node, "GET", "/v1/topology").json()["shards"]),
                       f"{node} knows an in-sync replica of every shard")

    def primary(self, shard: str) -> str:
        """In the newest topology of the running nodes."""
        newest = max((self.http(node, "GET", "/v1/topology").json() for node in self.running()), key=lambda one: one.get("version", 0))
        return str(next(one["primary"] for one in newest["shards"] if one["name"] == shard))

    def kill_primary(self, shard: str) -> str:
        """Waits until a replica of every shard can take over. Returns the node that it has killed."""
        self.wait_for_successors(*self.running())
        node = self.primary(shard)
        self.kill(node)
        return node

    def wait_healthy(self) -> None:
        eventually(lambda: "All is well" in self.cli("status").stdout, "status reports no problem")

    def kill(self, *nodes: str) -> None:
        for node in nodes:
            self.processes[node].kill()
        for node in nodes:
            self.processes[node].wait()

    def stop(self, node: str) -> int:
        """Sends SIGTERM and returns the exit code."""
        self.processes[node].terminate()
        return self.processes[node].wait(PATIENCE_S)

    def freeze(self, node: str) -> None:
        freeze(self.processes[node])

    def thaw(self, node: str) -> None:
        self.processes[node].send_signal(signal.SIGCONT)

    def evict(self, node: str) -> None:
        """Drops the node's stores from the page cache. The kernel keeps the pages that the node has mapped."""
        for path in self.data(node).glob("*/store/data.mdb"):
            with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def damage_value(self, node: str, value: bytes) -> None:
        """Waits until the node's only store has `value`. Then stops the node, and flips a bit of that value."""
        [store] = self.data(node).glob("shard-*/store/data.mdb")
        eventually(lambda: value in store.read_bytes(), "the value is checkpointed")
        self.stop(node)
        store.write_bytes(store.read_bytes().replace(value, bytes([value[0] ^ 1]) + value[1:]))

    def wipe(self, node: str) -> None:
        shutil.rmtree(self.data(node), ignore_errors=True)

    def http(self, node: str, method: str, target: str, body: bytes | None = None,
             headers: Mapping[str, str] | None = None, credentials: pathlib.Path | None = None) -> Response:
        return request(f"{self.hosts[node]}:8080", method, target, body, headers, credentials=credentials or self.credentials)

    def metric(self, node: str, name: str) -> float:
        """The sum over all labels."""
        page = self.http(node, "GET", "/metrics").body.decode()
        return sum(map(float, re.findall(rf"^{name}(?:{{.*}})? (\S+)$", page, re.MULTILINE)))

    def command(self, *arguments: str, through: Sequence[str] = (), credentials: pathlib.Path | None = None) -> list[str]:
        """A command line of `distrikv` that asks `through`, or else all running nodes."""
        nodes = through or self.running() or list(self.hosts)
        login = [f"--credentials={credentials or self.credentials}"] if credentials or self.credentials else []
        return [str(self.programs / "distrikv"), *login, *(f"--node={self.rpc(node)}" for node in nodes), *arguments]

    def cli(self, *arguments: str, through: Sequence[str] = (), text: str = "",
            credentials: pathlib.Path | None = None) -> subprocess.CompletedProcess[str]:
        done = subprocess.run(self.command(*arguments, through=through, credentials=credentials), input=text, capture_output=True,
                              encoding="utf-8", errors="replace", timeout=2 * PATIENCE_S, check=False)
        report_crash("distrikv", done.returncode)
        return done
