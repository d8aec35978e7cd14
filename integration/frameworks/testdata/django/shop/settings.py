"""The shop runs on Django 6, and on Django 5.2 with django-tasks."""

import os

import django
import redis
import sentry_sdk

from .sentry import FileTransport

SECRET_KEY = "for tests"
ALLOWED_HOSTS = ["127.0.0.1"]
ROOT_URLCONF = "shop.urls"
INSTALLED_APPS = ["shop", "goconsumer.django"]
if django.VERSION < (6, 0):
    INSTALLED_APPS.append("django_tasks")

# The server is in the PG variables. Connections are kept, without health checks.
DATABASES: dict[str, dict[str, object]] = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": "postgres",
        "CONN_MAX_AGE": None,
    }
}
if "POOL" in os.environ:
    DATABASES["default"] |= {"CONN_MAX_AGE": 0, "OPTIONS": {"pool": {"min_size": 1}}}

BACKENDS: dict[str, dict[str, object]] = {
    "default": {},
    "rest": {"PUBLISH": "rest"},
}
if "REDIS_URL" in os.environ:
    client = redis.from_url(os.environ["REDIS_URL"])
    BACKENDS["redis"] = {"PUBLISH": "redis", "REDIS": client}
else:
    BACKENDS["default"] |= {"PUBLISH": "postgres", "SCHEMA": "Jobs"}

TASKS = {
    alias: {
        "BACKEND": "goconsumer.django.backend.ConsumerBackend",
        "QUEUES": ["app"],
        "OPTIONS": {"URL": os.environ["CONSUMER_URL"], **options},
    }
    for alias, options in BACKENDS.items()
}

sentry_sdk.init(dsn="http://key@127.0.0.1/1", transport=FileTransport)
