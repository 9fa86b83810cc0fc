"""Keeps all kinds of threads of a node busy at once, through a migration, a failover and a restart.

The stage `races` of scripts/test sets DKV_NODE to a distrikvd with ThreadSanitizer.
"""

import collections
import contextlib
import itertools
import json
import os
import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import distrikv
from nodes import NO_ANSWER, PATIENCE_S, PROGRAMS, connect, eventually
from system_test import SystemTest

NODE = [os.environ.get("DKV_NODE", str(PROGRAMS / "distrikvd")), "--threads=3"]
SMALL_LIMITS = ["--memtable=1MiB", "--memtable-log=2MiB", "--log-segment=1MiB"]  # for many checkpoints
PAGES = ("/metrics", "/readyz", "/v1/status", "/v1/cluster", "/v1/slow", "/v1/top", "/v1/topology", "/v1/kv?prefix=key/")
ACCOUNTS = [f"account/{number}" for number in range(6)]


def sanitizer_reports(log):
    """ThreadSanitizer sees neither libzmq close a socket, nor openat() and fcntl() reuse its number, and takes both for one
    descriptor. So reports about a descriptor whose creation it has missed are left out."""
    reports = re.findall(r"WARNING: ThreadSanitizer.*?SUMMARY[^\n]*|ThreadSanitizer(?!: reported)[^\n]*", log, re.DOTALL)
    return [report for report in reports if not re.search(r"Location is file descriptor .*\n +\[failed to restore", report)]


class Unavailable(Exception):
    """An answer that is allowed during a failover."""


