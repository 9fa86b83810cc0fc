"""GET /v1/stream on real nodes: its calls, its checks, and what one stream may cost the others."""

import contextlib
import itertools
import json
import pathlib
import socket
import time
from typing import Any

import msgpack

import stream_client as wire
from nodes import PATIENCE_S, Cluster, eventually
from stream_client import CHECK, DELETE, GET, INCREMENT, OK, PUT, TYPE_KEY, Refused, Stream
from system_test import SystemTest
from teams import OPEN_FILES, STALLED_BUFFER_BYTES, Team, start_small, tag_in

STALL_S = 0.3  # more than a node needs to notice one


def add_one(key: bytes) -> list[Any]:
    return [INCREMENT, key, False, 1]


class StreamTest(SystemTest):
    def open(self, cluster: Cluster, node: str = "a", **options: Any) -> Stream:
        return self.enterContext(Stream.to(cluster, node, **options))

    def lone_node(self, *options: str, secure: bool = False) -> Cluster:
        cluster: Cluster = self.cluster({"s": ["a"]}, ["a"], start=False, secure=secure)
        cluster.options = list(options)
        cluster.start("a")
        cluster.wait_ready("a")
        return cluster

    def refusal(self, cluster: Cluster, **options: Any) -> int:
        with self.assertRaises(Refused) as caught:
            self.open(cluster, **options)
        return caught.exception.status


