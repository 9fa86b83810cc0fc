"""A node serves, stops and crashes as usual whatever the readers of its output do."""

import contextlib
import json
import os
import re
import signal
import socket

from nodes import NO_ANSWER, PATIENCE_S, connect, eventually
from system_test import SystemTest

DROPPED = "distrikv_dropped_log_lines_total"
REPORT = r"log lines dropped: (\d+), audit lines among them: (\d+)"
WRONG_TOKEN = {"Authorization": "Bearer wrong"}


class Collector:
    """One named pipe for the standard error of all nodes. It is read only on request."""

    def __init__(self, path):
        self.path, self.text = path, ""
        os.mkfifo(path)
        self.open()

    def open(self):
        self.pipe = open(os.open(self.path, os.O_RDONLY | os.O_NONBLOCK), "rb", buffering=0)

    def close(self):
        self.pipe.close()

    def launcher(self, *words):
        return lambda node: ["prlimit", "--core=0", "sh", "-c", 'exec "$@" 2>"$0"', str(self.path), *words]

    def fill(self):
        with open(os.open(self.path, os.O_WRONLY | os.O_NONBLOCK), "wb", buffering=0) as pipe:
            while pipe.write(b"\n" * 4096) or pipe.write(b"\n"):
                pass

    def read(self):
        """All that has arrived so far."""
        self.text += (self.pipe.read() or b"").decode()
        return self.text


