"""The faults of sickness.py take effect, and end."""

import concurrent.futures
import errno
import mmap
import os
import pathlib
import tempfile
import unittest

import sickness
from named_machines import isolate
from nodes import PATIENCE_S

CONTENT = b"x" * 65536


class SickDisk(unittest.TestCase):
    def setUp(self):
        if reason := sickness.absence():
            self.skipTest(reason)
        isolate()
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "disk"
        self.folder.mkdir()
        self.disk = sickness.Disk(self.folder, 32 << 20)
        self.addCleanup(self.disk.close)
        self.file = self.folder / "file"
        self.append()

    def append(self):
        with open(self.file, "ab") as file:
            file.write(CONTENT)
            file.flush()
            os.fdatasync(file.fileno())

    def test_a_sync_waits_for_a_slow_or_hung_disk(self):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            for fault in self.disk.slow(2), self.disk.hung():
                with fault:
                    appended = pool.submit(self.append)
                    self.assertRaises(TimeoutError, appended.result, 0.3)
                appended.result(PATIENCE_S)

    def test_read_errors_reach_a_mapped_file_and_damage_nothing(self):
        with open(self.file, "rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as mapped:
            self.assertEqual(mapped[:], CONTENT)
            with self.disk.unreadable(os.getpid()), self.assertRaises(OSError) as raised:
                self.file.read_bytes()
            self.assertEqual(raised.exception.errno, errno.EIO)
            self.assertEqual(mapped[:], CONTENT)

    def test_a_full_disk_refuses_to_grow_a_file(self):
        with sickness.full_disk(self.folder), self.assertRaises(OSError) as raised:
            self.append()
        self.assertEqual(raised.exception.errno, errno.ENOSPC)
        self.append()

    def test_a_missing_volume_returns_unchanged(self):
        with sickness.missing_volume(self.folder):
            self.assertEqual(list(self.folder.iterdir()), [])
            self.file.write_bytes(b"other")
        self.assertEqual(self.file.read_bytes(), CONTENT)
