"""A worker's side of time limits and cancellations, which its parent enforces."""

import signal
import time
from collections.abc import Callable

from celery.exceptions import SoftTimeLimitExceeded

from ..outcome import Cancelled
from ._slot import Slot, Stop

# Celery also reserves this signal for the soft limit.
INTERRUPT = signal.SIGUSR1


class TimeLimits:
    """Interrupts one function at a time."""

    def __init__(self, slot: Slot) -> None:
        self.soft_limit_passed = False
        self._slot = slot
        self._is_armed = False
        signal.signal(INTERRUPT, self._on_signal)

    def run[T](
        self, function: Callable[[], T], soft_s: float | None, hard_s: float | None
    ) -> T:
        """Call a function in which SoftTimeLimitExceeded and Cancelled are raised."""
        self.soft_limit_passed = False
        try:
            self._is_armed = True
            # A cancellation may have come while its signal was ignored.
            self._raise_if_cancelled()
            if soft_s or hard_s:
                self._schedule(soft_s, hard_s)
            return function()
        finally:
            self._is_armed = False
            if soft_s or hard_s:
                self._schedule(None, None)

    def _schedule(self, soft_s: float | None, hard_s: float | None) -> None:
        now = time.monotonic()
        soft_at = now + soft_s if soft_s else 0
        hard_at = now + hard_s if hard_s else 0
        with self._slot:
            running = self._slot.read()
            assert running
            self._slot.write(running._replace(soft_at=soft_at, hard_at=hard_at))

    def _raise_if_cancelled(self) -> None:
        # The reason is written before the signal is sent, so this needs no lock.
        running = self._slot.read()
        if running and running.stop >= Stop.CANCELLED:
            raise Cancelled(Stop(running.stop))

    def _on_signal(self, *_: object) -> None:
        if self._is_armed:
            self._raise_if_cancelled()
            self.soft_limit_passed = True
            raise SoftTimeLimitExceeded
