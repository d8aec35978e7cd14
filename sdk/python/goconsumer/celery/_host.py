"""The host, as a child of the node's parent."""

import os
from contextlib import suppress

from . import _process


class Host:
    """Its pid is 0 while it does not run."""

    def __init__(
        self, command: list[str], environment: dict[str, str], config: str
    ) -> None:
        self.pid = 0
        self.stdin = -1
        self.config = config
        self.backoff = _process.Backoff()
        self._command = command
        self._environment = environment

    def start(self) -> None:
        read_end, self.stdin = os.pipe()
        # In a group of its own, it gets a Ctrl-C only through the parent.
        self.pid = os.posix_spawn(
            self._command[0],
            self._command,
            self._environment,
            file_actions=[(os.POSIX_SPAWN_DUP2, read_end, 0)],
            setpgroup=0,
        )
        os.close(read_end)
        self.send_config()

    def send_config(self) -> None:
        # poll reports a host that has ended.
        with suppress(BrokenPipeError), open(self.stdin, "w", closefd=False) as pipe:
            pipe.write(self.config + "\n")

    def poll(self) -> int | None:
        """Return the exit code, once, if the host has ended."""
        code = _process.exit_code(self.pid) if self.pid else None
        if code is not None:
            os.close(self.stdin)
            self.pid = 0
            self.backoff.note_exit()
        return code
