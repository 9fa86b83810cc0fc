"""The drills. Each causes one failure, and checks what `status`, the logs and Prometheus say. It then follows the advice until all is well.

A step may do only what its advice says, and runs a command as it is printed. If that does not help, fix the advice.
"""

import contextlib
import dataclasses
import json
import pathlib
import random
import shutil
import time
from collections.abc import Callable, Mapping, Sequence

from certificates import shorten
from nodes import PATIENCE_S, eventually, launch, poll
from on_call import FILLER, Advice, Layout, Site
from prometheus import USER
from test_full_disk import MIB, SmallDiskTest
from test_recover import wait_for_saved_topology

FOUR_NODES = Layout({"a": ("east", 160), "b": ("west", 128), "c": ("north", 112), "d": ("north", 96)},
                    {"s1": "abc", "s2": "bda", "s3": "cab"})
TWO_COPIES = Layout({"a": ("east", 160), "b": ("west", 128), "c": ("north", 112), "d": ("east", 96)}, {"s": "ab"})
# Nodes d and e have no copies, and the disk of d is too small for one.
TWO_SPARES = Layout({"a": ("east", 160), "b": ("west", 144), "c": ("north", 128), "d": ("south", 20), "e": ("south", 160)}, {"s": "abc"})
THREE_NODES = Layout({"a": ("east", 160), "b": ("west", 128), "c": ("north", 112)}, {"s1": "abc", "s2": "bca"})
BACKUP_STALL_S = 180
SOME_NODE, OPTIONAL = "?", ""  # in Drill.logs


@dataclasses.dataclass(frozen=True)
class Step:
    advice: str  # a pattern for its text, command and note
    action: Callable[[Site, Advice], object] = lambda _, advice: advice.run()
    repeats: bool = False  # for each new command that matches, until no finding is left


@dataclasses.dataclass(frozen=True)
class Drill:
    failure: Callable[[Site], object]
    findings: Sequence[str]  # all that a terminal shows, without notices
    logs: Mapping[str, str]  # the nodes that must log each condition. No error may begin that is not listed
    alerts: Sequence[str]  # all that fire
    steps: Sequence[Step]
    lasting_alerts: Sequence[str] = ()  # about the past
    layout: Layout = FOUR_NODES
    patience_s: float = PATIENCE_S


# ---- failures

def kill(nodes: str) -> Callable[[Site], None]:
    return lambda site: site.cluster.kill(*nodes)


def fill_disks(nodes: str, free_percent: int) -> Callable[[Site], object]:
    """In two rounds, or the shards of the first full disk could move to the others."""
    return lambda site: [site.fill_disk(node, percent) for percent in (15, free_percent) for node in nodes]


def kill_a_required_copy(site: Site) -> None:
    site.cli("min-in-sync", "3")
    site.cluster.kill("d")


def restart_two_keepers_empty(site: Site) -> None:
    site.cluster.kill("b", "c")
    for node in "bc":
        site.cluster.wipe(node)
    site.start("b", "c")


def crash_after_healing(site: Site) -> None:
    """Healing moves the copy and the seat of a. Then all nodes crash, and only a and b return."""
    site.cli("heal", "after", "1s")
    site.cluster.kill("a")
    eventually(lambda: "a" not in (topology := site.cluster.http("b", "GET", "/v1/topology").json())["keepers"]
               and topology["shards"][0]["in_sync"], "healing has replaced a")
    site.application.wait_for_writes()
    wait_for_saved_topology(site.cluster, "b")
    site.cluster.kill("b", "c", "d")
    site.start("a", "b")


def lose_the_side_that_went_on(site: Site, before_the_loss: Callable[[Site], None] = lambda _: None) -> None:
    for key in "app/overwritten", "app/rewritten", "app/deleted":
        site.cli("set", key, "old")
    with site.cut_off("a"):
        eventually(lambda: all("a" not in [shard["primary"], *shard["in_sync"]]
                               for shard in site.cluster.http("b", "GET", "/v1/topology").json()["shards"]), "b and c go on without a")
        site.application.wait_for_writes()
        for key in "app/overwritten", "app/rewritten":
            site.test.succeeds(site.cluster.cli("set", key, "lost", "--timeout=60", through="bc"))
        before_the_loss(site)
        site.cluster.kill("b", "c")