class Calls(StreamTest):
    def test_calls_reach_every_shard_in_order_and_once(self) -> None:
        cluster = self.cluster(start=False)
        cluster.options = ["--threads", "2"]
        cluster.start(*cluster.first_nodes)
        cluster.wait_ready(*cluster.first_nodes)
        stream = self.open(cluster)
        keys = [tag_in(cluster, shard).encode() for shard in ("s1", "s2", "s3")]
        for key in keys:
            self.check_operations(stream, key + b"k")
            self.check_order(stream, key + b"order")
            self.check_idempotency(cluster, stream, key.decode() + "count")
        self.check_batches(stream, keys)
        topology = cluster.http("a", "GET", "/v1/topology").json()
        self.assertIs(topology["stream"], True)
        self.assertEqual(next(iter(topology)), "version", "scripts/run-multi reads the first field")
        self.succeeds(cluster.cli("quota", "set", "full/", "1GiB"))
        eventually(lambda: stream.call([GET, b"k"]) and stream.topology_version > topology["version"], "replies have the new version")

    def check_operations(self, stream: Stream, key: bytes) -> None:
        self.assertEqual(stream.call([GET, key]).code, wire.NOT_FOUND)
        put = stream.call([PUT, key, b"v", True], [PUT, TYPE_KEY, b"text/html"], session=[0, []])
        self.assertEqual([(result[0], result[3]) for result in put.results], [(OK, True), (OK, False)])
        got = stream.call([GET, key], [GET, TYPE_KEY], read=1, session=put.session)
        self.assertEqual([result[4] for result in got.results], [b"v", b"text/html"])
        self.assertEqual(got.session and got.session[1], put.session and put.session[1])
        self.assertEqual(stream.call([GET, key, False, 0]).results[0][4:], [b"", 0, 1])
        self.assertEqual(stream.call([PUT, key, b"w", False, [4, b"other"]]).code, wire.CONDITION_FAILED)
        self.assertEqual(stream.call([DELETE, key, [4, b"v"]]).code, OK)

    def check_order(self, stream: Stream, key: bytes) -> None:
        ids = stream.start_all([[add_one(key)]] * 3000)  # more than a lane runs at once
        self.assertEqual([int(stream.reply(one).value) for one in ids], list(range(1, 3001)))

    def check_idempotency(self, cluster: Cluster, stream: Stream, key: str) -> None:
        path = "/v1/kv/" + key.replace("{", "%7B").replace("}", "%7D")

        def over_batch(name: str, count: int, atomic: bool = False) -> list[int]:
            body = json.dumps({"operations": [{"op": "increment", "key": key}] * count, "atomic": atomic}).encode()
            return [int(one["value"]) for one in cluster.http("b", "POST", "/v1/batch", body, {"Idempotency-Key": name}).json()["results"]]

        def over_stream(name: str, count: int, atomic: bool = False) -> list[int]:
            return [int(one[4]) for one in stream.call(*[add_one(key.encode())] * count, key=name, atomic=atomic).results]

        self.assertEqual([over_stream(key, 1), over_stream(key, 1), over_batch(key, 1)], [[1]] * 3)
        self.assertEqual(cluster.http("c", "POST", path + "/incr", b"", {"Idempotency-Key": key}).body, b"1")
        self.assertEqual(stream.call([PUT, key.encode(), b"9"], key=key).code, wire.REUSED)
        self.assertEqual([over_batch(key + "2", 2), over_stream(key + "2", 2)], [[2, 3]] * 2)
        self.assertEqual([over_stream(f"fixed-order:{key}", 2), over_batch(f"fixed-order:{key}", 2)], [[4, 5]] * 2)
        self.assertEqual([over_stream(key + "3", 2, True), over_batch(key + "3", 2, True)], [[6, 7]] * 2)
        etag = cluster.http("b", "PUT", path, b"v", {"Idempotency-Key": key + "4"}).headers["ETag"]
        self.assertEqual('"{}-{}"'.format(*stream.call([PUT, key.encode(), b"v"], key=key + "4").results[0][1:3]), etag)

    def check_batches(self, stream: Stream, keys: list[bytes]) -> None:
        puts = [[PUT, key, b"all"] for key in keys]
        self.assertEqual([one[0] for one in stream.call(*puts, [PUT, b"", b"v"]).results], [OK, OK, OK, wire.BAD_REQUEST])
        failed = stream.call([PUT, keys[0], b"none"], [CHECK, keys[1], [3]], atomic=True)
        self.assertEqual([one[0] for one in failed.results], [wire.ABORTED, wire.CONDITION_FAILED])
        for atomic in False, True:
            self.assertEqual([one[4] for one in stream.call(*([GET, key] for key in keys), atomic=atomic).results], [b"all"] * 3)
        self.assertEqual(stream.call(*puts, atomic=True).code, OK)

    def test_limits_are_those_of_http_and_large_calls_are_sent_there(self) -> None:
        cluster = self.lone_node("--max-value", "1MiB")
        stream = self.open(cluster)
        for key, size in ("fits", 64 << 10), ("large", (64 << 10) + 1), ("byte", 1):
            cluster.http("a", "PUT", f"/v1/kv/{key}", bytes(size))
        self.assertEqual(len(stream.call([GET, b"fits"]).value), 64 << 10)
        self.assertEqual(len(stream.call(*[[GET, b"byte"]] * 256).results), 256)
        for operations in ([[GET, b"large"]], [[GET, b"large"], [GET, b"byte"]], [[GET, b"fits"], [GET, b"byte"]], [[GET, b"byte"]] * 257,
                           [[PUT, b"new", bytes(16 << 10)]], [[PUT, b"new", b""], [GET, b"byte"]]):
            for atomic in False, True:
                self.assertEqual(stream.call(*operations, atomic=atomic).error[:1], [wire.TOO_LARGE])  # type: ignore[index]
        timestamp = [2, int(time.time() * 1000)]
        for operations in ([[PUT, b"\xff\xffdkv\xffown", b""]], [[PUT, b"new", b"", False, [0], timestamp]], [[GET, b"", True]],
                           [[PUT, b"new", b""], [CHECK, b"byte", [2]]], [[99, b"new"]], [[PUT, b"new", None]], []):
            self.assertEqual(stream.call(*operations).code, wire.BAD_REQUEST, operations)
        self.assertEqual(stream.call([PUT, b"new", b""], key="k" * 256).code, wire.BAD_REQUEST)
        self.assertEqual(stream.call([PUT, bytes(481), b""]).results[0][0], wire.TOO_LARGE)
        self.assertEqual(stream.call([GET, b"new"]).code, wire.NOT_FOUND)

        lease = cluster.http("a", "POST", "/v1/leases?ttl=1m").body.decode()
        self.assertEqual(stream.call([PUT, b"leased", b"", False, [0], [3, lease, 0]]).code, OK)
        self.assertEqual(stream.call([GET, b"leased"], [GET, TYPE_KEY]).results[1][5], int(lease.split("-")[0]) + 1)
        self.succeeds(cluster.cli("quota", "set", "full/", "1MiB"))
        numbers = itertools.count()
        eventually(lambda: stream.call([PUT, b"full/%d" % next(numbers), bytes(16000)]).code == wire.DISK_FULL, "the quota is full", interval_s=0)
        self.assertEqual(stream.call([PUT, b"full/reserve", bytes(16000), False, [0], [0], True]).code, wire.BAD_REQUEST)

    def test_calls_show_in_the_metrics_slow_and_top(self) -> None:
        cluster = self.lone_node("--large-request", "1KiB")
        stream = self.open(cluster)
        before = cluster.metric("a", "distrikv_request_duration_seconds_count")
        cluster.http("a", "GET", "/v1/top")
        stream.call([PUT, b"lone", bytes(2000)])
        stream.call([PUT, b"first", bytes(2000)], [PUT, b"second", b""])
        self.assertGreaterEqual(cluster.metric("a", "distrikv_request_duration_seconds_count"), before + 2)
        self.assertEqual(sorted((one["operation"], one["key"]) for one in cluster.http("a", "GET", "/v1/slow").json()["requests"]),
                         [("batch", "first"), ("put", "lone")])
        self.assertEqual({one["key"] for one in cluster.http("a", "GET", "/v1/top").json()["keys"]}, {"lone", "first", "second"})
        self.assertEqual(cluster.metric("a", "distrikv_call_streams"), 1)
        stream.close()
        eventually(lambda: cluster.metric("a", "distrikv_call_streams") == 0, "the stream has closed")

    def test_slow_lists_a_lone_write_once(self) -> None:
        cluster = self.lone_node("--slow-request", "1ms")
        stream = self.open(cluster)

        def slow_puts() -> list[dict[str, Any]]:
            for one in stream.start_all([[[PUT, b"lone/%d" % number, bytes(15000)]] for number in range(50)]):
                stream.reply(one)
            return [one for one in cluster.http("a", "GET", "/v1/slow").json()["requests"] if one["key"].startswith("lone/")]

        eventually(slow_puts, "a put has been slow")
        self.assertEqual({one["api"] for one in slow_puts()}, {"http"})


