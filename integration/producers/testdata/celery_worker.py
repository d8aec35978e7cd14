"""Runs a Celery worker until SIGTERM: celery_worker.py URL QUEUE LEDGER TASK...

It prints "ready" once it consumes. Each run of one of the named tasks appends a line
{"task", "id", "args", "kwargs", "retries"} to the file LEDGER. Celery logs other
messages to stderr and discards them.
"""

import json
import sys
from typing import Any

from celery import Celery, Task, signals


def main(url: str, queue: str, ledger: str, *tasks: str) -> None:
    def record(task: Task[Any, Any], /, *args: object, **kwargs: object) -> None:
        run = {
            "task": task.name,
            "id": task.request.id,
            "args": args,
            "kwargs": kwargs,
            "retries": task.request.retries,
        }
        with open(ledger, "a") as file:
            file.write(json.dumps(run, default=str) + "\n")

    def announce(**_: object) -> None:
        print("ready", flush=True)

    app = Celery(broker=url)
    app.conf.update(
        task_default_queue=queue,
        worker_enable_remote_control=False,
        worker_prefetch_multiplier=1,  # leaves messages for the queue's other consumers
        worker_redirect_stdouts=False,
    )
    for name in tasks:
        app.task(name=name, bind=True)(record)
    signals.worker_ready.connect(announce)
    alone = ["--without-gossip", "--without-mingle", "--without-heartbeat"]
    app.worker_main(["--quiet", "worker", "--pool=solo", *alone])


if __name__ == "__main__":
    main(*sys.argv[1:])
