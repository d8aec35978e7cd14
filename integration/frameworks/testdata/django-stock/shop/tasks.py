"""The tasks of a project that knows nothing of consumer."""

import os
import sys
import time

from .framework import TaskContext, task

RELEASE = "release-1"


def note(*words: object) -> None:
    with open(os.environ["LEDGER"], "a") as ledger:
        ledger.write(" ".join(map(str, [os.environ["APP"], RELEASE, *words])) + "\n")


@task
def order(app: str, number: int) -> None:
    note("order", app, number)


@task
def long(seconds: float) -> None:
    note("long-start")
    time.sleep(seconds)
    note("long-end")


@task
def echo(*args: object, **kwargs: object) -> object:
    return [args, kwargs]


@task(takes_context=True)
async def attempt(context: TaskContext) -> int:
    return context.attempt


@task
def fail(text: str) -> None:
    raise LookupError(text)


@task
def leave() -> None:
    sys.exit("left")


@task
def not_json() -> object:
    return object()


@task(takes_context=True)
def post(context: TaskContext, account: int, entry: int) -> None:
    if entry == 3 and context.attempt == 1:
        raise OSError("the bank is away")
    note("posted", account, entry)
