"""The backend to name in the TASKS setting."""

import json
from functools import partial
from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.db import DEFAULT_DB_ALIAS, ProgrammingError, connections, transaction
from django.utils import timezone
from django.utils.module_loading import import_string

from .._envelope import Envelope, is_addressable, new_id, prefix
from .._postgres_layout import FIND_UNRECORDED
from ..client import Client
from ..errors import ApiError
from ..outbox import Outbox
from ..postgres_queue import PostgresQueue, qualified
from ..publisher import JobRef, NewJob, Publisher
from ..redis_queue import RedisQueue
from ._job import find_task, job_of
from ._records import Records
from ._result import Result, ready_result, reject, tracked_result
from ._schema import migrate_outbox, migrate_queues
from ._tasks import (
    AnyResult,
    AnyTask,
    BaseTaskBackend,
    missing_result,
    normalize_json,
    signals,
)

_DEFAULTS: dict[str, Any] = {
    "PUBLISH": "outbox",
    "DATABASE": DEFAULT_DB_ALIAS,
    "SCHEMA": None,
    "URL": "http://127.0.0.1:9090",
    "TOKEN": "",
    "REDIS": None,
    "PRIORITIES": None,
}
_OUTBOX_HINT = (
    "If the outbox's table is missing, run `manage.py migrate` or "
    "`consumer db migrate`."
)


class ConsumerBackend(BaseTaskBackend):
    """Publishes a task if the current transaction commits, and reads its result."""

    supports_defer = True
    supports_async_task = True
    supports_get_result = True

    def __init__(self, alias: str, params: dict[str, Any]) -> None:
        super().__init__(alias, params)
        self._settings = _checked(f"TASKS[{alias!r}]['OPTIONS']", self.options)
        priorities = self._settings["PRIORITIES"]
        if priorities is None:
            # RedisQueue must match the process, which has no levels by default.
            priorities = self._settings["PUBLISH"] != "redis"
        self.supports_priority = bool(priorities)
        self.client = Client(self._settings["URL"], self._settings["TOKEN"])

    def migrate(self, database: str) -> list[str]:
        """Create or upgrade the tables that this backend uses in one of the databases.

        Return the names of the applied migrations.
        """
        if database != self._settings["DATABASE"]:
            return []
        if self._settings["PUBLISH"] == "postgres":
            return migrate_queues(connections[database], self._settings["SCHEMA"])
        if self._settings["PUBLISH"] == "outbox":
            return migrate_outbox(connections[database])
        return []

    def enqueue(self, task: AnyTask, args: Any, kwargs: Any) -> AnyResult:  # noqa: ANN401
        self.validate_task(task)
        arguments = normalize_json(args), normalize_json(kwargs)
        new_job = partial(job_of, task, new_id(), *arguments, timezone.now())
        checked = Envelope.of(new_job())  # fails now, and not after the commit
        result = ready_result(task, checked.id, checked.payload, checked.meta)

        def publish() -> None:
            job = new_job()  # its delay counts from now
            self._publisher(job).publish(job)
            signals.task_enqueued.send(type(self), task_result=result)

        if self._settings["PUBLISH"] == "outbox":
            try:
                publish()
            except ProgrammingError as error:
                raise ProgrammingError(f"{error}\n{_OUTBOX_HINT}") from error
        elif self._settings["PUBLISH"] == "postgres":
            publish()
        else:
            transaction.on_commit(publish, using=self._settings["DATABASE"])
        return result

    def get_result(self, result_id: str) -> AnyResult:
        if not is_addressable(result_id) or "\0" in result_id:
            raise missing_result(result_id)
        # A relay records a job before it deletes the row, so this order misses none.
        waiting = self._find("job FROM consumer_outbox", result_id)
        if waiting:
            return _result_of(result_id, waiting[0])
        if self._settings["PUBLISH"] == "postgres":
            result = self._from_postgres(result_id)
        else:
            result = self._tracked(result_id)
        if result:
            return result
        rejected = self._find("job, error FROM consumer_outbox_rejected", result_id)
        if not rejected:
            raise missing_result(result_id)
        return reject(_result_of(result_id, rejected[0]), rejected[1])

    def _from_postgres(self, result_id: str) -> Result | None:
        connection = connections[self._settings["DATABASE"]]
        records = Records(connection, self._settings["SCHEMA"])
        record = records.get(result_id)
        if not record:
            queued = self._queued(result_id)
            if queued:
                return queued
            # The job may have got its record since the first look.
            record = records.get(result_id)
        if record:
            return tracked_result(_task(result_id, record["type"]), record)
        # Only the host can read a tracking store that is on another server.
        try:
            return self._tracked(result_id)
        except ApiError:
            if "URL" in self.options and records.is_empty():
                raise
            return None

    def _tracked(self, result_id: str) -> Result | None:
        try:
            record = self.client.get(JobRef(result_id))
        except ApiError as error:
            if error.status != 404:
                raise
            return None
        return tracked_result(_task(result_id, record["type"]), record)

    def _queued(self, result_id: str) -> Result | None:
        """Return the result of a job in consumer_jobs that no host has recorded."""
        query = qualified(FIND_UNRECORDED, self._settings["SCHEMA"])
        start = prefix(result_id).encode()
        with connections[self._settings["DATABASE"]].cursor() as cursor:
            cursor.execute(query, [len(start), start])
            row = cursor.fetchone()
        return _result_of(result_id, bytes(row[0]).decode()) if row else None

    def _publisher(self, job: NewJob) -> Publisher:
        connection = connections[self._settings["DATABASE"]]
        if self._settings["PUBLISH"] == "outbox":
            return Outbox(connection)
        if self._settings["PUBLISH"] == "postgres":
            schema = self._settings["SCHEMA"]
            return PostgresQueue(connection, job.process or "", schema=schema)
        if self._settings["PUBLISH"] == "rest":
            return self.client
        redis = self._settings["REDIS"]
        if isinstance(redis, str):
            redis = import_string(redis)
        if callable(redis):
            redis = redis()
        return RedisQueue(redis, job.process or "", priorities=self.supports_priority)

    def _find(self, selection: str, result_id: str) -> tuple[str, ...] | None:
        """Return a job's row in one of the outbox's tables."""
        if self._settings["PUBLISH"] != "outbox":
            return None
        start = prefix(result_id)
        with connections[self._settings["DATABASE"]].cursor() as cursor:
            cursor.execute(
                f"SELECT {selection} WHERE substr(job, 1, %s) = %s LIMIT 1",
                [len(start), start],
            )
            row = cursor.fetchone()
        return tuple(row) if row else None