class Access(StreamTest):
    def test_the_upgrade_is_checked_as_a_write(self) -> None:
        cluster = self.lone_node("--allow-origin", "https://allowed.example")
        self.assertEqual(cluster.http("a", "GET", "/v1/stream").status, 426)
        for headers, status in (({"Sec-WebSocket-Version": "8"}, 426), ({"Connection": "close"}, 426), ({"Sec-WebSocket-Key": "abc"}, 400),
                                ({"Origin": "https://other.example"}, 403), ({"Origin": "null"}, 403),
                                ({"Origin": "http://shop.example", "Host": "shop.example"}, 403),
                                ({"User-Agent": "Mozilla/5.0", "Host": "shop.example"}, 403)):
            self.assertEqual(self.refusal(cluster, headers=headers), status, headers)
        for origin in "https://allowed.example", f"http://{cluster.hosts['a']}:8080":
            stream = self.open(cluster, headers={"Origin": origin, "Connection": "keep-alive, Upgrade"})
            self.assertEqual(stream.call([PUT, b"k", b"v"]).code, OK)

    def add_user(self, cluster: Cluster, name: str, *options: str) -> pathlib.Path:
        file = cluster.folder / f"{name}.json"
        self.succeeds(cluster.cli("user", "add", name, *options, f"--out={file}"))
        return file

    def test_each_call_needs_the_token_and_the_grants_of_that_moment(self) -> None:
        cluster = self.lone_node("--threads", "2", secure=True)
        self.assertEqual(self.refusal(cluster, headers={"Authorization": "Bearer wrong"}), 401)
        shop = self.add_user(cluster, "shop", "--write=cart/", "--write=old/")
        stream, admin = self.open(cluster, credentials=shop), self.open(cluster)
        self.assertEqual([one.call(add_one(b"cart/n"), key="same").value for one in (stream, admin, stream)], [b"1", b"2", b"1"])
        again = cluster.http("a", "POST", "/v1/kv/cart/n/incr", b"", {"Idempotency-Key": "same"}, credentials=shop)
        self.assertEqual(again.body, b"1")
        lease = cluster.http("a", "POST", "/v1/leases?ttl=1m").body.decode()
        self.assertEqual(stream.call([PUT, b"cart/k", b"", False, [0], [3, lease, 0]]).code, wire.LEASE_ENDED)
        ids = stream.start_all([[[PUT, b"old/k", bytes(8000)]], [[GET, b"cart/n"]]] * 100)
        self.assertEqual({stream.reply(one).code for one in ids}, {OK})

        self.succeeds(cluster.cli("user", "revoke", "shop", "--prefix=old/"))
        self.assertEqual(stream.call([GET, b"old/k"]).code, wire.FORBIDDEN)
        refused = stream.call([PUT, b"cart/k", b""], [PUT, b"old/k", b""], [PUT, b"old/l", b""])
        self.assertEqual([result[0] for result in refused.results], [wire.ABORTED, wire.FORBIDDEN, wire.ABORTED])
        self.wait_for_line(cluster, "a", "user shop has no write grant")
        self.assertEqual(stream.call([GET, b"cart/k"]).code, wire.NOT_FOUND)

        self.succeeds(cluster.cli("user", "rotate", "shop", f"--out={cluster.folder / 'new.json'}"))
        refusals = cluster.metric("a", "distrikv_access_refusals_total")
        self.assertEqual(stream.call([PUT, b"cart/k", b""]).code, wire.UNAUTHENTICATED)
        self.assertEqual(stream.close_code(), 1008)
        self.assertEqual(cluster.metric("a", "distrikv_access_refusals_total"), refusals + 1)
        self.assertEqual(admin.call([GET, b"cart/k"]).code, wire.NOT_FOUND)


