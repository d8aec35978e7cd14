"""Publishes to a queue of the PostgreSQL transport, in the caller's transaction."""

import re
from base64 import b64encode
from collections.abc import Iterable, Sequence
from typing import Any

from ._envelope import Envelope, chunks
from ._sql import DIALECTS, FROM_BASE64, session_of
from .publisher import JobRef, NewJob

# The column priority, by level.
_PRIORITIES = {"critical": 3, "high": 2, "medium": 1, "normal": 0, "low": -1}
_ROW = (
    f"({FROM_BASE64['postgresql']}, decode({{}}, 'base64'), CAST({{}} AS integer), "
    "clock_timestamp() + {} * interval '1 millisecond')"
)
# Returns the hexadecimal id of the first job for each duplicate, between commas.
_INSERT_UNIQUE = (
    "SELECT string_agg({schema}.consumer_insert_job("
    "pg_typeof(NULL::{schema}.consumer_jobs)::text::regclass, queue, "
    f"{FROM_BASE64['postgresql']}, body, priority, due_at), ',') "
    "FROM (VALUES {rows}) job (queue, body, priority, due_at)"
)
# A table, its type, a function or their schema is missing.
_NOT_MIGRATED = ("42P01", "42704", "42883", "3F000")


class PostgresQueue:
    """Inserts jobs into one queue. Workers see them once the transaction has committed.

    It never commits or rolls back. A failed insert raises the driver's own error, or
    RuntimeError if the table is missing.
    """

    def __init__(
        self,
        connection: Any,  # noqa: ANN401 (duck typing)
        queue: str,
        *,
        process: str | None = None,
        schema: str | None = None,
    ) -> None:
        """Use a DB-API or Django connection, or a SQLAlchemy Session or Connection.

        The name of the queue's process defaults to that of the queue. Without the
        schema of the transport's tables, the connection's search_path applies.
        """
        self._session = session_of(connection, "PostgresQueue")
        for name in self._session.names():
            if DIALECTS.get(name) == "mysql" or name in ("sqlite", "sqlite3"):
                raise ValueError(f"PostgresQueue needs PostgreSQL, not {name}")
        if not queue:
            raise ValueError("the queue's name is empty")
        self._queue = b64encode(queue.encode()).decode()
        self._process = process or queue
        self._schema = schema

    def publish(self, job: NewJob) -> JobRef:
        """Insert one job."""
        return self.publish_batch([job])[0]

    def publish_batch(self, jobs: Iterable[NewJob]) -> list[JobRef]:
        """Insert any number of jobs, or none if one of them is invalid.

        A duplicate of a unique job gets the id of the first job.
        """
        checked = [Envelope.for_queue(j, self._process, "PostgresQueue") for j in jobs]
        bodies = [envelope.encode() for envelope in checked]
        ids: list[str] = []
        for chunk in chunks(bodies):
            ids += self._insert(checked[chunk], bodies[chunk])
        return [JobRef(job_id, self._process) for job_id in ids]

    def _insert(self, jobs: Sequence[Envelope], bodies: Sequence[bytes]) -> list[str]:
        arguments: list[object] = []
        for envelope, body in zip(jobs, bodies, strict=True):
            arguments += [self._queue, b64encode(body).decode()]
            arguments += [_PRIORITIES[envelope.priority], envelope.delay_ms]
        rows = ",".join([_ROW] * len(bodies))
        try:
            if any(b'"uniqueKey"' in body for body in bodies):
                return self._insert_unique(jobs, rows, arguments)
            self._session.execute(
                f"INSERT INTO {jobs_table(self._schema)} "
                f"(queue, body, priority, due_at) VALUES {rows}",
                arguments,
            )
        except Exception as error:
            if not _is_missing_table(error):
                raise
            place = f"the schema {self._schema}" if self._schema else "the search_path"
            raise RuntimeError(
                f"{place} has no table consumer_jobs, or an outdated one: "
                "run `consumer db migrate`, or name the transport's schema"
            ) from error
        return [envelope.id for envelope in jobs]

    def _insert_unique(
        self, jobs: Sequence[Envelope], rows: str, arguments: list[object]
    ) -> list[str]:
        statement = qualified(_INSERT_UNIQUE, self._schema).replace("{rows}", rows)
        process = b64encode(self._process.encode()).decode()
        answer = self._session.select_text(statement, [process, *arguments])
        return [
            bytes.fromhex(first).decode() or envelope.id
            for envelope, first in zip(jobs, answer.split(","), strict=True)
        ]


def jobs_table(schema: str | None) -> str:
    """Return the name of the queues' table in SQL."""
    return f"{quoted(schema)}.consumer_jobs" if schema else "consumer_jobs"


def qualified(statement: str, schema: str | None) -> str:
    """Fill in the schema of a generated statement."""
    return statement.replace("{schema}.", f"{quoted(schema)}." if schema else "")


def quoted(schema: str) -> str:
    """Return a schema's name in SQL.

    With Unicode escapes, neither client_encoding nor placeholders change it.
    """
    escaped = re.sub(r"[^A-Za-z0-9_]", lambda c: f"\\+{ord(c[0]):06x}", schema)
    return f'U&"{escaped}"'


def _is_missing_table(error: BaseException) -> bool:
    """Look at the driver's error, which Django and SQLAlchemy wrap."""
    codes = [getattr(error, name, None) for name in ("sqlstate", "pgcode")]
    codes += [a.get("C") for a in error.args if isinstance(a, dict)]  # pg8000
    if any(code in _NOT_MIGRATED for code in codes):
        return True
    return error.__cause__ is not None and _is_missing_table(error.__cause__)
