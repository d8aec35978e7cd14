"""The worker that manage.py consumer_worker runs.

Add middleware, error hooks and handlers to it in an application's tasks module.
"""

import inspect
import os
import socket
import traceback
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any

from asgiref.sync import ThreadSensitiveContext, async_to_sync, sync_to_async
from django.db import connections, reset_queries
from django.utils import timezone, translation

from .._arguments import check_arguments
from .._chain import Bridge, Layer, awaited
from .._registry import Registry, Route
from .._reply import describe
from .._trial import Trial
from ..job import Job
from ..outcome import Cancelled, Defer, Fail, Retry, Yielded
from ..worker import Worker
from ._job import find_task
from ._result import class_path, ready_result, update, with_class
from ._tasks import (
    AnyTask,
    TaskContext,
    TaskError,
    TaskResultStatus,
    normalize_json,
    signals,
)


class _Attempt:
    """One run of a task, with the signals of the Tasks framework."""

    def __init__(self, task: AnyTask, job: Job) -> None:
        check_arguments(job.payload)
        self.result = ready_result(task, job.id, job.payload, job.meta)
        context = [TaskContext(task_result=self.result)] if task.takes_context else []
        self.call = partial(
            task.func, *context, *self.result.args, **self.result.kwargs
        )
        self._sender = type(self.result.task.get_backend())
        self._job = job

    def start(self) -> None:
        now = timezone.now()
        update(
            self.result,
            status=TaskResultStatus.RUNNING,
            started_at=now,
            last_attempted_at=now,
            # Django counts attempts by these. A job does not name its earlier workers.
            worker_ids=[f"{socket.gethostname()}:{os.getpid()}"] * self._job.attempt,
        )
        signals.task_started.send(self._sender, task_result=self.result)

    def succeed(self, returned: object) -> object:
        """Return the job's result. A value that is not JSON fails without a retry."""
        try:
            value = normalize_json(returned)
        except (TypeError, ValueError, RecursionError) as error:
            self.fail(error)
            text = f"the return value is not JSON serializable\n{describe(error)}"
            raise Fail(with_class(text, error)) from error
        update(self.result, _return_value=value)
        self._finish("SUCCESSFUL")
        return value

    def fail(self, error: BaseException) -> None:
        if isinstance(error, Defer | Yielded):  # the attempt does not count
            return
        text = "".join(traceback.format_exception(error))
        self.result.errors.append(
            TaskError(exception_class_path=class_path(error), traceback=text)
        )
        self._finish("FAILED")

    def keep_worker_from_exiting(self, error: BaseException) -> None:
        """Raise Retry for sys.exit() in a task, which Django counts as an error."""
        is_exit = isinstance(error, SystemExit | KeyboardInterrupt)
        if is_exit and not self._job.cancelled:
            self._job.retire(f"a task raised {type(error).__name__}")
            raise Retry(with_class(describe(error), error)) from error

    def _finish(self, status: str) -> None:
        update(self.result, status=TaskResultStatus(status), finished_at=timezone.now())
        # A failing receiver is logged. It must not repeat work that is done.
        signals.task_finished.send_robust(self._sender, task_result=self.result)


def _run(task: AnyTask, job: Job) -> object:
    with _like_a_request(job), _keeping_locale():
        attempt = _Attempt(task, job)
        attempt.start()
        try:
            returned = attempt.call()
        except BaseException as error:
            attempt.fail(error)
            attempt.keep_worker_from_exiting(error)
            raise
        return attempt.succeed(returned)


async def _run_async(task: AnyTask, job: Job) -> object:
    if job._call and isinstance(job._call.sink, Trial):  # on the test's connections
        return await _attempt_async(task, job)
    # As in an ASGI request, the ORM gets a thread of its own, whose connections end.
    async with ThreadSensitiveContext():
        try:
            return await _attempt_async(task, job)
        finally:
            await sync_to_async(connections.close_all)()


async def _attempt_async(task: AnyTask, job: Job) -> object:
    with _keeping_locale():
        attempt = _Attempt(task, job)
        await sync_to_async(attempt.start)()
        try:
            returned = await attempt.call()
        except BaseException as error:
            await sync_to_async(attempt.fail)(error)
            attempt.keep_worker_from_exiting(error)
            raise
        return await sync_to_async(attempt.succeed)(returned)


@contextmanager
def _keeping_locale() -> Iterator[None]:
    """Keep the language and time zone that a task activates from later jobs."""
    zone = timezone.override(None)  # get_current_timezone() would need zone data
    with translation.override(translation.get_language()), zone:
        if zone.old_timezone:  # of middleware
            timezone.activate(zone.old_timezone)
        yield


@contextmanager
def _like_a_request(job: Job) -> Iterator[None]:
    """Close broken and expired connections before and after a job."""
    # A transaction that is already open belongs to middleware, or to a test case.
    own = [each for each in connections.all() if not each.in_atomic_block]
    reset_queries()
    for connection in own:
        connection.close_if_unusable_or_obsolete()
    try:
        yield
    except Cancelled:  # possibly in the middle of a query
        for connection in own:
            connection.close()
        raise
    finally:
        for connection in own:
            if connection.in_atomic_block:
                job.retire("a task left an atomic block open")
                connection.close()
            connection.close_if_unusable_or_obsolete()


class _TaskRegistry(Registry):
    """Also finds the task whose path is a job's type."""

    def find(self, job_type: str) -> Route | None:
        route = super().find(job_type)
        if route:
            return route
        try:
            task = find_task(job_type)
        except Exception as error:
            return Route(Layer(partial(_raise, error), is_async=False))
        if not task:
            return None
        is_async = inspect.iscoroutinefunction(task.func)
        return Route(Layer(partial(_run_async if is_async else _run, task), is_async))

    def describe(self, error: BaseException) -> str:
        return with_class(super().describe(error), error)


def _raise(error: Exception, _: Job) -> None:
    raise error


class _TestBridge(Bridge):
    """Keeps plain code on the thread of a test case, which has its transaction."""

    def block(self, coroutine: Coroutine[Any, Any, object]) -> object:
        return async_to_sync(awaited)(coroutine)

    async def in_thread(self, function: Callable[[], object]) -> object:
        return await sync_to_async(function)()


class TaskWorker(Worker):
    """Runs Django's tasks, and the handlers that are registered with it."""

    _trial_bridge = _TestBridge

    def __init__(self) -> None:
        super().__init__()
        self._registry = _TaskRegistry()


worker = TaskWorker()
