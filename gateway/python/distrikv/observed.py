"""Marks what counts as one call: its errors name its operation and key, and the hook sees its end. Calls do not nest."""

import functools
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, TypeVar, cast

from .call_trace import CallTrace
from .errors import DistriKVError
from .network import Network

T = TypeVar("T")
Method = TypeVar("Method", bound=Callable[..., Coroutine[Any, Any, Any]])


async def observe(network: Network, operation: str, key: object, call: Awaitable[T]) -> T:
    if network.on_call is None:
        try:
            return await call
        except DistriKVError as error:
            error.name_call(operation, key)
            raise
    trace = CallTrace(network.on_call, operation, key)
    try:
        with trace.as_current():
            result = await call
    except GeneratorExit:
        raise
    except BaseException as error:
        if isinstance(error, DistriKVError):
            error.name_call(operation, key)
        await network.call_application(trace.report, error)
        raise
    await network.call_application(trace.report, None)
    return result


def _given_key(_: object, arguments: tuple[object, ...], options: dict[str, object]) -> object:
    return arguments[0] if arguments else options.get("key", options.get("prefix"))


def queue_name(owner: Any, *_: object) -> object:
    """A `key_of` for observed()."""
    return owner._source.queue


def observed(operation: str, key_of: Callable[..., object] = _given_key) -> Callable[[Method], Method]:
    """observe() for a method of an object that has a `_network`. By default, the key is its first argument."""
    def decorate(method: Method) -> Method:
        @functools.wraps(method)
        async def call(self: Any, /, *arguments: object, **options: object) -> object:
            if self._network.on_call is not None:
                return await observe(self._network, operation, key_of(self, arguments, options), method(self, *arguments, **options))
            try:
                return await method(self, *arguments, **options)
            except DistriKVError as error:
                error.name_call(operation, key_of(self, arguments, options))
                raise
        return cast(Method, call)
    return decorate
