"""The file in which a worker shows its running task to the rest of the node."""

import fcntl
import os
import pickle
import struct
import time
from enum import IntEnum
from pathlib import Path
from typing import NamedTuple

from ..job import Job

_HEADER = struct.Struct("qqqdddd")


class Stop(IntEnum):
    """Why a task has been told to end. The last three are the host's reasons."""

    NONE = 0
    HARD_LIMIT = 1
    REVOKED = 2
    CANCELLED = 3
    TIMEOUT = 4
    SHUTDOWN = 5


class Running(NamedTuple):
    """Times are monotonic, and 0 stands for never."""

    run: int
    job_size: int
    stop: int
    started_at: float
    soft_at: float = 0
    hard_at: float = 0
    kill_at: float = 0


class Slot:
    """Use it in a with block, which locks it.

    The worker cannot go on to another task meanwhile, so a signal hits the right one.
    """

    def __init__(self, path: Path, *, create: bool = False) -> None:
        self.path = path
        self._file = os.open(path, os.O_RDWR | (os.O_CREAT if create else 0), 0o600)

    @classmethod
    def of_worker(cls, directory: Path, pid: int) -> Slot:
        return cls(directory / f"{pid}.slot", create=True)

    def __enter__(self) -> None:
        fcntl.lockf(self._file, fcntl.LOCK_EX)

    def __exit__(self, *_: object) -> None:
        fcntl.lockf(self._file, fcntl.LOCK_UN)

    def begin(self, run: int, job: Job) -> None:
        fields = (job.payload, job.id, job.type, job.meta, job.attempt, job.origin)
        data = pickle.dumps(fields)
        running = Running(run, len(data), Stop.NONE, time.monotonic())
        os.pwrite(self._file, _HEADER.pack(*running) + data, 0)

    def end(self) -> None:
        os.pwrite(self._file, bytes(_HEADER.size), 0)

    def read(self) -> Running | None:
        header = os.pread(self._file, _HEADER.size, 0)
        return Running(*_HEADER.unpack(header)) if any(header) else None

    def write(self, running: Running) -> None:
        os.pwrite(self._file, _HEADER.pack(*running), 0)

    def job(self, running: Running) -> Job:
        data = os.pread(self._file, running.job_size, _HEADER.size)
        payload, id, type, meta, attempt, origin = pickle.loads(data)
        return Job(payload, id=id, type=type, meta=meta, attempt=attempt, origin=origin)

    def close(self) -> None:
        os.close(self._file)
