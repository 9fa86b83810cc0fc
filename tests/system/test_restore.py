"""`distrikv restore`, and that a rebuilt cluster uses no version twice."""

import json
import pathlib
import subprocess
import sys

import distrikv
from nodes import PATIENCE_S, Cluster
from system_test import SystemTest

ONE_NODE = {"s1": ["a"]}
FIRST_RAISED = 1_577_836_800_000_000


def lines_of(records: dict[str, str]) -> str:
    return "".join(json.dumps({"key": key, "value": value}) + "\n" for key, value in records.items())


class RebuildTest(SystemTest):
    def client(self, cluster: Cluster) -> distrikv.Client:
        return self.enterContext(distrikv.Client([cluster.rpc("a")], timeout=PATIENCE_S, credentials=cluster.credentials))

    def first_news(self, cluster: Cluster, token: str) -> dict[str, str]:
        return next(event for event in self.watch(cluster, token) if event["event"] != "open")

    def rebuild(self, cluster: Cluster) -> None:
        cluster.kill(*cluster.first_nodes)
        for node in cluster.first_nodes:
            cluster.wipe(node)
        cluster.start(*cluster.first_nodes)
        cluster.wait_ready(*cluster.first_nodes)


class Import(RebuildTest):
    def test_a_wiped_cluster_repeats_no_version(self) -> None:
        cluster = self.cluster(ONE_NODE, ["a"])
        young_token = next(self.watch(cluster))["id"]  # the new cluster's log begins with the same position
        written = cluster.http("a", "PUT", "/v1/kv/k", b"old", {"X-Session": "new"})
        token, session = next(self.watch(cluster))["id"], written.headers["X-Session"]
        exported = self.succeeds(cluster.cli("export"))
        self.rebuild(cluster)
        imported = cluster.cli("import", text=exported)
        self.assertEqual((self.succeeds(imported), imported.stderr), ("imported 1 records\n", ""))

        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/k", b"stale", {"If-Match": written.headers["ETag"]}).status, 412)
        read = cluster.http("a", "GET", "/v1/kv/k?read=replica", headers={"X-Session": session})
        self.assertEqual((read.status, read.body), (200, b"old"))
        for old in (token, young_token, f"9:{FIRST_RAISED}-5"):
            gap = self.first_news(cluster, old)
            self.assertEqual((gap["event"], json.loads(gap["data"])["reason"]), ("gap", "diverged"), old)
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/k", b"new", {"If-Match": read.headers["ETag"]}).status, 200)
        self.assertEqual(self.first_news(cluster, gap["id"])["event"], "put")

        version = cluster.http("a", "GET", "/v1/topology").json()["version"]
        self.assertTrue(FIRST_RAISED < version < 2**53)
        self.assertIn(f"distrikv_topology_version {version}\n", cluster.http("a", "GET", "/metrics").body.decode())
        self.succeeds(cluster.cli("import", text=exported))
        self.assertEqual(cluster.http("a", "GET", "/v1/topology").json()["version"], version)
        cluster.join("b", "a")  # its id is derived from the version
        cluster.wait_ready("b")

    def test_a_cluster_with_keys_keeps_its_epochs_unless_told(self) -> None:
        cluster = self.cluster(ONE_NODE, ["a"])
        client = self.client(cluster)
        client.put("first", "1")
        self.succeeds(cluster.cli("import", text=lines_of({"k": "1"})))
        self.assertLess(client.put("k", "2")[0], FIRST_RAISED)
        self.succeeds(cluster.cli("import", "--new-versions", text=lines_of({"k": "1"})))
        self.assertGreater(client.put("k", "2")[0], FIRST_RAISED)

    def test_parallel_imports_do_not_interrupt_each_other(self) -> None:
        cluster = self.cluster()
        imports = []
        for name in "wxyz":
            file = cluster.folder / name
            file.write_text(lines_of({f"{name}{i}": "v" for i in range(2000)}))
            imports.append(self.enterContext(subprocess.Popen(cluster.command("import", str(file)))))
        self.assertEqual([process.wait() for process in imports], [0] * 4)
        self.assertEqual(self.client(cluster).count(), 8000)

    def test_it_needs_no_admin(self) -> None:
        cluster = self.cluster(ONE_NODE, ["a"], secure=True)
        login = cluster.folder / "app.json"
        self.succeeds(cluster.cli("user", "add", "app", "--write-all", f"--out={login}"))
        imported = cluster.cli("import", text=lines_of({"k": "1"}), credentials=login)
        self.succeeds(imported)
        self.assertIn("needs the role admin", imported.stderr)

    def test_a_release_takes_imports_and_holds_raised_epochs(self) -> None:
        release = self.release("670e94f")
        cluster = self.cluster(ONE_NODE, ["a"], start=False)
        current = cluster.programs

        def restart(programs: pathlib.Path) -> None:
            cluster.kill(*cluster.running())
            cluster.programs = programs
            cluster.start("a")
            cluster.programs = current
            cluster.wait_ready("a")

        restart(release)
        imported = cluster.cli("import", text=lines_of({"k": "1"}))
        self.succeeds(imported)
        self.assertIn("may need an upgrade", imported.stderr)
        restart(current)
        self.succeeds(cluster.cli("import", "--new-versions", text=lines_of({"k": "2"})))
        restart(release)
        (cluster.folder / "distrikv").symlink_to(release / "python-distrikv")
        script = (f"import distrikv; c = distrikv.Client([{cluster.rpc('a')!r}], timeout=60);"
                  "print(c.put('k', '3', condition=distrikv.if_version(c.put('k', '2')))[0])")
        done = subprocess.run([sys.executable, "-B", "-c", script], env={"PYTHONPATH": str(cluster.folder)},
                              capture_output=True, text=True, check=False)
        self.assertGreater(int(self.succeeds(done)), FIRST_RAISED)
        cluster.programs = release
        self.assertEqual(self.succeeds(cluster.cli("get", "k")), "3")
