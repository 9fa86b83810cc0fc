"""The Compose file and the growth of a one-node store, as gateway/docs/install.md describes them, in network namespaces."""

import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import tempfile

import yaml
from manual import Page
from named_machines import NETWORK, NamedMachines, isolate
from nodes import PATIENCE_S, PROGRAMS, ROOT, eventually
from system_test import RELEASES, SystemTest

DOCKER = ROOT / "scripts/docker"
PATH = f"{PROGRAMS}:{os.environ['PATH']}"


class Deployments(SystemTest):
    def machines(self, *nodes: str, named: bool) -> NamedMachines:
        isolate()
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        cluster = NamedMachines(folder, {}, nodes, named=named)
        self.addCleanup(self.print_logs, cluster)
        self.addCleanup(cluster.close)
        return cluster

    def start(self, cluster: NamedMachines, node: str, command: list[str], **variables: str) -> None:
        cluster.launch(node, [*cluster.launcher(node), *command], cwd=cluster.folder, env={"PATH": PATH, **variables})

    def on(self, cluster: NamedMachines, node: str, *command: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([*cluster.launcher(node), *command], env={"PATH": PATH}, capture_output=True, text=True, check=False)

    def start_store(self, cluster: NamedMachines) -> None:
        self.start(cluster, "node-1", ["distrikvd", "--data", "node-1"])
        eventually(lambda: "ready: http://127.0.0.1:8080" in cluster.log("node-1"), "the store listens")
        eventually(lambda: self.on(cluster, "node-1", "distrikv", "set", "city", "Delhi").returncode == 0, "the store serves")

    def start_container(self, cluster: NamedMachines, name: str, compose: dict, *command: str) -> None:
        """Runs the image's entry point with the service's environment, volume and configs, and by default its command."""
        image = dict(line.split(" ", 1) for line in (DOCKER / "Dockerfile").read_text().splitlines() if line[:1].isupper())
        service, root = compose["services"][name], cluster.folder / name
        [volume] = service["volumes"]
        self.assertEqual(volume, f"{name}:{image['VOLUME']}")
        (root / image["VOLUME"].lstrip("/")).mkdir(parents=True, exist_ok=True)
        for config in service["configs"]:
            target = root / config["target"].lstrip("/")
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(DOCKER / compose["configs"][config["source"]]["file"], target)
        shutil.copy(cluster.folder / "hosts", root / "etc")
        mounts = f'mount -n --bind {name}/var/lib /var/lib; mount -n --bind {name}/etc /etc; exec "$@"'
        self.start(cluster, name, ["unshare", "--mount", "sh", "-ec", mounts, "sh", *json.loads(image["ENTRYPOINT"]),
                                   *(command or service["command"])],
                   **dict(word.split("=") for word in shlex.split(image["ENV"])) | service["environment"])

    def test_the_compose_nodes_serve_and_return_on_other_addresses(self) -> None:
        compose = yaml.safe_load((DOCKER / "compose.yaml").read_text())
        services = compose["services"]
        cluster = self.machines(*services, named=False)

        def up() -> None:
            cluster.set_names({name: [cluster.addresses[name]] for name in services})
            for name in services:
                self.start_container(cluster, name, compose)
            for name, service in services.items():
                eventually(lambda: self.on(cluster, name, *service["healthcheck"]["test"][1:]).returncode == 0, f"{name} is healthy")
            eventually(lambda: "All is well" in self.on(cluster, "kv-1", "distrikv", "status").stdout, "all is well")

        [steps] = (block for block in Page(ROOT / "gateway/docs/install.md").blocks("sh") if "docker compose" in block)
        first, *command = steps.splitlines()[0].partition("#")[0].partition("--rm")[2].split()
        self.start_container(cluster, first, compose, *command)
        self.assertEqual(cluster.processes[first].wait(PATIENCE_S), 0)
        up()
        eventually(lambda: cluster.http("kv-1", "PUT", "/v1/kv/city", b"Delhi").status < 300, "the key is stored")
        cluster.kill(*services)
        cluster.plug({"kv-1": 3, "kv-2": 4, "kv-3": 2})
        up()
        for name in services:  # curl follows no redirect here
            eventually(lambda: self.on(cluster, name, "curl", "-s", "http://127.0.0.1:8080/v1/kv/city").stdout == "Delhi",
                       f"{name} serves the key")

    def test_a_one_node_store_that_a_command_has_changed_moves_with_new_hosts(self) -> None:
        cluster = self.machines("node-1", named=True)
        self.start_store(cluster)
        self.succeeds(self.on(cluster, "node-1", "distrikv", "shard", "add", "second", "node-1"))
        for variables in ({"DISTRIKVD_NEW_HOSTS": "node-1=node-1.test", "DISTRIKVD_INSECURE": "true"}, {}):
            self.assertEqual(cluster.stop("node-1"), 0)
            self.start(cluster, "node-1", ["distrikvd", "--data", "node-1"], **variables)
            cluster.wait_healthy()
            self.assertEqual(self.succeeds(cluster.cli("get", "city")), "Delhi")

    def assert_refuses_to_be_open(self, cluster: NamedMachines, node: str, *options: str) -> None:
        self.start(cluster, node, ["distrikvd", "--data", node, *options])
        self.assertEqual(cluster.processes[node].wait(PATIENCE_S), 2)
        self.assertRegex(cluster.log(node).splitlines()[-1], "--credentials .*--insecure")

    def test_a_node_is_open_to_the_network_only_on_request(self) -> None:
        cluster = self.machines("node-1", "node-2", named=False)
        host, other = cluster.hosts.values()
        cluster.topology_file.write_text(self.succeeds(cluster.cli("topology", "new", "--hosts", host)))
        for options in (["--host", host], ["--listen", "0.0.0.0"], ["--initial-hosts", f"{host},{other}"],
                        ["--topology", str(cluster.topology_file), "--node", "node-" + host.replace(".", "-")]):
            self.assert_refuses_to_be_open(cluster, "node-1", *options)
            self.assertFalse((cluster.folder / "node-1").exists())

        self.start_store(cluster)
        cluster.stop("node-1")
        self.assert_refuses_to_be_open(cluster, "node-1", "--host", host)
        for options in ["--insecure"], []:
            self.start(cluster, "node-1", ["distrikvd", "--data", "node-1", "--host", host, *options])
            eventually(lambda: cluster.http("node-1", "GET", "/v1/kv/city").body == b"Delhi", "the store is open")
            self.assert_refuses_to_be_open(cluster, "node-2", "--node", "node-2", "--host", other, "--join", cluster.rpc("node-1"))
            self.assertEqual(len(cluster.http("node-1", "GET", "/v1/topology").json()["nodes"]), 1)
            cluster.stop("node-1")

    def test_a_first_start_that_is_killed_at_any_step_leaves_the_folder_closed(self) -> None:
        self.require_strace()
        cluster = self.machines("node-1", named=False)
        data, renames = cluster.folder / "node-1", "?rename,renameat,renameat2"
        for step in range(1, 20):
            shutil.rmtree(data, ignore_errors=True)
            self.start(cluster, "node-1", ["strace", "-o", os.devnull, "-e", f"inject={renames}:signal=KILL:when={step}",
                                           "distrikvd", "--data", "node-1"])
            cluster.processes["node-1"].wait(PATIENCE_S)
            self.assert_refuses_to_be_open(cluster, "node-1", "--listen", "0.0.0.0")
            if (data / "shard-main").exists():
                return
            self.start(cluster, "node-1", ["distrikvd", "--data", "node-1"], DISTRIKVD_CREDENTIALS="")
            self.assertEqual(cluster.processes["node-1"].wait(PATIENCE_S), 2)
        self.fail("the node never got as far as its shard")

    def test_an_empty_store_beyond_loopback_serves_only_after_init(self) -> None:
        cluster = self.machines("node-1", named=False)
        self.start(cluster, "node-1", ["distrikvd", "--data", "node-1", "--host", cluster.hosts["node-1"], "--insecure"])
        advice = eventually(lambda: re.search(r"run: (distrikvd --data /.* --init)", cluster.log("node-1")), "the log has the command")
        eventually(lambda: "--init" in cluster.cli("status", "--timeout", "2").stdout, "status names the option")
        self.assertEqual(cluster.cli("get", "city", "--timeout", "1").returncode, 3)
        self.succeeds(self.on(cluster, "node-1", "sh", "-c", advice[1]))
        cluster.wait_ready("node-1")
        self.succeeds(cluster.cli("set", "city", "Delhi"))

    def test_an_open_store_of_a_release_starts_after_an_upgrade_and_a_downgrade(self) -> None:
        released = self.release(RELEASES[-1])
        cluster = self.machines("node-1", named=False)
        for number, programs in enumerate([released, PROGRAMS, PROGRAMS, released], 1):
            self.start(cluster, "node-1", ["distrikvd", "--data", "node-1", "--listen", "0.0.0.0", *["--insecure"] * (number == 1)],
                       PATH=f"{programs}:{PATH}", DISTRIKVD_CREDENTIALS="")
            cluster.wait_ready("node-1")
            self.assertEqual(self.succeeds(self.on(cluster, "node-1", "distrikv", "incr", "starts")).strip(), str(number))
            self.assertEqual(cluster.stop("node-1"), 0)
            if number == 2:
                (cluster.folder / "node-1/exposure").unlink()  # folders from before 0.9.0 lack it

    def test_a_one_node_store_grows_by_the_steps_of_the_manual(self) -> None:
        cluster = self.machines("node-1", "node-2", "node-3", named=False)
        cluster.plug({"node-1": 11, "node-2": 12, "node-3": 13})
        page = Page(ROOT / "gateway/docs/install.md")
        first, second = (block.replace("10.0.0.", NETWORK + "1") for block in page.blocks("ini") if block.split()[0] in ("host", "node"))
        [commands] = (block.replace("10.0.0.", NETWORK + "1") for block in page.blocks("sh") if "add-copy" in block)

        def start_with(node: str, options: str) -> None:
            (cluster.folder / f"{node}.toml").write_text(f'data = "{node}"\n{options}')
            self.start(cluster, node, ["distrikvd", "--config", f"{node}.toml"])

        self.start_store(cluster)
        self.assertRaises(ConnectionRefusedError, cluster.http, "node-1", "GET", "/healthz")
        self.assertEqual(cluster.stop("node-1"), 0)

        start_with("node-1", first)
        start_with("node-2", second)
        start_with("node-3", second.replace("node-2", "node-3").replace(cluster.hosts["node-2"], cluster.hosts["node-3"]))
        cluster.wait_ready(*cluster.hosts)
        self.succeeds(self.on(cluster, "node-1", "sh", "-ec", commands))
        cluster.wait_healthy()

        cluster.kill("node-1")
        eventually(lambda: cluster.http("node-3", "GET", "/v1/kv/city").body == b"Delhi", "the replica has taken over")
        shutil.rmtree(cluster.folder / "node-1")
        start_with("node-1", f'{first}node = "node-1"\njoin = ["{cluster.rpc("node-2")}"]')
        cluster.wait_healthy()
        eventually(lambda: cluster.http("node-1", "GET", "/v1/kv/city?read=replica").body == b"Delhi", "node-1 has the key again")
