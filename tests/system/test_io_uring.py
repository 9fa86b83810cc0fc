"""A node answers alike with io_uring, without it, and under seccomp filters that forbid it."""

import errno
import http.client
import os
import pathlib
import platform
import re
import signal
import socket
import subprocess
import tempfile
from collections.abc import Sequence

from nodes import PATIENCE_S, PROGRAMS, Cluster, eventually
from sickness import SECCOMP_KILL_THREAD, SECCOMP_TRAP, killed_by_system_call, without_system_call
from system_test import SystemTest

SETUP, ENTER, REGISTER = 425, 426, 427  # io_uring's system calls, on all architectures
CLONE_AND_WAIT4 = {"x86_64": (56, 61), "aarch64": (220, 260)}
CLIENTS = 40
USES, DOES_WITHOUT = "HTTP uses io_uring", "HTTP does not use io_uring: "


def batched_transfers(cluster: Cluster) -> int:
    """The reads and sends that the node has submitted to io_uring. Each ring starts with one empty operation."""
    count = 0
    for path in pathlib.Path(f"/proc/{cluster.processes['a'].pid}/fd").iterdir():
        if path.resolve().name == "anon_inode:[io_uring]":
            info = path.parent.with_name("fdinfo") / path.name
            count += int(eventually(lambda: re.search(r"SqHead:\s+(\d+)", info.read_text()), "the ring is described")[1]) - 1
    return count


class IoUringTest(SystemTest):
    first_log = ""  # of a node without a filter or options

    def node(self, launcher: Sequence[str] = (), options: Sequence[str] = ()) -> Cluster:
        cluster: Cluster = self.cluster({"s1": ["a"], "s2": ["a"]}, keepers=["a"], start=False)
        setattr(cluster, "launcher", lambda node: list(launcher))
        cluster.options = list(options)
        cluster.start("a")
        cluster.wait_ready("a")
        self.wait_for_match(cluster, "a", f"{USES}|{DOES_WITHOUT}")
        return cluster

    def require_io_uring(self) -> None:
        IoUringTest.first_log = IoUringTest.first_log or self.node().log("a")
        if reason := re.search(DOES_WITHOUT + ".*", IoUringTest.first_log):
            self.skipTest(reason[0])

    def node_with_io_uring(self, launcher: Sequence[str] = (), options: Sequence[str] = ()) -> Cluster:
        self.require_io_uring()
        return self.node(launcher, options)


