"""A test that enqueues, for manage.py test."""

from django.test import TestCase

from . import tasks


class EnqueueTest(TestCase):
    def test_a_task_is_enqueued(self) -> None:
        result = tasks.echo.enqueue(1)
        self.assertEqual(tasks.echo.get_result(result.id).args, [1])
