"""The Tasks framework: the django-tasks backport if it is in use, or Django's own."""

import sys
from functools import cache
from typing import TYPE_CHECKING, Any

import django
from django.conf import settings

_HAS_BACKPORT = any(
    app.partition(".")[0] == "django_tasks" for app in settings.INSTALLED_APPS
)

if TYPE_CHECKING or _HAS_BACKPORT or django.VERSION < (6, 0):
    from django_tasks import signals, task_backends
    from django_tasks.backends.base import BaseTaskBackend
    from django_tasks.base import (
        Task,
        TaskContext,
        TaskError,
        TaskResult,
        TaskResultStatus,
    )
    from django_tasks.exceptions import TaskResultDoesNotExist
    from django_tasks.utils import normalize_json
else:
    from django.tasks import signals, task_backends
    from django.tasks.backends.base import BaseTaskBackend
    from django.tasks.base import (
        Task,
        TaskContext,
        TaskError,
        TaskResult,
        TaskResultStatus,
    )
    from django.tasks.exceptions import TaskResultDoesNotExist
    from django.utils.json import normalize_json

# Only the backport's classes are generic.
if TYPE_CHECKING:
    AnyTask = Task[..., Any]
    AnyResult = TaskResult[Any]
else:
    AnyTask, AnyResult = Task, TaskResult

__all__ = [
    "AnyResult",
    "AnyTask",
    "BaseTaskBackend",
    "Task",
    "TaskContext",
    "TaskError",
    "TaskResultDoesNotExist",
    "TaskResultStatus",
    "missing_result",
    "normalize_json",
    "signals",
    "task_backends",
]


def missing_result(text: str) -> Exception:
    """Return a TaskResultDoesNotExist of each framework that the project imports."""
    names = ("django.tasks.exceptions", "django_tasks.exceptions")
    loaded = [sys.modules[name] for name in names if name in sys.modules]
    classes = dict.fromkeys(module.TaskResultDoesNotExist for module in loaded)
    if len(classes) == 1:
        return TaskResultDoesNotExist(text)
    return _subclass_of(*classes)(text)


@cache
def _subclass_of(*bases: type[Exception]) -> type[Exception]:
    # A stored error names its class by this path.
    module = {"__module__": TaskResultDoesNotExist.__module__}
    return type("TaskResultDoesNotExist", bases, module)
