"""Keeps reading the host's input while jobs run, because cancellations come there."""

import threading
import time
from collections.abc import Callable, Iterator

_PAUSE_S = 0.02  # the most that read_while_busy delays a cancellation


def read_in_thread[T](
    calls: Iterator[T], dispatch: Callable[[T], object], end: Callable[[], object]
) -> None:
    """Call dispatch for each call, and then end, in a new thread."""

    def read() -> None:
        try:
            for call in calls:
                dispatch(call)
        finally:
            end()

    _start(read)


def read_while_busy[T](calls: Iterator[T]) -> Iterator[T]:
    """Yield the calls. While the caller works on one, a thread reads up to the next.

    Passing every call between threads would double the cost of a short job. So the
    caller reads for itself, and the thread takes a turn only after each pause.
    """
    turn = threading.Lock()
    read_ahead: list[T | None] = []

    def take_turns() -> None:
        while read_ahead != [None]:
            time.sleep(_PAUSE_S)
            with turn:
                if not read_ahead:
                    read_ahead.append(next(calls, None))

    _start(take_turns)
    while True:
        with turn:
            call = read_ahead.pop() if read_ahead else next(calls, None)
            if call is None:
                read_ahead.append(None)
                return
        yield call


def _start(target: Callable[[], None]) -> None:
    threading.Thread(target=target, name="goconsumer-input", daemon=True).start()
