"""The servers that the benchmarks compare: single ones on 127.0.0.1, and clusters of three.

A server may offer several forms of the same work, such as a pipeline and MSET. forms() maps the name of each to the
options of distrikv-bench that select it. Our forms are the two APIs, and commands() gives their whole command lines."""

import csv
import http.client
import json
import re
import shutil
import socket
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from cluster import DROPPING, NAMES, TAKING_OVER, Cluster, three_copies
from rounds import Figures
from servers import PORTS, Failed, Group, Meter, Node, Server, fetch, poll, run
from session import say

HOST = "127.0.0.1"
VALUE_BYTES = 100
RECORD_BYTES = 16 + VALUE_BYTES  # keys look like "key:000000000042"
REWRITE_SECONDS = 3600
SETTLE_SECONDS = 600
PIPELINE = "pipeline"
HTTP, ZEROMQ = "HTTP", "C++ client"  # our forms
APIS = {HTTP: "HTTP", ZEROMQ: "ZeroMQ"}
SESSIONS = "sessions"
MIX_OPTIONS = {"set": (), "get": ("--gets",), "mixed": ("--mixed",), SESSIONS: ("--mostly-gets",)}

Forms = dict[str, tuple[object, ...]]


@dataclass(frozen=True)
class Work:
    operation: str  # set, get, mixed or sessions
    callers: int
    batch: int  # operations that each caller sends together
    keys: int
    separate: bool = False  # each caller has its own client
    nodes: int = 1  # or 3, for a cluster
    values: Path | None = None  # a file with one per line, instead of generated ones; not for etcd
    shards: int = len(NAMES)  # of a cluster, except etcd's

    def value_options(self) -> tuple[object, ...]:
        return (*(("--values", self.values) if self.values else ()), *(["--sessions"] if self.operation == SESSIONS else []))

    def options(self, seconds: float) -> tuple[object, ...]:
        return ("--keys", self.keys, "--seconds", seconds, *MIX_OPTIONS[self.operation], *self.value_options())


def free_ports(count: int) -> list[int]:
    sockets = [socket.socket() for _ in range(count)]
    try:
        for one in sockets:
            one.bind((HOST, 0))
        return [one.getsockname()[1] for one in sockets]
    finally:
        for one in sockets:
            one.close()


def version_of(program: str) -> str:
    found = re.search(r"\d+\.\d+\.\d+", run([program, "--version"]))
    return found[0] if found else "unknown"


def our_commands(node: Node, work: Work, seconds: float) -> dict[str, list[str]]:
    """The load on the node's cluster by each API."""
    each = (*work.options(seconds), "--callers", work.callers,
            *(["--exactly-once"] if work.operation == SESSIONS else ["--batch", work.batch]))
    return {HTTP: node.bench("http", *each), ZEROMQ: node.bench("load", *each, *(["--separate"] if work.separate else []))}


def await_checkpoints(nodes: Sequence[Node], meanwhile: Callable[[], object] = lambda: None) -> None:
    """Waits until all memtables are written, which begins --idle-after the last write."""
    def is_written() -> bool:
        meanwhile()
        return not any(float(size) for node in nodes for size in re.findall(rb"\ndistrikv_memtable_bytes\S* (\S+)", node.ask("/metrics")))

    if not poll(is_written, SETTLE_SECONDS, interval_s=0.1):
        raise Failed(f"the checkpoints did not finish in {SETTLE_SECONDS} s")


class Ours(Node):
    """One distrikvd with all the shards."""

    def __init__(self, folder: Path, programs: Path, shards: int = 1, threads: int = 1):
        super().__init__(folder, programs, "solo", HOST, dict(zip(PORTS, free_ports(len(PORTS)))))
        self.shards = ["all"] if shards == 1 else [f"s{i + 1}" for i in range(shards)]
        self.threads = threads

    def command(self) -> list[str]:
        """A baseline may lack --threads."""
        return [*super().command(), *(["--threads", str(self.threads)] if self.threads > 1 else [])]

    def topology(self) -> str:
        shards = "".join(f'[[shard]]\nname = "{name}"\nprimary = "solo"\n' for name in self.shards)
        return f'[cluster]\nname = "bench"\n{self.table()}{shards}'

    def fill(self, keys: int, *options: object) -> None:
        run(self.bench("fill", "--keys", keys, "--text", *options))

    def commands(self, work: Work, seconds: float) -> dict[str, list[str]]:
        return our_commands(self, work, seconds)

    def load(self, *options: object) -> list[str]:
        return self.bench("load", *options)

    def size_and_restart(self) -> Figures:
        """The memory and disk in use, and the time from kill -9 until the node is ready again."""
        memory = self.memory_bytes()
        disk = sum(file.stat().st_blocks * 512 for file in self.folder.glob("data/**/*") if file.is_file())
        self.kill()
        begin = time.monotonic()
        self.start()
        return {"memory_bytes": memory, "disk_bytes": disk, "restart_seconds": time.monotonic() - begin}


