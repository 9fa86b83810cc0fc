"""The node of scripts/bench values: of any build, with or without compression."""

import hashlib
import json
import re
from dataclasses import dataclass
from pathlib import Path

from engine_servers import VALUE_BYTES, await_checkpoints
from kvrocks_stores import PUT_SECONDS, OurStore, Records
from servers import DIRECT, Failed, run

BATCH = 64
VERSION = re.compile(rb'(?<="etag":"\\")\d+-\d+')  # builds differ in how many events precede the first write


@dataclass(frozen=True)
class Build:
    programs: Path  # has distrikvd and distrikv
    compression: bool = False


def load_command(programs: Path, endpoint: str, command: str, *options: object) -> list[str]:
    """Every build gets the same load program, that of `programs`."""
    return [str(programs / "distrikv-bench"), command, "--endpoint", endpoint, *map(str, options)]


class ValuesNode(OurStore):
    def __init__(self, folder: Path, build: Build, load_programs: Path):
        super().__init__(folder, build.programs, 0, VALUE_BYTES)
        self.compression, self.load_programs = build.compression, load_programs

    def topology(self) -> str:
        """A baseline may not know the setting."""
        return super().topology().replace("[cluster]\n", "[cluster]\n" + ("compression = true\n" if self.compression else ""))

    def bench(self, command: str, *options: object) -> list[str]:
        return load_command(self.load_programs, self.endpoint, command, *options)

    def settle(self) -> None:
        """Writes all records to the store, so that every round starts with empty memtables."""
        self.restart(*self.BUDGET, "--idle-after", "100ms")
        await_checkpoints([self])

    def compact(self) -> None:
        super().compact()
        if self.compression:
            sizes = json.loads(run(self.tool("compression", "--json")))
            if sizes["stored_bytes"] >= sizes["plain_bytes"]:
                raise Failed("compression is on, but the node compressed nothing")

    def digest_of_replies(self, records: Records) -> str:
        """Reads all records in HTTP batches, checks their values, and hashes the bodies without their version numbers."""
        digest = hashlib.sha256()
        for first in range(0, len(records), BATCH):
            batch = records[first:first + BATCH]
            request = json.dumps({"operations": [{"op": "get", "key": key} for key, _ in batch]}).encode()
            with DIRECT.open(f"http://{self.host}:{self.ports['http']}/v1/batch", request, PUT_SECONDS) as reply:
                body = reply.read()
            if [result.get("value") for result in json.loads(body)["results"]] != [value for _, value in batch]:
                raise Failed(f"the node of {self.programs} returned a wrong value in the batch from {batch[0][0]}")
            digest.update(VERSION.sub(b"", body))
        return digest.hexdigest()
