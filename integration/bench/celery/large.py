"""The application of theirs.py, with 100 MiB of objects that its import has made."""

from theirs import app

__all__ = ["app"]

# A list and its text take 1 KiB together. The garbage collector visits each list.
objects = [[str(n).zfill(880)] for n in range(100 * 1024)]
