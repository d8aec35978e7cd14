"""Prints python_errors.json: real tracebacks, by the cause that they share.

    pip install sqlalchemy psycopg2-binary
    python python_errors.py postgresql+psycopg2://postgres@127.0.0.1/postgres > python_errors.json
"""

import asyncio
import json
import re
import sys
import traceback

from sqlalchemy import create_engine, text

LONG = ", ".join(f"name AS customer_name_{i}" for i in range(200))
errors = {}


def record(cause, call, *args):
    try:
        call(*args)
    except Exception:
        trace = re.sub(r'File "[^"]*/(site-packages|python3[.\d]*|testdata)/', 'File "/app/', traceback.format_exc().rstrip())
        errors.setdefault(cause, []).append(trace)


def query(url, sql, **parameters):
    with create_engine(url).connect() as db:
        db.execute(text("CREATE TEMP TABLE users (name text, email text NOT NULL)"))
        db.execute(text(sql), parameters)


async def call(function, *args):
    function(*args)


async def together(*tasks):
    async with asyncio.TaskGroup() as group:
        for task in tasks:
            group.create_task(task)


def bare_group():
    raise ExceptionGroup("invalid", [ValueError(f"row {i} is empty") for i in range(20)])


def wrapped_group():
    try:
        bare_group()
    except ExceptionGroup as group:
        raise RuntimeError("the import failed") from group


for db, url in (("postgres", sys.argv[1]), ("sqlite", "sqlite://")):
    record(f"{db} column", query, url, f"SELECT {LONG}, total FROM users")
    record(f"{db} table", query, url, f"SELECT {LONG} FROM orders")
insert = "INSERT INTO users VALUES (:name, NULL)"
for name in ("Ann", "Bo Li", "O'Neil (x)", "Zoë", "two\nlines", "x y " * 20):
    record("postgres null", lambda n=name: query(sys.argv[1], insert, name=n))
record("postgres table", asyncio.run, together(call(query, sys.argv[1], f"SELECT {LONG} FROM orders")))
record("key", asyncio.run, together(call({}.pop, "sku")))
record("key", asyncio.run, together(together(call({}.pop, "sku"), call(int, "x"))))
record("bare", bare_group)
record("wrapped", wrapped_group)
json.dump(errors, sys.stdout, indent=1, ensure_ascii=False)
print()
