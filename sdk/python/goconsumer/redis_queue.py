"""Publishes to a Redis queue through the application's own client."""

import inspect
from collections.abc import Iterable
from typing import Any, Literal

from ._envelope import Envelope, chunks
from ._redis_layout import SCHEDULE
from .errors import ApiError, BatchError
from .publisher import JobRef, NewJob

# These need the state store, which only a host or a Go client can use.
_UNSUPPORTED_META = ("uniqueKey", "uniqueForMs", "debounceKey")

_MICROS_PER_MS = 1000


class RedisQueue:
    """Pushes jobs to one queue. With tracking, a job's record starts with its run."""

    def __init__(
        self,
        client: Any,  # noqa: ANN401 (duck typing)
        queue: str,
        *,
        process: str | None = None,
        priorities: bool = False,
        prefix: str = "dq",
        key_style: Literal["hashtag", "plain"] = "hashtag",
    ) -> None:
        """Use a blocking client of redis-py or valkey-py, which may be for a Cluster.

        The options must match the process, whose name defaults to that of the queue.
        priorities says that it has priority: levels.
        """
        if inspect.iscoroutinefunction(getattr(client, "execute_command", None)):
            raise TypeError("RedisQueue blocks, so it cannot use an asyncio client")
        if key_style not in ("hashtag", "plain"):
            raise ValueError(f"key_style must be hashtag or plain, not {key_style}")
        if not queue:
            raise ValueError("the queue's name is empty")
        self._client = client
        self._process = process or queue
        self._priorities = priorities
        tagged = f"{{{queue}}}" if key_style == "hashtag" else queue
        self._ready = f"{prefix}:ready:{tagged}"
        self._delay = f"{prefix}:delay:{tagged}"
        self._wakeup = f"{prefix}:bell:{tagged}"

    def publish(self, job: NewJob) -> JobRef:
        """Return once Redis has the job, or raise ApiError with status 0."""
        result = self._store([self._envelope(job)])[0]
        if isinstance(result, ApiError):
            raise result
        return result

    def publish_batch(self, jobs: Iterable[NewJob]) -> list[JobRef]:
        """Publish any number of jobs. Raise BatchError if some fail."""
        results = self._store([self._envelope(job) for job in jobs])
        published = [result for result in results if isinstance(result, JobRef)]
        if len(published) < len(results):
            raise BatchError(results)
        return published

    def _envelope(self, job: NewJob) -> Envelope:
        envelope = Envelope.for_queue(job, self._process, "RedisQueue")
        for name in _UNSUPPORTED_META:
            if name in envelope.meta:
                raise ValueError(
                    f"RedisQueue cannot honour meta.{name}: use Client or Outbox"
                )
        if envelope.priority != "normal" and not self._priorities:
            raise ValueError(
                f"priority {envelope.priority} needs priority: levels in the process "
                "and priorities=True in RedisQueue"
            )
        return envelope

    def _store(self, envelopes: list[Envelope]) -> list[JobRef | ApiError]:
        """After an error the remaining jobs are not sent, which keeps their order."""
        by_key: dict[str, list[int]] = {}
        for index, envelope in enumerate(envelopes):
            by_key.setdefault(self._key_of(envelope), []).append(index)
        bodies = [envelope.encode() for envelope in envelopes]
        results: dict[int, JobRef | ApiError] = {}
        try:
            for key, indexes in by_key.items():
                for chunk in chunks([bodies[i] for i in indexes]):
                    part = indexes[chunk]
                    self._send(key, [(bodies[i], envelopes[i].delay_ms) for i in part])
                    results |= {i: JobRef(envelopes[i].id, self._process) for i in part}
        except Exception as cause:
            error = ApiError(0, {"detail": f"publish to {self._ready}: {cause}"})
            error.__cause__ = cause
            return [results.get(i, error) for i in range(len(envelopes))]
        return [results[i] for i in range(len(envelopes))]

    def _key_of(self, envelope: Envelope) -> str:
        if envelope.delay_ms:
            return self._delay
        if envelope.priority == "normal":
            return self._ready
        return f"{self._ready}:{envelope.priority}"

    def _send(self, key: str, jobs: list[tuple[bytes, int]]) -> None:
        if key == self._delay:
            arguments: list[bytes | int] = [_MICROS_PER_MS]
            for body, delay_ms in jobs:
                arguments += [body, delay_ms * _MICROS_PER_MS]
            self._client.eval(SCHEDULE, 2, key, self._wakeup, *arguments)
        else:
            self._client.lpush(key, *(body for body, _ in jobs))
