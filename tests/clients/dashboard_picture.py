#!/usr/bin/python3
"""Takes gateway/docs/dashboard.png: the cluster of scripts/run-multi under a light load. Run it on an idle machine.

    dashboard_picture.py FOLDER          FOLDER: with distrikvd and distrikv

The cluster runs in a network of its own, so it does not disturb one that you have started. Install Debian's fonts-inter first."""

import math
import os
import random
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE.parent / "system"), str(HERE.parents[1] / "gateway/python")]

import distrikv  # noqa: E402
from dashboard_page import DashboardPage  # noqa: E402
from nodes import PATIENCE_S, ROOT  # noqa: E402
from own_network import enter_own_network  # noqa: E402

HOST = "127.0.0.2"
KEYS = [f"user:{number}/cart" for number in range(20_000)]
VALUE = b"x" * 500
CLIENTS = 4
LOAD_S = 35  # the charts show at least 30 s


def send_requests(seed: int) -> None:
    """One write for three reads, at a rate that rises and falls."""
    choice, begin = random.Random(seed), time.monotonic()
    with distrikv.Client(f"{HOST}:7001", timeout=PATIENCE_S) as client:
        while (elapsed := time.monotonic() - begin) < LOAD_S:
            client.put(choice.choice(KEYS), VALUE)
            for key in choice.sample(KEYS, 3):
                client.get(key)
            time.sleep(0.02 + 0.01 * math.sin(elapsed / 3))


def take_picture(programs: Path, folder: Path) -> bytes:
    subprocess.run([ROOT / "scripts/run-multi", "--run-dir", folder / "run"], env={**os.environ, "DISTRIKV_BIN": str(programs)},
                   stdout=subprocess.DEVNULL, check=True)
    with distrikv.Client(f"{HOST}:7001", timeout=PATIENCE_S) as client:
        for first in range(0, len(KEYS), 500):
            client.put_many(dict.fromkeys(KEYS[first:first + 500], VALUE))
    subprocess.run([programs / "distrikv", f"--node={HOST}:7001", "backup", folder / "backup"], stdout=subprocess.DEVNULL, check=True)
    with DashboardPage() as page, ThreadPoolExecutor(CLIENTS) as pool:
        page.resize(1280, 700)
        page.open(f"http://{HOST}:8080/ui/")
        page.see("Healthy", "#health")
        list(pool.map(send_requests, range(CLIENTS)))
        return page.picture()


if __name__ == "__main__":
    if len(sys.argv) < 2 or sys.argv[1] == "--help":
        sys.exit(__doc__)
    enter_own_network()
    with tempfile.TemporaryDirectory() as temporary:
        try:
            (ROOT / "gateway/docs/dashboard.png").write_bytes(take_picture(Path(sys.argv[1]).resolve(), Path(temporary)))
        finally:
            subprocess.run([ROOT / "scripts/stop", "--run-dir", Path(temporary, "run")], stdout=subprocess.DEVNULL, check=False)
