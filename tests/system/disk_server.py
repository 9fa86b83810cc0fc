"""Serves a disk image as a FUSE file that can be slow, hang and fail: disk_server.py IMAGE

The file is mounted over IMAGE. Each line of standard input sets fields of Image, as JSON, and is confirmed by an empty line.
The first empty line means that the file is mounted. The server ends with its input. sickness.Disk starts it.
"""

import errno
import json
import os
import stat
import sys
import threading
import time

import fusepy

# A process that waits for a disk cannot be killed. So a hang ends even if the test that caused it never does.
LONGEST_HANG_S = 300
BLOCK_BYTES = 4096


def blocks_in(offset: int, size: int) -> range:
    return range(offset // BLOCK_BYTES, (offset + size - 1) // BLOCK_BYTES + 1)


class Image(fusepy.Operations):
    use_ns = True

    def __init__(self, path: str) -> None:
        self.sync_s, self.hangs, self.fails_reads = 0.0, False, False
        self.extra_sync_s: list[float] = [0]  # added to the syncs in turn
        self._syncs = 0
        self.bad_blocks: list[int] = []  # unreadable until they are written, as on a real disk
        self.unwritable_blocks: list[int] = []
        self._file = os.open(path, os.O_RDWR)
        os.unlink(path)  # so that its space is freed however the server ends
        os.mknod(path)
        self._changed = threading.Condition()

    def init(self, _: str) -> None:
        threading.Thread(target=self._obey, daemon=True).start()

    def _obey(self) -> None:
        print(flush=True)
        for line in sys.stdin:
            with self._changed:
                vars(self).update(json.loads(line))
                self._changed.notify_all()
            print(flush=True)
        os._exit(0)

    def _wait_while_hung(self) -> None:
        with self._changed:
            self._changed.wait_for(lambda: not self.hangs, LONGEST_HANG_S)
            self.hangs = False

    def getattr(self, *_: object) -> dict[str, int]:
        return {"st_mode": stat.S_IFREG | 0o600, "st_nlink": 1, "st_size": os.fstat(self._file).st_size}

    def read(self, _: str, size: int, offset: int, _handle: int) -> bytes:
        self._wait_while_hung()
        if self.fails_reads or any(block in blocks_in(offset, size) for block in self.bad_blocks):
            raise fusepy.FuseOSError(errno.EIO)
        return os.pread(self._file, size, offset)

    def write(self, _: str, data: bytes, offset: int, _handle: int) -> int:
        self._wait_while_hung()
        written = blocks_in(offset, len(data))
        if any(block in written for block in self.unwritable_blocks):
            raise fusepy.FuseOSError(errno.EIO)
        with self._changed:
            self.bad_blocks = [block for block in self.bad_blocks if block not in written]
        return os.pwrite(self._file, data, offset)

    def fsync(self, *_: object) -> int:
        """The image need not survive the machine, so a sync only takes time."""
        self._wait_while_hung()
        self._syncs += 1
        extra_s = self.extra_sync_s
        time.sleep(self.sync_s + extra_s[self._syncs % len(extra_s)])
        return 0


if __name__ == "__main__":
    fusepy.FUSE(Image(sys.argv[1]), sys.argv[1], foreground=True, nothreads=True, direct_io=True, big_writes=True, nonempty=True)