def lose_that_side_under_a_backup(site: Site) -> None:
    """The application pauses for the last restore point, because no backup has the writes after it."""
    folder = str(site.cluster.folder / "backup")
    backup = launch(site.command("backup", folder, "--follow", "--keep=7d"), site.cluster.folder / "backup.log")
    site.test.addCleanup(backup.wait)
    site.test.addCleanup(backup.kill)

    def wait_for_a_point(site: Site) -> None:
        site.test.succeeds(site.cluster.cli("set", "app/last", mark := str(random.random()), "--timeout=60", through="bc"))
        eventually(lambda: site.cluster.cli("get", "app/last", "--from", folder).stdout.strip() == mark, "the backup is current",
                   interval_s=0.5)

    def pause_for_a_point(site: Site) -> None:
        pause.enter_context(site.application.writing)
        wait_for_a_point(site)

    wait_for_a_point(site)
    with contextlib.ExitStack() as pause:
        lose_the_side_that_went_on(site, pause_for_a_point)


def damage_both_copies(site: Site) -> None:
    """Each loses another record, so nothing is lost between them."""
    values = {node: f"the record that {node} loses " * 300 for node in "ab"}
    for node, value in values.items():
        site.cli("set", f"app/{node}", value)
        site.application.acknowledged[f"app/{node}"] = value
    site.cli("compact")
    for node, value in values.items():
        site.cluster.damage_value(node, value.encode())
    site.start("a", "b")
    site.cluster.wait_ready("a", "b")
    site.cluster.cli("verify", "--timeout=30")


def move_into_one_zone(site: Site) -> None:
    for number in range(20):
        eventually(lambda: site.cluster.http("a", "PUT", f"/v1/kv/files/{number}", random.Random(number).randbytes(MIB)).status < 300,
                   "the file is stored")
    site.cli("node", "zone", "b", "east")


def install_certificate(site: Site, folder: pathlib.Path, nodes: str) -> None:
    for node in nodes:
        for name in "key.pem", "cert.pem":
            shutil.copy(folder / name, site.cluster.node_credentials(node))


def let_a_certificate_expire(nodes: str) -> Callable[[Site], None]:
    return lambda site: install_certificate(site, shorten(site.cluster.node_credentials(nodes[0]), site.cluster.credentials_folder, ends=10), nodes)


def kill_the_backup(site: Site) -> None:
    backup = launch(site.command("backup", str(site.cluster.folder / "backup"), "--follow"), site.cluster.folder / "backup.log")
    try:
        for shard in FOUR_NODES.shards:
            eventually(lambda: "followed" in (site.cluster.data(site.cluster.primary(shard)) / f"shard-{shard}/backed-up").read_text(),
                       f"the primary of {shard} knows that the backup is followed")
    finally:
        backup.kill()
        backup.wait()


# ---- what the operator does

def start(nodes: str) -> Callable[[Site, Advice], None]:
    return lambda site, _: site.start(*nodes)


def free_disks(nodes: str) -> Callable[[Site, Advice], object]:
    return lambda site, _: [(site.disk(node) / FILLER).unlink() for node in nodes]


def enlarge_d(site: Site, _: Advice) -> None:
    site.enlarge_disk("d")


def remove(site: Site, advice: Advice) -> None:
    advice.run()
    site.forget(advice.match[1])


def replace_in_the_east(site: Site, advice: Advice) -> None:
    site.add_node("e", "east")
    remove(site, advice)


def begin_recovery(site: Site, advice: Advice, *phrases: str) -> str:
    """Too few nodes are left, so the command asks for more. Returns the steps that it prints."""
    first = advice.attempt()
    site.test.assertEqual(first.returncode, 3, first.stdout + first.stderr)
    for phrase in phrases:
        site.test.assertIn(phrase, " ".join(first.stderr.split()))
    return first.stderr


