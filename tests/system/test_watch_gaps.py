"""A watch never goes back in time: not after a gap, not at an isolated node, and not with the token of another cluster."""

import concurrent.futures
import contextlib
import http.client
import itertools
import json
import pathlib
import tempfile
import time

import distrikv
from named_machines import NamedMachines, isolate, system
from nodes import PATIENCE_S, Cluster, connect, eventually
from rereader import HttpRereader, PortRereader, Records
from system_test import RELEASES, SystemTest
from test_damaged_files import SMALL_LIMITS

PREFIX = "w/"
KEYS = [f"{PREFIX}{number}" for number in range(40)]
FOREIGN_PATIENCE_S = 10  # after this, a node gives up a position that it does not know
PORT_SILENCE_S = 1.5  # the port sends its counts a second after a gap
MAX_LINES = 300  # of a stream; heartbeats fill them in over a minute


def kinds_until(last: str, stream: http.client.HTTPResponse) -> list[str]:
    kinds = []
    for line in itertools.islice(stream, MAX_LINES):
        if line.startswith(b"event: "):
            kinds.append(line.decode().split()[1])
            if kinds[-1] == last:
                break
    return kinds


class GapTest(SystemTest):
    def client(self, cluster: Cluster, node: str = "a") -> distrikv.Client:
        return self.enterContext(distrikv.Client(cluster.rpc(node), PATIENCE_S, exactly_once=True))

    def records(self, client: distrikv.Client) -> Records:
        return {item.key: item.value for item in client.scan(PREFIX)}

    def follow(self, watch: HttpRereader, host: str, *until: str) -> None:
        eventually(lambda: watch.follow(host, *until), f"the watch reaches one of {until}")

    def restart(self, cluster: Cluster, programs: pathlib.Path, node: str = "a", wipe: bool = False) -> None:
        cluster.stop(node)
        if wipe:
            cluster.wipe(node)
            cluster.init(node)
        current, cluster.programs = cluster.programs, programs
        cluster.start(node)
        cluster.programs = current
        cluster.wait_ready(node)


class AfterAMigration(GapTest):
    """Keys are written in s1, migrate to s2, and are deleted there. Only the log of s2 is trimmed."""

    def setUp(self) -> None:
        self.nodes = self.cluster({"s1": ["b"]}, ["a"], start=False)
        self.nodes.options = [*SMALL_LIMITS, "--log-retain", "0"]
        self.nodes.start("a", "b")
        self.nodes.wait_ready("a", "b")
        self.nodes.join("c", "a")
        self.nodes.wait_ready("c")
        self.writer = self.client(self.nodes)

    def read(self) -> Records:
        self.nodes.thaw("b")
        return self.records(self.writer)

    def migrate_and_delete(self) -> None:
        """Ends with s1 frozen until the next read, so that its old puts cannot arrive before the gap."""
        for key in KEYS:
            self.writer.put(key, "old")
        self.succeeds(self.nodes.cli("shard", "add", "s2", "a", through=["a"]))
        for key in KEYS[5:]:
            self.writer.delete(key)
        in_s2 = next(key for key in (f"{{{number}}}" for number in range(99))
                     if self.nodes.http("a", "PUT", f"/v1/kv/{key}", b"").headers.get("X-Shard") == "s2")
        before = next(self.writer.watch(in_s2)).place

        def is_trimmed() -> bool:
            self.writer.put(in_s2, "v" * 500_000)
            events = self.watch(self.nodes, before, in_s2)
            return [next(events)["event"] for _ in range(2)] == ["open", "gap"]

        eventually(is_trimmed, "the log of s2 is trimmed")
        self.nodes.freeze("b")

    def test_a_client_that_rereads_converges_although_it_leaves_after_the_first_gap(self) -> None:
        watch = HttpRereader(PREFIX, self.read)
        self.follow(watch, self.nodes.hosts["a"], "open")
        self.migrate_and_delete()
        self.follow(watch, self.nodes.hosts["a"], "gap")
        first_gap = watch.token
        self.follow(watch, self.nodes.hosts["c"], "quiet")
        self.assertEqual(watch.copy, self.read())
        self.assertEqual([kind for kind in watch.kinds if kind != "open"], ["gap", "gap"])

        with self.subTest("a released node reports the gap that is still pending"):
            self.restart(self.nodes, self.release(RELEASES[-1]), "c")
            watch.token, watch.kinds = first_gap, []
            self.follow(watch, self.nodes.hosts["c"], "gap")
            self.writer.put(KEYS[0], "new")
            self.follow(watch, self.nodes.hosts["c"], "quiet")
            self.assertEqual(watch.copy, self.read())
            self.assertEqual(watch.kinds, ["open", "gap", "open", "put"])

    def test_a_subscriber_that_rereads_converges(self) -> None:
        port = self.enterContext(contextlib.closing(PortRereader(self.nodes.hosts["c"], PREFIX, self.read)))
        eventually(lambda: self.writer.put(KEYS[0], "first") and port.follow(0.1), "an event arrives")
        self.nodes.freeze("c")
        self.migrate_and_delete()
        self.nodes.thaw("c")
        eventually(lambda: port.follow(0.1) and port.gaps, "the count jumps")
        port.follow(PORT_SILENCE_S)
        self.writer.put(KEYS[0], "last")
        eventually(lambda: port.follow(0.1) and port.copy.get(KEYS[0].encode()) == b"last", "the last write arrives")
        self.assertEqual(port.copy, self.read())


