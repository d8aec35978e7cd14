"""The options of `celery worker` that `celery consumer` honours."""

from dataclasses import asdict, dataclass

from celery import Celery
from celery.utils.nodenames import default_nodename, host_format, worker_direct
from celery.utils.text import str_to_list
from click import ClickException
from kombu import Queue


@dataclass(frozen=True)
class Options:
    """None stands for Celery's default. Lists are separated by commas."""

    hostname: str | None
    loglevel: str | None
    logfile: str | None
    concurrency: int | None
    pool: str | None
    queues: str | None
    exclude_queues: str | None
    include: str | None
    time_limit: float | None
    soft_time_limit: float | None
    max_tasks_per_child: int | None
    max_memory_per_child: int | None
    task_events: bool
    without_mingle: bool
    without_heartbeat: bool

    def arguments(self) -> list[str]:
        """Return the options as they are written on the command line."""
        return [
            f"--{name.replace('_', '-')}" + ("" if value is True else f"={value}")
            for name, value in asdict(self).items()
            if value is not None and value is not False
        ]

    def node_name(self) -> str:
        return str(host_format(default_nodename(self.hostname)))

    def select_queues(self, app: Celery) -> list[Queue]:
        """Return the queues that a Celery worker with these options would read."""
        queues = app.amqp.queues
        try:
            queues.select(str_to_list(self.queues))
            queues.deselect(str_to_list(self.exclude_queues))
        except KeyError as error:
            raise ClickException(f"task_queues has no queue {error}") from error
        if app.conf.worker_direct:
            queues.select_add(worker_direct(self.node_name()))
        return list(queues.consume_from.values())
