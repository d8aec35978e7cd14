"""A worker that keeps a connection and uses no hook. argv: django|psycopg PORT"""

import sys

import django
import psycopg
from django.conf import settings
from django.db import connection
from goconsumer import Job, Worker

kind, port = sys.argv[1:]
worker = Worker()
if kind == "django":
    server = {"HOST": "127.0.0.1", "PORT": port, "USER": "test", "NAME": "postgres"}
    engine = {"ENGINE": "django.db.backends.postgresql"}
    settings.configure(DATABASES={"default": engine | server})
    django.setup()
else:
    own = psycopg.connect(f"postgres://test@127.0.0.1:{port}/postgres", autocommit=True)


@worker.handle("query")
def query(_: Job) -> object:
    with connection.cursor() if kind == "django" else own.cursor() as cursor:
        cursor.execute("SELECT pg_backend_pid()")
        return cursor.fetchone()


worker.run()