class Replies(IoUringTest):
    def replies(self, cluster: Cluster) -> list[tuple[int, list[str], bytes]]:
        """The node is frozen while the clients send, so that it finds their requests together."""
        clients = [http.client.HTTPConnection(cluster.hosts["a"], 8080, timeout=PATIENCE_S) for _ in range(CLIENTS)]
        values = [bytes([number]) * (number * 500) for number in range(CLIENTS)]  # some exceed one read
        found = []
        for client in clients:
            self.addCleanup(client.close)
        for method, status in ("GET", 404), ("PUT", 201), ("GET", 200), ("DELETE", 204):
            cluster.freeze("a")
            for number, client in enumerate(clients):
                client.request(method, f"/v1/kv/{number}", values[number] if method == "PUT" else None)
            cluster.thaw("a")
            for client, value in zip(clients, values):
                reply = client.getresponse()
                found.append((reply.status, list(reply.headers), reply.read()))
                self.assertEqual(reply.status, status)
                if status == 200:
                    self.assertEqual(found[-1][2], value)
        return found

    def test_the_option_changes_the_system_calls_and_no_reply(self) -> None:
        batching, plain = self.node_with_io_uring(options=["--threads", "2"]), self.node(options=["--io-uring=false"])
        self.assertIn(USES, batching.log("a"))
        self.assertIn(DOES_WITHOUT + "it is turned off", plain.log("a"))
        self.assertEqual(self.replies(batching), self.replies(plain))
        self.assertGreater(batched_transfers(batching), 2 * CLIENTS)
        self.assertEqual(batched_transfers(plain), 0)

    def test_a_filter_for_other_calls_leaves_it_on(self) -> None:
        cluster = self.node_with_io_uring(killed_by_system_call(REGISTER))
        self.replies(cluster)
        self.assertGreater(batched_transfers(cluster), 0)

    def test_a_node_serves_under_filters_that_forbid_it(self) -> None:
        self.require_io_uring()
        forbids = "a seccomp filter forbids it"
        for launcher, reason in ((without_system_call(SETUP, errno.ENOSYS), "io_uring_setup: Function not implemented"),
                                 (without_system_call(ENTER, errno.EPERM), "io_uring_enter: Operation not permitted"),
                                 (killed_by_system_call(SETUP), forbids), (killed_by_system_call(ENTER), forbids),
                                 (killed_by_system_call(SETUP, SECCOMP_KILL_THREAD), forbids),
                                 (killed_by_system_call(SETUP, SECCOMP_TRAP), forbids)):
            with self.subTest(filter=launcher[-2:]):
                cluster = self.node(launcher)
                self.assertIn(DOES_WITHOUT + reason, cluster.log("a"))
                self.replies(cluster)
                self.assertEqual(cluster.stop("a"), 0)

    def test_a_filter_that_kills_for_the_child_process_leaves_the_remedy_in_the_log(self) -> None:
        for call in CLONE_AND_WAIT4[platform.machine()]:
            with self.subTest(call=call):
                cluster = self.cluster({"s": ["a"]}, keepers=["a"], start=False)
                launcher = ["prlimit", "--core=0", *killed_by_system_call(call)]
                setattr(cluster, "launcher", lambda node, words=launcher: words)
                cluster.options = ["--log-level", "error"]
                cluster.start("a")
                self.assertEqual(cluster.processes.pop("a").wait(PATIENCE_S), -signal.SIGSYS)
                self.assertRegex(cluster.log("a"), r"start it with --io-uring=false\n$")
        self.assertIn(DOES_WITHOUT + "it is turned off", self.node(launcher, ["--io-uring=false"]).log("a"))

    def node_with_failing_calls(self, error: str, when: str) -> Cluster:
        """strace counts the calls of each thread. The one that opens the ring makes only one."""
        self.require_strace()
        return self.node_with_io_uring(["strace", "-D", "-f", "-o", os.devnull, "-e", "trace=io_uring_enter",
                                        "-e", f"inject=io_uring_enter:error={error}:when={when}"], ["--threads", "1"])

    def test_it_stays_in_use_after_a_call_has_failed_once(self) -> None:
        for error in "EAGAIN", "EINTR":
            with self.subTest(error):
                cluster = self.node_with_failing_calls(error, "2")
                self.replies(cluster)
                self.assertGreater(batched_transfers(cluster), 2 * CLIENTS)
                self.assertNotIn("no longer uses io_uring", cluster.log("a"))

    def test_the_log_says_why_it_is_no_longer_used(self) -> None:
        for error in "EAGAIN", "EBADF":
            with self.subTest(error):
                cluster = self.node_with_failing_calls(error, "2+")
                self.replies(cluster)
                self.assert_logged_times(cluster, "a", "warning HTTP no longer uses io_uring on one thread, until the node restarts: "
                                         f"io_uring_enter: {os.strerror(getattr(errno, error))}", 1)

    def test_requests_before_a_half_close_are_answered(self) -> None:
        cluster = self.node_with_io_uring()
        clients = [self.enterContext(socket.create_connection((cluster.hosts["a"], 8080), PATIENCE_S)) for _ in range(CLIENTS)]
        eventually(lambda: cluster.metric("a", "distrikv_http_connections") > CLIENTS, "all are accepted")
        cluster.freeze("a")
        for client in clients:
            client.sendall(b"GET /v1/kv/missing HTTP/1.1\r\nHost: a\r\n\r\n" * 2)
            client.shutdown(socket.SHUT_WR)
        cluster.thaw("a")
        for client in clients:
            self.assertEqual(self.enterContext(client.makefile("rb")).read().count(b"HTTP/1.1 404"), 2)
        self.assertGreater(batched_transfers(cluster), 0)


class WithoutTheLibrary(SystemTest):
    def expect_to_start(self, program: str) -> None:
        """The loader finds an empty file first, and would refuse to start a program that needs it."""
        folder = self.enterContext(tempfile.TemporaryDirectory())
        pathlib.Path(folder, "liburing.so.2").touch()
        self.succeeds(subprocess.run([PROGRAMS / program, "--version"], capture_output=True, text=True, check=False,
                                     env=os.environ | {"LD_LIBRARY_PATH": folder}))

    def test_the_cli_starts(self) -> None:
        self.expect_to_start("distrikv")

    def test_the_server_starts(self) -> None:
        cache = PROGRAMS.parent / "CMakeCache.txt"
        if cache.exists() and "DKV_uring_ARCHIVE-NOTFOUND" in cache.read_text():
            self.skipTest("this system has no static liburing")
        self.expect_to_start("distrikvd")
