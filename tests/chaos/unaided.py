"""After the faults of an unaided run: the cluster recovers with no recovery command, and nobody deletes a file."""

import time
from collections.abc import Callable

from commands import Commands
from machines import Machines
from recovery import HEAL_S, is_settled, retire_stand_ins

COMMAND_S = 20
RECOVER_S = 150  # several removals may be unfinished


def recover(cluster: Machines, commands: Commands) -> None:
    """No command runs until every shard serves again."""
    def all_serve() -> bool:
        shards = cluster.status()["shards"]
        return bool(shards) and all(shard["served"] for shard in shards if shard["slot_count"])

    wait_until(cluster, all_serve, "serve all shards")
    wait_until(cluster, lambda: is_settled(cluster), "become healthy", lambda: finish_changes(cluster, commands))
    commands.run("heal after 10m", HEAL_S)  # the later checks stop nodes, and expect their copies to stay as they are
    cluster.journal.note("recovered")


def await_health(cluster: Machines) -> None:
    """When no change is unfinished."""
    wait_until(cluster, lambda: is_settled(cluster), "become healthy")
    cluster.wait_ready(*cluster.nodes())


def wait_until(cluster: Machines, holds: Callable[[], bool], what: str, step: Callable[[], None] = lambda: None) -> None:
    deadline = time.monotonic() + RECOVER_S
    while not holds():
        assert time.monotonic() < deadline, f"the cluster does not {what} unaided:\n{cluster.cli('status', '--timeout', '2').stdout}"
        cluster.look()
        for node in cluster.nodes():
            cluster.revive(node, by_join=True)
        step()
        time.sleep(0.5)
    cluster.look()


def finish_changes(cluster: Machines, commands: Commands) -> None:
    """Completes or withdraws what the random commands have asked for. It follows no advice of `status`."""
    topology = cluster.topology
    lines = [f"node undrain {node}" for node in topology.get("drained", [])]
    if topology["moves"] and not topology["move_rate"]:
        lines.append("rebalance --resume")
    blocked = {finding["subject"].get("node") for finding in cluster.findings("removal_blocked")}
    lines += [f"node add {node} --host {cluster.hosts[node]}" if node in blocked else f"node remove {node} --if-exists"
              for node in topology["leaving"]]
    lines += [f"shard remove {shard['name']} --if-exists" for shard in topology["shards"] if not shard["weight"]]
    for line in lines:
        commands.run(line, COMMAND_S)
    retire_stand_ins(cluster, commands)
