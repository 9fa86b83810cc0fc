"""The Python client as a guest in an application's process: forks, file locks, threads and gevent."""

import fcntl
import subprocess
import sys
import textwrap

import distrikv
from nodes import PATIENCE_S, ROOT
from system_test import SystemTest


class GuestTest(SystemTest):
    def setUp(self) -> None:
        self.nodes = self.cluster({"s1": ["a"], "s2": ["a"]}, ["a"])
        self.client = self.enterContext(distrikv.Client(self.nodes.rpc("a"), PATIENCE_S))

    def program(self, text: str, first: str = "") -> str:
        """The output of a program that has a `client`. It must print no warning."""
        start = f"{first}\nimport distrikv\nclient = distrikv.Client({self.nodes.rpc('a')!r}, 20, exactly_once=True)\n"
        path = f"import sys; sys.path[:0] = {[distrikv.__path__[0] + '/..', str(ROOT / 'tests/gateway/python')]}\n"
        done = subprocess.run([sys.executable, "-c", path + start + textwrap.dedent(text)], capture_output=True, text=True,
                              timeout=2 * PATIENCE_S, check=False)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        return done.stdout.strip()


class Forks(GuestTest):
    def test_children_of_a_fork_in_c_count_every_increment(self) -> None:
        self.assertEqual(self.program("""
            from forked import fork_in_c, in_child
            for _ in "unused", "connected":
                for _ in range(2):
                    print(in_child(lambda: client.increment("n"), fork_in_c))
                print(client.increment("n"))
            print(in_child(client.count, fork_in_c), in_child(client.close, fork_in_c), client.increment("n"))
            """).split(), [*"123456", "1", "None", "7"])

    def test_a_child_does_not_repeat_a_write_whose_number_the_parent_may_release(self) -> None:
        self.assertEqual(self.program("""
            from forked import fork_in_c, in_child
            pending = client.submit([distrikv.increment("n")])
            print(in_child(lambda: pending.result()[0].code, fork_in_c), pending.result()[0].value)
            """), f"{distrikv.UnknownOutcome.code} b'1'")


class Descriptors(GuestTest):
    def test_a_slow_call_keeps_the_programs_file_locks(self) -> None:
        with open(self.nodes.folder / "locked", "w") as file, distrikv.Client(self.nodes.rpc("a"), 2) as client:
            fcntl.lockf(file, fcntl.LOCK_EX)
            client.get("k")
            self.nodes.freeze("a")
            self.assertRaises(distrikv.UnknownOutcome, client.put, "k", "v")
            self.assertEqual(self.program(f"""
                import fcntl
                try:
                    fcntl.lockf(open({file.name!r}, "w"), fcntl.LOCK_EX | fcntl.LOCK_NB)
                except BlockingIOError:
                    print("locked")
                """), "locked")
