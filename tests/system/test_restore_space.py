"""The warnings about disk space of `restore` and `compression off`."""

import json
import random

import distrikv
from nodes import PATIENCE_S, eventually
from orders import SAVED_METRIC, orders
from test_full_disk import MIB, SmallDiskTest

DISK_BYTES = 32 * MIB
ORDERS = orders("order/", 12_000, 3000)  # 47 MiB as plain values


def random_value(seed):
    return random.Random(seed).randbytes(60_000)


class RestoreSpace(SmallDiskTest):
    def start(self, is_small):
        nodes = self.cluster({"s1": ["a"], "s2": ["a"]}, ["a"], start=False)
        if is_small:
            self.mount(nodes.data("a").parent, "tmpfs", DISK_BYTES)
        nodes.start("a")
        nodes.wait_ready("a")
        return nodes, self.enterContext(distrikv.Client([nodes.rpc("a")], timeout=PATIENCE_S))

    def warnings(self, nodes, *arguments):
        done = nodes.cli(*arguments, "--json", f"--timeout={PATIENCE_S}")
        found = {one["code"]: one["message"] for one in json.loads(self.succeeds(done)).get("warnings", [])}
        for message in found.values():
            self.assertIn(message, done.stderr)
        return found

    def test_a_compressed_cluster_fits_only_with_compression(self):
        source, client = self.start(is_small=False)
        client.put_many(ORDERS)
        self.warnings(source, "compression", "on")
        backup = str(source.folder / "backup")
        self.succeeds(source.cli("backup", backup))
        self.assertEqual(self.warnings(source, "compression", "off"), {})

        target, client = self.start(is_small=True)
        for selection in [], ["--everything"]:
            found = self.warnings(target, "restore", backup, "--dry-run", *selection)
            self.assertEqual(list(found), ["compression_off", "not_enough_space"])
            self.assertRegex(found["not_enough_space"], r"node a needs about 4\d\.\d MiB more .* Add --compression")
            self.assertEqual(self.warnings(target, "restore", backup, "--dry-run", "--compression", *selection), {})
        self.assertEqual(list(self.warnings(target, "restore", backup, "--dry-run", "--prefix", "order/01")), ["compression_off"])
        self.assertNotIn("compression", target.http("a", "GET", "/v1/topology").json())

        self.assertEqual(self.warnings(target, "restore", backup, "--compression"), {})
        self.assertTrue({item.key.decode(): item.value.decode() for item in client.scan()} == ORDERS)
        eventually(lambda: target.metric("a", SAVED_METRIC) > DISK_BYTES, "the values are compressed")
        for options in ["--dry-run"], []:
            self.assertRegex(self.warnings(target, "compression", "off", *options)["not_enough_space"],
                             f"plain values do not fit.*node a.*distrikv compression on --node {target.rpc('a')}$")

    def test_compression_is_not_advised_for_random_values_and_deletes_count(self):
        source, client = self.start(is_small=False)
        for prefix in "a", "b":
            client.put_many({f"{prefix}/{number}": random_value(number) for number in range(300)})
        backup = str(source.folder / "backup")
        self.succeeds(source.cli("backup", backup))
        target, client = self.start(is_small=True)
        for options in [], ["--compression"]:
            self.assertIn("Add space first", self.warnings(target, "restore", backup, "--dry-run", *options)["not_enough_space"])

        for number in range(300):
            eventually(lambda: target.http("a", "PUT", f"/v1/kv/a/extra{number}", random_value(number)).status == 201, "it is stored")
        self.succeeds(target.cli("compression", f"--timeout={PATIENCE_S}"))  # it waits for a checkpoint
        eventually(lambda: "not_enough_space" in self.warnings(target, "restore", backup, "--dry-run", "--prefix", "a/"), "it warns")
        eventually(lambda: not self.warnings(target, "restore", backup, "--dry-run", "--prefix", "a/", "--exact"), "the deletes make space")
