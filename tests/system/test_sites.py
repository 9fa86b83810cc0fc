"""--new-hosts starts a new site: a copy of a cluster never changes its original, and a cluster that has moved goes on."""

import asyncio
import contextlib
import json
import pathlib
import re
import shutil
import tempfile

import distrikv
from named_machines import NamedMachines, isolate
from nodes import PATIENCE_S, eventually
from system_test import RING, SystemTest

KEYS = {f"key-{number}": f"value-{number}" for number in range(20)}
COPIES = {"a": "x", "b": "y", "c": "z"}  # the machine of each node's copy
KEPT = "keeps these addresses for clients"
OTHER_SITE = "it is a copy of this cluster, or one of the two nodes has missed"


class Sites(SystemTest):
    def original(self, clients=False, shards=None, archive=""):
        """Nodes a, b and c with KEYS. With `clients`, clients know them by name. With the folders of an `archive`, they do not start."""
        isolate()
        self.nodes = nodes = NamedMachines(pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())),
                                           shards or RING, "abc", named=False)
        self.addCleanup(self.print_logs, nodes)
        self.addCleanup(nodes.close)
        if clients:
            nodes.topology_file.write_text(re.sub(r'name = "(.)"\nhost', r'name = "\1"\nclients = "\1.test"\nhost', nodes.topology_file.read_text()))
        if archive:
            nodes.unpack(archive)
            return nodes
        nodes.start(*"abc")
        self.await_health("abc")
        self.command("abc", "batch", text=json.dumps({"operations": [{"op": "put", "key": key, "value": value} for key, value in KEYS.items()]}))
        return nodes

    def copy_folders(self):
        self.nodes.kill(*self.nodes.running())
        for node, machine in COPIES.items():
            self.nodes.new_host(machine)
            shutil.copytree(self.nodes.data(node), self.nodes.data(machine))

    def new_hosts(self, nodes="abc"):
        return ["--new-hosts", ",".join(f"{node}={self.nodes.hosts[COPIES[node]]}" for node in nodes)]

    def run_at(self, machine, *options):
        if machine in self.nodes.running():
            self.nodes.kill(machine)
        return self.nodes.launch(machine, self.nodes.command_line(machine, ["--data", str(self.nodes.data(machine)), *map(str, options)]))

    def command(self, through, *arguments, text=""):
        def attempt():
            done = self.nodes.cli(*arguments, through=through, text=text)
            return done if done.returncode == 0 else None

        return eventually(attempt, f"distrikv {arguments} succeeds at {through}").stdout

    def await_health(self, through):
        eventually(lambda: "All is well" in self.nodes.cli("status", through=through).stdout, f"{through} are well", interval_s=0.5)

    def records(self, through):
        return {record["key"]: record["value"] for record in map(json.loads, self.command(through, "export").splitlines())}

    def topology(self, machine):
        return eventually(lambda: (reply := self.nodes.http(machine, "GET", "/v1/topology")).status == 200 and reply.json(), "a topology")

    def hosts(self, machine):
        return [node["peer"].partition(":")[0] for node in self.topology(machine)["nodes"]]

    def expect_only_the_copy_is_emptied(self, copy="xyz", original="abc"):
        self.command(copy, "del-all", "key-")
        self.command(copy, "set", "drill", "1")
        self.assertEqual(self.records(copy), {"drill": "1"})
        self.expect_intact(original)

    def expect_intact(self, original="abc"):
        self.await_health(original)
        self.assertEqual(self.records(original), KEYS)
        for node in original:
            self.assertEqual(self.hosts(node), [self.nodes.hosts[one] for one in original])
            self.assertNotIn("site", self.topology(node))

    def test_a_copy_registers_its_own_clients_hosts(self):
        nodes = self.original(clients=True)
        self.copy_folders()
        nodes.start(*"abc")
        for machine in "xyz":
            self.run_at(machine, "--topology", nodes.topology_file, "--clients", f"{machine}.test", *self.new_hosts())
        for machine in "xyz":
            eventually(lambda: [node["http"] for node in self.topology(machine)["nodes"]] == [f"{one}.test:8080" for one in "xyz"],
                       f"{machine} advertises the new clients hosts")
            self.assertNotIn(KEPT, nodes.log(machine))
        self.expect_only_the_copy_is_emptied()

    def test_no_client_follows_a_kept_clients_host_to_the_original(self):
        nodes = self.original(clients=True)
        self.copy_folders()
        nodes.start(*"abc")
        self.run_at("x", "--topology", nodes.topology_file, "--clients", "a.test", *self.new_hosts())
        for machine in "yz":
            self.run_at(machine, "--topology", nodes.topology_file, *self.new_hosts())
        nodes.wait_ready(*"abcxyz")
        for machine in "xyz":
            self.assertIn(f"{KEPT}: a at a.test:8080", nodes.log(machine))
        for command in ["del-all", "key-"], ["set", "drill", "1"], ["get", "key-1"], ["failover", "s1"], ["backup", str(nodes.folder / "backup")]:
            done = nodes.cli(*command, "--timeout", "3", through="xyz")
            self.assertNotEqual(done.returncode, 0, command)
        with distrikv.Client([nodes.rpc("x")], timeout=3) as client:
            with self.assertRaisesRegex(distrikv.Unavailable, "another cluster"):
                client.put("drill", "1")
            with self.assertRaisesRegex(distrikv.Unavailable, "another cluster"), contextlib.closing(client.watch("key-", reconnect_timeout=2)) as watch:
                next(watch)
        self.expect_intact()

    def test_a_copy_ignores_an_old_join_with_and_without_its_new_hosts(self):
        nodes = self.original()
        self.command("abc", "node", "zone", "a", "before")
        self.copy_folders()
        nodes.start(*"abc")
        self.await_health("abc")
        nodes.join("d", "a")
        nodes.wait_ready("d")
        for options in self.new_hosts(), []:
            for node, machine in COPIES.items():
                self.run_at(machine, "--join", nodes.rpc("a"), "--host", nodes.hosts[node], *options)
            self.await_health("xyz")
            self.assertEqual(self.hosts("x"), [nodes.hosts[machine] for machine in "xyz"])
            self.expect_only_the_copy_is_emptied(original="abcd")
        self.assertIn("ignoring --join", nodes.log("x"))

        empty = self.run_at("w", "--node", "e", "--join", nodes.rpc("a"), "--host", nodes.new_host("w"), *self.new_hosts())
        self.assertEqual(empty.wait(PATIENCE_S), 2)
        self.assertIn("not at the hosts of --new-hosts", nodes.log("w"))
        self.expect_intact("abcd")

    def test_a_copy_of_format_8_ignores_an_old_join(self):
        nodes = self.original(archive="5e72d85/with-a-zone")
        self.copy_folders()
        nodes.start(*"abc")
        self.command("abc", "node", "zone", "a", "after")
        for machine in "xyz":
            self.run_at(machine, "--join", nodes.rpc("a"), *self.new_hosts())
        self.await_health("xyz")
        self.assertEqual(self.topology("x")["nodes"][0]["zone"], "before")
        self.assertNotIn("site", self.topology("x"))
        self.expect_only_the_copy_is_emptied()

    def test_a_copy_that_starts_while_its_original_is_stopped_stays_apart(self):
        nodes = self.original()
        self.copy_folders()
        stale = ",".join(nodes.hosts[node] for node in "abc")
        self.run_at("x", "--topology", nodes.topology_file, *self.new_hosts())
        self.run_at("y", "--join", nodes.rpc("a"), *self.new_hosts())
        self.run_at("z", "--initial-hosts", stale, *self.new_hosts())
        self.await_health("xyz")
        self.command("xyz", "node", "zone", "a", "drill")
        nodes.start(*"abc")
        self.await_health("abc")
        self.run_at("z", "--initial-hosts", stale)
        self.await_health("xyz")
        self.expect_only_the_copy_is_emptied()

    def test_a_partial_list_does_not_take_the_other_nodes_from_the_original(self):
        nodes = self.original(shards={"s": list("abc")})
        self.copy_folders()
        nodes.start("c")  # a and b stay down, so their copies find no twins
        for machine in "xy":
            self.run_at(machine, "--topology", nodes.topology_file, *self.new_hosts("ab"))
        self.wait_for_line(nodes, "c", OTHER_SITE)
        self.wait_for_line(nodes, "x", f"{KEPT}: c at {nodes.hosts['c']}:8080")
        self.command("xy", "del-all", "key-")
        nodes.start(*"ab")
        self.expect_only_the_copy_is_emptied(copy="xy")

    def test_a_client_keeps_its_site_while_any_of_its_nodes_answers(self):
        nodes = self.original(shards={"s": list("abc")})
        self.copy_folders()
        nodes.start(*"abc")
        client = self.enterContext(distrikv.Client([nodes.rpc("a"), nodes.rpc("x")], timeout=3))
        self.await_health("abc")
        client.topology()
        for machine in "xyz":
            self.run_at(machine, "--topology", nodes.topology_file, *self.new_hosts())
        self.await_health("xyz")
        nodes.kill(*"ab")
        for _ in range(2):
            self.assertRaises(distrikv.DistriKVError, client.put, "original", "1")
        self.assertEqual(self.records("xyz"), KEYS)

    def test_clients_backups_and_commands_go_on_after_a_change_of_all_addresses(self):
        nodes = self.original()
        self.command("abc", "backup", str(nodes.folder / "backup"))
        client = self.enterContext(distrikv.Client(["a.test:7001"], timeout=PATIENCE_S))
        client.put("key-0", "value-0")
        nodes.kill(*"abc")
        nodes.plug({"a": 12, "b": 13, "c": 14})
        nodes.options = ["--new-hosts", ",".join(f"{node}={host}" for node, host in nodes.hosts.items())]
        nodes.start(*"abc")
        self.await_health("abc")
        site = self.topology("a")["site"]
        self.assertEqual(client.get("key-1"), b"value-1")
        self.command("abc", "backup", str(nodes.folder / "backup"))
        nodes.options = []

        nodes.stop("c")
        nodes.plug({"c": 15})
        self.command("ab", "node", "move", "c", "--host", nodes.hosts["c"])
        nodes.start("c", source=["--join", nodes.rpc("a")])
        self.await_health("abc")
        nodes.kill("b")
        nodes.wipe("b")
        nodes.start("b", source=["--join", nodes.rpc("a")])
        self.await_health("abc")
        self.assertEqual([self.topology(node)["site"] for node in "abc"], 3 * [site])
        self.assertEqual(self.records("abc"), KEYS)

    def test_programs_that_only_watch_go_on_after_a_change_to_host_names(self):
        nodes, loop = self.original(), self.enterContext(asyncio.Runner())
        blocking, asynchronous = (kind(nodes.rpc("a"), PATIENCE_S) for kind in (distrikv.Client, distrikv.AsyncClient))
        self.addCleanup(lambda: loop.run(asynchronous.close()))
        events, async_events = (client.watch("new", reconnect_timeout=PATIENCE_S) for client in (blocking, asynchronous))
        readers = self.enterContext(events).__next__, lambda: loop.run(anext(async_events))
        blocking.close()
        self.assertEqual([read().kind for read in readers], ["open"] * 2)
        nodes.kill(*"abc")
        nodes.options = ["--new-hosts", "a=a.test,b=b.test,c=c.test"]
        nodes.start(*"abc")
        self.await_health("abc")
        self.assertEqual([read().kind for read in readers], ["open"] * 2)
        self.command("abc", "set", "new", "value")
        self.assertEqual([next(event.value for event in iter(read, None) if event.kind == "put") for read in readers], [b"value"] * 2)

    def test_an_empty_node_rejoins_with_its_updated_file_after_a_change_of_all_addresses(self) -> None:
        nodes = self.original()
        nodes.join("d", "a")  # changes the layout, and is no keeper
        nodes.wait_ready("d")
        self.await_health("abcd")
        nodes.kill(*"abcd")
        old_hosts = dict(nodes.hosts)
        nodes.plug({"a": 12, "b": 13, "c": 14, "d": 15})
        nodes.options = ["--new-hosts", ",".join(f"{node}={host}" for node, host in nodes.hosts.items())]
        nodes.start(*"abcd")
        self.await_health("abcd")
        self.assertEqual(self.records("abcd"), KEYS)
        nodes.options = []
        for node, host in old_hosts.items():
            nodes.topology_file.write_text(nodes.topology_file.read_text().replace(f'"{host}"', f'"{nodes.hosts[node]}"'))

        nodes.stop("b")
        nodes.wipe("b")
        nodes.start("b")
        self.await_health("abcd")
        self.assertEqual(self.hosts("b"), [nodes.hosts[node] for node in "abcd"])
        self.assertEqual(self.records("b"), KEYS)

    def test_a_node_that_missed_the_move_names_the_option_that_it_needs(self):
        nodes = self.original(shards={"s": list("abc")})
        self.command("abc", "node", "zone", "a", "west")
        nodes.kill(*"abc")
        nodes.plug({"a": 12, "b": 13})
        nodes.options = ["--new-hosts", f"a={nodes.hosts['a']},b={nodes.hosts['b']}"]
        nodes.start(*"ab")
        nodes.options = []
        nodes.start("c")
        nodes.options = eventually(lambda: re.search(r"restart it with (--new-hosts \S+)", nodes.log("c")), "c names the option")[1].split()
        nodes.kill("c")
        nodes.start("c")
        self.await_health("abc")
        self.assertEqual(self.topology("c")["site"], self.topology("a")["site"])
        self.assertEqual(self.records("abc"), KEYS)
