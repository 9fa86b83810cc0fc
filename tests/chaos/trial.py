"""One seed of the chaos test, in namespaces that run.py makes.

trial.py FOLDER TOOLS SEED SECONDS random|chart|cities|copied-folders|gaps|lost-machines|soak|unattended open|secure [RELEASE]"""

import functools
import json
import os
import pathlib
import random
import subprocess
import sys
import threading
import time

import go_door
import recovery
import seed_kinds
import sickness
import typescript_door
import unaided
from backups import Backups
from commands import Commands
from compression_load import CompressionLoad
from copied_folders import copied_folders
from faults import Faults
from flooder import Flooder
from gaps import gaps
from journal import UNAIDED, Journal
from leftovers import check_nothing_is_left
from load import Load
from lost_machines import lost_machines
from lost_writes import LostWrites
from machines import Machines, Pods, system
from nodes import PROGRAMS, ROOT, eventually
from quota_load import QuotaLoad
from revoked_streams import RevokedStreams
from soak import soak
from strangers import Strangers
from unattended import unattended
from users import Users, add_client_user, add_flooding_user

UPGRADE_S = 180
OVERTIME_REST_S = 6  # between the faults that go on until every client has committed some transactions


def random_cluster(folder: pathlib.Path, seed: int, journal: Journal, is_current: bool) -> Machines:
    choice = random.Random(f"{seed} cluster")
    nodes = [f"n{number}" for number in range(1, choice.randint(3, 5) + 1)]
    shards = {f"s{number}": choice.sample(nodes, choice.choice([2, 3])) for number in range(1, choice.randint(2, 4) + 1)}
    return Machines(folder, shards, choice.sample(nodes, choice.choice([1, 3, 3, 3])), journal, seed, named=is_current and seed % 3 == 0,
                    short_of_memory=is_current and seed % 4 == 0, ext4=seed % 2 == 1 and not sickness.absence())


