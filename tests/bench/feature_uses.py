"""Ways in which another application may use a node. None touches the keys of the measured load."""

import http.client
import json
from collections.abc import Callable, Iterable
from contextlib import ExitStack, closing

from servers import Failed, Node

PREFIX = "other/"
BATCH = 1000
TIMEOUT_SECONDS = 120
SESSION_TYPE = "application/json"

Operation = dict[str, str]


class Neighbour(ExitStack):
    """The other application. A watch lasts until it is closed. `keys` is the size of its bulk uses."""

    def __init__(self, node: Node, keys: int) -> None:
        super().__init__()
        self.node, self.keys = node, keys

    def connect(self) -> http.client.HTTPConnection:
        return http.client.HTTPConnection(self.node.host, self.node.ports["http"], timeout=TIMEOUT_SECONDS)

    def ask(self, method: str, path: str, body: str = "", headers: dict[str, str] | None = None) -> str:
        with closing(self.connect()) as connection:
            connection.request(method, path, body, headers or {})
            reply = connection.getresponse()
            text = reply.read().decode()
        if reply.status >= http.client.MULTIPLE_CHOICES:
            raise Failed(f"{method} {path} failed: HTTP {reply.status} {text:.200}")
        return text

    def batch(self, operations: Iterable[Operation], atomic: bool = False) -> None:
        listed = list(operations)
        for start in range(0, len(listed), BATCH):
            reply = self.ask("POST", "/v1/batch", json.dumps({"atomic": atomic, "operations": listed[start:start + BATCH]}))
            if not json.loads(reply)["done"]:
                raise Failed(f"a batch failed: {reply:.200}")

    @staticmethod
    def puts(name: str, count: int, **fields: str) -> Iterable[Operation]:
        return ({"op": "put", "key": f"{PREFIX}{name}/{number}", "value": "{}", **fields} for number in range(count))

    def store_type(self) -> None:
        self.ask("PUT", f"/v1/kv/{PREFIX}typed", "{}", {"Content-Type": SESSION_TYPE})

    def store_types(self) -> None:
        self.batch(self.puts("types", self.keys, content_type=SESSION_TYPE))

    def store_ttl(self) -> None:
        self.batch(self.puts("ttl", BATCH, ttl="1h"))

    def hold_lease(self) -> None:
        self.batch(self.puts("leased", BATCH, lease=self.ask("POST", "/v1/leases?ttl=1h").strip()))

    def set_quota(self) -> None:
        self.ask("PUT", f"/v1/quotas/{PREFIX}limited/?size=1GiB")
        self.batch(self.puts("limited", BATCH))

    def watch(self) -> None:
        connection = self.enter_context(closing(self.connect()))
        connection.request("GET", f"/v1/watch?prefix={PREFIX}watched/")
        if (status := self.enter_context(connection.getresponse()).status) != http.client.OK:
            raise Failed(f"a watch failed: HTTP {status}")

    def write_once(self) -> None:
        for number in range(100):
            self.ask("PUT", f"/v1/kv/{PREFIX}once/{number}", "{}", {"Idempotency-Key": f"write-{number}"})

    def transact(self) -> None:
        self.batch(self.puts("accounts", 100), atomic=True)

    def store_large_value(self) -> None:
        self.ask("PUT", f"/v1/kv/{PREFIX}large", "v" * (8 << 20))

    def delete_many(self) -> None:
        self.batch(self.puts("deleted", self.keys))
        self.batch({"op": "delete", "key": put["key"]} for put in self.puts("deleted", self.keys))


USES: dict[str, tuple[str, Callable[[Neighbour], None]]] = {
    "type": ("A content type", Neighbour.store_type),
    "types": ("Content types on many keys", Neighbour.store_types),
    "ttl": ("TTLs", Neighbour.store_ttl),
    "lease": ("A lease", Neighbour.hold_lease),
    "quota": ("A quota", Neighbour.set_quota),
    "watch": ("A watch", Neighbour.watch),
    "idempotent": ("Idempotent writes", Neighbour.write_once),
    "transaction": ("A transaction", Neighbour.transact),
    "large": ("A value of 8 MiB", Neighbour.store_large_value),
    "deleted": ("A mass delete", Neighbour.delete_many)}
