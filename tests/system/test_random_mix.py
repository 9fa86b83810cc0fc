"""Two teams mix waits, hang-ups, a dead shard and large values at random. A bystander is served throughout, and afterwards
every budget is back at zero. DISTRIKV_SEED chooses another mix, and DISTRIKV_ROUNDS a longer one."""

import contextlib
import json
import os
import random
import re
import sys
from collections.abc import Callable

import distrikv
from nodes import NO_ANSWER, PATIENCE_S, Cluster, poll
from system_test import SystemTest
from teams import IF_MISSING, Team, response_of, start_small, tag_in

SEED = int(os.environ.get("DISTRIKV_SEED", "5"))
ROUNDS = int(os.environ.get("DISTRIKV_ROUNDS", "2"))
OPEN_FILES = 512
MAX_BURSTS = 4  # at once. Their waits exceed a node's slots, and their transfers its memory
WAITS, TRANSFERS = 120, 4
LARGE, MEDIUM = b"L" * 900_000, b"M" * 100_000
GAUGES = r"^distrikv_(?:budget_used|budget_waiting_requests|http_streams|http_waiting_requests)\b.*"


def batch_of_gets(key: str) -> bytes:
    return json.dumps({"operations": [{"op": "get", "key": key}]}).encode()


# How often a burst does what, with the keys of one hash tag. It reads no answer.
BURSTS: dict[str, tuple[int, Callable[[Team, str], object]]] = {
    "key waits": (WAITS, lambda team, tag: team.send("GET", f"/v1/kv/{tag}never?wait=1h")),
    "prefix waits": (WAITS, lambda team, tag: team.send("GET", f"/v1/kv?prefix={tag}never&wait=1h", None, {"If-None-Match": '"0-0"'})),
    "lock waits": (WAITS, lambda team, tag: team.send("PUT", f"/v1/kv/{tag}large?wait=1h", LARGE[:15_000], IF_MISSING)),
    "large lock waits": (TRANSFERS, lambda team, tag: team.send("PUT", f"/v1/kv/{tag}large?wait=1h", MEDIUM, IF_MISSING)),
    "job waits": (TRANSFERS, lambda team, tag: team.send("GET", f"/v1/kv/{tag}job?wait=1h", stalls=True)),
    "idle watches": (WAITS, lambda team, tag: team.send("GET", f"/v1/watch?prefix={tag}never")),
    "stalled watches": (TRANSFERS, lambda team, tag: team.send("GET", f"/v1/watch?prefix={tag}job", stalls=True)),
    "stalled copies": (TRANSFERS, lambda team, tag: team.send("GET", f"/v1/watch?prefix={tag}large&initial=true", stalls=True)),
    "downloads": (TRANSFERS, lambda team, tag: team.send("GET", f"/v1/kv/{tag}large?forward=true", stalls=True)),
    "uploads": (TRANSFERS, lambda team, tag: team.send("PUT", f"/v1/kv/{tag}upload?forward=true", LARGE[:20_000],
                                                       {"Content-Length": str(len(LARGE))})),
    "scans": (TRANSFERS, lambda team, tag: team.send("GET", f"/v1/kv?prefix={tag}large", stalls=True)),
    "batches": (TRANSFERS, lambda team, tag: team.send("POST", "/v1/batch", batch_of_gets(f"{tag}large"), stalls=True)),
    "rpc waits": (1, lambda team, tag: team.send_rpc(distrikv.get(f"{tag}never"), WAITS, wait_ms=60_000)),
    "rpc downloads": (2, lambda team, tag: team.send_rpc(distrikv.get(f"{tag}large"), 10, stalls=True)),
    "subscribers": (2, lambda team, tag: team.subscribe(f"k{tag}job", stalls=True)),
}


