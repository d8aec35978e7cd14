"""What the host is told about a job."""

import traceback
from dataclasses import dataclass, replace
from pathlib import Path

from ._json import encode
from .job import Job
from .outcome import Hold, Outcome, Yielded

_LIBRARY = str(Path(__file__).with_name("_"))  # the start of the private modules' paths
_MAX_RESULTS_BYTES = 16 << 20  # the host's limit for the replies of a bulk call


@dataclass
class Reply:
    """The end of one job."""

    status: str
    error: str = ""
    delay_ms: float = 0
    result: bytes = b""  # JSON
    steps: dict[str, object] | None = None
    skip: list[str] | None = None
    log: str = ""
    exception: BaseException | None = None

    @classmethod
    def success(cls, job: Job, result: object) -> Reply:
        try:
            text = b"" if result is None else encode(result, lenient=True)
        except Exception as error:
            return cls.without_result(job, str(error))
        return cls(
            "SUCCESS", result=text, steps=job.added_steps, skip=job.skipped_steps
        )

    @classmethod
    def without_result(cls, job: Job, cause: str) -> Reply:
        """The work is done, so the job must not run again."""
        if job.step_name:  # later steps would miss the result
            return cls("FAIL", f"encode result: {cause}")
        return cls("SUCCESS", log=f"result dropped: {cause}")

    @classmethod
    def outcome(cls, outcome: Outcome | Yielded) -> Reply:
        return cls(outcome.status, str(outcome), outcome.delay_ms, exception=outcome)

    def members(self) -> bytes:
        """Return the reply as a JSON object without its braces."""
        members = b'"status":"%b"' % self.status.encode()
        if self.error or self.delay_ms or self.steps or self.skip or self.log:
            optional = {
                "error": self.error,
                "retryAfterMs": self.delay_ms,
                "hold": isinstance(self.exception, Hold),
                "steps": self.steps,
                "skip": self.skip,
                "log": self.log,
            }
            present = {name: value for name, value in optional.items() if value}
            members += b"," + encode(present, lenient=True)[1:-1]
        if isinstance(self.exception, Yielded):
            members += b',"continue":true'
        return members + b',"result":' + self.result if self.result else members


def bulk_members(jobs: list[Job], replies: list[Reply]) -> bytes:
    """Return the reply to a bulk call. The largest texts give way if it is too large.

    The host would otherwise retry all the jobs, although their work is done.
    """
    items = [reply.members() for reply in replies]
    excess = sum(len(item) + 3 for item in items) + 1024 - _MAX_RESULTS_BYTES
    for i in sorted(range(len(items)), key=lambda i: -len(items[i])):
        if excess <= 0:
            break
        smaller = _shortened(jobs[i], replies[i]).members()
        excess -= len(items[i]) - len(smaller)
        items[i] = smaller
    return b'"results":[{%b}]' % b"},{".join(items)


def _shortened(job: Job, reply: Reply) -> Reply:
    if reply.result or reply.steps:
        return Reply.without_result(job, "the results of a bulk call exceed 16 MiB")
    return replace(reply, error=reply.error[-250:])


def describe(error: BaseException) -> str:
    """Return the stack trace, from the first frame outside this library."""
    start = error.__traceback__
    while start and start.tb_frame.f_code.co_filename.startswith(_LIBRARY):
        start = start.tb_next
    return "".join(traceback.format_exception(type(error), error, start)).rstrip()
