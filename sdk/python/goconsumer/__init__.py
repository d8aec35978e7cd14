"""Worker and publishers for the consumer job framework."""

from ._json import register_encoder
from ._trial import JobResult
from .client import Client
from .errors import (
    ApiError,
    BatchError,
    CheckpointError,
    JobFailed,
    ResultNotStored,
    WaitTimeout,
    WorkflowFailed,
)
from .job import Job
from .outbox import Outbox
from .outcome import (
    Cancelled,
    Defer,
    Discard,
    Fail,
    Hold,
    Outcome,
    Retry,
    Split,
    Yielded,
)
from .postgres_queue import PostgresQueue
from .publisher import JobRef, NewJob, Publisher
from .redis_queue import RedisQueue
from .schedule import Schedule
from .testing import FakeClient
from .worker import Next, Worker
from .workflow import (
    EndedBy,
    Signal,
    SignalReceipt,
    Step,
    Steps,
    StepState,
    batch,
    chain,
)

__all__ = [
    "ApiError",
    "BatchError",
    "Cancelled",
    "CheckpointError",
    "Client",
    "Defer",
    "Discard",
    "EndedBy",
    "Fail",
    "FakeClient",
    "Hold",
    "Job",
    "JobFailed",
    "JobRef",
    "JobResult",
    "NewJob",
    "Next",
    "Outbox",
    "Outcome",
    "PostgresQueue",
    "Publisher",
    "RedisQueue",
    "ResultNotStored",
    "Retry",
    "Schedule",
    "Signal",
    "SignalReceipt",
    "Split",
    "Step",
    "StepState",
    "Steps",
    "WaitTimeout",
    "Worker",
    "WorkflowFailed",
    "Yielded",
    "batch",
    "chain",
    "register_encoder",
]
