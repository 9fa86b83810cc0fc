"""Compression of stored values: its setting, what clients see, and damage. test_full_disk.py has it on small disks."""

import base64
import json
import pathlib
import random
import subprocess
from typing import Any

import distrikv

from nodes import PATIENCE_S, PROGRAMS, Cluster, eventually
from orders import SAVED_METRIC, order, orders, token
from system_test import RELEASES
from test_damaged_files import ONE_NODE, SMALL_LIMITS, DamageTest, flip

EDGES = {f"order/size/{size}": order("edge", size) for size in (0, 127, 128, 4080, 65536, 65537)}
RECORDS = orders("order/", 1500) | EDGES
PLAIN_BYTES = sum(len(key) + len(value) for key, value in RECORDS.items())
BROKEN = "order/00700"
TWO_NODES = {"s1": ["a", "b"]}
OPTIONS = [*SMALL_LIMITS, "--log-retain", "0", "--scrub-interval", "0"]
COMPRESSED_VERSION, HEADER_BYTES = b"\x03\x00", 36  # see actors/store/lmdb/format/store_format.hpp


def store_file(cluster: Cluster, node: str = "a", name: str = "data.mdb") -> pathlib.Path:
    return cluster.data(node) / "shard-s1/store" / name


def is_on(cluster: Cluster) -> bool:
    return bool(cluster.http("a", "GET", "/v1/topology").json().get("compression"))


def damage(cluster: Cluster, marker: bytes, offset: int) -> None:
    """Flips a bit at `offset` from each `marker` in a's store. Free pages may have the marker too."""
    content = bytearray(store_file(cluster).read_bytes())
    at = content.index(marker)
    while at >= 0:
        content[at + offset] ^= 1
        at = content.find(marker, at + 1)
    store_file(cluster).write_bytes(content)


def damage_record(cluster: Cluster) -> None:
    damage(cluster, BROKEN.encode() + COMPRESSED_VERSION, len(BROKEN) + HEADER_BYTES + 20)


