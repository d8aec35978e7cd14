"""The Tasks framework of this Django version."""

from typing import TYPE_CHECKING

import django

if TYPE_CHECKING or django.VERSION < (6, 0):
    from django_tasks import TaskContext, exceptions, signals, task
else:
    from django.tasks import TaskContext, exceptions, signals, task

__all__ = ["TaskContext", "exceptions", "signals", "task"]
