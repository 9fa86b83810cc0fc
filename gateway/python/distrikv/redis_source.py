"""Reads the keys of Redis or Valkey for from_redis.py. No other file imports redis-py.

It uses redis-py's connections and not its clients, because those reconnect and follow redirects. After a restart, a failover
or a migration, SCAN would then go on and miss keys without an error."""

# Debian 12's redis-py has no types.
# mypy: disable-error-code=import

import contextlib
import dataclasses
import os
import re
import urllib.parse
from typing import Any, Dict, Iterator, List, Optional, Sequence, Tuple, Union

import redis

from .protocol import MAX_VALUE_BYTES

SCAN_KEYS = 1000
CLUSTER_SLOTS = 16384
# A value that exceeds one limit is read again with the next. So no reply is much larger than the last limit.
READ_LIMITS = (16 << 10, 256 << 10, MAX_VALUE_BYTES)
DEFAULT_SETTINGS = {"socket_timeout": 30}
FIXED_SETTINGS = {"decode_responses": False, "health_check_interval": 0}  # a health check reconnects
CLUSTER_CHANGED = "the cluster is moving slots or has failed over, so keys could be missed. Run this again when it is stable"

Command = Tuple[Union[str, bytes, int], ...]
Settings = Dict[str, Any]


class SourceError(Exception):
    """Its message has no password."""


@dataclasses.dataclass
class Entry:
    key: bytes
    type: str = "string"
    value: bytes = b""  # cut off after MAX_VALUE_BYTES + 1
    ttl_ms: Optional[int] = None


def parse_url(url: str) -> Settings:
    """Raises ValueError. Its message quotes no part of the URL, because a malformed one can have its password anywhere."""
    url = re.sub(r"^valkey(s?)://", r"redis\1://", url)
    try:
        parts = urllib.parse.urlsplit(url)
        settings: Settings = {**DEFAULT_SETTINGS, **redis.connection.parse_url(url), **FIXED_SETTINGS}
        # redis-py would take localhost for a missing host, and database 0 for a path that is no number.
        is_valid = parts.scheme == "unix" or (parts.hostname and re.fullmatch(r"/?[0-9]*", parts.path) and "@" not in parts.query)
    except ValueError:
        is_valid = False
    if not is_valid or "#" in url:
        raise ValueError("the URL must have the form redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE], rediss://... or unix:///PATH. "
                         "Percent-encode a password, or put it into REDISCLI_AUTH")
    settings.setdefault("password", os.environ.get("REDISCLI_AUTH") or None)
    if parts.scheme == "rediss":  # before version 6, redis-py accepts a certificate for any name
        settings.setdefault("ssl_check_hostname", settings.get("ssl_cert_reqs") != "none")
    try:
        redis.ConnectionPool(**settings).make_connection()
    except (TypeError, ValueError, redis.RedisError):
        raise ValueError("the URL has an option after '?' that redis-py does not accept") from None
    return settings


class Server:
    """One connection, which opens at the first command."""

    def __init__(self, settings: Settings) -> None:
        self.name: str = settings.get("path") or f"{settings['host']}:{settings.get('port', 6379)}"
        self._password = settings["password"]
        self._connection = redis.ConnectionPool(**settings).make_connection()

    def close(self) -> None:
        self._connection.disconnect()

    def call(self, *command: Union[str, bytes, int]) -> Any:
        return self._pipeline([command])[0]

    def info(self) -> Dict[str, str]:
        return dict(re.findall(r"(?m)^(\w+):(.*)\r$", self.call("INFO").decode(errors="replace")))

    def scan(self, pattern: bytes) -> Iterator[List[bytes]]:
        """Each page stands for about SCAN_KEYS keys, whether they match or not. A key may be on several pages."""
        cursor = b"0"
        while True:
            cursor, keys = self.call("SCAN", cursor, "MATCH", pattern, "COUNT", SCAN_KEYS)
            yield keys
            if cursor == b"0":
                return

    def read(self, keys: Sequence[bytes], limits: Sequence[int] = READ_LIMITS) -> Iterator[Entry]:
        """Leaves out the keys that are gone."""
        limit, *larger_limits = limits
        step = MAX_VALUE_BYTES // limit
        for start in range(0, len(keys), step):
            longer = []
            for entry in self._read_up_to(limit, keys[start:start + step]):
                if len(entry.value) > limit and larger_limits:
                    longer.append(entry.key)
                else:
                    yield entry
            if longer:
                yield from self.read(longer, larger_limits)

    def _read_up_to(self, limit: int, keys: Sequence[bytes]) -> Iterator[Entry]:
        """Each key has a transaction of its own, because a cluster allows only one slot in each."""
        commands: List[Command] = []
        for key in keys:
            commands += [("MULTI",), ("GETRANGE", key, 0, limit), ("PTTL", key), ("EXEC",)]
        replies = self._pipeline(commands)
        others = []
        for key, (value, ttl_ms) in zip(keys, replies[3::4]):
            if isinstance(value, Exception) and str(value).startswith("WRONGTYPE"):
                others.append(key)
            elif isinstance(value, Exception) or isinstance(ttl_ms, Exception):
                raise self._error(value if isinstance(value, Exception) else ttl_ms)
            elif ttl_ms == -1 or ttl_ms > 0:  # -1: no TTL; -2: no key
                yield Entry(key, value=value, ttl_ms=ttl_ms if ttl_ms > 0 else None)
        for key, name in zip(others, self._pipeline([("TYPE", key) for key in others])):
            if name == b"string":  # it has just been replaced
                yield from self._read_up_to(limit, [key])
            elif name != b"none":
                yield Entry(key, name.decode(errors="replace"))

    def _pipeline(self, commands: Sequence[Command]) -> List[Any]:
        try:
            self._connection.send_packed_command(self._connection.pack_commands(commands))
            return [self._connection.read_response() for _ in commands]
        except (redis.RedisError, OSError) as error:
            raise self._error(error) from None

    def _error(self, error: Exception) -> SourceError:
        text = str(error)
        # Newer versions of redis-py have a class for each redirect, and remove its name from the text.
        if isinstance(error, (redis.exceptions.AskError, redis.exceptions.TryAgainError)) or text.startswith(("MOVED", "ASK", "TRYAGAIN")):
            text = CLUSTER_CHANGED
        elif self._password:
            text = text.replace(self._password, "***")  # a server without AUTH repeats the arguments
        elif isinstance(error, redis.AuthenticationError):
            text = "it requires a password; set REDISCLI_AUTH"
        return SourceError(f"{self.name}: {text}")


