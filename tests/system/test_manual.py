"""The manual's examples work as printed, and its references exist. tests/README.md has the conventions."""

import contextlib
import os
import pathlib
import re
import signal
import subprocess
import tempfile
import tomllib
import unittest

from manual import REPOSITORY_PATH, Example, Page, exists, source_files
from nodes import PATIENCE_S, PROGRAMS, ROOT, Cluster
from system_test import SystemTest

DOCS = ROOT / "gateway/docs"
PRINTED_NETWORK = "127.0.0."
SEPARATOR = "<end of example>"


def run_in_one_shell(commands: list[str], cluster: Cluster) -> list[str]:
    """Returns the output of each command that started. Kills what the commands leave running."""
    (cluster.folder / ".curlrc").write_text('no-progress-meter\nnoproxy = "*"\n', encoding="utf-8")
    environment = {**os.environ, "PATH": f"{PROGRAMS}:{os.environ['PATH']}", "CURL_HOME": str(cluster.folder),
                   "DISTRIKV_NODES": ",".join(map(cluster.rpc, cluster.hosts)),
                   "DISTRIKV_CREDENTIALS": str(cluster.credentials or "")}
    script = f"separate() {{ local code=$?; printf '{SEPARATOR}'; return $code; }}\n" + "\nseparate\n".join(commands)
    with tempfile.TemporaryFile() as output:
        with subprocess.Popen(["bash", "-c", script.replace(PRINTED_NETWORK, cluster.network)], env=environment,
                              cwd=cluster.folder / "shell", stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                              start_new_session=True) as shell:
            try:
                shell.wait(2 * PATIENCE_S)
            except subprocess.TimeoutExpired:
                output.seek(0)
                so_far = output.read().decode(errors="replace").split(SEPARATOR)
                raise AssertionError(f"{commands[len(so_far) - 1]!r} does not end. The outputs: {so_far}") from None
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(shell.pid, signal.SIGKILL)
        output.seek(0)
        return output.read().decode(errors="replace").replace(cluster.network, PRINTED_NETWORK).split(SEPARATOR)


