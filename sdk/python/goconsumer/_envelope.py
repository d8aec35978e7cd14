"""A new job as it is stored, for the publishers that work without a host."""

import json
import secrets
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from ._json import encode
from .publisher import NewJob

_MAX_ID_BYTES = 255
_MAX_DELAY_MS = 100 * 365 * 24 * 3600 * 1000
_MAX_ATTEMPTS = 2**31 - 1
_HIGHEST_NUMBER = {"critical": -12.5, "high": -7.5, "medium": -2.5, "normal": 5}
_CHUNK_JOBS = 500
_CHUNK_BYTES = 256 << 10  # a statement fits MySQL's max_allowed_packet of 1 MiB


@dataclass
class Envelope:
    """A checked job."""

    id: str
    type: str
    payload: Any
    meta: dict[str, Any]
    priority: str  # the name of a level
    delay_ms: int
    max_attempts: int

    @classmethod
    def of(cls, job: NewJob) -> Envelope:
        """Raise ValueError or TypeError for a job that the REST API would refuse."""
        _check_type_and_id(job)
        payload = json.loads(encode({} if job.payload is None else job.payload))
        if not isinstance(payload, dict | list):
            raise ValueError("the payload must encode to a JSON object or array")
        delay_ms = _whole("delay_ms", job.delay_ms, _MAX_DELAY_MS)
        meta = json.loads(encode(dict(job.meta or {})))
        _check_meta(meta, delay_ms)
        priority = _level(meta.get("priority", "normal"))
        if job.priority is not None:
            priority = _level(job.priority)
        if job.priority is not None or "priority" in meta:
            meta["priority"] = priority
        return cls(
            id=job.id or new_id(),
            type=job.type,
            payload=payload,
            meta=meta,
            priority=priority,
            delay_ms=delay_ms,
            max_attempts=_whole("max_attempts", job.max_attempts, _MAX_ATTEMPTS),
        )

    @classmethod
    def for_queue(cls, job: NewJob, process: str, publisher: str) -> Envelope:
        """Like of, for a job that goes to the queue of process without a relay."""
        if job.process not in (None, process):
            raise ValueError(
                f"this {publisher} is for process {process}, not {job.process}"
            )
        envelope = cls.of(job)
        if job.id:  # tracking and Redis's delay set must tell its publishes apart
            envelope.meta.setdefault("publishId", secrets.token_hex(8))
        if envelope.delay_ms:
            envelope.meta["dueAt"] = int(time.time() * 1000) + envelope.delay_ms
        return envelope

    def encode(self) -> bytes:
        """Return the JSON text, which starts with prefix(id)."""
        members = {"v": 1, "jobId": self.id, "jobType": self.type}
        members |= {"payload": self.payload, "meta": self.meta, "attempt": 1}
        if self.max_attempts:
            members["maxAttempts"] = self.max_attempts
        now_us = time.time_ns() // 1000
        members |= {"createdAt": now_us // 1_000_000, "createdAtUs": now_us}
        return encode(members)


def prefix(job_id: str) -> str:
    """Return the start of the envelope with this id."""
    return encode({"v": 1, "jobId": job_id}).decode().removesuffix("}")


def is_addressable(job_id: str) -> bool:
    """Report whether the REST API has a route for a job with this id."""
    return job_id not in ("", ".", "..", "/") and len(job_id.encode()) <= _MAX_ID_BYTES


def new_id() -> str:
    """Return an id in the host's format."""
    return time.strftime("job_%Y%m%d%H%M%S_", time.gmtime()) + secrets.token_hex(6)


def chunks(bodies: Sequence[bytes]) -> Iterator[slice]:
    """Divide the bodies into parts that fit one statement or command."""
    start = size = 0
    for end, body in enumerate(bodies):
        is_full = end - start == _CHUNK_JOBS or size + len(body) > _CHUNK_BYTES
        if is_full and end > start:
            yield slice(start, end)
            start, size = end, 0
        size += len(body)
    if bodies:
        yield slice(start, len(bodies))


def _check_type_and_id(job: NewJob) -> None:
    if not job.type or not isinstance(job.type, str):
        raise ValueError("the job's type must be a string that is not empty")
    if not isinstance(job.id, str | None):
        raise ValueError("the job's id must be a string")
    if job.id and not is_addressable(job.id):
        raise ValueError(
            f"the id must be usable as a URL path segment and have at most "
            f"{_MAX_ID_BYTES} bytes"
        )


def _whole(name: str, value: float | None, highest: int) -> int:
    if value is None:
        return 0
    if not _is_number(value) or not 0 <= value <= highest or value != int(value):
        raise ValueError(f"{name} must be a whole number between 0 and {highest}")
    return int(value)


def _is_number(value: object) -> bool:
    return isinstance(value, int | float) and not isinstance(value, bool)


def _level(priority: Any) -> str:  # noqa: ANN401 (JSON)
    name = str(priority).lower()
    if name in _HIGHEST_NUMBER or name == "low":
        return name
    if not _is_number(priority):
        raise ValueError(
            f"priority {priority!r} is not critical, high, medium, normal, low "
            "or a number"
        )
    levels = (level for level, top in _HIGHEST_NUMBER.items() if priority <= top)
    return next(levels, "low")


def _check_meta(meta: Mapping[str, Any], delay_ms: int) -> None:
    """Refuse the members that a host would ignore, or reject when it is too late."""
    if "" in meta:
        raise ValueError("a meta key is empty")
    for name in ("timeoutMs", "debounceMs", "uniqueForMs"):
        if name in meta and not (_is_number(meta[name]) and meta[name] > 0):
            raise ValueError(f"meta.{name} must be a positive number of milliseconds")
    if "backoff" in meta and not _is_backoff(meta["backoff"]):
        raise ValueError('meta.backoff must be like {"type": "fixed", "delay": 1000}')
    if "deadline" in meta and not _is_time(meta["deadline"]):
        raise ValueError(
            "meta.deadline must be Unix milliseconds or a datetime with a time zone"
        )
    if meta.get("uniqueUntil", "window") not in ("window", "finished"):
        raise ValueError("meta.uniqueUntil must be finished or window")
    keys = {name for name in meta if meta[name] not in (None, "")}
    for name, needed in (
        ("uniqueUntil", "uniqueKey"),
        ("debounceMs", "debounceKey"),
        ("debounceMaxMs", "debounceKey"),
    ):
        if name in keys and needed not in keys:
            raise ValueError(f"meta.{name} needs a meta.{needed} that is not empty")
    if "debounceKey" in keys and ("uniqueKey" in keys or delay_ms):
        raise ValueError(
            "meta.debounceKey cannot be combined with uniqueKey or a delay"
        )


def _is_backoff(value: object) -> bool:
    if not isinstance(value, dict) or not _is_number(value.get("delay")):
        return False
    return (
        value.get("type") in ("fixed", "linear", "exponential") and value["delay"] >= 0
    )


def _is_time(value: object) -> bool:
    if not isinstance(value, str):
        return _is_number(value)
    try:
        return datetime.fromisoformat(value.replace("Z", "+00:00")).tzinfo is not None
    except ValueError:
        return False
