"""A cache backend and a session engine for Django 3.2 or newer. No other module of this package imports Django."""

import contextlib
import hashlib
import pickle
import re
import urllib.parse
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Optional, Union

from asgiref.sync import sync_to_async
from django.contrib.sessions.backends import cache as cache_sessions
from django.contrib.sessions.backends.base import UpdateError
from django.core.cache.backends.base import DEFAULT_TIMEOUT, BaseCache, default_key_func
from django.core.exceptions import ImproperlyConfigured
from django.utils.module_loading import import_string

from .client import Client
from .errors import ConditionFailed, DistriKVError, NotACounter
from .operations import MAX_AMOUNT, MAX_TTL_MS, MIN_AMOUNT, Condition, if_exists, if_missing, put
from .protocol import MAX_KEY_BYTES
from .transaction import Transaction

__all__ = ["Cache", "SessionStore"]

_CLIENT_OPTIONS = ("timeout", "credentials", "ack", "exactly_once")
_OPTIONS = ("prefix", "serializer", *_CLIENT_OPTIONS)
_IGNORED_OPTIONS = ("MAX_ENTRIES", "CULL_FREQUENCY")  # of the backends that evict entries themselves
_KEPT_KEY_BYTES = MAX_KEY_BYTES - 64  # a long key ends with its SHA-256 in hex
_COUNTER = re.compile(rb"-?[0-9]{1,19}")

# Django creates a backend for each thread or greenlet, often for a single request. Equal settings share a client.
_clients: dict[object, Client] = {}


def _is_counter(value: object) -> bool:
    """Excludes subclasses such as bool, which would lose their type."""
    return type(value) is int and MIN_AMOUNT <= value <= MAX_AMOUNT


def _namespace(prefix: object, key_prefix: object) -> bytes:
    """The start of all keys of a cache. KEY_PREFIX is escaped, so that the cache "shop" does not contain "shop:eu"."""
    if not isinstance(prefix, str) or not prefix or prefix[-1].isalnum():
        raise ImproperlyConfigured(f'the cache option "prefix" must end in a delimiter, as "django/" does, but is {prefix!r}')
    namespace = f"{prefix}{urllib.parse.quote(str(key_prefix), safe='')}:".encode()
    if len(namespace) > _KEPT_KEY_BYTES:
        raise ImproperlyConfigured(f'the cache option "prefix" and KEY_PREFIX together must be under {_KEPT_KEY_BYTES} bytes')
    return namespace


