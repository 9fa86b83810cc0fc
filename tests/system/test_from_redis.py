"""python -m distrikv.from_redis URL | distrikv import, with Debian's Redis and redis-py."""

import fcntl
import json
import random
import select
import socket
import subprocess
import sys
import termios
import threading
import unittest.mock
import urllib.parse

import distrikv
from distrikv import redis_source
from nodes import PATIENCE_S, eventually
from redis_server import RedisServer, finish_move, move, start_export
from system_test import RELEASES, SystemTest

HOUR_MS = 3_600_000
MIB = 1 << 20
PASSWORD = "12/s3cret#?@"


class RedisTest(SystemTest):
    program, python = "redis-server", sys.executable

    def setUp(self) -> None:
        self.nodes = self.cluster({"s": ["a"]}, ["a"])
        self.client = self.enterContext(distrikv.Client(self.nodes.rpc("a"), timeout=PATIENCE_S))

    def redis(self, *options: str, **settings) -> RedisServer:
        return self.enterContext(RedisServer(self.nodes, *options, program=self.program, **settings))

    def move(self, *arguments, **environment) -> subprocess.CompletedProcess[str]:
        return move(self.nodes, *arguments, python=[self.python], **environment)

    def fails(self, result: subprocess.CompletedProcess[str], message: str) -> None:
        self.assertIn(result.returncode, (2, 4), result.stderr)
        self.assertIn(message, result.stderr)
        self.assertNotIn("s3cret", result.stderr)

    def stored(self) -> dict[bytes, bytes]:
        return {item.key: item.value for item in self.client.scan("")}

    def certify(self, name: str, port: int = 6379) -> tuple[str, ...]:
        """The options of a server whose certificate has only this subjectAltName. Adds the certificate to the file `trusted`."""
        certificate, key, trusted = (self.nodes.folder / file for file in (f"{name}.crt", f"{name}.key", "trusted"))
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/O={name}",
                        "-addext", f"subjectAltName={name}", "-keyout", key, "-out", certificate], capture_output=True, check=True)
        with trusted.open("a") as file:
            file.write(certificate.read_text())
        return ("--port", "0", "--tls-port", str(port), "--tls-cert-file", str(certificate), "--tls-key-file", str(key),
                "--tls-ca-cert-file", str(trusted), "--tls-auth-clients", "no")

    def redis_cluster(self, *options: tuple[str, ...], port: int = 6379) -> list[RedisServer]:
        """Three primaries, each with its own options."""
        servers = [self.redis("--cluster-enabled", "yes", "--cluster-announce-ip", f"{self.nodes.network}{100 + number}", *own, number=number)
                   for number, own in enumerate(options)]
        for number, server in enumerate(servers):
            server.cluster("SET-CONFIG-EPOCH", number + 1)
            server.cluster("ADDSLOTSRANGE", number * 5462, min(number * 5462 + 5461, 16383))
        for one, other in (0, 1), (0, 2), (1, 2):
            servers[one].cluster("MEET", servers[other].host, port, 16379)
        eventually(lambda: all(b"cluster_state:ok" in server.cluster("INFO") for server in servers), "the cluster has formed")
        return servers

    def stalled_export(self, url: str) -> subprocess.Popen[bytes]:
        """It has begun its first page, and goes on once its output is read. That page must be larger than a pipe."""
        export = start_export(url, python=[self.python])
        self.addCleanup(export.kill)
        eventually(lambda: int.from_bytes(fcntl.ioctl(export.stdout, termios.FIONREAD, bytes(4)), sys.byteorder) > len("[\n"), "it writes records")
        return export


def many_keys(count: int = 3000) -> dict[bytes, bytes]:
    return {b"key:%d" % number: b"%01000d" % number for number in range(count)}