class AtAnIsolatedPrimary(GapTest):
    def test_a_watch_reports_nothing_from_before_its_start_or_its_token(self) -> None:
        isolate()
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        cluster = NamedMachines(folder, {"s1": ["a", "b", "c"]}, "abc", named=False)
        self.addCleanup(self.print_logs, cluster)
        self.addCleanup(cluster.close)
        cluster.start(*"abc")
        cluster.wait_healthy()
        self.assertEqual(cluster.primary("s1"), "a")
        for peer in "bc":
            system("ip -n a route add blackhole", cluster.hosts[peer])
        eventually(lambda: cluster.primary("s1") != "a", "another node leads")
        client = self.client(cluster, "b")
        client.put_many(dict.fromkeys(KEYS, "before"))
        new, resumed = watches = HttpRereader(PREFIX, dict), HttpRereader(PREFIX, dict)
        self.follow(resumed, cluster.hosts["b"], "open")
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        first_news = [pool.submit(self.follow, watch, cluster.hosts["a"], "put", "gap") for watch in watches]
        time.sleep(FOREIGN_PATIENCE_S + 2)
        for peer in "bc":
            system("ip -n a route del blackhole", cluster.hosts[peer])
        eventually(lambda: new.token, "the new watch is open")
        client.put(KEYS[0], "after")
        for future in first_news:
            future.result()
        self.assertEqual([(watch.kinds[-1], watch.copy) for watch in watches], [("put", {KEYS[0].encode(): b"after"})] * 2)


