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
        self.nodes.start("a", "b", "c")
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

    def heal_onto_c(self):
        self.start({"s1": "ab"}, 4)
        self.succeeds(self.nodes.cli("heal", "after", "2s", "--timeout=60"))
        self.nodes.kill("b")
        self.await_copies("ac")

    def test_a_stand_in_moves_off_a_disk_that_runs_short(self):
        self.heal_onto_c()
        self.nodes.join("d", "a")
        self.nodes.wait_ready("d")
        self.await_copies("ad", free=SMALL_DISK_BYTES // 7)
        self.assertEqual(self.put(self.nodes, MIB), 201)

    def test_a_stand_in_goes_when_its_disk_reaches_the_reserve(self):
        self.heal_onto_c()
        self.await_copies("a", free=SMALL_DISK_BYTES // 18)  # the reserve is a sixteenth
        self.assertEqual(self.put(self.nodes, MIB), 201)

    def test_rebalance_refuses_a_copy_that_does_not_fit(self):
        self.start({"s1": "ab", "s2": "ba"}, 16)
        self.leave_free(SMALL_DISK_BYTES // 4 + MIB)

        def is_refused():  # once c has measured its disk again
            return "node c has too little free space" in self.nodes.cli("rebalance", "--copies", "--dry-run", "--timeout=60").stderr

        eventually(is_refused, "the move is refused")
        self.assertEqual(self.nodes.cli("rebalance", "--copies", "--timeout=60").returncode, 2)
        self.assertEqual(placement(newest_topology(self.nodes)), {"s1": set("ab"), "s2": set("ab")})
