"""Options from the command line, the environment and a file; JSON logs; sd_notify."""

import json
import os
import socket
import subprocess

from nodes import PATIENCE_S, eventually, request
from system_test import SystemTest


class NodeOptions(SystemTest):
    def setUp(self) -> None:
        self.machine = self.cluster({}, [], start=False)
        self.machine.prepares_starts = False
        self.folder, self.network = self.machine.folder, self.machine.network
        self.config = self.folder / "node.toml"
        self.log = self.folder / "node.log"

    def start(self, *options: str, **variables: str) -> subprocess.Popen[bytes]:
        self.log.unlink(missing_ok=True)
        return self.machine.launch("node", self.machine.command_line("node", options), cwd=self.folder, env=os.environ | variables)

    def refusal(self, *options: str, **variables: str) -> str:
        node = self.start(*options, **{"DISTRIKVD_HOST": self.network + "9", **variables})
        self.assertEqual(node.wait(PATIENCE_S), 2)
        return self.log.read_text()

    def test_the_help_and_the_refusal_agree_on_the_name_of_a_one_node_store(self) -> None:
        self.assertIn("For a new one-node store, omit --node", self.refusal("--data", "data", "--node", "mine"))
        self.assertEqual(self.start("--help").wait(PATIENCE_S), 0)
        self.assertIn("Omit it for a new one-node store", " ".join(self.log.read_text().split()))

    def test_the_command_line_overrides_the_environment_which_overrides_the_file(self) -> None:
        self.config.write_bytes(f'\ufeffdata = "from-file"\r\nhost = "{self.network}1"\r\nmax_value = 5\r\nforward = true\r\n'
                                'allow-origin = ["https://file.example"]\r\n'.encode())
        self.start("--host", self.network + "3", DISTRIKVD_CONFIG="node.toml", DISTRIKVD_HOST=self.network + "2", DISTRIKVD_DATA="",
                   DISTRIKVD_ALLOW_ORIGIN="https://a.example, https://b.example\r", DISTRIKVD_PROT="1")
        node = self.network + "3:8080"
        eventually(lambda: request(node, "GET", "/readyz").status == 200, "the node is ready")
        self.assertTrue((self.folder / "from-file/node.json").exists())
        self.assertEqual(request(node, "PUT", "/v1/kv/k", b"123456").status, 413)
        self.assertEqual(request(node, "PUT", "/v1/kv/k", b"1", {"Origin": "https://b.example"}).status, 201)
        self.assertEqual(request(node, "PUT", "/v1/kv/k", b"1", {"Origin": "https://file.example"}).status, 403)
        self.assertIn("warning ignoring the environment variable DISTRIKVD_PROT", self.log.read_text())

    def test_a_leading_zero_does_not_make_a_number_octal(self) -> None:
        self.start("--data", "data", "--host", self.network + "3", "--memory", "0400MiB", DISTRIKVD_HTTP_PORT="08081")
        eventually(lambda: request(self.network + "3:8081", "GET", "/readyz").status == 200, "the node is ready")
        self.assertIn("memory budget: 400 MiB", self.log.read_text())

    def test_a_mistake_in_the_file_is_reported_with_its_line_and_key(self) -> None:
        for line, message in [
                ('log-levle = "info"', "log-levle: unknown key"), ('config = "other"', "config: unknown key"),
                ('log-level = "loud"', "log-level: loud not in"), ("log-level = info", "log-level = info: "),
                ('memtable = "1 parsec"', "memtable: "), ("memtable = 1.5", "memtable: must be text"),
                ('forward = "maybe"', 'forward: invalid value "maybe"; use true or false'), ("node = true", "node: must be text"),
                ('node = ["a", "b"]', "node: takes one value"), ('join = ["nowhere"]', "join: "),
                ('node = "a\\u0000b"', "node: must not contain control"), ("[cluster]", "cluster: this file has no sections"),
                ('data = "again"', 'data = "again": ')]:
            with self.subTest(line):
                self.config.write_text(f'data = "data"\n{line}\n')
                self.assertIn(f"node.toml:2: {message}", self.refusal("--config", "node.toml"))
        self.assertFalse((self.folder / "data").exists())

    def test_threads_are_a_number_or_auto(self) -> None:
        for value in "0", "65", "-1", "2.5", "3x", "all", "", "9" * 30:
            self.assertIn("--threads: must be a number from 1 to 64, or auto", self.refusal("--data", "data", "--threads", value))
        self.assertIn("DISTRIKVD_THREADS: must be a number", self.refusal("--data", "data", DISTRIKVD_THREADS="many"))
        self.config.write_text('threads = "auto"\n')
        self.machine.launcher = lambda _: ["taskset", "--cpu-list", str(min(os.sched_getaffinity(0)))]
        self.start("--config", "node.toml", "--data", "data", "--host", self.network + "2", DISTRIKVD_THREADS="")
        self.wait_for_line(self.machine, "node", "request threads: 1 (--threads auto); ")

    def test_other_mistakes_name_their_source(self) -> None:
        self.assertIn("DISTRIKVD_LOG_FORMAT: xml not in", self.refusal("--data", "data", DISTRIKVD_LOG_FORMAT="xml"))
        self.assertIn("requires --credentials", self.refusal("--data", "data", DISTRIKVD_SECURITY="allow"))
        self.assertIn("node.toml: cannot be read: No such file", self.refusal("--config", "node.toml"))
        self.assertIn("must name a file", self.refusal("--data", "data", "--config", ""))
        for content, message in [('data = "d"'.encode("utf-16"), "save it as UTF-8"), (b"a." * 10_000, "larger than 16 KiB"),
                                 (b'log-level = "info"\nlog_level = "error"', "is also set as log-level")]:
            self.config.write_bytes(content)
            self.assertIn(message, self.refusal("--config", "node.toml"))
        self.assertEqual(self.start("--version", DISTRIKVD_CONFIG="node.toml").wait(PATIENCE_S), 0)

    def test_a_new_node_refuses_an_empty_or_misspelt_credentials_variable(self) -> None:
        mistakes = {"DISTRIKVD_CREDENTIALS": "", "DISTRIKVD_CREDENTIAL": "dir", "DISTRIKVD_CERDENTIALS": "dir",
                    "DISTRIKVD_CREDENTIALS_DIR": "dir", "DISTRIKD_CREDENTIALS": "dir"}
        for name, value in mistakes.items():
            self.assertRegex(self.refusal("--data", "data", **{name: value}), f"error the environment variable {name} .*--insecure")
        self.assertFalse((self.folder / "data").exists())
        harmless = {"DISTRIKVD_ZONE": "", "DISTRIKVD_PORT": "tcp://10.0.0.1:8080", "DISTRIKV_CREDENTIALS": "admin.json",
                    "DISTRIBUTION_CREDENTIALS": "other"}
        for folder, variables in ("data", harmless), ("data", mistakes), ("other", mistakes | {"DISTRIKVD_INSECURE": "true"}):
            self.start("--data", folder, "--host", self.network + "1", **variables)
            self.wait_for_line(self.machine, "node", "ready:")
            self.machine.stop("node")

    def test_init_is_only_for_the_command_line(self) -> None:
        self.config.write_text('data = "data"\ninit = true\n')
        self.assertIn("init: unknown key", self.refusal("--config", "node.toml"))

    def test_json_logs_keep_any_text_inside_the_message(self) -> None:
        name = 'x","level":"info"}\n{\\ é %v {}'
        output = self.refusal("--data", "data", "--node", "a", "--log-format", "json", "--topology", name + os.fsdecode(b"\xff"))
        [line] = map(json.loads, output.splitlines())
        self.assertEqual((list(line), line["level"]), (["time", "level", "message"], "error"))
        self.assertIn(name + "\ufffd", line["message"])

    def listen_as_systemd(self) -> socket.socket:
        systemd = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        systemd.bind(str(self.folder / "notify"))
        systemd.settimeout(PATIENCE_S)
        return systemd

    def test_systemd_hears_ready_alone_from_a_removed_node_and_so_does_not_restart_it(self) -> None:
        cluster = self.cluster({"s": ["a"]}, ["a"])
        cluster.join("b", "a")
        cluster.wait_ready("b")
        cluster.stop("b")
        self.succeeds(cluster.cli("node", "remove", "b"))
        systemd = self.listen_as_systemd()
        node = self.start("--data", str(cluster.data("b")), "--join", cluster.rpc("a"), NOTIFY_SOCKET=str(self.folder / "notify"))
        self.assertEqual(node.wait(PATIENCE_S), 0)
        self.assertEqual(systemd.recv(4096), b"STATUS=starting")
        self.assertEqual(systemd.recv(4096), b"READY=1\nSTATUS=removed from the cluster")

    def test_systemd_hears_on_an_abstract_socket(self) -> None:
        systemd = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        systemd.bind(f"\0{self.folder}")
        systemd.settimeout(PATIENCE_S)
        self.start("--data", "data", "--host", self.network + "1", NOTIFY_SOCKET=f"@{self.folder}")
        self.assertEqual(systemd.recv(4096), b"STATUS=starting")

    def test_systemd_hears_short_messages_despite_many_shards_and_a_long_error(self) -> None:
        systemd = self.listen_as_systemd()
        cluster = self.cluster({f"s{number}".ljust(63, "x"): ["a"] for number in range(64)}, ["a"], start=False)
        for topology, start in (str(cluster.topology_file), "READY=1\nSTATUS=http://"), ("é/" * 2000, "STATUS="):
            self.start("--data", f"data-{len(topology)}", "--node", "a", "--topology", topology, NOTIFY_SOCKET=str(self.folder / "notify"))
            self.assertEqual(systemd.recv(4096), b"STATUS=starting")
            message = systemd.recv(1 << 16)
            self.machine.kill("node")
            self.assertLess(len(message), 1024)
            self.assertTrue(message.decode().startswith(start), message)

    def test_systemd_hears_when_the_node_is_ready_and_when_it_stops(self) -> None:
        systemd = self.listen_as_systemd()
        node = self.start("--data", "data", "--host", self.network + "1", NOTIFY_SOCKET=str(self.folder / "notify"))
        self.assertEqual(systemd.recv(4096), b"STATUS=starting")
        self.assertRegex(systemd.recv(4096), rb"^READY=1\nSTATUS=.*node-1")
        self.assertEqual(request(self.network + "1:8080", "GET", "/healthz").status, 200)
        node.terminate()
        self.assertRegex(systemd.recv(4096), rb"^STOPPING=1\n")
        self.assertEqual(node.wait(PATIENCE_S), 0)
