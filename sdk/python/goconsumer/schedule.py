"""A schedule that is created at run time."""

from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass
from typing import Literal


@dataclass(frozen=True)
class Schedule:
    """Publishes a job at the times of cron, or at an interval such as every="10m"."""

    name: str
    type: str
    payload: object = None
    _: KW_ONLY
    cron: str | None = None
    timezone: str | None = None
    every: str | None = None
    missed: Literal["latest", "all", "skip"] | None = None
    process: str | None = None
    meta: Mapping[str, object] | None = None
