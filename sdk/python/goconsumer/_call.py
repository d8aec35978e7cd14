"""One request of the host: a job, or the jobs of a bulk call."""

import asyncio
import threading
from collections.abc import Awaitable, Callable
from typing import Protocol

from ._checkpoint import Checkpoint, Requests
from ._interrupt import Target, TaskTarget, ThreadTarget
from .outcome import Cancelled


class Sink(Protocol):
    """Receives a call's reports. Any thread may use it."""

    def send(self, message: dict[str, object]) -> None: ...

    def retire(self, reason: str) -> None: ...


class Call:
    """Addresses a call's reports, and passes its cancellation to the running code.

    Middleware and the handler may run in different threads and tasks. Only the
    innermost is interrupted, and the others see its exception.
    """

    def __init__(
        self, sink: Sink, run: int | None = None, requests: Requests | None = None
    ) -> None:
        self.sink = sink
        self.run = run  # None in protocol 2
        self.cancel_reason = ""
        self._requests = requests  # None in a unit test
        self._lock = threading.Lock()
        self._targets: list[Target] = []

    def report(
        self, job_id: str, index: int | None, message: dict[str, object]
    ) -> None:
        """Send a message about one of the call's jobs."""
        self.sink.send(self._address(job_id, index) | message)

    def checkpoint(self, job_id: str, index: int | None, value: object) -> Checkpoint:
        """Return the checkpoint of one of the call's jobs, whose envelope has value."""
        return Checkpoint(value, self._requests, self._address(job_id, index))

    def _address(self, job_id: str, index: int | None) -> dict[str, object]:
        address = {"run": self.run, "index": index, "jobId": job_id or None}
        return {name: value for name, value in address.items() if value is not None}

    def cancel(self, reason: str) -> None:
        """Interrupt the running code, and keep further code from starting."""
        with self._lock:
            if self.cancel_reason:
                return
            self.cancel_reason = reason
            if self._targets:
                self._targets[-1].interrupt()

    def interruptible[T](self, function: Callable[[], T]) -> T:
        """Run a function in which a cancellation raises Cancelled."""
        return self._run(ThreadTarget(), function)

    def shielded[T](self, function: Callable[[], T]) -> T:
        """Run a function that only waits for a task, which gets the cancellation."""
        return self._run(Target(), function)

    async def cancellable[T](self, function: Callable[[], Awaitable[T]]) -> T:
        """Await a function in which a cancellation raises CancelledError."""
        target = TaskTarget()
        if not self._enter(target):
            raise asyncio.CancelledError
        try:
            return await function()
        finally:
            self._leave(target)

    def _run[T](self, target: Target, function: Callable[[], T]) -> T:
        if not self._enter(target):
            raise Cancelled
        try:
            return function()
        finally:
            self._leave(target)

    def _enter(self, target: Target) -> bool:
        with self._lock:
            if not self.cancel_reason:
                self._targets.append(target)
            return not self.cancel_reason

    def _leave(self, target: Target) -> None:
        with self._lock:
            self._targets.remove(target)
            target.leave()
