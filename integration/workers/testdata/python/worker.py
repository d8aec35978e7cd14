"""The handlers of the shared library tests."""

import asyncio
import json
import os
import subprocess
import sys
from datetime import UTC, datetime

from goconsumer import Defer, Discard, Fail, Hold, Job, Retry, Worker

worker = Worker()
worker.map_error(LookupError, Discard)
worker.handle("echo")(lambda job: job.payload)
worker.handle("fields")(lambda j: [j.id, j.type, j.attempt, j.meta["tenant"]])
worker.handle("route.*")(lambda _: "short")
worker.handle("route.a.*")(lambda _: "long")
worker.handle("route.a.b")(lambda _: "exact")
worker.handle("mapped")(lambda job: job.payload["missing"])
worker.handle("stdin")(lambda _: sys.stdin.read())
worker.handle("date")(lambda _: datetime(2026, 1, 2, 3, 4, 5, tzinfo=UTC))
worker.handle("numbers")(lambda _: [2**53 + 1, float("nan"), float("inf")])


@worker.handle("circular")
def circular(_: Job) -> object:
    value: list[object] = []
    value.append(value)
    return value


@worker.handle("async")
async def later(job: Job) -> str:
    await asyncio.sleep(0.001)
    if job.attempt == 1:
        raise OSError("rejected")
    return "awaited"


@worker.handle("throw")
def throw(job: Job) -> None:
    outcomes = {o.__name__: o for o in (Retry, Defer, Hold, Fail, Discard)}
    raise outcomes[job.payload[0]]("chosen", delay_ms=3_600_000)


@worker.handle("report")
def report(job: Job) -> None:
    job.progress(1, 4, {"step": "render"})
    job.log("two\nlines")
    raise Defer(delay_ms=3_600_000)


@worker.handle("noisy")
def noisy(job: Job) -> None:
    line = json.dumps({"jobId": job.id, "status": "success", **job.payload})
    print(line)
    subprocess.run(["echo", line], check=True)
    os.write(1, f"{line}\nunfinished".encode())
    raise OSError("after the noise")


@worker.handle("wrapped")
def wrapped(_: Job) -> None:
    raise OSError("outer") from OSError("the inner error")


@worker.handle("deep")
def deep(job: Job, depth: int = 50) -> None:
    if depth == 0:
        raise OSError("the cause")
    (lambda: deep(job, depth - 1))()  # a traceback folds identical frames


if "--event-loop" in sys.argv:
    asyncio.run(worker.run_async())
else:
    worker.run()
