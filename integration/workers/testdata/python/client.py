"""Calls the client method in argv with the JSON on stdin, and prints the outcome."""

import json
import sys

from goconsumer import ApiError, BatchError, Client, JobFailed, JobRef, NewJob


def call(url: str, token: str, method: str) -> object:
    client, arg = Client(url, token), json.load(sys.stdin.buffer)
    if method == "publish":
        return client.publish(NewJob(**arg))
    if method == "batch":
        return client.publish_batch(NewJob(**job) for job in arg)
    job = JobRef(arg["id"], arg.get("process", ""))
    if method == "wait":
        return client.wait(job, arg.get("timeout_ms", 60_000))
    return getattr(client, method)(job)


def describe(value: object) -> object:
    if isinstance(value, ApiError):
        detail = value.duplicate_of or str(value)
        return ["ApiError", value.status, detail, value.unconfirmed]
    if isinstance(value, BatchError):
        return ["BatchError", value.results]
    if isinstance(value, JobFailed):
        return ["JobFailed", value.job["state"]]
    if isinstance(value, Exception):
        return [type(value).__name__, str(value)]
    return vars(value)


try:
    outcome = call(*sys.argv[1:])
except Exception as error:
    outcome = error
print(json.dumps(outcome, default=describe, separators=(",", ":")))
