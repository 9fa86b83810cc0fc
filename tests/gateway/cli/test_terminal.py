"""Text from users and nodes never reaches a terminal as control characters."""

import contextlib
import json
import os
import pty
import re
import subprocess
import tty

from distrikv.errors import BadRequest, error_of
from one_node import PROGRAMS, OneNodeTest

HOSTILE = "ä\x1b]0;title\x07\r\x7f\x9b2J\u202e"
CONTROLS = "[\x00-\x08\x0b-\x1f\x7f-\x9f\u202e]"


class TerminalTest(OneNodeTest):
    def on_terminal(self, *arguments, text=""):
        """Everything that the command prints. It must fit the terminal's buffer."""
        screen, terminal = pty.openpty()
        tty.setraw(terminal)
        subprocess.run([os.path.join(PROGRAMS, "distrikv"), "--node", self.node, *arguments], input=text.encode(),
                       stdout=terminal, stderr=terminal, timeout=60, check=False)
        os.close(terminal)
        shown = b""
        with open(screen, "rb", buffering=0) as file, contextlib.suppress(OSError):  # EIO at the end
            while chunk := file.read(4096):
                shown += chunk
        return re.sub("\r\x1b\\[K(Waiting for [^\r]*)?", "", shown.decode())

    def test_records_are_escaped(self):
        self.distrikv("set", HOSTILE, HOSTILE + "\n\tend")
        self.assertEqual(self.on_terminal("get", HOSTILE), r"ä\x1b]0;title\x07\r\x7f\xc2\x9b2J\xe2\x80\xae" + "\n\tend\n")
        self.assertEqual(self.distrikv("get", HOSTILE).stdout.decode(), HOSTILE + "\n\tend")
        self.assertIn("msgpack is binary", self.on_terminal("export", "--format", "msgpack"))
        batch = json.dumps({"operations": [{"op": "get", "key": HOSTILE}]})
        for command in (["get", HOSTILE, "--json"], ["scan", "--json"], ["export"], ["batch"]):
            with self.subTest(command=command):
                shown = self.on_terminal(*command, text=batch)
                self.assertNotRegex(shown, CONTROLS)
                record = json.JSONDecoder().raw_decode(shown, shown.index("{"))[0]
                self.assertEqual(record.get("results", [record])[0]["value"], HOSTILE + "\n\tend")

    def test_the_spared_queues_of_a_range_delete_are_escaped(self):
        name = "jobs/\x9b2J\u202e"
        self.distrikv("queue", "add", name, "value")
        body = self.cluster.http("a", "DELETE", "/v1/kv?prefix=jobs/").body.decode()
        self.assertNotRegex(body, CONTROLS)
        self.assertEqual(json.loads(body)["spared_queues"], [name])

    def test_status_is_narrow_only_on_a_terminal(self):
        def columns(shown):
            return re.split(r"  +", re.sub("\x1b\\[\\d+m", "", shown).splitlines()[0])

        narrow = ["NODE", "SHARD", "ROLE", "STATE", "LAG", "IN SYNC", "LIVE / ALLOCATED", "SCRUBBED"]
        wide = [*narrow[:4], "EPOCH", "HEAD", "COMMIT", *narrow[4:6], "LEASE", *narrow[6:]]
        self.assertEqual(columns(self.on_terminal("status")), narrow)
        self.assertEqual(columns(self.on_terminal("status", "--wide")), wide)
        self.assertEqual(columns(self.distrikv("status").stdout.decode()), wide)

    def test_a_finding_has_a_line_for_each_part_only_on_a_terminal(self):
        name = "a-node-that-never-starts"
        self.distrikv("node", "add", name, "--host", self.node.partition(":")[0],
                      "--http=7011", "--rpc=7012", "--events=7013", "--peer=7014", "--watch=7015")
        self.addCleanup(self.distrikv, "node", "remove", name)
        shown = re.sub("\x1b\\[\\d+m", "", self.on_terminal("status", "--timeout=2"))
        self.assertLessEqual(max(map(len, shown.splitlines())), 100)
        self.assertRegex(shown, rf"(?s)\nPROBLEM +{name} is unreachable .*\[node_unreachable]\n  Impact +It holds no copy.*\n"
                                rf"  To do +1\. Start {name} .*\n +distrikv node remove {name} --node {self.node}\n")
        self.assertTrue(shown.endswith("\nDegraded, but every shard accepts writes: 1 of 2 nodes reachable, 1 of 1 shards available.\n"), shown)
        last_line = self.distrikv("status", "--timeout=2").stdout.decode().splitlines()[-1]
        self.assertRegex(last_line, f"^! {name} is unreachable .* It holds no copy.* run: distrikv node remove {name}$")

    def test_errors_are_escaped(self):
        batch = json.dumps({"operations": [{"op": "get", "key": "k", HOSTILE + "\nforged": 1}]})
        for command in (["batch"], ["batch", "--json"], [HOSTILE], ["get", "k", HOSTILE], ["get", "k", f"--{HOSTILE}"],
                        ["del", "k", "--if-version", HOSTILE], ["failover", HOSTILE], ["shard", "remove", HOSTILE],
                        ["check", HOSTILE]):
            with self.subTest(command=command):
                shown = self.on_terminal(*command, text=batch)
                self.assertIn("title", shown)
                self.assertNotRegex(shown, CONTROLS + "|\nforged")

    def test_the_python_clients_errors_are_escaped(self):
        self.assertEqual(str(error_of(BadRequest.code, HOSTILE)), r"ä\x1b]0;title\x07\r\x7f\x9b2J\u202e")

    def test_the_nodes_log_is_escaped(self):
        for log_format in ("text", "json"):
            log = subprocess.run([os.path.join(PROGRAMS, "distrikvd"), "--topology", self.folder / HOSTILE, "--node", "a",
                                  "--data", self.folder / "other", "--log-format", log_format],
                                 capture_output=True, timeout=60, check=False).stderr.decode()
            self.assertIn("title", log)
            self.assertNotRegex(log, CONTROLS)
