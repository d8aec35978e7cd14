"""The process that takes the place of a child of Celery's prefork pool."""

import os
from types import SimpleNamespace

from celery import Celery, signals
from celery.apps.worker import Worker as Controller
from celery.concurrency.prefork import process_destructor, process_initializer
from celery.exceptions import NotRegistered
from celery.utils.time import rate
from click import ClickException
from kombu import Message
from kombu.serialization import prepare_accept_content

from .._reply import describe
from ..job import Job
from ..outcome import Defer, Discard, Fail, Outcome
from ..worker import Worker
from ._delivery import Delivery
from ._limits import TimeLimits
from ._message import message_of
from ._node import Node
from ._options import Options


class _Unregistered(Outcome):
    status = "UNREGISTERED"


def set_up(app: Celery, options: Options) -> Controller:
    """Import the tasks and send the signals of a worker's start, as Celery does.

    The controller is never started, so it has no children and reads no queue.
    """
    read = {queue.name for queue in options.select_queues(app)}
    controller = app.Worker(
        hostname=options.node_name(),
        pool_cls="prefork",
        concurrency=options.concurrency,
        include=options.include,
        loglevel=(options.loglevel or "warning").upper(),
        logfile=options.logfile,
        time_limit=options.time_limit,
        soft_time_limit=options.soft_time_limit,
        use_eventloop=False,
        quiet=True,
    )
    signals.celeryd_after_setup.send(
        sender=controller.hostname, instance=controller, conf=app.conf
    )
    unread = ",".join(sorted(app.amqp.queues.consume_from.keys() - read))
    if unread:
        raise ClickException(
            f"the application selects {unread} while a worker starts, which is too "
            "late for the host: name all queues with -Q"
        )
    process_initializer(app, controller.hostname)
    return controller


def serve(controller: Controller, node: Node) -> None:
    """Run tasks until the host stops this worker."""
    worker = Worker()
    handler = _Handler(controller, node)
    worker.handle("*")(handler.handle)
    worker.handle("consumer.cancelled")(handler.revoke)
    # Time limits are signals, which only the main thread gets.
    os.environ.pop("CONSUMER_CONCURRENCY", None)
    if node.is_first_worker():
        signals.worker_ready.send(sender=controller.consumer)
    try:
        worker.run()
    finally:
        process_destructor(os.getpid(), 0)
        signals.worker_shutdown.send(sender=controller)


class _Handler:
    """Takes a job through the steps of Celery's consumer."""

    def __init__(self, controller: Controller, node: Node) -> None:
        self._controller = controller
        self._app = controller.app
        self._node = node
        self._limits = TimeLimits()
        self._accept = prepare_accept_content(self._app.conf.accept_content)

    def handle(self, job: Job) -> None:
        try:
            outcome = self._outcome_of(job)
        except Outcome:
            raise
        except Exception as error:
            # The next attempt would take a RETRY for a lost worker.
            raise Fail(describe(error)) from error
        if outcome:
            raise outcome

    def revoke(self, notice: Job) -> None:
        """Tell Celery of a waiting task that an operator has cancelled."""
        envelope = notice.payload
        job = Job(
            envelope["payload"],
            id=envelope["jobId"],
            type=envelope["jobType"],
            origin=envelope.get("origin"),
        )
        if job.type in self._app.tasks:
            message = message_of(job, self._accept)
            Delivery(job, message, self._controller, self._limits).revoke()

    def _outcome_of(self, job: Job) -> Outcome | None:
        message = message_of(job, self._accept)
        if job.type not in self._app.tasks:
            self._report_unknown(job.type, message)
            return _Unregistered(f"the Celery application has no task {job.type}")
        # Only a worker that has exited or timed out uses an attempt. The task then runs
        # again only if Celery requeues it, as with reject_on_worker_lost.
        if job.attempt > 1:
            lost = Delivery(job, message, self._controller, self._limits)
            lost.report_interruption(job.meta.get("lastError", "the worker was lost"))
            if not isinstance(lost.outcome, Defer):
                return lost.outcome
        delivery = Delivery(job, message, self._controller, self._limits)
        if delivery.request.revoked():
            return Discard("the task has expired")
        wait_s = self._take_token(job.type)
        if wait_s:
            return Defer("the task's rate_limit is reached", delay_ms=wait_s * 1000)
        consumer = self._controller.consumer
        signals.task_received.send(sender=consumer, request=delivery.request)
        delivery.run()
        return delivery.outcome

    def _take_token(self, name: str) -> float:
        per_second = rate(self._app.tasks[name].rate_limit)
        if not per_second or self._controller.disable_rate_limits:
            return 0
        return self._node.take_token(name, 1 / per_second)

    def _report_unknown(self, name: str, message: Message) -> None:
        task_id = message.headers["id"]
        error = NotRegistered(name)
        request = SimpleNamespace(
            name=name,
            root_id=message.headers.get("root_id"),
            correlation_id=message.properties.get("correlation_id"),
            reply_to=message.properties.get("reply_to"),
            chord=None,
            errbacks=None,
        )
        self._app.backend.mark_as_failure(task_id, error, request=request)
        signals.task_unknown.send(
            sender=self._controller.consumer,
            message=message,
            exc=error,
            name=name,
            id=task_id,
        )
