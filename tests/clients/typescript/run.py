#!/usr/bin/python3
"""The TypeScript client's npm tarball, installed outside the checkout: run.py [OPTION of unittest]...

DKV_PROGRAMS names the folder of distrikvd. The tools in package.json come from the npm registry."""

import graphlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parents[1] / "system"))

from manual import Page  # noqa: E402
from nodes import PATIENCE_S, ROOT, Cluster  # noqa: E402
from system_test import RING, SystemTest  # noqa: E402

MANUAL = Page(ROOT / "gateway/docs/typescript.md")
PATH = f"{os.environ['PATH']}:{ROOT}/build/tools/bin"  # see scripts/install-dependencies
ENTRY_POINTS = ("distrikv/fetch", "distrikv")
COMMONJS = """
import { Client } from "distrikv";
declare const process: { argv: string[] };
const client = new Client({ nodes: process.argv[2], timeoutMs: 60_000 });
client.put("commonjs", "bytes").then(() => client.getEntry("commonjs")).then((entry) => new Blob([entry!.valueBytes]).text()).then(console.log);
"""
TYPED_HANDLER = """
import type { Client } from "distrikv/fetch";
export async function handle(client: Client) {
  await using lock = await client.lock("k"), lease = await client.lease(2000), watch = client.watch("");
}
"""
TYPED_MAIN = """
import { Client } from "distrikv";
import { handle } from "./handler.cjs";
await handle(new Client({ nodes: "/kv" }));
"""
TRACER = """
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from "@opentelemetry/sdk-trace-node";
import { Client } from "distrikv";
const exporter = new InMemorySpanExporter();
new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();
"""
CHECKOUT = """
await trace.getTracer("shop").startActiveSpan("checkout", async (parent) => {
  await traced.increment("shop/cart/ada").catch(() => undefined);
  const { name, attributes, status, parentSpanContext } = exporter.getFinishedSpans().at(-1);
  console.log(name, attributes.key, status.message.split(":")[0], parentSpanContext.spanId === parent.spanContext().spanId);
});
"""
AGENT = """
import { Agent } from "node:https";
new Client({ agent: new Agent({ keepAlive: true }) });
"""
EXPRESS = """
import express from "express";
import session from "express-session";
import { SessionStore } from "distrikv/express-session";
express().use(session({ store: new SessionStore(client), secret: "text", resave: false, saveUninitialized: false }));
"""


