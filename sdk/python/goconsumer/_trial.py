"""Runs jobs without a host, for unit tests."""

import json
from dataclasses import dataclass, field, replace
from typing import Any

from ._call import Call
from ._chain import Bridge
from ._execution import Execution
from ._json import encode
from ._registry import Registry
from ._reply import Reply
from .job import Job


@dataclass
class JobResult:
    """How one attempt at a job ended. Values have been through JSON."""

    status: str  # SUCCESS, RETRY, DEFER, FAIL, DISCARD or UNREGISTERED
    result: Any = None
    error: str = ""
    result_error: str = ""  # why the handler's value is not in result
    exception: BaseException | None = None
    delay_ms: float = 0
    logs: list[str] = field(default_factory=list)
    progress: list[dict[str, Any]] = field(default_factory=list)
    added_steps: dict[str, Any] = field(default_factory=dict)
    retire_reason: str | None = None
    checkpoint: Any = None  # the job's last one
    skipped_steps: list[str] = field(default_factory=list)


class Trial:
    """Runs one call, and records what a host would be told."""

    def __init__(self, registry: Registry, bridge: Bridge, jobs: list[Job]) -> None:
        self._messages: list[dict[str, Any]] = []
        self._retire_reason: str | None = None
        self._bridge = bridge
        call = Call(self)
        sent = [_as_sent(job, call, index) for index, job in enumerate(jobs)]
        self._execution = Execution(registry, self._bridge, call, sent)

    def send(self, message: dict[str, object]) -> None:
        self._messages.append(json.loads(encode(message, lenient=True)))

    def retire(self, reason: str) -> None:
        self._retire_reason = reason

    async def run(self, *, on_loop: bool) -> list[JobResult]:
        self._execution.on_loop = on_loop
        try:
            replies = await self._execution.replies()
        finally:
            self._bridge.pool.shutdown(wait=False)
        return [self._result(index, reply) for index, reply in enumerate(replies)]

    def _result(self, index: int, reply: Reply) -> JobResult:
        own = [message for message in self._messages if message.get("index") == index]
        return JobResult(
            status=reply.status,
            result=json.loads(reply.result or b"null"),
            error=reply.error,
            result_error=reply.log,
            exception=reply.exception,
            delay_ms=reply.delay_ms,
            logs=[message["log"] for message in own if "log" in message],
            progress=[message["progress"] for message in own if "progress" in message],
            added_steps=reply.steps or {},
            skipped_steps=reply.skip or [],
            retire_reason=self._retire_reason,
            checkpoint=self._execution.jobs[index].load_checkpoint(),
        )


def _as_sent(job: Job, call: Call, index: int) -> Job:
    payload = json.loads(encode({} if job.payload is None else job.payload))
    meta = json.loads(encode(job.meta))
    return replace(job, payload=payload, meta=meta, _call=call, _index=index)
