"""The tests of test_off_site.py with SeaweedFS's S3, a key for one bucket and conda-forge's rclone, and a week of random damage."""

import json
import os
import pathlib
import random
import subprocess
import time
import unittest

import test_off_site as quick
from nodes import ROOT, eventually, launch

TOOLS = ROOT / "build/full-tools/bin"
AS_ADMIN = {"RCLONE_CONFIG_BUCKET_ACCESS_KEY_ID": "admin"}
HOURS_PER_POINT = 8


@unittest.skipUnless((TOOLS / "weed").exists(), "needs scripts/install-dependencies --full, with micromamba")
class S3:
    rclone = TOOLS / "rclone"

    def configure(self) -> None:
        if "ENDPOINT" not in self.environment:
            self.start_seaweedfs()
        self.succeeds(self.shell(quick.manual_block("config create")))
        eventually(lambda: self.shell("rclone mkdir bucket:backups; echo | rclone rcat bucket:probe/file", RCLONE_RETRIES="1",
                                      RCLONE_LOW_LEVEL_RETRIES="1", **AS_ADMIN).returncode == 0, "S3 stores files", interval_s=1)

    def start_seaweedfs(self) -> None:
        host, folder = f"{self.nodes.network}100", self.home / "seaweedfs"
        folder.mkdir()
        # Its parts talk through sockets in /tmp that are named after their ports, so each run takes other ports.
        ports = dict(zip(("master", "volume", "filer", "s3"), random.sample(range(10_000, 20_000), 4)))
        for part, port in ports.items():
            self.addCleanup(pathlib.Path(f"/tmp/seaweedfs-{part}-grpc-{port + 10_000}.sock").unlink, missing_ok=True)
        self.environment |= {"ENDPOINT": f"http://{host}:{ports['s3']}", "KEY_ID": "backup", "SECRET_KEY": "secret"}
        self.filer = f"{host}:{ports['filer']}"
        rights = {"admin": ["Admin", "Read", "Write", "List"], "backup": ["Read:backups", "Write:backups", "List:backups"]}
        users = [{"name": name, "credentials": [{"accessKey": name, "secretKey": "secret"}], "actions": actions} for name, actions in rights.items()]
        (folder / "users.json").write_text(json.dumps({"identities": users}))
        server = launch([TOOLS / "weed", "server", f"-dir={folder}", f"-ip={host}", f"-ip.bind={host}", "-master.telemetry=false",
                         "-master.volumeSizeLimitMB=64", "-volume.max=32", "-volume.minFreeSpace=100MiB", f"-filer.localSocket={folder}/filer",
                         "-s3", "-s3.config=users.json", "-s3.port.iceberg=0", f"-s3.localSocket={folder}/s3",
                         *(f"-{part}.port={port}" for part, port in ports.items())],
                        folder / "log", cwd=folder, env={"HOME": str(folder), "TMPDIR": str(folder)})
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)


class UnderLoad(S3, quick.UnderLoad):
    pass


class Pruning(S3, quick.Pruning):
    unencrypted_bucket = "its server (s3) could read every value"
    test_the_rsync_line_keeps_the_copy_of_an_emptied_folder = None  # it uses no bucket

    def test_new_bases_end_the_failure_that_a_damaged_file_causes(self) -> None:
        self.back_up()
        point = self.folder / self.local_files("points/*/*")[-1]
        point.write_bytes(quick.flipped(point.read_bytes()))
        self.refused("restart the backup")
        self.back_up()
        self.assertIn("only older restore points need these files", self.copies())
        self.assertEqual(self.restore_from_the_bucket(is_whole=False), {"runs": b"4"})

    def test_a_copied_file_is_read_again_only_before_a_base_is_deleted(self) -> None:
        self.back_up("--keep", "1ms")  # it stores a new base
        self.succeeds(self.copy())
        self.first_files, base = self.copied_files(), self.folder / self.local_files("bases/*")[-1]
        self.succeeds(self.nodes.cli("backup", str(self.folder), "--keep", "1ms"))  # nothing has changed, so it keeps the base
        (self.home / "copied").write_text("\n".join(self.local_files()))
        times = base.stat()
        base.write_bytes(quick.flipped(base.read_bytes()))
        os.utime(base, ns=(times.st_atime_ns, times.st_mtime_ns))  # as a failing disk does it
        self.assertEqual(json.loads(self.succeeds(self.shell("distrikv backup verify backup --copied copied --json"))),
                         {"ok": True, "intact": [], "expired": [], "problems": []})
        self.assertIn(f"{base} is damaged", self.copy().stderr)
        self.assertLess(self.first_files, self.copied_files())

    def test_damage_that_an_earlier_release_sent_is_found_and_replaced(self) -> None:
        [base], point = self.local_files("bases/*"), self.local_files("points/*/*")[0]
        for name in base, point:
            (self.home / "damaged").write_bytes(quick.flipped((self.folder / name).read_bytes()))
            self.succeeds(self.shell(f"rclone copyto --s3-no-check-bucket damaged offsite:shop/{name}"))
        found = self.shell(quick.manual_block("mktemp")).stdout
        self.assertEqual([f"{name} is damaged" in found for name in (base, point)], [True, True], found)
        self.succeeds(self.shell(quick.manual_block("deletefile"), FILE=base))
        repaired = time.time() + 2  # S3 lists whole seconds
        os.utime(self.folder / point, (repaired, repaired))
        self.succeeds(self.copy())
        self.assertEqual(self.restore_from_the_bucket(is_whole=True), {"runs": b"2"})

    def test_a_key_that_may_create_the_bucket_still_does(self) -> None:
        self.succeeds(self.shell("distrikv-copy-backup --allow-unencrypted backup bucket:another/shop; rclone check --one-way bucket:another/shop backup",
                                 **AS_ADMIN))


