"""A forked worker's connection to the host."""

import os
import socket
from collections.abc import Iterator

from .._channel import Channel

_CHUNK_BYTES = 1 << 16


class SocketChannel(Channel):
    """Leaves a cancellation in the socket, where the parent sees it.

    A thread of the worker could not act on it while a task holds the interpreter lock.
    """

    reads_while_busy = False

    def __init__(self, connection: socket.socket) -> None:
        self._connection = connection
        super().__init__()

    def greet(self) -> None:
        self.send({"concurrency": 1, "cancel": True, "pid": os.getpid()})

    def _connect(self) -> None:
        self._replies = self._connection.fileno()
        self.lines = self._read_lines()
        self.protocol = 3
        self.concurrency = 1
        self.host_keeps_checkpoints = False

    def _read_lines(self) -> Iterator[bytes]:
        parts = []
        while ahead := self._connection.recv(_CHUNK_BYTES, socket.MSG_PEEK):
            parts.append(self._connection.recv(ahead.find(b"\n") + 1 or len(ahead)))
            if parts[-1].endswith(b"\n"):
                yield b"".join(parts)
                parts.clear()
