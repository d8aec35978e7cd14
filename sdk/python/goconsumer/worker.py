"""A resident worker that runs the jobs that its host sends."""

import asyncio
import inspect
import json
import re
import traceback
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, ClassVar, TypeVar

from ._channel import Channel
from ._json import encode
from .client import Client
from .workflow import Part, _document


class Outcome(Exception):
    """Base of the exceptions that choose a job's result.

    For Retry and Defer, a positive delay_ms replaces the retry policy's delay.
    """

    status: ClassVar[str] = "RETRY"

    def __init__(self, message: str = "", delay_ms: float = 0) -> None:
        super().__init__(message)
        self.delay_ms = delay_ms


class Retry(Outcome):
    """Run the job again. This uses an attempt."""


class Defer(Outcome):
    """Run the job again without using an attempt."""

    status = "DEFER"


class Fail(Outcome):
    """Make the job a dead letter."""

    status = "FAIL"


class Discard(Outcome):
    """Drop the job without a dead letter."""

    status = "DISCARD"


@dataclass(frozen=True)
class Job:
    """One attempt at a job. Job(payload=...) makes one for a unit test."""

    payload: Any
    id: str = ""
    type: str = ""
    meta: dict[str, Any] = field(default_factory=dict)
    attempt: int = 1
    _channel: Channel | None = field(default=None, repr=False)
    added_steps: dict[str, Any] = field(default_factory=dict, init=False, repr=False)

    @property
    def workflow_id(self) -> str:
        """The id of the job's workflow, or "" if the job is not a step."""
        return str(self.meta.get("workflowId", ""))

    @property
    def step_name(self) -> str:
        """The job's name in its workflow, or "" if the job is not a step."""
        return str(self.meta.get("workflowStep", ""))

    def progress(self, done: int, total: int, data: object = None) -> None:
        """Report progress, which restarts the job's time limit."""
        extra = {} if data is None else {"data": data}
        self._send(progress={"done": done, "total": total, **extra})

    def log(self, text: str) -> None:
        """Add a line to the job's tracked log."""
        self._send(log=text)

    def needed_steps(self, client: Client | None = None) -> dict[str, dict[str, Any]]:
        """Return the state, result and error of the needed steps, by name.

        A client reads those that did not fit into the job. Without one that is a Fail.
        """
        steps = dict(self.meta.get("workflowNeeds") or {})
        if cursor := self.meta.get("workflowNeedsNext"):
            if not client:
                raise Fail("the job holds only some of its needed steps: pass a client")
            rest = client.workflow_steps(
                self.workflow_id, needed_by=self.step_name, cursor=cursor
            )
            steps.update((step["name"], step) for step in rest)
        return steps

    def step_result(self, name: str, client: Client | None = None) -> Any:  # noqa: ANN401 (JSON)
        """Return the result of a step, or raise Fail if it has not succeeded.

        A client reads a step that the job does not hold.
        """
        step = (self.meta.get("workflowNeeds") or {}).get(name)
        if not step and client:
            step = next(client.workflow_steps(self.workflow_id, name=name))
        if not step:
            raise Fail(f"the job does not hold step {name}: need it, or pass a client")
        if step["state"] != "succeeded":
            raise Fail(f"step {name} has not succeeded: its state is {step['state']}")
        return step.get("result")

    def add_steps(self, steps: Part) -> None:
        """Add steps to the job's workflow once the handler has returned."""
        if not self.step_name:
            raise Fail("only a step of a workflow can add steps")
        self.added_steps.update(json.loads(encode(_document(steps, self.added_steps))))

    def _send(self, **message: object) -> None:
        if self._channel:
            self._channel.send(jobId=self.id, **message)


Handler = Callable[[Job], object]
H = TypeVar("H", bound=Handler)


class Worker:
    """Runs one job at a time. A handler's return value is the job's result."""

    def __init__(self) -> None:
        self._handlers: dict[str, Handler] = {}
        self._errors: list[tuple[type[Exception], type[Outcome]]] = []

    def handle(self, pattern: str) -> Callable[[H], H]:
        """Register the decorated function for a job type, or a pattern with *."""

        def register(handler: H) -> H:
            if pattern in self._handlers:
                raise ValueError(f"{pattern} already has a handler")
            self._handlers[pattern] = handler
            return handler

        return register

    def map_error(self, error: type[Exception], outcome: type[Outcome]) -> None:
        """Give an exception class a result other than Retry. The first match wins."""
        self._errors.append((error, outcome))

    def run(self) -> None:
        """Run jobs until the host stops the worker.

        Async handlers share one event loop. Other handlers run outside it.
        """
        channel, loop = Channel(), asyncio.new_event_loop()
        for line in channel.jobs:
            if job := _decode(line, channel):
                try:
                    result = self._find(job.type)(job)
                    if inspect.isawaitable(result):
                        result = loop.run_until_complete(result)
                except (Exception, asyncio.CancelledError) as error:
                    self._reply_error(job, error)
                else:
                    _reply_success(job, result)
        loop.close()

    async def run_async(self) -> None:
        """Like run, on the application's event loop, which also runs between jobs."""
        channel = Channel()
        while line := await asyncio.to_thread(channel.jobs.readline):
            if job := _decode(line, channel):
                try:
                    result = self._find(job.type)(job)
                    if inspect.isawaitable(result):
                        result = await result
                except Exception as error:
                    self._reply_error(job, error)
                else:
                    _reply_success(job, result)

    def _find(self, job_type: str) -> Handler:
        """Prefer the exact type, then the longest text before a pattern's first *."""
        if job_type in self._handlers:
            return self._handlers[job_type]
        for pattern in sorted(self._handlers, key=lambda p: -p.find("*")):
            if re.fullmatch(re.escape(pattern).replace(r"\*", ".*"), job_type, re.S):
                return self._handlers[pattern]
        raise Fail(f"the worker has no handler for job type {job_type}")

    def _reply_error(self, job: Job, error: BaseException) -> None:
        if isinstance(error, Outcome):
            job._send(
                status=error.status, error=str(error), retryAfterMs=error.delay_ms
            )
            return
        outcome = next((o for e, o in self._errors if isinstance(error, e)), Retry)
        text = "".join(traceback.format_exception(error)).rstrip()
        job._send(status=outcome.status, error=text)


def _reply_success(job: Job, result: object) -> None:
    reply = {} if result is None else {"result": result}
    if job.added_steps:
        reply["steps"] = job.added_steps
    try:
        job._send(status="SUCCESS", **reply)
    except Exception as error:  # the work is done, so it must not run again
        if job.step_name:  # later steps would miss the result
            job._send(status="FAIL", error=f"encode result: {error}")
        else:
            job._send(status="SUCCESS", log=f"result dropped: {error}")


def _decode(line: bytes, channel: Channel) -> Job | None:
    """Return the job on a line. A job beyond the parser's limits is failed."""
    try:
        envelope = json.loads(line)
    except (ValueError, RecursionError) as error:
        if match := re.search(rb'"jobId":("(?:[^"\\]|\\.)*")', line):
            text = f"decode job: {error}"
            channel.send(jobId=json.loads(match[1]), status="FAIL", error=text)
        return None
    return Job(
        envelope["payload"],
        envelope["jobId"],
        envelope["jobType"],
        envelope.get("meta") or {},
        envelope.get("attempt", 1),
        channel,
    )
