"""The process that answers remote control, with Celery's own commands."""

import os
import signal
import socket
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from copy import copy
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from celery.utils.functional import maybe_list
from celery.utils.log import worker_logger as logger
from celery.worker import state
from celery.worker.consumer import Mingle
from celery.worker.control import Panel
from celery.worker.heartbeat import Heart
from kombu import Connection
from kombu.asynchronous import Hub

from ._broker import is_redis
from ._delivery import Delivery
from ._inspection import NodeEvents, prepare_consumer, stats
from ._message import message_of
from ._node import Node
from ._slot import Slot, Stop

# The node answers every inspection, and these commands that change something.
_CONTROLS = ("revoke", "terminate", "revoke_by_stamped_headers", "heartbeat")
_EVENT_SWITCHES = ("enable_events", "disable_events")
# Probes repeat these, which must not wait for the slot of a worker.
_WITHOUT_TASKS = ("ping", "hello", "heartbeat", "active_queues")
_CATCH_UP_S = 1
_BROKER_CHECK_S = 2
_RESTORE_S = 10


def socket_path(directory: Path) -> Path:
    """Return the socket of catch_up. It exists once commands are answered."""
    return directory / "control"


def catch_up(directory: Path) -> None:
    """Wait briefly for the control process to handle a command that has reached it."""
    with socket.socket(socket.AF_UNIX) as connection, suppress(OSError):
        connection.settimeout(_CATCH_UP_S)
        connection.connect(str(socket_path(directory)))
        connection.recv(1)


def serve(node: Node) -> None:
    """Answer until SIGTERM, or until the broker fails. The parent then forks anew."""
    app = node.app
    connection = app.connection_for_read(heartbeat=app.conf.broker_heartbeat)
    try:
        connection.ensure_connection(interval_start=0.2, interval_max=2)
        _serve(node, connection)
    except Exception as error:
        logger.error("Remote control is interrupted: %r", error)


def _serve(node: Node, connection: Connection) -> None:
    hub = Hub()
    hub.propagate_errors = (Exception,)
    prepare_consumer(node, connection)
    commands = _Commands(node)
    if node.app.conf.worker_enable_remote_control:
        mailbox = node.app.control.mailbox
        mailbox.Node(node.name, None, connection.channel(), commands).listen()
        # The Redis transport subscribes only when it is first read.
        with suppress(TimeoutError):
            connection.drain_events(timeout=0.01)
        if not node.options.without_mingle:
            commands.mingle()
    connection.register_with_event_loop(hub)
    hub.call_repeatedly(_BROKER_CHECK_S, connection.heartbeat_check)
    if is_redis(connection):
        # Only a reader of queues returns the tasks of a Celery worker that was killed.
        qos = connection.default_channel.qos
        restore = partial(qos.restore_visible, num=None, interval=1)
        hub.call_repeatedly(_RESTORE_S, restore)
    dispatcher = NodeEvents(node, connection)
    node.controller.consumer.event_dispatcher = dispatcher
    heart = Heart(hub.timer, dispatcher)
    heart.start()
    listener = socket.socket(socket.AF_UNIX)
    socket_path(node.directory).unlink(missing_ok=True)
    listener.bind(str(socket_path(node.directory)))
    listener.listen()
    # The close comes in the next turn, and so after whatever else is readable now.
    hub.add_reader(listener, lambda: hub.call_soon(listener.accept()[0].close))
    try:
        hub.run_forever()
    except SystemExit:
        heart.stop()


