"""The row `deleted` of scripts/bench backup: the CPU time and memory of `restore --deleted`.

Under a continuous backup, keys with values of 100 bytes are put in random order, and then deleted. All come back from the log."""

import argparse
import json
import os
import shutil
import subprocess
from pathlib import Path

from rounds import Figures, spread_text, summarize
from servers import Failed, run
from session import say
from swarm import Swarm, new_topology
from tables import aligned

SHARDS = 4


def put_keys(distrikv: list[str], keys: int) -> None:
    with subprocess.Popen([*distrikv, "import"], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True) as process:
        assert process.stdin
        process.stdin.writelines(f'{{"key":"key:{os.urandom(8).hex()}","value":"{os.urandom(50).hex()}"}}\n' for _ in range(keys))
    if process.returncode:
        raise Failed(f"distrikv import exited with {process.returncode}")


def record_mistake(distrikv: list[str], backup: Path, keys: int) -> None:
    with subprocess.Popen([*distrikv, "backup", str(backup), "--follow", "--json"], stdout=subprocess.PIPE) as follower:
        try:
            assert follower.stdout
            follower.stdout.readline()
            put_keys(distrikv, keys)
            run([*distrikv, "del-all", "key:"])
        finally:
            follower.terminate()
            follower.communicate()


def measure_round(folder: Path, keys: int, programs: Path) -> Figures:
    """The peak memory includes mapped files, and is at least that of this process."""
    with Swarm(folder / "nodes", programs, new_topology(programs, SHARDS, 0)) as swarm:
        distrikv = ["setpriv", "--pdeathsig", "KILL", str(programs / "distrikv"), "--node", swarm.nodes[0].endpoint]
        record_mistake(distrikv, folder / "files", keys)
        command = [*distrikv, "restore", str(folder / "files"), "--prefix", "key:", "--point", "1", "--deleted", "--yes", "--json",
                   "--scratch", str(folder), "--undo", str(folder / "undo")]
        with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
            assert process.stdout
            result = json.load(process.stdout)
            _, _, usage = os.wait4(process.pid, 0)
    if result.get("restored") != keys:
        raise Failed(f"distrikv restore did not bring back {keys:,} keys: {result}")
    backup_bytes = sum(file.stat().st_size for file in folder.glob("files/points/*/*"))
    shutil.rmtree(folder)
    return {"log_bytes": backup_bytes, "cpu_seconds": usage.ru_utime + usage.ru_stime, "peak_mib": usage.ru_maxrss / 1024}


def measure_deleted(folder: Path, keys: int, options: argparse.Namespace) -> Figures:
    say(f"putting, deleting and restoring {keys:,} keys")
    return {"keys": keys, **summarize([measure_round(folder, keys, options.programs) for _ in range(options.rounds)])}


def deleted_table(sizes: list[Figures]) -> list[str]:
    lines: list[tuple[str, ...]] = [("restore --deleted", "log MB", "CPU seconds", "peak MiB")]
    lines += [(f"{one['keys']:,} deletes", spread_text(one, "log_bytes", 1e-6), spread_text(one, "cpu_seconds"),
               spread_text(one, "peak_mib")) for one in sizes]
    return [*aligned(lines), ""] if sizes else []
