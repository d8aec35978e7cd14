"""The loaded application, and the signals that Celery sends once for a node."""

from dataclasses import asdict
from pathlib import Path

import celery
import click
from celery import Celery, Task, signals
from celery.exceptions import ImproperlyConfigured
from celery.utils.imports import symbol_by_name
from celery.utils.text import str_to_list
from celery.worker import strategy
from kombu import Queue
from kombu.serialization import prepare_accept_content

from ._events import TaskEvents
from ._options import Options
from ._revocations import Revocations

_SUPPORTED_VERSIONS = ("5.7",)


class Node:
    """Its controller is never started, so that has no children and reads no queue."""

    def __init__(self, app: Celery, options: Options, directory: Path) -> None:
        self.app = app
        self.options = options
        self.directory = directory
        self.name = options.node_name()
        arguments = asdict(options) | {
            "hostname": self.name,
            "pool": "prefork",
            "loglevel": (options.loglevel or "warning").upper(),
            "queues": str_to_list(options.queues),
            "task_events": options.task_events or None,
        }
        try:
            self.controller = app.Worker(**arguments, use_eventloop=False, quiet=True)
        except ImproperlyConfigured as error:
            raise click.ClickException(str(error)) from error
        signals.celeryd_after_setup.send(
            sender=self.name, instance=self.controller, conf=app.conf
        )
        self.queues: list[Queue] = list(app.amqp.queues.consume_from.values())
        self.accept = prepare_accept_content(app.conf.accept_content)
        self.events = TaskEvents(app, self.name, self.controller.task_events)
        self.revocations = Revocations(directory)

    def redirect_output(self) -> None:
        """Send print() to the log file. Without one, the host logs it with its job."""
        has_file = self.options.logfile and not signals.setup_logging.receivers
        if has_file and self.controller.redirect_stdouts:
            self.app.log.redirect_stdouts(self.controller.redirect_stdouts_level)

    def announce_ready(self) -> None:
        self.controller.on_consumer_ready(self.controller.consumer)

    def announce_stopping(self, signal_name: str) -> None:
        how = "Cold" if signal_name == "SIGQUIT" else "Warm"
        signals.worker_shutting_down.send(
            sender=self.name, sig=signal_name, how=how, exitcode=0
        )

    def announce_end(self) -> None:
        self.app.loader.shutdown_worker()
        signals.worker_shutdown.send(sender=self.controller)


def warn_of_unsupported(app: Celery) -> None:
    version = ".".join(celery.__version__.split(".")[:2])
    if version not in _SUPPORTED_VERSIONS:
        supported = ", ".join(_SUPPORTED_VERSIONS)
        click.echo(f"warning: Celery {version} is not among {supported}", err=True)
    for step in app.steps["worker"] | app.steps["consumer"]:
        name = getattr(step, "name", step)
        click.echo(f"warning: the bootstep {name} is not started", err=True)


def has_own_strategy(task: Task) -> bool:
    if task.Strategy == Task.Strategy:
        return False
    return symbol_by_name(task.Strategy) is not strategy.default


def refuse_own_strategies(app: Celery, queues: list[Queue]) -> None:
    """Such a task takes its messages from Celery's consumer, which does not run."""
    read = {queue.name for queue in queues}
    for task in filter(has_own_strategy, app.tasks.values()):
        options = {"queue": task.queue} if getattr(task, "queue", None) else {}
        queue = app.amqp.router.route(options, task.name, task_type=task).get("queue")
        if queue is None or queue.name in read:
            raise click.ClickException(
                f"the task {task.name} has its own Strategy: route it to a queue "
                "that only `celery worker` reads, and leave that out with -Q or -X"
            )
