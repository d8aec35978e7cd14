"""A Celery application with a no-op task. As a script, it publishes argv tasks.

It keeps Celery's defaults: no results, and an acknowledgement before the task runs.
"""

import os
import sys

from celery import Celery

app = Celery(broker=os.environ["REDIS_URL"])


@app.task(name="noop")  # type: ignore[untyped-decorator]
def noop(n: int) -> None:
    pass


if __name__ == "__main__":
    for n in range(int(sys.argv[1])):
        noop.delay(n)
