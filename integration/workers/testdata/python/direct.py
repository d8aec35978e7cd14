"""Publishes the jobs on stdin without a host, and prints their ids.

argv: KIND URL [OPTIONS]. With a database, it first publishes a job in a transaction
that is rolled back. It uses the outbox, unless it gets PostgresQueue's options as JSON.
"""

import asyncio
import json
import sys
from typing import Any

import django
import psycopg
import psycopg2
import pymysql
import redis
import sqlalchemy
from django.conf import settings
from django.db import connection, transaction
from goconsumer import JobRef, NewJob, Outbox, PostgresQueue, Publisher, RedisQueue
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session

kind, text, *options = sys.argv[1:]
url = sqlalchemy.make_url(text).set(query={})
is_postgres = url.drivername == "postgres"
jobs = [NewJob(**job) for job in json.load(sys.stdin.buffer)]


def publish_through(connection: Any, owner: Any = None) -> list[JobRef]:  # noqa: ANN401
    owner = owner or connection
    publisher: Publisher = (
        PostgresQueue(connection, **json.loads(options[0]))
        if options
        else Outbox(connection, "play")
    )
    publisher.publish(NewJob("rolled.back"))
    owner.rollback()
    published = publisher.publish_batch(jobs)
    owner.commit()
    return published


def with_django() -> list[JobRef]:
    server = dict(HOST=url.host, PORT=url.port, USER=url.username, NAME=url.database)
    if not is_postgres:
        pymysql.install_as_MySQLdb()
    engine = "django.db.backends." + ("postgresql" if is_postgres else "mysql")
    settings.configure(DATABASES={"default": {"ENGINE": engine, **server}})
    django.setup()
    transaction.set_autocommit(False)
    return publish_through(connection, transaction)


async def with_asyncpg() -> list[JobRef]:
    engine = create_async_engine(url.set(drivername="postgresql+asyncpg"))
    async with AsyncSession(engine) as session:
        published = await session.run_sync(publish_through)
    await engine.dispose()
    return published


def publish() -> list[JobRef]:
    if kind in ("redis", "cluster"):
        client = (redis.Redis if kind == "redis" else redis.RedisCluster).from_url(text)
        return RedisQueue(client, "play", priorities=True).publish_batch(jobs)
    if kind == "psycopg":
        return publish_through(psycopg.connect(text, client_encoding="latin1"))
    if kind == "psycopg2":
        return publish_through(psycopg2.connect(text, client_encoding="latin1"))
    if kind == "pymysql":
        server: Any = url.translate_connect_args(username="user")
        return publish_through(pymysql.connect(**server, charset="latin1"))
    if kind == "django":
        return with_django()
    if kind == "asyncpg":
        return asyncio.run(with_asyncpg())
    driver = "postgresql+psycopg" if is_postgres else "mysql+pymysql"
    engine = sqlalchemy.create_engine(url.set(drivername=driver))
    return publish_through(Session(engine) if kind == "session" else engine.connect())


print(*(job.id for job in publish()))
