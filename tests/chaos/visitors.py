"""The clients of the soak. Each connects, uses a feature and leaves, properly or not. They write a bounded set of keys."""

import concurrent.futures
import contextlib
import json
import random
import shutil
import socket
import struct
import subprocess
import time
import uuid
from collections.abc import Callable
from typing import Any

import distrikv
import zmq
from clients import Failed, curl
from footprint import NODE_PORTS
from nodes import Cluster, connect, log_in

KEYS, FILES, BURST = 500, 8, 24
FILE = random.Random(1).randbytes(1 << 20)
PATIENCE_S = 10
CACHE, LIMITED = "cache/", "limited/"


class Visitors:
    def __init__(self, cluster: Cluster, choice: random.Random) -> None:
        self.cluster, self.choice = cluster, choice
        self._context = zmq.Context()
        # Each with the seconds between its visits.
        self.visits: dict[Callable[[], None], float] = {
            self.keys: 0.3, self.batches: 1, self.ranges: 2, self.files: 3, self.terraform: 3, self.lease: 2, self.library: 2,
            self.burst: 5, self.monitor: 3, self.abort_http: 0.5, self.abort_zeromq: 1, self.knock: 1, self.kill_command: 4,
            self.operate: 5, self.back_up: 30, self.fail_over: 45, self.exceed_quotas: 0.5, self.usage: 10}
        for number in range(FILES):
            self._curl("PUT", f"/v1/files/file/{number}", FILE)
        self._run("quota", "set", CACHE, "1MiB", "--evict")
        self._run("quota", "set", LIMITED, "256KiB")

    def _host(self) -> str:
        return self.choice.choice(list(self.cluster.hosts.values()))

    def _key(self, prefix: str = "key/") -> str:
        return f"{prefix}{self.choice.randrange(KEYS)}"

    def _curl(self, method: str, target: str, body: bytes | None = None, headers: dict[str, str] | None = None, unless: str = "") -> Any:
        try:
            return curl(self._host(), method, target, body, headers, PATIENCE_S)
        except Failed as failure:
            if failure.code != unless:
                raise
            return None

    def _run(self, *arguments: str) -> None:
        done = self.cluster.cli(*arguments)
        assert done.returncode >= 0 and done.returncode != 2, f"distrikv {arguments}: {done.stdout}{done.stderr}"
        if done.returncode:
            raise Failed("unavailable", done.stdout + done.stderr)

    # ---- clients that finish

    def keys(self) -> None:
        key = self._key()
        self._curl("PUT", f"/v1/kv/{key}?forward=true", FILE[:self.choice.randrange(4000)], {"Content-Type": "text/plain"})
        self._curl("GET", f"/v1/kv/{key}?read=replica", None, {"X-Session": "new"}, unless="not_found")
        self._curl("DELETE", f"/v1/kv/{self._key()}", unless="not_found")
        self._curl("PUT", f"/v1/kv/expiring/{uuid.uuid4()}?ttl=2s", b"x")
        self._curl("POST", "/v1/kv/counter/incr", None, {"Idempotency-Key": str(uuid.uuid4())})

    def batches(self) -> None:
        for atomic in (False, True):
            operations = [{"op": "increment", "key": self._key("account/")} for _ in range(8)]
            self._curl("POST", "/v1/batch", json.dumps({"atomic": atomic, "operations": operations}).encode())

    def ranges(self) -> None:
        for query in ("prefix=key/", "prefix=key/&count=true", "delimiter=/&sizes=true", "prefix=account/1&wait=10ms"):
            self._curl("GET", f"/v1/kv?{query}")
        self._curl("DELETE", f"/v1/kv?prefix={self._key()}")

    def files(self) -> None:
        target = f"/v1/files/ttl=1d/file/{self.choice.randrange(FILES)}"
        self._curl("PUT", target, FILE)
        assert self._curl("GET", target).body == FILE
        self._curl("GET", target, None, {"Range": "bytes=100-199"})
        self._curl("HEAD", target)

    def terraform(self) -> None:
        self._curl("LOCK", "/v1/files/state", b'{"ID":"soak"}')
        self._curl("POST", "/v1/files/state?ID=soak", FILE[:10_000])
        self._curl("UNLOCK", "/v1/files/state", b'{"ID":"soak"}')

    def lease(self) -> None:
        """It is left to expire."""
        lease = self._curl("POST", "/v1/leases?ttl=3s").body.decode()
        self._curl("PUT", f"/v1/kv/leased/{uuid.uuid4()}?lease={lease}", b"x", unless="lease_ended")
        self._curl("POST", f"/v1/leases/{lease}", unless="lease_ended")

    def library(self) -> None:
        with distrikv.Client(f"{self._host()}:7001", PATIENCE_S, exactly_once=True) as client, client.lock(self._key("lock/")):
            client.put_many({self._key(): "value" for _ in range(20)})
            client.transact(lambda txn: txn.put(self._key(), txn.get(self._key()) or b""))
            list(client.scan("account/", limit=50))
            with contextlib.closing(client.watch("key/1", initial=True)) as events:
                next(event for event in events if event.kind == "synced")

    def burst(self) -> None:
        """Concurrent requests, which fill the node's pools."""
        targets = self.choice.choices(["/v1/kv?prefix=key/&limit=5", "/v1/kv/counter?forward=true", "/v1/cluster"], k=BURST)
        with concurrent.futures.ThreadPoolExecutor(BURST) as pool:
            list(pool.map(lambda target: self._curl("GET", target), targets))

    def monitor(self) -> None:
        for target in ("/metrics", "/v1/status", "/v1/slow", "/v1/top", "/v1/leases", "/ui/"):
            self._curl("GET", target)

    def exceed_quotas(self) -> None:
        self._curl("PUT", f"/v1/files/ttl=1d/{CACHE}{uuid.uuid4()}", FILE[:50_000])
        if not self._curl("PUT", f"/v1/files/{self._key(LIMITED)}", FILE[:50_000], unless="disk_full"):
            self._curl("DELETE", f"/v1/kv?prefix={LIMITED}{self.choice.randrange(10)}")

    def usage(self) -> None:
        self._run("usage")

    def operate(self) -> None:
        self._run(*self.choice.choice(["status", "verify", "compact", "export account/", "slow", "top"]).split())

    def back_up(self) -> None:
        shutil.rmtree(self.cluster.folder / "backup", ignore_errors=True)
        for _ in ("full", "incremental"):
            self._run("backup", str(self.cluster.folder / "backup"))

    def fail_over(self) -> None:
        """And back, so that each node has the same work as before."""
        shard = self.choice.choice(self._curl("GET", "/v1/topology").json()["shards"])
        self._run("failover", shard["name"])
        self._run("failover", shard["name"], "--to", shard["primary"], "--timeout=30")

    # ---- clients that leave in the middle

    def abort_http(self) -> None:
        """Closes or resets its connection during an upload, a download, a wait or a watch."""
        method, target, headers = self.choice.choice([
            ("PUT", "/v1/files/aborted", {"Content-Length": str(len(FILE))}), ("POST", "/v1/batch", {"Content-Length": "500000"}),
            ("GET", "/v1/files/file/0", {}), ("GET", "/v1/kv?prefix=file/", {}), ("GET", "/v1/kv/missing?wait=1h", {}),
            ("GET", "/v1/kv?prefix=missing/&wait=1h", {}), ("PUT", "/v1/kv/file/0?wait=1h", {"If-None-Match": "*"}),
            ("GET", f"/v1/watch?prefix={self._key()}", {}), ("GET", "/v1/watch?prefix=key/&initial=true", {})])
        with contextlib.closing(connect(f"{self._host()}:8080", PATIENCE_S)) as connection:
            connection.request(method, target, FILE[:100_000] if "Content-Length" in headers else None, headers)
            time.sleep(self.choice.choice([0, 0.01, 0.3]))
            connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", self.choice.randrange(2), 0))

    def abort_zeromq(self) -> None:
        """A caller that reads no reply, and a subscriber."""
        with self._context.socket(zmq.DEALER) as caller, self._context.socket(zmq.SUB) as subscriber:
            for one, port in ((caller, 7001), (subscriber, 7004)):
                one.linger = 0
                if self.cluster.credentials:
                    log_in(one, self.cluster.credentials)
                one.connect(f"tcp://{self._host()}:{port}")
            subscriber.subscribe(f"k{self._key()}")
            for number in range(1, 6):
                reads = [distrikv.get(f"file/{number}"), distrikv.get(self._key())]
                caller.send(distrikv.protocol.encode_request(distrikv.protocol.TYPE_OPERATIONS, number, reads))
            time.sleep(self.choice.choice([0, 0.01, 0.3]))

    def knock(self) -> None:
        """A health check or a wrong client, on any port of a node."""
        with socket.create_connection((self._host(), self.choice.choice(list(NODE_PORTS))), PATIENCE_S) as connection:
            connection.sendall(self.choice.choice([b"", b"GET / HT", b"PING\r\n"]))

    def kill_command(self) -> None:
        arguments = self.choice.choice([("lock", "leader", "--ttl=3s", "--", "sleep", "2"), ("watch", "key/"), ("export",)])
        with subprocess.Popen(self.cluster.command(*arguments), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as command:
            time.sleep(self.choice.choice([0.03, 0.5]))
            command.kill()