class _Commands(dict[str, Callable[..., object]]):
    """The handlers of a mailbox, and the pool through which they terminate a task."""

    def __init__(self, node: Node) -> None:
        for name, meta in Panel.meta.items():
            if meta.type == "inspect" or name in _CONTROLS + _EVENT_SWITCHES:
                self[name] = partial(self._run, name)
                self[meta.alias or name] = self[name]
        node.controller.consumer.pool = self
        self._node = node
        self._revocations = node.revocations
        self._runs: dict[int, int] = {}  # by the pid of their worker
        self._context = SimpleNamespace(
            app=node.app,
            hostname=node.name,
            consumer=node.controller.consumer,
            tset=set,
        )
        self._revocations.refresh()
        recent = filter(self._revocations.is_recent, self._revocations.ids)
        state.revoked.update(list(recent))
        self._share_revoked_ids()

    def __missing__(self, name: str) -> Callable[..., object]:
        text = f"celery consumer does not support the command {name}"
        # Most senders wait for no reply. Monitors repeat theirs, so it is logged once.
        logger.warning("%s", text)
        self[name] = lambda *_, **__: {"error": text}
        return self[name]

    def mingle(self) -> None:
        """Learn what the other nodes have revoked."""
        consumer = copy(self._node.controller.consumer)
        with self._node.app.connection_for_read() as consumer.connection:
            Mingle(consumer).sync(consumer)
        self._share_revoked_ids()

    def terminate_job(
        self, pid: int, number: int = signal.SIGTERM, *_: object, **__: object
    ) -> None:
        path = self._node.directory / f"{pid}.slot"
        with suppress(FileNotFoundError, ProcessLookupError):
            with closing(Slot(path)) as slot, slot:
                running = slot.read()
                if running and running.run == self._runs[pid]:
                    slot.write(running._replace(stop=Stop.REVOKED))
                    os.kill(pid, number)

    def _run(self, name: str, _state: None, /, **arguments: Any) -> object:  # noqa: ANN401
        if name == "stats":
            return stats(self._node)
        if name in _EVENT_SWITCHES:
            return self._switch_events(name)
        # A worker fills its slot and then reads the log. With the opposite order here,
        # a task that is just starting is found by at least one side.
        if name in ("revoke", "terminate"):
            self._revocations.add_ids(maybe_list(arguments["task_id"]) or [])
        elif name == "revoke_by_stamped_headers":
            self._revocations.add_stamps(_stamps_of(arguments["headers"]))
        command = partial(Panel.data[name], self._context, **arguments)
        if name not in _WITHOUT_TASKS:
            with self._running_tasks():
                return command()
        reply = command()
        if name == "hello":
            self._share_revoked_ids()
        return reply

    def _switch_events(self, name: str) -> object:
        """Let Celery change a dispatcher's groups, and pass that on to the workers."""
        events = self._node.events
        # As in Celery, -E sends the events of all groups, and cannot be turned off.
        is_fixed = self._node.controller.task_events
        groups = {"worker", "task"} if events.enabled else {"worker"}
        dispatcher = SimpleNamespace(groups=set() if is_fixed else groups)
        consumer = SimpleNamespace(event_dispatcher=dispatcher)
        reply = Panel.data[name](SimpleNamespace(consumer=consumer))
        events.enabled = "task" in groups
        return reply

    def _share_revoked_ids(self) -> None:
        self._revocations.add_ids(set(state.revoked) - self._revocations.ids.keys())

    @contextmanager
    def _running_tasks(self) -> Iterator[None]:
        """Put the workers' tasks where Celery's commands look for them."""
        for path in self._node.directory.glob("*.slot"):
            # The worker may have ended, or be about to refuse an invalid message.
            with suppress(Exception):
                self._register(path)
        try:
            yield
        finally:
            self._runs.clear()
            for request in list(state.active_requests):
                state.task_ready(request)

    def _register(self, path: Path) -> None:
        with closing(Slot(path)) as slot, slot:
            running = slot.read()
            if not running:
                return
            job = slot.job(running)
        delivery = Delivery(job, message_of(job, self._node.accept), self._node)
        delivery.resume()
        request = delivery.request
        request.worker_pid = int(path.stem)
        request.time_start = time.time() - (time.monotonic() - running.started_at)
        self._runs[request.worker_pid] = running.run
        state.task_accepted(request)


def _stamps_of(headers: dict[str, Any] | list[str]) -> dict[str, list[Any]]:
    if isinstance(headers, list):
        # The command line sends NAME=VALUE.
        headers = dict(header.split("=", 1) for header in headers)
    return {name: list(maybe_list(values)) for name, values in headers.items()}
