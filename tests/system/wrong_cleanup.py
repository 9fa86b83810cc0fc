"""A cleanup job deletes the wrong prefix while an application writes to it, and an operator follows backup.md."""

import concurrent.futures
import contextlib
import json
import os
import random
import re
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import distrikv
from nodes import PATIENCE_S, PROGRAMS, Cluster, eventually
from system_test import SystemTest

PREFIX = "shop/"
FIRST_KEYS = 500
SHORT_TTL_S = 0.3
TRANSIENT = (distrikv.Unavailable, distrikv.UnknownOutcome, distrikv.Overloaded)


@contextlib.contextmanager
def repeating(step: Callable[[], object], pause_s: float) -> Iterator[None]:
    """Runs `step` again and again in another thread, and raises its errors at the end."""
    stop = threading.Event()

    def run() -> None:
        while not stop.wait(pause_s):
            step()

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        worker = pool.submit(run)
        try:
            yield
        finally:
            stop.set()
    worker.result()


class Shop:
    """The only writer of values, so it knows the last one of each key."""

    def __init__(self, client: distrikv.Client) -> None:
        self.client = client
        self.random = random.Random(1)
        self.lasting = {f"{PREFIX}{number}".encode(): b"first" for number in range(FIRST_KEYS)}  # no TTL, or a long one
        self.keys = list(self.lasting)
        self.writes = 0
        client.put_many(self.lasting)

    def write(self) -> None:
        """Half of the writes add a key. A fifth expire at once, also where they replace a lasting value."""
        if self.random.random() < 0.5:
            self.keys.append(f"{PREFIX}{len(self.keys)}".encode())
            key = self.keys[-1]
        else:
            key = self.random.choice(self.keys)
        self.writes += 1
        value, ttl = f"write {self.writes}".encode(), self.random.choice([None, None, None, 3600, SHORT_TTL_S])

        def is_stored() -> bool:
            with contextlib.suppress(*TRANSIENT):
                return bool(self.client.put(key, value, ttl=ttl))
            return False

        eventually(is_stored, "the put is acknowledged")
        self.lasting[key] = value
        if ttl == SHORT_TTL_S:
            del self.lasting[key]


class WrongCleanupTest(SystemTest):
    def start(self) -> None:
        self.nodes: Cluster = self.cluster()
        self.client = self.connect()
        self.shop = Shop(self.connect())
        self.folder = str(self.nodes.folder / "my backup")
        self.follower = self.enterContext(subprocess.Popen(self.nodes.command("backup", self.folder, "--follow", "--json"),
                                                           stdout=subprocess.PIPE, text=True))
        self.addCleanup(self.follower.kill)
        self.await_point()

    def connect(self) -> distrikv.Client:
        return self.enterContext(distrikv.Client([self.nodes.rpc(node) for node in "abc"], timeout=PATIENCE_S))

    def await_point(self, delay_s: float = 0) -> None:
        """Waits for a point that is this much later than now. Something must be writing."""
        wanted_ms = 1000 * (time.time() + delay_s)
        self.assertTrue(any(json.loads(line)["point"]["time_ms"] >= wanted_ms for line in self.follower.stdout or ()))

    def contents(self) -> dict[bytes, bytes]:
        return {item.key: item.value for item in self.client.scan(PREFIX)}

    def delete_some(self) -> None:
        with contextlib.suppress(*TRANSIENT):
            self.client.execute([distrikv.delete(key) for key in list(self.contents())[:200]])

    def paste(self, command: str) -> Any:
        environment = os.environ | {"DISTRIKV_NODES": ",".join(map(self.nodes.rpc, self.nodes.running()))}
        return json.loads(self.succeeds(subprocess.run(["bash", "-c", f"{PROGRAMS}/{command} --yes --json"], env=environment,
                                                       capture_output=True, text=True, check=False, timeout=2 * PATIENCE_S)))

    def restore_and_undo(self) -> None:
        eventually(lambda: self.contents().keys() <= self.shop.lasting.keys(), "the short TTLs run out")
        damaged = self.contents()
        summary = subprocess.run([PROGRAMS / "distrikv", "history", "--from", self.folder, "--prefix", PREFIX, "--summary"],
                                 capture_output=True, text=True, check=True)
        result = self.paste(re.findall(r"(?m)^  (distrikv restore .* --until .*)", summary.stderr)[0])
        restored = self.contents()
        self.assertEqual(restored.items() ^ self.shop.lasting.items(), set(), summary.stdout + summary.stderr)
        self.assertEqual(result["restored"], len(restored) - len(damaged))
        self.assertGreater(result["restored"], FIRST_KEYS / 4)
        self.paste(result["undo"]["undo_command"])
        self.assertEqual(self.contents().items() ^ damaged.items(), set())

    def check_job_under_a_backup(self, job_s: float, calm_s: float, migration: tuple[str, ...]) -> None:
        self.start()
        with repeating(self.shop.write, 0.005):
            self.await_point(calm_s)
            with repeating(self.delete_some, 0.1):
                end = time.monotonic() + job_s
                self.await_point()
                node = self.nodes.kill_primary("s1")
                eventually(lambda: self.nodes.primary("s1") != node, "a replica takes over")
                self.nodes.start(node)
                self.nodes.wait_ready(node)
                self.succeeds(self.nodes.cli(*migration, f"--timeout={PATIENCE_S}"))
                self.await_point(max(0, end - time.monotonic()))
            self.await_point(calm_s)
        with repeating(lambda: self.client.put("tick", ""), 0.1):  # until the backup has the last write
            self.await_point(0.5)
        self.restore_and_undo()

    def check_job_after_the_backup(self, job_s: float) -> None:
        self.start()
        with repeating(self.shop.write, 0.005):
            self.await_point(1)
        self.follower.terminate()
        self.assertEqual(self.follower.wait(), 0)
        with repeating(self.delete_some, job_s / 4):
            eventually(lambda: not self.client.count(PREFIX), "the job has deleted all keys")
        self.restore_and_undo()