def finish_recovery(advice: Advice, steps: str, new_zones: Mapping[str, str]) -> str:
    """A repeat must succeed too. Returns the account of what may be lost."""
    for node, zone in new_zones.items():
        advice.printed(steps, "distrikvd ")[0].start_node(node, zone)
    [finish] = advice.printed(steps, "distrikv recover")
    last = finish.attempt()
    advice.site.test.assertIn("The cluster has recovered", advice.site.test.succeeds(last))
    advice.site.test.assertIn("Nothing is left", finish.run())
    return last.stderr


def with_options(advice: Advice, options: str) -> Advice:
    return dataclasses.replace(advice, command=f"{advice.command} {options}")


def recover(lost: str, new_zone: str) -> Callable[[Site, Advice], None]:
    def action(site: Site, advice: Advice) -> None:
        finish_recovery(advice, begin_recovery(site, advice, "Add 1 node"), {"e": new_zone})
        site.forget(*lost)
    return action


def recover_without_the_latest_writes(site: Site, advice: Advice) -> None:
    """No command may promise them. The old data folders have them, as `status` says."""
    test, screen = site.test, " ".join(site.screen().split())
    test.assertNotIn("every committed write", screen)
    test.assertIn("unknown whether running nodes have the latest writes", screen)
    test.assertEqual(json.loads(site.cluster.cli("status", "--json", "--timeout=2").stdout)["writes_at_risk"], "unknown")
    test.assertIn("UNKNOWN whether it has all committed writes", site.cluster.cli("promote", "s2", "--to", "a").stderr)
    plan = json.loads(with_options(advice, "--dry-run --json").run())
    test.assertEqual({(shard["writes_at_risk"], shard["may_lose_writes"]) for shard in plan["shards"]}, {("unknown", True)})
    steps = begin_recovery(site, advice, "Add 2 nodes")
    eventually(lambda: site.advice("may hold lost writes: distrikv export --data reads it"), "status names the old folders")
    restore_lost_writes(site, advice, steps, "--data", DIR=site.cluster.data("b"))


def recover_with_the_backup(site: Site, advice: Advice) -> None:
    restore_lost_writes(site, advice, begin_recovery(site, advice, "Add 2 nodes"), "--from", BACKUP=site.cluster.folder / "backup")


def restore_lost_writes(site: Site, advice: Advice, steps: str, source: str, **placeholders: object) -> None:
    """Uses only what the last run prints. Meanwhile the application has changed two keys."""
    account = finish_recovery(advice, steps, {"d": "west", "e": "north"})
    site.forget("b", "c")
    for phrase in "Writes: unknown", "before the recovery expire", "Users and tokens: unknown", "Settings: unknown":
        site.test.assertIn(phrase, " ".join(account.split()))
    site.cli("set", "app/rewritten", "newer")
    site.cli("del", "app/deleted")
    site.test.assertEqual(site.cli("get", "app/overwritten").strip(), "old")
    for step in advice.printed(account, "distrikv "):
        if "restore-lost" not in step.command or source in step.command:
            step.run(**placeholders)
    site.application.acknowledged |= {"app/overwritten": "lost", "app/rewritten": "newer"}
    site.test.assertEqual(site.cluster.cli("get", "app/deleted").returncode, 1)


def recover_with_the_same_names(site: Site, advice: Advice) -> None:
    steps = begin_recovery(site, advice, "start b and c empty instead, with the usual options")
    for node in "bc":
        site.cluster.wipe(node)
    site.start("b", "c")
    site.cluster.wait_ready("b", "c")
    finish_recovery(advice, steps, {})


def ask_for_fewer_copies_in_vain(site: Site, advice: Advice) -> None:
    """Nobody can take the seat of c. The operator tries `recover` in place of the advised removal."""
    before = site.redundancy()
    attempt = dataclasses.replace(advice, command=advice.command.replace("node remove c", "recover --lost c --fewer-copies"))
    steps = begin_recovery(site, attempt, "nothing was changed", "needs 3 keepers", "Add 1 node")
    site.test.assertEqual(site.redundancy(), before)
    finish_recovery(attempt, steps, {"d": "north"})
    site.forget("c")


