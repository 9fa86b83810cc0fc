"""Backup folders, undo files, watch tokens and secure clusters of released versions. tests/e2e/released_test.cpp has their open data folders."""

import base64
import hashlib
import itertools
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys

import distrikv
from nodes import PATIENCE_S, PROGRAMS, ROOT, Cluster, freeze
from system_test import SystemTest

DATA = ROOT / "tests/e2e/released"
ONE_NODE = {"s1": ["a"]}


def records_of(cluster: Cluster, node: str = "a") -> dict[str, str]:
    """In the form of expected.json."""
    with distrikv.Client([cluster.rpc(node)], timeout=PATIENCE_S, credentials=cluster.credentials) as client:
        return {base64.b64encode(item.key).decode(): hashlib.sha256(item.value).hexdigest()[:16] for item in client.scan()}


class ReleasedBackup(SystemTest):
    commit, older_point, newer_point = "1bbb26c", "2026-12-26T15:29:13Z", "2026-12-26T15:29:22Z"
    points = 2

    def setUp(self) -> None:
        self.expected = json.loads((DATA / self.commit / "expected.json").read_text())["records"]

    def unpack(self, cluster: Cluster) -> str:
        subprocess.run(["tar", "-xf", DATA / self.commit / "backup.tar.xz", "-C", cluster.folder], check=True)
        return str(cluster.folder / "backup")

    def restored(self, backup: str, *options: str, programs: pathlib.Path = PROGRAMS) -> dict[str, str]:
        cluster = self.cluster(ONE_NODE, ["a"])
        cluster.programs = programs
        self.succeeds(cluster.cli("restore", backup, *options))
        return records_of(cluster)

    def rerun_in_own_network(self) -> None:
        unshare = ["unshare", "--net", "--map-root-user"]
        if subprocess.run([*unshare, "true"], check=False).returncode != 0:
            self.skipTest("this user may not make a network namespace")
        self.succeeds(subprocess.run([*unshare, "sh", "-c", 'ip link set lo up && DISTRIKV_OWN_NETWORK=1 exec "$@"', "sh",
                                      sys.executable, "-m", "unittest", self.id()], capture_output=True, text=True, check=False))

    def released_cluster(self) -> Cluster:
        """Today's nodes on the release's data folders. These record the addresses of a user's local cluster, so it needs a network namespace."""
        cluster: Cluster = self.cluster({"s": ["node-1", "node-2", "node-3"]}, [], start=False, network="127.0.0.")
        shutil.copy(DATA / "three-nodes.toml", cluster.topology_file)
        subprocess.run(["tar", "-xf", DATA / self.commit / "data.tar.xz", "-C", cluster.folder], check=True)
        cluster.start(*cluster.first_nodes)
        cluster.wait_healthy()
        return cluster

    def test_both_points_restore(self) -> None:
        cluster = self.cluster(ONE_NODE, ["a"])
        backup = self.unpack(cluster)
        self.succeeds(cluster.cli("backup", "verify", backup))
        self.assertEqual(self.restored(backup), self.expected)
        older = self.restored(backup, "--at", self.older_point)
        self.assertTrue(older and older != self.expected)
        self.assertEqual(older, self.restored(backup, "--at", self.older_point, programs=self.release(self.commit)))

    def test_the_folder_answers_without_a_cluster(self) -> None:
        cluster = self.cluster(ONE_NODE, ["a"], start=False)
        backup = self.unpack(cluster)

        def field(line: dict[str, str], name: str) -> bytes:
            return line[name].encode() if name in line else base64.b64decode(line[f"{name}_b64"])

        for command in ["export"], ["history", "--prefix", "", "--json"]:
            lines = map(json.loads, self.succeeds(cluster.cli(*command, "--from", backup)).split("\n")[:-1])
            last = {field(line, "key"): line for line in lines if line.get("event") != "gap"}
            self.assertEqual({base64.b64encode(key).decode(): hashlib.sha256(field(line, "value")).hexdigest()[:16]
                              for key, line in last.items() if line.get("event") != "delete"}, self.expected, command)

    def test_the_released_cluster_continues_its_backup(self) -> None:
        if "DISTRIKV_OWN_NETWORK" not in os.environ:
            return self.rerun_in_own_network()
        cluster = self.released_cluster()
        backup = self.unpack(cluster)
        self.succeeds(cluster.cli("set", "new", ""))
        self.succeeds(cluster.cli("backup", backup))
        self.succeeds(cluster.cli("backup", "verify", backup))
        self.assertEqual(len(list(pathlib.Path(backup).glob("points/*/*.point"))), self.points + 1)
        self.assertEqual(self.restored(backup), {**self.expected, "bmV3": hashlib.sha256().hexdigest()[:16]})
        self.assertEqual(self.restored(backup, "--at", self.newer_point), self.expected)


