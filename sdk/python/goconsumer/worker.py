"""A resident worker that runs the jobs that its host sends."""

import asyncio
from collections.abc import Callable, Iterable
from contextlib import closing
from typing import Any

from ._chain import Bridge, Layer
from ._channel import Channel
from ._execution import finish
from ._registry import Registry, Route
from ._session import Session
from ._trial import JobResult, Trial
from .job import Job
from .outcome import Outcome

Handler = Callable[[Job], object]
Next = Callable[..., Any]


class Worker:
    """Runs as many jobs at once as the host's worker.concurrency allows.

    Handlers, middleware and hooks may be plain functions or coroutine functions.
    """

    _trial_bridge = Bridge

    def __init__(self) -> None:
        self._registry = Registry()
        self._channel: Channel | None = None

    def handle[H: Handler](self, pattern: str) -> Callable[[H], H]:
        """Register the decorated function for a job type, or a pattern with *.

        Its return value is the job's result.
        """

        def register(handler: H) -> H:
            self._registry.add(pattern, Route(Layer.of(handler, "handler")))
            return handler

        return register

    def handle_bulk[B: Callable[[list[Job]], object]](
        self, pattern: str
    ) -> Callable[[B], B]:
        """Like handle, for a function that takes a list of jobs.

        It returns None, or a list with a result or an exception for each job. An
        exception that it raises counts for all of them, unless it is a Split.
        """

        def register(handler: B) -> B:
            route = Route(Layer.of(handler, "handler"), is_bulk=True)
            self._registry.add(pattern, route)
            return handler

        return register

    def use[M: Callable[[Job, Next], object]](self, middleware: M) -> M:
        """Run middleware(job, next) around each call of a handler.

        It returns next(), or await next() if it is async. The first one is outermost.
        Around a bulk handler it runs once, with the first job: see before_each.
        """
        self._registry.middleware.append(Layer.of(middleware, "middleware"))
        return middleware

    def before_each[H: Handler](self, hook: H) -> H:
        """Call hook(job) before the middleware, also for each job of a bulk call.

        A value other than None that it returns replaces the job's payload. An
        exception is the outcome of that job alone, which then reaches no handler.
        """
        self._registry.job_hooks.append(Layer.of(hook, "before_each hook"))
        return hook

    def on_error[E: Callable[[BaseException, Job], object]](self, hook: E) -> E:
        """Call hook(error, job) for any exception but an Outcome or a cancellation."""
        self._registry.error_hooks.append(Layer.of(hook, "error hook"))
        return hook

    def map_error(self, error: type[Exception], outcome: type[Outcome]) -> None:
        """Give an exception class a result other than Retry. The first match wins."""
        self._registry.mapped_errors.append((error, outcome))

    def retire(self, reason: str) -> None:
        """Have a running worker replaced once its jobs have ended."""
        if self._channel:
            self._channel.retire(reason)

    def run(self) -> None:
        """Run jobs until the host stops the worker.

        Coroutines share one event loop. Plain functions run outside it.
        """
        self._serve(Channel())

    def _serve(self, channel: Channel) -> None:
        self._channel = channel
        if channel.concurrency > 1:
            asyncio.run(self._serve_async(channel))
            return
        with closing(asyncio.new_event_loop()) as loop:
            Session(self._registry, channel, loop).serve()

    async def run_async(self) -> None:
        """Like run, on the application's event loop, which also runs between jobs."""
        self._channel = Channel()
        await self._serve_async(self._channel)

    def run_job(self, job: Job) -> JobResult:
        """Run one attempt through the middleware and hooks, for a unit test."""
        return self.run_jobs([job])[0]

    def run_jobs(self, jobs: Iterable[Job]) -> list[JobResult]:
        """Like run_job, for the jobs of one bulk call."""
        with closing(asyncio.new_event_loop()) as loop:
            return finish(self._trial(loop, jobs).run(on_loop=False))

    async def run_job_async(self, job: Job) -> JobResult:
        """Like run_job, on the running event loop."""
        return (await self.run_jobs_async([job]))[0]

    async def run_jobs_async(self, jobs: Iterable[Job]) -> list[JobResult]:
        """Like run_jobs, on the running event loop."""
        return await self._trial(asyncio.get_running_loop(), jobs).run(on_loop=True)

    def _trial(self, loop: asyncio.AbstractEventLoop, jobs: Iterable[Job]) -> Trial:
        bridge = self._trial_bridge(loop, 1 + len(self._registry.middleware))
        return Trial(self._registry, bridge, list(jobs))

    async def _serve_async(self, channel: Channel) -> None:
        await Session(self._registry, channel, asyncio.get_running_loop()).serve_async()
