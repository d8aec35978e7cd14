"""The ways to stop a running thread or task from another thread."""

import asyncio
import ctypes
import signal
import threading
from typing import ClassVar

from .outcome import Cancelled

# Applications commonly handle SIGUSR1 and SIGUSR2. macOS has no real-time signals.
_SIGNAL: int | None = getattr(signal, "SIGRTMIN", getattr(signal, "SIGURG", None))


class Target:
    """Code that ignores an interrupt. Both methods run under the lock of its Call."""

    def interrupt(self) -> None:
        """Ask the code to stop. It is called at most once."""

    def leave(self) -> None:
        """Withdraw or raise an interrupt that has not arrived yet."""


class TaskTarget(Target):
    """The current task."""

    def __init__(self) -> None:
        self._task = asyncio.current_task()

    def interrupt(self) -> None:
        if self._task:
            self._task.get_loop().call_soon_threadsafe(self._cancel)

    def leave(self) -> None:
        self._task = None

    def _cancel(self) -> None:
        if self._task:
            self._task.cancel()


class ThreadTarget(Target):
    """The current thread, in which an interrupt raises Cancelled.

    The main thread gets a signal, which also ends a blocking system call. Python
    raises an exception in any other thread only when that runs bytecode again.
    """

    _signal_thread: ClassVar[int | None] = None
    _signalled: ClassVar[ThreadTarget | None] = None

    def __init__(self) -> None:
        self._thread = threading.get_ident()

    @classmethod
    def use_signal(cls) -> None:
        """Install the signal handler, if the platform and the thread allow it."""
        if _SIGNAL and threading.current_thread() is threading.main_thread():
            signal.signal(_SIGNAL, cls._on_signal)
            cls._signal_thread = threading.get_ident()

    def interrupt(self) -> None:
        if _SIGNAL and self._thread == self._signal_thread:
            ThreadTarget._signalled = self
            signal.pthread_kill(self._thread, _SIGNAL)
        else:
            thread, error = ctypes.c_ulong(self._thread), ctypes.py_object(Cancelled)
            ctypes.pythonapi.PyThreadState_SetAsyncExc(thread, error)

    def leave(self) -> None:
        # Entering this function has raised an exception that was set for the thread.
        # A signal may still be on its way, and must not hit the next job.
        if ThreadTarget._signalled is self:
            ThreadTarget._signalled = None

    @staticmethod
    def _on_signal(*_: object) -> None:
        if ThreadTarget._signalled:
            ThreadTarget._signalled = None
            raise Cancelled
