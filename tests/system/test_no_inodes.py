"""A disk that has free space, but no inodes."""

import contextlib
import os
import subprocess

import test_full_disk
from nodes import PATIENCE_S, PROGRAMS


class NoInodes(test_full_disk.SmallDiskTest):
    def test_every_command_that_cannot_create_a_file_names_the_inodes(self) -> None:
        cluster = self.cluster({"s": ["a"]}, ["a"])
        disk = cluster.folder / "disk"
        self.mount(disk, "tmpfs", 64 << 20)
        subprocess.run(["mount", "-n", "-t", "tmpfs", "-o", "remount,nr_inodes=100", "none", disk], check=True)
        self.succeeds(cluster.cli("set", "city", "Pune"))
        self.succeeds(cluster.cli("backup", f"{disk}/backup"))
        self.succeeds(cluster.cli("set", "city", "Delhi"))
        with contextlib.suppress(OSError):
            for number in range(100):
                (disk / str(number)).touch()
        for command in (("backup", f"{disk}/backup"), ("backup", f"{disk}/new/backup"), ("export", "--from", f"{disk}/backup", "--scratch", str(disk)),
                        ("restore", f"{disk}/backup", "--everything", "--overwrite", "--yes", "--undo", f"{disk}/undo"),
                        ("restore", f"{disk}/backup", "--everything", "--dry-run", "--scratch", str(disk))):
            self.assert_names_inodes(cluster.cli(*command))
        for command in ("credentials", "new", f"{disk}/new/credentials", "--host", "127.0.0.1"), ("dev", "--", "true"):
            self.assert_names_inodes(subprocess.run([PROGRAMS / "distrikv", *command], env={**os.environ, "TMPDIR": str(disk)}, capture_output=True,
                                                    text=True, timeout=PATIENCE_S, check=False))

    def assert_names_inodes(self, done: subprocess.CompletedProcess[str]) -> None:
        with self.subTest(done.args):
            self.assertNotEqual(done.returncode, 0)
            self.assertIn("has run out of inodes", done.stderr)
            self.assertNotIn("Free some space", done.stderr)
