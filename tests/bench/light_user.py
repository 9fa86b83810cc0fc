"""The user of scripts/bench shared who sends few requests and keeps a lock."""

import concurrent.futures
import contextlib
import itertools
import pathlib
import time
from collections.abc import Callable

import distrikv
from nodes import NO_ANSWER, Cluster, connect
from rounds import Figures

PREFIX = "light/"
KEYS, VALUE = 30, b"v" * 100
PAUSE_S, PATIENCE_S, LOCK_TTL_S = 0.005, 5, 5
Step = Callable[[str, bool], object]  # writes the key, or else reads it


def time_steps(step: Step, seconds: float) -> tuple[list[float], list[str]]:
    """The sorted latencies in milliseconds, and the errors. Writes each key, and then reads it."""
    latencies, errors, end = [], [], time.monotonic() + seconds
    for number in itertools.count():
        began = time.monotonic()
        try:
            step(f"{PREFIX}{number // 2 % KEYS}", number % 2 == 0)
        except (distrikv.DistriKVError, *NO_ANSWER) as error:
            errors.append(repr(error))
        latencies.append(1000 * (time.monotonic() - began))
        if time.monotonic() >= end:
            return sorted(latencies), errors
        time.sleep(PAUSE_S)


class LightUser(contextlib.ExitStack):
    """A context. It is connected and has the lock from its construction."""

    def __init__(self, cluster: Cluster, credentials: pathlib.Path) -> None:
        super().__init__()
        node = cluster.first_nodes[0]
        self._http = self.enter_context(contextlib.closing(connect(f"{cluster.hosts[node]}:8080", PATIENCE_S, credentials)))
        self._client = self.enter_context(distrikv.Client(cluster.rpc(node), PATIENCE_S, exactly_once=False, credentials=str(credentials)))
        self._client.put_many({f"{PREFIX}{number}": VALUE for number in range(KEYS)})
        for number in range(KEYS):
            self._over_http(f"{PREFIX}{number}", False)
        self._lock = self.enter_context(self._client.lock(f"{PREFIX}leader", ttl=LOCK_TTL_S))

    def _over_http(self, key: str, writes: bool) -> None:
        try:
            self._http.request("PUT" if writes else "GET", f"/v1/kv/{key}", VALUE if writes else None)
            reply = self._http.getresponse()
            body = reply.read()
        except NO_ANSWER:
            self._http.close()
            raise
        if reply.status >= 300:
            raise OSError(f"HTTP {reply.status}: {body.decode()}")

    def _over_zeromq(self, key: str, writes: bool) -> object:
        return self._client.put(key, VALUE) if writes else self._client.get(key)

    def measure(self, seconds: float) -> Figures:
        """Through both APIs at once."""
        steps = {"http": self._over_http, "zeromq": self._over_zeromq}
        with concurrent.futures.ThreadPoolExecutor(len(steps)) as pool:
            results = list(pool.map(lambda step: time_steps(step, seconds), steps.values()))
        return {"errors": [error for _, errors in results for error in errors], "lost_locks": int(not self._lock.held()),
                **{api: {"requests": len(times), "p50_ms": times[len(times) // 2], "p99_ms": times[len(times) * 99 // 100],
                         "longest_ms": times[-1]} for api, (times, _) in zip(steps, results)}}
