"""Debian's rclone on S3, SFTP and WebDAV: the off-site copy is interrupted at each of its steps, and restores each time."""

import json
import signal
import time
import urllib.parse

import test_off_site as base
import test_off_site_full as full
import test_off_site_remotes as quick
from nodes import request

MIN_STEPS, MAX_STEPS = 5, 60
DOWNLOADED_FILES = 2000


class EveryStep:
    def test_the_copy_restores_after_an_interruption_at_any_step(self) -> None:
        for step in range(1, MAX_STEPS):
            self.reset()
            if not self.interrupt(step, (signal.SIGTERM, signal.SIGKILL)[step % 2]):
                break
            with self.subTest(step=step):
                self.assert_restores_and_continues()
        print(f"{type(self).__name__}: interrupted at {step - 1} steps")
        self.assertIn(step - 1, range(MIN_STEPS, MAX_STEPS - 2))
        self.assertEqual(self.restore_from_the_bucket(is_whole=True), self.points[-1])

    def test_damage_of_the_same_size_is_replaced_or_reported(self) -> None:
        kept_base, point = self.local_files("bases/*")[0], self.local_files("points/*/*")[0]
        self.replace_in_the_copy(point, base.flipped((self.folder / point).read_bytes()))
        stored = self.succeeds(self.shell(f"rclone backend encode offsite: shop/{kept_base}")).strip()
        self.succeeds(self.shell(f"rclone copyto bucket:backups/{stored} encrypted"))
        (self.home / "encrypted").write_bytes(base.flipped((self.home / "encrypted").read_bytes(), 100))
        self.succeeds(self.shell(f"rclone copyto --s3-no-check-bucket --ignore-times encrypted bucket:backups/{stored}"))
        self.fails(f"{kept_base} is missing or incomplete", RCLONE_IGNORE_EXISTING="true")
        self.succeeds(self.copy())
        self.assertEqual(self.restore_from_the_bucket(is_whole=True), self.points[-1])

    def test_an_upload_or_deletion_that_rclone_skips_is_a_failure(self) -> None:
        self.fails("offsite:shop", RCLONE_DRY_RUN="true")
        self.succeeds(self.copy())
        self.succeeds(self.shell("rclone copy --ignore-existing before offsite:shop"))
        self.fails("has expired, but rclone did not delete it", RCLONE_DRY_RUN="true")


class Sftp(EveryStep, quick.RemoteTest):
    pass


class WebDav(EveryStep, quick.RemoteTest):
    protocol = "webdav"


class S3(EveryStep, full.S3, quick.RemoteTest):
    rclone = base.OffSiteTest.rclone

    def start_seaweedfs(self) -> None:
        super().start_seaweedfs()
        server, host = urllib.parse.urlsplit(self.environment["ENDPOINT"]), f"{self.nodes.network}101"
        self.link.forward((host, 2000), (server.hostname, server.port))
        self.environment["ENDPOINT"] = f"http://{host}:2000"

    def server_files(self, folder: str = "/buckets/backups") -> object:
        entries = json.loads(request(self.filer, "GET", f"{folder}/", headers={"Accept": "application/json"}).body).get("Entries") or []
        is_folder = 1 << 31
        return [name for entry in entries
                for name in (self.server_files(entry["FullPath"]) if entry["Mode"] & is_folder else [entry["FullPath"]])]

    def test_the_parallel_download_gets_every_file(self) -> None:
        """It prints the rate of the download in backup.md."""
        self.succeeds(self.shell(f"""mkdir many; head -c {DOWNLOADED_FILES}000 /dev/urandom | split --bytes 1000 --numeric-suffixes --suffix-length 4 - many/
            rclone copy --transfers 16 many offsite:many"""))
        [command] = (line.removesuffix(" &&") for line in base.manual_block("verify shop").splitlines() if line.startswith("rclone"))
        self.link.round_trip_s = 0.05
        for number, line in enumerate((command, "rclone copy offsite:shop shop")):
            started = time.monotonic()
            self.succeeds(self.shell(line.replace("offsite:shop shop", f"offsite:many {number}")))
            print(f"{DOWNLOADED_FILES / (time.monotonic() - started):.0f} files a second: {line}")
            self.succeeds(self.shell(f"diff -r many {number}"))