class OneServer(RedisTest):
    def test_strings_keep_their_bytes_and_ttls_and_counters_count(self) -> None:
        server, choice = self.redis(), random.Random(1)
        data = {bytes(range(256)): bytes(range(256)), "दिल्ली 🙂".encode(): '"\\\n\ufeff'.encode(), b"empty": b"", b"k" * 480: b"\xed\xa0\x80",
                b"visits": b"-41", **{b"size:%d" % size: choice.randbytes(size) for size in (512, 513, 514, 4097, 4098, 32769, 32770, 16 * MIB)}}
        server.client.mset(data)
        server.client.pexpire("visits", HOUR_MS)
        server.client.config_resetstat()
        self.assertEqual(self.succeeds(self.move(server.url)), f"imported {len(data)} records\n")
        commands = {name.removeprefix("cmdstat_").partition("|")[0] for name in server.client.info("commandstats")}
        self.assertLessEqual(commands, {"config", "client", "hello", "info", "scan", "multi", "getrange", "pttl", "exec"})
        self.assertTrue(self.stored() == data)
        self.assertEqual(self.client.increment("visits"), -40)
        self.assertAlmostEqual(self.client.get_record("visits").ttl_ms, HOUR_MS, delta=HOUR_MS / 10)
        self.assertFalse(self.client.get_record("empty").ttl_ms)

    def test_a_ttl_runs_while_its_key_is_in_a_file(self) -> None:
        server = self.redis()
        server.client.set("far", "1", px=57 * 365 * 24 * HOUR_MS)
        server.client.set("token", "1", px=HOUR_MS)
        records = json.loads(start_export(server.url, python=[self.python]).communicate()[0])
        older = [record | {"ttl_from_ms": record["ttl_from_ms"] - 2 * HOUR_MS} for record in records]
        self.assertEqual(self.succeeds(self.nodes.cli("import", text=json.dumps(older))), "imported 1 records; skipped 1 keys that had expired\n")
        self.assertEqual(self.stored(), {b"far": b"1"})

    def test_a_value_and_its_ttl_are_of_one_moment(self) -> None:
        server, stop = self.redis(), threading.Event()
        keys = [f"key:{number}" for number in range(20)]

        def rewrite() -> None:
            while not stop.is_set():
                with server.client.pipeline(transaction=False) as commands:
                    for key in keys * 10:
                        hours = random.randrange(1, 100)
                        commands.set(key, str(hours).ljust(20_000), px=hours * HOUR_MS)  # such a value is read several times
                    commands.execute()

        writer = threading.Thread(target=rewrite)
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(stop.set)
        eventually(lambda: server.client.dbsize() == len(keys), "the keys exist")
        records = json.loads(start_export(server.url, python=[self.python]).communicate()[0])
        self.assertEqual({record["key"] for record in records}, set(keys))
        self.assertEqual([int(record["value"]) for record in records], [round(record["ttl_ms"] / HOUR_MS) for record in records])

    def test_keys_may_expire_or_change_their_type_during_the_scan(self) -> None:
        server = self.redis()
        server.client.mset({"expires": 1, "becomes a list": 2})
        server.client.rpush("becomes a string", 3)
        server.client.rpush("vanishes", 4)
        reader = redis_source.Server(redis_source.parse_url(server.url))
        self.addCleanup(reader.close)
        [keys], pipeline = reader.scan(b"*"), reader._pipeline
        server.client.pexpireat("expires", 1)
        server.client.pipeline().delete("becomes a list").rpush("becomes a list", 2).execute()

        def change_before_type(commands):
            if commands and commands[0][0] == "TYPE":
                server.client.pipeline().set("becomes a string", 3).delete("vanishes").execute()
            return pipeline(commands)

        with unittest.mock.patch.object(reader, "_pipeline", change_before_type):
            self.assertCountEqual(reader.read(keys), [redis_source.Entry(b"becomes a list", "list"), redis_source.Entry(b"becomes a string", value=b"3")])

    def test_unsupported_keys_are_named_and_fail_unless_they_are_skipped(self) -> None:
        server = self.redis()
        server.client.mset({"good": 1, "": 1, "k" * 481: 1, b"\xff\xffdkv\xff!": 1})
        server.client.set("immortal", 1, ex=101 * 366 * 86400)
        server.client.setrange("huge", 16 * MIB, "x")
        server.client.rpush("queue\x1b[2J", 1)
        for number in range(12):
            server.client.hset(f"user:{number}", "name", "Ada")
        refused = self.move(server.url)
        self.fails(refused, "cannot store 18 keys")
        self.assertEqual(self.stored(), {})
        skipped = self.move(server.url, "--skip-unsupported")
        self.succeeds(skipped)
        for line in ('type hash: 12 keys: "user:', r'type list: 1 keys: "queue\x1b[2J"', 'empty key: 1 keys: ""', 'key over 480 bytes: 1 keys: "kkk',
                     r'reserved key: 1 keys: "\xff', 'value over 16 MiB: 1 keys: "huge"', 'TTL over 100 years: 1 keys: "immortal"'):
            self.assertIn(line, refused.stderr)
            self.assertIn(line, skipped.stderr)
        self.assertEqual(self.stored(), {b"good": b"1"})

    def test_it_selects_and_renames_keys_of_one_database(self) -> None:
        server = self.redis()
        server.client.mset({"sess:a": 1, "sess:sess:b": 2, "other": 3})
        server.client.move("other", 2)
        server.client.mset({"plain": 4, "s/a": 5})
        rename = ("--replace-prefix", "sess:", "s/")
        self.fails(self.move(server.url), "db2 has 1 keys. Name the database in the URL")
        self.assertEqual(self.stored(), {})
        self.fails(self.move(server.url + "/0", *rename), '"s/a" already begins with the new prefix')
        done = self.move(server.url + "/0", "--match", "[sp][el]*", *rename)
        self.assertIn("db2 has 1 keys", done.stderr)
        self.succeeds(self.move(f"unix://{server.socket}?db=2", "--replace-prefix", "", b"\xfe/"))
        self.assertEqual(self.stored(), {b"s/a": b"1", b"s/sess:b": b"2", b"plain": b"4", b"\xfe/other": b"3"})
        self.assertEqual(self.succeeds(self.move(server.url.replace("redis", "valkey") + "/3")), "imported 0 records\n")
        self.fails(self.move(server.url + "/99"), "DB index is out of range")
        self.fails(self.move(server.url + "/two"), "the URL must have the form")

    def test_it_warns_of_an_option_that_applies_to_no_key(self) -> None:
        server = self.redis()
        server.client.set("app:sess:a", 1)
        self.assertIn('warning: none of the 1 keys matches "sess:*"', self.move(server.url, "--match", "sess:*").stderr)
        self.assertIn('warning: no key begins with "sess:"', self.move(server.url, "--replace-prefix", "sess:", "s/").stderr)

    def test_it_shows_its_progress(self) -> None:
        server = self.redis()
        server.client.mset({f"key:{number}": 1 for number in range(25_000)})
        self.assertRegex(self.move(server.url, "--match", "key:7").stderr, r"scanned 40% of 25,000 keys.*\n.*scanned 80%.*\n.*exported 1 keys\n")

    def test_passwords_work_and_appear_in_no_message(self) -> None:
        server = self.redis(password=PASSWORD)
        server.client.set("key", 1)
        self.succeeds(self.move(server.url, REDISCLI_AUTH=PASSWORD))
        self.succeeds(self.move(f"redis://:{urllib.parse.quote(PASSWORD, safe='')}@{server.host}", REDISCLI_AUTH="other"))
        self.fails(self.move(server.url), "it requires a password")
        self.fails(self.move(server.url, REDISCLI_AUTH="wrong s3cret"), "invalid username-password pair")
        self.fails(self.move(f"redis://:{PASSWORD}@{server.host}"), "Percent-encode")
        self.fails(self.move(f"redis://{server.host}:s3cret"), "Percent-encode")
        self.fails(self.move(f"{server.url}?pasword=s3cret"), "an option after '?'")
        self.fails(self.move(server.url, "-a", "s3cret"), "unknown option")
        self.fails(self.move(self.redis("--rename-command", "AUTH", "", number=1).url, REDISCLI_AUTH="s3cret"), "unknown command")

    def test_tls_checks_the_certificate_and_its_name(self) -> None:
        host, certificate = f"{self.nodes.network}100", self.nodes.folder / "trusted"
        tls = self.certify(f"IP:{host}")
        self.redis(*tls).client.set("key", 1)
        self.fails(self.move(f"rediss://{host}"), "certificate verify failed")
        self.fails(self.move(f"rediss://{self.redis(*tls, number=1).host}?ssl_ca_certs={certificate}"), "mismatch")
        self.succeeds(self.move(f"rediss://{host}?ssl_ca_certs={certificate}"))
        self.assertEqual(self.stored(), {b"key": b"1"})