class Connections(StreamTest):
    def test_a_malformed_message_ends_only_its_own_stream(self) -> None:
        cluster = self.lone_node()
        bystander = self.open(cluster)
        call, frame = wire.pack_call(1, [[PUT, b"k", b"v"]]), wire.frame
        for sent, code in ((b"\x82\x01\x00", 1002), (frame(b"", 3), 1002), (frame(call, wire.CONTINUATION), 1002),
                           (frame(bytes(126), wire.PING), 1002), (frame(call, wire.TEXT), 1003), (frame(b""), 1007),
                           (frame(call + call[:-1]), 1007), (frame(msgpack.packb("call")), 1007),
                           (frame(wire.pack_call(1, [[GET, b"k"]]) + bytes(60000)), 1007),
                           (frame(wire.pack_call(0, [[PUT, b"k", b"v"]])), 1007), (frame(bytes(65537)), 1009),
                           (frame(bytes(40000), final=False) + frame(bytes(40000), wire.CONTINUATION), 1009),
                           (frame(call) + frame(b"\x03\xe8", wire.CLOSE), 1000)):
            stream = self.open(cluster)
            stream.socket.sendall(sent)
            self.assertEqual((stream.close_code(), stream.replies), (code, {}), sent[:20])
            self.assertEqual(bystander.call([GET, b"k"]).code, wire.NOT_FOUND)

        for byte in frame(call[:5], final=False) + frame(b"there?", wire.PING) + frame(b"", wire.PONG) + frame(call[5:], wire.CONTINUATION):
            bystander.socket.sendall(bytes([byte]))
        bystander.cancel(12345)
        self.assertEqual((bystander.reply(1).code, bystander.pongs), (OK, [b"there?"]))

    def test_a_message_has_a_limited_number_of_cancels(self) -> None:
        stream = self.open(self.lone_node())
        cancels = b"".join(map(wire.pack_cancel, range(8192, 0, -1)))
        stream.socket.sendall(wire.frame(wire.pack_call(5000, [[PUT, b"k", b"v"]]) + cancels) + wire.frame(cancels) * 20)
        self.assertEqual(stream.call([GET, b"k"]).code, wire.NOT_FOUND, "a cancel concerns only the calls before it")
        stream.socket.sendall(wire.frame(cancels + wire.pack_cancel(1)))
        self.assertEqual(stream.close_code(), 1009)

    def test_a_client_that_does_not_read_holds_little_and_harms_nobody(self) -> None:
        cluster = self.lone_node("--memory", "256MiB")
        cluster.http("a", "PUT", "/v1/kv/k", bytes(60000))
        cluster.http("a", "PUT", "/v1/kv/huge", bytes(8 << 20))
        slow, resumed, other = self.open(cluster), self.open(cluster), self.open(cluster)
        slow.start_all([[[GET, b"k"]]] * 2000)
        ids = resumed.start_all([[[GET, b"k"]]] * 500)
        write = resumed.start([PUT, b"cancelled", b""])
        used = 'distrikv_budget_used{budget="http_answers"}'
        eventually(lambda: cluster.metric("a", used) > 0, "the unread replies are counted")
        self.assertEqual(len(other.call([GET, b"k"]).value), 60000)
        self.assertEqual(len(cluster.http("a", "GET", "/v1/kv/huge").body), 8 << 20)
        self.assertLess(cluster.metric("a", used), 14 << 20)  # of 150 MB
        resumed.cancel(write)
        time.sleep(STALL_S)
        self.assertLessEqual({resumed.reply(one).code for one in ids}, {OK, wire.OVERLOADED})
        self.assertEqual(resumed.call([PUT, b"later", b""]).code, OK)
        self.assertEqual(other.call([GET, b"cancelled"]).code, wire.NOT_FOUND)
        slow.close()
        eventually(lambda: cluster.metric("a", used) == 0, "the budget is free")

    def open_with_small_buffers(self, cluster: Cluster) -> Stream:
        connection = socket.socket()
        connection.settimeout(PATIENCE_S)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, STALLED_BUFFER_BYTES)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1000)  # the node's send buffer follows from it
        connection.connect((cluster.hosts["a"], 8080))
        return self.enterContext(Stream(cluster.hosts["a"], connection=connection))

    def fill_answers_budget(self, cluster: Cluster) -> None:
        """Opens streams that do not read, until no value of 60 kB fits."""
        cluster.http("a", "PUT", "/v1/kv/k", bytes(60000))
        limit = cluster.metric("a", 'distrikv_budget_limit{budget="http_answers"}')

        def is_full() -> bool:
            self.open_with_small_buffers(cluster).start_all([[[GET, b"k"]]] * 500)
            return cluster.metric("a", 'distrikv_budget_used{budget="http_answers"}') > limit - 60000

        eventually(is_full, "the budget for answers is full")

    def test_replies_that_the_socket_takes_need_no_budget(self) -> None:
        cluster = self.lone_node("--memory", "256MiB")
        cluster.http("a", "PUT", "/v1/kv/small", bytes(2000))
        stream = self.open(cluster)
        self.fill_answers_budget(cluster)
        ids = stream.start_all([[[GET, b"small"]]] * 50)
        self.assertEqual({stream.reply(one).code for one in ids}, {OK})

    def test_streams_that_do_not_read_give_way_to_another_sender(self) -> None:
        cluster = self.lone_node("--memory", "256MiB")
        cluster.http("a", "PUT", "/v1/kv/huge", bytes(8 << 20))
        cluster.http("a", "PUT", "/v1/kv/k", bytes(60000))
        oldest = self.open_with_small_buffers(cluster)  # it holds little, but a timeout would end it first
        ids = oldest.start_all([[[GET, b"k"]]] * 10)
        eventually(lambda: cluster.metric("a", 'distrikv_budget_used{budget="http_answers"}') > 0, "its replies are counted")
        self.fill_answers_budget(cluster)
        self.assertEqual(self.enterContext(Team(cluster, 1)).ask("GET", "/v1/kv/huge").status, 200)
        self.assertEqual({oldest.reply(one).code for one in ids}, {OK})

    def test_unfinished_messages_are_counted_and_the_oldest_give_way(self) -> None:
        cluster = self.lone_node("--memory", "256MiB", "--threads", "1")
        used, limit = (f'distrikv_budget_{what}{{budget="http_waiting_bodies"}}' for what in ("used", "limit"))
        message = wire.frame(b"".join(wire.pack_call(number, [[PUT, b"k", bytes(16000)]]) for number in range(1, 5)))
        oldest, *others = (self.open(cluster) for _ in range(200))
        oldest.socket.sendall(message[:-1])
        eventually(lambda: cluster.metric("a", used) >= len(message) - 1, "the message is counted")
        for stream in others:
            stream.socket.sendall(message[:-1])
        self.assertEqual(oldest.close_code(), 1001)
        self.assertLessEqual(cluster.metric("a", used), cluster.metric("a", limit) / 2 + 2 * len(message))
        self.assertGreater(cluster.metric("a", 'distrikv_budget_refusals_total{budget="http_waiting_bodies"}'), 0)
        for stream in others:
            stream.close()
        eventually(lambda: cluster.metric("a", used) == 0, "the budget is free")

        stream = self.open(cluster)
        stream.socket.sendall(message[:-1])
        eventually(lambda: cluster.metric("a", used) > 0, "the message is counted")
        stream.socket.sendall(message[-1:])
        self.assertEqual(stream.reply(4).code, OK)
        eventually(lambda: cluster.metric("a", used) == 0, "the budget is free")

    def test_an_idle_stream_gives_way_at_the_connection_limit(self) -> None:
        cluster = self.cluster({"s": ["a"]}, ["a"], start=False)
        start_small(cluster)
        oldest = self.open(cluster)
        oldest.call([PUT, b"k", b"v"])
        for _ in range(OPEN_FILES):
            newest = self.open(cluster)
        self.assertEqual(oldest.close_code(), 1001)
        self.assertEqual(newest.call([GET, b"k"]).value, b"v")

    def test_a_stopping_node_answers_every_call_that_it_has_run(self) -> None:
        cluster = self.lone_node("--threads", "2")
        busy, idle = self.open(cluster), self.open(cluster)
        codes = [busy.call(add_one(b"n")).code]
        with contextlib.suppress(ConnectionError):
            busy.start_all([[add_one(b"n")]] * 1000)
            cluster.processes["a"].terminate()
            busy.start_all([[add_one(b"n")]] * 2000)
        self.assertEqual([busy.close_code(), idle.close_code(), cluster.stop("a")], [1001, 1001, 0])
        codes += [reply.code for reply in busy.replies.values()]
        self.assertLessEqual(set(codes), {OK, wire.UNAVAILABLE, wire.REPEAT})
        cluster.start("a")
        cluster.wait_ready("a")
        self.assertEqual(int(cluster.http("a", "GET", "/v1/kv/n").body), codes.count(OK))


