"""Handlers for the tests of concurrency, cancellation, logging and a worker's life."""

import asyncio
import json
import logging
import os
import sys
import threading
import time
from pathlib import Path

from goconsumer import Fail, Job, Next, Split, Worker

logging.basicConfig(level=logging.DEBUG, format="%(message)s")
logging.getLogger("asyncio").setLevel(logging.WARNING)
worker = Worker()
arrived: list[str] = []


def note(job: Job, event: str) -> None:
    """Leave a file for the test to find."""
    Path(f"{job.id}.{event}").write_text(f"{os.getpid()} {job.cancelled}")


if "--middleware" in sys.argv:

    @worker.use
    async def outer(job: Job, next: Next) -> object:
        try:
            return await next()
        finally:
            note(job, "outer")

    @worker.use
    def inner(job: Job, next: Next) -> object:
        try:
            return next()
        finally:
            note(job, "inner")


worker.handle("pid")(lambda _: os.getpid())
worker.handle("echo")(lambda job: job.payload)
worker.handle("main")(lambda _: threading.current_thread() is threading.main_thread())
worker.handle("exit")(lambda _: sys.exit(3))


@worker.handle("meet.thread")
def meet_in_threads(job: Job) -> None:
    arrived.append(job.id)
    while len(arrived) < job.payload[0]:
        time.sleep(0.01)


@worker.handle("meet.async")
async def meet_in_tasks(job: Job) -> None:
    arrived.append(job.id)
    while len(arrived) < job.payload[0]:
        await asyncio.sleep(0.01)


@worker.handle("hang.thread")
def hang_in_a_thread(job: Job) -> None:
    try:
        note(job, "started")
        while not Path(f"{job.id}.released").exists():
            time.sleep(job.payload[0])
    except Exception:
        note(job, "caught")
    finally:
        note(job, "finally")


@worker.handle("hang.async")
async def hang_in_a_task(job: Job) -> None:
    try:
        note(job, "started")
        await asyncio.sleep(600)
    finally:
        await asyncio.sleep(0)
        note(job, "finally")


@worker.handle("log.thread")
def log_in_a_thread(job: Job) -> None:
    for _ in range(125):
        log_four_lines(job)
        time.sleep(0.001)
    print(job.id, "info", end="")


@worker.handle("log.async")
async def log_in_a_task(job: Job) -> None:
    for _ in range(125):
        log_four_lines(job)
        await asyncio.sleep(0.001)
    print(job.id, "info", end="")


def log_four_lines(job: Job) -> None:
    logging.info("%s info", job.id)
    logging.error("%s error\nin two lines", job.id)
    print(job.id, "warn", file=sys.stderr)
    print(json.dumps({"event": f"{job.id} error", "level": "ERROR"}))


@worker.handle("retire")
def retire(_: Job) -> int:
    worker.retire("the cache is stale")
    return os.getpid()


@worker.handle("breakpoint")
def stop(_: Job) -> str:
    breakpoint()
    return "went on"


@worker.handle_bulk("bulk")
def bulk(jobs: list[Job]) -> list[object]:
    if any(job.payload == ["split"] for job in jobs):
        raise Split(Fail("the whole call failed"))
    for job in jobs:
        job.log(f"for {job.id}")
    return [Fail("refused") if job.payload == ["fail"] else len(jobs) for job in jobs]


worker.handle_bulk("bulk.large")(lambda jobs: ["x" * 1_000_000 for _ in jobs])

if "--event-loop" in sys.argv:
    asyncio.run(worker.run_async())
else:
    worker.run()
