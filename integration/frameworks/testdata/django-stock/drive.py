"""Uses the application as its pages would. See pythonApp for the commands."""

import json
import os
import sys
import time
from datetime import timedelta
from pathlib import Path
from typing import Any

import django
from django.utils import timezone

os.environ["DJANGO_SETTINGS_MODULE"] = "config.settings"
django.setup()

from shop import tasks  # noqa: E402 (needs the settings)
from shop.framework import exceptions  # noqa: E402

IDS = Path(os.environ["LEDGER"] + ".ids")


def describe(result: Any) -> dict[str, object]:  # noqa: ANN401
    # The backends use different JSON encoders, so only that error has its own wording.
    has_text = result.task.name != "not_json"
    return {
        "status": result.status,
        "arguments": [result.args, result.kwargs, result.task.priority],
        "value": result.return_value if result.status == "SUCCESSFUL" else None,
        "attempts": result.attempts,
        "errors": [
            [e.exception_class_path, has_text and e.traceback.splitlines(True)[-1]]
            for e in result.errors
        ],
        "ordered": result.enqueued_at <= result.started_at <= result.finished_at,
    }


def observe() -> dict[str, object]:
    soon = timezone.now() + timedelta(seconds=1)
    results: dict[str, Any] = {
        "echo": tasks.echo.enqueue("世😀", 2**60, key=[None]),
        "async": tasks.attempt.enqueue(),
        "priority": tasks.echo.using(priority=5).enqueue(),
        "later": tasks.echo.using(run_after=soon).enqueue(),
        "fail": tasks.fail.enqueue("no such order"),
        "exit": tasks.leave.enqueue(),
        "not_json": tasks.not_json.enqueue(),
    }
    IDS.write_text(json.dumps({name: result.id for name, result in results.items()}))
    enqueued_at = {name: result.enqueued_at for name, result in results.items()}
    deadline = time.monotonic() + 60
    for result in results.values():
        while not result.is_finished:
            assert time.monotonic() < deadline, f"{result} has not finished"
            time.sleep(0.05)
            result.refresh()
    return {
        "same_enqueued_at": all(
            enqueued_at[name] == results[name].enqueued_at for name in results
        ),
        "delayed": results["later"].started_at >= soon - timedelta(milliseconds=1),
        **{name: describe(result) for name, result in results.items()},
    }


def observe_without_workers() -> dict[str, object]:
    backend = tasks.echo.get_backend()
    ids = json.loads(IDS.read_text())
    seen: dict[str, object] = {
        name: describe(backend.get_result(id)) for name, id in ids.items()
    }
    waiting = tasks.echo.using(run_after=timezone.now() + timedelta(days=1)).enqueue()
    seen["waiting_is_equal"] = backend.get_result(waiting.id) == waiting
    try:
        backend.get_result("0e0e0e0e-0000-4000-8000-000000000000")
    except exceptions.TaskResultDoesNotExist:
        seen["missing"] = "does not exist"
    return seen


def load(stop: str) -> int:
    number = 0
    while not os.path.exists(stop):
        number += 1
        tasks.order.enqueue(os.environ["APP"], number)
        time.sleep(0.1)
    return number


if sys.argv[1] == "load":
    print(load(sys.argv[2]))
elif sys.argv[1] == "long":
    tasks.long.enqueue(float(sys.argv[2]))
elif sys.argv[1] == "observe":
    print(json.dumps(observe()))
else:
    print(json.dumps(observe_without_workers()))
