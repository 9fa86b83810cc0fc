"""The two stores of scripts/bench kvrocks, with the same methods and the same memory besides the page cache."""

import json
from collections.abc import Sequence
from pathlib import Path

from engine_servers import APIS, Kvrocks, Work
from large_node import LargeNode, drop_from_cache, files_in
from servers import DIRECT, Failed, poll, run

MEMORY_MIB = 512
WRITE_BUFFERS, WRITE_BUFFER_MIB = 4, 64  # Kvrocks's defaults
READ_BLOCK_BYTES, COMPRESSION_BLOCK_BYTES = 4096, 16384  # its default, the second, makes random reads slower
PUT_SECONDS = 120

Records = Sequence[tuple[str, str]]


class OurStore(LargeNode):
    BUDGET = ("--memory", f"{MEMORY_MIB}MiB")

    def __init__(self, folder: Path, programs: Path, keys: int, value_bytes: int):
        super().__init__(folder, programs, keys, value_bytes)
        self.options = self.BUDGET

    def reopen(self, cold: bool) -> None:
        self.restart(*self.BUDGET, cold=cold)

    def put_all(self, records: Records) -> None:
        body = json.dumps({"operations": [{"op": "put", "key": key, "value": value} for key, value in records]}).encode()

        def is_stored() -> bool:
            with DIRECT.open(f"http://{self.host}:{self.ports['http']}/v1/batch", body, PUT_SECONDS) as reply:
                return json.load(reply)["done"]

        if not poll(is_stored, PUT_SECONDS):
            raise Failed(f"the node refused a batch for {PUT_SECONDS} s: {self.last_words()}")

    def settle(self) -> None:
        self.flush_memtable()

    def compact(self) -> None:
        run(self.tool("compact"))

    def data_files(self) -> list[Path]:
        return [self.store_file()]

    def loads(self, work: Work, seconds: float) -> dict[str, list[str]]:
        return {APIS[form]: command for form, command in self.commands(work, seconds).items()}


class KvrocksStore(Kvrocks):
    def __init__(self, folder: Path, programs: Path, value_bytes: int):
        super().__init__(folder, programs)
        self.value_bytes = value_bytes
        self.settings = self.settings | {
            "rocksdb.max_write_buffer_number": WRITE_BUFFERS, "rocksdb.write_buffer_size": WRITE_BUFFER_MIB,
            "rocksdb.block_cache_size": MEMORY_MIB - WRITE_BUFFERS * WRITE_BUFFER_MIB, "rocksdb.block_size": READ_BLOCK_BYTES}

    def load(self, *options: object) -> list[str]:
        return super().load("--value-bytes", self.value_bytes, *options)

    def reopen(self, cold: bool) -> None:
        self.stop()
        if cold:
            drop_from_cache(files_in(self.folder))
        self.start()

    def put_all(self, records: Records) -> None:
        self.ask("MSET", *(text for record in records for text in record))

    def compact(self) -> None:
        """By default it does not compress its first two levels, which hold all of a small store."""
        self.settings |= {"rocksdb.compression_start_level": 0, "rocksdb.block_size": COMPRESSION_BLOCK_BYTES}
        self.reopen(cold=False)
        self.ask("COMPACT")
        self.settle()

    def data_files(self) -> list[Path]:
        return [file for file in files_in(self.folder) if file.suffix in (".sst", ".blob")]

    def loads(self, work: Work, seconds: float) -> dict[str, list[str]]:
        return {form: self.load(*work.options(seconds), *options) for form, options in self.forms(work).items()}
