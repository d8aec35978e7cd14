"""Celery's rate limits, which the workers of a node share."""

import fcntl
import json
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

# A worker sleeps for a token up to this long. A longer wait is at the broker.
_LONGEST_SLEEP_S = 0.1
# A task that has waited there keeps its place if the one before it was this late.
_LONGEST_LATENESS_S = 1
# Tasks return a little slower than they may start, so that such a lateness wears off.
_SPACING = 1.02
_MAX_REQUEUED = 200


class Rates:
    def __init__(self, directory: Path) -> None:
        self._file = os.open(directory / "rates", os.O_RDWR | os.O_CREAT, 0o600)

    def take_token(self, task: str, interval_s: float, has_waited: bool) -> float:
        """Take a token and return 0, or return the seconds to wait at the broker.

        The waiting tasks form a line, in which each has its own time to return.
        """
        with self._locked() as state:
            now = time.monotonic()
            bucket = state.setdefault("buckets", {}).setdefault(task, {})
            token_at = max(bucket.get("token_at", now), now)
            end_of_line = bucket.get("end_of_line", now)
            if has_waited:
                must_wait = token_at - now > _LONGEST_LATENESS_S
            else:
                must_wait = end_of_line > now or token_at - now > _LONGEST_SLEEP_S
            if must_wait:
                return_at = max(token_at, end_of_line)
                bucket["end_of_line"] = return_at + interval_s * _SPACING
                return float(return_at - now)
            bucket["token_at"] = token_at + interval_s
        time.sleep(token_at - now)
        return 0

    def note_requeue(self, job_id: str) -> None:
        """Remember a Reject, which the host counts like a wait for a token."""
        with self._locked() as state:
            state["requeued"] = [*state.get("requeued", []), job_id][-_MAX_REQUEUED:]

    def was_requeued(self, job_id: str) -> bool:
        with self._locked() as state:
            return job_id in state.get("requeued", [])

    @contextmanager
    def _locked(self) -> Iterator[dict[str, Any]]:
        fcntl.lockf(self._file, fcntl.LOCK_EX)
        try:
            size = os.fstat(self._file).st_size
            state = json.loads(os.pread(self._file, size, 0) or b"{}")
            yield state
            # One write replaces all of it, so a killed worker leaves valid JSON.
            os.pwrite(self._file, json.dumps(state).encode().ljust(size), 0)
        finally:
            fcntl.lockf(self._file, fcntl.LOCK_UN)
