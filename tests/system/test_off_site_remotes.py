"""The off-site copy on SFTP and WebDAV, which rclone serves on loopback. test_off_site_remotes_full.py interrupts it at every step."""

import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import threading
import time
import unittest
from collections.abc import Callable

import test_off_site as base
from nodes import PATIENCE_S, PROGRAMS, ROOT, eventually, launch
from slow_link import Direction, SlowLink

PASSWORD = "the-password"
VALUE_BYTES = 300_000
STEP_BYTES = 200_000  # so that each large file has a step in its middle


class Tripwire(Direction):
    """Cuts the link to the server at a step. A step is a change of the server's files, or some bytes of a transfer."""

    def __init__(self, files: Callable[[], object], step: int, counts_changes: bool) -> None:
        super().__init__()
        self.files, self.steps_left, self.counts_changes = files, step, counts_changes
        self.seen = files()
        self.tripped = threading.Event()

    def carry(self, size: int, mbit_per_s: float | None) -> None:
        with self._lock:
            self.bytes += size
            files = self.files() if self.counts_changes else self.seen
            if files != self.seen or self.bytes > STEP_BYTES:
                self.seen, self.bytes = files, 0
                self.steps_left -= 1
            if self.steps_left <= 0:
                self.tripped.set()
                raise ConnectionResetError


class ServerTest(base.OffSiteTest):
    """The remote `bucket` is a server behind `link`."""

    protocol = "sftp"
    link: SlowLink

    def configure(self) -> None:
        host = f"{self.nodes.network}101"
        if not (self.home / "bucket").exists():
            self.serve(host)
        place = f"host={host} port=2000" if self.protocol == "sftp" else f"url=http://{host}:2000"
        crypt = base.manual_block("config create").splitlines()[1]
        self.succeeds(self.shell(f"rclone config create bucket {self.protocol} {place} user=backup pass={PASSWORD} --obscure\n{crypt}"))

    def serve(self, host: str) -> None:
        (self.home / "bucket").mkdir()
        server = launch([self.rclone, "serve", self.protocol, "bucket", f"--addr={host}:2001", "--user=backup", f"--pass={PASSWORD}"],
                        self.home / "server.log", cwd=self.home, env={"HOME": str(self.home / "server"), "PATH": os.environ["PATH"]})
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        eventually(lambda: socket.create_connection((host, 2001)).close() is None, "the server listens")
        self.link.forward((host, 2000), (host, 2001))

    def server_files(self) -> object:
        """The names, and whether each file is empty."""
        found = subprocess.run(["find", self.home / "bucket", "-type", "f", "-print", "-empty", "-print"], capture_output=True, check=False)
        return sorted(found.stdout.splitlines())

    def interrupt(self, step: int, how: signal.Signals, counts_changes: bool = True) -> bool:
        """Returns false if the copy has fewer steps."""
        self.link.to_nodes = wire = Tripwire(self.server_files, step, counts_changes)
        copy = launch(["bash", "-ec", base.unit_command("distrikv-copy-backup.service")], self.home / "copy.log", env=self.environment,
                      start_new_session=True)
        try:
            eventually(lambda: wire.tripped.is_set() or copy.poll() is not None, "the copy reaches the step", 2 * PATIENCE_S)
        finally:
            if copy.poll() is None:
                os.killpg(copy.pid, how)
            copy.wait(PATIENCE_S)
            self.link.to_nodes = Direction()
        self.assertEqual(copy.returncode == 0, not wire.tripped.is_set(), (self.home / "copy.log").read_text())
        return wire.tripped.is_set()


class RemoteTest(ServerTest):
    """The folder has moved since the last copy, so all its files have newer times. It has new files too, and others have expired."""

    def setUp(self) -> None:
        self.link = self.enterContext(SlowLink())
        self.start({"s": ["a"]}, ["a"])
        self.points: list[dict[str, bytes]] = []
        for _ in range(2):
            self.back_up("--keep", "1ms")
        self.succeeds(self.copy())
        self.folder.rename(self.home / "before")
        self.succeeds(self.shell("cp -r before backup"))
        self.back_up("--keep", "1ms")  # it stores a new base
        self.back_up()
        later = time.time() + 3600  # servers list whole seconds, and reset() uploads again
        for path in self.folder.rglob("*"):
            os.utime(path, (later, later))

    def back_up(self, *options: str) -> None:
        self.points.append({"large": os.urandom(VALUE_BYTES), "runs": b"%d" % len(self.points)})
        self.client.put_many(self.points[-1])
        self.succeeds(self.nodes.cli("backup", str(self.folder), *options))

    def reset(self) -> None:
        shutil.rmtree(self.home / ".cache", ignore_errors=True)
        self.succeeds(self.shell("rclone purge offsite:shop; rclone copy --exclude writer.lock before offsite:shop"))

    def assert_restores_and_continues(self) -> None:
        self.succeeds(self.shell("rm -rf whole; rclone copy offsite:shop whole"))  # as the manual of 0.7.0 has it
        self.assertIn(self.restore_from_the_bucket(is_whole=True), self.points[1:], "the copy has no point as new as before")
        self.succeeds(self.copy())
        self.assertEqual(self.copied_files(), {"FORMAT", *self.local_files()})

    def replace_in_the_copy(self, name: str, data: bytes) -> None:
        (self.home / "damaged").write_bytes(data)
        self.succeeds(self.shell(f"rclone copyto --s3-no-check-bucket --ignore-times damaged offsite:shop/{name}"))

    def fails(self, message: str, **environment: str) -> None:
        done = self.shell(base.unit_command("distrikv-copy-backup.service"), **environment)
        self.assertEqual((done.returncode, done.stdout, message in done.stderr), (1, "", True), done.stderr)


