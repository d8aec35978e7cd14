"""Publishes through the outbox table, in the application's own transaction."""

import base64
from collections.abc import Iterable, Sequence
from typing import Any

from ._envelope import Envelope, chunks
from ._sql import DIALECTS, FROM_BASE64, Dialect, session_of
from .publisher import JobRef, NewJob

_MAX_PROCESS_BYTES = 255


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
        self._session = session_of(connection, "Outbox")
        self._process = process
        names = [dialect] if dialect else self._session.names()
        known = [DIALECTS[name] for name in names if name in DIALECTS]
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
        text = "{}" if is_ascii else FROM_BASE64[self._dialect]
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
