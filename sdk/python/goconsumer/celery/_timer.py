"""A program that signals its parent when a task reaches a time limit.

A thread could not do that while the task holds the interpreter lock, and SIGALRM
belongs to the application. Each line of the input replaces the pending signals. It is a
JSON list of [monotonic time, signal], earliest first.
"""

import json
import os
import select
import sys
import time


def main() -> None:
    parent = int(sys.argv[1])
    pending: list[tuple[float, int]] = []
    unread = b""
    while True:
        wait_s = max(pending[0][0] - time.monotonic(), 0) if pending else None
        readable, _, _ = select.select([0], [], [], wait_s)
        if not readable:
            _, number = pending.pop(0)
            os.kill(parent, number)
            continue
        chunk = os.read(0, 1 << 16)
        if not chunk:
            return
        *lines, unread = (unread + chunk).split(b"\n")
        if lines:
            pending = json.loads(lines[-1])


if __name__ == "__main__":
    main()