class Sftp(RemoteTest):
    def test_a_copy_that_is_stopped_during_a_transfer_restores(self) -> None:
        self.assertTrue(self.interrupt(1, signal.SIGTERM, counts_changes=False))
        self.assert_restores_and_continues()
        self.link.reset_counts()
        self.assertIn("Copied 0 files", self.succeeds(self.copy()))
        self.assertLess(self.link.from_nodes.bytes, VALUE_BYTES, "a file with a newer time is downloaded only once")

    def test_a_sound_file_with_a_newer_time_is_not_written_again(self) -> None:
        def stamps() -> set[tuple[pathlib.Path, int]]:
            return {(path, path.stat().st_ctime_ns) for path in (self.home / "bucket").rglob("*") if path.is_file()}

        self.folder.rename(self.home / "later")
        self.succeeds(self.shell("cp -r before backup; find backup -exec touch -d '1 hour' {} +"))
        before = stamps()
        self.succeeds(self.copy())
        self.assertEqual(stamps(), before)

    @unittest.skipUnless(os.geteuid() == 0, "needs root, to mount folders and change the user")
    def test_rclone_can_save_its_configuration_in_the_packaged_service(self) -> None:
        """The home folder stands in for the root, and mounts for the sandbox of systemd."""
        unit = dict(re.findall(r"(?m)^(\w+)=(.*)", (base.UNITS / "distrikv-copy-backup.service").read_text()))
        self.assertEqual((unit["ProtectSystem"], unit["TimeoutStartSec"]), ("strict", "2h"))
        variables = re.findall(r"(?m)^(RCLONE_CONFIG|XDG_CACHE_HOME)=(.*)", f"{(base.UNITS / 'backup.env').read_text()}\n{unit['Environment']}")
        install = base.manual_block("sudo install").replace("sudo ", "").replace("distrikv-backup", "nobody").replace(" /etc", " etc")
        cache = f"var/cache/{unit['CacheDirectory']}"
        shutil.rmtree(self.home / ".config")
        self.configure()
        self.succeeds(self.shell(f"""touch admin.json; {install}
            install -d -o nobody tmp {cache}; chown -R nobody backup; chmod 755 .
            rm bin/distrikv-copy-backup; cp {ROOT}/scripts/copy-backup bin/distrikv-copy-backup; cp {PROGRAMS}/distrikv bin"""))
        sandbox = f"""mount -n --bind -o ro "$HOME" "$HOME"; cd "$HOME"
            for path in tmp {cache} {unit['ReadWritePaths'].lstrip('-/')}; do mount -n --bind $path $path; mount -n -o remount,bind,rw $path; done
            exec setpriv --reuid nobody --regid nogroup --clear-groups bash -ec '{base.unit_command('distrikv-copy-backup.service')}'"""
        done = self.shell('unshare --mount bash -ec "$SANDBOX"', SANDBOX=sandbox, TMPDIR=f"{self.home}/tmp",
                          **{name: f"{self.home}{path}" for name, path in variables})
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        self.assertIn("shell_type", (self.home / "etc/distrikv/backup/rclone.conf").read_text())


