"""The application's database connection, for the publishers that insert jobs."""

import inspect
from collections.abc import Mapping
from contextlib import closing
from typing import Any, Literal

Dialect = Literal["postgresql", "mysql"]

# By the name that Django or SQLAlchemy gives the database, or by the driver's package.
DIALECTS: dict[str, Dialect] = {
    "postgresql": "postgresql",
    "psycopg": "postgresql",
    "psycopg2": "postgresql",
    "pg8000": "postgresql",
    "mysql": "mysql",
    "mariadb": "mysql",
    "MySQLdb": "mysql",
    "pymysql": "mysql",
}
# The session's character set may lack characters, so other text than ASCII is encoded.
FROM_BASE64 = {
    "mysql": "convert(from_base64({}) USING utf8mb4)",
    "postgresql": "convert_from(decode({}, 'base64'), CASE getdatabaseencoding() "
    "WHEN 'UTF8' THEN 'UTF8' ELSE pg_client_encoding() END)",
}
_PLACEHOLDERS = {
    "format": "%s",
    "pyformat": "%s",
    "qmark": "?",
    "numeric_dollar": "${}",
}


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

    def select_text(self, statement: str, arguments: list[object]) -> str:
        with closing(self._connection.cursor()) as cursor:
            cursor.execute(statement.replace("{}", "%s"), arguments)
            row = cursor.fetchone()
        [text] = row.values() if isinstance(row, Mapping) else row
        return str(text)


class _SqlAlchemy:
    """A Session or Connection. A statement has {} for each argument."""

    def __init__(self, source: Any) -> None:  # noqa: ANN401 (duck typing)
        self._source = source
        self._is_session = hasattr(source, "get_bind")
        self._dialect = (source.get_bind() if self._is_session else source).dialect

    def names(self) -> list[str]:
        return [self._dialect.name]

    def execute(self, statement: str, arguments: list[object]) -> None:
        self._run(statement, arguments)

    def select_text(self, statement: str, arguments: list[object]) -> str:
        return str(self._run(statement, arguments).scalar_one())

    def _run(self, statement: str, arguments: list[object]) -> Any:  # noqa: ANN401
        placeholder = _PLACEHOLDERS.get(self._dialect.paramstyle)
        if not placeholder:
            raise ValueError(f"paramstyle {self._dialect.paramstyle} is not supported")
        numbered = (placeholder.format(n + 1) for n in range(len(arguments)))
        # A Session has another connection in each transaction.
        connection = self._source.connection() if self._is_session else self._source
        return connection.exec_driver_sql(statement.format(*numbered), tuple(arguments))


def session_of(connection: Any, publisher: str) -> _Cursors | _SqlAlchemy:  # noqa: ANN401
    """Wrap a connection. publisher is named in the errors."""
    kind = type(connection).__name__
    methods = (getattr(connection, name, None) for name in ("commit", "execute"))
    if any(map(inspect.iscoroutinefunction, methods)):
        raise TypeError(
            f"{publisher} blocks, so it cannot use {kind}: with SQLAlchemy, call it "
            "inside run_sync"
        )
    if hasattr(connection, "get_bind") or hasattr(connection, "exec_driver_sql"):
        return _SqlAlchemy(connection)
    if not hasattr(connection, "cursor"):
        raise TypeError(
            f"{publisher} needs the connection of a transaction, not {kind}"
        )
    return _Cursors(connection)
