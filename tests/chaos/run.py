"""Tests the whole system: real nodes and clients, under random operator commands and faults.

Each seed runs in network, mount and process namespaces of its own, and touches no other cluster.
The logs of a failed seed are kept. tests/chaos/README.md lists the checks.

Exit codes: 0 all seeds are clean, 1 a seed failed, 2 wrong usage, 3 namespaces are not available.
"""

import argparse
import collections
import concurrent.futures
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time

import seed_kinds
from journal import UNAIDED, describe_unaided

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / folder) for folder in ("tests/system", "tests/conformance", "gateway/python")]
# The namespaces also end if this program is killed.
UNSHARE = ["setpriv", "--pdeathsig", "KILL", "unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc",
           *(["--map-root-user"] if os.geteuid() else [])]
OVERTIME_S = 600  # for progress checks, healing and the final checks
MAX_SECONDS = 300  # the data of a longer run outgrows the nodes' small disks
SHAPES = {"cities": "no faults: grow and shrink the cluster of scripts/run-multi",
          "copied-folders": "drills with stale options beside the cluster, and rollbacks of one node and of most",
          "chart": "the Helm chart's options: --initial-hosts, three copies, --memory 1GiB",
          "unattended": "nodes die for good while the data grows; no operator helps until they are replaced",
          "lost-machines": "two machines die for good, often most keepers; the operator runs distrikv recover",
          "gaps": "short logs and changing shards: clients that reread at each gap must converge",
          "soak": "no faults: memory, descriptors and threads must stop growing; use --seconds 1800 or more"}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/chaos", description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--seed", type=int, default=int(time.time()), metavar="N", help="the first seed (default: the time)")
    parser.add_argument("--count", type=int, default=1, metavar="N", help="number of seeds (default: 1)")
    parser.add_argument("--seconds", type=int, default=25, metavar="N", help="length of each seed's faults (default: 25)")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), metavar="N", help="seeds at a time (default: one per core)")
    shapes = parser.add_mutually_exclusive_group()
    for shape, text in SHAPES.items():
        shapes.add_argument(f"--{shape}", dest="shape", action="store_const", const=shape, default="random", help=text)
    parser.add_argument("--secure", action="store_true", help="encrypt all ports, change users, and rotate all credentials")
    parser.add_argument("--programs", type=pathlib.Path, metavar="DIR",
                        help="test distrikvd and distrikv of this folder, and its python-distrikv if it has one")
    parser.add_argument("--upgrade-from", type=pathlib.Path, metavar="DIR",
                        help="begin with this release (0.9.0 or later), and upgrade under faults")
    parser.add_argument("--keep", action="store_true", help="keep the logs of clean seeds too")
    arguments = parser.parse_args()
    if min(arguments.count, arguments.seconds, arguments.jobs) < 1:
        parser.error("--count, --seconds and --jobs take a number above 0")
    if arguments.seconds > MAX_SECONDS and arguments.shape != "soak":
        parser.error(f"--seconds takes at most {MAX_SECONDS}; use --count for a longer test")
    for name in ("distrikvd", "distrikv"):
        for folder in filter(None, (arguments.programs, arguments.upgrade_from)):
            if not os.access(folder / name, os.X_OK):
                parser.error(f"there is no program {folder / name}")
    if arguments.upgrade_from and arguments.shape in ("cities", "copied-folders", "gaps", "lost-machines", "soak", "unattended"):
        parser.error(f"--{arguments.shape} does not upgrade; leave out --upgrade-from")
    if arguments.secure and arguments.shape in ("copied-folders", "gaps", "lost-machines", "unattended"):
        parser.error(f"--{arguments.shape} has no operator who could change credentials; leave out --secure")
    return arguments


def release_for(seed: int, arguments: argparse.Namespace) -> pathlib.Path | None:
    """The release that the seed begins with."""
    from system_test import RELEASES, release_folder  # it needs packages that the build installs

    if arguments.upgrade_from or arguments.programs or arguments.shape != "random" or not seed_kinds.wants_upgrade(seed):
        return arguments.upgrade_from
    if not (folder := release_folder(RELEASES[-1])):
        print(f"seed {seed} does not upgrade: first run scripts/build-releases", flush=True)
    return folder