class WebDav(RemoteTest):
    protocol = "webdav"

    def test_success_needs_every_file_in_the_listing_and_damaged_ones_are_replaced(self) -> None:
        before = self.copied_files()
        self.fails("could not copy to offsite:shop", RCLONE_DRY_RUN="true")
        self.assertEqual(self.copied_files(), before)
        kept_base = self.local_files("bases/*")[0]
        self.replace_in_the_copy(kept_base, b"cut off")
        self.fails(f"{kept_base} is missing or incomplete", RCLONE_IGNORE_EXISTING="true")
        self.assertLess(before, self.copied_files(), "nothing is deleted")
        self.succeeds(self.copy())
        self.assertEqual(self.restore_from_the_bucket(is_whole=True), self.points[-1])

    def test_variables_that_change_the_output_of_rclone_do_not_change_the_result(self) -> None:
        switches = ("HUMAN_READABLE", "PROGRESS", "USE_JSON_LOG", "ERROR_ON_NO_TRANSFER", "DIRS_ONLY", "NO_MODTIME", "STAT", "SIZE_ONLY")
        self.environment |= {f"RCLONE_{name}": "true" for name in switches}
        self.environment |= {"RCLONE_LOG_FILE": "/dev/stdout", "RCLONE_VERBOSE": "2", "RCLONE_MAX_AGE": "1ms", "RCLONE_MAX_DEPTH": "1",
                             "RCLONE_EXCLUDE": "*.base", "TZ": "Asia/Tokyo"}
        for _ in range(2):  # the second run compares the new files, whose times WebDAV does not keep
            self.succeeds(self.copy())
        self.assertIn("Copied 0 files", self.succeeds(self.copy()))
        self.environment = {name: value for name, value in self.environment.items() if not name.startswith("RCLONE_")}
        self.assertEqual(self.copied_files(), {"FORMAT", *self.local_files()})


class LargeBases(ServerTest):
    def test_they_travel_side_by_side_and_interrupted_runs_still_advance(self) -> None:
        self.link = self.enterContext(SlowLink())
        self.start({f"s{number}": ["a"] for number in range(4)}, ["a"])
        for group in range(12):  # 3 MiB for each base
            self.client.put_many({f"{group}/{number}": os.urandom(8 << 10) for number in range(128)})
        self.succeeds(self.nodes.cli("backup", str(self.folder)))
        self.environment["RCLONE_BWLIMIT_FILE"] = "1M"  # so that no base ends while the others still connect
        steps = (6 << 20) // STEP_BYTES  # enough for one base, which may take half as much again on the link
        self.assertTrue(self.interrupt(steps, signal.SIGKILL, counts_changes=False))
        staged = self.succeeds(self.shell("rclone lsf offsite:shop.distrikv-upload/bases")).split()
        self.assertEqual(len(staged), 4)
        self.assertTrue(self.interrupt(steps, signal.SIGKILL, counts_changes=False))
        self.assertEqual(sum(name.startswith("bases/") for name in self.copied_files()), 1)
        del self.environment["RCLONE_BWLIMIT_FILE"]
        self.succeeds(self.copy())
        self.succeeds(self.shell("rclone copy offsite:shop shop; distrikv backup verify shop"))


class Encryption(ServerTest):
    protocol = "webdav"

    def setUp(self) -> None:
        self.link = self.enterContext(SlowLink())
        self.start({"s": ["a"]}, ["a"])
        self.succeeds(self.nodes.cli("backup", str(self.folder)))
        self.secret = self.succeeds(self.shell(f"rclone obscure {PASSWORD}")).strip()
        self.empty = self.succeeds(self.shell("rclone obscure ''")).strip()
        self.url = f"http://{self.nodes.network}101:2000"
        self.server = f":webdav,url='{self.url}',user=backup,pass={self.secret}:"
        remotes = {"to-plain": f"alias\nremote = {self.server}", "to-crypt": "alias\nremote = offsite:", "disk": "local",
                   "chunks": "chunker\nremote = to-crypt:chunks", "names": f"crypt\nremote = bucket:\npassword = {self.secret}\nno_data_encryption = true",
                   "both": 'combine\nupstreams = "safe=offsite:a b" open=bucket:', "mirror": "union\nupstreams = offsite: bucket:",
                   "no passphrase": f"crypt\nremote = bucket:\npassword = {self.empty}\npassword2 = {self.secret}"}
        with (self.home / ".config/rclone/rclone.conf").open("a") as file:
            file.writelines(f"[{name}]\ntype = {settings}\n" for name, settings in remotes.items())

    def copy_to(self, remote: str, **environment: str) -> subprocess.CompletedProcess[str]:
        done = self.shell(f"IFS=; {base.unit_command('distrikv-copy-backup.service')}", BACKUP_REMOTE=remote, **environment)  # systemd keeps ${} one word
        self.assertNotIn(self.secret, done.stdout + done.stderr)
        return done

    def test_a_new_copy_that_the_server_could_read_is_refused(self) -> None:
        defined = {f"RCLONE_CONFIG_DEFINED_{key}": value for key, value in (("TYPE", "webdav"), ("URL", self.url), ("USER", "backup"), ("PASS", self.secret))}
        for remote, environment in (("bucket:shop", {}), (f"{self.server}shop", {}), ("defined:shop", defined), ("to-plain:shop", {}), ("names:shop", {}),
                                    ("offsite,no_data_encryption:shop", {}), ("chunks:shop", {"RCLONE_CRYPT_NO_DATA_ENCRYPTION": "true"}),
                                    ("to-crypt:shop", {"RCLONE_CONFIG_OFFSITE_NO_DATA_ENCRYPTION": "1"}), ("chunks,remote='bucket:':shop", {}),
                                    ("mirror:shop", {}), ("both:open/shop", {}), ("no passphrase:shop", {}),
                                    ("offsite:shop", {"RCLONE_CRYPT_PASSWORD": self.empty})):
            with self.subTest(remote=remote):
                done = self.copy_to(remote, **environment)
                self.assertEqual((done.returncode, "(webdav)" in done.stderr, "--allow-unencrypted" in done.stderr), (1, True, True), done.stderr)
                self.assertEqual(list((self.home / "bucket").iterdir()), [])

    def test_a_new_copy_is_made_if_it_is_encrypted_or_local(self) -> None:
        self.environment |= {"RCLONE_CONFIG_MY-OWN_TYPE": "alias", "RCLONE_CONFIG_MY-OWN_REMOTE": "offsite:own"}
        for remote in ("chunks:shop", "both:safe/shop", "names,no_data_encryption=false:shop", "my-own:shop", "no passphrase,remote='offsite:inner':shop",
                       f':crypt,remote="{self.server}own",password={self.secret}:'):
            with self.subTest(remote=remote):
                self.succeeds(self.copy_to(remote))
        self.assertEqual(self.shell("grep -r -l 'distri-kv backup' bucket").stdout, "")
        self.succeeds(done := self.copy_to("disk:shop"))
        self.assertIn("is a local folder", done.stderr)

    def test_an_unencrypted_copy_goes_on_once_it_has_begun(self) -> None:
        self.succeeds(self.copy_to("bucket:allowed", BACKUP_COPY_OPTIONS="--allow-unencrypted"))
        self.client.put("key", "value")
        self.succeeds(self.nodes.cli("backup", str(self.folder)))
        self.assertIn("Copied 1 files", self.succeeds(self.copy_to("bucket:allowed")))
        self.succeeds(self.shell("distrikv backup verify bucket/allowed"))


