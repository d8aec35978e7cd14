"""Hooks and tasks that rely on a parent process. The option -I loads them."""

# mypy: allow-untyped-decorators

import ctypes
import os
import signal
import socket
from pathlib import Path
from typing import Any

from billiard.process import current_process
from celery import bootsteps, shared_task, signals

from .celery import app
from .tasks import note

note("imported")
metrics = socket.socket()


def on_signal(signal: Any, **_: object) -> None:  # noqa: ANN401
    note(signal.name)


def serve_metrics(**_: object) -> None:
    """Every release takes the port of the first."""
    port = Path(os.environ["LEDGER"] + ".port")
    metrics.bind(("127.0.0.1", int(port.read_text()) if port.exists() else 0))
    metrics.listen()
    port.write_text(str(metrics.getsockname()[1]))
    note("serves-metrics")


signals.worker_init.connect(on_signal)
signals.worker_init.connect(serve_metrics)
signals.worker_shutting_down.connect(on_signal)
signals.worker_shutdown.connect(on_signal)
app.steps["worker"].add(type("Probe", (bootsteps.Step,), {"__module__": __name__}))


@shared_task(name="shop.tasks.where")
def where() -> None:
    print("printed by a task")
    note("index", current_process().index, "pid", os.getpid())


@shared_task(name="shop.tasks.stubborn")
def stubborn() -> None:
    """It takes no signal, and keeps the interpreter lock."""
    signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
    note("stubborn", os.getpid())
    ctypes.PyDLL(None).sleep(3600)
