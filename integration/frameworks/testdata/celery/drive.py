"""Uses the application as its pages would. See pythonApp for the commands."""

import json
import os
import sys
import time
from datetime import UTC, date, datetime
from decimal import Decimal
from pathlib import Path
from typing import Any
from uuid import UUID, uuid4

from celery import chain, chord, group
from celery.result import AsyncResult
from kombu import Exchange, Queue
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
    moment = datetime(2030, 1, 2, 3, 4, tzinfo=UTC)
    typed = (date(2030, 1, 2), moment, Decimal("19.99"), UUID(int=7), b"\xff", 2**70)
    past = datetime(2020, 1, 1, tzinfo=UTC).isoformat()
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
        "redelivered": tasks.picky.delay(),
        "time_header": tasks.header.apply_async(["at"], headers={"at": moment}),
        "nested_time": tasks.header.apply_async(
            ["at"], headers={"at": {"both": [moment, "2030-01-02T03:04:00Z"]}}
        ),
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


def ask(command: str, **arguments: object) -> Any:  # noqa: ANN401
    options = {"reply": True, "limit": 1, "timeout": PATIENCE_S}
    return app.control.broadcast(command, arguments, **options)[0].popitem()[1]


def observe_revokes() -> dict[str, object]:
    """The node must have one worker, which the first task occupies."""
    running = tasks.long.apply_async([3600], ignore_result=False)
    await_note("long-start")
    waiting = tasks.flaky.delay(0)
    delayed = tasks.flaky.apply_async([0], countdown=2)
    seen: dict[str, object] = {"active": [each["args"] for each in ask("active")]}
    seen["held"] = [ask("reserved"), ask("scheduled")]
    seen["queues"] = [each["name"] for each in ask("active_queues")]
    seen["total"] = ask("stats")["total"]
    ask("revoke", task_id=[waiting.id, delayed.id])
    running.revoke(terminate=True)
    revoked = {"terminated": running, "waiting": waiting, "delayed": delayed}
    for name, result in revoked.items():
        await_note(result.id, "task_revoked")
        seen[name] = end_of(result)
    seen["revoked_runs"] = len(noted("run", waiting.id) + noted("run", delayed.id))
    return seen


def observe_events() -> list[str]:
    events: list[dict[str, str]] = []
    with app.connection() as connection:
        receiver = app.events.Receiver(connection, {"*": events.append})
        with receiver.consumer_context(wakeup=False) as (reading, _, _):
            # A heartbeat shows that the subscription is in force.
            while not events:
                reading.drain_events(timeout=PATIENCE_S)
            task_id = tasks.add.delay(1, 2).id
            while sum(each.get("uuid") == task_id for each in events) < 3:
                reading.drain_events(timeout=PATIENCE_S)
    return [each["type"] for each in events if each.get("uuid") == task_id]


def observe_rate_order() -> list[int]:
    """Later tasks arrive while earlier ones wait."""
    results = []
    for _ in range(8):
        results.append(tasks.limited.delay())
        time.sleep(0.15)
    return sorted(range(8), key=lambda n: results[n].get(PATIENCE_S))


def observe_rejection() -> list[str]:
    queue = Queue("rejects", Exchange("rejects", "fanout"))
    with app.connection() as connection, connection.SimpleQueue(queue) as rejects:
        tasks.refused.apply_async(["世"], headers={"at": datetime.now(UTC)})
        message = rejects.get(timeout=PATIENCE_S)
    death = message.headers["x-death"][0]
    task = [message.headers["task"], *message.payload[0]]
    kind = type(message.headers["at"]).__name__
    return [*task, death["reason"], death["queue"], kind]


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
elif sys.argv[1] == "control":
    seen = observe_revokes()
    seen["unsupported"] = ask("pool_grow", n=1)
    seen["events"] = observe_events()
    seen["rate_order"] = observe_rate_order()
    # The second has to wait for its token, which is no redelivery.
    pair = [tasks.picky_limited.delay(), tasks.picky_limited.delay()]
    seen["redelivered"] = [end_of(each) for each in pair]
    seen["hard_caught"] = end_of(tasks.hard_caught.delay())
    print(json.dumps(seen))
elif sys.argv[1] == "reject":
    print(json.dumps(observe_rejection()))
elif sys.argv[1] == "send":
    options = json.loads(sys.argv[3])
    print(app.send_task(sys.argv[2], **options).id)
elif sys.argv[1] == "result":
    print(json.dumps(end_of(AsyncResult(sys.argv[2]))))
