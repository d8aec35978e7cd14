"""Errors, the fake client, and what the publishers refuse before any I/O."""

import multiprocessing
import pickle
import socket
import sqlite3
import unittest
from datetime import UTC, datetime
from typing import Any
from unittest.mock import Mock

import redis
import redis.asyncio
import sqlalchemy
from goconsumer import (
    ApiError,
    BatchError,
    Client,
    Defer,
    Fail,
    FakeClient,
    Job,
    JobFailed,
    JobRef,
    NewJob,
    Outbox,
    PostgresQueue,
    Publisher,
    RedisQueue,
    ResultNotStored,
    Schedule,
    Split,
    Step,
    WaitTimeout,
    Worker,
    WorkflowFailed,
    chain,
)
from sqlalchemy.ext.asyncio import AsyncSession


class ErrorTest(unittest.TestCase):
    def setUp(self) -> None:
        closed = socket.socket()  # bound, so no other program listens there
        closed.bind(("127.0.0.1", 0))
        self.addCleanup(closed.close)
        self.port = closed.getsockname()[1]

    def test_a_failed_publish_in_a_process_pool_reaches_the_caller(self) -> None:
        client = Client(f"http://127.0.0.1:{self.port}")
        with multiprocessing.get_context("fork").Pool(1) as pool:
            with self.assertRaisesRegex(ApiError, "no response from") as raised:
                pool.map_async(client.publish, [NewJob("t")]).get(60)
        self.assertEqual(raised.exception.status, 0)

    def test_every_error_survives_pickling(self) -> None:
        taken = ApiError(409, {"detail": "taken", "errors": [{"value": "first"}]})
        record = {"id": "a", "state": "dead", "error": "cause"}
        for error in (
            taken,
            BatchError([JobRef("a"), taken]),
            JobFailed(record),
            ResultNotStored(record),
            WorkflowFailed(record),
            WaitTimeout("late"),
            Defer("busy", delay_ms=5),
            Split(Fail("one")),
        ):
            copy = pickle.loads(pickle.dumps(error))
            self.assertEqual((repr(copy), str(copy)), (repr(error), str(error)))
            self.assertEqual(repr(vars(copy)), repr(vars(error)))

    def test_an_unreachable_redis_is_an_api_error(self) -> None:
        client = redis.from_url(f"redis://127.0.0.1:{self.port}")
        queue = RedisQueue(client, "q")
        with self.assertRaisesRegex(ApiError, "dq:ready:{q}"):
            queue.publish(NewJob("t"))
        with self.assertRaisesRegex(BatchError, "2 of 2 jobs failed"):
            queue.publish_batch([NewJob("t"), NewJob("t", delay_ms=1)])


