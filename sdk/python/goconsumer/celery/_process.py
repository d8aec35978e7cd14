"""Child processes, which are known by their pid because objects end at a reload."""

import gc
import os
import select
import signal
import socket
import stat
import sys
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass

from billiard.context import ForkProcess
from celery.platforms import set_pdeathsig

from .. import _sentry
from .._connections import close_django_connections

STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT, signal.SIGQUIT)
PARENT_SIGNALS = (*STOP_SIGNALS, signal.SIGHUP, signal.SIGCHLD)
_FIRST_DELAY_S = 0.1
_LONGEST_DELAY_S = 10


@dataclass
class Backoff:
    """Spaces the starts of a process that keeps ending."""

    _delay_s: float = _FIRST_DELAY_S
    _due_at: float = 0

    def note_exit(self) -> None:
        now = time.monotonic()
        if now - self._due_at > _LONGEST_DELAY_S:
            self._delay_s = _FIRST_DELAY_S
        self._due_at = now + self._delay_s
        self._delay_s = min(2 * self._delay_s, _LONGEST_DELAY_S)

    def is_due(self) -> bool:
        return time.monotonic() >= self._due_at


def fork(name: str, target: Callable[[], None], private: Iterable[int]) -> int:
    """Run target in a child that dies with its parent and lacks the private files."""
    parent = os.getpid()
    process = ForkProcess(target=target, name=name)
    # Celery renews them only in workers, but other children store results too.
    close_django_connections()
    sys.stdout.flush()
    sys.stderr.flush()
    # The child must not run the parent's handlers.
    signal.pthread_sigmask(signal.SIG_BLOCK, PARENT_SIGNALS)
    try:
        pid = os.fork()
        if pid == 0:
            _run_child(process, parent, private)
        return pid
    finally:
        signal.pthread_sigmask(signal.SIG_UNBLOCK, PARENT_SIGNALS)


def _run_child(process: ForkProcess, parent: int, private: Iterable[int]) -> None:
    code = 1
    try:
        # A collection would write to the application's objects, and so copy them.
        gc.freeze()
        os.setpgid(0, 0)
        set_pdeathsig("SIGKILL")
        signal.set_wakeup_fd(-1)
        set_child_signals()
        _release([*private, *_listeners()])
        signal.pthread_sigmask(signal.SIG_UNBLOCK, PARENT_SIGNALS)
        if os.getppid() == parent:
            # This sets current_process(), and runs the hooks that drop Celery's and
            # kombu's connections. start() would also reap the other children.
            code = process._bootstrap()
            # Sentry would do this at a normal exit, or in the loop of Celery's pool.
            _sentry.flush()
    finally:
        os._exit(code)


def set_child_signals() -> None:
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    # As in Celery, a terminated task runs its finally blocks.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    for number in (signal.SIGINT, signal.SIGQUIT, signal.SIGHUP):
        # SIG_IGN would pass to the programs that a task starts.
        signal.signal(number, lambda *_: None)


def _listeners() -> list[int]:
    """Return the listening sockets, whose ports the next release has to bind again."""
    found = []
    for number in map(int, os.listdir("/dev/fd")):
        with suppress(OSError):
            if stat.S_ISSOCK(os.fstat(number).st_mode):
                with adopt_socket(os.dup(number)) as copy:
                    if copy.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN):
                        found.append(number)
    return found


def adopt_socket(number: int) -> socket.socket:
    """A default timeout would make the socket non-blocking in other processes too."""
    timeout = socket.getdefaulttimeout()
    socket.setdefaulttimeout(None)
    try:
        os.set_inheritable(number, False)
        return socket.socket(fileno=number)
    finally:
        socket.setdefaulttimeout(timeout)


def _release(descriptors: list[int]) -> None:
    """Close files but keep their numbers taken, because objects still have those."""
    with open(os.devnull, "rb") as null:
        for number in descriptors:
            os.dup2(null.fileno(), number, inheritable=False)


def readable(files: list[int], timeout_s: float | None) -> list[int]:
    poller = select.poll()
    for number in files:
        poller.register(number, select.POLLIN)
    timeout_ms = None if timeout_s is None else timeout_s * 1000
    return [number for number, _ in poller.poll(timeout_ms)]


def exit_code(pid: int) -> int | None:
    """Reap a child that has ended. The code is negative for a signal."""
    ended, status = os.waitpid(pid, os.WNOHANG)
    return os.waitstatus_to_exitcode(status) if ended else None


def kill_group(pid: int) -> None:
    """Kill a child and the programs that it has started."""
    with suppress(ProcessLookupError, PermissionError):
        os.killpg(pid, signal.SIGKILL)


def stop(pid: int, grace_s: float = 0) -> None:
    """End a child and reap it."""
    deadline = time.monotonic() + grace_s
    if grace_s:
        os.kill(pid, signal.SIGTERM)
    while time.monotonic() < deadline:
        if exit_code(pid) is not None:
            return
        time.sleep(0.01)
    # A new child may not have its group yet.
    os.kill(pid, signal.SIGKILL)
    kill_group(pid)
    os.waitpid(pid, 0)
