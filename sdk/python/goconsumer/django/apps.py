"""The application that provides the management command and the tables."""

import sys
from typing import TextIO

from django.apps import AppConfig
from django.core import checks
from django.db.models.signals import pre_migrate


class ConsumerConfig(AppConfig):
    name = "goconsumer.django"
    label = "goconsumer"

    def ready(self) -> None:
        pre_migrate.connect(_migrate, sender=self)
        checks.register(_check)


def _check(**_: object) -> list[checks.CheckMessage]:
    # This needs the settings and the loaded applications.
    from ._checks import check_framework, check_queues

    return check_framework() + check_queues()


def _migrate(
    using: str, verbosity: int, stdout: TextIO = sys.stdout, **_: object
) -> None:
    """Apply the host's migrations before Django's, which may enqueue tasks.

    They are not Django migrations, because hosts keep their own list of applied ones.
    """
    # These need the settings and the loaded applications.
    from ._schema import NotMigrated
    from ._tasks import task_backends
    from .backend import ConsumerBackend

    for backend in task_backends.all():
        if not isinstance(backend, ConsumerBackend):
            continue
        try:
            applied = backend.migrate(using)
        except NotMigrated as error:
            print(f"goconsumer: {error}: run `consumer db migrate`", file=sys.stderr)
            continue
        if applied and verbosity >= 1:
            stdout.write(f"goconsumer: applied {', '.join(applied)}\n")
