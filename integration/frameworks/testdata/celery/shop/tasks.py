"""The shop's tasks."""

# mypy: allow-untyped-decorators

import os
import re
import signal
import time
from contextlib import suppress
from typing import Any

from celery import Task, shared_task, signals
from celery.exceptions import Ignore, Reject, SoftTimeLimitExceeded

RELEASE = "release-1"
seen_signals: list[str] = []


def note(*words: object) -> None:
    with open(os.environ["LEDGER"], "a") as ledger:
        ledger.write(" ".join(map(str, [os.environ["APP"], RELEASE, *words])) + "\n")


def count_run(task: Task) -> int:
    """Return how often a task with this id has started."""
    note("run", task.request.id)
    with open(os.environ["LEDGER"]) as ledger:
        return ledger.read().count(f"run {task.request.id}\n")


def on_start(signal: Any, **_: object) -> None:  # noqa: ANN401
    seen_signals.append(signal.name)


def on_task(signal: Any, **details: Any) -> None:  # noqa: ANN401
    task_id = details.get("task_id") or details["request"].id
    note("signal", task_id, signal.name)


def on_ready(**_: object) -> None:
    note("ready")


signals.celeryd_init.connect(on_start)
signals.worker_init.connect(on_start)
signals.celeryd_after_setup.connect(on_start)
signals.worker_process_init.connect(on_start)
signals.worker_ready.connect(on_ready)
signals.task_prerun.connect(on_task)
signals.task_retry.connect(on_task)
signals.task_failure.connect(on_task)
signals.task_revoked.connect(on_task)


@shared_task(ignore_result=True)
def order(app: str, number: int) -> None:
    note("order", app, number)


@shared_task(ignore_result=True)
def long(seconds: float) -> None:
    note("long-start")
    time.sleep(seconds)
    note("long-end")


@shared_task
def add(a: int, b: int) -> int:
    return a + b


@shared_task
def total(numbers: list[int]) -> int:
    return sum(numbers)


@shared_task
def show(*args: object, **kwargs: object) -> str:
    return repr((args, kwargs))


@shared_task
def now() -> float:
    return time.time()


@shared_task(rate_limit="2/s")
def limited() -> float:
    return time.time()


@shared_task
def start_signals() -> list[str]:
    return seen_signals


@shared_task(bind=True)
def request(self: Task) -> list[object]:
    r = self.request
    route = [r.delivery_info[name] for name in ("exchange", "routing_key", "priority")]
    return [r.id, r.root_id, r.correlation_id, r.headers["tenant"], r.hostname, route]


@shared_task(bind=True, max_retries=2)
def flaky(self: Task, failures: int, countdown: float = 0) -> int:
    if count_run(self) <= failures:
        raise self.retry(exc=LookupError("not yet"), countdown=countdown)
    return int(self.request.retries)


@shared_task(bind=True, autoretry_for=[KeyError], default_retry_delay=0, max_retries=1)
def fail(self: Task, *_: object, retried: bool = False) -> None:
    count_run(self)
    raise KeyError("missing") if retried else ValueError("wrong")


@shared_task(bind=True)
def fail_once(self: Task, value: object) -> object:
    if count_run(self) == 1:
        raise ValueError("the first run")
    return value


@shared_task
def on_error(request: Any, error: Exception, _traceback: object) -> None:  # noqa: ANN401
    note("signal", request.id, f"errback-{type(error).__name__}")


@shared_task(bind=True)
def replaced(self: Task) -> None:
    raise self.replace(add.s(20, 22))


@shared_task(bind=True)
def ignored(self: Task) -> None:
    self.update_state(state="FAILURE", meta=OSError("by hand"))
    raise Ignore


@shared_task(bind=True, acks_late=True)
def rejected(self: Task) -> int:
    runs = count_run(self)
    if runs == 1:
        raise Reject("again", requeue=True)
    return runs


def die_once(self: Task) -> int:
    runs = count_run(self)
    if runs == 1:
        os.kill(os.getpid(), signal.SIGKILL)
    return runs


killed = shared_task(name="killed", bind=True)(die_once)
killed_late = shared_task(name="killed_late", bind=True, acks_late=True)(die_once)
killed_requeued = shared_task(
    name="killed_requeued", bind=True, acks_late=True, reject_on_worker_lost=True
)(die_once)


@shared_task(soft_time_limit=0.3)
def soft(holds_lock: bool) -> str:
    try:
        re.match("(a+)+$", "a" * 60 + "b") if holds_lock else time.sleep(600)
    except SoftTimeLimitExceeded:
        return "cleaned up"
    return "not interrupted"


@shared_task(bind=True, time_limit=0.5)
def hard(self: Task, stubborn: bool) -> None:
    count_run(self)
    if stubborn:
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1, signal.SIGTERM])
    time.sleep(600)


@shared_task(ignore_result=True)
def post(account: int, entry: int) -> None:
    time.sleep(0.3 if entry == 0 else 0)
    note("posted", account, entry)


@shared_task(time_limit=0.5)
def hard_caught() -> None:
    with suppress(BaseException):
        time.sleep(600)


def reject_first_delivery(self: Task) -> int:
    runs = count_run(self)
    if not self.request.delivery_info["redelivered"] and runs < 10:
        raise Reject("again", requeue=True)
    return runs


late = {"bind": True, "acks_late": True}
picky = shared_task(name="picky", **late)(reject_first_delivery)
picky_limited = shared_task(name="slow", rate_limit=1, **late)(reject_first_delivery)


@shared_task(acks_late=True)
def refused(_text: str) -> None:
    raise Reject("never", requeue=False)


@shared_task(bind=True)
def header(self: Task, name: str) -> str:
    return repr(self.request.headers[name])
