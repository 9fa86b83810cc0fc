"""Uses a cluster in every way that reads its files, and compares each answer with the model.

A probe raises DistriKVError if the cluster answered with an error, and Failure if an answer was wrong.
"""

import contextlib
import dataclasses
import json
import random
import shutil
import subprocess
import uuid
from collections.abc import Callable, Iterable, Iterator

import distrikv
from distrikv.errors import CONDITION_FAILED, NOT_FOUND, OK, error_of
from model import Failure, Model, Record, expect
from nodes import PATIENCE_S, Cluster
from templates import Template, put_of, random_record

WRITTEN_SHARE = 0.04  # of the keys, which reaches nearly every leaf

Probe = Callable[[], None]


def checked(done: subprocess.CompletedProcess[str]) -> subprocess.CompletedProcess[str]:
    if done.returncode < 0:
        raise Failure("CRASH", f"{done.args} died of signal {-done.returncode}: {done.stderr}")
    return done


def listing(items: Iterable[distrikv.Item]) -> Iterator[tuple[bytes, tuple]]:
    return ((item.key, (item.value, item.content_type, item.ttl_ms, item.version)) for item in items)


@dataclasses.dataclass(frozen=True)
class Write:
    operation: distrikv.Operation
    code: int
    after: Record | None


class Probes:
    def __init__(self, template: Template, client: distrikv.Client, model: Model, choice: random.Random, timeout_s: float) -> None:
        self._template, self._cluster, self._client, self._model, self._choice = template, template.cluster, client, model, choice
        self._timeout_s = timeout_s

    def reads(self, from_replica: bool) -> list[Probe]:
        start = self._choice.choice(list(self._model.states))
        return [lambda: self.get(list(self._model.states), from_replica),
                lambda: self.get([b"a", b"z", *(key + b"+" for key in list(self._model.states)[::4])], from_replica),
                lambda: self.scan(False, from_replica),
                lambda: self.scan(True, from_replica),
                lambda: self.scan(False, from_replica, start),
                lambda: self._model.check_count(self._client.count(from_replica=from_replica, session=self._model.session))]

    def get(self, keys: list[bytes], from_replica: bool = False) -> None:
        results = self._client.execute([distrikv.get(key, with_type=True) for key in keys], from_replica, session=self._model.session)
        for key, result in zip(keys, results):
            if result.code == OK:
                self._model.check("a get", key, (result.value, result.content_type, result.ttl_ms, result.version))
            elif result.code == NOT_FOUND:
                self._model.check("a get", key, None)
        self._raise_first_error(results)

    def scan(self, reverse: bool = False, from_replica: bool = False, start: bytes = b"") -> None:
        items = self._client.scan(start=start, reverse=reverse, from_replica=from_replica, session=self._model.session)
        self._model.check_listing("a scan", listing(items), reverse, start)

    def writes(self) -> Probe:
        """The probe is idempotent, so it can be repeated after an error."""
        states = self._model.states
        keys = self._choice.sample(list(states), int(WRITTEN_SHARE * len(states)) + 20)
        keys = [key + b"-" if self._choice.random() < 0.2 else key for key in keys]
        before = {key: states.get(key, (None,))[0] for key in keys}
        writes = {key: self._write_to(key, record) for key, record in before.items()}
        once = uuid.uuid4().hex

        def probe() -> None:
            results = self._client.execute([write.operation for write in writes.values()], once=once, session=self._model.session)
            for (key, write), result in zip(writes.items(), results):
                if result.code not in (OK, NOT_FOUND, CONDITION_FAILED, distrikv.NotACounter.code):
                    states[key] = (before[key], write.after)
                    continue
                expect(result.code == write.code, f"operation {write.operation.code} with {write.operation.condition} on {key!r} = {before[key]} returned {result}")
                if result.code == OK:
                    expect(not result.value or result.value == write.after.value, f"{key!r} was {before[key]}; its increment gave {result}")
                    states[key] = (write.after and dataclasses.replace(write.after, version=result.version),)
            self._raise_first_error(result for result in results if result.code != CONDITION_FAILED)
        return probe

    def _write_to(self, key: bytes, old: Record | None) -> Write:
        new = random_record(self._template.shape.values, self._choice)
        writes = [Write(put_of(key, new), OK, new), Write(distrikv.delete(key), OK if old else NOT_FOUND, None)]
        for condition, holds in ((distrikv.if_missing(), not old), (distrikv.if_exists(), old),
                                 (distrikv.if_version(old.version if old else (1, 1)), old)):
            writes.append(Write(put_of(key, new, condition), *((OK, new) if holds else (CONDITION_FAILED, old))))
        if not old or len(old.value) == 3:
            writes += [Write(distrikv.increment(key, 7), OK, Record(b"%d" % (int(old.value) + 7 if old else 7)))] * 3
        return self._choice.choice(writes)

    def export(self) -> None:
        records = map(json.loads, self._command("export").splitlines())
        self._model.check_listing("an export", (
            (one["key"].encode(), (one["value"].encode(), one.get("content_type"), one.get("ttl_ms"), None)) for one in records))

    def backup(self) -> None:
        folder = self._cluster.folder / "restored"
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir()
        self._command("backup", str(folder / "backup"), "--full-speed")
        with contextlib.closing(Cluster(folder, {"s": ["a"]}, "a")) as target:
            target.programs = self._cluster.programs
            target.start("a")
            target.wait_ready("a")
            done = checked(target.cli("restore", str(folder / "backup"), "--skip-users", "--scratch", str(folder)))
            expect(done.returncode == 0, f"a backup that succeeded cannot be restored: {done.stderr}")
            with distrikv.Client([target.rpc("a")], PATIENCE_S, credentials="") as client:
                self._model.check_listing("a backup", ((key, (*found[:3], None)) for key, found in listing(client.scan())))

    def compact(self) -> None:
        self._command("compact")

    def _command(self, *arguments: str) -> str:
        done = checked(self._cluster.cli(*arguments, f"--timeout={self._timeout_s}"))
        if done.returncode != 0:
            raise distrikv.Unavailable(f"{arguments[0]} failed: {done.stdout[-200:]}{done.stderr}")
        return done.stdout

    @staticmethod
    def _raise_first_error(results: Iterable[distrikv.Result]) -> None:
        for result in results:
            if result.code not in (OK, NOT_FOUND):
                raise error_of(result.code, result.message)