class OfAnotherCluster(GapTest):
    def fill(self, cluster: Cluster, keys: list[str]) -> None:
        with distrikv.Client(cluster.rpc("a"), PATIENCE_S) as client:
            client.put_many(dict.fromkeys(keys, "v"))

    def news(self, cluster: Cluster, token: str) -> dict[str, str]:
        return next(event for event in self.watch(cluster, token) if event["event"] != "open")

    def test_a_token_gives_a_gap_or_a_reset_although_its_position_exists(self) -> None:
        cluster = self.cluster({"s1": ["a"]}, ["a"])
        self.fill(cluster, KEYS[:10])
        token = next(self.watch(cluster))["id"]
        self.restart(cluster, cluster.programs, wipe=True)
        self.fill(cluster, KEYS[10:])
        gap = self.news(cluster, token)
        self.assertEqual((gap["event"], json.loads(gap["data"]).get("reason")), ("gap", "diverged"))
        events = self.client(cluster).watch(PREFIX, after=token, initial=True)
        self.assertEqual([next(events).kind for _ in range(33)], ["open", "reset", *["put"] * 30, "synced"])
        self.fill(cluster, KEYS[:1])
        self.assertEqual(self.news(cluster, gap["id"])["event"], "put")

    def test_a_node_that_does_not_know_its_cluster_yet_trusts_no_token(self) -> None:
        cluster = self.cluster({"s1": ["b"]}, ["b"], start=False)
        cluster.topology_file.write_text(cluster.topology_file.read_text() + f'[[node]]\nname = "a"\nhost = "{cluster.new_host("a")}"\n')

        def start_empty(keys: list[str]) -> None:
            cluster.start("a", "b")
            cluster.wait_ready("a", "b")
            self.fill(cluster, keys)

        start_empty(KEYS[:10])
        foreign = next(self.watch(cluster))["id"]
        cluster.kill("a", "b")
        cluster.wipe("a")
        cluster.wipe("b")
        cluster.init("a", "b")
        start_empty(KEYS[10:])
        own = next(self.watch(cluster))["id"]
        self.fill(cluster, KEYS[:1])

        cluster.kill("a")
        cluster.wipe("a")
        cluster.freeze("b")
        cluster.start("a")
        queries = [f"after={foreign}&initial=true", f"after={foreign}", f"after={own}&initial=true", f"after={own}"]
        copy, plain, own_copy, own_plain = (eventually(lambda: self.open_stream(cluster, query), "a takes a watch") for query in queries)
        cluster.thaw("b")
        self.assertEqual(kinds_until("synced", copy), ["open", "reset", *["put"] * 31, "synced"])
        self.assertEqual(kinds_until("put", own_copy), ["open", "synced", "put"])
        self.assertEqual(kinds_until("put", own_plain), ["open", "put"])
        self.fill(cluster, KEYS[:1])
        self.assertIn("gap", kinds_until("put", plain))

    def open_stream(self, cluster: Cluster, query: str) -> http.client.HTTPResponse | None:
        """Returns once the stream has begun."""
        connection = self.enterContext(contextlib.closing(connect(f"{cluster.hosts['a']}:8080", PATIENCE_S)))
        connection.request("GET", f"/v1/watch?prefix={PREFIX}&{query}")
        response = self.enterContext(connection.getresponse())
        return response if response.status == 200 and response.peek(1) else None

    def test_tokens_that_name_no_cluster_still_resume(self) -> None:
        """0.5.0 and 0.6.0 issued each token, and then stored the first of KEYS."""
        for archive in map("/".join, itertools.product(["5a38a0e", "52aa5cb"], ["watched", "watched-after-import"])):
            with self.subTest(archive):
                cluster = self.stored_cluster(archive, {"s1": ["a"], "s2": ["a"]}, ["a"])
                cluster.start("a")
                cluster.wait_ready("a")
                event = self.news(cluster, (cluster.folder / "token").read_text())
                self.assertEqual(json.loads(event["data"]).get("key"), KEYS[0], event)

    def test_tokens_pass_between_this_release_and_older_ones(self) -> None:
        for release in RELEASES:
            for is_restored in False, True:
                with self.subTest(release, is_restored=is_restored):
                    self.pass_tokens(release, is_restored)

    def pass_tokens(self, release: str, is_restored: bool) -> None:
        """An import raises the epochs, as a restore does."""
        cluster = self.upgrade_from(release, self.cluster({"s1": ["a"], "s2": ["a"]}, ["a"], start=False))
        if is_restored:
            self.succeeds(cluster.cli("import", "-", text='{"key":"k","value":"v"}\n'))
        token = next(self.watch(cluster))["id"]
        for programs, key in zip([self.release(release), cluster.programs], KEYS):
            self.restart(cluster, programs)
            self.fill(cluster, [key])
            event = self.news(cluster, token)
            self.assertEqual(json.loads(event["data"]).get("key"), key, event)
            token = event["id"]
        cluster.stop("a")
