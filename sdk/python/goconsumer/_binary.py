"""Finds the program consumer."""

import re
import shutil
import subprocess
import sys
from importlib import metadata
from pathlib import Path

VERSION = "1.0.0-rc.2"

_RELEASE = r"\d+\.\d+\.\d+(?:-(?:alpha|beta|rc)\.?\d+)?"
_STAGES = ["alpha", "beta", "rc", ""]


class BinaryError(Exception):
    """The program consumer is missing."""


def find_binary() -> str:
    """Return the path of the program that came with this library, or else in PATH."""
    program = _packaged() or shutil.which("consumer")
    if not program:
        raise BinaryError(
            "the program consumer is not in PATH: add it there, or install the "
            "wheel of goconsumer for this platform"
        )
    _warn_if_older(program)
    return program


def _packaged() -> str | None:
    """A service often starts without its virtual environment in PATH."""
    packages = Path(__file__).parent.parent
    # pip install --target puts it here, and records a path outside the target.
    in_target = shutil.which("consumer", path=packages / "bin")
    if in_target:
        return in_target
    for own in metadata.distributions(name="goconsumer", path=[str(packages)]):
        for file in own.files or []:
            path = Path(file.locate()).resolve()
            if path.name in ("consumer", "consumer.exe") and path.is_file():
                return str(path)
    return None


def _warn_if_older(program: str) -> None:
    """A newer program keeps all that we need. A build from source has no number."""
    output = subprocess.run([program, "version"], capture_output=True, text=True).stdout
    found = re.match(f"consumer v?({_RELEASE}) ", output)
    if found and _sort_key(found[1]) < _sort_key(VERSION):
        print(
            f"warning: {program} has version {found[1]}, but this library needs "
            f"{VERSION} or later",
            file=sys.stderr,
        )


def _sort_key(version: str) -> list[int]:
    """Sort 1.0.0-rc.1 before 1.0.0-rc.2, and both before 1.0.0."""
    numbers = [int(number) for number in re.findall(r"\d+", version)]
    stage = re.sub(r"[^a-z]", "", version)
    return [*numbers[:3], _STAGES.index(stage), *numbers[3:]]
