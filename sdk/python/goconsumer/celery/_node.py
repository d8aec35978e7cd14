"""What Celery keeps once for each worker node, shared by the workers of a host."""

import fcntl
import json
import os
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

# The host gives its workers the descriptors up to 4.
_LOWEST_DESCRIPTOR = 10
# A worker sleeps for a rate limit up to this long. A longer wait is at the broker.
_LONGEST_SLEEP_S = 0.1


def create_file() -> int:
    """Return the descriptor of a nameless file, which the host's workers inherit."""
    with tempfile.TemporaryFile() as file:
        return fcntl.fcntl(file, fcntl.F_DUPFD, _LOWEST_DESCRIPTOR)


class Node:
    """The state in the file of create_file."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor
        os.set_inheritable(descriptor, False)

    def is_first_worker(self) -> bool:
        """Return True to one caller in the life of the host."""
        with self._locked() as state:
            is_first = "started" not in state
            state["started"] = True
        return is_first

    def take_token(self, task: str, interval_s: float) -> float:
        """Take a rate-limit token and return 0, or return the seconds to wait.

        Each waiting task gets a time of its own, so that they do not return together.
        """
        with self._locked() as state:
            now = time.monotonic()
            bucket = state.setdefault("buckets", {}).setdefault(task, {})
            token_at = max(bucket.get("token_at", now), now)
            if token_at - now > _LONGEST_SLEEP_S:
                last_return = bucket.get("last_return", -interval_s)
                bucket["last_return"] = max(token_at, last_return + interval_s)
                return float(bucket["last_return"] - now)
            bucket["token_at"] = token_at + interval_s
        time.sleep(token_at - now)
        return 0

    @contextmanager
    def _locked(self) -> Iterator[dict[str, Any]]:
        fcntl.lockf(self._descriptor, fcntl.LOCK_EX)
        try:
            size = os.fstat(self._descriptor).st_size
            state = json.loads(os.pread(self._descriptor, size, 0) or b"{}")
            yield state
            # One write replaces all of it, so a killed worker leaves valid JSON.
            os.pwrite(self._descriptor, json.dumps(state).encode().ljust(size), 0)
        finally:
            fcntl.lockf(self._descriptor, fcntl.LOCK_UN)
