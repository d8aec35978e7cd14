"""Tests of the backend, for a site with one worker. WithoutHostTest needs no host."""

import os
import time
import unittest
from collections.abc import Callable
from datetime import timedelta
from itertools import product
from pathlib import Path
from typing import Any
from urllib.request import Request, urlopen

import django
from asgiref.sync import async_to_sync
from django.core.exceptions import ImproperlyConfigured
from django.db import ProgrammingError, connection, transaction
from django.test import TestCase
from django.utils import timezone

os.environ["DJANGO_SETTINGS_MODULE"] = "shop.settings"
django.setup()

from goconsumer import (  # noqa: E402
    CheckpointError,
    Client,
    Fail,
    Job,
    JobFailed,
    JobRef,
    NewJob,
    Next,
    ResultNotStored,
)
from goconsumer.django.backend import ConsumerBackend  # noqa: E402
from goconsumer.django.worker import TaskWorker, worker  # noqa: E402
from shop import tasks  # noqa: E402 (needs the settings)
from shop.framework import exceptions  # noqa: E402
from shop.models import Done  # noqa: E402
from shop.sentry import EVENTS  # noqa: E402

client = Client(os.environ["CONSUMER_URL"])


def eventually(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline, "the condition did not come true"
        time.sleep(0.02)


def finished(result: Any) -> Any:  # noqa: ANN401
    eventually(lambda: result.refresh() or result.is_finished)
    return result


def count(rows: str) -> int:
    with connection.cursor() as cursor:
        cursor.execute(f"SELECT count(*) FROM {rows}")
        return int(cursor.fetchone()[0])


class WithoutHostTest(unittest.TestCase):
    def test_a_task_in_the_outbox_is_ready(self) -> None:
        id = tasks.echo.enqueue("世", times=2).id
        result = tasks.echo.get_result(id)
        self.assertEqual(result.status, "READY")
        self.assertEqual((result.args, result.kwargs), (["世"], {"times": 2}))

    def test_a_task_runs_in_a_unit_test_inside_its_transaction(self) -> None:
        async def awaiting(_: Job, next: Next) -> object:
            return await next()

        layered = TaskWorker()
        layered.use(lambda _, next: next())
        layered.use(awaiting)
        names = ("shop.tasks.close_order", "shop.tasks.close_order_async")
        for name, each, awaits in product(names, (worker, layered), (False, True)):
            run = async_to_sync(each.run_job_async) if awaits else each.run_job
            with self.subTest(name, awaits=awaits), transaction.atomic():
                end = run(Job({"args": [-2]}, type=name))
                self.assertEqual((end.status, end.retire_reason), ("SUCCESS", None))
                self.assertTrue(Done.objects.filter(id=-2).exists())
                transaction.set_rollback(True)
            self.assertFalse(Done.objects.filter(id=-2).exists())

    def test_a_checkpoint_inside_a_transaction_is_an_error(self) -> None:
        job = Job({}, checkpoint=1)
        with transaction.atomic():
            self.assertRaisesRegex(CheckpointError, "commit", job.save_checkpoint, 2)
            self.assertEqual(job.load_checkpoint(), 1)
            transaction.on_commit(lambda: job.save_checkpoint(3))
        self.assertEqual(job.load_checkpoint(), 3)

        transaction.set_autocommit(False)
        self.addCleanup(transaction.set_autocommit, True)
        Done.objects.count()
        self.assertRaises(CheckpointError, job.save_checkpoint, 4)
        transaction.commit()
        job.save_checkpoint(4)

    def test_the_transaction_of_a_test_case_allows_a_checkpoint(self) -> None:
        TestCase.setUpClass()
        self.addCleanup(TestCase.doClassCleanups)
        self.addCleanup(TestCase.tearDownClass)
        Job({}).save_checkpoint(1)

    def test_a_missing_outbox_names_the_remedy(self) -> None:
        error = self.assertRaisesRegex(ProgrammingError, "(?s)not exist.*db migrate")
        with error, transaction.atomic(), connection.cursor() as cursor:
            cursor.execute("ALTER TABLE consumer_outbox RENAME TO elsewhere")
            tasks.echo.enqueue()

    def test_wrong_options_name_the_cause(self) -> None:
        for options, cause in [
            ({"URI": ""}, "has the key URI"),
            ({"PUBLISH": "kafka"}, "postgres, outbox, redis or rest"),
            ({"SCHEMA": "jobs"}, "needs PUBLISH postgres"),
            ({"PUBLISH": "redis"}, "need each other"),
            ({"DATABASE": "other"}, "not a key of DATABASES"),
        ]:
            with self.assertRaisesRegex(ImproperlyConfigured, cause):
                ConsumerBackend("alias", {"OPTIONS": options})
        with self.assertRaisesRegex(exceptions.TaskException, "priority"):
            tasks.echo.using(backend="redis", priority=1)


class PostgresTest(unittest.TestCase):
    """For a site whose queues and stores are in PostgreSQL."""

    def test_a_task_exists_only_if_its_transaction_commits(self) -> None:
        with transaction.atomic():
            kept = tasks.close_order.enqueue(-10)
            with transaction.atomic():
                undone = tasks.close_order.enqueue(-100)
                transaction.set_rollback(True)
            self.assertEqual(tasks.close_order.get_result(kept.id).status, "READY")
        self.assertEqual(finished(kept).status, "SUCCESSFUL")
        self.assertEqual([d.id for d in Done.objects.filter(id__lt=0)], [-10])
        with self.assertRaises(exceptions.TaskResultDoesNotExist):
            undone.refresh()

    def test_a_result_can_be_read_at_every_moment(self) -> None:
        for n in range(20):
            result = tasks.echo.enqueue("世😀", n)
            self.assertEqual(tasks.echo.get_result(result.id).args, ["世😀", n])
            self.assertEqual(finished(result).return_value, ["世😀", n])

    def test_a_task_keeps_its_priority_and_delay(self) -> None:
        soon = timezone.now() + timedelta(seconds=1)
        result = finished(tasks.flaky.using(priority=50, run_after=soon).enqueue(1))
        self.assertEqual((result.return_value, result.attempts), ([2, 50], 2))
        self.assertGreaterEqual(result.started_at, soon - timedelta(milliseconds=1))
        self.assertEqual(client.get(JobRef(result.id))["priority"], -10)

    def test_a_missing_table_names_the_remedy(self) -> None:
        backend = ConsumerBackend(
            "default", {"QUEUES": ["app"], "OPTIONS": {"PUBLISH": "postgres"}}
        )
        with self.assertRaisesRegex(RuntimeError, "search_path.*consumer db migrate"):
            backend.enqueue(tasks.echo, [], {})


class BackendTest(unittest.TestCase):
    def test_a_result_has_the_return_value_and_the_times(self) -> None:
        for backend in ("default", "rest"):
            task = tasks.echo.using(backend=backend)
            result = finished(async_to_sync(task.aenqueue)(2**60, times=2))
            self.assertEqual(result.status, "SUCCESSFUL")
            self.assertEqual(result.return_value, [2**60, 2**60])
            self.assertLessEqual(result.enqueued_at, result.started_at)
            self.assertLessEqual(result.started_at, result.finished_at)
            self.assertEqual(task.get_result(result.id).task, task)

    def test_a_task_is_published_only_if_its_transaction_commits(self) -> None:
        for n, backend in enumerate(("default", "rest", "redis")):
            task = tasks.close_order.using(backend=backend)
            with transaction.atomic():
                task.enqueue(-100)
                transaction.set_rollback(True)
            with transaction.atomic():
                kept = task.enqueue(-10 - n)
                self.assertEqual(kept.id in tasks.events, backend == "default")
            self.assertEqual(tasks.events[kept.id], ["READY"])
            eventually(Done.objects.filter(id=-10 - n).exists)
        self.assertFalse(Done.objects.filter(id=-100).exists())

    def test_a_retried_task_has_its_errors_attempts_and_signals(self) -> None:
        result = finished(tasks.flaky.using(priority=50).enqueue(1))
        self.assertEqual((result.return_value, result.attempts), ([2, 50], 2))
        self.assertEqual([e.exception_class for e in result.errors], [LookupError])
        self.assertEqual(client.get(JobRef(result.id))["priority"], -10)
        events = client.wait(client.publish(NewJob("shop.events", [result.id])))
        self.assertEqual(events, ["RUNNING", "FAILED", "RUNNING", "SUCCESSFUL"])
        self.assertEqual(EVENTS.read_text().count(result.id), 1)

    def test_attempts_begin_again_after_a_replay(self) -> None:
        result = finished(tasks.flaky.enqueue(9))
        self.assertEqual(result.attempts, 3)
        retry = f"{os.environ['CONSUMER_URL']}/api/v1/jobs/{result.id}/retry"
        token = Path(os.environ["XDG_STATE_HOME"], "consumer", "token").read_text()
        headers = {
            "Content-Type": "application/json",
            "X-Consumer-Token": token.strip(),
        }
        urlopen(Request(retry, b"{}", headers)).close()
        eventually(lambda: len(finished(result).errors) == 6)
        self.assertEqual(result.attempts, 3)

    def test_a_failed_task_names_its_exception_even_with_a_long_message(self) -> None:
        result = finished(tasks.flaky.enqueue(9, size=10_000))
        self.assertEqual(result.status, "FAILED")
        self.assertEqual([e.exception_class for e in result.errors], [LookupError] * 3)
        self.assertTrue(result.errors[0].traceback.startswith("Traceback"))

    def test_fail_and_a_return_value_that_is_not_json_are_not_retried(self) -> None:
        for task, error, text in (
            (tasks.refuse, Fail, "refused"),
            (tasks.not_json, TypeError, "not JSON"),
        ):
            result = finished(task.enqueue())
            self.assertEqual([e.exception_class for e in result.errors], [error])
            self.assertIn(text, result.errors[0].traceback)
            self.assertNotIn(text, EVENTS.read_text() if EVENTS.exists() else "")

    def test_a_return_value_that_was_not_stored_is_an_error(self) -> None:
        result = finished(tasks.echo.enqueue("x" * 1000, times=70))
        self.assertEqual(result.status, "SUCCESSFUL")
        with self.assertRaisesRegex(ResultNotStored, "max_value_size"):
            print(result.return_value)

    def test_run_after_delays_a_task_and_a_cancelled_one_has_failed(self) -> None:
        soon = timezone.now() + timedelta(seconds=1)
        result = finished(tasks.echo.using(run_after=soon).enqueue())
        self.assertGreaterEqual(result.started_at, soon - timedelta(milliseconds=1))
        late = tasks.echo.using(backend="rest", run_after=soon + timedelta(days=1))
        result = late.get_result(late.enqueue().id)
        self.assertEqual((result.status, result.task), ("READY", late))
        client.cancel(JobRef(result.id))
        self.assertEqual(finished(result).status, "FAILED")
        self.assertIn("cancel", result.errors[0].traceback)

    def test_a_language_and_time_zone_end_with_their_task(self) -> None:
        for _ in range(2):
            seen = finished(tasks.switch_locale.enqueue()).return_value
            self.assertEqual(seen, ["en-us", False])

    def test_a_task_that_the_relay_rejects_has_failed(self) -> None:
        result = finished(tasks.echo.enqueue("x" * 200_000))
        self.assertEqual(result.status, "FAILED")
        self.assertIn("max_size", result.errors[0].traceback)

    def test_a_timeout_has_a_class_of_its_own(self) -> None:
        job = NewJob("shop.tasks.slow_query", max_attempts=1, meta={"timeoutMs": 500})
        result = finished(tasks.slow_query.get_result(client.publish(job).id))
        self.assertEqual([e.exception_class for e in result.errors], [TimeoutError])

    def test_an_unknown_id_does_not_exist(self) -> None:
        for id in ("missing", "%", "'", "", "\0", ".."):
            with self.subTest(id), self.assertRaises(exceptions.TaskResultDoesNotExist):
                tasks.echo.get_result(id)

    def test_any_producer_can_run_a_task_and_nothing_but_a_task(self) -> None:
        job = client.publish(NewJob("shop.tasks.echo", {"args": [1]}))
        self.assertEqual(client.wait(job), [1])
        for type, payload, cause in [
            ("shop.tasks.echo", {"id": 1}, "payload of a task"),
            ("shop.tasks.note", {}, "no handler"),
            ("shop.missing.echo", {}, "no handler"),
            ("shop.broken.echo", {}, "a_missing_dependency"),
        ]:
            with self.assertRaisesRegex(JobFailed, cause):
                client.wait(client.publish(NewJob(type, payload)))

    def test_a_connection_is_kept_until_a_task_leaves_a_transaction_open(self) -> None:
        first = finished(tasks.session.enqueue()).return_value
        second = finished(tasks.session.enqueue(leave_open=True)).return_value
        third = finished(tasks.session.enqueue()).return_value
        self.assertEqual(first, second)
        self.assertNotEqual(first[0], third[0])

    def test_a_cancelled_task_stops_its_query_and_rolls_back(self) -> None:
        sleeping = "pg_stat_activity WHERE wait_event = 'PgSleep'"
        before = finished(tasks.session.enqueue()).return_value
        result = tasks.slow_query.using(backend="rest").enqueue()
        eventually(lambda: count(sleeping))
        client.cancel(JobRef(result.id))
        eventually(lambda: not count(sleeping))
        after = finished(tasks.session.enqueue()).return_value
        self.assertEqual(before[0], after[0])
        self.assertFalse(Done.objects.filter(id=-1).exists())


unittest.main()
