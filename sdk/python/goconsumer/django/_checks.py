"""Warnings of `manage.py check`."""

import json
import subprocess
import sys

from django.conf import settings
from django.core import checks
from django.urls import get_resolver

from .._binary import BinaryError, find_binary
from ._tasks import Task, task_backends
from .backend import ConsumerBackend

_LIST_TIMEOUT_S = 10


def check_framework() -> list[checks.CheckMessage]:
    # Checks run in any order, and a project imports most of its tasks through its URLs.
    if getattr(settings, "ROOT_URLCONF", None):
        _ = get_resolver().urlconf_module
    if "django_tasks" not in sys.modules or Task.__module__.startswith("django_tasks"):
        return []
    warning = checks.Warning(
        "The project imports django_tasks, but the backend uses django.tasks, whose "
        "tasks and signals are different objects.",
        hint='Import from django.tasks, or add "django_tasks" to INSTALLED_APPS.',
        id="goconsumer.W001",
    )
    return [warning]


def check_queues() -> list[checks.CheckMessage]:
    backends = [b for b in task_backends.all() if isinstance(b, ConsumerBackend)]
    processes = _processes() if backends else []
    if not processes:
        return []
    warnings: list[checks.CheckMessage] = []
    for backend in backends:
        # These two write to the queue itself. The others name a process to the host.
        is_direct = backend.options.get("PUBLISH") in ("postgres", "redis")
        read = {each["queue" if is_direct else "process"] for each in processes}
        warnings += [
            checks.Warning(
                f"The host's config has no process for the queue {queue!r} of "
                f"TASKS[{backend.alias!r}], so its tasks would not run.",
                hint=f"Add `{queue}: {{queue: {queue}}}` to its processes.",
                id="goconsumer.W002",
            )
            for queue in sorted(set(backend.queues) - read)
        ]
    return warnings


def _processes() -> list[dict[str, str]]:
    """Return none without the program or a valid config, as on a web server."""
    try:
        output = subprocess.check_output(
            [find_binary(), "list", "-o", "json"],
            stderr=subprocess.DEVNULL,
            timeout=_LIST_TIMEOUT_S,
        )
        return list(json.loads(output))
    except (BinaryError, OSError, subprocess.SubprocessError, ValueError):
        return []
