"""The leases, locks and waits of the C++ client, with the methods of distrikv.Client. driver.cpp describes the lines."""

import base64
import json
from collections.abc import Callable
from typing import Any

import distrikv
from cpp_transaction import Json, checked, encoded


def parse_etag(text: str) -> distrikv.Version:
    epoch, seq = text.strip('"').split("-")
    return int(epoch), int(seq)


def wait_fields(version: distrikv.Version | None, timeout: float | None) -> Json:
    return ({} if version is None else {"etag": f"{version[0]}-{version[1]}"}) | (
        {} if timeout is None else {"timeout_ms": round(timeout * 1000)})


class Handle:
    """A lease or a lock in the driver."""

    def __init__(self, call: Callable[[str, Any], Json], answer: Json) -> None:
        self._call = call
        self.number = answer["handle"]
        self.id = answer.get("id")
        self.token = parse_etag(answer["etag"]) if "etag" in answer else None

    def alive(self) -> bool:
        return self._call("alive", self.number)["alive"]

    def revoke(self) -> None:
        self._call("revoke", self.number)

    def held(self) -> bool:
        return self._call("held", self.number)["held"]

    def update(self, value: bytes) -> None:
        self.token = parse_etag(self._call("update", {"handle": self.number, "value_b64": encoded(value)})["etag"])

    def release(self) -> bool:
        return self._call("release", self.number)["released"]


class CppCoordination:
    """For a door whose _ask() exchanges a line with a driver."""

    _ask: Callable[[str], str]

    def _call(self, verb: str, argument: Any) -> Json:
        return checked(json.loads(self._ask(json.dumps({verb: argument}))))

    def lease(self, ttl: float) -> Handle:
        return Handle(self._call, self._call("lease", round(ttl * 1000)))

    def lock(self, key: bytes, value: bytes = b"", ttl: float = 15, timeout: float | None = None) -> Handle:
        asked = {"key_b64": encoded(key), "value_b64": encoded(value), "ttl_ms": round(ttl * 1000), **wait_fields(None, timeout)}
        try:
            return Handle(self._call, self._call("lock", asked))
        except distrikv.ConditionFailed as error:
            raise distrikv.LockTimeout(str(error)) from None

    def notice_of_loss(self, lock: Handle) -> Callable[[], bool]:
        return lambda: self._call("told", lock.number)["told"]

    def fenced_put(self, lock: Handle, key: bytes, value: bytes) -> None:
        self._call("fenced_put", {"handle": lock.number, "key_b64": encoded(key), "value_b64": encoded(value)})

    def wait(self, key: bytes, version: distrikv.Version | None = None, timeout: float | None = None) -> distrikv.Record | None:
        answer = json.loads(self._ask(json.dumps({"wait": {"key_b64": encoded(key), **wait_fields(version, timeout)}})))
        if answer.get("error", {}).get("code") == "not_found":
            return None
        record = distrikv.Record(base64.b64decode(checked(answer)["value_b64"]), parse_etag(answer["etag"]))
        record.lease = answer.get("lease")
        return record

    def wait_prefix(self, prefix: bytes, etag: distrikv.Version | None = None, timeout: float | None = None) -> distrikv.Listing:
        answer = self._call("wait_prefix", {"prefix_b64": encoded(prefix), **wait_fields(etag, timeout)})
        items = [distrikv.Item(base64.b64decode(item["key_b64"]), base64.b64decode(item["value_b64"]), parse_etag(item["etag"]),
                               item.get("ttl_ms")) for item in answer["items"]]
        for item, fields in zip(items, answer["items"]):
            item.content_type = fields.get("content_type")
        return distrikv.Listing(items, parse_etag(answer["etag"]))
