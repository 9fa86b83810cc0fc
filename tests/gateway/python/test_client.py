"""The Python client among scripted nodes: MOVED, refusals, silence, garbage."""

import asyncio
import contextlib
import pathlib
import re
import signal
import socket
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import msgpack
import zmq

import distrikv
from distrikv import protocol
from distrikv.rpc import bulk
from forked import in_child


CONDITION_FAILED, NOT_A_COUNTER, ABORTED = 14, 15, 16
ANSWER_TIMEOUT = 2.0  # for a test that needs answers, and also waits for a timeout


class FakeNode:
    """A ROUTER on a thread; `script(operations, request_id)` returns the messages to send back."""

    def __init__(self, script=None, host="127.0.0.1", before_bind=lambda socket: None):
        self.script = script or self.serve
        self.records = {}
        self.versions = {}  # of the records
        self.seq = 0
        self.topology = b""
        self.requests = 0
        self.largest = 0  # request, in bytes
        self.atomic = False  # the request that is being answered
        self.acks = []  # what requests asked for
        self.names = []  # client id and number of each
        self.sessions = []
        self.wait = None  # of the request that is being answered
        self.senders = []  # a connection each
        self.scan_script = self.serve_scan
        self.scans = []  # what was asked
        self.releases = []  # client id, shard, first and end of each
        self._stop = threading.Event()
        self._context = zmq.Context()
        self._socket = self._context.socket(zmq.ROUTER)
        self._socket.linger = 0
        self._socket.ipv6 = host.startswith("[")
        before_bind(self._socket)
        self._reservation = socket.socket(socket.AF_INET6 if self._socket.ipv6 else socket.AF_INET)
        self._reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self._reservation.bind((host.strip("[]"), 0))
        self.endpoint = f"{host}:{self._reservation.getsockname()[1]}"
        self._socket.bind(f"tcp://{self.endpoint}")
        self._thread = threading.Thread(target=self._run)
        self._thread.start()

    def close(self):
        self.kill()
        self._reservation.close()

    def kill(self):
        """Refuses connections from now on, but keeps the port from other tests."""
        self._stop.set()
        self._thread.join()
        self._socket.close()
        self._context.term()

    def _run(self):
        while not self._stop.is_set():
            if not self._socket.poll(10):
                continue
            sender, data = self._socket.recv_multipart()
            _, type_, request_id, client_id, number, body, *session = msgpack.unpackb(data, raw=True)
            self.senders.append(sender)
            self.names.append((client_id, number))
            self.sessions.append(session)
            self.largest = max(self.largest, len(data))
            if type_ == protocol.TYPE_TOPOLOGY:
                replies = [msgpack.packb([1, type_, request_id, [1, self.topology]])]
            elif type_ == protocol.TYPE_SCAN:
                self.scans.append(body)
                replies = self.scan_script(body, request_id)
            elif type_ == protocol.TYPE_RELEASE:
                self.releases.append((client_id, body[0], number, body[1]))
                replies = [msgpack.packb([1, type_, request_id, []])]
            else:
                self.requests += 1
                self.atomic = body[3:4] == [True]
                self.wait = protocol.WaitFields(*body[5]) if len(body) > 5 else None
                self.acks.append(body[1])
                replies = self.script(body[2], request_id)
            for reply in replies:
                self._socket.send_multipart([sender, reply])

    def serve(self, operations, request_id):
        before = dict(self.records), dict(self.versions)
        results = [self._execute(*operation) for operation in operations]
        if self.atomic and any(code not in (0, 1) for code, *_ in results):
            self.records, self.versions = before
            results = [result if result[0] not in (0, 1) else [ABORTED, "by another"] for result in results]
        return [msgpack.packb([1, 1, request_id, results])]

    def serve_scan(self, scan, request_id):
        """Pages of three items, however many were asked for."""
        _, _, start, end, down, keys_only, limit, *grouping = scan
        low, high = (end, start) if down else (start, end)
        group_of = protocol.Scan(0, b"", b"", down, False, 1, *grouping[:2]).group_of
        items, ended, after = [], True, b""
        for key in sorted((key for key in self.records if low <= key and (not high or key < high)), reverse=down):
            group = group_of(key)
            if items and items[-1][0] == group:
                continue
            if len(items) == min(limit, 3):
                ended, after = False, key + b"\0" if down else key
                break
            items.append([group, 0, 0, b""] if group else
                         [key, *self.versions[key], b"" if keys_only else self.records[key]])
        return [self.page(request_id, [0, ended, after, items])]

    def page(self, request_id, body):
        """With the version of the node's topology."""
        return msgpack.packb([1, protocol.TYPE_SCAN, request_id, body, [msgpack.unpackb(self.topology)[1], []]])

    def _execute(self, code, key, *more):
        condition = more[{protocol.GET: 0, protocol.REMOVE: 0, protocol.TOUCH: 1}.get(code, 2):][:1]
        present = self.versions.get(key)
        if condition and not self._holds(present, *condition[0]):
            return [CONDITION_FAILED, "by condition", *(present or (0, 0))]
        if code == protocol.PUT:
            return [0, *self._write(key, more[0]), more[1:2] == (True,) and present is None, b""]
        if code == protocol.INCREMENT:
            return self._increment(key, *more[:2])
        if present is None:
            return [1, "no such key"]
        if code == protocol.TOUCH:
            return [0, *self._write(key, self.records[key]), False, b""]
        if code == protocol.GET:
            return [0, *present, False, self.records[key]]
        del self.records[key], self.versions[key]
        return [0, 1, self._next(), False, b""]

    def _holds(self, present, kind, *version):
        return {0: True, protocol.IF_VERSION: present == version, protocol.IF_EXISTS: present is not None,
                protocol.IF_MISSING: present is None}[kind]

    def _increment(self, key, negative, amount):
        try:
            total = int(self.records.get(key, b"0")) + (-amount if negative else amount)
        except ValueError:
            return [NOT_A_COUNTER, "by value"]
        if not -2**63 <= total < 2**63:
            return [NOT_A_COUNTER, "by size"]
        return [0, *self._write(key, b"%d" % total), False, self.records[key]]

    def _write(self, key, value):
        self.records[key] = value
        self.versions[key] = (1, self._next())
        return self.versions[key]

    def _next(self):
        self.seq += 1
        return self.seq


class SlowLink:
    """A relay to a node, which lets so many bytes a second pass each way."""

    def __init__(self, endpoint, rate):
        host, port = endpoint.split(":")
        self._target, self._rate, self._sockets = (host, int(port)), rate, []
        self._listening = socket.create_server((host, 0))
        self.endpoint = "%s:%d" % self._listening.getsockname()
        self._thread = threading.Thread(target=self._accept)
        self._thread.start()

    def close(self):
        self._listening.shutdown(socket.SHUT_RDWR)
        self._thread.join()
        for one in self._sockets:
            one.close()
        self._listening.close()

    def _accept(self):
        ways = []
        try:
            while True:
                near = self._listening.accept()[0]
                far = socket.create_connection(self._target)
                self._sockets += [near, far]
                ways += [threading.Thread(target=self._pass_on, args=way) for way in ((near, far), (far, near))]
                for way in ways[-2:]:
                    way.start()
        except OSError:
            for one in self._sockets:
                with contextlib.suppress(OSError):
                    one.shutdown(socket.SHUT_RDWR)
            for way in ways:
                way.join()

    def _pass_on(self, near, far):
        with contextlib.suppress(OSError):
            while data := near.recv(8192):
                far.sendall(data)
                time.sleep(len(data) / self._rate)


def refuse(code):
    return lambda operations, request_id: [msgpack.packb([1, 1, request_id, [[code, "by script"]] * len(operations)])]


def move_to(node, version):
    moved = [2, 1, "a", "a", node.endpoint, "127.0.1.1:8080", version]
    return lambda operations, request_id: [msgpack.packb([1, 1, request_id, [moved] * len(operations)])]


