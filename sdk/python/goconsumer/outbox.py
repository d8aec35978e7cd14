"""Publishes through the outbox table, in the application's own transaction."""

import base64
import inspect
from collections.abc import Iterable, Sequence
from contextlib import closing
from typing import Any, Literal

from ._envelope import Envelope, chunks
from .publisher import JobRef, NewJob

Dialect = Literal["postgresql", "mysql"]

_MAX_PROCESS_BYTES = 255
# By the name that Django or SQLAlchemy gives the database, or by the driver's package.
_DIALECTS: dict[str, Dialect] = {
    "postgresql": "postgresql",
    "psycopg": "postgresql",
    "psycopg2": "postgresql",
    "pg8000": "postgresql",
    "mysql": "mysql",
    "mariadb": "mysql",
    "MySQLdb": "mysql",
    "pymysql": "mysql",
}
_PLACEHOLDERS = {
    "format": "%s",
    "pyformat": "%s",
    "qmark": "?",
    "numeric_dollar": "${}",
}
# The session's character set may lack characters, so other text than ASCII is encoded.
_FROM_BASE64 = {
    "mysql": "convert(from_base64({}) USING utf8mb4)",
    "postgresql": "convert_from(decode({}, 'base64'), CASE getdatabaseencoding() "
    "WHEN 'UTF8' THEN 'UTF8' ELSE pg_client_encoding() END)",
}


class Outbox:
    """Inserts jobs, which a host publishes once the transaction has committed.

    It never commits or rolls back. A failed insert raises the driver's own error.
    """

    def __init__(
        self,
        connection: Any,  # noqa: ANN401 (duck typing)
        process: str | None = None,
        *,
        dialect: Dialect | None = None,
    ) -> None:
        """Use a DB-API or Django connection, or a SQLAlchemy Session or Connection.

        process is for jobs that name none. dialect is for a driver that is unknown.
        """
        self._session = _session_of(connection)
        self._process = process
        names = [dialect] if dialect else self._session.names()
        known = [_DIALECTS[name] for name in names if name in _DIALECTS]
        if not known:
            raise ValueError(
                f"the outbox needs PostgreSQL or MySQL, not {names[0]}: if the "
                'connection is to one of them, pass dialect="postgresql" or "mysql"'
            )
        self._dialect = known[0]

    def publish(self, job: NewJob) -> JobRef:
        """Insert one job."""
        return self.publish_batch([job])[0]

    def publish_batch(self, jobs: Iterable[NewJob]) -> list[JobRef]:
        """Insert any number of jobs, or none if one of them is invalid."""
        checked = [(self._process_of(job), Envelope.of(job)) for job in jobs]
        rows = [(name.encode(), job.encode(), job.delay_ms) for name, job in checked]
        for chunk in chunks([body for _, body, _ in rows]):
            self._insert(rows[chunk])
        return [JobRef(job.id, process) for process, job in checked]

    def _process_of(self, job: NewJob) -> str:
        process = job.process or self._process
        if not process:
            raise ValueError("the outbox needs a process: pass it to Outbox or NewJob")
        if len(process.encode()) > _MAX_PROCESS_BYTES:
            raise ValueError(f"the process name exceeds {_MAX_PROCESS_BYTES} bytes")
        return process

    def _insert(self, rows: Sequence[tuple[bytes, bytes, int]]) -> None:
        is_ascii = all(
            process.isascii() and body.isascii() for process, body, _ in rows
        )
        text = "{}" if is_ascii else _FROM_BASE64[self._dialect]
        values = ",".join([f"({text},{text},{{}})"] * len(rows))
        arguments: list[object] = []
        for process, body, delay_ms in rows:
            for value in (process, body):
                arguments.append(
                    (value if is_ascii else base64.b64encode(value)).decode()
                )
            arguments.append(delay_ms)
        statement = (
            f"INSERT INTO consumer_outbox (process, job, delay_ms) VALUES {values}"
        )
        self._session.execute(statement, arguments)


class _Cursors:
    """A DB-API or Django connection. A statement has {} for each argument."""

    def __init__(self, connection: Any) -> None:  # noqa: ANN401 (duck typing)
        self._connection = connection

    def names(self) -> list[str]:
        vendor = getattr(self._connection, "vendor", None)
        classes = type(self._connection).__mro__
        return [vendor] if vendor else [c.__module__.partition(".")[0] for c in classes]

    def execute(self, statement: str, arguments: list[object]) -> None:
        with closing(self._connection.cursor()) as cursor:
            cursor.execute(statement.replace("{}", "%s"), arguments)


class _SqlAlchemy:
    """A Session or Connection. A statement has {} for each argument."""

    def __init__(self, source: Any) -> None:  # noqa: ANN401 (duck typing)
        self._source = source
        self._is_session = hasattr(source, "get_bind")
        self._dialect = (source.get_bind() if self._is_session else source).dialect

    def names(self) -> list[str]:
        return [self._dialect.name]

    def execute(self, statement: str, arguments: list[object]) -> None:
        placeholder = _PLACEHOLDERS.get(self._dialect.paramstyle)
        if not placeholder:
            raise ValueError(f"paramstyle {self._dialect.paramstyle} is not supported")
        numbered = (placeholder.format(n + 1) for n in range(len(arguments)))
        # A Session has another connection in each transaction.
        connection = self._source.connection() if self._is_session else self._source
        connection.exec_driver_sql(statement.format(*numbered), tuple(arguments))


def _session_of(connection: Any) -> _Cursors | _SqlAlchemy:  # noqa: ANN401 (duck typing)
    kind = type(connection).__name__
    methods = (getattr(connection, name, None) for name in ("commit", "execute"))
    if any(map(inspect.iscoroutinefunction, methods)):
        raise TypeError(
            f"Outbox blocks, so it cannot use {kind}: with SQLAlchemy, call it "
            "inside run_sync"
        )
    if hasattr(connection, "get_bind") or hasattr(connection, "exec_driver_sql"):
        return _SqlAlchemy(connection)
    if not hasattr(connection, "cursor"):
        raise TypeError(f"Outbox needs the connection of a transaction, not {kind}")
    return _Cursors(connection)
