"""The shop's tasks."""

import asyncio
import os
from typing import Any

from django.db import connection, transaction
from django.dispatch import receiver
from django.utils import timezone, translation
from goconsumer import Fail, Job
from goconsumer.django.worker import worker

from .framework import TaskContext, signals, task
from .models import Done

RELEASE = "release-1"
events: dict[str, list[str]] = {}


@receiver([signals.task_enqueued, signals.task_started, signals.task_finished])
def note(task_result: Any, **_: object) -> None:  # noqa: ANN401
    events.setdefault(task_result.id, []).append(str(task_result.status))


@worker.handle("shop.events")
def events_of(job: Job) -> list[str]:
    return events[job.payload[0]]


@task(queue_name="app")
def close_order(id: int) -> None:
    Done.objects.create(id=id, release=RELEASE)


@task(queue_name="app")
async def close_order_async(id: int) -> None:
    await asyncio.sleep(0.01)
    await Done.objects.acreate(id=id, release=RELEASE)


@task(queue_name="app")
def echo(*args: object, times: int = 1) -> object:
    return args * times


@task(queue_name="app", takes_context=True)
def flaky(context: TaskContext, failures: int, size: int = 0) -> object:
    if context.attempt <= failures:
        raise LookupError(f"{context.task_result.id}/{context.attempt}" + "x" * size)
    return [context.attempt, context.task_result.task.priority]


@task(queue_name="app")
async def refuse() -> None:
    raise Fail("refused")


@task(queue_name="app")
def not_json() -> object:
    return object()


@task(queue_name="app")
def session(leave_open: bool = False) -> list[int]:
    with connection.cursor() as cursor:
        cursor.execute("SELECT pg_backend_pid()")
        backend = cursor.fetchone()[0]
    if leave_open:
        transaction.atomic().__enter__()
    return [os.getpid(), backend]


@task(queue_name="app")
def slow_query() -> None:
    with transaction.atomic(), connection.cursor() as cursor:
        Done.objects.create(id=-1, release="rolled back")
        cursor.execute("SELECT pg_sleep(600)")


@task(queue_name="app")
def switch_locale() -> list[object]:
    before = [translation.get_language(), hasattr(vars(timezone)["_active"], "value")]
    translation.activate("de")
    timezone.activate(timezone.get_fixed_timezone(540))
    return list(before)
