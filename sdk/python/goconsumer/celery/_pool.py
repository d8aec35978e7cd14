"""The parent's side of its workers. The host kills none, so this does."""

import itertools
import os
import re
import socket
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

from billiard.common import human_status
from celery.utils.log import worker_logger as logger

from . import _process, _worker
from ._limits import INTERRUPT
from ._node import Node
from ._slot import Running, Slot, Stop

# The time for a cancelled task to end.
GRACE_S = 2
# The time for a dismissed worker to run its hooks. Its replacement waits meanwhile, so
# this is half of the host's boot_timeout.
EXIT_S = 30
# The time for an idle worker to read its task. No time limit applies until it has.
READ_S = 30
_TASK = re.compile(rb'\{"run":\d+,"job":')
_CANCEL = re.compile(rb'\{"run":(\d+),"cancel":"(cancelled|timeout|shutdown)"')
_PEEK_BYTES = 256


@dataclass
class _Child:
    pid: int
    # The parent's copy keeps the job in its slot until the process is gone.
    connection: socket.socket
    slot: Slot
    # It is None for a worker that was forked before the last reload.
    index: int | None
    # Such a child only reports how its predecessor's task was stopped.
    is_reporter: bool
    dismissed_at: float = 0
    # The start of the input at the last check, and when that was first seen.
    unread: bytes = b""
    unread_since: float = 0


class Pool:
    def __init__(self, node: Node, parents_files: Callable[[], list[int]]) -> None:
        self._node = node
        self._parents_files = parents_files
        self._children: list[_Child] = []
        self._numbers = itertools.count(1)

    def indexes(self) -> set[int]:
        return {child.index for child in self._children if child.index is not None}

    def frees_an_index(self) -> bool:
        """Report whether a child that has an index is running its last hooks."""
        holders = [child for child in self._children if child.index is not None]
        return any(child.is_reporter or child.dismissed_at for child in holders)

    def connections(self) -> dict[int, int]:
        """Return the descriptor for each pid."""
        return {child.pid: child.connection.fileno() for child in self._children}

    def fork(self, name: str, target: Callable[[], None]) -> int:
        # The child then need not read the whole log.
        self._node.revocations.refresh()
        private = [*self._parents_files(), *self.connections().values()]
        return _process.fork(name, target, private)

    def add(self, connection: socket.socket) -> None:
        connection.setblocking(True)
        taken = self.indexes()
        index = next(each for each in itertools.count() if each not in taken)
        serve = partial(_worker.serve, self._node, connection, index)
        self._node.announce_fork()
        self._start(serve, connection, index, is_reporter=False)

    def adopt(
        self,
        pid: int,
        connection: socket.socket,
        index: int | None,
        is_reporter: bool = False,
    ) -> None:
        slot = Slot.of_worker(self._node.directory, pid)
        self._children.append(_Child(pid, connection, slot, index, is_reporter))

    def supervise(self) -> None:
        for child in list(self._children):
            code = _process.exit_code(child.pid)
            if code is None:
                with child.slot:
                    _watch(child)
            else:
                self._on_exit(child, code)

    def kill(self) -> None:
        for child in list(self._children):
            self._kill(child)

    def kill_busy(self) -> None:
        """Kill the workers that run a task, or may be about to read one."""
        for child in list(self._children):
            if _peek(child.connection) or child.slot.read():
                self._kill(child)

    def _kill(self, child: _Child) -> None:
        _process.stop(child.pid)
        child.connection.close()
        self._forget(child)

    def _start(
        self,
        target: Callable[[], None],
        connection: socket.socket,
        index: int | None,
        is_reporter: bool,
    ) -> None:
        try:
            pid = self.fork(f"ForkPoolWorker-{next(self._numbers)}", target)
        except OSError as error:
            # The host connects again after a delay.
            logger.error("Cannot start a worker: %r", error)
            connection.close()
        else:
            self.adopt(pid, connection, index, is_reporter)

    def _on_exit(self, child: _Child, code: int) -> None:
        _process.kill_group(child.pid)
        running = child.slot.read()
        if running and running.stop:
            job = child.slot.job(running)
            self._forget(child)
            # The result backend and the task's hooks may block, so a child calls them.
            report = partial(
                _worker.report_stop, self._node, child.connection, job, running
            )
            self._start(report, child.connection, child.index, is_reporter=True)
            return
        if code:
            logger.error("Worker %d has ended with %s", child.pid, human_status(code))
        if running:
            # A daemon that the task has forked may have the connection too.
            with suppress(OSError):
                child.connection.shutdown(socket.SHUT_RDWR)
        child.connection.close()
        self._forget(child)

    def _forget(self, child: _Child) -> None:
        self._children.remove(child)
        child.slot.close()
        child.slot.path.unlink(missing_ok=True)


def _watch(child: _Child) -> None:
    now = time.monotonic()
    running = child.slot.read()
    unread = _peek(child.connection)
    if unread is None:
        child.dismissed_at = child.dismissed_at or now
        # Only a dead host leaves a running task, which another will soon deliver again.
        if running or now > child.dismissed_at + EXIT_S:
            _process.kill_group(child.pid)
    elif running:
        _enforce(child, running, unread, now)
    else:
        _kill_if_frozen(child, unread, now)


def _kill_if_frozen(child: _Child, unread: bytes, now: float) -> None:
    """The host gives an unread task to another worker, and counts no attempt."""
    if unread != child.unread:
        child.unread = unread
        child.unread_since = now
    elif _TASK.match(unread) and now > child.unread_since + READ_S:
        logger.error("Worker %d has not read its task for %d s", child.pid, READ_S)
        _process.kill_group(child.pid)


def _enforce(child: _Child, running: Running, unread: bytes, now: float) -> None:
    cancel = _CANCEL.match(unread)
    if 0 < running.kill_at <= now:
        _process.kill_group(child.pid)
    elif 0 < running.hard_at <= now:
        # A task could catch an exception, succeed and continue its chain.
        child.slot.write(running._replace(stop=running.stop or Stop.HARD_LIMIT))
        _process.kill_group(child.pid)
    elif cancel and int(cancel[1]) == running.run and not running.kill_at:
        stop = running.stop or Stop[cancel[2].decode().upper()]
        child.slot.write(running._replace(stop=stop, kill_at=now + GRACE_S))
        os.kill(child.pid, INTERRUPT)
    elif 0 < running.soft_at <= now:
        child.slot.write(running._replace(soft_at=0))
        os.kill(child.pid, INTERRUPT)


def _peek(connection: socket.socket) -> bytes | None:
    """Return the start of a worker's unread input, or None at its end."""
    try:
        flags = socket.MSG_PEEK | socket.MSG_DONTWAIT
        return connection.recv(_PEEK_BYTES, flags) or None
    except BlockingIOError:
        return b""
    except ConnectionError:
        return None