def accept_fewer_copies_and_grow_again(site: Site, advice: Advice) -> None:
    steps = with_options(advice, "--fewer-copies").run()
    site.forget("b", "c")
    site.test.assertEqual(site.redundancy(), (1, {"s1": 1, "s2": 1}))
    for node, zone in ("d", "west"), ("e", "north"):
        advice.printed(steps, "distrikvd ")[0].start_node(node, zone)
    for step in advice.printed(steps, "distrikv "):
        step.run(NAME1="d", NAME2="e")


def salvage(site: Site, advice: Advice) -> None:
    node = advice.match[1]
    [other] = set("ab") - {node}
    site.cluster.stop(other)
    site.cluster.stop(node)
    copy = shutil.copytree(site.cluster.data(other), site.cluster.folder / "copy")
    advice.run(**{"DATA_DIR": site.cluster.data(node), f"COPY_OF_{other}": copy})
    site.start(node, other)


def read_and_delete(_: Site, advice: Advice) -> None:
    advice.run()
    shutil.rmtree(advice.command.split()[-1])


def renew_the_certificate(nodes: str) -> Callable[[Site, Advice], None]:
    def action(site: Site, advice: Advice) -> None:
        advice.run(DIR=site.cluster.credentials_folder)
        install_certificate(site, site.cluster.credentials_folder / advice.match[1], nodes)
    return action


def hand_out_the_token(site: Site, advice: Advice) -> None:
    (site.prometheus.folder / "distrikv.token").write_text(advice.run())


USAGE = r"which prefixes use the space, run: distrikv usage"
A_IS_ALONE = {"error no_keeper_majority": "a", "error shard_unavailable": "a"}