def _result_of(result_id: str, envelope: str) -> Result:
    job = json.loads(envelope)
    task = _task(result_id, job["jobType"])
    return ready_result(task, result_id, job["payload"], job["meta"])


def _task(result_id: str, path: str) -> AnyTask:
    task = find_task(path)
    if not task:
        raise missing_result(f"{result_id} has the type {path}, not a task")
    return task


def _checked(name: str, options: dict[str, Any]) -> dict[str, Any]:
    for key in options:
        if key not in _DEFAULTS:
            known = ", ".join(_DEFAULTS)
            raise ImproperlyConfigured(f"{name} has the key {key}: choose from {known}")
    settings = _DEFAULTS | options
    if settings["PUBLISH"] not in ("postgres", "outbox", "redis", "rest"):
        raise ImproperlyConfigured(
            f"{name}: PUBLISH must be postgres, outbox, redis or rest"
        )
    if settings["SCHEMA"] and settings["PUBLISH"] != "postgres":
        raise ImproperlyConfigured(f"{name}: SCHEMA needs PUBLISH postgres")
    if (settings["PUBLISH"] == "redis") != (settings["REDIS"] is not None):
        raise ImproperlyConfigured(f"{name}: PUBLISH redis and REDIS need each other")
    if settings["DATABASE"] not in connections:
        raise ImproperlyConfigured(f"{name}: DATABASE is not a key of DATABASES")
    vendor = connections[settings["DATABASE"]].vendor
    if settings["PUBLISH"] == "outbox" and vendor not in ("postgresql", "mysql"):
        raise ImproperlyConfigured(
            f"{name}: the outbox needs PostgreSQL or MySQL, not {vendor}: "
            "set PUBLISH to redis or rest"
        )
    if settings["PUBLISH"] == "postgres" and vendor != "postgresql":
        raise ImproperlyConfigured(
            f"{name}: PUBLISH postgres needs PostgreSQL, not {vendor}"
        )
    return settings