class DebiansRclone(S3, quick.OffSiteTest):
    rclone = quick.OffSiteTest.rclone

    def test_it_copies_each_file_once_with_a_key_for_one_bucket(self) -> None:
        self.start({"s": ["a"]}, ["a"])
        self.succeeds(self.nodes.cli("backup", str(self.folder)))
        for count in 3, 0:
            self.assertIn(f"Copied {count} files", self.succeeds(self.copy()))


class Week(S3, quick.OffSiteTest):
    """DISTRIKV_SEED chooses other damage."""

    def setUp(self) -> None:
        self.faked = ["env", "LD_PRELOAD=/usr/$LIB/faketime/libfaketimeMT.so.1", "FAKETIME_DONT_FAKE_MONOTONIC=1", "FAKETIME=-8d"]
        if subprocess.run([*self.faked, "true"], capture_output=True, check=False).stderr:
            self.skipTest("libfaketime is missing")
        self.choice = random.Random(int(os.environ.get("DISTRIKV_SEED", "1")))
        self.start({"s1": ["a"], "s2": ["a"]}, ["a"], False)
        self.nodes.launcher = lambda _: self.faked
        self.records: dict[str, bytes] = {}

    def add_point(self, hours_ago: int) -> None:
        """A point expires only when it is old by the shards' clocks too. Without their files, those start from the system clock."""
        for clock in self.nodes.data("a").glob("shard-*/clock"):
            clock.unlink()
        self.faked[-1] = f"FAKETIME=-{hours_ago}h"
        self.nodes.start("a")
        self.nodes.wait_ready("a")
        writes = {f"key/{self.choice.randrange(50)}": self.choice.randbytes(1000) for _ in range(10)}
        self.client.put_many(writes)
        self.records |= writes
        self.succeeds(subprocess.run([*self.faked, *self.nodes.command("backup", str(self.folder), "--keep", "2d")],
                                     capture_output=True, text=True, check=False))
        self.nodes.stop("a")

    def damage(self, name: str) -> bytes:
        """Returns the sound file. The loss of the newest point cannot be noticed, so that file stays."""
        path = self.folder / name
        sound = path.read_bytes()
        position = self.choice.randrange(len(sound))
        path.write_bytes(self.choice.choice([quick.flipped(sound, position), sound[:position], sound + b"grown"]))
        if self.choice.random() < 0.25 and name != self.local_files("points/*/*")[-1]:
            path.unlink()
        return sound

    def damage_the_bucket(self, name: str) -> None:
        self.succeeds(self.shell(self.choice.choice(["rclone deletefile", "echo cut off | rclone rcat --s3-no-check-bucket"]) + f" offsite:shop/{name}"))

    def test_the_bucket_restores_after_each_success_and_a_repair_ends_each_failure(self) -> None:
        copied: set[str] = set()
        failures = 0
        for hours_ago in range(7 * 24, -1, -HOURS_PER_POINT):
            self.add_point(hours_ago)
            files = self.local_files()
            if (old := sorted(copied.intersection(files))) and self.choice.random() < 0.3:
                self.damage_the_bucket(self.choice.choice(old))
            victims = self.choice.choice([files, sorted(set(files) - copied)])
            sound = {name: self.damage(name) for name in self.choice.sample(victims, min(len(victims), self.choice.randrange(3)))}
            if sound:
                failures += self.copy_despite_damage(copied, set(files) - set(sound))
            for name, data in sound.items():
                (self.folder / name).write_bytes(data)
            self.succeeds(self.copy())
            self.assertEqual(self.restore_from_the_bucket(is_whole=True), self.records)
            self.assertEqual(copied := self.copied_files(), {"FORMAT", *files})
        self.assertGreater(failures, 0)
        self.assertEqual([name for name in copied if "/0000000001-" in name and name.endswith(".base")], [], "the first bases have expired")

    def copy_despite_damage(self, copied: set[str], sound: set[str]) -> bool:
        """Returns whether it failed."""
        done = self.copy()
        if done.returncode == 0:
            self.assertEqual(self.restore_from_the_bucket(is_whole=False), self.records)
        elif "the newest restore point of" not in done.stderr:
            self.assertEqual((done.returncode, self.copied_files() >= copied | sound), (1, True), done.stderr)
        return done.returncode != 0