class OurCluster(Cluster):
    """Three nodes, each with a copy of every shard."""

    def __init__(self, folder: Path, programs: Path, shards: int = len(NAMES), network: str | None = None):
        super().__init__(folder, programs, three_copies(shards), network=network)

    def __exit__(self, *_: object) -> None:
        if changes := self.log_lines(DROPPING) + self.log_lines(TAKING_OVER):
            say(f"warning: the cluster changed during the measurements: {changes[0]}")
        super().__exit__()

    def fill(self, keys: int, *options: object) -> None:
        run(self.nodes[NAMES[0]].bench("fill", "--keys", keys, *options))

    def commands(self, work: Work, seconds: float) -> dict[str, list[str]]:
        return our_commands(self.nodes[NAMES[0]], work, seconds)


class Peer(Server):
    """Another store. `name` is its program, and `subcommand` the part of distrikv-bench that loads it."""

    name: str
    subcommand: str

    def __init__(self, folder: Path, programs: Path):
        super().__init__(folder)
        self.programs = programs
        self.host = HOST
        self.choose_ports()

    def choose_ports(self) -> None:
        self.port, self.peer_port = free_ports(2)

    @classmethod
    def is_installed(cls) -> bool:
        return shutil.which(cls.name) is not None

    def load(self, *options: object) -> list[str]:
        return [str(self.programs / "distrikv-bench"), self.subcommand, "--endpoint", f"{HOST}:{self.port}", *map(str, options)]

    def fill(self, keys: int, *options: object) -> None:
        run(self.load("--fill", "--keys", keys, *options))


class Redis(Peer):
    """Syncs every write before it replies. Other settings are the defaults, so it rewrites its file now and then."""

    name, subcommand, cli, benchmark = "redis-server", "redis", "redis-cli", "redis-benchmark"

    @classmethod
    def is_installed(cls) -> bool:
        """Valkey's packages may add Redis's names as links."""
        return (all(map(shutil.which, (cls.name, cls.cli, cls.benchmark)))
                and run([cls.name, "--version"]).startswith(cls.__name__))

    def command(self) -> list[str]:
        return [self.name, "--bind", HOST, "--port", str(self.port), "--dir", str(self.folder), "--save", "",
                "--appendonly", "yes", "--appendfsync", "always"]

    def ask(self, *command: str) -> str:
        return run([self.cli, "-e", "-h", HOST, "-p", str(self.port), *command])

    def has_waitaof(self) -> bool:
        """Redis 7.2 added it."""
        return "waitaof" in self.ask("COMMAND", "INFO", "WAITAOF")

    def is_ready(self) -> bool:
        try:
            return self.ask("PING").strip() == "PONG"
        except Failed:
            return False

    def fill(self, keys: int, *options: object) -> None:
        with self.rewritten_afterwards():
            super().fill(keys, *options)

    @contextmanager
    def rewritten_afterwards(self) -> Iterator[None]:
        """Ends with a rewrite of the append-only file, so that every round starts equally far from the next one."""
        self.ask("CONFIG", "SET", "appendonly", "no")
        yield
        self.ask("CONFIG", "SET", "appendonly", "yes")
        done = {"aof_enabled:1", "aof_rewrite_scheduled:0", "aof_rewrite_in_progress:0"}
        if not poll(lambda: done <= set(self.ask("INFO", "persistence").split()), REWRITE_SECONDS, interval_s=0.1):
            raise Failed(f"{self.name} did not rewrite its file in {REWRITE_SECONDS} s")

    @staticmethod
    def forms(work: Work) -> Forms:
        each = ("--connections", work.callers, "--batch", work.batch)
        if work.batch == 1:
            shared = {PIPELINE: ("--connections", 1, "--in-flight", work.callers)}
            return {"GET, SET" if work.operation == SESSIONS else work.operation.upper(): each} | ({} if work.separate else shared)
        multi = {f"M{work.operation.upper()}": (*each, "--multi")}
        return {PIPELINE: each} | ({} if work.operation == "mixed" else multi)

    def run_own_benchmark(self, work: Work, operations: float) -> Figures:
        """The store's own load program, as a check on ours. It takes a number of operations, not a duration."""
        count = max(work.callers * work.batch, round(operations))
        meter = Meter(self)
        lines = run([self.benchmark, "-h", HOST, "-p", str(self.port), "--csv", "-t", work.operation, "-c", str(work.callers),
                     "-P", str(work.batch), "-r", str(work.keys), "-d", str(VALUE_BYTES), "-n", str(count)]).splitlines()
        [found] = csv.DictReader(lines[-2:])
        return meter.finish({"ops": count, "seconds": max(count / float(found["rps"]), 0.001),
                             "p50_ms": float(found["p50_latency_ms"]), "p99_ms": float(found["p99_latency_ms"])})


class Valkey(Redis):
    name, cli, benchmark = "valkey-server", "valkey-cli", "valkey-benchmark"


