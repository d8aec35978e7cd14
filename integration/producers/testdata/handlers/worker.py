"""Appends each job to the file $LEDGER, and fails while $LEDGER.fail exists."""

import json
import os

from goconsumer import Job, Retry, Worker

LEDGER = os.environ["LEDGER"]
worker = Worker()


@worker.handle("*")
def record(job: Job) -> None:
    run = {
        "jobId": job.id,
        "jobType": job.type,
        "attempt": job.attempt,
        "payload": job.payload,
        "meta": job.meta,
        "origin": job.origin,
    }
    with open(LEDGER, "a") as file:
        file.write(json.dumps(run) + "\n")
    if os.path.exists(LEDGER + ".fail"):
        raise Retry("told to fail")


worker.run()