class Users:
    """Each step uses one feature through one node. `number` differs in each call."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.acknowledged = []
        self.steps = (self.keys, self.large_values, self.cache, self.batches, self.waits, self.watches, self.pages, self.rpc)
        self.done = collections.Counter()
        self.stop = threading.Event()

    def repeat(self, step):
        for number, node in enumerate(itertools.cycle(self.cluster.first_nodes)):
            began = time.monotonic()
            with contextlib.suppress(Unavailable, distrikv.Unavailable, distrikv.UnknownOutcome, distrikv.Overloaded, *NO_ANSWER):
                step(node, number)
                self.done[step] += 1
            if self.stop.wait(min(5, 0.1 + 4 * (time.monotonic() - began))):  # a slow machine gets less load
                return

    def send(self, node, method, target, body=None):
        connection = connect(f"{self.cluster.hosts[node]}:8080", PATIENCE_S, self.cluster.credentials)
        connection.request(method, target, body)
        return contextlib.closing(connection)

    def reply(self, connection, refusals=()):
        reply = connection.getresponse()
        if reply.status in (410, 429, 503, 504, *refusals):  # 410: the node has repeated the deletion of a lease
            raise Unavailable
        assert reply.status < 300, (reply.status, reply.read())
        return reply

    def call(self, *request):
        with self.send(*request) as connection:
            return self.reply(connection).read()

    def keys(self, node, number):
        self.call(node, "PUT", f"/v1/kv/key/{number}", b"value")
        self.acknowledged.append(f"key/{number}")
        assert self.call(node, "GET", f"/v1/kv/key/{number}") == b"value"

    def large_values(self, node, number):
        self.call(node, "PUT", f"/v1/files/large/{number % 8}", bytes(300_000))
        assert self.call(node, "GET", f"/v1/files/large/{number % 8}") == bytes(300_000)

    def cache(self, node, number):
        with self.send(node, "PUT", f"/v1/kv/cache/{number}?ttl=1h", bytes(2000)) as connection:
            self.reply(connection, refusals=[507]).read()  # the quota is full

    def batches(self, node, _):
        for operation, atomic in ("increment", True), ("get", False):
            batch = {"atomic": atomic, "operations": [{"op": operation, "key": key} for key in ACCOUNTS]}
            self.call(node, "POST", "/v1/batch", json.dumps(batch))

    def waits(self, node, number):
        key = f"awaited/{number}."
        with self.send(node, "GET", f"/v1/kv/{key}?wait=1h") as reader, self.send(node, "GET", f"/v1/kv?prefix={key}&wait=1h") as lister:
            lease = self.call(node, "POST", "/v1/leases?ttl=1h").decode()
            self.call(node, "PUT", f"/v1/kv/{key}?lease={lease}", b"here")
            assert self.reply(reader).read() == b"here"
            assert b"here" in self.reply(lister).read()
        self.call(node, "DELETE", f"/v1/leases/{lease}")

    def watches(self, node, _):
        with self.send(node, "GET", "/v1/watch?prefix=key/") as connection, self.reply(connection) as lines:
            if not any(line == b"event: put\n" or self.stop.is_set() for line in lines):
                raise Unavailable

    def pages(self, node, _):
        for page in PAGES:
            self.call(node, "GET", page)

    def rpc(self, node, number):
        with distrikv.Client(self.cluster.rpc(node), 5, credentials=self.cluster.credentials) as client:
            client.put(f"rpc/{number}", "value")
            assert client.get(f"rpc/{number}") == b"value"


class SanitizedTest(SystemTest):
    def expect_no_reports(self, cluster):
        if reports := [report for node in cluster.processes for report in sanitizer_reports(cluster.log(node))]:
            self.fail("\n\n".join(reports))


class Threads(SanitizedTest):
    def await_progress(self, users, loops):
        before = users.done.copy()
        for step, loop in zip(users.steps, loops):
            eventually(lambda: loop.done() or users.done[step] >= before[step] + 3, f"{step.__name__} succeed", 3 * PATIENCE_S)
            if loop.done():
                loop.result()

    def exercise(self, secure):
        cluster = self.cluster({"s1": ["a", "b", "c"], "s2": ["b", "c", "a"]}, start=False, secure=secure)
        cluster.command_line = lambda _, arguments: [*NODE, *arguments, "--forward", *SMALL_LIMITS]
        self.addCleanup(self.expect_no_reports, cluster)
        cluster.start(*"abc")
        cluster.wait_ready(*"abc")
        cluster.wait_for_successors(*"abc")
        self.succeeds(cluster.cli("--timeout=100", "quota", "set", "cache/", "40KiB", "--evict"))

        users = Users(cluster)
        with ThreadPoolExecutor(len(users.steps)) as threads, contextlib.ExitStack() as running:
            running.callback(users.stop.set)
            loops = [threads.submit(users.repeat, step) for step in users.steps]
            self.await_progress(users, loops)
            self.succeeds(cluster.cli("--timeout=100", "shard", "add", "s3", "c", "b", "--fewer-copies"))
            self.await_progress(users, loops)
            cluster.wait_for_successors(*"abc")
            cluster.kill("a")
            self.await_progress(users, loops)
            cluster.start("a")
            self.await_progress(users, loops)
        for loop in loops:
            loop.result()
        cluster.wait_ready(*"abc")

        with distrikv.Client(cluster.rpc("b"), PATIENCE_S, credentials=cluster.credentials) as client:
            self.assertEqual(set(client.get_many(users.acknowledged)), {b"value"})
            self.assertEqual(len(set(client.get_many(ACCOUNTS))), 1)
        self.assertEqual([cluster.stop(node) for node in "abc"], [0, 0, 0])

    def test_only_reports_about_unknown_descriptors_are_ignored(self):
        for place, stack, count in (("file descriptor 68 created by thread T-1", "[failed to restore the stack]", 0),
                                    ("file descriptor 68 created by thread T2", "#0 accept4", 1),
                                    ("heap block of size 8", "[failed to restore the stack]", 1)):
            log = (f"WARNING: ThreadSanitizer: data race\n  Location is {place} at:\n    {stack}\n\n"
                   "SUMMARY: ThreadSanitizer: data race\nThreadSanitizer: reported 1 warnings\n")
            self.assertEqual(len(sanitizer_reports(log)), count, place)
        self.assertTrue(sanitizer_reports("==1==ERROR: ThreadSanitizer: SEGV on unknown address"))

    def test_an_open_cluster(self):
        self.exercise(secure=False)

    def test_a_secure_cluster(self):
        self.exercise(secure=True)
