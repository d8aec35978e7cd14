"""The application of Celery's integration tests, for a worker outside pytest."""

import os
from importlib import import_module

from celery import Celery, signals

app = Celery(
    "celery.tests", broker=os.environ["TEST_BROKER"], backend=os.environ["TEST_BACKEND"]
)
app.conf.update(result_extended=True, timezone="UTC")
app.register_task(import_module("t.integration.tasks").ClassBasedAutoRetryTask())


def on_ready(**_: object) -> None:
    with open(os.environ["LEDGER"], "a") as ledger:
        ledger.write("ready\n")


signals.worker_ready.connect(on_ready)