class LogReader(SystemTest):
    def collected(self, shards, keepers, *launcher, **options):
        cluster = self.cluster(shards, keepers, start=False, **options)
        collector = self.enterContext(contextlib.closing(Collector(cluster.folder / "collector")))
        cluster.launcher = collector.launcher(*launcher)
        return cluster, collector

    def one_node(self, *options, secure=True):
        cluster, collector = self.collected({"s": ["a"]}, ["a"], secure=secure)
        cluster.options = list(options)
        cluster.start("a")
        cluster.wait_ready("a")
        return cluster, collector

    def refuse(self, cluster, node):
        self.assertEqual(cluster.http(node, "GET", "/v1/kv/key", headers=WRONG_TOKEN).status, 401)

    def test_a_cluster_serves_fails_over_and_restarts_while_its_collector_stalls(self):
        cluster, collector = self.collected({"s": ["a", "b", "c"]}, ["a", "b", "c"], secure=True)
        cluster.start(*"abc")
        cluster.wait_ready(*"abc")
        collector.fill()
        for node in "abc":
            self.refuse(cluster, node)
            self.assertEqual(cluster.http(node, "GET", "/healthz").status, 200)
        eventually(lambda: cluster.http("a", "PUT", "/v1/kv/key", b"value").status < 300, "a key is stored")
        stopped = cluster.primary("s")
        self.assertEqual(cluster.stop(stopped), 0)
        cluster.start(stopped)
        cluster.wait_ready(stopped)
        self.assertEqual(cluster.http(stopped, "GET", "/v1/kv/key").body, b"value")
        eventually(lambda: collector.read().count("audit: refused") == 2, "the nodes that kept running write their queues")
        self.assertEqual([cluster.metric(node, DROPPED) for node in "abc"], [0, 0, 0])

    def test_audit_lines_are_dropped_last_and_every_gap_is_reported(self):
        cluster, collector = self.one_node("--log-format", "json", "--log-level", "warning")
        connection = self.enterContext(contextlib.closing(connect(f"{cluster.hosts['a']}:8080", PATIENCE_S, cluster.credentials)))

        def delete_ranges(count):  # each has an audit line of 4.9 kB
            for _ in range(count):
                connection.request("DELETE", "/v1/kv?prefix=" + "%01" * 480)
                reply = connection.getresponse()
                self.assertEqual(reply.status, 200, reply.read())

        collector.fill()
        delete_ranges(150)
        self.assertEqual(cluster.metric("a", DROPPED), 0)
        self.refuse(cluster, "a")
        self.assertGreater(cluster.metric("a", DROPPED), 0)
        delete_ranges(100)
        report = eventually(lambda: re.search(REPORT, collector.read()), "the node reports the gap")
        messages = [json.loads(line)["message"] for line in collector.text.splitlines() if line]
        written = sum("sent: delete keys" in message for message in messages)
        self.assertEqual(int(report[1]), cluster.metric("a", DROPPED))
        self.assertEqual(written + int(report[2]), 250)
        self.assertIn(written, range(151, 250))
        self.assertNotIn("audit: refused", collector.text)

    def test_a_node_outlives_its_reader_and_reports_the_gap_to_the_next(self):
        cluster, collector = self.one_node()
        collector.close()
        self.refuse(cluster, "a")
        eventually(lambda: cluster.metric("a", DROPPED), "the line is counted")
        collector.open()
        self.refuse(cluster, "a")
        report = eventually(lambda: re.search(REPORT, collector.read()), "the node reports the gap")
        self.assertEqual(int(report[1]), cluster.metric("a", DROPPED))
        self.assertEqual(cluster.stop("a"), 0)
        self.assertRegex(collector.read(), r" info stopped\n$")

    def test_a_node_serves_when_its_log_file_reaches_the_size_limit(self):
        limit = 1 << 40
        cluster = self.cluster({"s": ["a"]}, ["a"], start=False)
        log = cluster.folder / "large.log"
        with open(log, "wb") as file:
            file.truncate(limit)  # sparse
        cluster.launcher = lambda node: ["prlimit", f"--fsize={limit}", "--core=0", "sh", "-c", 'exec "$@" 2>>"$0"', str(log)]
        cluster.options = ["--io-uring=false"]
        cluster.start("a")
        cluster.wait_ready("a")
        eventually(lambda: cluster.metric("a", DROPPED), "the lines are counted")

    def test_a_library_that_aborts_prints_its_reason_and_does_not_wait_for_a_stalled_reader(self):
        self.require_strace()
        cluster, collector = self.collected({"s": ["a"]}, ["a"], "strace", "-D", "-f", "-o", os.devnull, "-e",
                                            "trace=sched_setscheduler", "-e", "inject=sched_setscheduler:error=EPERM")
        cluster.start("a")  # libzmq asserts that this call succeeds
        self.assertEqual(cluster.processes.pop("a").wait(PATIENCE_S), -signal.SIGABRT)
        self.assertRegex(collector.read(), r"(?m)^Operation not permitted \(.*thread\.cpp:\d+\)$")
        collector.fill()
        cluster.start("a")
        self.assertEqual(cluster.processes["a"].wait(PATIENCE_S), -signal.SIGABRT)
        del cluster.processes["a"]  # or the harness would report the crash

    def test_a_node_with_an_unreadable_page_says_so_and_does_not_wait_for_a_stalled_reader(self):
        for stalls in False, True:
            cluster, collector = self.one_node("--idle-after", "0.1", secure=False)
            if stalls:
                collector.fill()
            os.truncate(cluster.data("a") / "shard-s/store/lock.mdb", 0)
            with contextlib.suppress(*NO_ANSWER):
                cluster.http("a", "PUT", "/v1/kv/key", b"value")  # its checkpoint needs that file
            self.assertEqual(cluster.processes["a"].wait(PATIENCE_S), 1)
            self.assertEqual("distrikvd failed: cannot read" in collector.read(), not stalls)

    def test_a_node_serves_while_systemd_stalls_and_then_reports_that_it_is_ready(self):
        cluster = self.cluster({"s": ["a"]}, ["a"], start=False)
        path = str(cluster.folder / "notify")
        systemd = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        systemd.bind(path)
        systemd.settimeout(PATIENCE_S)

        def fill():
            with contextlib.suppress(BlockingIOError):
                while True:
                    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sender:
                        sender.sendto(b"filler", socket.MSG_DONTWAIT, path)

        fill()
        cluster.launcher = lambda node: ["env", f"NOTIFY_SOCKET={path}"]
        cluster.start("a")
        cluster.wait_ready("a")
        cluster.processes["a"].send_signal(signal.SIGHUP)
        self.wait_for_line(cluster, "a", "SIGHUP ignored")  # so the first READY has timed out
        while not systemd.recv(4096).startswith(b"READY=1\n"):
            pass
        fill()
        self.assertEqual(cluster.stop("a"), 0)
