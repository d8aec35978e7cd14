"""Takes a job through the steps of Celery's consumer."""

import os
from types import SimpleNamespace

from billiard.compat import mem_rss
from celery import signals
from celery.exceptions import NotRegistered
from celery.utils.log import worker_logger as logger
from celery.utils.time import rate
from kombu import Message

from .._reply import describe
from ..job import Job
from ..outcome import Cancelled, Defer, Discard, Fail, Outcome, Retry
from . import _control
from ._delivery import Delivery
from ._limits import TimeLimits
from ._message import message_of, message_without_arguments
from ._node import Node, has_own_strategy
from ._rates import Rates
from ._rejection import dead_letter
from ._slot import Slot

_NODE_ENDED = "worker exited: the application has ended"


class _Unregistered(Outcome):
    status = "UNREGISTERED"


class Handler:
    def __init__(self, node: Node) -> None:
        self._node = node
        self._controller = node.controller
        self._app = node.app
        self._slot = Slot.of_worker(node.directory, os.getpid())
        self._limits = TimeLimits(self._slot)
        self._rates = Rates(node.directory)
        self._tasks_run = 0

    def handle(self, job: Job) -> None:
        assert job._call
        try:
            with self._slot:
                self._slot.begin(job._call.run or 0, job)
            outcome = self._outcome_of(job)
        except Cancelled:
            outcome = Retry("the task was interrupted")
        except Outcome as raised:
            outcome = raised
        except Exception as error:
            # The next attempt would take a RETRY for a lost worker.
            outcome = Fail(describe(error))
        # A worker that exits leaves its task in the slot, for the parent.
        with self._slot:
            self._slot.end()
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
            Delivery(job, message_of(job, self._node.accept), self._node).revoke()

    def fail_too_large(self, notice: Job) -> None:
        """Tell Celery of a task that is a dead letter, because it exceeds max_size."""
        message = message_without_arguments(notice.payload)
        job = Job({}, id=message.headers["id"], type=message.headers["task"])
        if job.type not in self._app.tasks:
            self._report_unknown(job.type, message)
            return
        delivery = Delivery(job, message, self._node)
        self._node.events.send_received(delivery.request)
        delivery.fail_unrun(f"the message is too large: {notice.payload['error']}")

    def _outcome_of(self, job: Job) -> Outcome | None:
        message = message_of(job, self._node.accept)
        task = self._app.tasks.get(job.type)
        if task is None:
            self._report_unknown(job.type, message)
            dead_letter(self._node, message)
            return _Unregistered(f"the Celery application has no task {job.type}")
        if has_own_strategy(task):
            return Fail("the task has its own Strategy, which needs `celery worker`")
        # Only a worker that has exited or timed out uses an attempt. The task then runs
        # again if its whole node was lost, or if Celery requeues it.
        cause = job.meta.get("lastError", "the worker was lost")
        if job.attempt > 1 and cause != _NODE_ENDED:
            lost = Delivery(job, message, self._node)
            lost.report_interruption(cause)
            if not isinstance(lost.outcome, Defer):
                return lost.outcome
        is_limited = not self._controller.disable_rate_limits
        return self._deliver(job, message, rate(task.rate_limit) if is_limited else 0)

    def _deliver(self, job: Job, message: Message, per_second: float) -> Outcome | None:
        was_deferred = bool(job.meta.get("deferred"))
        if was_deferred and (not per_second or self._rates.was_requeued(job.id)):
            message.delivery_info["redelivered"] = True
        delivery = Delivery(job, message, self._node)
        if self._is_revoked(delivery):
            return Discard("the task has expired, or was revoked")
        if per_second:
            wait_s = self._rates.take_token(job.type, 1 / per_second, was_deferred)
            if wait_s:
                return Defer("the task's rate_limit is reached", delay_ms=wait_s * 1000)
            if self._is_revoked(delivery):
                return Discard("the task has expired, or was revoked")
        consumer = self._controller.consumer
        signals.task_received.send(sender=consumer, request=delivery.request)
        self._node.events.send_received(delivery.request)
        self._node.totals.add(job.type)
        delivery.run(self._limits)
        self._retire_if_worn(job)
        if per_second and isinstance(delivery.outcome, Defer):
            self._rates.note_requeue(job.id)
        return delivery.outcome

    def _is_revoked(self, delivery: Delivery) -> bool:
        # A stamp may be revoked just before its task is sent, which must not overtake.
        if delivery.request.request_dict.get("stamped_headers"):
            _control.catch_up(self._node.directory)
        self._node.revocations.apply_to(delivery.request)
        return bool(delivery.request.revoked())

    def _retire_if_worn(self, job: Job) -> None:
        """The host's own limits would start the successor first, with another index."""
        self._tasks_run += 1
        max_tasks = int(self._controller.max_tasks_per_child or 0)
        max_kib = int(self._controller.max_memory_per_child or 0)
        if 0 < max_tasks <= self._tasks_run:
            job.retire("max-tasks-per-child")
        elif 0 < max_kib < mem_rss():
            job.retire("max-memory-per-child")

    def _report_unknown(self, name: str, message: Message) -> None:
        task_id = message.headers["id"]
        error = NotRegistered(name)
        # Error trackers learn of it only from this record.
        logger.error("Received unregistered task of type %r", name, exc_info=error)
        request = SimpleNamespace(
            name=name,
            root_id=message.headers.get("root_id"),
            correlation_id=message.properties.get("correlation_id"),
            reply_to=message.properties.get("reply_to"),
            chord=None,
            errbacks=None,
        )
        self._app.backend.mark_as_failure(task_id, error, request=request)
        if self._node.events.enabled:
            self._node.events.send("task-failed", uuid=task_id, exception=repr(error))
        signals.task_unknown.send(
            sender=self._controller.consumer,
            message=message,
            exc=error,
            name=name,
            id=task_id,
        )
