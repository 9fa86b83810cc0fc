"""Faults of a machine that keeps running. Each is a context that ends the fault.

They act below the system calls, so they work for any program. Use them only in private mount and network namespaces.
A node's network namespace has its name, and its link is eth0 there and to-NAME here.
"""

import contextlib
import ctypes
import fcntl
import importlib.util
import json
import os
import pathlib
import re
import shutil
import struct
import subprocess
import sys
from collections.abc import Iterable, Iterator, Mapping

from named_machines import system

SYS_PROCESS_MADVISE, MADV_PAGEOUT = 440, 21
FIBMAP, BLOCK_BYTES = 1, 4096
Fault = contextlib.AbstractContextManager[None]
SECCOMP_KILL_THREAD, SECCOMP_TRAP, SECCOMP_ERROR, SECCOMP_KILL_PROCESS = 0, 0x30000, 0x50000, 0x80000000
SECCOMP_LAUNCHER = """
import ctypes, os, struct, sys
LOAD, JUMP_IF_EQUAL, RETURN, ALLOW = 0x20, 0x15, 0x06, 0x7FFF0000
NO_NEW_PRIVS, SECCOMP, FILTER = 38, 22, 2
call, action = map(int, sys.argv[1:3])
rules = [(LOAD, 0, 0, 0), (JUMP_IF_EQUAL, 0, 1, call), (RETURN, 0, 0, action), (RETURN, 0, 0, ALLOW)]
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *rule) for rule in rules))
prctl = ctypes.CDLL(None).prctl
assert prctl(NO_NEW_PRIVS, 1, 0, 0, 0) == 0
assert prctl(SECCOMP, FILTER, struct.pack("HP", len(rules), ctypes.addressof(code)), 0, 0) == 0
os.execv(sys.argv[3], sys.argv[3:])
"""


def absence() -> str | None:
    """Why this system cannot make all these faults, or None if it can."""
    if not all(os.access(device, os.R_OK | os.W_OK) for device in ("/dev/fuse", "/dev/loop-control")):
        return "sick machines need root, FUSE and loop devices"
    if not (importlib.util.find_spec("fusepy") and all(map(shutil.which, ("mkfs.ext4", "nft", "tc")))):
        return "sick machines need the packages of scripts/install-dependencies --tests"
    return None


def without_system_call(number: int, error: int) -> list[str]:
    """The words before a program for which that system call fails with `error`."""
    return [sys.executable, "-c", SECCOMP_LAUNCHER, str(number), str(SECCOMP_ERROR + error)]


def killed_by_system_call(number: int, action: int = SECCOMP_KILL_PROCESS) -> list[str]:
    """The words before a program that is killed if it makes that system call."""
    return [sys.executable, "-c", SECCOMP_LAUNCHER, str(number), str(action)]


