"""How a task is written as a job. The type is its path, and the process its queue."""

import math
from collections.abc import Mapping
from dataclasses import replace
from datetime import datetime
from importlib import import_module
from typing import Any

from django.conf import settings
from django.utils import timezone
from django.utils.dateparse import parse_datetime

from ..publisher import NewJob
from ._tasks import AnyTask, Task

_META = "djangoTask"
_MEDIUM, _HIGH, _CRITICAL = 1, 34, 67  # the lowest of Django's priorities in each level


def job_of(
    task: AnyTask, id: str, args: object, kwargs: object, enqueued_at: datetime
) -> NewJob:
    """Return the job for a task. Its delay counts from now."""
    now = timezone.now()
    options = {
        "backend": task.backend,
        "queue_name": task.queue_name,
        "priority": task.priority,
        "run_after": task.run_after,
        "enqueued_at": enqueued_at,
    }
    delay_s = task.run_after.timestamp() - now.timestamp() if task.run_after else 0
    return NewJob(
        task.module_path,
        {"args": args, "kwargs": kwargs},
        process=task.queue_name,
        id=id,
        meta={_META: options},
        priority=_level(task.priority),
        delay_ms=max(math.ceil(delay_s * 1000), 0),
    )


def _level(priority: int) -> str | None:
    if priority >= _CRITICAL:
        return "critical"
    if priority >= _HIGH:
        return "high"
    if priority >= _MEDIUM:
        return "medium"
    return "low" if priority < 0 else None


def find_task(path: str) -> AnyTask | None:
    """Return the task with this path. Errors inside its module are raised."""
    module_name, _, name = path.rpartition(".")
    if not module_name or not all(part.isidentifier() for part in path.split(".")):
        return None
    try:
        module = import_module(module_name)
    except ModuleNotFoundError as error:
        if f"{module_name}.".startswith(f"{error.name}."):
            return None
        raise
    found = getattr(module, name, None)
    return found if isinstance(found, Task) else None


def as_enqueued(task: AnyTask, meta: Mapping[str, Any]) -> AnyTask:
    """Return the task with the options that it was enqueued with."""
    options = meta.get(_META)
    if not options:  # published by a schedule or another program
        return task
    return replace(
        task,
        backend=options["backend"],
        queue_name=options["queue_name"],
        priority=options["priority"],
        run_after=parse_time(options["run_after"]),
    )


def enqueued_at(meta: Mapping[str, Any]) -> datetime | None:
    return parse_time(meta.get(_META, {}).get("enqueued_at"))


def parse_time(text: str | None) -> datetime | None:
    """Return a time as timezone.now() would: aware only with USE_TZ."""
    value = parse_datetime(text) if text else None
    if value and timezone.is_aware(value) and not settings.USE_TZ:
        return timezone.make_naive(value)
    return value
