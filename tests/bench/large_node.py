"""The node of scripts/bench large. It can restart with its files dropped from the page cache."""

import json
import os
import re
from collections.abc import Iterable
from pathlib import Path

from engine_servers import Ours
from rounds import RATE, Figures
from servers import Failed, poll, run

VALUE_BYTES = 1000
PAGE_BYTES = 4096
FLUSH_BYTES = 1 << 20
FLUSH_SECONDS = 600


def files_in(folder: Path) -> list[Path]:
    return [Path(parent, name) for parent, _, names in os.walk(folder) for name in names]


def drop_from_cache(files: Iterable[Path]) -> None:
    """The kernel keeps pages that are dirty or mapped, so no process may have the files open."""
    for path in files:
        with open(path, "rb") as file:
            os.fdatasync(file)
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


class LargeNode(Ours):
    def __init__(self, folder: Path, programs: Path, keys: int, value_bytes: int = VALUE_BYTES):
        super().__init__(folder, programs)
        self.keys, self.value_bytes = keys, value_bytes
        self.server_programs: Path | None = None  # if distrikvd is of another build than the load program
        self.options: tuple[str, ...] = ()

    def command(self) -> list[str]:
        program, *arguments = super().command()
        return [str(self.server_programs / "distrikvd") if self.server_programs else program, *arguments, *self.options]

    def restart(self, *options: str, cold: bool = False) -> None:
        self.stop()
        if cold:
            drop_from_cache(files_in(self.folder / "data"))
        self.options = options
        self.start()

    def bench(self, command: str, *options: object) -> list[str]:
        return super().bench(command, "--value-bytes", self.value_bytes, *options)

    def tool(self, *arguments: str) -> list[str]:
        return [str(self.programs / "distrikv"), *arguments, "--node", self.endpoint, "--timeout", "120"]

    def fill_store(self) -> Figures:
        """Writes all keys in random order. Then empties the memtable, which would serve reads without the disk."""
        found = json.loads(run(self.bench("fill", "--keys", self.keys, "--shuffled")))
        self.flush_memtable()
        return {RATE: found["ops"] / found["seconds"], "store_bytes": self.store_file().stat().st_size}

    def flush_memtable(self) -> None:
        self.restart("--memtable", str(FLUSH_BYTES))
        if not poll(lambda: self.memtable_bytes() <= FLUSH_BYTES, FLUSH_SECONDS, interval_s=0.1):
            raise Failed(f"the node wrote no checkpoint in {FLUSH_SECONDS} s")

    def require_keys(self, expected: int) -> None:
        if (counted := int(run(self.tool("count")))) != expected:
            raise Failed(f"the node has {counted:,} keys instead of {expected:,}")

    def store_file(self) -> Path:
        return max(self.folder.glob("data/**/*.mdb"), key=lambda file: file.stat().st_size)

    def memtable_bytes(self) -> float:
        return float(re.findall(r"^distrikv_memtable_bytes\S* (\S+)", self.ask("/metrics").decode(), re.MULTILINE)[0])

    def process_figure(self, file: str, name: str) -> int:
        assert self.process is not None
        return int(Path(f"/proc/{self.process.pid}/{file}").read_text().partition(f"\n{name}:")[2].split()[0])

    def pages_read(self) -> int:
        """From the disk, since the node started."""
        return self.process_figure("io", "read_bytes") // PAGE_BYTES

    def memory_bytes(self) -> int:
        """Outside the page cache."""
        return self.process_figure("status", "RssAnon") * 1024

    def disk_bytes(self) -> int:
        total = 0
        for file in files_in(self.folder / "data"):
            try:
                total += file.stat().st_blocks * 512
            except FileNotFoundError:
                pass  # the node has just deleted it
        return total
