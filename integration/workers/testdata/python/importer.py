"""The import of integration/worker/import.go."""

import os
import time
from contextlib import suppress

from goconsumer import Fail, Job, Worker

FIRST_ID = 2**53 + 1
NESTED = {"a": [1, {"b": "é"}], "none": None}
CAUGHT: dict[str | None, list[type[BaseException]]] = {
    None: [],
    "exceptions": [Exception],
    "everything": [BaseException],
}

worker = Worker()


@worker.handle("play.job")
def import_rows(job: Job) -> None:
    script = job.payload["import"]
    at = job.load_checkpoint() or {"nextId": FIRST_ID, "nested": NESTED}
    if at["nested"] != NESTED:
        raise Fail("the checkpoint has changed")
    for row in range(at["nextId"] - FIRST_ID, script["rows"]):
        if script.get("fail", [])[job.attempt - 1 : job.attempt] == [row]:
            raise OSError("the script says to fail")
        time.sleep(script["ms"] / 1000)
        now = time.time_ns() // 1_000_000
        with open(os.environ["LEDGER"] + ".rows", "a") as rows:
            rows.write(f"{job.id} {row} {job.attempt} {os.getpid()} {now}\n")
        at["nextId"] += 1
        with suppress(*CAUGHT[script.get("catch")]):
            job.save_checkpoint(at, wait=script.get("wait", False))


worker.run()