class Faults(StreamTest):
    def test_a_flood_for_a_dead_shard_leaves_the_other_shards_alone(self) -> None:
        cluster = self.cluster({"own": ["a"], "other": ["b"], "dead": ["c"]}, start=False)
        cluster.options = ["--memory", "256MiB"]
        cluster.start(*cluster.first_nodes)
        cluster.wait_ready(*cluster.first_nodes)
        own, other, dead = (tag_in(cluster, shard).encode() for shard in ("own", "other", "dead"))
        stream = self.open(cluster)
        cluster.freeze("c")
        flood = stream.start_all([[[PUT, dead, b"v"]], [[GET, dead]], [[PUT, other + b"x", b"v"], [PUT, dead, b"v"]]] * 6000)
        for one in stream, self.open(cluster):
            ids = one.start_all([[[PUT, own, b"v"]], [[PUT, other, b"v"]], [[GET, other]], [[PUT, own, b"v"], [PUT, other, b"v"]]] * 200)
            self.assertEqual({one.reply(number).code for number in ids}, {OK})
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/" + other.decode().replace("{", "%7B").replace("}", "%7D"), b"v").status, 200)
        self.assertEqual(stream.reply(flood[-3]).code, wire.OVERLOADED)
        self.assertEqual(cluster.metric("a", 'distrikv_budget_refusals_total{budget="cluster_writes"}'), 0)

        stream.cancel(*flood)
        cluster.thaw("c")
        eventually(lambda: stream.call([PUT, dead, b"v"]).code == OK, "the shard serves again")
        eventually(lambda: cluster.metric("a", 'distrikv_budget_used{budget="http_waiting_bodies"}') == 0, "no call waits")

    def test_busy_shards_that_die_together_leave_the_other_shards_alone(self) -> None:
        dying = ["s1", "s2", "s3"]
        cluster = self.cluster({"own": ["a"], "other": ["b"], **{shard: ["c"] for shard in dying}}, start=False)
        cluster.options = ["--memory", "256MiB", "--threads", "1"]
        cluster.start(*cluster.first_nodes)
        cluster.wait_ready(*cluster.first_nodes)
        other, *puts = ([[PUT, tag_in(cluster, shard).encode(), bytes(4000)]] for shard in ("other", *dying))
        stream = self.open(cluster)
        cluster.freeze("c")
        flood = stream.start_all(puts * 400)
        stream.call(*other)  # so the node has read the flood
        cluster.thaw("c")
        for one in flood[:len(puts)]:
            stream.reply(one)
        cluster.freeze("c")
        flood += stream.start_all(puts * 400)
        self.assertEqual({stream.reply(one).code for one in stream.start_all([other] * 20)}, {OK})
        self.assertEqual(cluster.metric("a", 'distrikv_budget_refusals_total{budget="cluster_writes"}'), 0)
        cluster.thaw("c")

    def test_batches_over_many_shards_do_not_multiply_a_floods_share(self) -> None:
        healthy = [f"s{number}" for number in range(7)]
        cluster = self.cluster({"own": ["a"], **{shard: ["b"] for shard in healthy}, "dead": ["c"]}, start=False)
        cluster.options = ["--memory", "256MiB", "--threads", "1"]
        cluster.start(*cluster.first_nodes)
        cluster.wait_ready(*cluster.first_nodes)
        dead, *puts = ([PUT, tag_in(cluster, shard).encode(), b"v"] for shard in ("dead", *healthy))
        batches = list(itertools.combinations(puts, 3))
        stream = self.open(cluster)
        stream.call(*puts)
        cluster.freeze("c")
        flood = stream.start_all([[*batch, dead] for batch in batches] * 110)
        self.assertEqual({stream.reply(one).code for one in stream.start_all([*batches, *([put] for put in puts)])}, {OK})
        self.assertEqual(cluster.metric("a", 'distrikv_budget_refusals_total{budget="cluster_writes"}'), 0)

        stream.cancel(*flood)
        cluster.thaw("c")
        eventually(lambda: all(stream.call(*batch, dead).code == OK for batch in batches), "the shard serves again")
        eventually(lambda: cluster.metric("a", 'distrikv_budget_used{budget="http_waiting_bodies"}') == 0, "no call waits")

    def test_no_call_waits_beyond_the_limit_of_open_calls(self) -> None:
        cluster = self.cluster({"own": ["a"], "dead": ["b"]}, ["a"], start=False)
        cluster.options = ["--memory", "4GiB"]  # the budget would let them all wait
        cluster.start(*cluster.first_nodes)
        cluster.wait_ready(*cluster.first_nodes)
        own, dead = (tag_in(cluster, shard).encode() for shard in ("own", "dead"))
        stream = self.open(cluster)
        cluster.freeze("b")
        ids = stream.start_all([[[GET, dead]]] * 4097 + [[[GET, own]]])
        self.assertEqual(stream.reply(ids[-1]).code, OK)
        self.assertEqual(stream.replies[ids[-2]].code, wire.OVERLOADED)
        cluster.thaw("b")

    def test_a_write_that_was_given_up_at_a_frozen_node_does_not_run(self) -> None:
        cluster = self.cluster({"own": ["a"], "other": ["b"]})
        tags = [tag_in(cluster, shard).encode() for shard in ("own", "other")]
        late, cancelled, buried, closed, patient = (self.open(cluster) for _ in range(5))

        def writes(name: bytes) -> list[list[list[Any]]]:
            return [*([[PUT, tag + name, b"old"]] for tag in tags), [[PUT, tag + name, b"old"] for tag in tags]]

        cluster.freeze("a")
        late_ids = late.start_all(writes(b"late"), deadline_ms=late.now_ms() + 100)
        cancelled.cancel(*cancelled.start_all(writes(b"cancelled")))
        buried.socket.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1 << 20)
        buried_ids = buried.start_all(writes(b"buried"))
        buried.start_all([[[GET, bytes(400)]]] * 400)  # the cancels then wait in the client's kernel
        buried.cancel(*buried_ids)
        closed.start_all(writes(b"closed"))
        closed.close()
        patient_ids = patient.start_all(writes(b"patient"))
        time.sleep(STALL_S)
        cluster.thaw("a")

        self.assertEqual({late.reply(one).code for one in late_ids}, {wire.REPEAT})
        self.assertEqual(late.call([PUT, b"k", b"v"], deadline_ms=late.now_ms() + 60000).code, OK)
        self.assertEqual({patient.reply(one).code for one in patient_ids}, {OK})
        for stream in cancelled, buried:
            eventually(lambda: all(stream.call([PUT, tag, b""]).code == OK for tag in tags), "a later write has run")
        found = [tag + name for tag in tags for name in (b"late", b"cancelled", b"buried", b"closed")
                 if patient.call([GET, tag + name]).code != wire.NOT_FOUND]
        self.assertEqual(found, [])

    def test_a_forwarded_write_is_not_retried_after_its_cancel_or_deadline(self) -> None:
        cluster = self.cluster({"own": ["a"], "other": ["b"]})
        key = tag_in(cluster, "other").encode()
        stream = self.open(cluster)
        cluster.stop("b")
        ids = [stream.start([PUT, key, b"late"], deadline_ms=stream.now_ms() + 300), stream.start([PUT, key, b"cancelled"])]
        stream.call([GET, tag_in(cluster, "own").encode()])
        stream.cancel(ids[1])
        patient = stream.start([GET, key])
        self.assertLessEqual({stream.reply(one).code for one in ids}, {wire.UNAVAILABLE, wire.REPEAT})
        self.assertNotIn(patient, stream.replies, "they have ended before the node's own timeout")
        cluster.start("b")
        cluster.wait_ready("b")
        self.assertEqual(stream.call([GET, key]).value, b"")