class Cache(BaseCache):  # type: ignore[misc]
    """For "BACKEND": "distrikv.django.Cache". A call that fails raises the client's DistriKVError."""

    def __init__(self, location: Union[str, Sequence[str], None], params: Mapping[str, Any]) -> None:
        super().__init__(params)
        options = {"prefix": "django/", "serializer": pickle, "exactly_once": True, **params.get("OPTIONS", {})}
        for name in options:
            if name not in _OPTIONS + _IGNORED_OPTIONS:
                raise ImproperlyConfigured(f"unknown cache option {name!r}; choose from {', '.join(_OPTIONS)}")
        self._namespace = _namespace(options["prefix"], self.key_prefix)
        serializer = import_string(options["serializer"]) if isinstance(options["serializer"], str) else options["serializer"]
        self._serializer = serializer() if isinstance(serializer, type) else serializer
        nodes = location.replace(";", ",") if isinstance(location, str) else ",".join(location or ())
        self._client_arguments = (("nodes", nodes or None), *((name, options[name]) for name in _CLIENT_OPTIONS if name in options))

    @property
    def client(self) -> Client:
        """The shared client, for locks and transactions. It adds no prefix to keys. Do not close it."""
        arguments = self._client_arguments
        if arguments not in _clients:
            options: dict[str, Any] = dict(arguments)
            client = Client(**options)
            if _clients.setdefault(arguments, client) is not client:
                client.close()
        return _clients[arguments]

    def get_backend_timeout(self, timeout: Any = DEFAULT_TIMEOUT) -> Optional[float]:
        """Returns a TTL that the client accepts, None for no expiry, or 0 for an entry that expires at once."""
        seconds = self.default_timeout if timeout is DEFAULT_TIMEOUT else timeout
        if seconds is None:
            return None
        return 0 if float(seconds) <= 0 else min(max(float(seconds), 0.001), MAX_TTL_MS / 1000)

    def get(self, key: Any, default: Any = None, version: Optional[int] = None) -> Any:
        stored = self.client.get(self._key(key, version))
        return default if stored is None else self._decode(stored)

    def has_key(self, key: Any, version: Optional[int] = None) -> bool:
        return self.client.exists(self._key(key, version))

    def set(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: Optional[int] = None) -> None:
        self._put(self._key(key, version), value, timeout, None)

    def add(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: Optional[int] = None) -> bool:
        if self.get_backend_timeout(timeout) == 0:
            return not self.has_key(key, version)
        return self._put(self._key(key, version), value, timeout, if_missing())

    def replace(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: Optional[int] = None) -> bool:
        """The opposite of add(): atomically sets the value if the key exists, and returns whether it did."""
        return self._put(self._key(key, version), value, timeout, if_exists())

    def touch(self, key: Any, timeout: Any = DEFAULT_TIMEOUT, version: Optional[int] = None) -> bool:
        ttl = self.get_backend_timeout(timeout)
        return self.delete(key, version) if ttl == 0 else bool(self.client.touch(self._key(key, version), ttl))

    def delete(self, key: Any, version: Optional[int] = None) -> bool:
        return self.client.delete(self._key(key, version))

    def incr(self, key: Any, delta: Any = 1, version: Optional[int] = None) -> Any:
        """Atomic, and keeps the expiry. A missing key raises ValueError."""
        stored_key = self._key(key, version)
        missing = f"Key '{key}' not found"
        if _is_counter(delta):
            try:
                with contextlib.suppress(NotACounter):
                    return self.client.increment(stored_key, delta, condition=if_exists())
            except ConditionFailed:
                raise ValueError(missing) from None

        def add_here(transaction: Transaction) -> Any:  # a node adds only 64-bit integers
            stored = transaction.get(stored_key)
            if stored is None:
                raise ValueError(missing)
            total = self._decode(stored) + delta
            transaction.add(put(stored_key, self._encode(total), keep_ttl=True))
            return total
        return self.client.transact(add_here)

    def get_many(self, keys: Iterable[Any], version: Optional[int] = None) -> dict[Any, Any]:
        keys = list(keys)
        values = self.client.get_many([self._key(key, version) for key in keys])
        return {key: self._decode(stored) for key, stored in zip(keys, values) if stored is not None}

    def set_many(self, data: Mapping[Any, Any], timeout: Any = DEFAULT_TIMEOUT, version: Optional[int] = None) -> list[Any]:
        """The list of failed keys is always empty, because a failure raises PartialFailure."""
        ttl = self.get_backend_timeout(timeout)
        if ttl == 0:
            self.delete_many(data, version)
        else:
            self.client.put_many({self._key(key, version): self._encode(value) for key, value in data.items()}, ttl=ttl)
        return []

    def delete_many(self, keys: Iterable[Any], version: Optional[int] = None) -> None:
        self.client.delete_many([self._key(key, version) for key in keys])

    def clear(self) -> None:
        """Deletes the entries with this cache's prefix and KEY_PREFIX, of all versions."""
        self.client.delete_all(self._namespace)

    # Django builds these five from single gets and sets, which is slow and would lose increments.

    async def aincr(self, key: Any, delta: Any = 1, version: Optional[int] = None) -> Any:
        return await sync_to_async(self.incr)(key, delta, version)

    async def ahas_key(self, key: Any, version: Optional[int] = None) -> Any:
        return await sync_to_async(self.has_key)(key, version)

    async def aget_many(self, keys: Iterable[Any], version: Optional[int] = None) -> Any:
        return await sync_to_async(self.get_many)(keys, version)

    async def aset_many(self, data: Mapping[Any, Any], timeout: Any = DEFAULT_TIMEOUT, version: Optional[int] = None) -> Any:
        return await sync_to_async(self.set_many)(data, timeout, version)

    async def adelete_many(self, keys: Iterable[Any], version: Optional[int] = None) -> None:
        await sync_to_async(self.delete_many)(keys, version)

    def _put(self, stored_key: bytes, value: Any, timeout: Any, condition: Optional[Condition]) -> bool:
        """Returns whether the condition held."""
        ttl = self.get_backend_timeout(timeout)
        try:
            if ttl == 0:
                self.client.delete(stored_key, condition=condition)
            else:
                self.client.put(stored_key, self._encode(value), ttl=ttl, condition=condition)
        except ConditionFailed:
            return False
        return True

    def _key(self, key: Any, version: Optional[int]) -> bytes:
        """Only hashed keys have the maximum length, so they differ from all others."""
        name: str = self.make_key(key, version)
        self.validate_key(name)
        if self.key_func is default_key_func:
            name = name.removeprefix(f"{self.key_prefix}:")  # the namespace ends with it
        full = self._namespace + name.encode(errors="surrogatepass")
        return full if len(full) < MAX_KEY_BYTES else full[:_KEPT_KEY_BYTES] + hashlib.sha256(full).hexdigest().encode()

    def _encode(self, value: Any) -> Any:
        return b"%d" % value if _is_counter(value) else self._serializer.dumps(value)

    def _decode(self, stored: bytes) -> Any:
        return int(stored) if _COUNTER.fullmatch(stored) else self._serializer.loads(stored)


class SessionStore(cache_sessions.SessionStore):  # type: ignore[misc]
    """For SESSION_ENGINE = "distrikv.django". It has the keys and values of Django's cache engine, and differs in two ways.

    An outage fails the request instead of logging the user out. A save cannot undo a concurrent logout.
    """

    def __init__(self, session_key: Optional[str] = None) -> None:
        super().__init__(session_key)
        if not hasattr(self._cache, "replace"):  # not isinstance(): debugging tools wrap the backend
            raise ImproperlyConfigured('SESSION_CACHE_ALIAS must name a cache whose BACKEND is "distrikv.django.Cache"')

    def load(self) -> Any:
        try:
            data = self._cache.get(self.cache_key)
        except DistriKVError:
            raise
        except Exception:  # the value cannot be decoded, for example after a change of the serializer
            data = None
        if data is None:
            self._session_key = None
        return data or {}

    def save(self, must_create: bool = False) -> None:
        if must_create or self.session_key is None:
            super().save(must_create)
        elif not self._cache.replace(self.cache_key, self._get_session(), self.get_expiry_age()):
            raise UpdateError

    async def aload(self) -> Any:
        return await sync_to_async(self.load)()

    async def asave(self, must_create: bool = False) -> None:
        await sync_to_async(self.save)(must_create)