class Rights(base.OffSiteTest):
    def setUp(self) -> None:
        self.start({"s": ["a"]}, ["a"])
        self.succeeds(self.nodes.cli("backup", str(self.folder)))

    def test_a_remote_that_only_adds_files_gets_them_in_place(self) -> None:
        """Only the copy's own folder is writable."""
        [shop, staging] = self.succeeds(self.shell("rclone backend encode offsite: shop shop/unfinished/upload")).split()
        (self.home / "bucket/backups" / staging).mkdir(parents=True)
        self.addCleanup(self.shell, "chattr -R -ai bucket")
        if self.shell(f"chattr +i bucket/backups; chattr -R +a bucket/backups/{shop}").returncode != 0:
            self.skipTest("needs root, and a file system with append-only folders")
        self.succeeds(done := self.copy())
        self.assertIn("does not allow deleting files", done.stderr)
        self.succeeds(self.shell("rclone copy offsite:shop shop; distrikv backup verify shop"))

    def test_a_remote_that_refuses_to_rename_files_gets_them_in_place(self) -> None:
        """A wrapper stands in for a server such as WebDAV without MOVE."""
        wrapper = self.home / "bin/rclone"
        wrapper.unlink()
        wrapper.write_text(f'#!/bin/sh\ncase $1 in move*) exit 1 ;; esac\nexec {self.rclone} "$@"\n')
        wrapper.chmod(0o755)
        self.succeeds(done := self.copy())
        self.assertIn("does not allow renaming files", done.stderr)
        self.assertEqual(self.copied_files(), {"FORMAT", *self.local_files()})


class Secrets(base.OffSiteTest):
    def test_no_value_of_a_connection_string_is_printed(self) -> None:
        self.start({"s": ["a"]}, ["a"])
        self.succeeds(self.nodes.cli("backup", str(self.folder)))
        secret = self.succeeds(self.shell(f"rclone obscure {PASSWORD}")).strip()
        closed = f"host={self.nodes.network}101,port=2000,user=backup"
        for remote, code in ((f"offsite,password={secret}:shop", 0), (f":sftp,{closed},pass={secret}:shop", 1),
                             (f':sftp,{closed},pass={secret},key_file_pass="a:""b,{secret}":shop', 1),
                             (f":crypt,remote=':sftp,{closed},pass={secret}:backups',password='{secret}':shop", 1)):
            done = self.shell('distrikv-copy-backup backup "$REMOTE"', REMOTE=remote, RCLONE_LOW_LEVEL_RETRIES="1")
            self.assertEqual((done.returncode, secret in done.stdout + done.stderr), (code, False), done.stdout + done.stderr)
            self.assertRegex(done.stdout + done.stderr, re.escape("=***:shop"))
