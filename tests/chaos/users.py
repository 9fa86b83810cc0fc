"""On a secure cluster: an operator who changes users under faults, and the check that every node agrees."""

import itertools
import json
import pathlib
import random

from commands import Commands
from compression_load import ORDERS
from history import LINEAR
from job_history import JOBS, LOOPS
from machines import Machines
from nodes import eventually
from quota_load import QUOTAS

CLIENT_PREFIXES = ("live/", "fixed/", "many/", "refused/", "copy/", ORDERS, JOBS, LOOPS, LINEAR.decode())


def add_client_user(cluster: Machines) -> pathlib.Path:
    """The clients are no admins, so their requests pass through the grants. Returns their credentials file."""
    return add_user(cluster, "app", "--role=monitor", *(f"--write={prefix}" for prefix in CLIENT_PREFIXES))


def add_flooding_user(cluster: Machines) -> pathlib.Path:
    return add_user(cluster, "flooder", "--read=fixed/", "--write=flood/", f"--write={QUOTAS}")


def add_user(cluster: Machines, name: str, *rights: str) -> pathlib.Path:
    file = cluster.credentials_folder / f"{name}.json"
    done = cluster.cli("user", "add", name, *rights, f"--out={file}")
    assert done.returncode == 0, done.stdout + done.stderr
    return file


class Users:
    def __init__(self, cluster: Machines, commands: Commands, choice: random.Random) -> None:
        self.cluster, self.commands, self.choice = cluster, commands, choice
        self._names = (f"u{number}" for number in itertools.count(1))
        self._expected: dict[str, int] = {}  # the status of a GET of a missing key, for users whose commands succeeded

    def _file(self, user: str) -> pathlib.Path:
        return self.cluster.folder / f"{user}.json"

    def change_one(self) -> None:
        user = next(self._names)
        expires = self.choice.choice(["", "", "--expires 3s", "--expires 90d"])
        if not self.commands.run(f"user add {user} --read probe/ {expires} --out {self._file(user)}", 8):
            return
        if expires == "--expires 3s":
            self._expected[user] = 401
            return
        line, status = self.choice.choice([("user list", 404), (f"user revoke {user} --prefix probe/", 403),
                                           (f"user rotate {user}", 401), (f"user remove {user}", 401)])
        if self.commands.run(line, self.choice.choice([0.1, 8, 8])):
            self._expected[user] = status

    def check(self) -> None:
        """After healing. No restart, lost folder or change of keepers has lost or revived a right, or an expiry."""
        for (user, status), node in itertools.product(self._expected.items(), self.cluster.nodes()):
            headers = {"Authorization": f"Bearer {json.loads(self._file(user).read_text())['token']}"}
            eventually(lambda: self.cluster.http(node, "GET", "/v1/kv/probe/x", headers=headers).status == status,
                       f"node {node} answers user {user} with {status}", 20)
