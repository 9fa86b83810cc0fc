"""The tests of test_from_redis.py with conda-forge's Valkey and redis-py, and a million keys."""

import hashlib
import sys
import unittest

import test_from_redis as quick
from nodes import PATIENCE_S, ROOT
from redis_server import finish_move, start_export

TOOLS = ROOT / "build/full-tools/bin"
KEYS = 1_000_000


@unittest.skipUnless((TOOLS / "valkey-server").exists(), "needs scripts/install-dependencies --full, with micromamba")
class Valkey:
    program, python = TOOLS / "valkey-server", TOOLS / "python"


class OneServer(Valkey, quick.OneServer):
    pass


class FullServer(Valkey, quick.FullServer):
    pass


class TlsCluster(Valkey, quick.TlsCluster):
    pass


class Failures(Valkey, quick.Failures):
    pass


class ThreeServers(Valkey, quick.ThreeServers):
    pass


def record(number: int) -> tuple[bytes, bytes]:
    """Every fourth key and every third value is binary."""
    noise = hashlib.sha512(b"%d" % number).digest()
    return b"%07d:" % number + (b"" if number % 4 else noise[:8]), noise.hex().encode() if number % 3 else noise


class Million(Valkey, quick.RedisTest):
    def peaks_kib(self, *arguments: str) -> list[int]:
        """Moves the keys. Returns the largest resident sizes of the export and the import."""
        files = [self.nodes.folder / name for name in ("export.peak", "import.peak")]
        export, load = (["time", "--format=%M", f"--output={file}"] for file in files)
        self.succeeds(finish_move(self.nodes, start_export(*arguments, python=[*export, self.python]), 10 * PATIENCE_S, load))
        return [int(file.read_text()) for file in files]

    def test_a_million_keys_move_in_flat_memory_and_compare_equal(self) -> None:
        server = self.redis()
        for start in range(0, KEYS, 10_000):
            commands = server.client.pipeline(transaction=False).mset(dict(map(record, range(start, start + 10_000))))
            for number in range(start, start + 10_000, 100):
                commands.pexpire(record(number)[0], 100 * quick.HOUR_MS)
            commands.execute()
        few, all_keys = self.peaks_kib(server.url, "--match", "000*"), self.peaks_kib(server.url)
        print(f"peak KiB of the export and the import: {few} with 10,000 keys, {all_keys} with all", file=sys.stderr)
        self.assertLess(all_keys[0] - few[0], 8 << 10)
        self.assertLess(all_keys[1] - few[1], 64 << 10)  # its bounded table of repeated keys
        for number, item in zip(range(KEYS), self.client.scan(""), strict=True):
            self.assertEqual((item.key, item.value, round((item.ttl_ms or 0) / quick.HOUR_MS)), (*record(number), 0 if number % 100 else 100))