def one_shard(node, version=1):
    return msgpack.packb([2, version, 99, 4711, "test", [[1, "a", "h:1", node.endpoint, "h:2", "h:3", "h:4"]],
                          [[1, "a", 1, 1, [], [], 0, 0, 0, []]], [[1, 4712, 1]], [[0, 16383, 1]]])


def two_shards(nodes, version=1):
    """The first node has the first half of the slots."""
    return msgpack.packb([2, version, 99, 4711, "test",
                          [[i + 1, "ab"[i], "h:1", node.endpoint, "h:2", "h:3", "h:4"] for i, node in enumerate(nodes)],
                          [[i + 1, "ab"[i], 1, i + 1, [], [], 0, 0, 0, []] for i in range(2)], [[1, 4712, 1]],
                          [[0, 8191, 1], [8192, 16383, 2]]])


class FakeNodeTest(unittest.TestCase):
    def node(self, script=None):
        node = FakeNode(script)
        self.addCleanup(node.close)
        node.topology = one_shard(node)
        return node

    def client(self, *nodes, timeout=20.0, **options):
        client = distrikv.Client([node if isinstance(node, str) else node.endpoint for node in nodes], timeout,
                                 **options)
        self.addCleanup(client.close)
        return client

    @contextlib.contextmanager
    def short_timeout(self, client):
        """For calls that get no answer. The client connects first, and afterwards the node has seen all its requests."""
        client.count()
        with mock.patch.multiple(client._cluster, timeout=0.4, try_time=0.1):
            yield client
        client.count()  # the node answers in order

    def after(self, times, first, then):
        """A script that answers by `first` so many times, then by `then`."""
        left = [times]

        def script(operations, request_id):
            left[0] -= 1
            return (first if left[0] >= 0 else then)(operations, request_id)
        return script


