"""Runs a Celery application on a consumer host, with `celery -A APP consumer`."""
