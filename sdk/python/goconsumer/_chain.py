"""Runs middleware and a handler, in any mix of plain functions and coroutines."""

import asyncio
import concurrent.futures
import contextvars
import inspect
import threading
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from dataclasses import dataclass
from functools import partial
from types import AsyncGeneratorType, GeneratorType
from typing import Any

from ._call import Call
from ._connections import check_django_connections
from .job import Job
from .outcome import Cancelled

_GENERATORS = (GeneratorType, AsyncGeneratorType)


@dataclass(frozen=True)
class Layer:
    """A handler, a middleware or a hook."""

    function: Callable[..., Any]
    is_async: bool

    @classmethod
    def of(cls, function: Callable[..., Any], role: str) -> Layer:
        """Refuse a function that a call would not run."""
        if not callable(function):
            raise TypeError(f"the {role} must be callable")
        forms = (function, type(function).__call__)
        for test in (inspect.isgeneratorfunction, inspect.isasyncgenfunction):
            if any(map(test, forms)):
                name = getattr(function, "__qualname__", repr(function))
                raise TypeError(
                    f"the {role} {name} is a generator function, whose body a call "
                    "does not run: remove its yield"
                )
        return cls(function, any(map(inspect.iscoroutinefunction, forms)))


class Bridge:
    """The event loop and the threads of a worker."""

    def __init__(self, loop: asyncio.AbstractEventLoop, threads: int) -> None:
        self.loop = loop
        self.pool = concurrent.futures.ThreadPoolExecutor(threads, "goconsumer")
        self.inline = False  # a plain handler without middleware blocks the loop
        self._owner = threading.get_ident()

    def block(self, coroutine: Coroutine[Any, Any, object]) -> object:
        """Run a coroutine on the loop and wait for it."""
        if threading.get_ident() == self._owner:
            return self.loop.run_until_complete(coroutine)
        return asyncio.run_coroutine_threadsafe(coroutine, self.loop).result()

    async def in_thread(self, function: Callable[[], object]) -> object:
        """Run a function in the pool and await it."""
        context = contextvars.copy_context()
        future = self.loop.run_in_executor(self.pool, context.run, _capture, function)
        result, error = await future
        if isinstance(error, Cancelled):  # a KeyboardInterrupt would stop the loop
            raise asyncio.CancelledError from error
        if error:
            raise error
        return result


def _capture(function: Callable[[], object]) -> tuple[object, BaseException | None]:
    try:
        return function(), None
    except BaseException as error:  # a future cannot hold StopIteration
        return None, error


async def awaited(awaitable: Awaitable[object]) -> object:
    """Turn any awaitable into a coroutine."""
    return await awaitable


@dataclass
class Chain:
    """One pass through the layers. The last layer is the handler.

    Plain functions never run on the event loop, and coroutines always do.
    """

    bridge: Bridge
    call: Call
    layers: Sequence[Layer]
    job: Job  # for the middleware
    argument: Job | list[Job]  # for the handler

    def run(self, depth: int = 0, job: Job | None = None) -> object:
        """Run the layers from depth on, outside the event loop."""
        self._check_same(job)
        if self.layers[depth].is_async:
            return self._block(partial(self.run_async, depth))
        result = self.call.interruptible(partial(self._enter_plain, depth))
        return self.complete(result)

    def complete(self, result: object) -> object:
        """Finish the work behind what a plain function has returned."""
        if isinstance(result, _GENERATORS):
            return self.call.interruptible(partial(_consumed, result))
        if result is not None and inspect.isawaitable(result):
            return self._block(partial(self.call.cancellable, lambda: result))
        return result

    async def run_async(self, depth: int = 0, job: Job | None = None) -> object:
        """Run the layers from depth on, on the event loop."""
        self._check_same(job)
        if self.layers[depth].is_async:
            enter = partial(self._enter, depth, self.run_async)
            return _consumed(await self.call.cancellable(enter))
        if not self.bridge.inline or len(self.layers) > 1:
            return await self.bridge.in_thread(partial(self.run, depth))
        result = self.call.interruptible(partial(self._enter_plain, depth))
        if inspect.isawaitable(result):
            return await self.call.cancellable(lambda: result)
        return result

    def _enter_plain(self, depth: int) -> object:
        check_django_connections()
        return _consumed(self._enter(depth, self.run))

    def _enter(self, depth: int, run: Callable[..., object]) -> Any:  # noqa: ANN401
        function = self.layers[depth].function
        if depth == len(self.layers) - 1:
            return function(self.argument)
        return function(self.job, partial(run, depth + 1))

    def _block(self, start: Callable[[], Coroutine[Any, Any, object]]) -> object:
        try:
            return self.call.shielded(lambda: self.bridge.block(start()))
        except (asyncio.CancelledError, concurrent.futures.CancelledError) as error:
            if self.call.cancel_reason:
                raise Cancelled from error
            raise

    def _check_same(self, job: Job | None) -> None:
        if job is not None and job is not self.job:
            raise TypeError("middleware cannot replace the job: call next() without it")


def _consumed(result: object) -> object:
    """Run a generator, which a decorator may have hidden at registration."""
    if isinstance(result, AsyncGeneratorType):
        raise TypeError("the handler returned an async generator: return a list")
    return list(result) if isinstance(result, GeneratorType) else result
