"""A watch reports every change or a gap: from any token, behind a proxy, and when its node fails."""

import asyncio
import contextlib
import json
import pathlib
import tempfile
import time
from collections.abc import Iterator

import distrikv
import msgpack
import zmq
from chunking_proxy import ChunkingProxy
from distrikv.http.watch_moves import WatchMoves
from distrikv.http.watch_requests import version_in
from named_machines import NamedMachines, isolate, system
from nodes import PATIENCE_S, Cluster, eventually
from system_test import RELEASES, SystemTest
from test_damaged_files import SMALL_LIMITS
from watch_clients import PREFIX, Follower, followers

THREE_SHARDS = {"s1": ["a"], "s2": ["a"], "s3": ["a"]}
KEYS = [f"{PREFIX}{number}" for number in range(24)]
BEFORE_OLD_SILENCE_LIMIT_S = 20


class WatchTest(SystemTest):
    def client(self, cluster: Cluster, node: str = "a") -> distrikv.Client:
        return self.enterContext(distrikv.Client(cluster.rpc(node), PATIENCE_S, exactly_once=True))

    def short_log(self, shards: dict[str, list[str]], keepers: str = "a") -> Cluster:
        cluster = self.cluster(shards, list(keepers), start=False)
        cluster.options = [*SMALL_LIMITS, "--log-retain", "0"]
        cluster.start(*cluster.first_nodes)
        cluster.wait_ready(*cluster.first_nodes)
        return cluster

    def trim_log(self, client: distrikv.Client, before: str, key: str = "filler") -> None:
        def is_trimmed() -> bool:
            client.put(key, "v" * 500_000)
            events = client.watch(key, after=before, keys_only=True)
            return [next(events).kind for _ in range(2)] == ["open", "gap"]

        eventually(is_trimmed, "the log is trimmed")

    def write_group(self, cluster: Cluster) -> tuple[str, list[str]]:
        """Returns the token before a transaction, and its watched keys. Other keys lie between them."""
        client, keys = self.client(cluster), [f"{PREFIX}{{tag}}{number}" for number in range(3)]
        start = next(client.watch()).place
        client.execute_atomically([distrikv.put(name, "v") for key in keys for name in (key, "other/" + key)])
        return start, keys

    def expect_keys(self, watches: list[Follower], keys: list[str], timeout_s: float = PATIENCE_S) -> None:
        for watch in watches:
            for key in keys:
                watch.await_key(key, timeout_s)
            self.assertCountEqual(watch.keys(), keys, watch.name)
            self.assertLessEqual(set(watch.kinds()), {"open", "put"}, watch.name)


