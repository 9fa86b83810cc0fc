"""All nodes crash, and one never returns. The others must serve without an operator."""

import contextlib
import os
import pathlib
import select
import signal
import subprocess
import tomllib
import uuid

import distrikv
import sickness
from nodes import PATIENCE_S, PROGRAMS, ROOT, Cluster, connect, eventually, poll
from system_test import SystemTest
from test_full_disk import DISK_BYTES, SmallDiskTest

RECORDS = {b"key/%d" % number: b"value %d" % number for number in range(200)}
NEARLY_FULL_BYTES = DISK_BYTES // 20  # less than the reserve, but enough to follow the primary


def log_has(cluster: Cluster, node: str, value: bytes) -> bool:
    return any(value in file.read_bytes() for file in cluster.data(node).glob("shard-s/log-*"))


class LongerLogOutOfSync(SmallDiskTest):
    def crash_while_c_is_ahead(self, cluster: Cluster) -> str | None:
        """Returns the in-sync replica, which lacks the last write in c's log. Returns None if it must be tried again."""
        def in_sync(node: str) -> list[str]:
            [shard] = cluster.http(node, "GET", "/v1/topology").json()["shards"]
            return [shard["primary"], *shard["in_sync"]]

        if sorted(copies := in_sync("a")) != ["a", "b"]:
            return None
        primary, replica = copies
        value = uuid.uuid4().hex.encode()
        with contextlib.closing(connect(f"{cluster.hosts[primary]}:8080", PATIENCE_S)) as writer:
            cluster.freeze(replica)
            writer.request("PUT", "/v1/kv/unacknowledged", value)
            if not poll(lambda: log_has(cluster, "c", value), 5) or in_sync(primary) != copies:
                cluster.thaw(replica)  # the primary's lease had ended before the write arrived
                return None
            cluster.kill("a", "b", "c")
        self.assertFalse(log_has(cluster, replica, value))
        return replica

    def test_the_in_sync_replica_takes_over(self) -> None:
        cluster = self.cluster({"s": ["a", "b", "c"]}, ["a", "b", "keeper"], start=False)
        self.mount(cluster.data("c").parent, "tmpfs", DISK_BYTES)
        cluster.start(*cluster.first_nodes)
        cluster.wait_healthy()
        client = self.enterContext(distrikv.Client(list(map(cluster.rpc, "abc")), PATIENCE_S, exactly_once=True))
        client.put_many(RECORDS)
        with sickness.full_disk(cluster.data("c").parent, NEARLY_FULL_BYTES):
            cluster.kill("keeper")  # so that no majority can drop the frozen replica
            replica = eventually(lambda: self.crash_while_c_is_ahead(cluster), "c is out of sync, and has the longer log")
            cluster.start(replica, "c", "keeper")
            eventually(lambda: cluster.http(replica, "GET", "/v1/kv/key/0").status == 200, f"{replica} takes over")
            self.assertEqual(client.get_many(RECORDS), list(RECORDS.values()))
        eventually(lambda: cluster.http(replica, "PUT", "/v1/kv/later", b"1").status < 300, "the two copies take a write")
        self.assertEqual(list(cluster.folder.glob("*/data/**/*.writes")), [])


class ReadmeCluster(SystemTest):
    def script(self, name: str, *arguments: str | pathlib.Path) -> None:
        self.succeeds(subprocess.run([ROOT / "scripts" / name, "--run-dir", self.folder / "run", *arguments], text=True, capture_output=True,
                                     env={**os.environ, "DISTRIKV_BIN": str(PROGRAMS)}, timeout=3 * PATIENCE_S, check=False))

    def test_it_serves_every_key_without_one_primary(self) -> None:
        cluster = self.cluster({}, [], start=False)
        self.folder = cluster.folder
        cluster.topology_file.write_text((ROOT / "topology/india.toml").read_text().replace("127.0.0.", cluster.network))
        cluster.hosts = {node["name"]: node["host"] for node in tomllib.loads(cluster.topology_file.read_text())["node"]}
        self.addCleanup(self.script, "stop")
        self.addCleanup(cluster.close)  # first, because the script does not know the restarted nodes
        self.script("run-multi", "--topology", cluster.topology_file)
        self.script("load-test")
        client = self.enterContext(distrikv.Client(list(map(cluster.rpc, cluster.hosts)), PATIENCE_S, exactly_once=True))
        stored = {item.key: item.value for item in client.scan()}
        self.assertEqual(len(stored), 1000)

        pids = {node: int((self.folder / "run" / node / "pid").read_text()) for node in cluster.hosts}
        commands = {node: pathlib.Path(f"/proc/{pid}/cmdline").read_text().split("\0")[:-1] for node, pid in pids.items()}
        handles = list(map(os.pidfd_open, pids.values()))
        cluster.wait_healthy()
        lost = cluster.http("delhi", "GET", "/v1/topology").json()["shards"][0]["primary"]
        for handle in handles:
            signal.pidfd_send_signal(handle, signal.SIGKILL)
        for handle in handles:
            select.select([handle], [], [], PATIENCE_S)
            os.close(handle)

        for node in commands.keys() - {lost}:
            cluster.launch(node, commands[node])
        self.assertEqual(client.get_many(stored), list(stored.values()))
        client.put_many(RECORDS)
        self.assertEqual({item.key: item.value for item in client.scan()}, stored | RECORDS)
        self.assertEqual(list(self.folder.glob("run/*/data/**/*.writes")), [])
