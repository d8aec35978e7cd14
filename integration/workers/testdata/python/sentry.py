"""A worker with Sentry's usual set-up. Events go to the file events.jsonl."""

import asyncio
import json
import logging

import sentry_sdk
from goconsumer import Discard, Fail, Job, Worker
from sentry_sdk.envelope import Envelope
from sentry_sdk.transport import Transport


class FileTransport(Transport):
    def capture_envelope(self, envelope: Envelope) -> None:
        event = envelope.get_event()
        if event:
            with open("events.jsonl", "a") as file:
                file.write(json.dumps(event) + "\n")


sentry_sdk.init(dsn="http://key@127.0.0.1/1", transport=FileTransport)
worker = Worker()
worker.map_error(KeyError, Discard)
worker.on_error(lambda error, job: logging.debug("noted", exc_info=error))
worker.handle("mapped")(lambda job: job.payload["missing"])


@worker.handle("chosen")
def chosen(_: Job) -> None:
    sentry_sdk.set_tag("earlier", "job")
    raise Fail("chosen")


@worker.handle("plain")
def plain(job: Job) -> None:
    raise OSError(job.id)


@worker.handle("async")
async def coroutine(job: Job) -> None:
    await asyncio.sleep(0)
    raise OSError(job.id)


worker.run()
