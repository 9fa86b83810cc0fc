"""Real nodes put no copy on a disk that is too small for it, and take a stand-in off one that fills."""

import shutil

from nodes import eventually
from redundancy import in_sync, newest_topology, placement
from test_full_disk import MIB, SmallDiskTest

SMALL_DISK_BYTES = 64 * MIB


class SmallSpareNode(SmallDiskTest):
    def start(self, shards, data_mib):
        """Node c has the small disk."""
        self.nodes = self.cluster(shards, ["a", "b", "c"], start=False)
        self.disk = self.nodes.data("c").parent
        self.mount(self.disk, "tmpfs", SMALL_DISK_BYTES)
        self.nodes.start(*self.nodes.first_nodes)
        self.nodes.wait_healthy()
        while len(self.sizes) < 4 * data_mib:
            eventually(lambda: self.put(self.nodes, MIB // 4) == 201, "a value is stored")

    def leave_free(self, size):
        """Call it again while waiting: the node frees space by trimming its log."""
        with open(self.disk / "other", "ab") as file:
            file.write(bytes(max(0, shutil.disk_usage(self.disk).free - size)))

    def await_copies(self, nodes, free=SMALL_DISK_BYTES):
        def holds():
            self.leave_free(free)
            topology = newest_topology(self.nodes)
            return in_sync(topology["shards"][0]) == set(nodes) == placement(topology)["s1"] - {"b"}

        eventually(holds, f"the running copies are on {nodes}", interval_s=0.3)

    def heal_onto_c(self, survivors="a"):
        self.start({"s1": survivors + "b"}, 4)
        self.succeeds(self.nodes.cli("heal", "after", "2s", "--timeout=60"))
        self.nodes.kill("b")
        self.await_copies(survivors + "c")

    def test_a_stand_in_moves_off_a_disk_that_runs_short(self):
        self.heal_onto_c()
        self.nodes.join("d", "a")
        self.nodes.wait_ready("d")
        self.await_copies("ad", free=SMALL_DISK_BYTES // 7)
        self.assertEqual(self.put(self.nodes, MIB), 201)

    def test_a_stand_in_goes_when_its_disk_reaches_the_reserve(self):
        self.heal_onto_c("ad")
        self.await_copies("ad", free=SMALL_DISK_BYTES // 18)  # the reserve is a sixteenth
        self.assertEqual(self.put(self.nodes, MIB), 201)

    def test_it_stays_there_if_it_is_the_second_current_copy(self):
        self.heal_onto_c()

        def is_refused():
            self.leave_free(SMALL_DISK_BYTES // 18)
            return self.put(self.nodes, 1) == 507 and "no other node can take the stand-in" in self.nodes.cli("heal", "--timeout=2").stdout

        eventually(is_refused, "puts are refused, and healing says why", interval_s=0.3)
        self.assertEqual(self.nodes.http("a", "DELETE", f"/v1/kv/{next(iter(self.sizes))}").status, 204)
        self.assertEqual(in_sync(newest_topology(self.nodes)["shards"][0]), set("ac"))

    def test_rebalance_refuses_a_copy_that_does_not_fit(self):
        self.start({"s1": "ab", "s2": "ba"}, 16)
        self.leave_free(SMALL_DISK_BYTES // 4 + MIB)

        def is_refused():  # once c has measured its disk again
            return "node c has too little free space" in self.nodes.cli("rebalance", "--copies", "--dry-run", "--timeout=60").stderr

        eventually(is_refused, "the move is refused")
        self.assertEqual(self.nodes.cli("rebalance", "--copies", "--timeout=60").returncode, 2)
        self.assertEqual(placement(newest_topology(self.nodes)), {"s1": set("ab"), "s2": set("ab")})
