"""Three scripted nodes, members of one shard, any of which may be down, behind, or of another opinion; and `distrikv`
that asks them. Commands may have given them a second shard.

DKV_PROGRAMS names the folder of the built programs.
"""

import dataclasses
import os
import subprocess
import threading
import unittest

import msgpack
import zmq

PROGRAMS = os.environ["DKV_PROGRAMS"]
ERROR, TOPOLOGY, STATUS, CONTROL = 0, 2, 3, 4
BAD_REQUEST, UNAVAILABLE = 3, 7
NAMES = ("alpha", "beta", "gamma")
SLOTS = 16384
ANY_RATE = 2**32 - 1
WEEK_MS = 7 * 86400_000


class Node:
    """A ROUTER on a thread, which answers what its cluster says: (type, body), or None for silence."""

    def __init__(self, cluster, name):
        self.cluster, self.name = cluster, name
        self._stop = threading.Event()
        self._context = zmq.Context()
        self._socket = self._context.socket(zmq.ROUTER)
        self._socket.linger = 0
        self.endpoint = "127.0.0.1:%d" % self._socket.bind_to_random_port("tcp://127.0.0.1")
        self._thread = threading.Thread(target=self._run)
        self._thread.start()

    def close(self):
        self._stop.set()
        self._thread.join()
        self._socket.close()
        self._context.term()

    def _run(self):
        while not self._stop.is_set():
            if not self._socket.poll(10):
                continue
            sender, data = self._socket.recv_multipart()
            _, type_, request_id, _, _, body = msgpack.unpackb(data)
            answer = self.cluster.answer(self.name, type_, body)
            if answer is not None:
                self._socket.send_multipart([sender, msgpack.packb([1, answer[0], request_id, answer[1]])])


@dataclasses.dataclass
class Town:
    """Led by gamma. How many slots it has, and is to have; what has come of them, and is still to come."""
    slots: int
    goal: int
    weight: int = 1
    copied: tuple = (0, 0)
    left: int = 0