class ReleasedBackupWithTransactions(ReleasedBackup):
    commit, older_point, newer_point = "2bd0112", "2026-12-28T09:48:09.439Z", "2026-12-28T09:48:11.232Z"


class ReleasedBackupWithQuotas(ReleasedBackup):
    commit, older_point, newer_point = "04e6016", "2026-12-29T22:55:11.549Z", "2026-12-29T22:55:12.401Z"


class ReleasedBackupWithHealing(ReleasedBackup):
    commit, older_point, newer_point = "5e72d85", "2026-12-31T10:16:07.064Z", "2026-12-31T10:16:12.275Z"


class ReleasedBackupWithCompression(ReleasedBackup):
    commit, older_point, newer_point = "5a38a0e", "2027-01-01T18:18:40.052Z", "2027-01-01T18:18:45.771Z"


class ReleasedBackupWithAnUndoFile(ReleasedBackup):
    commit, older_point, newer_point = "52aa5cb", "2027-01-03T00:00:23.753Z", "2027-01-03T00:00:38.183Z"
    points = 3

    def test_the_released_undo_file_takes_back_its_restore(self) -> None:
        if "DISTRIKV_OWN_NETWORK" not in os.environ:
            return self.rerun_in_own_network()
        cluster = self.released_cluster()
        self.assertEqual(records_of(cluster, "node-1"), self.expected)

        def undo(file: pathlib.Path, *options: str) -> list[int]:
            result = json.loads(self.succeeds(cluster.cli("undo", str(file), "--yes", "--json", *options)))
            return [result[field] for field in ("missing", "differing", "extra", "equal", "restored", "deleted", "kept")]

        # The restore had deleted mixed/added, overwritten mixed/001 and added mixed/002.
        before = self.expected | {base64.b64encode(key).decode(): hashlib.sha256(value).hexdigest()[:16]
                                  for key, value in ((b"mixed/added", b"new"), (b"mixed/001", b"changed"))}
        del before[base64.b64encode(b"mixed/002").decode()]
        released, redo = DATA / self.commit / "undo.jsonl", cluster.folder / "redo.jsonl"
        self.assertEqual(undo(released, "--undo", str(redo)), [1, 1, 1, 0, 2, 1, 0])
        self.assertEqual(records_of(cluster, "node-1"), before)
        self.assertEqual(undo(released, "--no-undo"), [0, 0, 0, 3, 0, 0, 0])
        self.assertEqual(undo(redo, "--no-undo"), [1, 1, 1, 0, 2, 1, 0])
        self.assertEqual(records_of(cluster, "node-1"), self.expected)


class ReleasedBackupWithAWatchToken(ReleasedBackup):
    commit, older_point, newer_point = "7706ab1", "2027-01-04T12:53:12.531Z", "2027-01-04T12:53:30.339Z"

    def test_a_watch_resumes_from_the_released_token(self) -> None:
        if "DISTRIKV_OWN_NETWORK" not in os.environ:
            return self.rerun_in_own_network()
        cluster = self.released_cluster()
        token = (DATA / self.commit / "watch-token.txt").read_text().strip()
        expected = {key: digest for key, digest in self.expected.items() if base64.b64decode(key).startswith(b"watched/")}
        self.assertEqual(len(expected), 30)
        with distrikv.Client([cluster.rpc("node-1")], timeout=PATIENCE_S) as client:
            events = client.watch("watched/", after=token)
            self.assertEqual(next(events).kind, "open")
            puts = list(itertools.islice(itertools.takewhile(lambda event: event.kind == "put", events), 30))
            self.assertEqual({base64.b64encode(put.key).decode(): hashlib.sha256(put.value).hexdigest()[:16] for put in puts}, expected)
            client.put("watched/new", "")
            self.assertEqual(next(events).key, b"watched/new")


class ReleasedBackupWithAQueue(ReleasedBackup):
    commit, older_point, newer_point = "7fdb8f0", "2027-01-05T03:44:15.501Z", "2027-01-05T03:44:17.063Z"

    def test_the_released_jobs_keep_their_order_and_tries(self) -> None:
        if "DISTRIKV_OWN_NETWORK" not in os.environ:
            return self.rerun_in_own_network()
        cluster = self.released_cluster()
        with distrikv.Client([cluster.rpc("node-1")], timeout=PATIENCE_S) as client:
            queue = client.queue("shop/mail")
            counts = queue.counts()
            self.assertEqual((counts.ready + counts.delayed, counts.held), (23, 0))
            self.assertEqual([job.value for job in queue.dead()], [b"dead 1", b"dead 2", b"dead 3"])
            jobs = [queue.take(wait=PATIENCE_S, hold=3600) for _ in range(21)]
            self.assertEqual([job.try_number for job in jobs], [2] + [1] * 20)
            self.assertEqual([job.value for job in jobs[1:]], [b"ready %d" % number for number in range(1, 21)])