class RefusalTest(unittest.TestCase):
    def test_an_invalid_job_is_refused_with_its_cause(self) -> None:
        cases: list[tuple[dict[str, Any], str]] = [
            ({"type": ""}, "type"),
            ({"payload": 7}, "object or array"),
            ({"payload": [float("nan")]}, "JSON"),
            ({"id": ".."}, "the id"),
            ({"id": "世" * 86}, "255 bytes"),
            ({"delay_ms": -1}, "delay_ms"),
            ({"delay_ms": 0.5}, "delay_ms"),
            ({"max_attempts": "3"}, "max_attempts"),
            ({"priority": "soon"}, "priority 'soon'"),
            ({"meta": {"timeoutMs": "long"}}, "timeoutMs"),
            ({"meta": {"deadline": datetime(2027, 1, 1)}}, "time zone"),
            ({"meta": {"backoff": {"type": "odd", "delay": 1}}}, "backoff"),
            ({"meta": {"debounceMs": 5}}, "needs a meta.debounceKey"),
            ({"meta": {"debounceKey": "k"}, "delay_ms": 1}, "cannot be combined"),
        ]
        unusable: Any = sqlite3.connect(":memory:")
        unusable.close()
        publishers: list[Publisher] = [
            FakeClient(),
            Outbox(unusable, "p", dialect="mysql"),
            PostgresQueue(Mock(["cursor"]), "q"),
            RedisQueue(unusable, "q"),
        ]
        for fields, cause in cases:
            for publisher in publishers:
                with self.subTest(cause), self.assertRaisesRegex(ValueError, cause):
                    arguments: dict[str, Any] = {"type": "t", **fields}
                    publisher.publish_batch([NewJob("t"), NewJob(**arguments)])

    def test_redis_queue_refuses_the_options_that_need_a_host(self) -> None:
        for job, cause in [
            (NewJob("t", meta={"uniqueKey": "k"}), "meta.uniqueKey"),
            (NewJob("t", meta={"debounceKey": "k"}), "meta.debounceKey"),
            (NewJob("t", priority="high"), "priorities=True"),
            (NewJob("t", meta={"priority": 10}), "priorities=True"),
            (NewJob("t", process="other"), "for process q, not other"),
        ]:
            with self.subTest(cause), self.assertRaisesRegex(ValueError, cause):
                RedisQueue(object(), "q").publish(job)

    def test_postgres_queue_names_what_it_cannot_use(self) -> None:
        with self.assertRaisesRegex(ValueError, "needs PostgreSQL, not mysql"):
            PostgresQueue(Mock(["cursor", "vendor"], vendor="mysql"), "q")
        with self.assertRaisesRegex(TypeError, "PostgresQueue blocks"):
            PostgresQueue(AsyncSession(), "q")
        with self.assertRaisesRegex(ValueError, "name is empty"):
            PostgresQueue(Mock(["cursor"]), "")
        with self.assertRaisesRegex(ValueError, "for process p, not q"):
            queue = PostgresQueue(Mock(["cursor"]), "q", process="p")
            queue.publish(NewJob("t", process="q"))

    def test_postgres_queue_leaves_other_errors_of_the_driver_alone(self) -> None:
        connection = Mock(["cursor"])
        connection.cursor().execute.side_effect = LookupError({"C": "40001"})
        with self.assertRaises(LookupError):
            PostgresQueue(connection, "q").publish(NewJob("t"))

    def test_a_connection_that_would_store_nothing_is_refused(self) -> None:
        engine = sqlalchemy.create_engine("sqlite://")
        self.addCleanup(engine.dispose)
        with self.assertRaisesRegex(TypeError, "run_sync"):
            Outbox(AsyncSession())
        with self.assertRaisesRegex(TypeError, "not Engine"):
            Outbox(engine)
        with engine.connect() as connection:
            with self.assertRaisesRegex(ValueError, "PostgreSQL or MySQL, not sqlite"):
                Outbox(connection)
            with self.assertRaisesRegex(ValueError, "needs a process"):
                Outbox(connection, dialect="mysql").publish(NewJob("t"))
        with self.assertRaisesRegex(TypeError, "asyncio client"):
            RedisQueue(redis.asyncio.Redis(), "q")


class FakeClientTest(unittest.TestCase):
    def test_it_records_jobs_and_workflows(self) -> None:
        client = FakeClient()
        job = client.publish(NewJob("t", (1,), delay_ms=5))
        self.assertEqual(client.published, [NewJob("t", [1], id=job.id, delay_ms=5)])
        id = client.submit_workflow(chain(Step("a", "t"), Step("b", "t")))
        self.assertEqual(client.workflows[id]["b"], {"type": "t", "needs": ["a"]})
        client.error = ApiError(0, {"detail": "down"})
        with self.assertRaisesRegex(ApiError, "down"):
            client.publish(NewJob("t"))
        self.assertEqual(len(client.published), 1)

    def test_wait_runs_one_attempt_on_the_worker(self) -> None:
        worker = Worker()

        @worker.handle("t")
        def second_time(job: Job) -> float:
            return 6 / (job.attempt - 1)

        client = FakeClient(worker)
        job = client.publish(NewJob("t"))
        with self.assertRaisesRegex(WaitTimeout, "still failed"):
            client.wait(job)
        self.assertEqual([client.wait(job), client.wait(job)], [6, 6])
        with self.assertRaisesRegex(JobFailed, "no handler"):
            client.wait(client.publish(NewJob("other")))

    def test_only_an_unfinished_job_can_be_changed(self) -> None:
        client = FakeClient()
        job = client.publish(NewJob("t"))
        client.reschedule(job, at=datetime(2999, 1, 1, tzinfo=UTC))
        self.assertEqual(client.get(job)["state"], "delayed")
        client.cancel(job)
        with self.assertRaisesRegex(ApiError, "is discarded"):
            client.reschedule(job, delay_ms=0)
        with self.assertRaisesRegex(ApiError, "no job missing"):
            client.get(JobRef("missing"))

    def test_it_keeps_schedules(self) -> None:
        client = FakeClient()
        client.create_schedule(Schedule("s", "t", [1], every="1h"))
        client.pause_schedule("s")
        self.assertTrue(
            client.save_schedule(Schedule("s", "t", [2], every="1h"))["paused"]
        )
        self.assertEqual(client.get(client.run_schedule("s"))["payload"], [2])
        self.assertEqual(
            [status["name"] for status in client.schedules(type="t")], ["s"]
        )
        client.delete_schedule("s")
        self.assertEqual(list(client.schedules()), [])