def damage_dictionary(cluster: Cluster) -> None:
    dictionary = store_file(cluster, name="dictionary").read_bytes()
    damage(cluster, dictionary, len(dictionary) // 2)


def damage_dictionary_file(cluster: Cluster) -> None:
    flip(store_file(cluster, name="dictionary"), 500)


class CompressionTest(DamageTest):
    def run_cli(self, cluster: Cluster, *arguments: str) -> str:
        return " ".join(self.succeeds(cluster.cli(*arguments, f"--timeout={PATIENCE_S}")).split())

    def report(self, cluster: Cluster, *arguments: str) -> Any:
        return json.loads(self.run_cli(cluster, *arguments, "--json"))

    def switch(self, cluster: Cluster, setting: str) -> None:
        self.run_cli(cluster, "compression", setting)
        self.run_cli(cluster, "compact")

    def await_compressed(self, cluster: Cluster, node: str = "a") -> None:
        eventually(lambda: cluster.metric(node, SAVED_METRIC) > PLAIN_BYTES / 3, f"the values on {node} are compressed")

    def compressed(self, shards: dict[str, list[str]]) -> Cluster:
        cluster = self.started(shards, shards["s1"][-1], OPTIONS)
        self.store(cluster, RECORDS)
        self.run_cli(cluster, "verify")  # every replica has the records
        self.switch(cluster, "on")
        self.await_compressed(cluster)
        return cluster

    def trim_log(self, cluster: Cluster) -> None:
        """So that only the store has the records."""
        last = self.segments(cluster, "a")[-1]
        eventually(lambda: self.push_into_store(cluster, "a") and not last.exists(), "the log is trimmed")
        self.run_cli(cluster, "del", "filler")

    def wrong_keys(self, cluster: Cluster, records: dict[str, str]) -> set[str]:
        exported = self.succeeds(cluster.cli("export", f"--timeout={PATIENCE_S}")).splitlines()
        return {key for key, _ in records.items() ^ {(one["key"], one["value"]) for one in map(json.loads, exported)}}

    def expect_records(self, cluster: Cluster, records: dict[str, str] = RECORDS) -> None:
        self.assertEqual(sorted(self.wrong_keys(cluster, records))[:10], [])


class Setting(CompressionTest):
    def test_a_compaction_converts_every_copy_as_estimated(self) -> None:
        cluster = self.started(TWO_NODES, "a", [])
        self.assertIn("too few", self.run_cli(cluster, "compression"))
        self.store(cluster, RECORDS)
        self.run_cli(cluster, "verify")
        self.run_cli(cluster, "compact")
        off = self.report(cluster, "compression")
        self.assertEqual((off["compression"], off["stored_bytes"]), (False, off["plain_bytes"]))
        self.assertEqual([(copy["node"], copy["shard"]) for copy in off["copies"]], [("a", "s1"), ("b", "s1")])
        self.assertIn("It would save about", self.run_cli(cluster, "compression"))
        self.assertFalse(store_file(cluster, name="dictionary").exists())

        self.switch(cluster, "on")
        on = self.report(cluster, "compression")
        self.assertTrue(on["compression"])
        self.assertAlmostEqual(on["stored_bytes"], off["estimated_bytes"], delta=off["plain_bytes"] / 5)
        self.assertAlmostEqual(on["plain_bytes"], off["plain_bytes"], delta=off["plain_bytes"] / 5)
        self.assertNotIn("distrikv compact", self.run_cli(cluster, "compression"))
        for node in "ab":
            self.assertLess(store_file(cluster, node).stat().st_size, PLAIN_BYTES / 2)
        self.expect_records(cluster)

        self.run_cli(cluster, "compression", "off")
        self.assertIn("still compressed", self.run_cli(cluster, "compression"))
        self.expect_records(cluster)
        self.run_cli(cluster, "compact")
        for node in "ab":
            self.assertEqual(cluster.metric(node, SAVED_METRIC), 0)
            self.assertGreater(store_file(cluster, node).stat().st_size, PLAIN_BYTES)
            self.assertFalse(store_file(cluster, node, "dictionary").exists())
        self.expect_records(cluster)

    def test_only_an_admin_switches_it_over_http(self) -> None:
        cluster = self.cluster(ONE_NODE, "a", secure=True)
        monitor = cluster.folder / "monitor.json"
        self.run_cli(cluster, "user", "add", "watcher", "--role=monitor", f"--out={monitor}")
        for method in "PUT", "DELETE":
            eventually(lambda: cluster.http("a", method, "/v1/compression", credentials=monitor).status == 403, "a monitor is refused")
        for words in [], ["on"], ["off"]:
            self.assertEqual(cluster.cli("compression", *words, f"--timeout={PATIENCE_S}", credentials=monitor).returncode, 2, words)
        for method, query, setting in ("PUT", "?dry-run", False), ("PUT", "", True), ("PUT", "", True), ("DELETE", "", False):
            eventually(lambda: cluster.http("a", method, f"/v1/compression{query}").status == 200, f"{method} succeeds")
            eventually(lambda: is_on(cluster) == setting, f"compression is {setting}")

    def expect_initial_setting(self, cluster: Cluster) -> None:
        """It needs no command, survives a restart, and does not override a later command."""
        cluster.wait_ready("a")
        self.store(cluster, RECORDS)
        self.await_compressed(cluster)
        for setting in True, False:
            cluster.kill("a")
            self.start(cluster, "a")
            self.expect_records(cluster)
            self.assertEqual(is_on(cluster), setting)
            self.run_cli(cluster, "compression", "off")

    def test_the_topology_file_sets_it_for_a_new_cluster(self) -> None:
        cluster = self.cluster(ONE_NODE, "a", start=False)
        cluster.options = OPTIONS
        text = cluster.topology_file.read_text()
        for wrong in '"true"', "1":
            cluster.topology_file.write_text(text.replace("[cluster]", f"[cluster]\ncompression = {wrong}"))
            cluster.start("a")
            self.assertEqual(cluster.processes["a"].wait(PATIENCE_S), 2)
        self.assert_logged_times(cluster, "a", "compression must be true or false", 2)
        cluster.topology_file.write_text(text.replace("[cluster]", "[cluster]\ncompression = true"))
        cluster.start("a")
        self.expect_initial_setting(cluster)

    def test_topology_new_writes_the_setting(self) -> None:
        for flags in [], ["--compression"]:
            text = subprocess.check_output([PROGRAMS / "distrikv", "topology", "new", "--hosts", "127.0.0.2", *flags], text=True)
            self.assertEqual("\ncompression = true\n" in text, bool(flags))

    def with_initial_hosts(self, *options: str) -> Cluster:
        cluster: Cluster = self.cluster(ONE_NODE, "a", start=False)
        cluster.options = [*OPTIONS, *options]
        setattr(cluster, "command_line", lambda node, _: [
            PROGRAMS / "distrikvd", "--data", cluster.data(node), "--host", cluster.hosts[node], "--initial-hosts", cluster.hosts[node],
            *cluster.options])
        self.start(cluster, "a")
        return cluster

    def test_an_option_sets_it_for_a_new_cluster(self) -> None:
        self.expect_initial_setting(self.with_initial_hosts("--initial-compression"))

    def test_an_existing_cluster_ignores_the_option(self) -> None:
        cluster = self.with_initial_hosts()
        cluster.stop("a")
        cluster.options.append("--initial-compression")
        self.start(cluster, "a")
        self.assertFalse(is_on(cluster))


class Values(CompressionTest):
    def test_clients_quotas_and_backups_see_plain_values(self) -> None:
        cluster = self.compressed(ONE_NODE)
        cluster.stop("a")  # empties the caches
        self.start(cluster, "a")
        for key, value in EDGES.items():
            self.assertEqual(cluster.http("a", "HEAD", f"/v1/kv/{key}").headers["Content-Length"], str(len(value)))
            self.assertEqual(cluster.http("a", "GET", f"/v1/kv/{key}").body, value.encode())
        with distrikv.Client([cluster.rpc("a")], timeout=PATIENCE_S) as client:
            self.assertTrue(client.get_many(RECORDS) == [value.encode() for value in RECORDS.values()])
        self.run_cli(cluster, "backup", str(cluster.folder / "backup"), "--full-speed")
        plain = self.started(ONE_NODE, "a", [])
        self.run_cli(plain, "restore", str(cluster.folder / "backup"))
        self.expect_records(plain)
        self.assertFalse(is_on(plain))

        self.run_cli(cluster, "quota", "set", "order/", "1GiB")
        for size in PLAIN_BYTES, PLAIN_BYTES - len(BROKEN) - len(RECORDS[BROKEN]):
            eventually(lambda: [one.get("bytes") for one in self.report(cluster, "quota", "list")["quotas"]] == [size],
                       f"the quota counts {size} bytes")
            eventually(lambda: cluster.http("a", "DELETE", f"/v1/kv/{BROKEN}").status == 404, "the key is deleted")

    def test_a_new_replica_compresses_its_snapshot(self) -> None:
        cluster = self.compressed(ONE_NODE)
        self.trim_log(cluster)
        cluster.join("b", "a")
        cluster.wait_ready("b")
        self.run_cli(cluster, "shard", "add-copy", "s1", "b", "--wait")
        self.wait_for_line(cluster, "b", "fetching a snapshot")
        self.await_compressed(cluster, "b")
        self.assertIn("All is well", self.run_cli(cluster, "verify"))

    def test_a_new_replica_trains_again_if_later_values_differ(self) -> None:
        cluster = self.compressed(ONE_NODE)
        preamble = base64.b85encode(random.Random(1).randbytes(1000)).decode()  # only a dictionary compresses it
        self.store(cluster, {f"user/{number}": f"{preamble} {number}" for number in range(4000)})
        self.trim_log(cluster)
        cluster.join("b", "a")
        cluster.wait_ready("b")
        self.run_cli(cluster, "shard", "add-copy", "s1", "b", "--wait")
        self.wait_for_line(cluster, "b", "compacted the store")
        self.assertGreater(cluster.metric("b", SAVED_METRIC), 4000 * 1000)

    def test_a_kill_loses_nothing_in_a_store_with_both_forms(self) -> None:
        cluster = self.compressed(ONE_NODE)
        records = dict(RECORDS)
        for step, setting in (2, "off"), (3, "on"):
            self.run_cli(cluster, "compression", setting)
            changes = {key: order(key + setting, 2500) for key in list(RECORDS)[::step]}  # more than a memtable
            self.store(cluster, changes)
            records |= changes
            cluster.kill("a")
            self.succeeds(cluster.cli("check", str(cluster.data("a"))))
            self.start(cluster, "a")
            self.expect_records(cluster, records)
        self.run_cli(cluster, "del-all", "order/")
        self.push_into_store(cluster, "a")
        eventually(lambda: cluster.metric("a", SAVED_METRIC) == 0, "an empty store saves nothing")

    def test_a_compaction_drops_the_fragments_of_deleted_values(self) -> None:
        cluster = self.compressed(ONE_NODE)
        self.assertTrue(b"Navi Mumbai" in store_file(cluster, name="dictionary").read_bytes())
        self.store(cluster, {key.upper(): value.upper() for key, value in RECORDS.items()})
        self.run_cli(cluster, "del-all", "order/")
        self.run_cli(cluster, "compact")
        for name in "data.mdb", "dictionary":
            self.assertFalse(b"Navi Mumbai" in store_file(cluster, name=name).read_bytes(), name)


class Mixed(CompressionTest):
    TOKENS = {f"m/{number}": token(str(number)) for number in range(8000)}
    PREAMBLE = token("preamble", 300)  # only a dictionary compresses it

    def profiles(self, prefix: str, count: int) -> dict[str, str]:
        return {f"{prefix}{number}": f"{self.PREAMBLE} {number}" for number in range(count)}

    def test_a_load_in_key_order_compresses_its_later_values(self) -> None:
        cluster = self.compressed(ONE_NODE)
        records = self.TOKENS | self.profiles("user/", 20_000)
        self.store(cluster, records)
        self.push_into_store(cluster, "a")
        eventually(lambda: cluster.metric("a", SAVED_METRIC) > 20_000 * 250, "the later values are compressed")
        self.expect_records(cluster, RECORDS | records | {"filler": "f" * 600_000})

    def test_a_new_replica_compresses_what_follows_random_values(self) -> None:
        cluster = self.started(ONE_NODE, "a", OPTIONS)
        self.store(cluster, self.TOKENS | self.profiles("user/", 20_000))
        self.switch(cluster, "on")
        self.trim_log(cluster)
        cluster.join("b", "a")
        cluster.wait_ready("b")
        self.run_cli(cluster, "shard", "add-copy", "s1", "b", "--wait")
        self.wait_for_line(cluster, "b", "fetching a snapshot")
        eventually(lambda: cluster.metric("b", SAVED_METRIC) > 20_000 * 250, "the replica's values are compressed")
        self.assertIn("All is well", self.run_cli(cluster, "verify"))

    def test_values_that_0_6_0_compressed_without_training_outlast_a_training_and_a_salvage(self) -> None:
        cluster = self.stored_cluster("52aa5cb/blank-dictionary", ONE_NODE, "a")
        cluster.options = OPTIONS
        self.succeeds(cluster.cli("check", str(cluster.data("a"))))
        self.start(cluster, "a")
        self.expect_records(cluster, orders("first/", 20))

        profiles = self.profiles("user/", 4000)
        self.store(cluster, profiles | {BROKEN: RECORDS[BROKEN]})
        self.trim_log(cluster)
        self.assertGreater(store_file(cluster, name="dictionary").stat().st_size, 100, "a trained dictionary replaces the blank one")
        cluster.stop("a")
        damage_record(cluster)
        self.succeeds(cluster.cli("salvage", str(cluster.data("a"))))
        self.start(cluster, "a")
        self.expect_records(cluster, orders("first/", 20) | profiles)

    def test_the_last_release_reads_and_salvages_values_with_and_without_training(self) -> None:
        cluster = self.cluster(ONE_NODE, "a", start=False)
        cluster.options = OPTIONS
        self.upgrade_from(RELEASES[-1], cluster)
        release, records, dictionaries = self.release(RELEASES[-1]), {}, []
        self.run_cli(cluster, "compression", "on")

        def restart(programs: pathlib.Path, salvages: bool = False) -> None:
            cluster.stop("a")
            cluster.programs = programs
            if salvages:
                damage_record(cluster)
                self.succeeds(cluster.cli("salvage", str(cluster.data("a"))))
                del records[BROKEN]
            self.succeeds(cluster.cli("check", str(cluster.data("a"))))
            self.start(cluster, "a")
            self.expect_records(cluster, records)

        def store(more: dict[str, str]) -> None:
            records.update(more)
            self.store(cluster, more)
            self.trim_log(cluster)
            dictionaries.append(store_file(cluster, name="dictionary").read_bytes())

        store(orders("first/", 20))
        restart(release)
        store(orders("second/", 20))
        restart(PROGRAMS)
        store(self.profiles("user/", 4000) | {BROKEN: RECORDS[BROKEN]})
        self.assertEqual([len(one) < 100 for one in dictionaries], [True, True, False], "a trained dictionary replaces the blank one")
        restart(release)
        restart(release, salvages=True)

        restart(PROGRAMS)
        self.run_cli(cluster, "del-all", "user/")
        for key in self.profiles("user/", 4000):
            del records[key]
        store({BROKEN: RECORDS[BROKEN]})
        self.run_cli(cluster, "compact")
        self.assertEqual(store_file(cluster, name="dictionary").read_bytes(), dictionaries[0])
        restart(release, salvages=True)


class Damage(CompressionTest):
    def test_a_damaged_record_or_dictionary_is_repaired_from_a_replica(self) -> None:
        cluster = self.compressed(TWO_NODES)
        for repairs, spoil in enumerate((damage_record, damage_dictionary), 1):
            cluster.stop("a")
            spoil(cluster)
            cluster.start("a")

            def is_rebuilt() -> bool:
                reply = cluster.http("a", "GET", f"/v1/kv/{BROKEN}?read=replica")
                self.assertTrue(reply.status >= 500 or reply.body == RECORDS[BROKEN].encode(), reply)
                return len((cluster.data("a") / "repairs").read_text().splitlines()) == repairs

            eventually(is_rebuilt, f"the copy is rebuilt after {spoil.__name__}")
            cluster.wait_healthy()
            eventually(lambda: not list(cluster.data("a").glob("damaged-*")), "the old files are deleted")
            self.await_compressed(cluster)
            self.assertIn("All is well", self.run_cli(cluster, "verify"))
        self.expect_records(cluster)

    def stopped(self) -> Cluster:
        cluster = self.compressed(ONE_NODE)
        self.trim_log(cluster)
        cluster.stop("a")
        return cluster

    def salvage(self, cluster: Cluster) -> Any:
        """Starts the node afterwards. Returns the lost ranges."""
        self.assertEqual(cluster.cli("check", str(cluster.data("a"))).returncode, 1)
        [report] = json.loads(self.succeeds(cluster.cli("salvage", str(cluster.data("a")), "--json")))["shards"]
        self.succeeds(cluster.cli("check", str(cluster.data("a"))))
        self.start(cluster, "a")
        return [(one.get("after", ""), one.get("before", "~")) for one in report["lost_ranges"]]

    def test_a_damaged_record_is_an_error_and_salvage_needs_no_dictionary_file(self) -> None:
        cluster = self.stopped()
        damage_record(cluster)
        self.start(cluster, "a")
        eventually(lambda: cluster.http("a", "GET", f"/v1/kv/{BROKEN}").json()["error"]["code"] == "corrupt", "the read fails")
        cluster.stop("a")
        damage_dictionary_file(cluster)
        self.assertEqual(self.salvage(cluster), [("order/00699", "order/00701")])
        self.assertEqual(self.wrong_keys(cluster, RECORDS), {BROKEN})
        self.await_compressed(cluster)

    def test_a_damaged_dictionary_is_an_error_and_salvage_loses_nothing(self) -> None:
        cluster = self.stopped()
        damage_dictionary(cluster)
        cluster.start("a")
        self.wait_for_line(cluster, "a", "the compression dictionary is damaged")
        self.assertGreaterEqual(eventually(lambda: cluster.http("a", "GET", f"/v1/kv/{BROKEN}"), "the node answers").status, 500)
        cluster.stop("a")
        self.assertEqual(self.salvage(cluster), [])
        self.expect_records(cluster)
        self.await_compressed(cluster)

    def test_without_either_dictionary_salvage_reports_the_compressed_values_as_lost(self) -> None:
        cluster = self.stopped()
        damage_dictionary(cluster)
        damage_dictionary_file(cluster)
        ranges = self.salvage(cluster)
        kept = {key: value for key, value in RECORDS.items() if not any(after < key < before for after, before in ranges)}
        self.assertIn("order/size/65537", kept)
        self.expect_records(cluster, kept)

    def test_a_start_repairs_the_dictionary_file(self) -> None:
        cluster = self.compressed(ONE_NODE)
        cluster.stop("a")
        sound = store_file(cluster, name="dictionary").read_bytes()
        damage_dictionary_file(cluster)
        self.start(cluster, "a")
        self.assertTrue(store_file(cluster, name="dictionary").read_bytes() == sound)