class Examples(SystemTest):
    def four_cities(self, secure: bool = False) -> Cluster:
        """The cluster of scripts/run-multi, with its pid files, on a loopback network of its own."""
        cluster: Cluster = self.cluster(shards={}, keepers=(), start=False)
        topology = (ROOT / "topology/india.toml").read_text(encoding="utf-8").replace(PRINTED_NETWORK, cluster.network)
        cluster.topology_file.write_text(topology, encoding="utf-8")
        cluster.hosts = {node["name"]: node["host"] for node in tomllib.loads(topology)["node"]}
        if secure:
            cluster.secure()
        cluster.start(*cluster.hosts)
        for node, process in cluster.processes.items():
            folder = cluster.folder / "shell/.run" / node
            folder.mkdir(parents=True)
            (folder / "pid").write_text(str(process.pid), encoding="utf-8")
        cluster.wait_ready(*cluster.hosts)
        cluster.wait_healthy()
        return cluster

    def check_examples(self, path: pathlib.Path, cluster: Cluster | None = None) -> None:
        examples = list(Page(path).examples())
        self.assertTrue(examples, f"{path} has no console block")
        cluster = cluster or self.four_cities()
        (cluster.folder / "shell").mkdir(exist_ok=True)
        for name, text in Page(path).files().items():
            (cluster.folder / "shell" / name).write_text(text.replace(PRINTED_NETWORK, cluster.network), encoding="utf-8")
        outputs = run_in_one_shell([example.command for example in examples], cluster)
        wrong = [f"\n$ {example.command}\n-- expected:\n{example.output}-- actual:\n{output}"
                 for example, output in zip(examples, outputs) if not example.accepts(output)]
        if wrong:
            self.fail("".join(wrong))
        self.assertEqual(len(outputs), len(examples), f"the shell exited early: {outputs[-1]}")

    def test_readme(self) -> None:
        self.check_examples(ROOT / "README.md")

    def test_tutorial(self) -> None:
        no_nodes: Cluster = self.cluster(shards={}, keepers=(), start=False)  # the page starts its own
        self.check_examples(DOCS / "tutorial.md", no_nodes)

    def test_http(self) -> None:
        self.check_examples(DOCS / "http.md")

    def test_transactions(self) -> None:
        self.check_examples(DOCS / "transactions.md")

    def test_coordination(self) -> None:
        self.check_examples(DOCS / "coordination.md")

    def test_queues(self) -> None:
        self.check_examples(DOCS / "queues.md")

    def test_cli(self) -> None:
        self.check_examples(DOCS / "cli.md")

    def test_guarantees(self) -> None:
        self.check_examples(DOCS / "guarantees.md")

    def test_testing(self) -> None:
        self.check_examples(DOCS / "frameworks.md", self.cluster({"s": ["a"]}, ["a"]))

    def test_operations(self) -> None:
        self.check_examples(DOCS / "operations.md")

    def test_backup(self) -> None:
        self.check_examples(DOCS / "backup.md")

    def test_security(self) -> None:
        self.check_examples(DOCS / "security.md", self.four_cities(secure=True))

    def test_the_sample_topology_file_loads(self) -> None:
        [sample] = Page(DOCS / "configuration.md").blocks("toml")
        with tempfile.NamedTemporaryFile("w", suffix=".toml") as file:
            print(sample, file=file, flush=True)
            subprocess.check_output([PROGRAMS / "distrikv", "topology", "show", "--topology", file.name])

    def test_every_node_option_is_documented(self) -> None:
        option = re.compile(r"--[a-z][a-z-]+")
        offered = set(option.findall(subprocess.check_output([PROGRAMS / "distrikvd", "--help"], text=True)))
        self.assertIn("--data", offered)
        self.assertEqual(offered - set(option.findall(Page(DOCS / "configuration.md").text)), set())

    def test_every_command_is_listed_in_the_groups_of_the_help(self) -> None:
        sections = re.findall(r"(?s)commands:\n(.*?)\n\n", subprocess.check_output([PROGRAMS / "distrikv", "--help"], text=True))
        table = Page(DOCS / "cli.md").text.partition("\n## Commands\n")[2].partition("\n## ")[0]
        self.assertEqual([re.findall(r"(?m)^  ([a-z-]+) ", section) for section in sections],
                         [re.findall(r"`([^`]+)`", row) for row in table.strip().splitlines()[2:]])

    def test_every_subcommand_is_named(self) -> None:
        def commands(*group: str) -> list[str]:
            text = subprocess.check_output([PROGRAMS / "distrikv", *group, "--help"], text=True)
            return re.findall(r"(?m)^  ([a-z-]+)  ", "\n".join(re.findall(r"(?s)commands:\n(.*?)\n\n", text)))

        offered = [f"{group} {command}" for group in commands() for command in commands(group)]
        manual = "".join(Page(path).text for path in DOCS.glob("*.md"))
        self.assertIn("node drain", offered)
        self.assertEqual([name for name in offered if name not in manual], [])

    def test_every_metric_is_documented(self) -> None:
        cluster = self.cluster({"s": ["a"]}, ["a"])
        metrics = "".join(cluster.http("a", "GET", path).body.decode() for path in ("/metrics", "/metrics/queues"))
        self.assertEqual(set(re.findall(r"# TYPE (\w+)", metrics)),
                         set(re.findall(r"\b(?:distrikv|process)_\w+", Page(DOCS / "monitoring.md").text)))


class Releases(SystemTest):
    def setUp(self) -> None:
        """Reads the cells of the table of releases, newest first."""
        rows = re.findall(r"(?m)^\| (\d+\.\d+\.\d+ \|.*)\|$", Page(DOCS / "releases.md").text.partition("\n## All releases\n")[2])
        self.rows = [[cell.strip(" `") for cell in row.split("|")] for row in rows]

    def test_the_newest_version_is_the_same_everywhere(self) -> None:
        version = self.rows[0][0]
        for file, text in (("CMakeLists.txt", f"project(distrikv VERSION {version} "), ("README.md", f"Version {version} "),
                           ("gateway/python/pyproject.toml", f'version = "{version}"'), ("CHANGELOG.md", f"## {version}"),
                           ("gateway/typescript/package.json", f'"version": "{version}"'),
                           ("scripts/helm/Chart.yaml", f'version: {version}\nappVersion: "{version}"')):
            self.assertTrue(text in (ROOT / file).read_text(encoding="utf-8"), f"{file} lacks {text!r}")


