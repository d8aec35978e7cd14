"""The errors of publishing, waiting and checkpoints."""

from collections.abc import Mapping
from typing import Any

from .publisher import JobRef
from .workflow import EndedBy

_NOT_STORED = "urn:consumer:not-stored"


class _PicklableError(Exception):
    """Unpickles without calling __init__, whose parameters differ from args."""

    def __reduce__(self) -> tuple[Any, ...]:
        return _restore, (type(self), self.args), vars(self)


def _restore(cls: type[Exception], args: tuple[object, ...]) -> Exception:
    return cls.__new__(cls, *args)


class ApiError(_PicklableError):
    """A failed request. status is the HTTP status, or 0 without a response.

    duplicate_of is the id of the job that holds the new job's uniqueKey. ended_by
    names what came before a refused signal. After a publish, unconfirmed is true if the
    job may have been stored.
    """

    def __init__(self, status: int, problem: Mapping[str, Any]) -> None:
        super().__init__(problem.get("detail") or f"unexpected HTTP {status} response")
        self.status = status
        is_certain = 300 <= status < 500 or problem.get("type") == _NOT_STORED
        self.unconfirmed: bool = not is_certain
        causes = problem.get("errors") if status == 409 else None
        conflict = causes[0] if causes else {}
        is_signal = conflict.get("location") == "body.step"
        self.duplicate_of: str | None = None if is_signal else conflict.get("value")
        self.ended_by: EndedBy | None = conflict.get("value") if is_signal else None


class BatchError(_PicklableError):
    """Part of a batch failed. results has one entry per job, in order."""

    def __init__(self, results: list[JobRef | ApiError]) -> None:
        errors = [r for r in results if isinstance(r, ApiError)]
        super().__init__(f"{len(errors)} of {len(results)} jobs failed: {errors[0]}")
        self.results = results


class JobFailed(_PicklableError):
    """The awaited job is dead or was discarded. job is its tracking record."""

    def __init__(self, job: dict[str, Any]) -> None:
        cause = job.get("error") or job.get("reason", "")
        super().__init__(f"job {job['id']} is {job['state']}: {cause}")
        self.job = job


class ResultNotStored(_PicklableError):
    """The awaited job has succeeded, but its result is lost. job is its record."""

    def __init__(self, job: dict[str, Any]) -> None:
        cause = job.get("error", "")
        super().__init__(f"job {job['id']} completed without a stored result: {cause}")
        self.job = job


class WorkflowFailed(_PicklableError):
    """The awaited workflow has failed or was cancelled. workflow is its status."""

    def __init__(self, workflow: dict[str, Any]) -> None:
        state, cause = workflow["state"], workflow.get("error", "")
        super().__init__(f"workflow {workflow['id']} ended as {state}: {cause}")
        self.workflow = workflow


class WaitTimeout(TimeoutError):
    """The awaited job or workflow has not finished in time. It is not cancelled."""


class CheckpointError(Exception):
    """A checkpoint was refused, for example for its size."""