class Cluster:
    """What its nodes say. A test changes the attributes; `controls` are the control requests that came."""

    def __init__(self):
        self.version, self.epoch = 5, 5
        self.primary, self.in_sync = "alpha", ["beta"]
        self.durable = {"alpha": 90, "beta": 90, "gamma": 70}
        self.last_epoch = {}  # node: the epoch that its copy reports, if not the shard's
        self.down = set()
        self.isolated = set()
        self.silent_keepers = set()
        self.keepers = NAMES
        self.unreached = set()  # (node, keeper)
        self.registered = NAMES  # the nodes whose folders the register knows
        self.on_status = lambda node: None
        self.unwritten = {}  # node: events that it has received beyond the durable ones
        self.old = {}  # node: the primary that it still believes in
        self.leaderless = False
        self.said = {}  # node: whether its copy is ready, its state and its problem
        self.damage = {}  # node: what is damaged in its copy
        self.scrubbed_ms = {}  # node: when its copy was last scrubbed
        self.failing = set()  # the nodes whose disks are
        self.transactions = {}  # node: commits, restarts, pending, and the keys that stay locked
        self.thread_advice = {}  # node: what it says of its two threads
        self.on_control = lambda node, action, to: (CONTROL, ["done"])
        self.controls = []
        self.town = None  # a second shard, once commands have changed the cluster
        self.leaving, self.rate = [], ANY_RATE
        self.nodes = {name: Node(self, name) for name in NAMES}

    def close(self):
        for node in self.nodes.values():
            node.close()

    def lead(self, name):
        """The register makes it primary."""
        others = [one for one in NAMES if one != name]
        self.version += 1
        self.epoch = self.version
        self.primary, self.in_sync = name, [one for one in others if one in self.in_sync]

    def answer(self, name, type_, body):
        if name in self.down:
            return None
        if type_ == TOPOLOGY:
            return TOPOLOGY, [self.version_at(name), self.topology(name, is_whole=body[:1] == [True])]
        if type_ == STATUS:
            self.on_status(name)
            return STATUS, self.status(name, with_disk=body[2:3] == [True])
        if type_ != CONTROL:
            return ERROR, [BAD_REQUEST, "unknown request type"]  # as an older release answers
        self.controls.append((name, *body))
        return self.on_control(name, body[0], body[2])

    def version_at(self, name):
        return self.version - 1 if name in self.old else self.version

    def topology(self, name, is_whole):
        primary = self.old.get(name, self.primary)
        number = {one: place + 1 for place, one in enumerate(NAMES)}
        nodes = [[number[one], one, f"{one}:8080", self.nodes[one].endpoint, f"{one}:2", f"{one}:3", f"{one}:4"]
                 for one in NAMES]
        replicas = [number[one] for one in NAMES if one != primary]
        in_sync = [number[one] for one in self.in_sync if one != primary]
        version = self.version_at(name)
        shard = [1, "city", 1, number[primary], replicas, in_sync, 0, min(self.epoch, version), 1000 + version,
                 [[number[one], 50 + number[one]] for one in self.registered]]
        keepers = [[number[one], 40 + number[one], 1] for one in self.keepers]
        town = self.town
        shards, slots = [shard], self.ranges(town.slots if town else 0)
        if town:
            weight = town.weight if is_whole else max(town.weight, 1)
            shards.append([2, "town", weight, number["gamma"], [], [], 0, 2, 1000 + version, []])
        start = [2, version, 1000 + version, 4711, "test", nodes, shards, keepers, slots]
        if not is_whole or not (town or self.leaving):
            return msgpack.packb(start)
        placement = [7, 2, self.rate, self.ranges(town.goal), [[0, 0, 1, 0, 0]] * 2] if town else []
        return msgpack.packb([3, *start[1:], 0, 7, [number[one] for one in self.leaving], placement])

    @staticmethod
    def ranges(of_town):
        """The last slots are the second shard's."""
        first = SLOTS - of_town
        return [[start, end - 1, shard] for start, end, shard in ((0, first, 1), (first, SLOTS, 2)) if start < end]

    def status(self, name, with_disk):
        leads = name == self.primary and not self.leaderless
        isolated = name in self.isolated
        keepers = [[one, one not in self.silent_keepers | self.down and not isolated
                    and (name, one) not in self.unreached, 30] for one in self.keepers]
        replicas = [[one, one in self.in_sync, one in self.in_sync, one not in self.down, self.durable[one], 0, 10]
                    for one in NAMES if leads and one != name]
        seq = self.durable[name]
        said = self.said.get(name, (True, "serving" if leads else "following", ""))
        head = seq + self.unwritten.get(name, 0)
        member = [1, "city", leads, *said, self.last_epoch.get(name, self.epoch), head, seq, seq, seq, 0, 0, 0, 0, False, leads,
                  800 if leads else 0, replicas]
        members = [member]
        if self.town and name == "gamma":
            members.append([2, "town", True, True, "serving", "", 2, 9, 9, 9, 9, self.town.left, 0, *self.town.copied,
                            False, True, 0, []])
        status = [name, "0.9.0", self.version_at(name), 1, True, isolated, keepers, members]
        if not with_disk:
            return status
        copies = [[self.damage.get(name, ""), self.scrubbed_ms.get(name, 0)]] * len(members)
        disk = [3 * (name in self.failing), name in self.failing, WEEK_MS, copies]
        if name in self.thread_advice:
            usage = [1000, 0, 0, 0, [], [[0, 0, 0, 0, 0, 0, False]] * len(members), 2, 1, False]
            threads = [[[900, 950, 70, 3, 1, 1], [5, 6, 0, 0, 0, 0]], self.thread_advice[name]]
            return [*status, ["off", [], 0, b"", []], usage, disk, [[0, 0, 0, []]] * len(members), [[0, 0, 0]] * len(members), [], [], threads]
        transactions = [[self.transactions[name]] * len(members)] if name in self.transactions else []
        return [*status, ["off", [], 0, b"", []], [], disk, *transactions]


class ScriptedTest(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster()
        self.addCleanup(self.cluster.close)

    def distrikv(self, *arguments, typed="", ask=NAMES, timeout="5"):
        seeds = [option for name in ask for option in ("--node", self.cluster.nodes[name].endpoint)]
        return subprocess.run([os.path.join(PROGRAMS, "distrikv"), *arguments, "--timeout", timeout, *seeds],
                              input=typed.encode(), stdout=subprocess.PIPE, stderr=subprocess.PIPE, timeout=60,
                              check=False)

    def expect(self, finished, code, *words):
        text = finished.stdout.decode() + finished.stderr.decode()
        self.assertEqual(finished.returncode, code, text)
        for word in words:
            self.assertIn(word, text)