class Tokens(WatchTest):
    def expect_later_writes(self, cluster: Cluster, token: str, allows_gap: bool = False) -> None:
        events = self.watch(cluster, token)
        missing = set(KEYS)
        while missing:
            event = next(events)
            if allows_gap and event["event"] == "gap":
                return
            missing.discard(json.loads(event["data"]).get("key"))

    def test_a_token_that_covers_only_one_shard_yields_the_changes_of_all(self) -> None:
        cluster = self.cluster(THREE_SHARDS, ["a"])
        client, new = self.client(cluster), {"X-Session": "new"}
        tokens = {"a read": cluster.http("a", "GET", "/v1/kv/first", None, new).headers["X-Session"],
                  "a write": cluster.http("a", "PUT", "/v1/kv/first", b"v", new).headers["X-Session"],
                  "a scan of one tag": client.scan("{tag}").place,
                  "a watch of one tag": next(client.watch("{tag}")).place}
        client.put_many(dict.fromkeys(KEYS, "v"))
        for name, token in tokens.items():
            with self.subTest(name, token=token):
                self.expect_later_writes(cluster, token)
        with followers(cluster, after=tokens["a write"]) as watches:
            self.expect_keys(watches, KEYS)
        self.assertEqual(cluster.http("a", "HEAD", "/v1/watch?after=7;").status, 400)
        for shard in THREE_SHARDS:
            self.succeeds(cluster.cli("shard", "weigh", shard, "2"))
        for name, token in tokens.items():
            with self.subTest(f"{name}, after every shard has gained slots", token=token):
                self.expect_later_writes(cluster, token, allows_gap=True)

    def test_the_token_of_one_tag_skips_nothing_of_another_after_a_migration(self) -> None:
        cluster = self.cluster(THREE_SHARDS, ["a"])
        client, keys = self.client(cluster), [f"{{{number}}}" for number in range(6)]
        tokens = client.scan(keys[0]).place, next(client.watch(keys[0])).place
        client.put_many(dict.fromkeys(keys, "before"))
        for shard in THREE_SHARDS:
            self.succeeds(cluster.cli("shard", "weigh", shard, "2"))
        client.put_many(dict.fromkeys(keys, "after"))
        for token in tokens:
            for key in keys:
                with self.subTest(key, token=token):
                    events = self.watch(cluster, token, key)
                    first = next(event for event in events if event["event"] == "gap" or "before" in event["data"])
                    self.assertIn(first["event"], ["put"] if key == keys[0] else ["put", "gap"])

    def test_a_shard_that_a_session_omits_gives_a_gap_if_its_log_is_trimmed(self) -> None:
        cluster = self.short_log(THREE_SHARDS)
        client = self.client(cluster)
        answers = {key: cluster.http("a", "PUT", f"/v1/kv/{key}", b"v", {"X-Session": "new"}).headers for key in KEYS}
        other = next(key for key in KEYS if answers[key]["X-Shard"] != answers[KEYS[0]]["X-Shard"])
        self.trim_log(client, next(client.watch()).place, other)
        gap = next(event for event in self.watch(cluster, answers[KEYS[0]]["X-Session"]) if event["event"] == "gap")
        self.assertEqual(json.loads(gap["data"])["shard"], answers[other]["X-Shard"])

    def test_a_relay_of_a_quiet_prefix_resumes_from_its_progress_without_a_gap(self) -> None:
        cluster = self.short_log({"s1": ["a"]})
        client = self.client(cluster)
        client.put("first", "v")
        with followers(cluster, progress=True) as watches:
            self.trim_log(client, watches[0].events[0]["place"])
            last = client.put("last", "v")

            def places() -> list[str]:
                found = [watch.events[-1]["place"] for watch in watches]
                return found if all(version_in(place.split(",")[0].removeprefix("1:")) >= last for place in found) else []

            place = min(eventually(places, "each watch reports its progress"))
            self.assertEqual({kind for watch in watches for kind in watch.kinds()}, {"open", "progress"})
        client.put(KEYS[0], "v")
        with followers(cluster, after=place) as watches:
            self.expect_keys(watches, KEYS[:1])

    def test_a_gap_makes_the_count_of_a_subscriber_jump(self) -> None:
        cluster = self.short_log({"s1": ["a"]}, "abc")
        client, key = self.client(cluster), KEYS[0]
        subscriber = self.enterContext(zmq.Context.instance().socket(zmq.SUB))
        subscriber.linger, subscriber.rcvtimeo = 0, int(PATIENCE_S * 1000)
        subscriber.connect(f"tcp://{cluster.hosts['b']}:7004")
        subscriber.subscribe(f"k{key}")
        eventually(lambda: client.put(key, "v") and subscriber.poll(50), "an event arrives")

        def messages() -> Iterator[tuple[bytes | None, int]]:
            while True:
                fields = msgpack.unpackb(subscriber.recv_multipart()[1])
                yield (fields[-2] if fields[1] else None), fields[-1][0][1]

        client.put(key, "seen")
        count = next(count for value, count in messages() if value == b"seen")
        cluster.freeze("b")
        for _ in range(3):  # its last request may still be answered
            client.put(key, "late")
        self.trim_log(client, next(client.watch()).place, key)
        cluster.thaw("b")
        for value, latest in messages():
            count += value is not None
            if latest != count:
                break
        self.assertGreater(latest, count)


class Groups(WatchTest):
    def test_released_clients_read_a_group(self) -> None:
        cluster = self.cluster(THREE_SHARDS, ["a"])
        start, keys = self.write_group(cluster)
        with followers(cluster, self.release(RELEASES[-1]), after=start) as watches:
            self.expect_keys(watches, keys)


