"""Reads tracking records from PostgreSQL, in the form that the REST API gives them."""

import ast
import json
from typing import Any

from django.db.backends.base.base import BaseDatabaseWrapper

from .._records_layout import ANY_RECORD, MAY_READ, NEWEST_RECORD
from ..postgres_queue import qualified

# This character precedes a text that is stored quoted, such as one with NUL.
_QUOTED = "\ufffd"


class Records:
    """Is empty if the table is missing, or if the user may not read it."""

    def __init__(self, connection: BaseDatabaseWrapper, schema: str | None) -> None:
        self._connection = connection
        self._schema = schema
        self._is_readable = self._first(MAY_READ, [schema or None])

    def is_empty(self) -> bool:
        return not self._is_readable or not self._first(ANY_RECORD, [])

    def get(self, job_id: str) -> dict[str, Any] | None:
        """Return the newest record of a job."""
        if not self._is_readable:
            return None
        row = self._first(NEWEST_RECORD, [job_id])
        if not row:
            return None
        record: dict[str, Any] = json.loads(row[0])
        envelope = _parse(row[1]) or {}
        record["payload"] = envelope.get("payload") if record["has_payload"] else None
        record["meta"] = envelope.get("meta")
        record["result"] = _parse(row[2])
        for part in [record, *(record["attempts"] or [])]:
            if part.get("error", "").startswith(_QUOTED + '"'):
                part["error"] = ast.literal_eval(part["error"][1:])
        return record

    def _first(self, query: str, arguments: list[str | None]) -> tuple[Any, ...] | None:
        with self._connection.cursor() as cursor:
            cursor.execute(qualified(query, self._schema), arguments)
            row = cursor.fetchone()
        return tuple(row) if row else None


def _parse(column: bytes | memoryview | None) -> Any:  # noqa: ANN401 (JSON)
    return json.loads(bytes(column).decode(errors="replace")) if column else None
