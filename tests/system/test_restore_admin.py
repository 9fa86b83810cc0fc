"""A restore does not leave the first admin's token valid if the backup's cluster had revoked it."""

import json
import pathlib
import shutil
import time
from typing import Any

from nodes import eventually
from test_restore import ONE_NODE, RebuildTest


class FirstAdmin(RebuildTest):
    """The nodes' folders keep the first token, as installed ones do."""

    def setUp(self) -> None:
        self.nodes = self.cluster(ONE_NODE, ["a"], secure=True)
        self.first = self.nodes.credentials_folder / "admin.json"
        self.backup = self.nodes.folder / "backup"
        self.succeeds(self.nodes.cli("set", "secret", "1"))

    def switch_to(self, name: str, *command: str) -> pathlib.Path:
        """Runs a user command, and goes on with the credentials that it issues."""
        file = self.nodes.folder / f"{name}.json"
        self.succeeds(self.nodes.cli("user", *command, "--out", str(file)))
        self.nodes.credentials = file
        return file

    def back_up(self, *options: str) -> None:
        self.succeeds(self.nodes.cli("backup", str(self.backup), *options))

    def rebuild_with(self, credentials: pathlib.Path) -> None:
        self.nodes.credentials = credentials
        self.rebuild(self.nodes)
        eventually(lambda: self.nodes.cli("user", "list").returncode == 0, "the first admin has its role")

    def restore(self, *options: str, credentials: pathlib.Path | None = None, code: int = 0) -> list[str]:
        """Returns the codes of the warnings."""
        done = self.nodes.cli("restore", str(self.backup), "--json", *options, credentials=credentials)
        self.assertEqual(done.returncode, code, done.stderr)
        result: Any = json.loads(done.stdout)
        return [one["code"] for one in result["warnings"]]

    def statuses(self, *files: pathlib.Path) -> list[int]:
        return [self.nodes.http("a", "GET", "/v1/kv/secret", credentials=file).status for file in files]

    def test_a_token_that_was_replaced_before_the_first_backup_is_replaced_again(self) -> None:
        second = self.switch_to("second", "rotate", "admin")
        self.back_up()
        self.rebuild_with(self.first)
        self.assertEqual((self.restore("--dry-run"), self.statuses(self.first, second)), (["admin_token_revoked"], [404, 401]))
        self.assertEqual((self.restore(), self.statuses(self.first, second)), (["admin_token_revoked"], [401, 200]))

    def test_an_older_point_gets_the_newest_token(self) -> None:
        self.back_up()
        second = self.switch_to("second", "rotate", "admin")
        self.back_up()
        third = self.switch_to("third", "rotate", "admin")
        self.back_up()
        self.rebuild_with(self.first)
        self.restore("--point", "2", credentials=self.nodes.node_credentials("a"))
        self.assertEqual(self.statuses(self.first, second, third), [401, 401, 200])

    def test_a_token_is_known_after_its_points_have_expired(self) -> None:
        self.succeeds(self.nodes.cli("user", "rotate", "admin", "--out", str(self.first)))  # also updates admin.hash
        second = pathlib.Path(shutil.copy(self.first, self.nodes.folder / "second.json"))
        self.back_up()
        third = self.switch_to("third", "rotate", "admin")
        for _ in range(3):
            time.sleep(0.01)
            self.back_up("--keep", "1ms")
        self.assertEqual(len(list(self.backup.glob("cluster/*"))), 1)
        self.rebuild_with(second)
        self.restore()
        self.assertEqual(self.statuses(second, third), [401, 200])

    def test_a_token_that_is_newer_than_the_backup_stays(self) -> None:
        second = self.switch_to("second", "rotate", "admin")
        self.back_up()
        self.succeeds(self.nodes.cli("user", "rotate", "admin", "--out", str(self.first)))
        self.rebuild_with(self.first)
        self.assertEqual((self.restore(), self.statuses(self.first, second)), ([], [200, 401]))

    def test_a_removed_first_admin_is_removed_again_unless_no_other_is_left(self) -> None:
        self.back_up()
        asha = self.switch_to("asha", "add", "asha", "--role", "admin")
        self.succeeds(self.nodes.cli("user", "remove", "admin"))
        self.back_up()
        self.rebuild_with(self.first)
        self.assertIn("admin_token_valid", self.restore("--point", "1", code=1))
        self.succeeds(self.nodes.cli("del-all", "--everything"))
        self.restore()
        self.assertEqual(self.statuses(self.first, asha), [401, 200])