def gauges_above_zero(cluster: Cluster) -> list[str]:
    pages = {node: cluster.http(node, "GET", "/metrics").body.decode() for node in cluster.running()}
    assert all("distrikv_budget_used" in page for page in pages.values()), pages
    return [f"{node}: {line}" for node, page in pages.items() for line in re.findall(GAUGES, page, re.MULTILINE)
            if float(line.split()[-1]) != 0]


class RandomMix(SystemTest):
    def setUp(self) -> None:
        self.nodes = self.cluster({"healthy": ["a"], "mortal": ["b"]}, ["a"], start=False)
        start_small(self.nodes, OPEN_FILES)
        self.tags = [tag_in(self.nodes, shard) for shard in ("healthy", "mortal")]
        self.client = self.enterContext(distrikv.Client(self.nodes.rpc("a"), PATIENCE_S))
        self.client.put_many({f"{tag}large": LARGE for tag in self.tags})
        self.choice = random.Random(SEED)
        self.bursts: list[Team] = []

    def disturb(self, name: str) -> None:
        if len(self.bursts) == MAX_BURSTS:
            self.bursts.pop(self.choice.randrange(MAX_BURSTS)).close()
        number, tag = self.choice.randint(1, 2), self.choice.choice(self.tags)
        print(f"team {number}: {name} of {tag}; running: {self.nodes.running()}", file=sys.stderr)
        self.bursts.append(self.enterContext(Team(self.nodes, number)))
        count, send = BURSTS[name]
        for _ in range(count):
            with contextlib.suppress(*NO_ANSWER):
                send(self.bursts[-1], tag)
        if self.choice.random() < 0.5:
            self.client.put(f"{self.tags[0]}job", LARGE)
            self.client.delete(f"{self.tags[0]}job")
        if self.choice.random() < 0.2:
            (self.nodes.kill if "b" in self.nodes.running() else self.nodes.start)("b")

    def serve_bystander(self, key: str) -> None:
        with Team(self.nodes, 0) as team:
            path = f"/v1/kv/{key}"
            waiting = [team.send("GET", f"{path}?wait=1h"),
                       team.send("GET", f"/v1/kv?prefix={key}&wait=1h", None, {"If-None-Match": '"0-0"'})]
            self.assertEqual(team.ask_rpc(distrikv.get(key), wait_ms=10).code, distrikv.errors.NOT_FOUND)
            locked = team.ask("PUT", f"{path}?wait=1h", MEDIUM, IF_MISSING)
            self.assertEqual(locked.status, 201, locked.body)
            for answer in (*map(response_of, waiting), team.ask("GET", path), team.ask("GET", f"/v1/kv?prefix={key}"),
                           team.ask("POST", "/v1/batch", batch_of_gets(key))):
                self.assertTrue(MEDIUM in answer.body, (answer.status, answer.body[:300]))
            self.assertTrue(team.ask_rpc(distrikv.get(key)).value == MEDIUM)
            self.assertIn("synced", team.watch(f"prefix={key}&initial=true"))
            self.assertEqual(team.ask("DELETE", path).status, 204)

    def test_a_bystander_is_served_and_every_budget_returns_to_zero(self) -> None:
        key = f"{self.tags[0]}bystander"
        with Team(self.nodes, 0) as bystander:
            events = bystander.watch(f"prefix={key}")
            self.assertEqual(next(events), "open")
            for name in self.choice.sample(list(BURSTS) * ROUNDS, len(BURSTS) * ROUNDS):
                self.disturb(name)
                self.serve_bystander(key)
                self.assertEqual([next(events, None), next(events, None)], ["put", "delete"])
        page = self.nodes.http("a", "GET", "/metrics").body.decode()
        print("limits reached:", re.findall(r'budget_refusals_total{.*"(\w+)"} ([1-9].*)', page), file=sys.stderr)
        for burst in self.bursts:
            burst.close()
        if not poll(lambda: not gauges_above_zero(self.nodes), PATIENCE_S, 0.5):
            self.assertEqual(gauges_above_zero(self.nodes), [])
