"""What scripts/bench large compares with: the disk itself, and RocksDB."""

import contextlib
import json
import mmap
import re
import time
from collections.abc import Iterator
from pathlib import Path

from large_node import PAGE_BYTES, VALUE_BYTES, drop_from_cache, files_in
from rounds import RATE, Figures
from servers import Failed, run

DEPTH = 32
READ_BYTES = 1 << 20
MAP_LOCKED = 0x2000  # the module mmap lacks it
MOST_LOCKED_SHARE = 0.75


def read_at_random(file: Path, seconds: float, *, buffered: bool = False) -> Figures:
    """fio's reads of single pages: direct, or through the page cache. It opens the file read-only."""
    form = (["--ioengine=psync", f"--numjobs={DEPTH}", "--thread", "--group_reporting", "--norandommap"] if buffered
            else ["--ioengine=libaio", f"--iodepth={DEPTH}", "--direct=1"])
    [job] = json.loads(run(["fio", "--readonly", "--name=pages", "--filename=" + str(file).replace(":", "\\:"), "--rw=randread",
                            f"--bs={PAGE_BYTES}", *form, "--randrepeat=0",
                            "--time_based", f"--runtime={round(seconds * 1000)}ms", "--output-format=json"]))["jobs"]
    return {RATE: job["read"]["iops"]}


def read_in_sequence(file: Path) -> None:
    """Leaves the file in the page cache, if it fits."""
    buffer = bytearray(READ_BYTES)
    with open(file, "rb", buffering=0) as opened:
        while opened.readinto(buffer):
            pass


@contextlib.contextmanager
def kept_in_memory(file: Path) -> Iterator[None]:
    """Locks the file in the page cache, if it fits and this process may. Some machines evict idle pages even with memory to spare."""
    read_in_sequence(file)
    available_kib = int(Path("/proc/meminfo").read_text().partition("MemAvailable:")[2].split()[0])
    with open(file, "rb") as opened, contextlib.ExitStack() as mapped:
        if file.stat().st_size < 1024 * available_kib * MOST_LOCKED_SHARE:
            with contextlib.suppress(OSError):
                mapped.enter_context(mmap.mmap(opened.fileno(), 0, mmap.MAP_SHARED | MAP_LOCKED, mmap.PROT_READ))
        yield


def time_cold_sequence(file: Path, keys: int) -> Figures:
    drop_from_cache([file])
    begin = time.monotonic()
    read_in_sequence(file)
    seconds = time.monotonic() - begin
    return {RATE: keys / seconds, "seconds": seconds}


class RocksDb:
    """db_bench with the same key and value sizes and no compression. It runs in one process, without a network.

    The keys are written in order, which leaves files that do not overlap, as a full compaction would."""

    def __init__(self, folder: Path, keys: int):
        self.folder, self.keys = folder, keys

    def run(self, benchmark: str, *options: str) -> Figures:
        printed = run(["db_bench", f"--benchmarks={benchmark}", f"--db={self.folder}", f"--num={self.keys}", "--key_size=16",
                       f"--value_size={VALUE_BYTES}", "--compression_type=none", "--compression_ratio=1", *options])
        if not (found := re.search(rf"^{benchmark} +:.* (\d+) ops/sec", printed, re.MULTILINE)):
            raise Failed(f"db_bench printed no result for {benchmark}: {printed[-300:]}")
        return {RATE: int(found[1])}

    def run_cold(self, benchmark: str, *options: str) -> Figures:
        if not self.folder.exists():
            self.run("fillseq", "--disable_wal")
        drop_from_cache(files_in(self.folder))
        return self.run(benchmark, "--use_existing_db", "--readonly", *options)

    def get(self, reads: int) -> Figures:
        return self.run_cold("readrandom", f"--threads={DEPTH}", f"--reads={reads // DEPTH + 1}")

    def get_batches(self, reads: int, batch: int) -> Figures:
        return self.run_cold("multireadrandom", f"--threads={DEPTH}", f"--reads={reads // DEPTH + 1}", f"--batch_size={batch}",
                             "--multiread_batched")

    def scan(self) -> Figures:
        """One thread, because each thread of db_bench would read all keys."""
        found = self.run_cold("readseq", f"--readahead_size={8 * READ_BYTES}")
        return found | {"seconds": self.keys / found[RATE]}
