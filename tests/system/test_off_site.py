"""Encrypted copies of a backup, with the commands of the manual and of the systemd units. A local folder stands in for the bucket."""

import json
import os
import re
import shutil
import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import distrikv
from manual import Page
from nodes import PATIENCE_S, PROGRAMS, ROOT, eventually, launch
from system_test import SystemTest

UNITS = ROOT / "scripts/debian"
ACCOUNTS = 10
LARGE_BYTES = 8 << 20


def manual_block(text: str, page: str = "gateway/docs/backup.md") -> str:
    [block] = (block for block in Page(ROOT / page).blocks("sh") if text in block)
    return block


def unit_command(name: str) -> str:
    [command] = re.findall(r"(?m)^ExecStart=/usr/bin/(.*)", (UNITS / name).read_text())
    return f"exec {command}"


def transfer(number: int) -> tuple[str, str]:
    return f"account/{number % ACCOUNTS}", f"account/{number // ACCOUNTS % ACCOUNTS}"


def flipped(data: bytes, position: int = 40) -> bytes:
    return data[:position] + bytes([data[position] ^ 1]) + data[position + 1:]


class OffSiteTest(SystemTest):
    rclone = shutil.which("rclone")

    def start(self, *layout, **options) -> None:
        self.nodes = self.cluster(*layout, **options)
        self.client = self.enterContext(distrikv.Client(self.nodes.rpc("a"), timeout=PATIENCE_S, exactly_once=True, credentials=self.nodes.credentials))
        self.home = self.nodes.folder
        self.folder = self.home / "backup"
        (self.home / "bin").mkdir()
        (self.home / "bin/distrikv-copy-backup").symlink_to(ROOT / "scripts/copy-backup")
        (self.home / "bin/rclone").symlink_to(self.rclone)
        self.environment = {**dict(re.findall(r"(?m)^#?(BACKUP_\w+)=(.*)", (UNITS / "backup.env").read_text())),
                            "PATH": f"{self.home}/bin:{PROGRAMS}:{os.environ['PATH']}", "HOME": str(self.home), "TMPDIR": str(self.home),
                            "DISTRIKV_NODES": self.nodes.rpc("a"), "BACKUP_FOLDER": str(self.folder), "PASSPHRASE": "a long passphrase"}
        self.configure()

    def configure(self) -> None:
        crypt = manual_block("config create").splitlines()[1]
        self.succeeds(self.shell(f"rclone config create bucket alias remote={self.home}/bucket\n{crypt}"))

    def shell(self, script: str, **environment: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(["bash", "-ec", script], cwd=self.home, env={**self.environment, **environment}, capture_output=True, text=True,
                              timeout=2 * PATIENCE_S, check=False)

    def copy(self) -> subprocess.CompletedProcess[str]:
        return self.shell(unit_command("distrikv-copy-backup.service"))

    def copied_files(self) -> set[str]:
        return set(self.shell("rclone lsf --recursive --files-only offsite:shop").stdout.split())

    def local_files(self, pattern: str = "*/**/*-*.*") -> list[str]:
        return sorted(str(path.relative_to(self.folder)) for path in self.folder.glob(pattern))

    def restore_from_the_bucket(self, is_whole: bool) -> dict[str, bytes]:
        """Into a new cluster, with a new configuration of rclone."""
        for path in ".config", "shop":
            shutil.rmtree(self.home / path, ignore_errors=True)
        self.configure()
        target, script = self.cluster({"s": ["a"]}, ["a"]), f"{manual_block('verify shop').strip()} &&\n{manual_block('restore shop').splitlines()[0]}"
        if not is_whole:
            *download, verify, restore = script.split(" &&\n")
            self.shell("\n".join(download), RCLONE_RETRIES="1", RCLONE_LOW_LEVEL_RETRIES="1")
            script = f"{restore.strip()} --at {json.loads(self.shell(f'{verify} --json').stdout)['newest_restorable']['time']}"
        self.succeeds(self.shell(script, DISTRIKV_NODES=target.rpc("a")))
        with distrikv.Client(target.rpc("a"), timeout=PATIENCE_S) as client:
            records = {item.key.decode(): item.value for item in client.scan("")}
        target.kill("a")
        return records


class UnderLoad(OffSiteTest):
    def setUp(self) -> None:
        self.start()
        self.transfers = 0
        stop = threading.Event()
        load = self.enterContext(ThreadPoolExecutor()).submit(self.make_transfers, stop)
        self.addCleanup(load.result)
        self.addCleanup(stop.set)

    def make_transfers(self, stop: threading.Event) -> None:
        while not stop.wait(0.01):
            source, destination = transfer(self.transfers)
            self.client.execute_atomically([distrikv.increment(source, -self.transfers), distrikv.increment(destination, self.transfers),
                                            distrikv.put(f"receipt/{self.transfers}", "paid")])
            self.transfers += 1

    def start_unit(self, name: str, **environment: str) -> subprocess.Popen[bytes]:
        process = launch(["bash", "-ec", unit_command(name)], self.home / f"{name}.log", env={**self.environment, **environment}, start_new_session=True)
        self.addCleanup(self.kill_unit, process)
        return process

    def kill_unit(self, process: subprocess.Popen[bytes]) -> None:
        if process.returncode is None:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()

    def await_points(self) -> int:
        """Returns a number of transfers that the newest point has."""
        before = self.transfers
        eventually(lambda: self.transfers > before, "a transfer is made")
        transfers, points = self.transfers, len(self.local_files("points/*/*"))
        eventually(lambda: len(self.local_files("points/*/*")) >= points + 2, "the backup adds points")
        return transfers

    def assert_one_moment(self, records: dict[str, bytes], least_transfers: int) -> None:
        count = sum(key.startswith("receipt/") for key in records)
        self.assertGreaterEqual(count, least_transfers)
        balances: dict[str, int] = {}
        for number in range(count):
            for account, amount in zip(transfer(number), (-number, number)):
                balances[account] = balances.get(account, 0) + amount
        self.assertEqual(records, {**{account: b"%d" % balance for account, balance in balances.items()},
                                   **{f"receipt/{number}": b"paid" for number in range(count)}})

    def test_the_bucket_alone_restores_one_moment_after_a_killed_copy(self) -> None:
        backup = self.start_unit("distrikv-backup.service")
        early_transfers = self.await_points()
        early_points = set(self.local_files("points/*/*"))
        large = os.urandom(LARGE_BYTES)
        self.client.put("large", large)
        self.await_points()
        # At this rate, the point with the large value takes longer than the test waits.
        copy = self.start_unit("distrikv-copy-backup.service", RCLONE_BWLIMIT="100k")
        eventually(lambda: early_points <= self.copied_files(), "the first points are copied", interval_s=0.5)
        self.assertIsNone(copy.poll())
        self.kill_unit(copy)
        copied = sorted(name for name in self.copied_files() if name.startswith("points/"))
        self.assertEqual(copied, self.local_files("points/*/*")[:len(copied)], "the points arrive in order")
        self.assert_one_moment(self.restore_from_the_bucket(is_whole=True), early_transfers)

        late_transfers = self.await_points()
        self.succeeds(self.copy())
        self.kill_unit(backup)
        shutil.rmtree(self.folder)
        records = self.restore_from_the_bucket(is_whole=True)
        self.assertTrue(records.pop("large") == large)
        self.assert_one_moment(records, late_transfers)
        self.assertNotRegex(self.succeeds(self.shell("rclone lsf --recursive bucket:backups")), r"FORMAT|points|\.base")
        self.succeeds(self.shell("rclone cat --head 100 bucket:backups >heads; ! grep -q 'distri-kv backup' heads"))


class Pruning(OffSiteTest):
    unencrypted_bucket = "is a local folder, so the copy is not encrypted"

    def setUp(self) -> None:
        self.start({"s": ["a"]}, ["a"])
        self.back_up()
        self.back_up()
        self.assertIn("starting a new copy in offsite:shop", self.copies())
        self.first_files = self.copied_files()
        self.assertEqual(self.first_files, {"FORMAT", *self.local_files()})

    def back_up(self, *options: str) -> None:
        self.client.increment("runs")
        self.succeeds(self.nodes.cli("backup", str(self.folder), *options))

    def copies(self) -> str:
        """Returns the notices."""
        self.succeeds(done := self.copy())
        return done.stderr

    def refused(self, message: str) -> None:
        done = self.copy()
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn(message, done.stderr)
        self.assertEqual(self.copied_files(), self.first_files)

    def test_expired_files_are_deleted_only_while_the_folder_verifies(self) -> None:
        self.back_up("--keep", "1ms")  # it stores a new base
        self.succeeds(self.copy())
        self.succeeds(self.shell("rclone touch --s3-no-check-bucket offsite:shop/notes.txt"))
        [old_base, *_] = sorted(name for name in self.first_files if name.startswith("bases/"))
        self.back_up("--keep", "1ms")
        self.assertNotIn(old_base, self.local_files())
        newest = self.folder / self.local_files("bases/*")[-1]
        sound = newest.read_bytes()
        newest.write_bytes(sound[:-1])
        self.assertIn("is damaged, so nothing was deleted", self.copy().stderr)
        self.assertIn(old_base, self.copied_files())
        (self.home / "moved").write_bytes(sound)
        newest.unlink()
        newest.symlink_to(self.home / "moved")  # it verifies, so it must not count as expired
        self.succeeds(self.copy())
        self.assertEqual(self.copied_files(), {"FORMAT", "notes.txt", *self.local_files()})
        self.succeeds(self.shell("rclone copy offsite:shop shop; distrikv backup verify shop"))

    def test_a_damaged_emptied_or_replaced_folder_does_not_harm_the_copy(self) -> None:
        [base] = self.folder.glob("bases/*")
        base.write_bytes(b"cut off")
        self.refused("is damaged")
        base.unlink()
        self.refused("is damaged")
        base.parent.rmdir()
        self.refused("is damaged")
        (self.folder / self.local_files("points/*/*")[-1]).unlink()
        self.refused("the newest restore point of offsite:shop")
        shutil.rmtree(self.folder / "points")
        self.refused("has no restore point")
        shutil.rmtree(self.folder)
        self.folder.mkdir()
        self.refused("cannot be read as a backup")
        self.back_up()
        self.refused("emptied or replaced")
        self.succeeds(self.shell("rclone copy offsite:shop shop; distrikv backup verify shop"))

    def test_damage_is_never_sent_and_a_repair_completes_the_copy(self) -> None:
        self.back_up()
        self.back_up()
        [base], (*_, point, _) = self.folder.glob("bases/*"), self.local_files("points/*/*")
        sound = {path: path.read_bytes() for path in (base, self.folder / point)}
        base.write_bytes(sound[base] + b"grown")
        (self.folder / point).write_bytes(flipped(sound[self.folder / point]))
        done = self.copy()
        self.assertEqual((done.returncode, done.stdout, base.name in done.stderr, point in done.stderr), (1, "", True, True), done.stderr)
        self.assertEqual(self.copied_files(), {"FORMAT", *self.local_files()} - {point})
        for path, data in sound.items():
            self.assertEqual(self.shell(f"rclone cat offsite:shop/{path.relative_to(self.folder)} | cmp - {path}").returncode, 1)
            path.write_bytes(data)
        self.succeeds(self.shell(f"rclone cat offsite:shop/bases/{base.name} | cmp - {base}"))
        self.assertNotIn("distrikv-copy-backup:", self.copies())
        self.assertIn("Copied 0 files", self.succeeds(self.copy()))
        self.assertEqual(self.restore_from_the_bucket(is_whole=True), {"runs": b"4"})

    def test_damage_during_the_upload_neither_stays_in_the_copy_nor_replaces_a_file(self) -> None:
        self.back_up()
        [base], point = self.folder.glob("bases/*"), self.folder / self.local_files("points/*/*")[-1]
        sound = {path: path.read_bytes() for path in (base, point)}
        later = time.time() + 2  # as after a move of the folder; S3 lists whole seconds
        os.utime(base, (later, later))
        (self.home / "slow").mkdir()
        (self.home / "slow/rclone").write_text(f"""#!/bin/sh
            [ "$1" != copy ] || for file in {base} {point}; do printf '\\377\\0\\377' | dd of=$file bs=1 seek=40 conv=notrunc status=none; done
            exec {self.rclone} "$@" """)
        (self.home / "slow/rclone").chmod(0o755)
        done = self.shell(f"PATH={self.home}/slow:$PATH; {unit_command('distrikv-copy-backup.service')}")
        self.assertEqual((done.returncode, "during the copy" in done.stderr, self.copied_files()), (1, True, self.first_files), done.stderr)
        self.succeeds(self.shell(manual_block("mktemp")))
        for path, data in sound.items():
            path.write_bytes(data)
            os.utime(path, (later, later))
        self.assertIn("Copied 2 files", self.succeeds(self.copy()))
        self.assertEqual(self.copied_files(), {"FORMAT", *self.local_files()})
        self.assertEqual(self.restore_from_the_bucket(is_whole=True), {"runs": b"3"})

    def test_mistakes_in_the_setup_are_named(self) -> None:
        recipe, check = manual_block("config create").splitlines()[1], manual_block("obscure ''", "CHANGELOG.md")
        self.assertEqual(self.shell(check).stdout, "")
        self.assertIn("PASSPHRASE: parameter null or not set", self.shell(f"unset PASSPHRASE; {recipe}").stderr)
        self.assertIn("offsite/shop is a local folder, so the copy is not encrypted", self.shell("distrikv-copy-backup backup offsite/shop").stderr)
        self.succeeds(self.shell("distrikv backup verify offsite/shop"))
        self.assertIn(self.unencrypted_bucket, self.shell("distrikv-copy-backup backup bucket:backups/plain").stderr)
        self.assertIn("is the backup folder itself", self.shell("distrikv-copy-backup backup backup/").stderr)
        self.assertIn("File exists", self.shell(f"mkdir shop; set +e; {manual_block('verify shop')}").stderr)
        self.assertEqual(list(self.home.glob("shop/*")), [], "a download never goes into an existing folder")
        self.succeeds(self.shell(recipe.replace("${PASSPHRASE:?}", "")))
        self.assertIn(self.unencrypted_bucket, self.copy().stderr)
        self.succeeds(self.shell("distrikv-copy-backup --allow-unencrypted backup offsite:shop"))
        self.assertIn("FORMAT", self.shell(check).stdout)

    def test_the_rsync_line_keeps_the_copy_of_an_emptied_folder(self) -> None:
        line = manual_block("rsync").replace("vault:/backups/shop", "vault").replace("/backups/shop", "backup")
        self.succeeds(self.shell(f"{line}rm -r backup/*\n{line}distrikv backup verify vault"))
