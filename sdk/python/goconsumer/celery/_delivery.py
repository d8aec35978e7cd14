"""One message in Celery's Request, which decides what becomes of the task.

A Request expects a broker to acknowledge to, and a pool to run in. A Delivery is both,
and turns what the Request tells them into the job's outcome.
"""

import os
import time
from collections.abc import Callable
from functools import partial
from typing import Any

from billiard.einfo import ExceptionInfo
from celery import signals
from celery.exceptions import (
    Ignore,
    InvalidTaskError,
    Retry,
    Terminated,
    TimeLimitExceeded,
    WorkerLostError,
)
from celery.utils.imports import symbol_by_name
from celery.worker.request import Request
from kombu import Message

from ..job import Job
from ..outcome import Cancelled, Defer, Discard, Fail, Outcome
from ._limits import TimeLimits
from ._node import Node
from ._rejection import dead_letter
from ._slot import Stop


class Delivery:
    """Its outcome is None for a success."""

    def __init__(self, job: Job, message: Message, node: Node) -> None:
        controller = node.controller
        self._node = node
        self._controller = controller
        self._outcome: Outcome | None = None
        self._is_requeued = False
        task = controller.app.tasks[job.type]
        self.request: Request = symbol_by_name(task.Request)(
            message,
            # Otherwise the tracer would decode the body a second time.
            body=message.payload,
            decoded=True,
            app=controller.app,
            task=task,
            hostname=controller.hostname,
            eventer=node.events,
            on_reject=self._on_reject,
            utc=controller.app.uses_utc_timezone(),
        )

    @property
    def outcome(self) -> Outcome | None:
        if self._is_requeued:
            return Defer("the task was rejected and requeued")
        return self._outcome

    def run(self, limits: TimeLimits) -> None:
        """Run the task with Celery's tracer."""
        self._limits = limits
        self.request.execute_using_pool(self)

    def revoke(self) -> None:
        """Store the state REVOKED, and end the task's part in a chord."""
        self.request.on_failure(_info_of(Terminated("cancelled")))

    def fail_unrun(self, cause: str) -> None:
        """Store InvalidTaskError, call the errbacks and fail the task's chord."""
        # Under acks_late, Celery could otherwise reject a message that is gone.
        self.request.acknowledge()
        self.request.on_failure(_info_of(InvalidTaskError(cause)))

    def time_out(self) -> None:
        """Store TimeLimitExceeded for a task whose worker has been killed."""
        self.resume()
        own_s = self.request.time_limits[0] or self.request.task.time_limit
        limit_s = own_s or self._controller.time_limit
        error = TimeLimitExceeded(limit_s)
        self._outcome = Fail(str(error))
        self.request.on_failure(_info_of(error))
        self.request.on_timeout(soft=False, timeout=limit_s)

    def report_interruption(self, cause: str) -> None:
        """Do what Celery's main process does when a child has ended during the task."""
        if cause.startswith("timed out after "):
            self.time_out()
            return
        self.resume()
        # Celery may instead retry the task, or find that it has stored its result.
        self._outcome = Discard(f"Celery has not failed the task, although {cause}")

        def on_failure(**_: object) -> None:
            self._outcome = Fail(f"WorkerLostError: {cause}")

        signals.task_failure.connect(on_failure)
        try:
            self.request.on_failure(_info_of(WorkerLostError(cause)))
        finally:
            signals.task_failure.disconnect(on_failure)

    def apply_async(
        self,
        trace: Callable[..., tuple[int, Any, float | None]],
        args: tuple[object, ...],
        soft_timeout: float | None,
        timeout: float | None,
        **_: object,
    ) -> None:
        """Run the tracer at once. A Request calls this method of its pool."""
        soft_s = soft_timeout or self._controller.soft_time_limit
        hard_s = timeout or self._controller.time_limit
        self.request.on_accepted(os.getpid(), time.monotonic())
        try:
            result = self._trace(partial(trace, *args), soft_s, hard_s)
        except Cancelled as error:
            if Stop.CANCELLED in error.args:
                self.revoke()
            raise
        except Exception:
            info = ExceptionInfo()
            self._outcome = Fail(info.traceback)
            self.request.on_failure(info)
        else:
            has_failed, info, *_rest = result
            self._outcome = _outcome_of(info) if has_failed else None
            self.request.on_success(result)

    def _trace(
        self,
        trace: Callable[[], tuple[int, Any, float | None]],
        soft_s: float | None,
        hard_s: float | None,
    ) -> tuple[int, Any, float | None]:
        try:
            return self._limits.run(trace, soft_s, hard_s)
        finally:
            if self._limits.soft_limit_passed:
                self.request.on_timeout(soft=True, timeout=soft_s)

    def resume(self) -> None:
        """Take up a task that another process has started."""
        if not self.request.task.acks_late:
            self.request.acknowledge()

    def _on_reject(
        self, _logger: object, _errors: object, requeue: bool, *_: object, **__: object
    ) -> None:
        self._is_requeued = requeue
        if not requeue:
            dead_letter(self._node, self.request.message)


def _outcome_of(info: ExceptionInfo) -> Outcome:
    if issubclass(info.type, Retry):
        return Discard(f"Celery has sent a retry\n{info.traceback}")
    if issubclass(info.type, Ignore):
        return Discard("the task has raised Ignore, or has replaced itself")
    return Fail(info.traceback)


def _info_of(error: Exception) -> ExceptionInfo:
    try:
        raise error
    except Exception:
        return ExceptionInfo()