class Kvrocks(Peer):
    """Syncs every write before it replies. Its package has no client program."""

    name, subcommand = "kvrocks", "redis"
    settings: dict[str, object] = {
        "rocksdb.write_options.sync": "yes",
        "workers": 16,  # each blocks in a sync or a disk read
        "rocksdb.compression": "lz4",
        "rocksdb.enable_blob_files": "yes",  # compactions do not copy large values
        "rocksdb.wal_ttl_seconds": 0, "rocksdb.wal_size_limit_mb": 0}  # keeps no old logs for replicas

    def command(self) -> list[str]:
        settings = {"bind": HOST, "port": self.port, "dir": ".", "log-dir": "stdout"} | self.settings
        (self.folder / "kvrocks.conf").write_text("".join(f"{name} {value}\n" for name, value in settings.items()))
        return [self.name, "-c", "kvrocks.conf"]

    def ask(self, *command: str) -> str:
        """For commands of ASCII words that return a status or a string."""
        with socket.create_connection((HOST, self.port), REWRITE_SECONDS) as connection, connection.makefile("rb") as reply:
            connection.sendall("".join([f"*{len(command)}\r\n", *(f"${len(word)}\r\n{word}\r\n" for word in command)]).encode())
            line = reply.readline().decode().strip()
            if not line.startswith(("+", "$")):
                raise Failed(f"{self.name} failed at {command[0]}: {line or self.last_words()}")
            return reply.read(int(line[1:])).decode() if line[0] == "$" else line[1:]

    def is_ready(self) -> bool:
        try:
            return self.ask("PING") == "PONG"
        except (Failed, OSError):
            return False

    def settle(self) -> None:
        """Empties the memtables, and waits for the compactions that are due."""
        self.ask("FLUSHMEMTABLE")
        done = {"compaction_pending:0", "num_running_compactions:0", "is_compacting:no"}
        if not poll(lambda: done <= set(self.ask("INFO", "rocksdb").split()), REWRITE_SECONDS, interval_s=0.1):
            raise Failed(f"{self.name} did not finish its compactions in {REWRITE_SECONDS} s")

    @staticmethod
    def forms(work: Work) -> Forms:
        """No pipeline of writes, because it syncs each of them."""
        return {form: options for form, options in Redis.forms(work).items() if form != PIPELINE or work.operation == "get"}


class Etcd(Peer):
    """One member, which syncs every write before it replies. Only the size quota differs from the defaults."""

    name = subcommand = "etcd"
    QUOTA_BYTES = 8 << 30  # the most that etcd recommends
    members: Sequence["Etcd"] = ()  # of its cluster, if it is not alone

    def peer_url(self) -> str:
        return f"http://{HOST}:{self.peer_port}"

    def command(self) -> list[str]:
        clients, peers = f"http://{HOST}:{self.port}", self.peer_url()
        members = ",".join(f"{member.folder.name}={member.peer_url()}" for member in self.members or [self])
        return ["etcd", "--name", self.folder.name, "--data-dir", "data", "--quota-backend-bytes", str(self.QUOTA_BYTES),
                "--listen-client-urls", clients, "--advertise-client-urls", clients, "--listen-peer-urls", peers,
                "--initial-advertise-peer-urls", peers, "--initial-cluster", members]

    def is_ready(self) -> bool:
        try:
            return json.loads(fetch(f"http://{HOST}:{self.port}/health"))["health"] == "true"
        except (OSError, http.client.HTTPException):
            return False

    def fill(self, keys: int, *options: object) -> None:
        """Also restarts it: etcd 3.4 copies a buffer for each read, and that buffer stays large after many writes."""
        super().fill(keys, *options)
        self.stop()
        self.start()

    @staticmethod
    def forms(work: Work) -> Forms:
        each = ("--connections", work.callers)
        single = {"Range" if work.operation == "get" else "Put": (*each, "--in-flight", work.batch)}
        return single | ({"Txn": (*each, "--batch", work.batch)} if work.batch > 1 else {})


class EtcdCluster(Group):
    """A context: three members, all healthy."""

    def __init__(self, folder: Path, programs: Path):
        super().__init__(folder, [Etcd(folder / name, programs) for name in NAMES])
        ports = iter(free_ports(2 * len(NAMES)))  # at once, so that they differ
        for member in self.members:
            member.members, member.port, member.peer_port = self.members, next(ports), next(ports)

    def endpoints(self) -> str:
        return ",".join(f"{HOST}:{member.port}" for member in self.members)

    def leader(self) -> Etcd:
        for member in self.members:
            if b"\netcd_server_is_leader 1\n" in fetch(f"http://{HOST}:{member.port}/metrics"):
                return member
        raise Failed("etcd has no leader")

    forms = staticmethod(Etcd.forms)

    def load(self, *options: object) -> list[str]:
        return self.leader().load(*options)

    def fill(self, keys: int) -> None:
        run(self.load("--fill", "--keys", keys))


PEERS = {"redis": Redis, "valkey": Valkey, "kvrocks": Kvrocks, "etcd": Etcd}