class ClientTest(FakeNodeTest):
    def test_an_operation_numbered_after_the_leases_is_one_on_a_key(self):
        client = self.client(self.node(lambda operations, request_id: [msgpack.packb([1, 1, request_id, [[0, 1, 1, False, b""]]])]))
        with mock.patch.dict(distrikv.operations.KINDS, {99: distrikv.operations.Kind("future")}):
            results = client.execute([distrikv.Operation(99, key) for key in (b"k", protocol.RESERVED_PREFIX + b"k")])
        self.assertEqual([result.code for result in results], [0, 3])

    def test_puts_gets_and_deletes(self):
        client = self.client(self.node())
        self.assertIsNone(client.get("city"))
        client.put("city", "Delhi")
        self.assertEqual(client.get(b"city"), b"Delhi")
        self.assertTrue(client.delete("city"))
        self.assertFalse(client.delete("city"))
        client.put(b"\x00\xff", b"")
        self.assertEqual(client.get(b"\x00\xff"), b"")

    def test_goes_on_in_parent_and_child_after_a_fork(self):
        node = self.node()
        client = self.client(node)
        unused = self.client(node)
        client.put("city", "Delhi")
        connection = node.senders[-1]
        pending = client.submit([distrikv.get("city")])
        self.assertEqual(in_child(lambda: (client.get("city"), client.put("child", "1"), unused.get("city"))),
                         "(b'Delhi', (1, 2), b'Delhi')")
        self.assertNotIn(connection, node.senders[-3:])
        self.assertEqual(pending.result()[0].value, b"Delhi")
        self.assertEqual(client.get("child"), b"1")
        self.assertEqual(node.senders[-1], connection)
        self.assertEqual(unused.get("child"), b"1")

    def test_what_was_submitted_before_a_fork_ends_in_the_child_too(self):
        silent = self.node(lambda operations, request_id: [])
        client = self.client(silent, timeout=1.0)
        read, write = client.submit([distrikv.get("k")]), client.submit([distrikv.put("k", "v")])
        self.assertEqual(in_child(lambda: [pending.result()[0].code for pending in (read, write)]), "[7, 8]")

    def test_writes_of_parent_and_child_have_other_names(self):
        node = self.node()
        client = self.client(node, exactly_once=True)
        client.put("k", "1")
        in_child(lambda: client.put("k", "2"))
        client.put("k", "3")
        first, second, third = [name for name in node.names if name[0] != 0]
        self.assertNotEqual(first[0], second[0])
        self.assertEqual(first[0], third[0])

    def test_takes_one_string_for_its_nodes(self):
        node = self.node()
        for nodes in (node.endpoint, f"127.0.0.1:1, {node.endpoint}"):
            with distrikv.Client(nodes) as client:
                client.put("k", "v")
                self.assertEqual(client.get("k"), b"v")

    def test_reaches_a_node_by_ipv6(self):
        self.assertTrue(self.client("[::1]:1")._cluster.network.connect("[::1]:1").dialer.socket.ipv6)
        self.assertFalse(self.client("127.0.0.1:1")._cluster.network.connect("127.0.0.1:1").dialer.socket.ipv6)
        try:
            node = FakeNode(host="[::1]")
        except OSError:
            return  # this machine has no IPv6
        self.addCleanup(node.close)
        node.topology = one_shard(node)
        client = self.client(node)
        client.put("k", "v")
        self.assertEqual(client.get("k"), b"v")

    def test_asks_for_the_acknowledgement_that_it_is_told(self):
        node = self.node()
        client = self.client(node)
        client.put("city", "Delhi")
        client.execute([distrikv.put("city", "Mumbai")], ack="local")
        client.execute_atomically([distrikv.put("city", "Pune")], ack="local")
        hasty = self.client(node, ack="local")
        hasty.put("city", "Agra")
        hasty.execute([distrikv.put("city", "Goa")], ack="committed")
        self.assertEqual(node.acks, [protocol.COMMITTED, protocol.LOCAL, protocol.LOCAL, protocol.LOCAL,
                                     protocol.COMMITTED])
        with self.assertRaises(ValueError):
            client.execute([distrikv.put("city", "Kochi")], ack="perhaps")

    def test_executes_many_and_keeps_their_order(self):
        node = self.node()
        client = self.client(node)
        count = protocol.MAX_OPERATIONS + 1
        puts = [distrikv.put(f"k{i}", f"v{i}") for i in range(count)]
        self.assertTrue(all(result.ok for result in client.execute(puts)))
        self.assertEqual(node.requests, 2)
        gets = [distrikv.get(f"k{i}") for i in range(count)]
        self.assertEqual([result.value for result in client.execute(gets)], [b"v%d" % i for i in range(count)])

    def test_counts_what_conditions_take_of_a_request(self):
        node = self.node()
        size = protocol.MAX_REQUEST_BYTES // protocol.MAX_OPERATIONS - 20  # leaves less than a condition takes
        put = distrikv.put("k", b"v" * size, condition=distrikv.if_version((2**64 - 1, 2**64 - 1)))
        results = self.client(node).execute([put] * protocol.MAX_OPERATIONS)
        self.assertEqual({result.code for result in results}, {CONDITION_FAILED})
        self.assertEqual(node.requests, 2)
        self.assertLessEqual(node.largest, protocol.MAX_REQUEST_BYTES)

    def test_writes_over_the_version_that_was_read(self):
        client = self.client(self.node())
        first = client.put("k", "1")
        self.assertEqual(client.get_record("k"), distrikv.Record(b"1", first))
        second = client.put("k", "2", condition=distrikv.if_version(first))
        self.assertGreater(second, first)
        with self.assertRaisesRegex(distrikv.ConditionFailed, "by condition") as failed:
            client.put("k", "3", condition=distrikv.if_version(first))
        self.assertEqual(failed.exception.version, second)
        with self.assertRaises(distrikv.ConditionFailed):
            client.delete("k", condition=distrikv.if_version(first))
        self.assertEqual(client.get("k"), b"2")
        self.assertTrue(client.delete("k", condition=distrikv.if_version(second)))
        self.assertIsNone(client.get_record("k"))

    def test_whoever_renews_a_lock_can_release_it(self):
        client = self.client(self.node())
        mine = client.put("lock", "a", condition=distrikv.if_missing(), ttl=30)
        mine = client.touch("lock", 30, condition=distrikv.if_version(mine))
        self.assertEqual(client.get_record("lock").version, mine)
        self.assertTrue(client.delete("lock", condition=distrikv.if_version(mine)))
        client.put("lock", "b", ttl=30)
        with self.assertRaises(distrikv.ConditionFailed):
            client.touch("lock", 30, condition=distrikv.if_version(mine))

    def test_a_touch_is_true_or_false_as_ever(self):
        client = self.client(self.node())
        self.assertIs(client.touch("k", 30), False)
        version = client.put("k", "v")
        touched = client.touch("k", 30)
        self.assertTrue(touched)
        self.assertTrue(touched == True and True == touched and not touched != True)  # noqa: E712
        self.assertTrue(touched != False and not touched == False)  # noqa: E712
        self.assertIn(touched, [True])
        self.assertGreater(touched, version)
        self.assertTrue(touched == tuple(touched) and touched != version)

    def test_increments_under_a_condition(self):
        client = self.client(self.node())
        self.assertEqual(client.increment("n", 5, condition=distrikv.if_missing()), 5)
        with self.assertRaises(distrikv.ConditionFailed):
            client.increment("n", condition=distrikv.if_missing())
        self.assertEqual(client.increment("n", condition=distrikv.if_exists()), 6)
        with self.assertRaises(distrikv.BadRequest):
            client.touch("n", 1, condition=distrikv.if_missing())

    def test_a_condition_that_finds_no_record_names_no_version(self):
        client = self.client(self.node())
        for condition in (distrikv.if_exists(), distrikv.if_version((7, 1042))):
            for write in (lambda: client.put("k", "v", condition=condition),
                          lambda: client.delete("k", condition=condition),
                          lambda: client.touch("k", 1, condition=condition),
                          lambda: client.increment("k", condition=condition)):
                with self.assertRaises(distrikv.ConditionFailed) as failed:
                    write()
                self.assertIsNone(failed.exception.version)
        self.assertIsNone(client.get("k"))

    def test_creates_a_key_once(self):
        client = self.client(self.node())
        created = client.put("k", "first", condition=distrikv.if_missing())
        with self.assertRaises(distrikv.ConditionFailed) as failed:
            client.put("k", "second", condition=distrikv.if_missing())
        self.assertEqual(failed.exception.version, created)
        client.put("k", "third", condition=distrikv.if_exists())
        self.assertEqual(client.get("k"), b"third")
        self.assertTrue(client.delete("k", condition=distrikv.if_exists()))

    def test_counts(self):
        client = self.client(self.node())
        self.assertEqual(client.increment("n"), 1)
        self.assertEqual(client.increment("n", 41), 42)
        self.assertEqual(client.increment("n", -50), -8)
        self.assertEqual(client.increment("n", 0), -8)
        self.assertEqual(client.get("n"), b"-8")
        self.assertEqual(client.increment("low", -2**63), -2**63)
        self.assertEqual(client.increment("high", 2**63 - 1), 2**63 - 1)
        with self.assertRaisesRegex(distrikv.NotACounter, "by size"):
            client.increment("high")
        client.put("text", "hello")
        with self.assertRaisesRegex(distrikv.NotACounter, "by value"):
            client.increment("text")

    def test_executes_conditions_and_increments_together(self):
        results = self.client(self.node()).execute([
            distrikv.put("a", "1", True, condition=distrikv.if_missing()),
            distrikv.put("a", "2", True, condition=distrikv.if_missing()),
            distrikv.increment("a", 5),
            distrikv.delete("a", condition=distrikv.if_version((1, 1))),
            distrikv.delete("a", condition=distrikv.if_version((1, 2))),
            distrikv.put("a", "3", condition=distrikv.if_exists())])
        self.assertEqual([result.code for result in results], [0, CONDITION_FAILED, 0, CONDITION_FAILED, 0,
                                                               CONDITION_FAILED])
        self.assertEqual([result.version for result in results], [(1, 1), (1, 1), (1, 2), (1, 2), (1, 3), None])
        self.assertTrue(results[0].created)
        self.assertEqual(results[2].value, b"6")

    def test_does_all_of_an_atomic_batch_or_nothing(self):
        node = self.node()
        client = self.client(node)
        results = client.execute_atomically([
            distrikv.put("{a}k", "1", condition=distrikv.if_missing()), distrikv.increment("{a}n", 2),
            distrikv.get("{a}k"), distrikv.get("{a}missing"), distrikv.delete("{a}missing")])
        self.assertEqual([result.code for result in results], [0, 0, 0, 1, 1])
        self.assertEqual([result.value for result in results[1:3]], [b"2", b"1"])
        before = dict(node.records)
        with self.assertRaisesRegex(distrikv.ConditionFailed, "operation 1: by condition") as failed:
            client.execute_atomically([distrikv.increment("{a}n"),
                                       distrikv.put("{a}k", "2", condition=distrikv.if_missing()),
                                       distrikv.get("{a}k")])
        self.assertEqual(failed.exception.version, results[0].version)
        self.assertEqual(node.records, before)
        self.assertEqual(client.execute_atomically([]), [])
        self.assertEqual(node.requests, 2)

    def test_sends_an_atomic_batch_again_only_as_a_whole(self):
        batch = [distrikv.put("{a}k", "v"), distrikv.get("{a}k")]
        for refusal in (lambda operations, request_id: [msgpack.packb([1, 0, request_id, [7, "by script"]])],
                        refuse(6), move_to(self.node(), 0)):
            node = self.node()
            node.script = self.after(1, refusal, node.serve)
            self.assertEqual(self.client(node).execute_atomically(batch)[1].value, b"v")
            self.assertEqual(node.requests, 2)
        node = self.node()
        node.script = self.after(1, lambda operations, request_id: [
            msgpack.packb([1, 1, request_id, [[ABORTED, "by another"], [6, "by script"]]])], node.serve)
        self.assertEqual(self.client(node).execute_atomically(batch)[1].value, b"v")
        owner, other = self.node(), self.node(move_to(self.node(), 1))
        other.script = move_to(owner, 1)
        self.assertEqual(self.client(other).execute_atomically(batch)[1].value, b"v")
        self.assertTrue(owner.atomic)
        # No node answers so; but if one did, the part that was done must not be done again.
        node = self.node(lambda operations, request_id: [
            msgpack.packb([1, 1, request_id, [[0, 1, 1, False, b""], [7, "by script"]]])])
        with self.assertRaises(distrikv.DistriKVError):
            self.client(node).execute_atomically(batch)
        self.assertEqual(node.requests, 1)

    def test_counts_an_atomic_batch_as_the_protocol_does(self):
        client = self.client(self.node())
        size = (protocol.MAX_REQUEST_BYTES - 64) // 2 - 64 - 1
        fits = distrikv.put("k", b"v" * size)
        self.assertTrue(client.execute_atomically([fits, fits])[1].ok)
        with self.assertRaises(distrikv.TooLarge):
            client.execute_atomically([fits, distrikv.put("k", b"v" * (size + 1))])

    def test_the_outcome_of_an_atomic_batch_without_an_answer_is_unknown_as_a_whole(self):
        node = self.node(lambda operations, request_id: [])
        with self.short_timeout(self.client(node)) as client, self.assertRaises(distrikv.UnknownOutcome):
            client.execute_atomically([distrikv.get("{a}k"), distrikv.put("{a}k", "v")])
        self.assertEqual(node.requests, 1)
        node = self.node(lambda operations, request_id: [msgpack.packb([1, 0, request_id, [8, "stepping down"]])])
        with self.assertRaisesRegex(distrikv.UnknownOutcome, "stepping down"):
            self.client(node).execute_atomically([distrikv.get("{a}k"), distrikv.put("{a}k", "v")])
        self.assertEqual(node.requests, 1)

    def test_an_unknown_outcome_is_stated_once(self):
        def refuse(error, reason):
            return lambda operations, request_id: [msgpack.packb([1, 0, request_id, [error.code, reason]])]
        doubt = refuse(distrikv.UnknownOutcome, "the write may or may not have been applied: stepping down")
        node = self.node(self.after(1, doubt, refuse(distrikv.DiskFull, "no space")))
        with self.assertRaisesRegex(distrikv.UnknownOutcome, "no space.*; retry with the same idempotency key$") as refused:
            self.client(node).put("k", "v", once="order-17")
        with self.short_timeout(self.client(self.node(doubt))) as client:
            with self.assertRaisesRegex(distrikv.UnknownOutcome, "; retry with the same idempotency key$") as timed_out:
                client.put("k", "v", once="order-17")
        for raised in refused, timed_out:
            self.assertEqual(str(raised.exception).count("have been applied"), 1)

    def test_a_duration_given_as_text_names_its_option(self):
        node = self.node()
        client = self.client(node)
        for option, call in (("timeout", lambda: self.client(node, timeout="5")), ("timeout", lambda: client.wait("k", timeout="5")),
                             ("timeout", lambda: client.lock("k", timeout="5")), ("timeout", lambda: client.transact(print, timeout="5")),
                             ("reconnect_timeout", lambda: client.watch("", reconnect_timeout="5")),
                             ("the TTL", lambda: client.put("k", "v", ttl="5"))):
            self.assertRaisesRegex(TypeError, f"^{option} must be a number of seconds or a timedelta, not '5'", call)

    def test_refuses_what_cannot_be_an_atomic_batch(self):
        node = self.node()
        client = self.client(node)
        for error, text, batch in (
                (distrikv.BadRequest, "min must not be greater", [distrikv.increment("n", min=1, max=0)]),
                (distrikv.BadRequest, "64-bit", [distrikv.increment("n", max=2**63)]),
                (distrikv.TooLarge, "if_value", [distrikv.check("k", distrikv.if_value(bytes(1 + (16 << 20))))]),
                (distrikv.BadRequest, "4096", [distrikv.get("k")] * 4097),
                (distrikv.TooLarge, "17 MiB", [distrikv.put("k", b"v" * (9 << 20))] * 2),
                (distrikv.BadRequest, "operation 1: the key is empty", [distrikv.get("k"), distrikv.get("")]),
                (distrikv.TooLarge, "operation 0: the key has", [distrikv.get("k" * 481), distrikv.get("k")])):
            with self.assertRaisesRegex(error, text):
                client.execute_atomically(batch)
        self.assertEqual(node.requests, 0)

    def test_scans_all_shards_in_the_order_of_keys(self):
        nodes = [self.node(), self.node()]
        for node in nodes:
            node.topology = two_shards(nodes)
        client = self.client(*nodes)
        keys = [b"k%02d" % i for i in range(40)] + [b"k", b"l", b"\xff", b"\xff\xff1", b"a\xff"]
        client.execute([distrikv.put(key, b"v" + key) for key in keys])
        self.assertTrue(all(node.records for node in nodes))
        keys.sort()
        self.assertEqual([item[:3] for item in client.scan()], [
            (key, b"v" + key, next(node.versions[key] for node in nodes if key in node.versions)) for key in keys])

        def scanned(*args, **options):
            return [item.key for item in client.scan(*args, **options)]
        for prefix in ("", "k", "k1", "k05", "x", b"\xff", b"\xff\xff", b"a\xff"):
            wanted = [key for key in keys if key.startswith(prefix if isinstance(prefix, bytes) else prefix.encode())]
            self.assertEqual(scanned(prefix), wanted)
            self.assertEqual(scanned(prefix, reverse=True), wanted[::-1])
        for start, end in ((b"k05", b"k20"), (b"k05", b""), (b"", b"k05"), (b"k20", b"k05"), (b"k05", b"k05")):
            wanted = [key for key in keys if key >= start and (not end or key < end)]
            self.assertEqual(scanned(start=start, end=end), wanted)
            self.assertEqual(scanned(start=start, end=end, reverse=True), wanted[::-1])
        self.assertEqual(scanned("k", start="k05", end="z", limit=4), [b"k05", b"k06", b"k07", b"k08"])
        self.assertEqual(scanned("k", end="l", reverse=True, limit=2), [b"k39", b"k38"])
        self.assertEqual(scanned(limit=0), [])
        self.assertEqual({item.value for item in client.scan("k", keys_only=True)}, {b""})

    def test_a_refused_scan_is_an_error_and_is_not_repeated_in_another_form(self):
        node = self.node()
        node.scan_script = lambda scan, request_id: [msgpack.packb([1, 0, request_id, [3, "the rpc request is malformed"]])]
        with self.assertRaisesRegex(distrikv.BadRequest, "malformed"):
            list(self.client(node).scan(delimiter="/"))
        self.assertEqual({len(scan) for scan in node.scans}, {10})

    def test_shows_direct_children(self):
        nodes = [self.node(), self.node()]
        for node in nodes:
            node.topology = two_shards(nodes)
        client = self.client(*nodes)
        keys = [b"a", b"a/", b"a//", b"a/b", b"a/b/", b"a/b/c", b"a/\xff/1", b"a/\xff/2", b"a0", b"b--1", b"b--2", b"b-3",
                b"\0/1", b"\0/2", b"\xff/1", b"\xff/2", b"\xff\xff1", b"\xff\xff2"] + [b"a/big/%d" % i for i in range(30)]
        client.execute([distrikv.put(key, b"v" + key) for key in keys])
        self.assertTrue(all(len(node.records) > 5 for node in nodes))
        for prefix in (b"", b"a", b"a/", b"a/b/", b"a/big/", b"b", b"b-", b"x", b"\xff"):
            for delimiter in (b"/", b"--", b"\xff", b"nowhere"):
                wanted = set()
                for key in keys:
                    if key.startswith(prefix):
                        first, found, _ = key[len(prefix):].partition(delimiter)
                        wanted.add((prefix + first + found, b"" if found else b"v" + key, bool(found)))
                for reverse in (False, True):
                    found = [(item.key, item.value, item.is_group) for item in
                             client.scan(prefix, delimiter=delimiter, reverse=reverse)]
                    self.assertEqual(found, sorted(wanted, reverse=reverse), (prefix, delimiter))
        self.assertEqual([item.key for item in client.scan("a/", delimiter="/", limit=2)], [b"a/", b"a//"])

    def test_counts_keys_of_all_shards(self):
        nodes = [self.node(), self.node()]
        for node in nodes:
            node.topology = two_shards(nodes)
        client = self.client(*nodes)
        client.execute([distrikv.put(b"k%02d" % i, b"v") for i in range(50)])
        self.assertEqual(client.count(), 50)
        self.assertEqual(client.count("k1"), 10)
        self.assertEqual(client.count("k", start="k15", end="k31"), 16)
        self.assertEqual(client.count("x"), 0)
        self.assertEqual(client.count(start="k2", end="k1"), 0)
        self.assertTrue(all(scan[5] for node in nodes for scan in node.scans), "without values")

    def test_deletes_all_keys_of_a_range(self):
        nodes = [self.node(), self.node()]
        for node in nodes:
            node.topology = two_shards(nodes)
        client = self.client(*nodes)
        client.execute([distrikv.put(b"k%04d" % i, b"v") for i in range(2500)] + [distrikv.put("a", "v")])
        self.assertEqual(client.delete_all("k", start="k1", end="k2"), 1000)
        self.assertEqual(client.delete_all("k"), 1500)
        self.assertEqual(client.delete_all("k"), 0)
        for nothing in ((), ("",), (b"",)):
            with self.assertRaisesRegex(ValueError, "everything"):
                client.delete_all(*nothing)
        for empty in {"prefix": "a", "end": ""}, {"prefix": "a", "start": b""}, {"prefix": "", "end": "b"}:
            with self.assertRaisesRegex(ValueError, "is empty"):
                client.delete_all(**empty)
        self.assertEqual(client.count(), 1)
        self.assertEqual(client.delete_all(everything=True), 1)

    def test_a_delete_of_many_that_was_not_answered_is_sent_again(self):
        node = self.node()
        client = self.client(node, timeout=ANSWER_TIMEOUT)
        client.execute([distrikv.put(b"k%d" % i, b"v") for i in range(5)])
        node.script = self.after(1, lambda operations, request_id: [], node.serve)
        self.assertEqual(client.delete_all("k"), 5)
        client.put("k", "v")
        node.script = lambda operations, request_id: []
        with self.assertRaises(distrikv.UnknownOutcome):
            client.delete_all("k")

    def test_a_scan_tells_a_key_once_that_moves_meanwhile(self):
        giver, taker = nodes = [self.node(), self.node()]
        giver.topology = two_shards(nodes)
        taker.topology = msgpack.packb([*msgpack.unpackb(two_shards(nodes, 2))[:-1], [[0, 99, 1], [100, 16383, 2]]])

        def by(version, keys):
            items = [[key, 1, 1, b"v"] for key in keys]
            return lambda scan, request_id: [msgpack.packb([1, 5, request_id, [0, True, b"", items], [version, []]])]
        # Whose answer comes first knows nothing of the move yet.
        giver.scan_script = self.after(1, by(1, [b"gone", b"stays"]), by(2, [b"stays"]))
        taker.scan_script = by(2, [b"gone"])
        self.assertEqual([item.key for item in self.client(giver).scan()], [b"gone", b"stays"])
        giver.scan_script = self.after(1, by(1, [b"stays"]), by(2, [b"came", b"stays"]))
        taker.scan_script = by(2, [])
        self.assertEqual([item.key for item in self.client(giver).scan()], [b"came", b"stays"])

    def test_scans_no_more_than_it_is_asked_to(self):
        node = self.node()
        client = self.client(node)
        client.execute([distrikv.put(f"k{i}", "v") for i in range(20)])
        self.assertEqual(len(list(client.scan(limit=2))), 2)
        self.assertEqual(node.scans, [[0, 1, b"", b"", False, False, 2, 0, b"", True]])
        self.assertEqual(next(client.scan("k", from_replica=True)).key, b"k0")
        self.assertEqual(node.scans[1:], [[1, 1, b"k", b"l", False, False, 1000, 1, b"", True]])
        self.assertEqual(list(client.scan("k", start="l")), [])
        with self.assertRaises(ValueError):
            client.scan(limit=-1)
        with self.assertRaisesRegex(TypeError, "prefix must be bytes or str"):
            client.scan(5)
        self.assertEqual(len(node.scans), 2)

    def test_a_scan_returns_what_has_arrived_while_another_thread_holds_the_mutex(self):
        client = self.client(self.node(), timeout=ANSWER_TIMEOUT)
        client.put_many({"a": "1", "b": "2"})
        records = client.scan()
        self.assertEqual(next(records).key, b"a")
        with ThreadPoolExecutor(1) as other, client._network._mutex:
            self.assertEqual(other.submit(next, records).result().key, b"b")

    def test_a_scan_goes_on_at_the_new_primary(self):
        owner = self.node()
        owner.serve([[protocol.PUT, b"k%d" % i, b"v"] for i in range(9)], 1)
        moved = [2, 1, "a", "a", "h:1", "h:2", 2]
        for problem in (lambda scan, request_id: [],
                        lambda scan, request_id: [msgpack.packb([1, 0, request_id, [7, "by script"]])],
                        lambda scan, request_id: [msgpack.packb([1, 0, request_id, [6, "by script"]])],
                        lambda scan, request_id: [msgpack.packb([1, 5, request_id, moved])]):
            old = self.node()
            old.records, old.versions = dict(owner.records), dict(owner.versions)

            def take_over(scan, request_id):
                old.topology = one_shard(owner, 2)
                return problem(scan, request_id)
            old.scan_script = self.after(1, old.serve_scan, take_over)
            records = self.client(old, timeout=4.0).scan()
            self.assertEqual([item.key for item in records], sorted(owner.records))

    def test_a_scan_ends_with_its_error(self):
        node = self.node()
        client = self.client(node, timeout=ANSWER_TIMEOUT)
        for type_, body, error in ((0, [7, "by script"], distrikv.Unavailable),
                                   (0, [10, "by script"], distrikv.IoError), (4, ["done"], distrikv.InternalError)):
            node.scan_script = lambda scan, request_id: [msgpack.packb([1, type_, request_id, body])]
            with self.assertRaises(error):
                next(client.scan())
        # A next page that would be this one again, for ever.
        node.scan_script = lambda scan, request_id: [msgpack.packb([1, 5, request_id, [0, False, b"k", []]])]
        for options in ({"start": "k"}, {"end": "k", "reverse": True}):
            with self.assertRaises(distrikv.InternalError):
                next(client.scan(**options))

    def test_an_increment_answered_with_no_number_is_unknown(self):
        for wrong in (b"", b"many"):
            node = self.node(lambda operations, request_id, wrong=wrong: [
                msgpack.packb([1, 1, request_id, [[0, 1, 1, False, wrong]]])])
            with self.assertRaises(distrikv.UnknownOutcome):
                self.client(node).increment("n")

    def test_follows_moved(self):
        owner, other = self.node(), self.node()
        other.script = move_to(owner, 1)
        client = self.client(other)
        client.put("k", "v")
        self.assertEqual(owner.records, {b"k": b"v"})

    def test_reads_the_topology_of_a_cluster_with_fast_failover(self):
        node = self.node()
        node.topology = msgpack.packb([*msgpack.unpackb(one_shard(node, 5)), 1])
        self.assertEqual(self.client(node).topology().version, 5)

    def test_learns_the_newer_topology_that_moved_speaks_of(self):
        owner, other = self.node(), self.node()
        client = self.client(other)
        client.topology()
        other.script = move_to(owner, 2)
        other.topology = one_shard(owner, 2)
        client.put("k", "v")
        self.assertEqual(client.topology().version, 2)

    def test_retries_what_was_not_done(self):
        for code in (6, 7):
            node = self.node()
            node.script = self.after(3, refuse(code), node.serve)
            self.client(node).put("k", "v")
            self.assertEqual(node.requests, 4)
            node.script = self.after(3, refuse(code), node.serve)
            self.assertEqual(self.client(node).increment("n"), 1)

    def test_says_at_the_deadline_what_the_node_said(self):
        with self.assertRaisesRegex(distrikv.Overloaded, "by script"):
            self.client(self.node(refuse(6)), timeout=ANSWER_TIMEOUT).put("k", "v")

    def test_other_errors_are_final(self):
        for code, error in ((9, distrikv.DiskFull), (NOT_A_COUNTER, distrikv.NotACounter)):
            node = self.node(refuse(code))
            with self.assertRaises(error):
                self.client(node).increment("k")
            self.assertEqual(node.requests, 1)

    def test_a_write_without_an_answer_is_unknown_and_never_sent_twice(self):
        for write in (lambda client: client.put("k", "v"), lambda client: client.delete("k"),
                      lambda client: client.increment("k"),
                      lambda client: client.put("k", "v", condition=distrikv.if_missing())):
            node = self.node(lambda operations, request_id: [])
            with self.short_timeout(self.client(node, exactly_once=False)) as client, self.assertRaises(distrikv.UnknownOutcome):
                write(client)
            self.assertEqual(node.requests, 1)

    def test_a_write_that_is_to_be_done_once_is_sent_again_by_the_same_name(self):
        for silence in ([], [lambda request_id: msgpack.packb([1, 0, request_id, [8, "stepping down"]])]):
            node = self.node()
            node.script = self.after(
                2, lambda operations, request_id, say=silence: [one(request_id) for one in say], node.serve)
            client = self.client(node, timeout=8.0, exactly_once=True)
            client.topology()
            node.names.clear()
            self.assertEqual(client.increment("n"), 1)
            names = [name for name in node.names if name[0] != 0]  # those of the topology are asked for without
            self.assertEqual(len(names), 3)
            self.assertEqual(len(set(names)), 1)
            self.assertEqual(client.increment("n"), 2)
            self.assertNotEqual(node.names[-1], names[0])
            client.get("n")
            self.assertEqual(node.names[-1], (0, 0))

    def test_only_a_write_in_doubt_is_limited_to_the_time_for_which_outcomes_are_kept(self):
        node = self.node()
        client = self.client(node)
        client._cluster.try_time = 60
        with mock.patch.object(distrikv.rpc.call, "ONCE_WINDOW", 0):
            node.script = self.after(3, refuse(distrikv.Unavailable.code), node.serve)
            self.assertEqual(client.increment("n"), 1)
            node.script = self.after(1, refuse(distrikv.UnknownOutcome.code), node.serve)
            self.assertRaises(distrikv.UnknownOutcome, client.increment, "n")
        node.script = self.after(1, refuse(distrikv.UnknownOutcome.code), node.serve)
        self.assertEqual(client.increment("n"), 2)

    def test_a_unix_time_is_refused_as_a_ttl(self):
        year = 365 * 86_400
        for make in (lambda ttl: distrikv.put("k", "v", ttl=ttl), lambda ttl: distrikv.touch("k", ttl),
                     lambda ttl: distrikv.increment("k", ttl=ttl)):
            for ttl in 1_799_000_000, 1_799_000_000.5, 51 * year, 98 * year:
                self.assertRaisesRegex(ValueError, "timestamp", make, ttl)
            for ttl in 50 * year, 99 * year, 100 * year:
                make(ttl)

    def test_a_name_of_the_callers_is_the_same_in_every_process(self):
        node = self.node()
        for _ in range(2):
            self.client(node).put("k", "v", once="order-17")
            # As the C++ client and HTTP have it.
            self.assertEqual(node.names[-1], (3347835856509036235, 1409400257874381373))
        with self.assertRaises(ValueError):
            self.client(node).put("k", "v", once="")
        with self.assertRaises(distrikv.Reused):
            self.client(self.node(refuse(17))).put("k", "v", once="order-17")

    def test_what_was_sent_once_and_then_refused_is_unknown(self):
        node = self.node()
        node.script = self.after(1, lambda operations, request_id: [], refuse(7))
        with self.assertRaises(distrikv.UnknownOutcome):
            self.client(node, timeout=1.0).put("k", "v", once="order-17")
        self.assertGreater(node.requests, 1)

    def test_a_failure_of_a_later_try_says_nothing_of_an_earlier_one(self):
        for write in (lambda client: client.put("k", "v"),
                      lambda client: client.execute_atomically([distrikv.put("k", "v")])):
            node = self.node()
            node.script = self.after(1, lambda operations, request_id: [], refuse(9))
            client = self.client(node, timeout=4.0, exactly_once=True)
            with self.assertRaises(distrikv.UnknownOutcome):
                write(client)
            self.assertEqual(node.requests, 2)
            with self.assertRaises(distrikv.DiskFull):
                write(client)

    def test_an_atomic_batch_that_is_to_be_done_once_has_one_name(self):
        node = self.node()
        node.script = self.after(1, lambda operations, request_id: [], node.serve)
        client = self.client(node, timeout=8.0)
        client.execute_atomically([distrikv.put("k", "v"), distrikv.increment("{k}n")], once="order-17")
        self.assertEqual(node.names[-1], (3347835856509036235, 1409400257874381373))
        self.assertTrue(node.atomic)
        self.assertEqual(node.records, {b"k": b"v", b"{k}n": b"1"})
        with self.assertRaises(distrikv.BadRequest):
            client.execute_atomically([distrikv.get("k")], once="order-17")
        self.client(node, exactly_once=True).execute_atomically([distrikv.get("k"), distrikv.put("k", "w")])
        self.assertEqual(node.names[-1], (0, 0))

    def test_a_session_carries_what_it_has_seen(self):
        node = self.node()
        answers = []

        def script(operations, request_id):
            answer = msgpack.unpackb(node.serve(operations, request_id)[0], raw=True, use_list=True)
            return [msgpack.packb([*answer, [12, [[1, 7, 10 + len(answers)]]]])]
        node.script = script
        session = distrikv.Session()
        client = self.client(node)
        client.put("k", "v", session=session)
        self.assertEqual(str(session), "12;1:7-10")
        answers.append(1)
        client.get("k", from_replica=True, session=session)
        self.assertEqual(node.sessions[-1], [[12, [[1, 7, 10]]]])
        self.assertEqual(str(session), "12;1:7-11")
        self.assertEqual(distrikv.Session(str(session)), session)
        for wrong in ("12", "12;1", "x;", "12;1:7-+1"):
            with self.assertRaises(ValueError):
                distrikv.Session(wrong)

    def test_a_scan_of_a_session_follows_to_where_it_can_be_answered(self):
        node = self.node()
        node.records, node.versions = {b"a": b"1"}, {b"a": (1, 1)}
        moved = [2, 1, "a", "a", node.endpoint, "127.0.1.1:8080", 1]
        turns = []

        def script(scan, request_id):
            turns.append(scan)
            if len(turns) == 1:
                return [msgpack.packb([1, protocol.TYPE_SCAN, request_id, moved])]
            answer = msgpack.unpackb(node.serve_scan(scan, request_id)[0], raw=True, use_list=True)
            return [msgpack.packb([*answer[:4], [1, [[1, 7, 10]]]])]
        node.scan_script = script
        session = distrikv.Session("1;1:7-10")
        found = list(self.client(node).scan(from_replica=True, session=session))
        self.assertEqual([item.key for item in found], [b"a"])
        self.assertEqual(len(turns), 2)

    def test_a_scan_needs_pages_that_cover_every_slot_once(self):
        a, b = self.node(), self.node()
        for node, key in (a, b"a"), (b, b"b"):
            node.records, node.versions = {key: b"1"}, {key: (1, 1)}
        a.topology, b.topology = two_shards([a, b], 2), two_shards([a, b], 1)
        self.assertEqual(self.client(a).count(), 2, "an older topology with the same slots will do")
        b.topology = msgpack.packb([*msgpack.unpackb(b.topology)[:-1], [[0, 8192, 1], [8193, 16383, 2]]])
        with self.assertRaises(distrikv.Unavailable):
            self.client(a, timeout=0.3).count()

    def test_a_prompt_success_builds_no_retry_state(self):
        node = self.node()
        for exactly_once in False, True:
            client = self.client(node, exactly_once=exactly_once)
            client._calls._first_wait = 60  # a slow machine must not count
            client.put("k", "1")
            with mock.patch.object(distrikv.rpc.call.Call, "__init__", side_effect=AssertionError):
                client.put("k", "2", ttl=60, once="name", session=distrikv.Session())
                self.assertEqual((client.increment("k", -5), client.get("k", True), client.delete("none")), (-3, b"-3", False))
                self.assertEqual(client.get_many(["k", "none"]), [b"-3", None])
                results = client.execute([distrikv.get("k")]) + client.execute_atomically([distrikv.get("k")])
            expected = distrikv.Result(0, node.versions[b"k"], value=b"-3")
            for result in results + client.submit([distrikv.get("k")]).result():
                self.assertEqual((result, vars(result)), (expected, vars(expected)))
                self.assertRaises(AttributeError, setattr, result, "code", 1)

    def test_many_calls_are_on_their_way_at_once(self):
        node = self.node()
        held = []

        def hold(operations, request_id):
            held.append((operations, request_id))
            if len(held) < 20:
                return []
            answers = [node.serve(*one)[0] for one in held]
            return answers[::-1]  # in any order
        node.script = hold
        client = self.client(node)
        pending = [client.submit([distrikv.put(f"k{i}", str(i))]) for i in range(20)]
        for one in pending:
            self.assertTrue(one.result()[0].ok)
            self.assertTrue(one.done())
        node.script = node.serve
        first = client.submit([distrikv.get("k1")])
        self.assertEqual(client.get("k2"), b"2")  # which takes in what comes for others
        self.assertEqual([item.key for item in client.scan(limit=1)], [b"k0"])
        self.assertEqual(first.result()[0].value, b"1")
        self.assertEqual(first.result()[0].value, b"1")
        self.assertEqual((client._submitted.get(), client._cluster.network.askers), ({}, {}))

    def test_a_submitted_write_without_an_answer_is_unknown(self):
        with self.short_timeout(self.client(self.node(lambda operations, request_id: []))) as client:
            pending = client.submit([distrikv.put("k", "v"), distrikv.get("k")])
            self.assertFalse(pending.done())
            self.assertEqual([result.code for result in pending.result()], [8, 7])
            self.assertEqual((client._submitted.get(), client._cluster.network.askers), ({}, {}))

    def test_past_its_limit_the_oldest_is_waited_for(self):
        client = self.client(self.node())
        pending = [client.submit([distrikv.increment("n")]) for _ in range(1100)]
        self.assertLessEqual(len(client._submitted.get()), 1000)
        self.assertEqual([int(one.result()[0].value) for one in pending], list(range(1, 1101)))

    def test_the_package_is_of_the_version_of_the_program(self):
        root = pathlib.Path(__file__).resolve().parents[3]
        version = re.search(r"project\(distrikv VERSION ([0-9.]+)", (root / "CMakeLists.txt").read_text()).group(1)
        self.assertIn(f'version = "{version}"', (root / "gateway/python/pyproject.toml").read_text())
        self.assertEqual(distrikv.__version__, version)
        self.assertTrue((root / "gateway/python/distrikv/py.typed").exists())

    def test_a_read_without_an_answer_is_tried_again(self):
        node = self.node()
        node.script = self.after(1, lambda operations, request_id: [], node.serve)
        self.assertIsNone(self.client(node, timeout=4.0).get("k"))
        self.assertEqual(node.requests, 2)

    def test_a_late_answer_counts_and_a_late_refusal_does_not(self):
        node = self.node()
        client = self.client(node, timeout=4.0, exactly_once=True)

        def answer_late(first, then):
            """The reply to the first attempt leaves when the second arrives."""
            held = []
            node.requests = 0
            node.script = self.after(1, lambda *request: held.extend(first(*request)) or [],
                                     lambda *request: held + then(*request))
        answer_late(node.serve, lambda *_: [])
        self.assertEqual((client.put("k", "v"), node.requests), ((1, 1), 2))
        answer_late(node.serve, lambda *_: [])
        self.assertEqual((client.get("k"), node.requests), (b"v", 2))
        answer_late(refuse(10), node.serve)
        self.assertEqual((client.get("k"), node.requests), (b"v", 2))
        self.assertEqual(client._cluster.network.askers, {})

    def test_a_get_before_a_write_has_its_first_answer(self):
        """A slow node answers two attempts at once. Only the first has read the key before the put."""
        for attempts in 2, 3:
            node, held = self.node(), []
            client = self.client(node, timeout=60.0)
            client.put("k", "old")
            client._cluster.try_time = 0.1
            node.script = lambda *request, node=node, held=held: held.extend(node.serve(*request)) or []
            pending = client.submit([distrikv.get("k"), distrikv.put("k", "new")], once=f"fixed-order:{attempts}")
            while len(pending._call.overdue) < attempts - 1 or not pending._call.flights:
                client._network.run(pending._call.retry())
                time.sleep(0.01)
            node.script = lambda *request, node=node, held=held: held[:2] + node.serve(*request)
            client._cluster.try_time = 60
            client.get("other")  # receives both replies
            self.assertEqual(pending.result()[0].value, b"old")

    def test_a_late_page_counts(self):
        node, held = self.node(), []
        client = self.client(node, timeout=4.0)
        client.put("k", "v")
        node.scan_script = self.after(1, lambda *request: held.extend(node.serve_scan(*request)) or [], lambda *_: held)
        self.assertEqual(([item.key for item in client.scan()], len(node.scans)), ([b"k"], 2))
        self.assertEqual(client._cluster.network.askers, {})

    def test_other_traffic_does_not_prolong_the_default_timeout(self):
        node = self.node()
        client = self.client(node, timeout=None, exactly_once=False)
        client.put("large", bytes(100_000))
        node.script = self.after(1, lambda *_: [], node.serve)
        with ThreadPoolExecutor() as pool, client:
            lost = pool.submit(client.submit([distrikv.put("k", "v")]).result)
            for _ in range(1200):
                if not lost.done():
                    client.get("large")
                    time.sleep(0.05)
            self.assertEqual(lost.result(0)[0].code, distrikv.UnknownOutcome.code)

    def test_large_values_pass_a_slow_link_both_ways(self):
        """Each takes longer than a try, and than a node may be silent."""
        node = self.node()
        link = SlowLink(node.endpoint, 1_000_000)
        self.addCleanup(link.close)
        node.topology = one_shard(link)
        client = self.client(link, timeout=100.0)
        value = bytes(4_000_000)
        client.put("k", value)
        self.assertEqual(client.get("k"), value)
        self.assertLess(node.requests, 5)  # and not one for each try

    def test_a_read_leaves_a_silent_node_for_the_new_primary(self):
        old, new = self.node(), self.node()
        new.topology = old.topology

        def take_over(operations, request_id):
            old.topology = new.topology = one_shard(new, 2)
            return []
        old.script = take_over
        client = self.client(old, new)
        self.assertIsNone(client.get("k"))
        self.assertLessEqual(old.requests, 2)  # within its first try, of a second, unless the machine is slow
        self.assertEqual(client.topology().version, 2)

    def test_what_was_not_sent_to_a_dead_primary_goes_to_the_new_one(self):
        old, new = self.node(), self.node()
        new.topology = one_shard(old)
        old.kill()
        client = self.client(new)
        client.topology()
        threading.Timer(0.3, lambda: setattr(new, "topology", one_shard(new, 2))).start()
        client.put("k", "v")
        self.assertEqual(new.records, {b"k": b"v"})

    def test_a_write_on_a_connection_that_is_lost_is_unknown_at_once(self):
        old, other = self.node(), self.node()
        old.topology = other.topology = one_shard(old)
        came = threading.Event()
        old.script = lambda operations, request_id: came.set() or []
        client = self.client(other, exactly_once=False)
        client.topology()
        killer = threading.Thread(target=lambda: (came.wait(60), old.kill()))
        killer.start()
        self.addCleanup(killer.join)
        with self.assertRaisesRegex(distrikv.UnknownOutcome, "connection .* was lost"):  # not ended by the deadline
            client.put("k", "v")

    def test_a_read_that_was_given_up_together_with_a_write_is_asked_again(self):
        node = self.node()
        node.script = self.after(1, lambda operations, request_id: [
            msgpack.packb([1, 0, request_id, [8, "stepping down"]])], node.serve)
        read, write = self.client(node, exactly_once=False).execute([distrikv.get("k"), distrikv.put("k", "v")])
        self.assertEqual((read.code, write.code), (1, 8))
        self.assertEqual(node.requests, 2)

    def test_a_get_on_an_open_connection_follows_the_retry_rules(self):
        node = self.node()
        client = self.client(node, timeout=4.0)
        client.put("k", "v")
        late = lambda operations, request_id: time.sleep(0.03) or node.serve(operations, request_id)
        stale = lambda operations, request_id: [msgpack.packb([1, 1, request_id - 1, [[0, 1, 1, False, b"stale"]]]),
                                                *node.serve(operations, request_id)]
        for first, requests in (late, 1), (stale, 1), (refuse(7), 2), (move_to(node, 1), 2), (lambda *_: [], 2):
            node.requests, node.script = 0, self.after(1, first, node.serve)
            self.assertEqual((client.get("k"), node.requests), (b"v", requests))
        node.script = refuse(10)
        self.assertRaises(distrikv.IoError, client.get, "k")
        self.assertRaises(distrikv.BadRequest, client.get, protocol.RESERVED_PREFIX)
        client.close()
        self.assertRaises(distrikv.ClientClosed, client.get, "k")

    def test_an_interval_timer_does_not_keep_a_get_from_ending(self):
        node = self.node()
        node.script = self.after(1, node.serve, self.after(1, lambda *_: [], node.serve))

        def work():
            client = self.client(node, timeout=4.0)
            client.put("k", "v")
            signal.signal(signal.SIGALRM, lambda *_: None)
            signal.setitimer(signal.ITIMER_REAL, 0.001, 0.001)
            return client.get("k")
        self.assertEqual(in_child(work), "b'v'")

    def test_reads_and_writes_any_number_of_keys(self):
        node = self.node()
        client = self.client(node)
        items = {f"k{i}": b"%d" % i for i in range(2001)}
        self.assertEqual(client.put_many(items), node.versions)
        self.assertEqual(client.get_many(iter([*items, "missing", "k0"])), [*items.values(), None, b"0"])
        self.assertEqual(client.put_many([("k", "1"), (b"k", "2")]), {b"k": (1, 2002)})
        self.assertEqual((client.get("k"), client.get_many([]), client.put_many({})), (b"2", [], {}))
        self.assertRaises(TypeError, client.get_many, "key")
        node.script = refuse(10)
        self.assertRaises(distrikv.IoError, client.get_many, ["k"])

    def test_sends_one_request_at_a_time_after_the_node_discarded_replies(self):
        node = self.node()
        shards = range(1, 9)
        node.topology = msgpack.packb([2, 1, 99, 4711, "test", [[1, "a", "h:1", node.endpoint, "h:2", "h:3", "h:4"]],
                                       [[i, f"s{i}", 1, 1, [], [], 0, 0, 0, []] for i in shards], [[1, 4712, 1]],
                                       [[2048 * (i - 1), 2048 * i - 1, i] for i in shards]])
        client = self.client(node)
        items = {f"k{i}": b"%d" % i for i in range(16)}
        client.put_many(items)
        has_successor = [False]

        def discard_concurrent_replies(operations, request_id):
            has_successor.append(node._socket.poll(30))
            if any(has_successor[-2:]):
                return [msgpack.packb([1, 0, request_id, [8, "reply discarded"]])]
            return node.serve(operations, request_id)
        node.script = discard_concurrent_replies
        self.assertEqual(client.get_many(items), list(items.values()))

    def test_get_many_goes_on_after_a_round_that_timed_out_on_large_values(self):
        values = {b"%d" % i: bytes([i]) * bulk.ROUND_BYTES for i in range(4)}
        gets, rounds = [distrikv.get(key) for key in values], []

        async def two_in_time(operations):
            rounds.append(len(operations))
            return [protocol.Result(0, value=values[one.key]) if place < 2 and values[one.key] else protocol.Result(7)
                    for place, one in enumerate(operations)]
        self.assertTrue(asyncio.run(bulk.get_many(two_in_time, gets)) == list(values.values()))
        self.assertEqual(rounds, [4, 1, 1])
        values[b"1"] = None  # its shard is down
        self.assertRaises(distrikv.Unavailable, asyncio.run, bulk.get_many(two_in_time, gets))

    def test_put_many_reports_the_outcome_of_every_key(self):
        node = self.node()
        client = self.client(node, exactly_once=False)
        items = {b"%d" % i: "v" for i in range(2001)}
        self.assertRaisesRegex(distrikv.BadRequest, "operation 2001", client.put_many, {**items, "": "v"})
        self.assertRaisesRegex(TypeError, "pairs", client.put_many, ["ab", "cd"])
        self.assertEqual(node.requests, 0)
        node.script = self.after(1, node.serve, refuse(8))
        with self.assertRaisesRegex(distrikv.PartialFailure, "1001 of 2001") as failed:
            client.put_many(items)
        self.assertEqual(failed.exception.written, node.versions)
        self.assertEqual([error.code for error in failed.exception.errors.values()], [8] * 1000 + [7])
        self.assertEqual(node.requests, 2)

    def test_one_living_node_is_enough(self):
        dead = self.node()
        dead.kill()
        self.client(dead.endpoint, self.node()).put("k", "v")

    def test_without_a_living_node_it_is_unavailable(self):
        dead = self.node()
        dead.kill()
        with self.assertRaises(distrikv.Unavailable):
            self.client(dead.endpoint, timeout=0.3).put("k", "v")
        with self.assertRaises(distrikv.Unavailable):
            self.client("no endpoint", timeout=0.3).get("k")

    def test_ignores_garbage(self):
        node = self.node()

        def script(operations, request_id):
            good = node.serve(operations, request_id)
            return [b"", b"\xc1", msgpack.packb([1, 1, request_id, []]), msgpack.packb({"a": 1})] + good + good
        node.script = script
        client = self.client(node)
        client.put("k", "v")
        self.assertEqual(client.get("k"), b"v")

    def test_refuses_what_is_neither_bytes_nor_text(self):
        node = self.node()
        client = self.client(node)
        for wrong in (5, 0, True, 1.5, None, [1, 2], (1,), {"a": 1}, range(3)):
            for call in (lambda w: client.put("k", w), lambda w: client.put(w, "v"), client.get, client.delete,
                         client.increment, distrikv.get, distrikv.delete, lambda w: distrikv.put("k", w),
                         lambda w: distrikv.put(w, "v"), distrikv.increment):
                with self.assertRaisesRegex(TypeError, f"bytes or str, not {type(wrong).__name__}"):
                    call(wrong)
        self.assertEqual(node.requests, 0)
        for right in (b"v", bytearray(b"v"), memoryview(b"v"), "v"):
            client.put(right, right)
            self.assertEqual(client.get("v"), b"v")

    def test_refuses_what_is_no_condition_no_version_and_no_amount(self):
        node = self.node()
        client = self.client(node)
        for wrong in ((7, 1042), "missing", 0, True, distrikv.if_missing):
            for call in (lambda: client.put("k", "v", condition=wrong), lambda: client.delete("k", condition=wrong)):
                with self.assertRaisesRegex(TypeError, "condition"):
                    call()
        for wrong in (None, 7, (7,), (7, 8, 9), (7, -1), (7, 2**64), (True, 1), ("7", "1042"), '"7-1042"'):
            with self.assertRaisesRegex(TypeError, "version"):
                distrikv.if_version(wrong)
        for wrong in (None, True, 1.0, "1", b"1"):
            with self.assertRaisesRegex(TypeError, f"int, not {type(wrong).__name__}"):
                client.increment("k", wrong)
        for wrong in (2**63, -2**63 - 1):
            with self.assertRaisesRegex(distrikv.BadRequest, "64-bit"):
                client.increment("k", wrong)
        with self.assertRaisesRegex(distrikv.BadRequest, "missing"):
            client.delete("k", condition=distrikv.if_missing())
        self.assertEqual(node.requests, 0)

    def test_refuses_bad_keys_itself(self):
        client = self.client(self.node())
        with self.assertRaises(distrikv.BadRequest):
            client.put("", "v")
        with self.assertRaises(distrikv.TooLarge):
            client.get("k" * 481)


if __name__ == "__main__":
    unittest.main()
