"""Reads tracking records from PostgreSQL, in the form that the REST API gives them."""

import ast
import json
from typing import Any

from django.db.backends.base.base import BaseDatabaseWrapper

from ..postgres_queue import quoted

# The exact columns have the values that PostgreSQL's json cannot hold.
_SELECT = """
    SELECT json_build_object(
        'id', id, 'type', type, 'state', state, 'attempts', attempts,
        'error', coalesce(error, ''), 'reason', reason, 'has_payload', has_payload,
        'created_at', created_at, 'finished_at', finished_at
    )::text,
    coalesce(exact_job, convert_to(job::text, 'UTF8')),
    coalesce(exact_result, convert_to(result::text, 'UTF8'))
    FROM {} WHERE id = %s AND NOT removed ORDER BY seq DESC LIMIT 1
"""
# This character precedes a text that is stored quoted, such as one with NUL.
_QUOTED = "\ufffd"


class Records:
    """Is empty if the table is missing, or if the user may not read it."""

    def __init__(self, connection: BaseDatabaseWrapper, schema: str | None) -> None:
        self._connection = connection
        name = "consumer_tracking_records"
        self._table = f"{quoted(schema)}.{name}" if schema else name
        # A query that fails would end the application's transaction.
        self._is_readable = self._first(
            "SELECT true FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace "
            "WHERE relname = %s AND has_table_privilege(c.oid, 'SELECT') "
            "AND coalesce(nspname = %s, pg_table_is_visible(c.oid))",
            [name, schema or None],
        )

    def is_empty(self) -> bool:
        query = f"SELECT true FROM {self._table} LIMIT 1"
        return not self._is_readable or not self._first(query, [])

    def get(self, job_id: str) -> dict[str, Any] | None:
        """Return the newest record of a job."""
        if not self._is_readable:
            return None
        row = self._first(_SELECT.format(self._table), [job_id])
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
            cursor.execute(query, arguments)
            row = cursor.fetchone()
        return tuple(row) if row else None


def _parse(column: bytes | memoryview | None) -> Any:  # noqa: ANN401 (JSON)
    return json.loads(bytes(column).decode(errors="replace")) if column else None
