"""A job to publish, and the interface of everything that publishes it."""

from collections.abc import Iterable, Mapping
from dataclasses import KW_ONLY, dataclass
from typing import Protocol


@dataclass(frozen=True)
class NewJob:
    """A job to publish. process is optional if exactly one process takes the type."""

    type: str
    payload: object = None
    _: KW_ONLY
    process: str | None = None
    id: str | None = None
    meta: Mapping[str, object] | None = None
    priority: str | int | None = None
    delay_ms: int | None = None
    max_attempts: int | None = None


@dataclass(frozen=True)
class JobRef:
    """Identifies a published job."""

    id: str
    process: str = ""


class Publisher(Protocol):
    """Implemented by Client, Outbox, PostgresQueue, RedisQueue and FakeClient."""

    def publish(self, job: NewJob) -> JobRef:
        """Publish one job."""

    def publish_batch(self, jobs: Iterable[NewJob]) -> list[JobRef]:
        """Publish several jobs, or none if one of them is invalid."""