class Source:
    """One database of a server, or of all primaries of its cluster."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._primaries = [settings]
        self.other_databases: Dict[str, int] = {}  # their numbers of keys, by names such as "db0"
        with contextlib.closing(Server(settings)) as server:
            self._is_cluster = server.info().get("cluster_enabled") == "1"
            if self._is_cluster:
                self._primaries = self._find_primaries(server)
        for primary in self._primaries:
            with contextlib.closing(Server(primary)) as server:
                self._survey(server)
        self.key_count = self.other_databases.pop(f"db{settings.get('db', 0)}", 0)
        self._layout = self._read_layout()

    def pages(self, pattern: bytes) -> Iterator[Iterator[Entry]]:
        """As Server.scan(). Use up each page before the next. The keys are complete only if this ends without an error."""
        for primary in self._primaries:
            with contextlib.closing(Server(primary)) as server:
                yield from map(server.read, server.scan(pattern))
        if self._read_layout() != self._layout:
            raise SourceError(CLUSTER_CHANGED)

    def _find_primaries(self, server: Server) -> List[Settings]:
        if "host" not in self._settings:
            raise SourceError(f"{server.name} is part of a cluster, which needs a URL with a host")
        ranges = server.call("CLUSTER", "SLOTS")
        addresses = {(host.decode() if host else self._settings["host"], port) for _, _, (host, port, *_), *_ in ranges}
        return [{**self._settings, "host": host, "port": port} for host, port in sorted(addresses)]

    def _survey(self, server: Server) -> None:
        info = server.info()
        if info.get("master_link_status") == "down":
            raise SourceError(f"{server.name} is a replica that has no link to its primary, so it may lack keys")
        for name, text in info.items():
            if re.fullmatch(r"db\d+", name) and (count := re.match(r"keys=(\d+)", text)):
                self.other_databases[name] = self.other_databases.get(name, 0) + int(count[1])

    def _read_layout(self) -> List[List[bytes]]:
        """Each primary's own view of its epoch and slots. The epoch rises when it gains a slot, even one that it had before."""
        if not self._is_cluster:
            return []
        layout = []
        for primary in self._primaries:
            with contextlib.closing(Server(primary)) as server:
                # id address flags primary ping pong epoch link slots...
                nodes = map(bytes.split, server.call("CLUSTER", "NODES").splitlines())
                layout.append(next([fields[6], *fields[8:]] for fields in nodes if b"myself" in fields[2]))
        ranges = [text.split(b"-") for _, *slots in layout for text in slots]
        if any(bounds[0].startswith(b"[") for bounds in ranges):
            raise SourceError(CLUSTER_CHANGED)
        if (count := sum(int(bounds[-1]) - int(bounds[0]) + 1 for bounds in ranges)) != CLUSTER_SLOTS:
            raise SourceError(f"the cluster's primaries have {count:,} of {CLUSTER_SLOTS:,} slots, so keys could be missed")
        return layout
