"""The connection between a worker and its host."""

import os
import threading
from collections.abc import Iterable

from ._json import encode


class Channel:
    """Reads the host's lines and writes messages. Any thread may write."""

    reads_while_busy = True

    def __init__(self) -> None:
        self._connect()
        self.answers_requests = self.host_keeps_checkpoints and self.protocol == 3
        self.retired = False
        self._muted = False
        self._reset_lock()
        if hasattr(os, "register_at_fork"):  # another thread may hold it at a fork
            os.register_at_fork(after_in_child=self._reset_lock)

    def greet(self) -> None:
        """Announce the worker as ready."""
        abilities = {"concurrency": self.concurrency, "cancel": True}
        self.send(dict(abilities) if self.protocol == 3 else {})

    def send(self, message: dict[str, object]) -> None:
        """Write one message."""
        self.send_members(encode(message, lenient=True)[1:-1])

    def send_members(self, members: bytes) -> None:
        """Write one message, given as a JSON object without its braces."""
        if self._muted:
            return
        # The first newline ends a line that the application or an interrupt left open.
        comma = b"," if members else b""
        line = b'\n{"consumerProtocol":%d%b%b}\n' % (self.protocol, comma, members)
        with self._lock:
            written = os.write(self._replies, line)
            while written < len(line):
                written += os.write(self._replies, memoryview(line)[written:])

    def retire(self, reason: str) -> None:
        """Ask for a replacement. In protocol 2, the worker must exit for that."""
        if not self.retired and self.protocol == 3:
            self.send({"retire": reason})
        self.retired = True

    def mute(self) -> None:
        """Drop all further messages, so that an exit decides the running jobs."""
        self._muted = True

    def _connect(self) -> None:
        jobs, self._replies = (3, 4) if _has_pipes() else (os.dup(0), os.dup(1))
        os.set_inheritable(jobs, False)
        os.set_inheritable(self._replies, False)
        self.lines: Iterable[bytes] = open(jobs, "rb")
        # `consumer debug` offers only protocol 2, and a wrapper may clear the offer.
        self.protocol = 3 if _take_number("CONSUMER_PROTOCOL") >= 3 else 2
        offered = _take_number("CONSUMER_CONCURRENCY")
        self.concurrency = max(offered, 1) if self.protocol == 3 else 1
        self.host_keeps_checkpoints = _take_number("CONSUMER_CHECKPOINTS") == 1

    def _reset_lock(self) -> None:
        self._lock = threading.RLock()  # signal handlers and finalizers may log


def _has_pipes() -> bool:
    """Check descriptors 3 and 4, which a wrapper may have closed or reused."""
    inodes = os.environ.pop("CONSUMER_PIPES", None)
    try:
        return inodes == f"{os.fstat(3).st_ino},{os.fstat(4).st_ino}"
    except OSError:
        return False


def _take_number(variable: str) -> int:
    """Remove a variable, which is not meant for child processes, and return it."""
    text = os.environ.pop(variable, "")
    return int(text) if text.isdecimal() else 0