def chaos(folder: pathlib.Path, tools: pathlib.Path, seed: int, journal: Journal, secure: bool, seconds: float,
          release: pathlib.Path | None, chart: bool) -> None:
    def choice(purpose: str) -> random.Random:
        return random.Random(f"{seed} {purpose}")

    is_current = PROGRAMS == tools.resolve() and not release
    cluster = Pods(folder, journal, seed, ext4=not sickness.absence()) if chart else random_cluster(folder, seed, journal, is_current)
    cluster.is_unaided = seed_kinds.is_unaided(seed)
    journal.count(UNAIDED, cluster.is_unaided)
    if release:
        cluster.old_nodes = dict.fromkeys(cluster.first_nodes, release)
    if secure:
        cluster.secure()
    strangers = Strangers(cluster, choice("strangers")) if is_current and not chart else None
    if strangers:
        strangers.bootstrap()
    cluster.start(*cluster.first_nodes)
    cluster.wait_healthy()
    flooding_user = add_flooding_user(cluster) if secure else None
    if secure:
        os.environ["DISTRIKV_CREDENTIALS"] = str(add_client_user(cluster))
    cluster.look(timeout_s=10)
    commands, stop = Commands(cluster), threading.Event()

    def hosts() -> list[str]:
        return [cluster.hosts[node] for node in cluster.nodes() if node != cluster.taken_over]

    compression = CompressionLoad(hosts, commands, choice("compression"))
    load = Load(hosts, tools, seed, journal, cluster.credentials)
    load.start_transactions()
    load.start_jobs(lambda: next(iter(list(cluster.old_nodes.values())), None))
    load.coordination.write_pairs()
    backups = Backups(cluster, load, choice)
    faults = Faults(cluster, commands, choice("faults"), strangers)
    flooder = Flooder(load.hosts, choice("flood"), journal, flooding_user)
    quotas = QuotaLoad(load.hosts, commands, choice("quotas"), flooding_user)
    faults.inject_first()
    threads = [journal.repeat(functools.partial(commands.give_one, choice("first operator")), 0.3, stop),
               journal.repeat(functools.partial(commands.give_one, choice("second operator")), 1.0, stop),
               journal.repeat(faults.inject, 1.0, stop),
               journal.repeat(functools.partial(recovery.monitor, cluster, choice("monitor")), 0.1, stop)]
    users, revoked = Users(cluster, commands, choice("users")), RevokedStreams(cluster, commands, choice("revoked streams"))
    if secure:
        threads += [journal.repeat(users.change_one, 1.5, stop), journal.repeat(revoked.revoke_one, 3, stop)]
    compression.start()
    time.sleep(seconds)
    eventually(lambda: not cluster.old_nodes, "the faults have upgraded every node", UPGRADE_S)
    faults.rest_s = OVERTIME_REST_S
    load.await_progress()
    stop.set()
    compression.stop()
    for thread in threads:
        thread.join()
    try:
        if cluster.is_unaided:
            unaided.recover(cluster, commands)
            faults.inject_last(wipes=seed_kinds.wants_wipe(seed))
        else:
            recovery.heal(cluster, commands)
        backups.stop()
        sharing = journal.spawn(lambda: [user.finish() for user in (quotas, flooder, compression)])
        load.finish(folder, allows_gaps=True, allows_refused_deletes=cluster.disk_was_exhausted)
        sharing.join()
        faults.sick.progress.check_nothing_is_lost()
        recovery.check_nothing_is_locked(cluster)
        restores = journal.spawn(lambda: backups.check(choice("restore"), 1 + int(seconds) // 20))
        users.check()
        if secure:
            revoked.check()
        commands.run("verify", 30)
        recovery.check_removed_nodes(cluster)
        restores.join()  # the next check may kill a shard's only copy, and then no backup can continue
        if cluster.is_unaided:
            check_nothing_is_left(cluster)
        recovery.check_spread(cluster, commands)
        if not cluster.is_unaided:
            LostWrites(cluster, commands, choice("lost writes")).check()
        recovery.check_failover(cluster, choice("failover"))
    finally:
        cluster.check_exits()


def cities(folder: pathlib.Path, tools: pathlib.Path, seed: int, journal: Journal, secure: bool) -> None:
    """The cluster of scripts/run-multi gains a city and loses it again, without faults."""
    def script(name: str, *arguments: str) -> None:
        journal.note(f"{name} {' '.join(arguments)}")
        journal.count("commands")
        done = subprocess.run([ROOT / "scripts" / name, *arguments, "--run-dir", folder / "run"], text=True,
                              env={**os.environ, "DISTRIKV_BIN": str(PROGRAMS)}, capture_output=True, check=False)
        assert done.returncode == 0, f"scripts/{name} failed: {done.stdout}{done.stderr}"

    script("run-multi", *(["--secure"] if secure else []))
    if secure:
        os.environ["DISTRIKV_CREDENTIALS"] = str(folder / "run/credentials/admin.json")
    load = Load(lambda: [f"127.0.0.{number}" for number in (2, 3, 4, 5)], tools, seed, journal)
    load.start_transactions()
    load.start_jobs()
    for name in ("add-shard", "remove-shard"):
        time.sleep(2)
        script(name, "pune")
    load.await_progress()
    load.finish(folder, allows_gaps=False, allows_refused_deletes=False)


def main() -> None:
    assert os.getpid() == 1, "start this with scripts/chaos"
    system("ip link set lo up")
    folder, tools, seed, seconds = pathlib.Path(sys.argv[1]), pathlib.Path(sys.argv[2]), int(sys.argv[3]), float(sys.argv[4])
    shape, security = sys.argv[5:7]
    journal = Journal(folder)
    release = pathlib.Path(sys.argv[7]) if sys.argv[7:] else None
    run = {"cities": cities, "soak": functools.partial(soak, seconds=seconds),
           "copied-folders": functools.partial(copied_folders, seconds=seconds),
           "gaps": functools.partial(gaps, seconds=seconds),
           "lost-machines": functools.partial(lost_machines, seconds=seconds),
           "unattended": functools.partial(unattended, seconds=seconds)}.get(
        shape, functools.partial(chaos, seconds=seconds, release=release, chart=shape == "chart"))
    journal.guard(lambda: run(folder, tools, seed, journal, security == "secure"))
    (folder / "counts.json").write_text(json.dumps(dict(journal.counts)), encoding="utf-8")
    print(journal.summary(), *filter(None, [typescript_door.ABSENCE, go_door.ABSENCE, sickness.absence()]), sep="\n  note: ", flush=True)
    os._exit(1 if journal.violations else 0)  # as process 1, this ends every node and client


if __name__ == "__main__":
    main()