def device_blocks(path: pathlib.Path, offsets: Iterable[int]) -> list[int]:
    """Where these bytes of the file are on its device. Also drops the file from the page cache."""
    with open(path, "rb") as file:
        os.fsync(file)
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return [struct.unpack("i", fcntl.ioctl(file, FIBMAP, struct.pack("i", offset // BLOCK_BYTES)))[0] for offset in offsets]


class Disk:
    """An ext4 file system at `folder`, on a loop device whose file comes from disk_server.py. A healthy sync takes `sync_s`."""

    _mounted: set[pathlib.Path] = set()

    def __init__(self, folder: pathlib.Path, size_bytes: int, sync_s: float = 0) -> None:
        self.folder = folder
        self._healthy = {"sync_s": sync_s, "extra_sync_s": [0], "hangs": False, "fails_reads": False, "unwritable_blocks": []}
        self._bad_blocks: list[int] = []
        image = folder.with_name(f"{folder.name}.image")
        with open(image, "xb") as file:
            file.truncate(size_bytes)
        system("mkfs.ext4 -q -b 4096 -i 32768 -m 0 -E lazy_journal_init=1", image)
        # As the last process in this mount namespace, the server would wait for itself to unmount the disk. So it gets its own.
        self._server = subprocess.Popen(
            ["unshare", "--mount", sys.executable, "-B", pathlib.Path(__file__).with_name("disk_server.py"), image],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0, start_new_session=True)
        self._await_server()
        for other in Disk._mounted:  # its copy of their mounts would keep their caches alive
            system(f"nsenter --target={self._server.pid} --mount umount -n -l", other)
        device = subprocess.check_output(["nsenter", f"--target={self._server.pid}", "--mount", "losetup", "--find", "--show",
                                          image], text=True).strip()
        try:
            system("mount -n -t ext4 -o noinit_itable", device, folder)
        finally:
            system("losetup --detach", device)  # takes effect once the file system is unmounted
        Disk._mounted.add(folder)
        self._set(self._healthy)

    def close(self) -> None:
        self._set(self._healthy)
        Disk._mounted.discard(self.folder)
        system("umount -n -l", self.folder)
        self._server.communicate()

    def _await_server(self) -> None:
        if not self._server.stdout.readline():
            raise OSError(f"the server of the disk {self.folder} exited with {self._server.wait()}")

    def _set(self, fields: Mapping[str, object]) -> None:
        self._server.stdin.write(json.dumps(fields).encode() + b"\n")
        self._await_server()

    @contextlib.contextmanager
    def _changed(self, field: str, value: object) -> Iterator[None]:
        self._set({field: value})
        try:
            yield
        finally:
            self._set({field: self._healthy[field]})

    def slow(self, sync_s: float) -> Fault:
        """Each flush of the device takes this long, and other requests wait behind it."""
        return self._changed("sync_s", sync_s)

    def uneven(self) -> Fault:
        """Two of three flushes take 200 ms longer."""
        return self._changed("extra_sync_s", [0.2, 0.2, 0])

    def hung(self) -> Fault:
        """No request ends. A process that waits for one exits only afterwards, even if it is killed."""
        return self._changed("hangs", True)

    @contextlib.contextmanager
    def unreadable(self, pid: int | None = None) -> Iterator[None]:
        """Reads fail with EIO. The files are dropped from the page cache, with the pages that process `pid` has mapped."""
        paths = self.files()
        with self._changed("fails_reads", True):
            self.drop_from_cache(paths, pid)
            yield

    def files(self) -> list[str]:
        return [os.path.join(folder, name) for folder, _, names in os.walk(self.folder) for name in names]

    def drop_from_cache(self, paths: Iterable[str], pid: int | None) -> None:
        if pid:
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                self._page_out(pid)
        for path in paths:
            with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def unwritable(self, *paths: pathlib.Path) -> Fault:
        """Writes to the present blocks of these files fail. The journal works, so the volume does not become read-only."""
        blocks = [block for path in paths for block in device_blocks(path, range(0, path.stat().st_size, BLOCK_BYTES))]
        return self._changed("unwritable_blocks", blocks)

    def break_sector(self, path: pathlib.Path, pattern: bytes = b"^") -> None:
        """The blocks of the file where `pattern` matches fail every read until they are written. Stop the node first."""
        offsets = [match.start() for match in re.finditer(pattern, path.read_bytes())]
        assert offsets, f"{path} lacks {pattern!r}"
        self._bad_blocks += device_blocks(path, offsets)
        self._set({"bad_blocks": self._bad_blocks})

    def break_folder(self, path: pathlib.Path) -> None:
        """The first block of the folder fails every read until it is written. Stop the node first."""
        device = subprocess.check_output(["findmnt", "-no", "SOURCE", self.folder], text=True).strip()
        with open(device, "rb"):  # keeps the loop device while the file system forgets its caches
            system("umount -n", self.folder)
            query = f'bmap "{path.relative_to(self.folder)}" 0'
            block = subprocess.run(["debugfs", "-R", query, device], capture_output=True, check=True).stdout
            self._bad_blocks.append(int(block))
            system("blockdev --flushbufs", device)
            self._set({"bad_blocks": self._bad_blocks})
            system("mount -n -t ext4 -o noinit_itable", device, self.folder)

    def _page_out(self, pid: int) -> None:
        maps = pathlib.Path(f"/proc/{pid}/maps").read_text(encoding="utf-8").splitlines()
        process = os.pidfd_open(pid)
        for line in maps:
            if f" {self.folder}/" in line:
                start, end = (int(address, 16) for address in line.split()[0].split("-"))
                ctypes.CDLL(None).syscall(SYS_PROCESS_MADVISE, process, (ctypes.c_size_t * 2)(start, end - start), 1, MADV_PAGEOUT, 0)
        os.close(process)


@contextlib.contextmanager
def full_disk(folder: pathlib.Path, leave_bytes: int = 0) -> Iterator[None]:
    """Another program takes the free space of the file system that is mounted at `folder`."""
    assert folder.is_mount(), f"{folder} shares its file system"
    ballast = folder / "ballast"
    try:
        with open(ballast, "ab") as file:
            while (excess := shutil.disk_usage(folder).free - leave_bytes) > 0:
                try:
                    os.posix_fallocate(file.fileno(), ballast.stat().st_size, (excess + 1) // 2)
                except OSError:  # the node took the rest
                    break
        yield
    finally:
        ballast.unlink(missing_ok=True)


@contextlib.contextmanager
def missing_volume(folder: pathlib.Path) -> Iterator[None]:
    """The volume is not mounted: `folder` is empty, and what is written there is gone afterwards. Stop the node at both ends."""
    system(f"mount -n -t tmpfs -o size={shutil.disk_usage(folder).total} none", folder)
    try:
        yield
    finally:
        system("umount -n -l", folder)


@contextlib.contextmanager
def thin_link(node: str, inbound: bool = False, mbit_per_s: int = 4) -> Iterator[None]:
    """Limits what the node sends, or else what it receives."""
    tc, device = ("tc", f"to-{node}") if inbound else (f"tc -n {node}", "eth0")
    system(f"{tc} qdisc add dev {device} root tbf rate {mbit_per_s}mbit burst 16kb latency 200ms")
    try:
        yield
    finally:
        system(f"{tc} qdisc delete dev {device} root")


@contextlib.contextmanager
def _dropping(table: str, node: str, packets: str) -> Iterator[None]:
    """The switch silently drops those of the node's packets that match the nftables expression."""
    system("nft", f'table netdev {table}-{node} {{ chain sent {{ type filter hook ingress device "to-{node}" priority 0; '
                  f"{packets} drop; }}; }}")
    try:
        yield
    finally:
        system(f"nft delete table netdev {table}-{node}")


def lost_large_packets(node: str, most_bytes: int = 1400) -> Fault:
    """As with a wrong MTU."""
    return _dropping("mtu", node, f"ip length > {most_bytes}")


def lost_packets(node: str) -> Fault:
    """A tenth of what the node sends."""
    return _dropping("loss", node, "ip protocol tcp numgen random mod 10 == 0")