class References(unittest.TestCase):
    maxDiff = None

    def test_links_anchors_and_paths_exist(self) -> None:
        self.assertEqual([f"{page.path.relative_to(ROOT)}: {target}" for page in map(Page, source_files("*.md"))
                          for target in [*page.broken_links(), *page.missing_paths()]], [])

    def test_pages_named_in_sources_exist(self) -> None:
        sources = [file for pattern in ("*.?pp", "*.py", "*.toml", "*.json") for file in source_files(pattern)]
        self.assertEqual([f"{file.relative_to(ROOT)}: {path}" for file in sources
                          for line in file.read_text(encoding="utf-8", errors="replace").splitlines() if ".md" in line
                          for path in REPOSITORY_PATH.findall(line) if path.endswith(".md") and not exists(path)], [])


class Site(unittest.TestCase):
    def setUp(self) -> None:
        self.out = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def build(self) -> subprocess.CompletedProcess[str]:
        return subprocess.run([ROOT / "scripts/site", "--out", self.out], capture_output=True, text=True, check=False)

    def test_every_page_is_listed_searchable_and_works_offline(self) -> None:
        built = self.build()
        self.assertEqual((built.returncode, built.stderr), (0, ""))
        pages = {path: path.read_text(encoding="utf-8") for path in self.out.rglob("*.html")}
        index = (self.out / "search/index.js").read_text(encoding="utf-8")
        for name in (f"{path.stem}.html" for path in DOCS.glob("*.md") if path.stem != "README"):
            self.assertTrue(f'<a href="{name}" class="md-nav__link"' in pages[self.out / "index.html"],
                            f"the manual's README.md does not list {name}")
            self.assertTrue(f'"{name}#' in index, f"{name} is not in the search index")
        for path, html in pages.items():
            self.assertEqual(re.findall(r"```.*|<p>\|.*", html), [], f"{path} has Markdown that was not rendered")
            for file, anchor in set(re.findall(r'(?:src=|<link [^>]*href=|<a [^>]*href=(?!"http))"([^"#]*)#?([^"]*)"', html)):
                target = pathlib.Path(os.path.normpath(path.parent / (file or path.name)))
                self.assertTrue(target.is_relative_to(self.out) and target.is_file(), f"{path} needs {file}")
                self.assertTrue(not anchor or f'id="{anchor}"' in pages[target], f"{path} links to {file}#{anchor}")
        self.assertIn('<a href="sources/messages/index.html">wire protocol</a>', pages[self.out / "index.html"])

    def test_a_folder_with_other_files_is_refused(self) -> None:
        (self.out / "notes.txt").touch()
        self.assertEqual(self.build().returncode, 1)
        self.assertEqual(os.listdir(self.out), ["notes.txt"])


class Checker(unittest.TestCase):
    def test_only_dots_and_white_space_may_differ(self) -> None:
        example = Example("", "200 OK\n...\nETag: ...\n\nAda\n")
        self.assertTrue(example.accepts('200  OK\r\nDate: today\r\nETag: "1-2"\r\n\r\nAda'))
        for wrong in ("", "200 OK Ada", "200 OK ETag: 1 Adam", "error 200 OK ETag: 1 Ada"):
            self.assertFalse(example.accepts(wrong), wrong)
        self.assertFalse(Example("", "").accepts("error"))

    def test_broken_references_are_found(self) -> None:
        path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "page.md")
        path.write_text("# A `b`\n[1](#a-b) [2](page.md#c) [3](gone.md) `scripts/test` `scripts/gone`", encoding="utf-8")
        self.assertEqual(list(Page(path).broken_links()), ["page.md#c", "gone.md"])
        self.assertEqual(Page(path).missing_paths(), ["scripts/gone"])
