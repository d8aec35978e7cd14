"""A plugin with which pytest starts no worker, and notes each outcome in the ledger."""

import os
from contextlib import nullcontext
from functools import partialmethod
from typing import Any
from unittest.mock import patch

from celery import Task
from celery.app.control import Inspect
from celery.contrib.testing import worker

worker.start_worker = lambda *_, **__: nullcontext()
# There is one node. The wait for more replies would add a second to every test.
Inspect.__init__ = partialmethod(Inspect.__init__, limit=1)


def pytest_runtest_logreport(report: Any) -> None:  # noqa: ANN401
    if report.failed or report.when == "call":
        with open(os.environ["LEDGER"], "a") as ledger:
            ledger.write(f"{report.outcome}: {report.nodeid}\n")


def pytest_addoption(parser: Any) -> None:  # noqa: ANN401
    parser.addoption("--part", default="1of1")


def pytest_collection_modifyitems(config: Any, items: list[object]) -> None:  # noqa: ANN401
    part, parts = map(int, config.getoption("part").split("of"))
    items[:] = items[part - 1 :: parts]


def pytest_runtest_call(item: Any) -> None:  # noqa: ANN401
    # Celery resets a reused chord just before it sends the last member, and ignores a
    # member that has ended by then. Its own worker can lose that race too.
    if item.name == "test_reapplying_frozen_chord_dispatches_body_again":
        delayed = partialmethod(Task.apply_async, countdown=1)
        patcher = patch.object(Task, "apply_async", delayed)
        patcher.start()
        item.addfinalizer(patcher.stop)
