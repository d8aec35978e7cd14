"""The node's revoked tasks, in a log that the control process writes."""

import os
import time
from collections import OrderedDict
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from celery import states
from celery.backends.base import DisabledBackend
from celery.backends.rpc import RPCBackend
from celery.utils.log import worker_logger as logger
from celery.worker import state
from celery.worker.request import Request
from kombu.utils import json

# The log is rewritten once it has this many times the entries that count.
_GROWTH = 2


class Revocations:
    """Each line has ids with the time of their revoke, or values of stamps."""

    def __init__(self, directory: Path) -> None:
        self._path = directory / "revoked"
        self._open()

    def add_ids(self, ids: Iterable[str]) -> None:
        self._append(dict.fromkeys(ids, time.time()), {})

    def add_stamps(self, stamps: dict[str, list[Any]]) -> None:
        self._append({}, stamps)

    def refresh(self) -> None:
        """Read the new lines."""
        status = os.fstat(self._file)
        if status.st_nlink == 0:
            os.close(self._file)
            self._open()
            status = os.fstat(self._file)
        if status.st_size == self._offset:
            return
        data = os.pread(self._file, status.st_size - self._offset, self._offset)
        for line in data.split(b"\n")[:-1]:
            self._offset += len(line) + 1
            ids, stamps = json.loads(line)
            self._entries += len(ids)
            self.ids.update(ids)
            for name, values in stamps.items():
                self.stamps.setdefault(name, []).extend(values)
        while len(self.ids) > state.REVOKES_MAX:
            self.ids.popitem(last=False)

    def is_recent(self, task_id: str) -> bool:
        return bool(time.time() - self.ids.get(task_id, 0) < state.REVOKE_EXPIRES)

    def apply_to(self, request: Request) -> None:
        """Put what concerns a request where its method revoked() looks."""
        self.refresh()
        state.revoked_stamps.update(self.stamps)
        if request.eta:
            # The wait may have outlasted Celery's expiry, or every node that was told.
            is_revoked = request.id in self.ids or _is_stored_as_revoked(request)
        else:
            is_revoked = self.is_recent(request.id)
        if is_revoked:
            state.revoked.add(request.id)

    def _open(self) -> None:
        self._file = os.open(self._path, os.O_RDWR | os.O_CREAT | os.O_APPEND, 0o600)
        self._offset = 0
        self._entries = 0
        self.ids: OrderedDict[str, float] = OrderedDict()
        self.stamps: dict[str, list[Any]] = {}

    def _append(self, ids: dict[str, float], stamps: dict[str, list[Any]]) -> None:
        if not ids and not stamps:
            return
        os.write(self._file, json.dumps([ids, stamps]).encode() + b"\n")
        self.refresh()
        if self._entries > _GROWTH * state.REVOKES_MAX:
            shorter = self._path.with_suffix(".new")
            shorter.write_text(json.dumps([self.ids, self.stamps]) + "\n")
            shorter.replace(self._path)
            self.refresh()


def _is_stored_as_revoked(request: Request) -> bool:
    backend = request.app.backend
    if isinstance(backend, DisabledBackend | RPCBackend):
        return False
    try:
        return bool(backend.get_state(request.id) == states.REVOKED)
    except Exception as error:
        logger.warning("Cannot read the state of task %s: %r", request.id, error)
        return False