DRILLS = {
    "a_node_is_lost": Drill(
        kill("a"), ["node_unreachable"], {}, ["NodeDown"],
        [Step(r"permanently lost, join a new node in zone east, then run: distrikv node remove (a)", replace_in_the_east)]),
    "two_keepers_are_lost": Drill(
        kill("bc"), ["no_keeper_majority"], {"error no_keeper_majority": "ad", "error shard_unavailable": "ad"},
        ["NoKeeperMajority", "NoPrimary", "NodeDown"],
        [Step(r"distrikv recover --lost b,c", recover("bc", "west"))]),
    "the_side_that_went_on_is_lost": Drill(
        lose_the_side_that_went_on, ["no_keeper_majority"], A_IS_ALONE, ["NoKeeperMajority", "NoPrimary", "NodeDown"],
        [Step(r"distrikv recover --lost b,c", recover_without_the_latest_writes)], layout=dataclasses.replace(THREE_NODES, has_firewall=True)),
    "a_backup_has_the_writes_of_the_lost_side": Drill(
        lose_that_side_under_a_backup, ["no_keeper_majority"], A_IS_ALONE, ["NoKeeperMajority", "NoPrimary", "NodeDown"],
        [Step(r"distrikv recover --lost b,c", recover_with_the_backup)], layout=dataclasses.replace(THREE_NODES, has_firewall=True)),
    "two_keepers_are_replaced_under_their_names": Drill(
        kill("bc"), ["no_keeper_majority"], A_IS_ALONE, ["NoKeeperMajority", "NoPrimary", "NodeDown"],
        [Step(r"distrikv recover --lost b,c", recover_with_the_same_names)], layout=THREE_NODES),
    "fewer_copies_cannot_replace_a_keeper": Drill(
        kill("c"), ["node_unreachable"], {}, ["NodeDown"],
        [Step(r"distrikv node remove c", ask_for_fewer_copies_in_vain)], layout=THREE_NODES),
    "one_node_goes_on_alone_and_grows_again": Drill(
        kill("bc"), ["no_keeper_majority"], A_IS_ALONE, ["NoKeeperMajority", "NoPrimary", "NodeDown"],
        [Step(r"distrikv recover --lost b,c", accept_fewer_copies_and_grow_again)], layout=THREE_NODES),
    "all_disks_are_full": Drill(
        fill_disks("abcd", free_percent=3), ["disk_full"] * 3 + ["disk_almost_full"],
        {"error disk_full": "abc", "warning disk_almost_full": "abcd"}, ["DiskFull"],
        [Step(USAGE), Step(r"Free disk space", free_disks("abc")), Step(r"Enlarge the disk", enlarge_d)]),
    "a_node_crashes": Drill(
        kill("c"), ["node_unreachable"], {}, ["NodeDown"],
        [Step(r"Start c if it is down, with its usual options", start("c"))]),
    "a_node_is_frozen": Drill(
        lambda site: site.cluster.freeze("b"), ["node_unreachable"], {}, ["NodeDown"],
        [Step(r"Resume or restart b", lambda site, _: site.cluster.thaw("b"))]),
    "two_keepers_crash": Drill(
        kill("ab"), ["no_keeper_majority"], {"error no_keeper_majority": "cd", "error shard_unavailable": "cd"},
        ["NoKeeperMajority", "NoPrimary", "NodeDown"],
        [Step(r"Start a and b with their data folders", start("ab"))]),
    "two_keepers_come_back_empty": Drill(
        restart_two_keepers_empty, ["keepers_lost"],
        {"error keepers_lost": "ad", "error no_keeper_majority": OPTIONAL, "error shard_unavailable": OPTIONAL}, ["KeepersLost", "NoPrimary"],
        [Step(r"start all nodes and run: distrikv rebuild-keepers")]),
    "only_a_stale_and_a_current_node_return": Drill(
        crash_after_healing, ["no_keeper_majority"], {"error no_keeper_majority": "b", "error shard_unavailable": OPTIONAL},
        ["NoKeeperMajority", "NoPrimary", "NodeDown"],
        [Step(r"distrikv recover --lost c,d .* on b", recover("cd", "north"))], layout=TWO_COPIES),
    "too_few_copies_are_in_sync": Drill(
        kill_a_required_copy, ["too_few_copies"], {"error too_few_copies": "b"}, ["TooFewCopies", "NodeDown"],
        [Step(r"permanently lost, run: distrikv node remove (d)", remove)]),
    "a_disk_is_almost_full": Drill(
        fill_disks("d", free_percent=9), ["disk_almost_full"], {"warning disk_almost_full": "d"}, ["DiskAlmostFull"],
        [Step(USAGE), Step(r"Enlarge the disk", enlarge_d)]),
    "one_disk_is_full": Drill(
        fill_disks("c", free_percent=3), ["replica_sick"],
        {"warning disk_almost_full": "c", "error disk_full": OPTIONAL}, ["DiskAlmostFull"],  # writes fail until the shards leave c
        [Step(r"Free some space there", free_disks("c"))]),
    "both_copies_are_damaged": Drill(
        damage_both_copies, ["no_sound_copy"],
        {"error no_sound_copy": SOME_NODE, "warning copy_damaged": "ab"}, ["NoSoundCopy"],
        [Step(r"stop the shard's nodes, and on (\w) run: distrikv salvage", salvage),
         Step(r"Delete the folder", read_and_delete, repeats=True)],
        lasting_alerts=["CopyRepaired"], layout=TWO_COPIES),
    "keepers_and_copies_share_a_zone": Drill(
        move_into_one_zone, ["keepers_share_zone", "copies_share_zone"], {}, [],
        [Step(r"To separate them, run: distrikv node keepers"), Step(r"To separate them, run: distrikv shard add-copy s e ")],
        layout=TWO_SPARES),
    "a_certificate_expires": Drill(
        let_a_certificate_expire("c"), ["certificate_expiring"], {"warning certificate_expiring": "c"}, ["CertificateExpired"],
        [Step(r"distrikv credentials issue DIR --node c then copy cert.pem and key.pem from DIR/(\S+)", renew_the_certificate("c"))]),
    "the_shared_certificate_expires": Drill(
        let_a_certificate_expire("abcd"), ["certificate_expiring"], {"warning certificate_expiring": "abcd"}, ["CertificateExpired"],
        [Step(r"distrikv credentials issue DIR .* from DIR/(\S+)", renew_the_certificate("abcd"))],
        layout=dataclasses.replace(FOUR_NODES, shares_certificate=True)),
    "the_token_of_prometheus_expires": Drill(
        lambda site: site.prometheus.renew_token("rotate", "--expires=3s"), ["token_expiring"], {}, ["NoNodeScraped"],
        [Step(rf"distrikv user rotate {USER}", hand_out_the_token)]),
    "a_quota_is_full": Drill(
        lambda site: site.cli("quota", "set", "app/", "1KiB"), ["quota_full"], {}, ["QuotaAlmostFull", "QuotaRefusesWrites"],
        [Step(r"distrikv usage app/"), Step(r"raise the quota", lambda site, _: site.cli("quota", "set", "app/", "10MiB"))],
        lasting_alerts=["QuotaRefusesWrites"]),
    "the_backup_stops": Drill(
        kill_the_backup, ["backup_stalled"], {"warning backup_stalled": "abc"}, ["BackupStalled"],
        [Step(r"start it again: distrikv backup DIR --follow", lambda site, advice: advice.run_in_background(DIR=site.cluster.folder / "backup"))],
        patience_s=BACKUP_STALL_S + PATIENCE_S),
}
IN_CI = ["too_few_copies_are_in_sync", "two_keepers_are_lost", "all_disks_are_full"]


