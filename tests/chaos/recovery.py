"""After the faults: the cluster heals, by itself or by a command that `status` names, and its health is real."""

import collections
import random
import re
import subprocess
import time

from commands import Commands, probe
from machines import Machines, members
from nodes import eventually

HEAL_S = 90
SELF_HEAL_S = 3
LAST_RESORT_S = 30  # before `promote`, which is meant for copies that are lost for good
ADVICE = re.compile(r"distrikv ((?:rebalance|failover|promote|(?:node|shard) [a-z-]+)(?: (?:--[a-z-]+|(?:n|s|shard-)?\d+(?:\.\d+)*)\b)*)")


def is_settled(cluster: Machines) -> bool:
    status = cluster.status()
    has_stand_ins = any("stands_in_for" in replica for shard in status["shards"] for replica in shard.get("replicas", []))
    is_changing = status["problems"] or status["moves"] or status["leaving"] or status.get("drained") or has_stand_ins
    return not is_changing and all(shard["weight"] for shard in status["shards"])


def retire_stand_ins(cluster: Machines, commands: Commands) -> None:
    """The operators may have turned healing off, or made a stand-in the primary."""
    for shard in cluster.topology["shards"]:
        for pair in shard.get("stand_ins", []):
            commands.run("heal after 1s", 5)
            if shard.get("home", shard["primary"]) == pair["node"]:
                commands.run(f"failover {shard['name']} --to {pair['for']}", 5)


def attend_to_lost_folders(cluster: Machines, commands: Commands) -> None:
    """Does what `status` advises. The history shows whether writes that were set aside had been acknowledged."""
    if cluster.was_wiped and cluster.awaits_keepers():
        commands.run("rebuild-keepers --yes", 30)
    for file in cluster.folder.glob("*/data/set-aside/*"):
        if any(str(file) in problem for problem in cluster.status()["problems"]):
            records = subprocess.check_output([cluster.programs / "distrikv", "export-set-aside", file], stderr=subprocess.STDOUT)
            cluster.journal.note(f"delete {file}, whose export has {len(records.splitlines())} lines")
            file.unlink()


def heal(cluster: Machines, commands: Commands) -> None:
    began = time.monotonic()
    while not is_settled(cluster):
        cluster.look()
        for node in cluster.nodes():
            cluster.revive(node, by_join=True)
        time.sleep(0.5)
        waited_s = time.monotonic() - began
        if waited_s < SELF_HEAL_S:
            continue
        attend_to_lost_folders(cluster, commands)
        retire_stand_ins(cluster, commands)
        report = cluster.cli("status", "--timeout", "2").stdout
        assert waited_s < HEAL_S, f"the cluster does not heal, and no command that status names helps:\n{report}"
        for line in dict.fromkeys(ADVICE.findall(report)):
            if not line.startswith("promote"):
                if commands.run(line, 5) and line.startswith("shard remove "):
                    break  # the next advice is its alternative, which would add the shard again
            elif waited_s > LAST_RESORT_S:
                commands.run(line.replace(" --force", "") + " --force --yes", 30)
    commands.run("heal after 10m", HEAL_S)  # the later checks stop nodes, and expect their copies to stay as they are
    cluster.look()
    cluster.journal.note("healed")
    cluster.wait_ready(*cluster.nodes())


def check_nothing_is_locked(cluster: Machines) -> None:
    """After the clients have stopped, no primary keeps a lock, a waiter, a receipt or a decision."""
    def is_clear() -> bool:
        nodes = cluster.status().get("nodes", [])
        copies = [copy for node in nodes for copy in node.get("status", {}).get("members", [])]
        return any("transactions" in copy for copy in copies) and not any(copy.get("transactions", {}).get("pending") for copy in copies)

    eventually(is_clear, "status shows that no transaction is pending", 20)


def check_removed_nodes(cluster: Machines) -> None:
    """A supervisor starts them again. They must exit, and Machines checks the code."""
    removed = [node for node in cluster.processes if node not in cluster.nodes()]
    for node in removed:
        cluster.revive(node, by_join=True)
    for node in removed:
        eventually(lambda: node not in cluster.running() or any(entry["name"] == node for entry in cluster.look()["nodes"]),
                   f"the removed node {node} exits")


def check_spread(cluster: Machines, commands: Commands) -> None:
    """After `rebalance`, no in-sync replica's node leads at least two shards fewer than the primary's."""
    eventually(lambda: is_settled(cluster), "status reports no problem")
    assert commands.run("rebalance --resume", HEAL_S) and commands.run("rebalance", HEAL_S), "rebalance fails in a healthy cluster"
    shards = cluster.status()["shards"]
    led = collections.Counter(shard["primary"] for shard in shards)
    uneven = [shard["name"] for shard in shards if any(led[node] + 2 <= led[shard["primary"]] for node in shard["in_sync"])]
    assert not uneven, f"rebalance has left {uneven} on busy nodes: {led}"


def check_failover(cluster: Machines, choice: random.Random) -> None:
    """A cluster that reports no problem survives the loss of a primary, and reports that loss."""
    eventually(lambda: is_settled(cluster), "status reports no problem")
    topology = cluster.look()
    candidates = [shard for shard in topology["shards"] if shard["in_sync"] and topology["keepers"] != [shard["primary"]]]
    if not candidates:
        return
    shard = choice.choice(candidates)
    cluster.journal.note(f"kill {shard['primary']} to test failover")
    cluster.kill(shard["primary"])
    assert cluster.status()["problems"], f"status reports no problem while {shard['primary']} is down"
    eventually(lambda: any(entry["name"] == shard["name"] and entry["served"] for entry in cluster.status()["shards"]),
               f"one of {members(shard)[1:]} takes over {shard['name']}", 30)


def monitor(cluster: Machines, choice: random.Random) -> None:
    cluster.check_exits()
    node, target = choice.choice(list(cluster.processes)), choice.choice(["/readyz", "/metrics", "/v1/status"])
    if (status := probe(cluster.hosts[node], target)) not in (None, 200, 503):
        cluster.journal.violation("error", f"{target} of {node} returned {status}")
