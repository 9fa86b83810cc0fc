"""`history --summary`, and what it costs to store and read a backup."""

import contextlib
import json
import os
import pathlib
import pty
import random
import re
import subprocess
import tempfile
import time
from typing import Any

import distrikv
from nodes import PATIENCE_S, eventually
from system_test import SystemTest


class BackupReads(SystemTest):
    def start(self, *shards: str, options: tuple[str, ...] = ()) -> None:
        self.nodes = self.cluster({shard: ["a"] for shard in shards}, ["a"], start=False)
        self.nodes.options += options
        self.nodes.start("a")
        self.nodes.wait_ready("a")
        self.client = self.enterContext(distrikv.Client([self.nodes.rpc("a")], timeout=PATIENCE_S))
        self.folder = str(self.nodes.folder / "backup")

    def back_up(self) -> Any:
        return json.loads(self.succeeds(self.nodes.cli("backup", self.folder, "--json", "--full-speed")))["point"]

    def summary(self, *options: str) -> str:
        return str(self.succeeds(self.nodes.cli("history", "--prefix", "shop/", "--summary", "--from", self.folder, *options)))

    def test_the_summary_finds_a_mistake_beside_a_queue(self) -> None:
        self.start("s1", "s2")
        self.client.put_many({f"{prefix}/{number}": "tea" for prefix in ("shop/order", "other") for number in range(30)})
        points = [self.back_up()]
        self.assertEqual(self.summary(), "No deletes found\n")
        self.assertIsNone(json.loads(self.summary("--json"))["burst"])
        jobs = [f"shop/job/{number}" for number in range(50)]
        for step in range(18):
            self.client.put_many(dict.fromkeys(jobs, ""))
            self.client.execute([distrikv.delete(job) for job in jobs])
            if prefix := {7: "shop/order/", 12: "other/"}.get(step):
                self.succeeds(self.nodes.cli("del-all", prefix))
            points.append(self.back_up())

        found = json.loads(self.summary("--json"))
        self.assertEqual(found["burst"], {"after": points[7], "point": points[8], "puts": 50, "deletes": 80, "expired": 0, "gap": False})
        self.assertEqual((found["puts"], found["deletes"]), (900, 930))
        self.assertEqual([row["deletes"] for row in found["rows"]], [100] * 3 + [130] + [100] * 5)
        self.assertEqual(self.summary("--since", points[6]["time"], "--until", points[8]["time"]).splitlines(), [
            "AFTER                     PUTS             DELETES",
            f"{points[6]['time']}  50 ++++++++++++  50 --------",
            f"{points[7]['time']}  50 ++++++++++++  80 ------------",
            f"Largest burst of deletes: 80, until {points[8]['time']}",
            f"Last restore point before it: {points[7]['time']} (--point 8)"])

        self.assertFalse(found["routine"])
        queue = self.nodes.cli("history", "--prefix", "shop/job/", "--summary", "--from", self.folder, "--json")
        self.assertTrue(json.loads(self.succeeds(queue))["routine"])
        self.assertIn("look routine", queue.stderr)
        self.assertIn("with --prefix", self.nodes.cli("history", "shop/", "--summary", "--from", self.folder).stderr)

    def test_the_summary_also_names_the_point_before_overwrites(self) -> None:
        self.start("s1", "s2")
        orders = [f"shop/order/{number}" for number in range(3000)]
        self.client.put_many(dict.fromkeys(orders, "tea"))
        points = [self.back_up()]
        for keys in [f"shop/new/{number}" for number in range(4000)], orders:
            self.client.put_many(dict.fromkeys(keys, "wrong"))
            points.append(self.back_up())
        self.client.delete(orders[0])
        points.append(self.back_up())
        self.assertEqual(self.summary().splitlines()[-3:], [
            f"Last restore point before it: {points[2]['time']} (--point 3)",
            f"Largest burst of overwrites: 3000, until {points[2]['time']}",
            f"Last restore point before the overwrites: {points[1]['time']} (--point 2)"])
        burst = json.loads(self.summary("--json", "--since", points[1]["time"]))["overwrite_burst"]
        self.assertEqual((burst["after"], burst["overwrites"]), (points[1], 3000))

        for base in pathlib.Path(self.folder).glob("bases/*"):
            base.unlink()
        self.assertIn("Largest burst of puts: ", self.summary(), "without the first point's keys, any put may be an overwrite")

    def test_the_summary_does_not_count_an_unlock_as_a_delete(self) -> None:
        self.start("s1")
        self.back_up()
        for method in "LOCK", "UNLOCK":
            self.assertEqual(self.nodes.http("a", method, "/v1/files/shop/state", b'{"ID":"1"}').status, 200)
        self.back_up()
        self.assertIn("No deletes found", self.summary())

    def test_the_summary_shows_expiries_and_gaps_apart_from_deletes(self) -> None:
        self.start("s1")
        self.back_up()
        self.client.put("shop/token", "", ttl=0.01)
        eventually(lambda: self.back_up() and json.loads(self.summary("--json"))["expired"] == 1, "the shard deletes the key")
        self.succeeds(self.nodes.cli("shard", "add", "s2", "a"))
        self.back_up()
        self.assertRegex(self.summary(), r"(?s)EXPIRED +GAP\n.* no\n.* yes\nThe backup lacks changes.*\nNo deletes found\n")

    def put_typed(self, keys: list[str], value: str) -> None:
        for first in range(0, len(keys), 1000):
            self.client.execute([distrikv.put(key, value, content_type="application/json") for key in keys[first:first + 1000]])

    def export_cost(self, *selection: str) -> tuple[int, int]:
        """The bytes of the output, which must be the cluster's, and of all other writes."""
        command = self.nodes.command("export", *selection, "--from", self.folder)
        with tempfile.TemporaryFile("w+") as output, subprocess.Popen(command, stdout=output) as process:
            os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
            written = int(re.findall(r"wchar: (\d+)", pathlib.Path(f"/proc/{process.pid}/io").read_text(encoding="ascii"))[0])
            output.seek(0)
            text = output.read()
        self.assertTrue(text and text == self.succeeds(self.nodes.cli("export", *selection)))
        return len(text), written - len(text)

    def test_the_scratch_of_an_export_follows_its_output(self) -> None:
        self.start("s1")
        source = random.Random(1)
        keys = [source.randbytes(8).hex() for _ in range(50_000)]
        self.put_typed(keys[:20_000], "b" * 100)
        self.back_up()
        self.put_typed(keys[20_000:], "l" * 100)
        self.back_up()
        output, scratch = self.export_cost()
        self.assertLess(scratch, 10 * output)
        for selection in [keys[0]], [keys[-1]], ["--start", "7f", "--end", "81"]:
            self.assertLess(self.export_cost(*selection)[1], 300_000, "more than two empty files")

    def test_overwritten_and_deleted_values_take_no_scratch(self) -> None:
        self.start("s1")
        self.back_up()
        keys = [f"job/{number}" for number in range(200)]
        self.put_typed(keys, "v" * 100_000)
        self.put_typed(keys[::2], "done")
        self.client.execute([distrikv.delete(key) for key in keys[1::2]])
        self.back_up()
        self.assertLess(self.export_cost()[1], 300_000)

    def test_the_meters_count_keys_and_not_their_content_types(self) -> None:
        self.start("s1")
        self.put_typed([f"k{number}" for number in range(2000)], "v" * 1000)
        self.back_up()
        self.succeeds(self.nodes.cli("del-all", "--everything"))
        screen, terminal = pty.openpty()
        self.addCleanup(os.close, screen)
        with subprocess.Popen(self.nodes.command("export", "--from", self.folder), stdout=subprocess.PIPE, stderr=terminal) as process:
            assert process.stdout
            process.stdout.readline()
            time.sleep(0.3)  # a meter appears after 250 ms
            process.communicate()
        subprocess.run(self.nodes.command("restore", self.folder, "--max-rate", "2MiB"), stderr=terminal, timeout=PATIENCE_S, check=True)
        os.close(terminal)
        shown = ""
        with contextlib.suppress(OSError):
            while part := os.read(screen, 4096):
                shown += part.decode()
        self.assertRegex(shown, r"(?s)Exporting: \d+ of about 2000 records.*Restoring: \d+ of about 2000 records")

    def test_a_run_says_when_it_stores_all_data_again(self) -> None:
        self.start("s1", options=("--log-retain=0", "--log-segment=1MiB", "--memtable-log=1MiB"))
        self.back_up()
        self.client.put("hot", "1")
        self.assertNotIn("stored all data", self.nodes.cli("backup", self.folder).stderr)
        first_segment = min(self.nodes.data("a").glob("shard-*/log-0*"))
        self.nodes.stop("a")  # a primary keeps its log for a while after a backup
        self.nodes.start("a")
        self.nodes.wait_ready("a")
        eventually(lambda: self.client.put("hot", "v" * 1_000_000) and not first_segment.exists(), "the log is trimmed")
        done = self.nodes.cli("backup", self.folder, "--json")
        self.assertRegex(done.stderr, "stored all data of shard s1 again.*--follow.*--log-retain")
        self.assertEqual(json.loads(self.succeeds(done))["lost_logs"], ["s1"])
