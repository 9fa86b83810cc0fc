"""The tests of test_from_redis.py with conda-forge's Valkey and redis-py, a Django site, and a million keys."""

import hashlib
import json
import subprocess
import sys
import unittest

import test_from_redis as quick
from manual import Page
from nodes import PATIENCE_S, PROGRAMS, ROOT
from redis_server import ENVIRONMENT, finish_move, start_export

TOOLS = ROOT / "build/full-tools/bin"
DJANGO = ROOT / "build/tools/bin/django-admin"  # Debian's has no Redis cache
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


@unittest.skipUnless(DJANGO.exists(), "needs scripts/install-dependencies --clients, with micromamba")
class DjangoSite(Valkey, quick.RedisTest):
    def test_the_lines_of_the_manual_keep_the_sessions(self) -> None:
        server = self.redis()
        (self.nodes.folder / "redis").symlink_to(next(TOOLS.parent.glob("lib/python*/site-packages/redis")))
        environment = {**ENVIRONMENT, "PATH": f"{TOOLS}:{PROGRAMS}:{ENVIRONMENT['PATH']}", "DISTRIKV_NODES": self.nodes.rpc("a"),
                       "PYTHONPATH": f"{ENVIRONMENT['PYTHONPATH']}:{self.nodes.folder}"}

        def run(*command: str) -> str:
            return self.succeeds(subprocess.run(command, env=environment, capture_output=True, text=True, timeout=PATIENCE_S, check=False))

        site = str(DJANGO.with_name("python")), str(ROOT / "tests/system/applications/django_move.py")
        plain, prefixed, custom = (line for line in Page(ROOT / "gateway/docs/move-in.md").text.splitlines() if " django/" in line)
        prefix, function = {"KEY_PREFIX": "shop:prod"}, {"KEY_FUNCTION": "__main__.own_key"}
        for line, settings in (plain, {}), (prefixed, prefix), (custom, prefix | function), (custom.replace("shop%3Aprod", ""), function):
            session = run(*site, json.dumps({**settings, "BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": f"{server.url}/1"}))
            run("sh", "-c", line.replace("redis://cache.example", f"{server.add_mover()}/1"))
            run(*site, json.dumps({**settings, "BACKEND": "distrikv.django.Cache", "OPTIONS": {"timeout": PATIENCE_S}}), session)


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
