"""Clusters on the data folders that releases have stored: see tests/e2e/released/README.md."""

import base64
import functools
import hashlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tomllib
from collections.abc import Callable
from typing import TypeVar

import distrikv
import msgpack
from nodes import PATIENCE_S, ROOT, Cluster
from system_test import SystemTest

DATA = ROOT / "tests/e2e/released"
NODES = ("node-1", "node-2", "node-3")
RECORDED_NETWORK = "127.0.0."
RELOCATABLE = "670e94f"  # its data.tar.xz has topology format 2, and records no addresses
RAISING = "register: raising the topology to format 9"
KEEPER_HEADER_BYTES = 16
Test = TypeVar("Test", bound=SystemTest)


def records_of(cluster: Cluster, node: str = "a") -> dict[str, str]:
    """In the form of expected.json."""
    with distrikv.Client([cluster.rpc(node)], timeout=PATIENCE_S, credentials=cluster.credentials) as client:
        return {base64.b64encode(item.key).decode(): hashlib.sha256(item.value).hexdigest()[:16] for item in client.scan()}


def expected_records(commit: str) -> dict[str, str]:
    return dict(json.loads((DATA / commit / "expected.json").read_text())["records"])


def stored_format(cluster: Cluster, node: str) -> int:
    """Of the topology that the node's keeper has accepted: see actors/keeper/keeper_file.hpp."""
    unpacker = msgpack.Unpacker()
    unpacker.feed((cluster.data(node) / "keeper/keeper-a").read_bytes()[KEEPER_HEADER_BYTES:])
    return int(msgpack.unpackb(unpacker.unpack()[-1])[0])


def files_in(folder: pathlib.Path) -> dict[pathlib.Path, bytes]:
    """Each file's digest."""
    return {path: hashlib.sha256(path.read_bytes()).digest() for path in folder.rglob("*") if path.is_file()}


def in_own_network(method: Callable[[Test], None]) -> Callable[[Test], None]:
    """Runs the test in a network namespace, because most stored folders record the addresses of a user's local cluster."""
    @functools.wraps(method)
    def rerun(test: Test) -> None:
        if "DISTRIKV_OWN_NETWORK" in os.environ:
            method(test)
            return
        unshare = ["unshare", "--net", "--map-root-user"]
        if subprocess.run([*unshare, "true"], check=False).returncode != 0:
            test.skipTest("this user may not make a network namespace")
        test.succeeds(subprocess.run([*unshare, "sh", "-c", 'ip link set lo up && DISTRIKV_OWN_NETWORK=1 exec "$@"', "sh",
                                      sys.executable, "-m", "unittest", test.id()], capture_output=True, text=True, check=False))

    return rerun


class ReleasedDataTest(SystemTest):
    def unpacked(self, commit: str, archive: str = "data") -> Cluster:
        """Starts nothing. Outside of in_own_network(), the nodes get new addresses, which only some folders allow."""
        network = RECORDED_NETWORK if "DISTRIKV_OWN_NETWORK" in os.environ else ""
        cluster: Cluster = self.cluster({}, [], start=False, network=network)
        shutil.copy(DATA / "three-nodes.toml", cluster.topology_file)  # unless the archive has its own
        subprocess.run(["tar", "-xf", DATA / commit / f"{archive}.tar.xz", "-C", cluster.folder], check=True)
        text = cluster.topology_file.read_text().replace(RECORDED_NETWORK, cluster.network)
        cluster.topology_file.write_text(text)
        cluster.first_nodes = [node["name"] for node in tomllib.loads(text)["node"]]
        for node in cluster.first_nodes:
            cluster.new_host(node)
        return cluster