class BehindAProxy(WatchTest):
    def setUp(self) -> None:
        self.nodes = self.cluster(THREE_SHARDS, ["a"], start=False)
        hidden = self.nodes.network + "100"
        self.proxy = self.enterContext(contextlib.closing(ChunkingProxy(self.nodes.hosts["a"], hidden)))
        self.nodes.options = ["--listen", hidden]
        self.nodes.start("a")
        self.nodes.wait_ready("a")

    def test_every_client_gets_every_event(self) -> None:
        with followers(self.nodes) as watches:
            self.client(self.nodes).put_many(dict.fromkeys(KEYS, "v" * 5000))
            self.expect_keys(watches, KEYS)
            self.assertEqual([watch.kinds().count("open") for watch in watches], [1] * len(watches))
        self.assertIn("must be an event's id or a session", self.nodes.cli("watch", "--after", "nonsense").stderr)

    def test_an_event_that_cannot_be_parsed_is_never_skipped(self) -> None:
        client = self.client(self.nodes)
        start = next(client.watch()).place
        client.put(PREFIX + "{tag}1", "v")
        self.proxy.damage = lambda line: line.replace(b'{tag}2"', b"{tag}2")
        with followers(self.nodes, after=start) as watches:
            self.expect_keys(watches, [PREFIX + "{tag}1"])  # so it is not in the damaged group
            for key in "{tag}2", "{tag}3":
                client.put(PREFIX + key, "v")
            for watch in watches:
                self.assertIn("an event that cannot be parsed", watch.await_failure())
                self.assertEqual(watch.keys(), [PREFIX + "{tag}1"])
                self.assertEqual(watch.kinds().count("open"), 2)

    def test_a_group_that_loses_its_connection_arrives_whole_and_once(self) -> None:
        def disconnect(line: bytes) -> bytes:
            if b'{tag}2"' in line:
                raise ConnectionError
            return line

        start, keys = self.write_group(self.nodes)
        self.proxy.damage = disconnect
        with followers(self.nodes, after=start) as watches:
            eventually(lambda: all(watch.kinds().count("open") > 1 for watch in watches), "all have reconnected")
            self.assertEqual([watch.keys() for watch in watches], [[]] * len(watches))
            self.proxy.damage = lambda line: line
            for watch in watches:
                watch.await_key(keys[-1])
                puts = [event for event in watch.events if event["event"] == "put"]
                self.assertEqual(watch.keys(), keys, watch.name)
                self.assertEqual([bool(event.get("more")) for event in puts], [True, True, False], watch.name)
                self.assertEqual(len({event["place"] for event in puts}), 3, watch.name)

    def test_a_wait_for_a_prefix_reads_its_answer(self) -> None:
        """A client that cannot would fall back to the rpc port, which has the real value."""
        client = self.client(self.nodes)
        client.put(KEYS[0], "from rpc" * 20)
        self.proxy.damage = lambda line: line.replace(b"rpc", b"http")

        async def with_asyncio() -> distrikv.Listing:
            async with distrikv.AsyncClient(self.nodes.rpc("a"), PATIENCE_S) as other:
                return await other.wait_prefix(PREFIX, timeout=PATIENCE_S)

        for listing in client.wait_prefix(PREFIX, timeout=PATIENCE_S), asyncio.run(with_asyncio()):
            self.assertEqual([item.value for item in listing.items], [b"from http" * 20])


class FailingNodes(WatchTest):
    def test_watches_leave_a_frozen_node(self) -> None:
        cluster = self.cluster({"s1": ["b"], "s2": ["c"]})
        with followers(cluster) as watches:
            cluster.freeze("a")
            self.client(cluster, "b").put_many(dict.fromkeys(KEYS, "v"))
            self.expect_keys(watches, KEYS, BEFORE_OLD_SILENCE_LIMIT_S)

    def test_watches_leave_a_node_that_is_cut_off(self) -> None:
        isolate()
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        cluster = NamedMachines(folder, {"s1": ["b"], "s2": ["c"]}, "abc", named=False)
        self.addCleanup(self.print_logs, cluster)
        self.addCleanup(cluster.close)
        cluster.start(*"abc")
        cluster.wait_healthy()
        with followers(cluster) as watches:
            time.sleep(2)  # for a heartbeat of the healthy node
            for peer in "bc":
                system("ip -n a route add blackhole", cluster.hosts[peer])
            self.client(cluster, "b").put_many(dict.fromkeys(KEYS, "v"))
            self.expect_keys(watches, KEYS)

    def test_watches_try_other_nodes_for_a_dead_shard_and_then_stay(self) -> None:
        cluster = self.cluster({"s1": ["a"], "s2": ["d"]})
        client = self.client(cluster)
        with followers(cluster) as watches:
            cluster.kill("d")
            eventually(lambda: all(watch.kinds().count("open") >= 4 for watch in watches), "each watch has tried four nodes")

            def stay() -> bool:
                before = [watch.kinds() for watch in watches]
                time.sleep(5)  # a node notices the dead shard within 3 s
                return before == [watch.kinds() for watch in watches]

            eventually(stay, "the watches stay")
            cluster.start("d")
            client.put_many(dict.fromkeys(KEYS, "v"))
            self.expect_keys(watches, KEYS)

    def test_watches_stay_at_a_released_node_that_is_quiet(self) -> None:
        cluster = self.cluster({"s1": ["a"]}, ["a"], start=False)
        programs, cluster.programs = cluster.programs, self.release(RELEASES[-1])
        cluster.start("a")
        cluster.wait_ready("a")
        cluster.programs = programs
        with followers(cluster) as watches:
            time.sleep(5)
            self.client(cluster).put(KEYS[0], "v")
            self.expect_keys(watches, KEYS[:1])
            self.assertEqual([watch.kinds() for watch in watches], [["open", "put"]] * len(watches))

    def test_a_watch_that_has_accepted_a_dead_shard_still_leaves_a_worse_node(self) -> None:
        moves = WatchMoves()
        self.assertEqual([moves.should_leave(count) for count in (1, 0, 0, 1, 1, 3, 1, 1, 3)],
                         [True, False, False, True, True, True, False, False, True])
        self.assertFalse(any(moves.should_leave(0) for _ in range(10)))
        self.assertTrue(moves.should_leave(1))
