"""Backup folders, undo files, exports and watch tokens of all releases. tests/e2e/released_test.cpp has their data folders."""

import base64
import hashlib
import itertools
import json
import pathlib
import shutil
import subprocess

import distrikv
from nodes import PATIENCE_S, Cluster
from released_data import DATA, ReleasedDataTest, expected_records, in_own_network, records_of

ONE_NODE = {"s1": ["a"]}
HOUR_MS = 3_600_000


def digest_of(records: dict[str, str]) -> str:
    return hashlib.sha256(json.dumps(records, sort_keys=True).encode()).hexdigest()[:16]


class ReleasedBackup(ReleasedDataTest):
    commit, older_point, newer_point = "1bbb26c", "2026-12-26T15:29:13Z", "2026-12-26T15:29:22Z"
    older_digest = "81e286a932246bc6"  # of the records that the release itself restored from the older point
    points = 2

    def setUp(self) -> None:
        self.expected = expected_records(self.commit)

    def unpack(self, cluster: Cluster) -> str:
        subprocess.run(["tar", "-xf", DATA / self.commit / "backup.tar.xz", "-C", cluster.folder], check=True)
        return str(cluster.folder / "backup")

    def restored(self, backup: str, *options: str) -> dict[str, str]:
        cluster = self.cluster(ONE_NODE, ["a"])
        self.succeeds(cluster.cli("restore", backup, *options))
        return records_of(cluster)

    def released_cluster(self) -> Cluster:
        """Today's nodes on the release's data folders."""
        cluster = self.unpacked(self.commit)
        cluster.start(*cluster.first_nodes)
        cluster.wait_healthy()
        return cluster

    def test_both_points_restore(self) -> None:
        cluster = self.cluster(ONE_NODE, ["a"])
        backup = self.unpack(cluster)
        self.succeeds(cluster.cli("backup", "verify", backup))
        self.assertEqual(self.restored(backup), self.expected)
        self.assertEqual(digest_of(self.restored(backup, "--at", self.older_point)), self.older_digest)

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

    @in_own_network
    def test_the_released_cluster_continues_its_backup(self) -> None:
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
    older_digest = "5bad552325958205"


class ReleasedBackupWithQuotas(ReleasedBackup):
    commit, older_point, newer_point = "04e6016", "2026-12-29T22:55:11.549Z", "2026-12-29T22:55:12.401Z"
    older_digest = "1e8da92889dc8b83"


class ReleasedBackupWithHealing(ReleasedBackup):
    commit, older_point, newer_point = "5e72d85", "2026-12-31T10:16:07.064Z", "2026-12-31T10:16:12.275Z"
    older_digest = "32520752d88995a0"


class ReleasedBackupWithCompression(ReleasedBackup):
    commit, older_point, newer_point = "5a38a0e", "2027-01-01T18:18:40.052Z", "2027-01-01T18:18:45.771Z"
    older_digest = "d06ddcd08f502a7c"


class ReleasedBackupWithAnUndoFile(ReleasedBackup):
    commit, older_point, newer_point = "52aa5cb", "2027-01-03T00:00:23.753Z", "2027-01-03T00:00:38.183Z"
    older_digest = "4fd2e4cb17eea1b6"
    points = 3

    @in_own_network
    def test_the_released_undo_file_takes_back_its_restore(self) -> None:
        cluster = self.released_cluster()
        self.assertEqual(records_of(cluster, "node-1"), self.expected)

        def undo(file: pathlib.Path, *options: str) -> list[int]:
            result = json.loads(self.succeeds(cluster.cli("undo", str(file), "--yes", "--json", *options)))
            return [result[field] for field in ("missing", "differing", "extra", "equal", "restored", "deleted", "kept")]

        # The restore had deleted mixed/added, overwritten mixed/001 and added mixed/002.
        before = self.expected | {base64.b64encode(key).decode(): hashlib.sha256(value).hexdigest()[:16]
                                  for key, value in ((b"mixed/added", b"new"), (b"mixed/001", b"changed"))}
        del before[base64.b64encode(b"mixed/002").decode()]
        released, redo = cluster.folder / "undo.jsonl", cluster.folder / "redo.jsonl"
        shutil.copy(DATA / self.commit / "undo.jsonl", released)  # an undo leaves a receipt beside its file
        self.assertEqual(undo(released, "--undo", str(redo)), [1, 1, 1, 0, 2, 1, 0])
        self.assertEqual(records_of(cluster, "node-1"), before)
        self.assertEqual(undo(released, "--no-undo"), [0, 0, 0, 3, 0, 0, 0])
        self.assertEqual(undo(redo, "--no-undo"), [1, 1, 1, 0, 2, 1, 0])
        self.assertEqual(records_of(cluster, "node-1"), self.expected)


