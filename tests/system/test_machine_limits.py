"""Nodes on machines with little memory, a small address space, a full copy-on-write disk or an old container runtime."""

import contextlib
import errno
import http.client
import os
import pathlib
import socket
import subprocess

from nodes import PATIENCE_S, Cluster, eventually, thread_names
from sickness import without_system_call
from system_test import SystemTest

EPOLL_PWAIT2 = 441  # on all architectures

# Runs a program with a small btrfs volume at the folder $1. The volume disappears with the program.
ON_BTRFS = """
PATH=$PATH:/usr/sbin
mkdir -p "$1" && truncate -s 128M "$1.image" && mkfs.btrfs --quiet --mixed "$1.image" && mount -o loop "$1.image" "$1" &&
shift && exec "$@"
"""
ON_RAMFS = 'mkdir -p "$1" && mount -t ramfs none "$1" && shift && exec "$@"'


def heap_mib(pid: int) -> int:
    return int(pathlib.Path(f"/proc/{pid}/status").read_text().split("RssAnon:")[1].split()[0]) // 1024


def is_asleep(pid: int) -> bool:
    return all("State:\tS" in path.read_text() for path in pathlib.Path(f"/proc/{pid}/task").glob("*/status"))


class MachineLimitsTest(SystemTest):
    def one_node(self, *launcher: str, shards: int = 1) -> Cluster:
        cluster: Cluster = self.cluster({f"s{i}": ["a"] for i in range(shards)}, keepers=["a"], start=False)
        setattr(cluster, "launcher", lambda node: list(launcher))
        cluster.start("a")
        cluster.wait_ready("a")
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/k", b"v").status, 201)
        return cluster

    def test_many_shards_fit_into_39_address_bits(self) -> None:
        self.one_node("prlimit", f"--as={1 << 39}", shards=16)

    def test_waiting_clients_leave_the_node_its_descriptors(self) -> None:
        cluster = self.one_node("prlimit", "--nofile=256")
        self.wait_for_line(cluster, "a", "the limit of 256 open files allows only 128 HTTP connections")
        for _ in range(300):
            waiter = self.enterContext(socket.create_connection((cluster.hosts["a"], 8080), PATIENCE_S))
            with contextlib.suppress(ConnectionError):
                waiter.sendall(b"GET /v1/kv/missing?wait=5m HTTP/1.1\r\nHost: a\r\n\r\n")
        eventually(lambda: cluster.http("a", "GET", "/v1/kv/missing?wait=1s").status == 429, "further waits are refused")
        self.succeeds(cluster.cli("compact"))  # opens new files
        self.assertNotIn("Too many open files", cluster.log("a"))
        self.assertLess(len(os.listdir(f"/proc/{cluster.processes['a'].pid}/fd")), 230)

    def test_a_background_job_without_descriptors_logs_its_failure(self) -> None:
        self.require_strace()
        cluster = self.one_node()
        [thread] = [number for number, name in thread_names(cluster.processes["a"].pid).items() if name == "foreign-probe"]
        tracer = self.enterContext(subprocess.Popen(["strace", "-q", "-p", str(thread), "-o", os.devnull, "-e", "inject=eventfd2:error=EMFILE"]))
        self.addCleanup(tracer.terminate)
        eventually(lambda: f"TracerPid:\t{tracer.pid}\n" in pathlib.Path(f"/proc/{thread}/status").read_text(), "strace has attached")
        cluster.join("b", "a")  # the job opens its sockets once there is another node
        self.wait_for_line(cluster, "a", "warning the background job foreign-probe failed; retrying: Too many open files")

    def test_a_node_serves_and_sleeps_without_epoll_pwait2(self) -> None:
        cluster = self.one_node(*without_system_call(EPOLL_PWAIT2, errno.EPERM))
        eventually(lambda: is_asleep(cluster.processes["a"].pid), "no thread spins")

    def test_a_node_survives_on_a_full_btrfs_volume(self) -> None:
        cluster: Cluster = self.cluster({"s": ["a"]}, keepers=["a"], start=False)
        launcher = ["unshare", "--mount", "sh", "-c", ON_BTRFS, "sh", str(cluster.data("a"))]
        if subprocess.run([*launcher, "true"], capture_output=True, check=False).returncode != 0:
            self.skipTest("mounting a btrfs volume needs root, loop devices and btrfs-progs")
        pathlib.Path(f"{cluster.data('a')}.image").unlink()
        setattr(cluster, "launcher", lambda node: launcher)
        cluster.options = ["--idle-after", "0.1"]
        cluster.start("a")
        cluster.init_in_mounts("a")
        cluster.wait_ready("a")
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/k", b"v").status, 201)
        eventually(lambda: cluster.metric("a", "distrikv_checkpoints_total"), "the store has the key")
        volume = f"/proc/{cluster.processes['a'].pid}/root{cluster.data('a')}"
        for number, block in enumerate(["64k", "4k"] * 4):
            subprocess.run(["dd", "if=/dev/zero", f"of={volume}/filler-{number}", f"bs={block}"], capture_output=True, check=False)
            subprocess.run(["sync", "--file-system", volume], check=True)
            self.assertEqual(cluster.http("a", "GET", "/v1/kv/missing").status, 404)
        attributes = subprocess.check_output(["lsattr", f"{volume}/shard-s/store/lock.mdb"], text=True).split()[0]
        self.assertIn("C", attributes, "a write to the mapped lock file may need space")
        answer = eventually(lambda: {cluster.http("a", "PUT", "/v1/kv/large", bytes(8 << 20)).status} - {429},
                            "the node has reclaimed what it can")
        self.assertEqual(answer, {507})
        self.assertEqual(cluster.http("a", "GET", "/v1/kv/k").status, 200)

    def test_a_file_system_without_a_size_is_not_full(self) -> None:
        cluster: Cluster = self.cluster({"s": ["a"]}, keepers=["a"], start=False)
        launcher = ["unshare", "--mount", "sh", "-c", ON_RAMFS, "sh", str(cluster.data("a"))]
        if subprocess.run([*launcher, "true"], capture_output=True, check=False).returncode != 0:
            self.skipTest("mounting needs root")
        setattr(cluster, "launcher", lambda node: launcher)
        cluster.start("a")
        cluster.init_in_mounts("a")
        cluster.wait_ready("a")
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/k", b"v").status, 201)
        self.succeeds(cluster.cli("compact"))
        self.assertNotRegex(cluster.http("a", "GET", "/metrics").body.decode(), r"(?m)^distrikv_disk_free_bytes")

    def test_a_node_warns_if_it_may_not_ask_for_cached_pages(self) -> None:
        self.require_strace()
        cluster = self.one_node("strace", "-D", "-o", os.devnull, "-e", "trace=mincore", "-e", "inject=mincore:error=EPERM")
        self.wait_for_line(cluster, "a", "mincore fails (Operation not permitted)")

    def test_idle_connections_release_their_buffers(self) -> None:
        cluster = self.one_node()
        value = bytes(8 << 20)
        cluster.http("a", "PUT", "/v1/kv/k", value)
        before = heap_mib(cluster.processes["a"].pid)
        for method, body, status in [("GET", None, 200), ("PUT", value, 412)] * 10:
            connection = self.enterContext(contextlib.closing(http.client.HTTPConnection(cluster.hosts["a"], 8080)))
            connection.request(method, "/v1/kv/k", body, {"If-None-Match": "*"} if body else {})
            answer = connection.getresponse()
            answer.read()
            self.assertEqual(answer.status, status)
        eventually(lambda: heap_mib(cluster.processes["a"].pid) < before + 40, "the memory is released")