def compile_typescript() -> None:
    """It may download its libraries, and a seed has no network."""
    import typescript_door  # it needs packages that the build installs

    if not typescript_door.ABSENCE:
        typescript_door.compiled()


def run_seed(seed: int, arguments: argparse.Namespace, tools: pathlib.Path) -> tuple[bool, collections.Counter[str]]:
    """Returns whether it is clean, and the counts of its journal."""
    release = release_for(seed, arguments)
    folder = pathlib.Path(tempfile.mkdtemp(prefix=f"distrikv-chaos-{seed}-"))
    programs = (arguments.programs or tools).resolve()
    if (programs / "python-distrikv").is_dir():
        (folder / "distrikv").symlink_to(programs / "python-distrikv")
    path = [folder, ROOT / "gateway/python", ROOT / "tests/system", ROOT / "tests/conformance", ROOT / "tests/damage", ROOT / "tests/contract"]
    environment = {**os.environ, "DKV_PROGRAMS": str(programs), "PYTHONPATH": ":".join(map(str, path)), "TMPDIR": str(folder)}
    command = [*UNSHARE, sys.executable, "-B", ROOT / "tests/chaos/trial.py", folder, tools, str(seed),
               str(arguments.seconds), arguments.shape, "secure" if arguments.secure else "open",
               *([release.resolve()] if release else [])]
    environment.pop("DISTRIKV_CREDENTIALS", None)
    try:
        done = subprocess.run(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=arguments.seconds + OVERTIME_S, check=False)
        is_clean, report = done.returncode == 0, done.stdout.rstrip()
    except subprocess.TimeoutExpired:
        is_clean, report = False, "FAILED (it did not end)"
    file = folder / "counts.json"
    counts = collections.Counter(json.loads(file.read_bytes()) if file.exists() else {})
    if is_clean and not arguments.keep:
        shutil.rmtree(folder)
    else:
        report += f"\n  logs: {folder}"
    print(f"seed {seed}: {report}", flush=True)
    return is_clean, counts


def main() -> int:
    arguments = parse_arguments()
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    tools = pathlib.Path(os.environ.get("DISTRIKV_BIN") or ROOT / "build/release/bin").resolve()
    if not os.environ.get("DISTRIKV_BIN") and subprocess.call([ROOT / "scripts/build", "--tests", "--target", "chaos"]):
        return 1
    if arguments.shape not in ("gaps", "soak") and not (tools / "chaos_judge").exists():
        print(f"There is no {tools / 'chaos_judge'}. Unset DISTRIKV_BIN, or build the target chaos.", file=sys.stderr)
        return 2
    trial = subprocess.run([*UNSHARE, "sh", "-c", "ip link add type bridge && ip link add type veth"],
                           capture_output=True, text=True, check=False)
    if trial.returncode:
        print(f"The chaos test needs root or user namespaces: {trial.stderr.strip()}", file=sys.stderr)
        return 3
    compile_typescript()
    seeds = range(arguments.seed, arguments.seed + arguments.count)
    with concurrent.futures.ThreadPoolExecutor(arguments.jobs) as pool:
        results, counts = zip(*pool.map(lambda seed: run_seed(seed, arguments, tools), seeds))
    if unaided := [one for one in counts if one[UNAIDED]]:
        upgrades, wipes = (sum(one[what] > 0 for one in unaided) for what in ("upgraded nodes", "wiped disks"))
        print(f"{len(unaided)} of {len(results)} seeds ran unaided, {upgrades} with an upgrade and {wipes} with a wiped disk\n"
              f"  in all: {describe_unaided(sum(unaided, collections.Counter()))}")
    print(f"{sum(results)} of {len(results)} seeds are clean")
    return 0 if all(results) else 1


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    sys.exit(main())