class ReleasedBackupWithAWatchToken(ReleasedBackup):
    commit, older_point, newer_point = "7706ab1", "2027-01-04T12:53:12.531Z", "2027-01-04T12:53:30.339Z"
    older_digest = "2bd29f11b07019bb"

    @in_own_network
    def test_a_watch_resumes_from_the_released_token(self) -> None:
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
    older_digest = "c10f0556de5beffb"

    @in_own_network
    def test_the_released_jobs_keep_their_order_and_tries(self) -> None:
        cluster = self.released_cluster()
        with distrikv.Client([cluster.rpc("node-1")], timeout=PATIENCE_S) as client:
            queue = client.queue("shop/mail")
            counts = queue.counts()
            self.assertEqual((counts.ready + counts.delayed, counts.held), (23, 0))
            self.assertEqual([job.value for job in queue.dead()], [b"dead 1", b"dead 2", b"dead 3"])
            jobs = [queue.take(wait=PATIENCE_S, hold=3600) for _ in range(21)]
            self.assertEqual([job.try_number for job in jobs], [2] + [1] * 20)
            self.assertEqual([job.value for job in jobs[1:]], [b"ready %d" % number for number in range(1, 21)])


class ReleasedBackupWithAPausedQueue(ReleasedBackup):
    commit, older_point, newer_point = "0c52350", "2027-01-08T19:38:09.183Z", "2027-01-08T19:38:10.462Z"
    older_digest = "b61584e36618d202"

    def expect_paused_queue(self, endpoint: str) -> None:
        with distrikv.Client([endpoint], timeout=PATIENCE_S) as client:
            queue = client.queue("shop/pdf")
            counts = queue.counts()
            self.assertEqual((counts.ready, counts.held, counts.delayed, counts.dead, counts.paused), (3, 0, 1, 2, True))
            self.assertEqual([(job.value, job.tries) for job in queue.jobs("delayed")], [(b"snoozed", 0)])
            self.assertEqual([(job.value, job.error, job.tries) for job in queue.dead()],
                             [(b"broken 1", "no such font 1", 1), (b"broken 2", "no such font 2", 1)])
            self.assertIsNone(queue.take())
            queue.resume()
            jobs = [queue.take(wait=PATIENCE_S, hold=3600) for _ in range(3)]
            self.assertEqual([(job.value, job.try_number) for job in jobs], [(b"waiting %d" % number, 1) for number in (1, 2, 3)])

    @in_own_network
    def test_the_released_queue_keeps_its_pause_jobs_and_errors(self) -> None:
        self.expect_paused_queue(self.released_cluster().rpc("node-1"))

    def test_a_restore_brings_the_queue_back(self) -> None:
        cluster = self.cluster(ONE_NODE, ["a"])
        self.succeeds(cluster.cli("restore", self.unpack(cluster)))
        self.expect_paused_queue(cluster.rpc("a"))

    def test_the_released_export_imports_with_its_ttls(self) -> None:
        """Its records have no deadline, so each TTL starts again."""
        cluster, export = self.cluster(ONE_NODE, ["a"]), DATA / self.commit / "export.jsonl"
        self.succeeds(cluster.cli("import", str(export)))
        self.assertEqual(records_of(cluster), {key: digest for key, digest in self.expected.items() if base64.b64decode(key).startswith(b"long/")})
        with distrikv.Client([cluster.rpc("a")], timeout=PATIENCE_S) as client:
            for line in map(json.loads, export.read_text().splitlines()):
                self.assertAlmostEqual(client.get_record(line["key"]).ttl_ms, line["ttl_ms"], delta=HOUR_MS)
