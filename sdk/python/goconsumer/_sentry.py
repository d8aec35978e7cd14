"""Reports to Sentry's SDK if the application has imported it."""

import sys
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from types import ModuleType

from .job import Job

_NO_SCOPE = nullcontext()


def job_scope(job: Job) -> AbstractContextManager[None]:
    """Keep a job's tags, user and breadcrumbs apart from those of other jobs."""
    sdk = sys.modules.get("sentry_sdk")
    return _scope(sdk, job) if sdk and hasattr(sdk, "isolation_scope") else _NO_SCOPE


@contextmanager
def _scope(sdk: ModuleType, job: Job) -> Iterator[None]:
    with sdk.isolation_scope() as scope:
        scope.clear_breadcrumbs()
        scope.set_tag("job.type", job.type)
        scope.set_context("job", _context(job))
        yield


def capture(error: BaseException, job: Job) -> None:
    """Send an unexpected error."""
    sdk = sys.modules.get("sentry_sdk")
    if sdk:
        sdk.capture_exception(error, contexts={"job": _context(job)})


def flush() -> None:
    """Wait for the unsent events, for at most the SDK's shutdown_timeout."""
    sdk = sys.modules.get("sentry_sdk")
    if sdk:
        sdk.flush()


def _context(job: Job) -> dict[str, object]:
    return {"id": job.id, "type": job.type, "attempt": job.attempt}
