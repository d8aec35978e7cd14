"""Applies the SQL of `consumer db migrate --print`, of which sql/ has generated copies.

It takes the same locks and records the same versions, so either may run first.
"""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from django.db import DatabaseError, transaction
from django.db.backends.base.base import BaseDatabaseWrapper
from django.db.backends.utils import CursorWrapper

from ..postgres_queue import quoted

_NAME_LINE = re.compile(r"^-- (\d{3}_\w+|comments_\w+)\n", re.MULTILINE)
_OLD_TABLES_LINE = re.compile(r"^-- Tables that only the host can convert: (.*)$", re.M)
_QUEUES_VERSIONS = "consumer_transport_migrations"
_OUTBOX_VERSIONS = "consumer_migrations"
_QUEUES_LOCK = (
    f"SELECT pg_advisory_xact_lock(hashtextextended('{_QUEUES_VERSIONS}', 0))"
)
_OUTBOX_LOCK = (
    "SELECT pg_advisory_xact_lock("
    "hashtextextended(concat('consumer:', current_schema(), ':migrate'), 0))"
)
_POSTGRES_DENIED = "42501"
_MYSQL_DENIED = (1044, 1142)


class NotMigrated(Exception):
    """The tables need the host's command, or a user with more rights."""


@dataclass
class _Script:
    preamble: str
    migrations: dict[str, str]

    @classmethod
    def read(cls, name: str) -> _Script:
        text = (Path(__file__).parent / "sql" / f"{name}.sql").read_text("utf-8")
        preamble, *rest = _NAME_LINE.split(text)
        return cls(preamble, dict(zip(rest[::2], rest[1::2], strict=True)))


def migrate_queues(connection: BaseDatabaseWrapper, schema: str | None) -> list[str]:
    """Apply the missing migrations of the PostgreSQL transport, and name them."""
    script = _Script.read("queues")
    with _transaction(connection) as cursor:
        cursor.execute(_QUEUES_LOCK)
        with _in_schema(cursor, schema):
            return _apply_queues(cursor, script)


def _apply_queues(cursor: CursorWrapper, script: _Script) -> list[str]:
    applied = _versions(cursor, _QUEUES_VERSIONS, "name")
    missing = [name for name in script.migrations if name not in applied]
    # The comments alone are missing in the schema of a later release.
    if all(name.startswith("comments_") for name in missing):
        return []
    [old_tables] = _OLD_TABLES_LINE.findall(script.preamble)
    if _tables(cursor) & set(old_tables.split()):
        raise NotMigrated("the stores of an earlier release must be converted")
    cursor.execute(script.preamble)
    for name in missing:
        cursor.execute(script.migrations[name])
    return missing


def migrate_outbox(connection: BaseDatabaseWrapper) -> list[str]:
    """Apply the missing migrations of the outbox, and name them."""
    if connection.vendor == "mysql":
        # MySQL commits each statement, and each is safe to repeat.
        with _permitted(), connection.cursor() as cursor:
            return _apply_outbox(cursor, "mysql")
    with _transaction(connection) as cursor:
        cursor.execute(_OUTBOX_LOCK)
        return _apply_outbox(cursor, "postgres")


def _apply_outbox(cursor: CursorWrapper, dialect: str) -> list[str]:
    script = _Script.read(f"outbox_{dialect}")
    applied = _versions(cursor, _OUTBOX_VERSIONS, "version")
    missing = [name for name in script.migrations if int(name[:3]) not in applied]
    if not missing:
        return []
    text = script.preamble + "".join(script.migrations[name] for name in missing)
    for statement in text.strip().split(";\n") if dialect == "mysql" else [text]:
        cursor.execute(statement)
    return missing


def _versions(cursor: CursorWrapper, table: str, column: str) -> set[object]:
    if table not in _tables(cursor):
        return set()
    cursor.execute(f"SELECT {column} FROM {table}")
    return {row[0] for row in cursor.fetchall()}


def _tables(cursor: CursorWrapper) -> set[str]:
    if cursor.db.vendor == "mysql":
        cursor.execute("SHOW TABLES")
    else:
        # Django's introspection reads a cache, which can miss the lock's last holder.
        cursor.execute(
            "SELECT tablename FROM pg_tables "
            "WHERE schemaname = ANY (current_schemas(false))"
        )
    return {row[0] for row in cursor.fetchall()}


@contextmanager
def _in_schema(cursor: CursorWrapper, schema: str | None) -> Iterator[None]:
    """Create a schema if it is missing, and use it for unqualified names."""
    if not schema:
        yield
        return
    # CREATE SCHEMA IF NOT EXISTS needs a permission even if the schema exists.
    cursor.execute("SELECT FROM pg_namespace WHERE nspname = %s", [schema])
    if not cursor.rowcount:
        cursor.execute(f"CREATE SCHEMA {quoted(schema)}")
    cursor.execute("SELECT current_setting('search_path')")
    [before] = cursor.fetchone()
    cursor.execute(f"SET LOCAL search_path = {quoted(schema)}")
    yield
    # The transaction may be a test's, which goes on.
    cursor.execute("SELECT set_config('search_path', %s, true)", [before])


@contextmanager
def _transaction(connection: BaseDatabaseWrapper) -> Iterator[CursorWrapper]:
    with _permitted(), transaction.atomic(connection.alias):
        with connection.cursor() as cursor:
            yield cursor


@contextmanager
def _permitted() -> Iterator[None]:
    """A user who may only insert jobs must still be able to migrate its own tables."""
    try:
        yield
    except DatabaseError as error:
        codes = [getattr(error.__cause__, name, "") for name in ("sqlstate", "pgcode")]
        if _POSTGRES_DENIED in codes or error.args[0] in _MYSQL_DENIED:
            cause = str(error).partition("\n")[0]
            raise NotMigrated(f"cannot migrate the tables ({cause})") from error
        raise