class DrillTest(SmallDiskTest):
    """A subclass gets a test for each drill that it names."""

    def __init_subclass__(cls, drills: Sequence[str] = ()) -> None:
        for name in drills:
            setattr(cls, f"test_{name}", lambda self, name=name: self.run_drill(DRILLS[name]))

    def run_drill(self, drill: Drill) -> None:
        site = Site(self, drill.layout)
        self.wait_for_alerts(site, [])
        redundancy = site.redundancy()
        drill.failure(site)
        site.wait_for_findings(drill.findings, drill.patience_s)
        self.wait_for_alerts(site, drill.alerts)
        self.wait_for_beginnings(site, drill.logs)
        for step in drill.steps:
            self.follow(site, step)
        self.assert_all_is_well(site, drill.lasting_alerts)
        self.assertEqual(site.redundancy(), redundancy, "the keepers and the copies")

    def follow(self, site: Site, step: Step) -> None:
        done: list[str] = []

        def is_finished() -> bool:
            if (advice := site.advice(step.advice)) and advice.command not in done:
                done.append(advice.command)
                step.action(site, advice)
            return bool(done) and (not step.repeats or site.findings() == [])

        deadline = time.monotonic() + 2 * PATIENCE_S
        while not is_finished():  # poll() would hide the errors of the action
            if time.monotonic() > deadline:
                self.fail(f"after {done}, status should advise {step.advice!r}:\n{site.screen()}")
            time.sleep(0.5)

    def wait_for_alerts(self, site: Site, names: Sequence[str]) -> None:
        expected = {f"Distrikv{name}" for name in names}
        if not poll(lambda: set(site.prometheus.firing()) == expected, PATIENCE_S, interval_s=0.2):
            self.fail(f"{site.prometheus.firing()} fire instead of {sorted(expected)}:\n{site.screen()}")

    def wait_for_beginnings(self, site: Site, logs: Mapping[str, str]) -> None:
        for line, nodes in logs.items():
            level, code = line.split()
            for node in nodes:
                eventually(lambda: any(f"{level} began" in site.conditions(one).get(code, []) for one in site.nodes if node in (one, SOME_NODE)),
                           f"node {node} logs that {code} began")
        for node in site.nodes:
            errors = {f"error {code}" for code, lines in site.conditions(node).items() if "error began" in lines}
            self.assertLessEqual(errors, logs.keys(), f"the log of {node}")

    def assert_all_is_well(self, site: Site, lasting_alerts: Sequence[str] = ()) -> None:
        site.wait_until_well()
        for node in site.nodes:
            if not poll(lambda: all(lines[-1] == "info ended" for lines in site.conditions(node).values()), 2 * PATIENCE_S):
                self.fail(f"{node} should log the end of each condition: {site.conditions(node)}")
        self.wait_for_alerts(site, lasting_alerts)
        eventually(lambda: site.prometheus.scraped() == set(site.nodes), "Prometheus scrapes every node")
        site.application.wait_for_writes()
        site.application.stop()
        stored = {record["key"]: record["value"] for record in map(json.loads, site.cli("export", "app/").splitlines())}
        self.assertEqual([key for key, value in site.application.acknowledged.items() if stored.get(key) != value], [], "lost writes")
