"""Finds the program consumer."""

import re
import shutil
import subprocess
import sys
from importlib import metadata
from pathlib import Path

VERSION = "0.8.0"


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
    found = re.match(r"consumer v?(\d+\.\d+\.\d+) ", output)
    if found and _numbers(found[1]) < _numbers(VERSION):
        print(
            f"warning: {program} has version {found[1]}, but this library needs "
            f"{VERSION} or later",
            file=sys.stderr,
        )


def _numbers(version: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", version)[:3]]
