"""The task events, which the option -E or a monitor such as Flower turns on."""

import mmap

from celery import Celery
from celery.utils.log import worker_logger as logger
from celery.worker.request import Request


class TaskEvents:
    """The eventer of a Request. It uses the producer pool, which a fork renews."""

    def __init__(self, app: Celery, hostname: str, enabled: bool) -> None:
        # The node's processes are forks, which share this byte.
        self._switch = mmap.mmap(-1, 1)
        self.enabled = enabled
        self._app = app
        self._hostname = hostname

    @property
    def enabled(self) -> bool:
        return bool(self._switch[0])

    @enabled.setter
    def enabled(self, value: bool) -> None:
        self._switch[0] = bool(value)

    def send(self, type: str, **fields: object) -> None:
        policy = self._app.conf.task_publish_retry_policy
        try:
            with self._app.events.default_dispatcher(self._hostname) as dispatcher:
                dispatcher.send(type, retry=True, retry_policy=policy, **fields)
        except Exception as error:
            # Monitoring must not change the outcome of a task.
            logger.warning("Cannot send the event %s: %r", type, error)

    def send_received(self, request: Request) -> None:
        if not self.enabled:
            return
        request.send_event(
            "task-received",
            name=request.name,
            args=request.argsrepr,
            kwargs=request.kwargsrepr,
            root_id=request.root_id,
            parent_id=request.parent_id,
            retries=request.request_dict.get("retries", 0),
            eta=request.eta.isoformat() if request.eta else None,
            expires=request.expires.isoformat() if request.expires else None,
        )
