"""How the command was started, and how it starts again in a new release."""

import json
import os
import subprocess
import sys
from dataclasses import asdict, dataclass
from pathlib import Path

ROLE_VARIABLE = "CONSUMER_CELERY_ROLE"
_HANDOVER_VARIABLE = "CONSUMER_CELERY_HANDOVER"

_HANDOVER = os.environ.pop(_HANDOVER_VARIABLE, "")
# Celery imports this module before the application, which may load a .env file. Such
# variables must not outlive their release.
ENVIRONMENT = dict(os.environ)
# It also does so before it applies --workdir.
_START = Path.cwd()


@dataclass
class Handover:
    """What a parent leaves to the program that replaces it.

    That may have a later version of this library, so a new field needs a default.
    """

    directory: str
    listener: int
    host_pid: int
    host_stdin: int
    control_pid: int
    # Each has a pid and the descriptor of its connection.
    workers: list[tuple[int, int]]
    # The hash of a config that need not be sent, because the host is reloading already.
    known_config: str

    @classmethod
    def received(cls) -> Handover | None:
        return cls(**json.loads(_HANDOVER)) if _HANDOVER else None

    def set_inheritable(self, inheritable: bool) -> None:
        for number in (self.listener, self.host_stdin, *dict(self.workers).values()):
            os.set_inheritable(number, inheritable)


class Release:
    """The directory in which the command has started, through its symbolic link."""

    def __init__(self, host_arguments: tuple[str, ...]) -> None:
        # As for the host, the link is known from PWD or from the config file's path.
        hints = [ENVIRONMENT.get("PWD", ""), ENVIRONMENT.get("CONSUMER_CONFIG", "")]
        hints += [each.removeprefix("--config=") for each in host_arguments]
        paths = [Path(hint) for hint in hints if os.path.isabs(hint)]
        paths += [parent for path in paths for parent in path.parents]
        links = [path for path in paths if path != _START and path.resolve() == _START]
        self.path = links[0] if links else _START
        self._command = [interpreter(_START), "-m", "celery", *sys.argv[1:]]

    def start_trial(self) -> subprocess.Popen[bytes]:
        """Load the current release in another process, which exits with 0 if it can."""
        return subprocess.Popen(
            self._command,
            cwd=self.path,
            env=ENVIRONMENT | {ROLE_VARIABLE: "trial"},
            stdin=subprocess.DEVNULL,
        )

    def enter(self, handover: Handover) -> None:
        """Replace this program. The pid stays, and so do the children."""
        variables = {_HANDOVER_VARIABLE: json.dumps(asdict(handover))}
        sys.stdout.flush()
        os.chdir(self.path)
        handover.set_inheritable(True)
        try:
            os.execve(self._command[0], self._command, ENVIRONMENT | variables)
        finally:
            handover.set_inheritable(False)


def interpreter(release: Path) -> str:
    """Return Python's path. One inside the release is relative, to follow a deploy."""
    path = Path(sys.executable)
    if path.is_relative_to(release):
        return f"./{path.relative_to(release)}"
    return str(path)
