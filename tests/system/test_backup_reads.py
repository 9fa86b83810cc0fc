"""`history --summary`, and what it costs to store and read a backup."""

import json
from typing import Any

import distrikv
from nodes import PATIENCE_S, eventually
from system_test import SystemTest


class BackupReads(SystemTest):
    def start(self, *shards: str, **options: Any) -> None:
        self.nodes = self.cluster({shard: ["a"] for shard in shards}, ["a"], **options)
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

    def test_the_summary_shows_expiries_and_gaps_apart_from_deletes(self) -> None:
        self.start("s1")
        self.back_up()
        self.client.put("shop/token", "", ttl=0.01)
        eventually(lambda: self.back_up() and json.loads(self.summary("--json"))["expired"] == 1, "the shard deletes the key")
        self.succeeds(self.nodes.cli("shard", "add", "s2", "a"))
        self.back_up()
        self.assertRegex(self.summary(), r"(?s)EXPIRED +GAP\n.* no\n.* yes\nThe backup lacks changes.*\nNo deletes found\n")
