"""The exceptions that end a job."""

from typing import ClassVar


class Outcome(Exception):
    """Base of the exceptions that choose a job's result.

    For Retry and Defer, a positive delay_ms replaces the retry policy's delay.
    """

    status: ClassVar[str] = "RETRY"

    def __init__(self, message: str = "", delay_ms: float = 0) -> None:
        super().__init__(message)
        self.delay_ms = delay_ms


class Retry(Outcome):
    """Run the job again. This uses an attempt."""


class Defer(Outcome):
    """Run the job again without using an attempt."""

    status = "DEFER"


class Hold(Defer):
    """Defer for a service that has asked for a pause.

    A circuit breaker holds all jobs of the key for the delay.
    """


class Yielded(BaseException):
    """Ends a run whose checkpoint is saved.

    The job continues at once in another run, without using an attempt. It is no
    Outcome, so that "except Exception" does not catch it.
    """

    status: ClassVar[str] = "RETRY"

    def __init__(self, message: str = "", delay_ms: float = 0) -> None:
        super().__init__(message)
        self.delay_ms = delay_ms


class Fail(Outcome):
    """Make the job a dead letter."""

    status = "FAIL"


class Discard(Outcome):
    """Drop the job without a dead letter."""

    status = "DISCARD"


class Split(Exception):
    """Call a bulk handler again with each half. A single job ends with the cause."""

    def __init__(self, cause: Exception) -> None:
        super().__init__(cause)
        self.cause = cause


class Cancelled(KeyboardInterrupt):
    """Raised in a plain function whose job has timed out or was cancelled.

    Database drivers, subprocess and asyncio clean up after a KeyboardInterrupt, and
    "except Exception" does not catch it. Coroutines get asyncio.CancelledError.
    """
