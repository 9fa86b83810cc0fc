"""One case: damages a copy of a template, starts its nodes, and checks what they answer."""

import json
import pathlib
import random
import shutil
import subprocess
from collections.abc import Callable

import distrikv
from file_damage import choose_damage
from model import Failure
from nodes import NO_ANSWER, PATIENCE_S, poll
from probes import Probe, Probes, checked
from templates import SCRUB, Template

TIMEOUT_S = 3.0  # of one attempt
CHECKPOINT_S = 1.0  # a lone damaged copy may be unable to write one
FINAL_STATES = ("damaged", "failed", "empty", "replaced", "contradicted")  # of a lone copy that does not serve


class Case:
    def __init__(self, template: Template, seed: int, number: int, patience_s: float) -> None:
        self.template, self.cluster, self.model = template, template.cluster, template.model.copy()
        self.choice, self.patience_s = random.Random(f"{seed} {number}"), patience_s
        self.victim = self.choice.choice(template.holders)
        self.damage = choose_damage(template.parts[self.victim], self.choice)
        self.scrubs = self.choice.random() < (0.3 if template.shape.copies == 1 else 0.8) and template.can_scrub
        self.errors: list[distrikv.DistriKVError] = []

    def __str__(self) -> str:
        return f"{self.template.shape}{', scrubbed' if self.scrubs else ''}, node {self.victim}: {self.damage}"

    def run(self) -> str:
        """Returns the outcome, or raises Failure."""
        self.template.reset()
        self.damage.apply(self.cluster.data(self.victim))
        self.cluster.options = [*self.template.options, "--idle-after", "0.1", *(SCRUB if self.scrubs else [])]
        self.cluster.start(*self.cluster.first_nodes)
        try:
            with self.template.client(TIMEOUT_S) as client:
                probes = Probes(self.template, client, self.model, self.choice, TIMEOUT_S)
                return self._run_alone(probes) if self.template.shape.copies == 1 else self._run_replicated(probes)
        finally:
            self.cluster.kill(*self.cluster.running())

    def keep(self, folder: pathlib.Path) -> None:
        """Saves the logs, and the data folders as the nodes found and left them."""
        shutil.copytree(self.cluster.folder, folder, ignore=shutil.ignore_patterns("restored"))
        (folder / "template").rename(folder / "before")
        self.damage.apply(folder / "before" / self.victim)

    def _first_probes(self, probes: Probes) -> list[Probe]:
        """In random order, so that each kind of request is sometimes the first to meet the damage."""
        chosen = [probes.writes()]
        for from_replica in (False, True)[:self.template.shape.copies]:
            get_all, *others = probes.reads(from_replica)
            chosen += [get_all, *self.choice.sample(others, len(others) // self.template.shape.copies)]  # reads take most of the time
        self.choice.shuffle(chosen)
        if self.choice.random() < 0.3:
            chosen.insert(self.choice.choice((0, 0, len(chosen))), self.choice.choice((probes.export, probes.backup, probes.compact)))
        return chosen

    def _run_alone(self, probes: Probes) -> str:
        if self._serves_alone():
            self._try_each(self._first_probes(probes))
            self._wait(lambda: self._is_checkpointed() or not self._serves_alone(), CHECKPOINT_S)
            self._try_each([probes.scan, lambda: probes.get(list(self.model.states))])
        outcome = "refused" if not self._serves_alone() else "errors" if self.errors else "right"
        self._stop()
        if self._offline("check", "a").returncode != 0 and self.template.can_scrub and self.choice.random() < 0.5:
            self._salvage()
            return "salvaged"
        return outcome

    def _salvage(self) -> None:
        done = self._offline("salvage", "a", "--json")
        if done.returncode != 0:
            raise Failure("UNHEALED", f"salvage failed: {done.stdout}{done.stderr}")
        for shard in json.loads(done.stdout)["shards"]:
            self.model.allow_losses(shard)
        self.cluster.start("a")
        if not self._serves_alone():
            raise Failure("UNHEALED", f"the node does not serve after {done.stdout}: {self.cluster.log('a')[-300:]}")
        with self.template.client(TIMEOUT_S) as client:
            probes = Probes(self.template, client, self.model, self.choice, TIMEOUT_S)
            for probe in probes.reads(False):
                self._retry(probe)
        self._stop()
        self._require_sound("a")

    def _offline(self, command: str, node: str, *options: str) -> subprocess.CompletedProcess[str]:
        return checked(subprocess.run([self.cluster.programs / "distrikv", command, self.cluster.data(node), *options],
                                      capture_output=True, encoding="utf-8", errors="replace", timeout=PATIENCE_S, check=False))

    def _require_sound(self, node: str) -> None:
        if (done := self._offline("check", node)).returncode != 0:
            raise Failure("UNHEALED", f"check finds damage on {node}: {done.stdout}{done.stderr}")

    def _try_each(self, probes: list[Probe]) -> None:
        for probe in probes:
            if not self._serves_alone():
                return
            try:
                probe()
            except distrikv.DistriKVError as error:
                self.errors.append(error)

    def _serves_alone(self) -> bool:
        """Waits until the node serves, or has given up."""
        def is_decided() -> bool:
            nonlocal copy
            copy = self._copy_on("a")
            return copy.get("ready") or copy.get("state") in FINAL_STATES or not self.cluster.running()
        copy: dict = {}
        if not self._wait(is_decided, self.patience_s):
            raise Failure("STUCK", f"the node neither serves nor says why: {copy}")
        return bool(copy.get("ready"))

    def _run_replicated(self, probes: Probes) -> str:
        if self.scrubs and self.choice.random() < 0.2:
            self._await_health()  # the scrub comes before any client
        for probe in self._first_probes(probes):
            self._retry(probe)
        self._await_health()
        for from_replica in False, True:
            self._retry(lambda: probes.scan(from_replica=from_replica))
        was_rebuilt = "rebuilding this copy" in self.cluster.log(self.victim)
        self._stop()
        for node in self.template.holders if self.scrubs else []:
            self._require_sound(node)
        if any(isinstance(error, distrikv.Corrupt) for error in self.errors):
            return "retried"
        return "rebuilt" if was_rebuilt else "right"

    def _retry(self, probe: Probe) -> None:
        def succeeds() -> bool:
            self._require_all_nodes()
            try:
                probe()
            except distrikv.DistriKVError as error:
                self.errors.append(error)
                return False
            return True
        if not self._wait(succeeds, self.patience_s):
            raise Failure("UNHEALED", f"a client gets no answer: {self.errors[-1]!r}; status: {self._report().get('problems')}")

    def _await_health(self) -> None:
        def is_scrubbed(node: str) -> bool:
            return not self.scrubs or self._copy_on(node).get("scrubbed_ms", 0) > self.template.built_ms

        def is_well() -> bool:
            self._require_all_nodes()
            return (all(self._copy_on(node).get("ready") and is_scrubbed(node) for node in self.template.holders)
                    and self._is_checkpointed() and self._report().get("problems") == [])
        if not self._wait(is_well, self.patience_s):
            raise Failure("UNHEALED", f"status reports {self._report().get('problems')}; "
                                      f"copies: {[self._copy_on(node) for node in self.template.holders]}")

    def _is_checkpointed(self) -> bool:
        return all(copy and copy["applied"] == copy["head"] for copy in map(self._copy_on, self.template.holders))

    def _report(self) -> dict:
        return json.loads(checked(self.cluster.cli("status", "--json")).stdout)

    def _copy_on(self, node: str) -> dict:
        """Empty if the node does not answer."""
        try:
            return next(iter(self.cluster.http(node, "GET", "/v1/status").json().get("members", [])), {})
        except NO_ANSWER:
            return {}

    def _wait(self, condition: Callable[[], object], timeout_s: float) -> bool:
        is_met = poll(condition, timeout_s, interval_s=0.1)
        self._require_no_crash()
        return bool(is_met)

    def _require_no_crash(self) -> None:
        for node, process in self.cluster.processes.items():
            if (process.poll() or 0) < 0:
                raise Failure("CRASH", f"node {node} died of signal {-process.returncode}: {self.cluster.log(node)[-300:]}")

    def _require_all_nodes(self) -> None:
        self._require_no_crash()
        for node in set(self.cluster.first_nodes) - set(self.cluster.running()):
            raise Failure("UNHEALED", f"node {node} exited: {self.cluster.log(node)[-300:]}")

    def _stop(self) -> None:
        processes = [self.cluster.processes[node] for node in self.cluster.running()]
        for process in processes:
            process.terminate()
        if not self._wait(lambda: not self.cluster.running(), PATIENCE_S):
            raise Failure("STUCK", f"{self.cluster.running()} did not stop")