class FullServer(RedisTest):
    def test_reading_evicts_nothing(self) -> None:
        server = self.redis()
        data = {b"%d:%d" % (size, number): b"v" * size for size, count in ((500, 1000), (15_000, 500), (100_000, 40)) for number in range(count)}
        for key, value in data.items():
            server.client.set(key, value)
        url = server.add_mover()
        server.limit_memory("allkeys-lru", free_bytes=MIB * 3 // 4)
        done = self.move(url)
        self.assertEqual(server.client.info("stats")["evicted_keys"], 0)
        self.assertNotIn("warning", done.stderr)
        self.assertTrue(self.stored() == data)

    def test_it_warns_of_keys_that_were_evicted_during_the_run(self) -> None:
        server = self.redis()
        server.client.mset(many_keys())
        export = self.stalled_export(server.url)
        server.limit_memory("allkeys-lru", free_bytes=-MIB)
        eventually(lambda: server.client.info("stats")["evicted_keys"], "it evicts")
        server.client.config_set("maxmemory", 0)
        done = finish_move(self.nodes, export)
        self.succeeds(done)
        self.assertIn(f"warning: the source evicted at least {3000 - server.client.dbsize():,} keys", done.stderr)
        self.assertNotIn("evicted", self.move(server.url).stderr)

    def test_it_warns_if_its_first_connection_evicts_a_key(self) -> None:
        server = self.redis()
        server.client.mset({b"%d" % number: b"v" * 300_000 for number in range(20)})
        server.limit_memory("allkeys-lru", free_bytes=15_000)
        done = self.move(server.url)
        self.assertEqual("evicted" in done.stderr, server.client.dbsize() < 20, done.stderr)

    def test_reading_is_no_use_of_a_key_since_redis_7_2(self) -> None:
        server = self.redis("--maxmemory-policy", "allkeys-lfu", "--lfu-decay-time", "0")
        server.client.set("key", 1)
        uses = server.client.object("freq", "key")
        self.succeeds(self.move(server.add_mover()))
        self.assertEqual(server.client.object("freq", "key") - uses, server.client.info()["redis_version"].startswith("7.0."))
        server.client.execute_command("ACL", "SETUSER", "mover", "-client")
        self.succeeds(self.move(f"redis://mover:PASSWORD@{server.host}"))

    def test_a_server_that_refuses_writes_is_read(self) -> None:
        server, data = self.redis(), {**many_keys(), b"empty": b""}
        server.client.mset(data)
        server.client.pexpire("key:1", HOUR_MS)
        server.client.rpush("queue", 1)
        url = server.add_mover()
        server.limit_memory("noeviction", free_bytes=-MIB)
        self.assertIn("exported 3,001 keys; skipped 1", self.move(url, "--skip-unsupported").stderr)
        self.assertTrue(self.stored() == data)
        self.assertAlmostEqual(self.client.get_record("key:1").ttl_ms, HOUR_MS, delta=HOUR_MS / 10)

    def test_a_value_has_its_own_ttl_without_a_transaction(self) -> None:
        server = self.redis()
        reader = redis_source.Server(redis_source.parse_url(server.url))
        self.addCleanup(reader.close)
        reader._allows_transactions, pipeline = False, reader._pipeline

        def write_after_the_value(commands: list[redis_source.Command]) -> list[object]:
            reader._pipeline, replies = pipeline, pipeline(commands[:2])
            server.client.set("key", "new", px=2 * HOUR_MS)
            return replies + pipeline(commands[2:])

        for before in ("DEL", "key"), ("SET", "key", "old"), ("PSETEX", "key", HOUR_MS, "old"), ("PSETEX", "key", 3 * HOUR_MS, "old"):
            server.client.execute_command(*before)
            reader._pipeline = write_after_the_value
            self.assertEqual([(entry.value, round(entry.ttl_ms / HOUR_MS)) for entry in reader.read([b"key"])], [(b"new", 2)])


class TlsCluster(RedisTest):
    def test_a_certificate_may_have_the_urls_name_the_announced_name_or_the_address(self) -> None:
        with socket.create_server(("127.0.0.1", 0)) as one, socket.create_server(("127.0.0.1", 0)) as other:
            port, bus_port = one.getsockname()[1], other.getsockname()[1]
        first, second, third = ((*self.certify(name, port), "--tls-cluster", "yes", "--cluster-port", "16379")
                                for name in ("DNS:localhost", "DNS:second.invalid", f"IP:{self.nodes.network}102"))
        first += ("--bind", f"{self.nodes.network}100", "127.0.0.1", "--cluster-port", str(bus_port))
        servers = self.redis_cluster(first, second, third, port=port)
        for server, key in zip(servers, "bca"):
            server.client.set(key, 1)
        url = f"rediss://localhost:{port}?ssl_ca_certs={self.nodes.folder}/trusted"
        self.fails(self.move(url), f"not valid for {servers[1].host} or localhost")
        servers[1].client.config_set("cluster-announce-hostname", "second.invalid")
        eventually(lambda: b"second.invalid" in servers[0].cluster("NODES"), "the name is announced")
        self.succeeds(self.move(url))
        self.assertEqual(self.stored(), {b"a": b"1", b"b": b"1", b"c": b"1"})
        self.fails(self.move(url.replace("/trusted", "/DNS:localhost.crt")), "self-signed certificate")


class Failures(RedisTest):
    def test_a_replica_that_loses_its_primary_fails_the_move(self) -> None:
        primary = self.redis("--repl-diskless-sync-delay", "0")
        primary.client.mset(many_keys())
        replica = self.redis("--replicaof", primary.host, "6379", number=1)
        eventually(lambda: replica.client.info()["master_link_status"] == "up", "it replicates")
        export = self.stalled_export(replica.url)
        primary.kill()
        self.fails(finish_move(self.nodes, export), "no link to its primary")

    def test_a_killed_export_fails_the_import(self) -> None:
        server = self.redis()
        server.client.mset(many_keys())
        export = self.stalled_export(server.url)
        export.kill()
        self.fails(finish_move(self.nodes, export), "the program that wrote the input may have failed")

    def test_an_export_that_is_killed_before_its_first_record_fails_the_import_of_the_last_release(self) -> None:
        server = self.redis()
        server.client.client_pause(int(PATIENCE_S * 1000))
        self.nodes.programs = self.release(RELEASES[-1])
        export = start_export(server.url, python=[self.python])
        select.select([export.stdout], [], [], PATIENCE_S)
        export.kill()
        self.fails(finish_move(self.nodes, export), "nothing was stored")

    def test_a_lost_connection_is_not_opened_again(self) -> None:
        server = self.redis()
        server.client.mset(many_keys())
        export = self.stalled_export(server.url)
        server.client.client_kill_filter(_type="normal")
        self.fails(finish_move(self.nodes, export), f"from_redis: error: {server.host}:6379: ")

    def test_failures_before_the_first_record(self) -> None:
        nobody = f"{self.nodes.network}199"
        self.fails(self.move(f"redis://{nobody}"), "Connection refused")
        self.fails(self.move(), "URL")
        self.fails(self.move("unix://"), "the URL must have the form")
        self.fails(self.move("redis://empty..label"), "from_redis: error: empty..label:6379: ")  # Python refuses it before any lookup
        self.fails(self.move(self.redis("--replicaof", nobody, "6379").url), "no link to its primary")
        without_redis = "import runpy, sys; sys.modules['redis'] = None; del sys.argv[1:3]; runpy.run_module('distrikv.from_redis', run_name='__main__')"
        self.fails(move(self.nodes, f"redis://{nobody}", python=[self.python, "-c", without_redis]), "this needs redis-py")

    def test_a_failed_import_ends_the_export(self) -> None:
        server = self.redis()
        server.client.mset(many_keys())
        with self.stalled_export(server.url) as export:
            export.stdout.close()
            self.assertEqual((export.wait(PATIENCE_S), export.stderr.read()), (1, b"from_redis: error: cannot write the output: Broken pipe\n"))


class ThreeServers(RedisTest):
    def setUp(self) -> None:
        super().setUp()
        self.servers = self.redis_cluster((), (), ())
        self.data = {**many_keys(6000), b"\xff{\x00}": b"\xfe"}
        for server in self.servers:
            commands = server.client.pipeline(transaction=False)
            for key, value in self.data.items():
                commands.set(key, value)
            commands.execute(raise_on_error=False)  # each takes its own keys

    def test_all_primaries_are_read_with_the_rights_that_the_manual_names(self) -> None:
        for server in self.servers:
            server.add_mover()
        self.succeeds(self.move(f"redis://mover@{self.servers[1].host}", REDISCLI_AUTH="PASSWORD"))
        self.assertTrue(self.stored() == self.data)
        self.servers[0].client.config_set("cluster-preferred-endpoint-type", "hostname")  # they have none
        self.servers[2].kill()
        self.fails(self.move(self.servers[0].url), f"{self.servers[2].host}:6379")

    def test_a_primary_that_restarts_before_it_is_read_fails_the_move(self) -> None:
        first, _, last = self.servers
        export = self.stalled_export(first.url)
        last.kill()
        last.start()
        self.fails(finish_move(self.nodes, export), f"{last.host}:6379 has restarted")

    def test_a_migration_fails_the_move(self) -> None:
        """The keys go from the server that is read last to the one that is being read, so no reply shows that they are missed."""
        destination, _, source = self.servers
        slot, key = next((slot, key) for slot in range(16383, 0, -1) for key in source.cluster("GETKEYSINSLOT", slot, 1))
        export = self.stalled_export(source.url)
        destination.cluster("SETSLOT", slot, "IMPORTING", source.cluster("MYID"))
        source.cluster("SETSLOT", slot, "MIGRATING", destination.cluster("MYID"))
        self.fails(self.move(source.url), "the cluster is moving slots")
        source.client.migrate(destination.host, 6379, source.cluster("GETKEYSINSLOT", slot, 100), 0, int(PATIENCE_S * 1000))
        reader = redis_source.Server(redis_source.parse_url(source.url))
        self.addCleanup(reader.close)
        with self.assertRaisesRegex(redis_source.SourceError, "the cluster is moving slots"):  # ASK
            list(reader.read([key]))
        for server in destination, source:
            server.cluster("SETSLOT", slot, "NODE", destination.cluster("MYID"))
        self.fails(finish_move(self.nodes, export), "the cluster is moving slots")
        self.succeeds(self.move(source.url))
        self.assertTrue(self.stored() == self.data)
