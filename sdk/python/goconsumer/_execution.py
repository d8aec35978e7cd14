"""Takes the jobs of one call through their handlers, and decides their replies."""

import asyncio
import inspect
import logging
import threading
from collections.abc import Coroutine, Sequence
from functools import partial
from typing import Any

from . import _sentry
from ._call import Call
from ._chain import Bridge, Chain, Layer, awaited
from ._connections import check_django_connections, lost_connection
from ._output import JobOutput
from ._registry import Registry, Route
from ._reply import Reply
from .job import Job
from .outcome import Cancelled, Outcome, Retry, Split, Yielded

_logger = logging.getLogger("goconsumer")


class Execution:
    """Runs on the event loop, or blocks a thread.

    One set of coroutines serves both: with on_loop False, they never suspend.
    """

    def __init__(
        self, registry: Registry, bridge: Bridge, call: Call, jobs: list[Job]
    ) -> None:
        self.call = call
        self.jobs = jobs
        self.on_loop = False
        self.may_split = False  # the host can repeat the call with each half
        self.split: Reply | None = None  # set if it must do so
        self._registry = registry
        self._bridge = bridge
        self._routes = [registry.find(job.type) for job in jobs]

    def starts_async(self) -> bool:
        """Report whether the outermost middleware or handler is a coroutine."""
        route = self._routes[0]
        return route is not None and self._layers(route)[0].is_async

    def run_directly(self) -> Reply | None:
        """Run a single job's plain handler if nothing precedes it. Else return None.

        This equals replies(), whose coroutines would double the cost of a short job.
        """
        route, job = self._routes[0], self.jobs[0]
        if route is None or route.is_bulk or route.layer.is_async:
            return None
        if self.may_split or self._registry.middleware or self._registry.job_hooks:
            return None
        with JobOutput(job), _sentry.job_scope(job):
            try:
                check_django_connections()
                result = self.call.interruptible(partial(route.layer.function, job))
                if result is not None:
                    chain = Chain(self._bridge, self.call, (route.layer,), job, job)
                    result = chain.complete(result)
            except BaseException as error:
                cause = error.cause if isinstance(error, Split) else error
                return finish(self._failure(cause, job))
            return Reply.success(job, result)

    async def replies(self) -> list[Reply]:
        """Run the jobs. Those that share a bulk handler go into one call of it."""
        replies: dict[int, Reply] = {}
        groups: dict[Route, list[int]] = {}
        for index, route in enumerate(self._routes):
            job = self.jobs[index]
            if route is None:
                text = f"the worker has no handler for job type {job.type}"
                replies[index] = Reply("UNREGISTERED", text)
                continue
            refusal = await self._run_job_hooks(job)
            if refusal:
                replies[index] = refusal
            elif route.is_bulk:
                groups.setdefault(route, []).append(index)
            else:
                replies[index] = (await self._run(route, [job]))[0]
        for route, indexes in groups.items():
            group = await self._run(route, [self.jobs[index] for index in indexes])
            replies.update(zip(indexes, group, strict=True))
        return [replies[index] for index in range(len(self.jobs))]

    async def _run_job_hooks(self, job: Job) -> Reply | None:
        """Return the job's reply if a before_each hook has raised an exception."""
        for hook in self._registry.job_hooks:
            chain = Chain(self._bridge, self.call, (hook,), job, job)
            with JobOutput(job), _sentry.job_scope(job):
                try:
                    payload = await chain.run_async() if self.on_loop else chain.run()
                    _replace_payload(job, payload)
                except BaseException as error:
                    cause = error.cause if isinstance(error, Split) else error
                    return await self._failure(cause, job)
        return None

    def _layers(self, route: Route) -> list[Layer]:
        return [*self._registry.middleware, route.layer]

    async def _run(self, route: Route, jobs: list[Job]) -> list[Reply]:
        first = jobs[0]
        argument = list(jobs) if route.is_bulk else first
        chain = Chain(self._bridge, self.call, self._layers(route), first, argument)
        author = first if len(jobs) == 1 else Job(None, _call=self.call)
        with JobOutput(author), _sentry.job_scope(first):
            try:
                result = await chain.run_async() if self.on_loop else chain.run()
                results = _per_job(result, len(jobs)) if route.is_bulk else None
            except Split as split:
                return await self._split(route, jobs, split.cause)
            except BaseException as error:
                return [await self._failure(error, first)] * len(jobs)
            if results is None:
                return [Reply.success(first, result)]
            return [
                await self._failure(value, job)
                if isinstance(value, Exception | Yielded | asyncio.CancelledError)
                else Reply.success(job, value)
                for job, value in zip(jobs, results, strict=True)
            ]

    async def _split(
        self, route: Route, jobs: list[Job], cause: Exception
    ) -> list[Reply]:
        if len(jobs) == 1:
            return [await self._failure(cause, jobs[0])]
        if self.may_split and len(jobs) == len(self.jobs):
            self.split = Reply(Retry.status, self._registry.describe(cause))
            return [self.split] * len(jobs)
        for job in jobs:
            job.added_steps.clear()
            job.skipped_steps.clear()
        middle = len(jobs) // 2
        first_half = await self._run(route, jobs[:middle])
        return first_half + await self._run(route, jobs[middle:])

    async def _failure(self, error: BaseException, job: Job) -> Reply:
        if isinstance(error, Outcome | Yielded):
            return Reply.outcome(error)
        text = self._registry.describe(error)
        is_cancellation = isinstance(error, Cancelled | asyncio.CancelledError)
        if is_cancellation and self.call.cancel_reason:
            return Reply(Retry.status, text, exception=error)
        if isinstance(error, SystemExit | KeyboardInterrupt):
            if threading.current_thread() is threading.main_thread():
                raise error
            job.retire(f"a handler raised {type(error).__name__}")
        if lost_connection(error):
            job.retire("a database connection was lost")
        outcome = self._registry.outcome_of(error)
        sentry = [] if outcome else [Layer(_sentry.capture, is_async=False)]
        for hook in self._registry.error_hooks + sentry:
            await self._call_hook(hook, error, job)
        return Reply((outcome or Retry).status, text, exception=error)

    async def _call_hook(self, hook: Layer, error: BaseException, job: Job) -> None:
        try:
            if self.on_loop and not hook.is_async:
                result = await self._bridge.in_thread(lambda: hook.function(error, job))
            else:
                result = hook.function(error, job)
            if inspect.isawaitable(result) and self.on_loop:
                await result
            elif inspect.isawaitable(result):
                self._bridge.block(awaited(result))
        except Exception:  # it must not hide the job's error
            _logger.exception("error hook failed")


def finish[T](coroutine: Coroutine[Any, Any, T]) -> T:
    """Run a coroutine that never suspends."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        result: T = end.value
        return result
    raise RuntimeError("a blocking call was suspended")


def _replace_payload(job: Job, payload: object) -> None:
    # A check that returns False must not let its job run.
    if isinstance(payload, bool | Job):
        raise TypeError(
            f"a before_each hook has returned a {type(payload).__name__}: return None "
            "or the new payload, and raise an exception to refuse the job"
        )
    if payload is not None:
        # A copy of the frozen job would lose its checkpoint and its added steps.
        object.__setattr__(job, "payload", payload)


def _per_job(returned: object, count: int) -> Sequence[object]:
    if returned is None:
        return [None] * count
    if not isinstance(returned, list | tuple) or len(returned) != count:
        raise TypeError(
            f"a bulk handler must return None, or a list with a result for each of "
            f"its {count} jobs"
        )
    return returned
