"""Requests that show whether shards serve. Each returns false, or raises one of NO_ANSWER, if it has not succeeded."""

import contextlib
import itertools
import json
import time
from typing import Any

from chart_machines import key_of_each
from machines import Machines
from nodes import Response, connect, request

PREFIX = "service/"
REQUEST_S = 5


class Service:
    _serial = itertools.count()  # an abandoned request may keep its keys locked, so no key is used twice

    def __init__(self, cluster: Machines, node: str) -> None:
        self._endpoint, self._credentials = f"{cluster.hosts[node]}:8080", cluster.credentials

    def _keys(self, shards: list[Any]) -> list[str]:
        return key_of_each(shards, f"{PREFIX}{next(self._serial)}/")

    def _ask(self, method: str, target: str, body: bytes | None = None, headers: dict[str, str] | None = None) -> Response:
        return request(self._endpoint, method, target, body, headers, REQUEST_S, self._credentials)

    def _put(self, key: str) -> bool:
        return self._ask("PUT", f"/v1/kv/{key}", b"x").status == 201

    def reads(self, shards: list[Any]) -> bool:
        return all(self._ask("GET", f"/v1/kv/{key}").status == 404 for key in self._keys(shards))

    def writes(self, shards: list[Any]) -> bool:
        return all(map(self._put, self._keys(shards)))

    def locks(self, shards: list[Any]) -> bool:
        return all(map(self._lock, self._keys(shards)))

    def _lock(self, key: str) -> bool:
        granted = self._ask("POST", f"/v1/leases?ttl={2 * REQUEST_S}s&key={key}")
        lease = granted.body.decode()
        return (granted.status < 300 and self._ask("PUT", f"/v1/kv/{key}?lease={lease}", b"x", {"If-None-Match": "*"}).status == 201
                and all(self._ask(method, f"/v1/leases/{lease}").status < 300 for method in ("POST", "DELETE")))

    def transactions(self, shards: list[Any]) -> bool:
        batch = {"atomic": True, "operations": [{"op": "put", "key": key, "value": "x"} for key in self._keys(shards)]}
        return bool(self._ask("POST", "/v1/batch", json.dumps(batch).encode()).json().get("done"))

    def watches(self, shards: list[Any]) -> bool:
        """A new watch reports a write to each of the shards."""
        keys, deadline = self._keys(shards), time.monotonic() + 3 * REQUEST_S
        with contextlib.closing(connect(self._endpoint, REQUEST_S, self._credentials)) as connection:
            connection.request("GET", f"/v1/watch?prefix={PREFIX}")
            with connection.getresponse() as stream:
                for line in map(bytes.decode, stream):
                    if line == "event: open\n" and not all(map(self._put, keys)):
                        break
                    keys = [key for key in keys if f'"{key}"' not in line]
                    if not keys or time.monotonic() > deadline:
                        break
        return not keys