class ReleasedBackupTool(SystemTest):
    def test_it_works_until_transactions_are_enabled_and_is_refused_afterwards(self) -> None:
        release = self.release("1bbb26c")
        cluster = self.cluster(ONE_NODE, ["a"], start=False)
        folder = str(cluster.folder / "backup")

        def released(*arguments: str) -> subprocess.CompletedProcess[str]:
            return subprocess.run([release / "distrikv", *cluster.command(*arguments)[1:]], capture_output=True, text=True, check=False)

        cluster.programs = release
        cluster.start("a")
        cluster.programs = PROGRAMS
        cluster.wait_ready("a")
        follower = self.enterContext(subprocess.Popen(cluster.command("backup", folder + "-followed", "--follow", "--json"),
                                                      stdout=subprocess.PIPE))
        self.addCleanup(follower.kill)
        follower.stdout.readline()
        freeze(follower)
        cluster.stop("a")
        cluster.start("a")
        cluster.wait_healthy()
        self.succeeds(cluster.cli("set", "key", "before"))
        self.succeeds(released("backup", folder))
        before = json.loads(self.succeeds(cluster.cli("backup", folder, "--json")))["point"]["time"]
        self.succeeds(released("restore", folder, "--prefix=key", "--dry-run"))

        self.succeeds(cluster.cli("enable", "transactions"))
        self.succeeds(cluster.cli("set", "key", "after"))
        for target in (folder, folder + "-new"):
            refused = released("backup", target)
            self.assertIn("transactions are enabled, so a backup needs distrikv 0.2.0", refused.stderr)
            self.assertEqual(refused.returncode, 2)
        self.succeeds(cluster.cli("backup", folder))
        self.assertIn("written by a newer release", released("restore", folder, "--prefix=key", "--overwrite", "--yes").stderr)
        self.succeeds(released("restore", folder, "--at", before, "--prefix=key", "--overwrite", "--yes"))
        self.assertEqual(self.succeeds(cluster.cli("get", "key")), "before")
        self.succeeds(cluster.cli("restore", folder, "--prefix=key", "--overwrite", "--yes"))
        self.assertEqual(self.succeeds(cluster.cli("get", "key")), "after")

        follower.send_signal(signal.SIGCONT)
        self.assertIn(b'"point"', follower.stdout.readline(), "a current tool that last saw the release is not taken for an old one")


class ReleasedSecureCluster(SystemTest):
    commit = "1bbb26c"

    def test_a_rolling_upgrade_keeps_credentials_users_and_keys(self) -> None:
        release = self.release(self.commit)
        cluster = self.cluster(start=False)
        cluster.programs = release
        cluster.secure()
        cluster.start(*cluster.first_nodes)
        cluster.wait_healthy()
        login = cluster.folder / "app.json"
        self.succeeds(cluster.cli("user", "add", "app", "--write=app/", f"--out={login}"))
        lines = "".join(json.dumps({"key": f"app/{i}", "value": str(i)}) + "\n" for i in range(100))
        self.succeeds(cluster.cli("import", text=lines))
        expected = records_of(cluster)
        for node in cluster.first_nodes:
            self.assertEqual(cluster.stop(node), 0)
            cluster.programs = PROGRAMS
            cluster.start(node)
            for cluster.programs in PROGRAMS, release:
                cluster.wait_healthy()
                self.succeeds(cluster.cli("set", "app/7", "7", credentials=login))
                self.assertIn("forbidden", cluster.cli("set", "other", "v", credentials=login).stderr)
            self.assertEqual(records_of(cluster), expected)
        self.assertEqual(len(expected), 100)


class ReleasedSecureClusterWithTransactions(ReleasedSecureCluster):
    commit = "2bd0112"


class ReleasedSecureClusterWithResilience(ReleasedSecureCluster):
    commit = "04e6016"


class ReleasedSecureClusterWithHealing(ReleasedSecureCluster):
    commit = "5e72d85"


class ReleasedSecureClusterWithNamedEpochs(ReleasedSecureCluster):
    commit = "5a38a0e"


class ReleasedSecureClusterWithConditions(ReleasedSecureCluster):
    commit = "52aa5cb"


class ReleasedSecureClusterWithMarkedTokens(ReleasedSecureCluster):
    commit = "7706ab1"


class ReleasedSecureClusterWithQueues(ReleasedSecureCluster):
    commit = "7fdb8f0"
