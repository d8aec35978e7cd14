"""Uses the application as its pages would. See pythonApp for the commands."""

import json
import os
import sys
import time
from datetime import date, datetime, timezone
from decimal import Decimal
from pathlib import Path
from uuid import UUID, uuid4

from celery import chain, chord, group
from celery.result import AsyncResult
from shop import tasks
from shop.celery import app

PATIENCE_S = 90


def end_of(result: AsyncResult) -> list[object]:
    value = result.get(timeout=PATIENCE_S, propagate=False)
    if isinstance(value, BaseException):
        return [result.state, type(value).__name__]
    return [result.state, value]


def noted(*words: str) -> list[str]:
    """Return the rest of each line of the ledger that has these words."""
    lines = Path(os.environ["LEDGER"]).read_text().splitlines()
    text = " ".join(words)
    return [line.partition(text)[2].strip() for line in lines if text in line]


def await_note(*words: str) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while not noted(*words):
        assert time.monotonic() < deadline, f"the ledger lacks {words}"
        time.sleep(0.05)


def observe_results() -> dict[str, object]:
    moment = datetime(2030, 1, 2, 3, 4, tzinfo=timezone.utc)
    typed = (date(2030, 1, 2), moment, Decimal("19.99"), UUID(int=7), b"\xff", 2**70)
    past = datetime(2020, 1, 1, tzinfo=timezone.utc).isoformat()
    failing = [tasks.add.s(1, 1), tasks.fail.s()]
    results = {
        "types": tasks.show.delay(*typed, nan=float("nan"), text="世😀"),
        "pickle": tasks.show.apply_async([{1}], serializer="pickle"),
        "compressed": tasks.show.apply_async(["x"], compression="gzip"),
        "priority": tasks.add.apply_async([1, 2], priority=7),
        "start_signals": tasks.start_signals.delay(),
        "retry": tasks.flaky.delay(2),
        "retry_later": tasks.flaky.delay(1, countdown=2),
        "retry_exhausted": tasks.flaky.delay(9),
        "autoretry": tasks.fail.delay(retried=True),
        "failure": tasks.fail.apply_async(link_error=tasks.on_error.s()),
        "unknown": app.send_task("shop.tasks.missing"),
        "chain": chain(tasks.add.s(1, 2), tasks.add.s(3), tasks.add.s(4))(),
        "chain_retry": chain(tasks.flaky.s(1), tasks.add.s(10))(),
        "chord": chord([tasks.add.s(n, n) for n in range(5)])(tasks.total.s()),
        "chord_failure": chord(failing)(tasks.total.s()),
        "replace": tasks.replaced.delay(),
        "ignore": tasks.ignored.delay(),
        "reject": tasks.rejected.delay(),
        # With the option expires, RabbitMQ itself would drop the message.
        "expired": tasks.add.apply_async([1, 2], headers={"expires": past}),
        "soft": tasks.soft.delay(False),
        "soft_in_c": tasks.soft.delay(True),
    }
    seen: dict[str, object] = {name: end_of(each) for name, each in results.items()}
    for name in ("retry", "retry_exhausted", "autoretry", "failure", "reject"):
        seen[f"{name}_runs"] = len(noted("run", results[name].id))
    await_note(results["failure"].id, "task_failure")
    await_note(results["expired"].id, "task_revoked")
    for name in ("retry", "failure", "expired"):
        seen[f"{name}_signals"] = sorted(noted("signal", results[name].id))
    seen["group"] = group(tasks.add.s(n, 1) for n in range(3))().get(PATIENCE_S)
    return seen


def observe_lost_workers() -> dict[str, object]:
    """These tasks end their worker, so they run one after the other."""
    seen: dict[str, object] = {}
    for name, signature in {
        "killed": tasks.killed.s(),
        "killed_late": tasks.killed_late.s(),
        "killed_requeued": tasks.killed_requeued.s(),
        "hard": tasks.hard.s(False),
        "hard_stubborn": tasks.hard.s(True),
    }.items():
        result = signature.delay()
        seen[name] = [*end_of(result), len(noted("run", result.id))]
    return seen


def observe_request() -> list[object]:
    task_id = str(uuid4())
    result = tasks.request.apply_async(task_id=task_id, headers={"tenant": {"id": 7}})
    return ["ID" if each == task_id else each for each in result.get(PATIENCE_S)]


def observe_times() -> dict[str, object]:
    sent = time.time()
    later = tasks.now.apply_async(countdown=2)
    starts = group(tasks.limited.s() for _ in range(4))().get(PATIENCE_S)
    return {
        "countdown_is_kept": later.get(PATIENCE_S) >= sent + 2,
        "rate_limit_is_kept": max(starts) >= sent + 1.5,
    }


def load(stop: str) -> int:
    number = 0
    while not os.path.exists(stop):
        number += 1
        tasks.order.delay(os.environ["APP"], number)
        time.sleep(0.05)
    return number


if sys.argv[1] == "load":
    print(load(sys.argv[2]))
elif sys.argv[1] == "long":
    tasks.long.delay(float(sys.argv[2]))
elif sys.argv[1] == "observe":
    seen = observe_results() | observe_times() | observe_lost_workers()
    seen["request"] = observe_request()
    seen["worker_ready"] = len(noted(os.environ["APP"], tasks.RELEASE, "ready"))
    print(json.dumps(seen))
elif sys.argv[1] == "send":
    options = json.loads(sys.argv[3])
    print(app.send_task(sys.argv[2], **options).id)
elif sys.argv[1] == "result":
    print(json.dumps(end_of(AsyncResult(sys.argv[2]))))