class Package(SystemTest):
    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        shutil.copytree(HERE, cls.folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns("node_modules"))
        shutil.copy(ROOT / "topology/slot_vectors.json", cls.folder)
        cls.output(ROOT / "scripts/package", "--npm", "--out", cls.folder)
        # One command: it follows the lock file, and adds the tarball.
        cls.output("npm", "install", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline", *cls.folder.glob("*.tgz"))
        # The linter takes as long as the other tests together, so it runs beside them.
        shutil.copytree(ROOT / "gateway/typescript", cls.folder / "sources", symlinks=True)
        cls.lint = cls.enterClassContext(ThreadPoolExecutor()).submit(cls.output, "eslint", "--max-warnings=0", "sources/src")
        # For all tests that kill no node. They use different keys.
        cls.shared = Cluster(pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory())), RING, ("a", "b", "c"))
        cls.addClassCleanup(cls.shared.close)
        cls.shared.start(*cls.shared.first_nodes)
        cls.shared.wait_ready(*cls.shared.first_nodes)

    @classmethod
    def output(cls, *command: str | pathlib.Path, cluster: Cluster | None = None) -> str:
        nodes = [{"url": f"http://{cluster.hosts[name]}:8080", "pid": process.pid} for name, process in cluster.processes.items()] if cluster else []
        environment = {**os.environ, "NODES": json.dumps(nodes), "NO_COLOR": "1",
                       "PATH": f"{cls.folder}/sources/node_modules/.bin:{cls.folder}/node_modules/.bin:{PATH}",  # the client's own tsc
                       "DENO_DIR": f"{cls.folder}/deno", "DENO_NO_UPDATE_CHECK": "1", "DO_NOT_TRACK": "1"}
        done = subprocess.run(command, cwd=cls.folder, env=environment, capture_output=True, text=True, timeout=3 * PATIENCE_S, check=False)
        assert done.returncode == 0, f"{command} failed:\n{done.stdout}{done.stderr}"
        return done.stdout

    def test_the_lock_files_name_no_registry(self) -> None:
        for folder in HERE, ROOT / "gateway/typescript":
            self.assertNotIn('"resolved"', (folder / "package-lock.json").read_text())

    def test_the_sources_have_no_import_cycle(self) -> None:
        """Imports of types count too."""
        imports = {file: {(file.parent / f"{name}.ts").resolve() for name in re.findall(r'from "(\..*)\.js"', file.read_text())}
                   for file in (ROOT / "gateway/typescript/src").rglob("*.ts")}
        self.assertTrue(any(imports.values()))
        self.assertCountEqual(graphlib.TopologicalSorter(imports).static_order(), imports)

    def test_the_sources_pass_eslint(self) -> None:
        self.lint.result()

    def test_the_examples_of_the_manual_print_what_it_says(self) -> None:
        """The later examples continue the first one. A comment after console.log() is its output."""
        [hello], program = MANUAL.examples(), "".join(MANUAL.blocks("js"))
        (self.folder / "hello.mjs").write_text(program.replace("127.0.0.", self.shared.network))
        self.assertEqual(self.output("env", self.url_variable(), *hello.command.split()).splitlines(),
                         hello.output.splitlines() + re.findall(r"(?m)^ *console\.log.*; // (.*)", program))

    def url_variable(self) -> str:
        return f"DISTRIKV_URL=http://{self.shared.hosts['a']}:8080"

    def test_the_manuals_span_has_its_callers_as_the_parent(self) -> None:
        [example] = (block for block in MANUAL.blocks("js") if "@opentelemetry" in block)
        (self.folder / "spans.mjs").write_text(TRACER + example + CHECKOUT)
        self.assertEqual(self.output("env", self.url_variable(), "node", "spans.mjs").splitlines()[-1], "increment shop/cart/ada NotACounter true")

    def test_the_examples_of_the_manual_have_strict_types(self) -> None:
        (self.folder / "manual.ts").write_text("".join(MANUAL.blocks("js") + MANUAL.blocks("ts")) + AGENT + EXPRESS)
        for module, resolution in ("nodenext", "nodenext"), ("esnext", "bundler"):
            self.output("tsc", "--noEmit", "--strict", "--skipDefaultLibCheck", "--module", module, "--moduleResolution", resolution, "manual.ts")

    def test_commonjs_has_the_code_and_its_types(self) -> None:
        (self.folder / "program.cts").write_text(COMMONJS)
        self.output("tsc", "--strict", "--skipDefaultLibCheck", "--module", "node16", "program.cts")
        # Node can require an ES module, but Jest cannot.
        self.assertIn("/dist/cjs/", self.output("node", "--print", "require.resolve('distrikv')"))
        self.assertEqual(self.output("node", "program.cjs", f"http://{self.shared.hosts['a']}:8080"), "bytes\n")

    def test_import_and_require_give_the_same_classes(self) -> None:
        self.output("node", "one_copy.js", cluster=self.shared)
        self.output("node", "--no-require-module", "one_copy.js", cluster=self.shared)
        self.output("esbuild", "one_copy.js", "--bundle", "--outfile=one_copy.bundle.cjs", "--platform=node")
        self.output("node", "one_copy.bundle.cjs", cluster=self.shared)
        self.output("vitest", "run", "--globals", "one_copy.test.js", cluster=self.shared)
        # The handler is loaded while the import is under way.
        for first, second in ("distrikv", "./one_copy_handler.cjs"), ("./one_copy_handler.cjs", "distrikv"):
            self.output("node", "--input-type=module", "--eval", f"await Promise.all([import('{first}'), import('{second}')])")

    def test_import_and_require_give_the_same_types_and_need_no_others(self) -> None:
        project = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(self.folder / "node_modules/distrikv", project / "node_modules/distrikv")
        (project / "handler.cts").write_text(TYPED_HANDLER)
        (project / "main.mts").write_text(TYPED_MAIN)
        self.output("tsc", "--noEmit", "--strict", "--skipDefaultLibCheck", "--target", "es2022", "--module", "node16", project / "main.mts")

    def test_await_using(self) -> None:
        self.run_with_both_entry_points("using.test.js")

    def test_fake_timers(self) -> None:
        self.run_with_both_entry_points("fake_timers.test.js")

    def test_the_folder_can_be_installed(self) -> None:
        self.output("npm", "install", "--offline", "--no-audit", "--no-fund", "--prefix", "from-folder", "./sources")
        self.assertEqual(self.output("node", "--print", "typeof require('./from-folder/node_modules/distrikv').Client"), "function\n")

    def test_the_unpacked_tarball_installs_as_a_folder_and_from_git_without_scripts(self) -> None:
        self.output("tar", "--extract", "--file", *self.folder.glob("distrikv-*.tgz"))
        self.assertNotIn("scripts", json.loads((self.folder / "package/package.json").read_text()))
        self.output("sh", "-ec", "cd package; git init; git add .; git -c user.name=test -c user.email=test@example.org commit -m package")
        for project, source in ("from-unpacked", "./package"), ("from-git", f"git+file://{self.folder}/package"):
            self.output("npm", "install", "--prefer-offline", "--no-audit", "--no-fund", "--prefix", project, source)
            self.assertEqual(self.output("node", "--print", f"typeof require('./{project}/node_modules/distrikv').Client"), "function\n")

    def test_the_client_with_fetch(self) -> None:
        self.addCleanup(self.print_logs, self.shared)
        self.run_tests("client.test.js", "distrikv/fetch", self.shared)

    def test_the_client_for_node(self) -> None:
        cluster = self.cluster()
        for file in "client.test.js", "node.test.js", "writes.test.js":
            self.run_tests(file, "distrikv", cluster)

    def test_the_stream_with_a_mock(self) -> None:
        self.run_tests("stream.test.js", "distrikv", self.shared)

    def test_concurrent_writes_beside_failing_nodes(self) -> None:
        cluster = self.cluster({"s1": ["a", "b"], "s2": ["d"]})
        cluster.wait_healthy()
        self.output("env", f"DISTRIKV={cluster.programs}/distrikv", "node", "write_faults.test.js", cluster=cluster)

    def test_concurrent_writes_keep_each_users_rights(self) -> None:
        self.run_as_users("writes_secure.test.js", {"ada": "--write=ada/", "bob": "--write=bob/"}, ["distrikv"])

    def test_the_plain_import_uses_fetch_except_in_node(self) -> None:
        self.assertEqual(self.output("node", "entry.js", cluster=self.shared), "node:http\n")
        for options, transport in (("--platform=node", "node:http"), ("--platform=browser", "fetch"), ("--platform=neutral", "fetch"),
                                   ("--platform=node --conditions=workerd", "fetch"), ("--platform=node --conditions=edge-light", "fetch")):
            self.output("esbuild", "entry.js", "--bundle", "--outfile=bundle.cjs", "--format=cjs", *options.split())
            self.assertEqual(self.output("node", "bundle.cjs", cluster=self.shared), f"{transport}\n", options)

    def test_it_works_where_the_methods_of_process_throw_as_in_the_edge_runtime_of_next_js(self) -> None:
        stub = "globalThis.process = { env: process.env, getBuiltinModule() { throw new Error('not in the Edge Runtime'); } };"
        self.output("esbuild", "entry.js", "--bundle", "--outfile=edge.cjs", "--format=cjs", "--platform=neutral", f"--banner:js={stub}")
        self.assertEqual(self.output("node", "edge.cjs", cluster=self.shared), "fetch\n")

    def test_an_es_module_bundle_needs_only_ws_outside(self) -> None:
        self.output("esbuild", "entry.js", "--bundle", "--outfile=bundle.mjs", "--format=esm", "--platform=node", "--external:ws")
        self.assertEqual(self.output("node", "bundle.mjs", cluster=self.shared), "node:http\n")

    def test_processes_from_one_snapshot_share_no_idempotency_key(self) -> None:
        self.output("esbuild", "snapshot.js", "--bundle", "--outfile=snapshot.cjs", "--platform=node")
        self.output("node", "--snapshot-blob=snapshot.blob", "--build-snapshot", "snapshot.cjs")
        self.assertEqual([self.output("node", "--snapshot-blob=snapshot.blob", cluster=self.shared) for _ in range(2)], ["1\n", "2\n"])

    def test_both_transports(self) -> None:
        self.run_with_both_entry_points("transport.test.js")

    def test_callers_that_share_a_client(self) -> None:
        self.run_with_both_entry_points("callers.test.js")

    def test_the_hook_and_the_errors(self) -> None:
        self.run_with_both_entry_points("telemetry.test.js")

    def test_impatient_callers_and_dead_shards(self) -> None:
        self.run_with_both_entry_points("trouble.test.js")

    def test_express(self) -> None:
        cluster = self.cluster()
        cluster.wait_healthy()
        self.run_tests("express.test.js", "distrikv", cluster)

    def test_other_users_need_no_express_and_fetch_needs_no_library(self) -> None:
        project = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.output("npm", "install", "--prefer-offline", "--omit=optional", "--no-audit", "--no-fund", "--prefix", project,
                    *self.folder.glob("distrikv-*.tgz"))
        self.assertCountEqual([path.name for path in project.glob("node_modules/[!.@]*")], ["distrikv", "msgpackr", "ws"])
        get = f"new (require('distrikv').Client)({{ nodes: 'http://{self.shared.hosts['a']}:8080' }}).get('none').then(console.log)"
        self.assertEqual(self.output("env", "--chdir", project, "node", "--eval", get), "undefined\n")
        for library in "msgpackr", "ws":
            shutil.rmtree(project / "node_modules" / library)
        self.assertEqual(self.output("env", "--chdir", project, "node", "--eval", get.replace("'distrikv'", "'distrikv/fetch'")), "undefined\n")

    def run_tests(self, file: str, entry_point: str, cluster: Cluster) -> None:
        self.output("env", f"ENTRY_POINT={entry_point}", "node", file, cluster=cluster)

    def run_with_both_entry_points(self, file: str) -> None:
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda entry_point: self.run_tests(file, entry_point, self.shared), ENTRY_POINTS))

    def require(self, program: str) -> None:
        if not shutil.which(program, path=PATH):
            self.skipTest(f"{program} is neither in PATH nor in build/tools")

    def test_deno(self) -> None:
        self.require("deno")
        self.output("deno", "run", "--allow-net", "--allow-env", "--no-lock", "runtime.js", cluster=self.shared)
        self.output("deno", "run", "--allow-net", "--allow-env", "--allow-read", "--no-lock", "one_copy.js", cluster=self.shared)
        self.assertEqual(self.output("deno", "run", "--allow-net", "--allow-env", "--no-lock", "entry.js", cluster=self.shared), "fetch\n")

    def test_bun(self) -> None:
        self.require("bun")
        self.assertEqual(self.output("bun", "entry.js", cluster=self.shared), "fetch\n")
        self.output("bun", "runtime.js", cluster=self.shared)
        self.output("bun", "one_copy.js", cluster=self.shared)
        self.output("bun", "node_in_bun.js", cluster=self.shared)
        self.output("env", "BUN_CONFIG_MAX_HTTP_REQUESTS=1000", "bun", "runtime.js", cluster=self.shared)

    def test_jest(self) -> None:
        settings = {"testMatch": ["<rootDir>/jest.test.cjs"], "transform": {}, "modulePathIgnorePatterns": ["<rootDir>/sources"],
                    "cacheDirectory": "<rootDir>/cache", "testTimeout": 120_000, "watchman": False}
        for options in "", "--experimental-vm-modules":
            self.output("env", f"NODE_OPTIONS={options}", "jest", "--runInBand", f"--config={json.dumps(settings)}", cluster=self.shared)

    def test_a_failover(self) -> None:
        for entry_point in ENTRY_POINTS:
            cluster = self.cluster()
            cluster.wait_healthy()
            self.run_tests("failover.test.js", entry_point, cluster)

    def test_job_queues(self) -> None:
        for file in "queue.test.js", "queue_requests.test.js":
            self.run_with_both_entry_points(file)

    def test_workers_outlive_a_frozen_node_and_a_killed_primary(self) -> None:
        clusters = [self.cluster({"s1": ["a", "b"], "s2": ["b", "a"]}) for _ in ENTRY_POINTS]
        for cluster in clusters:
            cluster.wait_healthy()
        with ThreadPoolExecutor() as pool:
            list(pool.map(self.run_tests, ["queue_faults.test.js"] * len(clusters), ENTRY_POINTS, clusters))

    def test_a_queue_needs_only_a_grant_on_its_keys(self) -> None:
        self.run_as_users("queue_secure.test.js", {"worker": "--write=shop/{mail}.queue/", "reader": "--read=shop/{mail}.queue/"}, ENTRY_POINTS)

    def run_as_users(self, file: str, grants: Mapping[str, str], entry_points: Sequence[str]) -> None:
        cluster = self.cluster({"s": ["a"]}, ["a"], secure=True)
        tokens = {}
        for user, grant in grants.items():
            self.succeeds(cluster.cli("user", "add", user, grant, f"--out={cluster.folder / user}.json"))
            tokens[user] = json.loads((cluster.folder / f"{user}.json").read_text())["token"]
        for entry_point in entry_points:
            self.output("env", f"ENTRY_POINT={entry_point}", f"TOKENS={json.dumps(tokens)}",
                        f"NODE_EXTRA_CA_CERTS={cluster.credentials_folder}/ca.pem", "node", file, cluster=cluster)

    def test_keyv(self) -> None:
        # Unpacked by hand: it declares SQLite and 140 other packages that it never loads. It imports Keyv 5.
        suite = self.folder / "node_modules/@keyv/test-suite"
        suite.mkdir()
        tarball = self.output("npm", "pack", "--silent", "--prefer-offline", "@keyv/test-suite@2.1.2").strip()
        self.output("tar", "--extract", "--strip-components=1", "--file", tarball, "--directory", suite)
        (suite / "node_modules").mkdir()
        (suite / "node_modules/keyv").symlink_to(self.folder / "node_modules/keyv-5")
        self.output("vitest", "run", "--testTimeout=60000", "--hookTimeout=60000", "keyv.test.js", cluster=self.shared)


if __name__ == "__main__":
    unittest.main(verbosity=2)
