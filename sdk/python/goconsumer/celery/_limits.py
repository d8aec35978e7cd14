"""Celery's soft and hard time limits, for the tasks of the main thread."""

import json
import math
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

from celery.exceptions import SoftTimeLimitExceeded

from ..outcome import Cancelled

T = TypeVar("T")

# Celery also reserves this signal for time limits.
_INTERRUPT = signal.SIGUSR1
# This signal ends a worker whose task has ignored the hard limit for _GRACE_S. It has
# no other use, so the error of the attempt shows the cause.
_KILL = signal.SIGVTALRM
_GRACE_S = 1
_TIMEOUT_ERRORS = ("worker exited: signal: virtual timer expired", "timed out after ")


class HardLimit(Cancelled):
    """Ends a task at its hard limit. "except Exception" does not catch it."""


def is_timeout(attempt_error: str) -> bool:
    """Report whether a hard limit or the host's handler_timeout ended an attempt."""
    return attempt_error.startswith(_TIMEOUT_ERRORS)


class TimeLimits:
    """Interrupts one function at a time."""

    def __init__(self) -> None:
        self.soft_limit_passed = False
        self._soft_at = math.inf
        self._hard_at = math.inf
        self._timer: subprocess.Popen[bytes] | None = None
        # The release that has this file may be deleted before the first limit applies.
        self._timer_source = Path(__file__).with_name("_timer.py").read_text()
        signal.signal(_INTERRUPT, self._on_signal)

    def run(
        self, function: Callable[[], T], soft_s: float | None, hard_s: float | None
    ) -> T:
        """Call a function in which SoftTimeLimitExceeded and HardLimit are raised."""
        self.soft_limit_passed = False
        if not soft_s and not hard_s:
            return function()
        now = time.monotonic()
        try:
            self._soft_at = now + (soft_s or math.inf)
            self._hard_at = now + (hard_s or math.inf)
            self._schedule()
            return function()
        finally:
            self._soft_at = math.inf
            self._hard_at = math.inf
            self._schedule()

    def _schedule(self) -> None:
        signals = [
            (self._soft_at, _INTERRUPT),
            (self._hard_at, _INTERRUPT),
            (self._hard_at + _GRACE_S, _KILL),
        ]
        pending = sorted(each for each in signals if each[0] < math.inf)
        if self._timer is None or self._timer.poll() is not None:
            command = [sys.executable, "-ISc", self._timer_source, str(os.getpid())]
            self._timer = subprocess.Popen(command, stdin=subprocess.PIPE, bufsize=0)
        assert self._timer.stdin
        self._timer.stdin.write(json.dumps(pending).encode() + b"\n")

    def _on_signal(self, *_: object) -> None:
        # The clock decides, so that a late signal cannot hit the next task.
        now = time.monotonic()
        if now >= self._hard_at:
            self._soft_at = math.inf
            self._hard_at = math.inf
            raise HardLimit
        if now >= self._soft_at:
            self._soft_at = math.inf
            self.soft_limit_passed = True
            raise SoftTimeLimitExceeded
