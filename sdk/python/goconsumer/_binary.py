"""Finds the program consumer."""

import shutil


class BinaryError(Exception):
    """The program consumer is missing, or does not fit this library."""


def find_binary() -> str:
    """Return the path of the program."""
    program = shutil.which("consumer")
    if not program:
        raise BinaryError("the program consumer is not in PATH")
    return program
