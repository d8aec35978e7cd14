"""Worker and REST client for the consumer job framework."""

from .client import (
    ApiError,
    BatchError,
    Client,
    JobFailed,
    JobRef,
    NewJob,
    WaitTimeout,
    WorkflowFailed,
)
from .worker import Defer, Discard, Fail, Job, Outcome, Retry, Worker
from .workflow import Step, Steps, batch, chain

__all__ = [
    "ApiError",
    "BatchError",
    "Client",
    "Defer",
    "Discard",
    "Fail",
    "Job",
    "JobFailed",
    "JobRef",
    "NewJob",
    "Outcome",
    "Retry",
    "Step",
    "Steps",
    "WaitTimeout",
    "Worker",
    "WorkflowFailed",
    "batch",
    "chain",
]
