"""Registration, middleware, hooks and bulk handlers, through run_job."""

import asyncio
import itertools
import unittest
from collections.abc import AsyncIterator, Callable, Iterator

from goconsumer import Defer, Discard, Fail, Job, Next, Split, Step, Worker


def has_loop() -> bool:
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return False
    return True


def raising(error: Exception) -> Callable[[Job], None]:
    def handler(_: Job) -> None:
        raise error

    return handler


def jobs(*payloads: object, type: str = "t") -> list[Job]:
    return [Job([payload], type=type) for payload in payloads]


class HandlerTest(unittest.TestCase):
    def test_a_generator_function_is_refused_at_registration(self) -> None:
        def plain(_: object) -> Iterator[int]:
            yield 1

        async def coroutine(_: object) -> AsyncIterator[int]:
            yield 1

        class Instance:
            def __call__(self, _: object) -> Iterator[int]:
                yield 1

        for handler in (plain, coroutine, Instance()):
            with self.assertRaisesRegex(TypeError, "generator function"):
                Worker().handle("t")(handler)
            with self.assertRaisesRegex(TypeError, "generator function"):
                Worker().handle_bulk("t")(handler)

    def test_a_generator_behind_a_decorator_runs_as_part_of_the_job(self) -> None:
        worker = Worker()
        worker.handle("t")(lambda job: (6 // n for n in job.payload))
        self.assertEqual(worker.run_job(Job([2, 3], type="t")).result, [3, 2])
        failed = worker.run_job(Job([0], type="t"))
        self.assertEqual(failed.status, "RETRY")
        self.assertIsInstance(failed.exception, ZeroDivisionError)

    def test_run_job_returns_everything_that_a_host_would_be_told(self) -> None:
        worker = Worker()

        @worker.handle("t")
        def handler(job: Job) -> object:
            job.log("line")
            job.progress(1, 2)
            job.add_steps(Step("next", "t"))
            job.retire("enough")
            return job.payload

        end = worker.run_job(Job((1, 2), type="t", meta={"workflowStep": "a"}))
        self.assertEqual((end.status, end.result), ("SUCCESS", [1, 2]))
        self.assertEqual(
            (end.logs, end.progress), (["line"], [{"done": 1, "total": 2}])
        )
        self.assertEqual(end.added_steps, {"next": {"type": "t"}})
        self.assertEqual(end.retire_reason, "enough")
        self.assertEqual(worker.run_job(Job({}, type="other")).status, "UNREGISTERED")

    def test_a_stack_trace_starts_in_the_application(self) -> None:
        worker = Worker()
        worker.handle("t")(raising(OSError("the cause")))
        lines = worker.run_job(Job({}, type="t")).error.splitlines()
        self.assertIn("test_worker.py", lines[1])
        self.assertEqual(lines[-1], "OSError: the cause")


class MiddlewareTest(unittest.TestCase):
    def test_plain_and_async_layers_mix_in_any_order(self) -> None:
        def plain(job: Job, next: Next) -> object:
            return [has_loop(), *next()]

        async def coroutine(job: Job, next: Next) -> object:
            return [has_loop(), *await next(job)]

        async def async_handler(job: Job) -> object:
            return [has_loop()]

        for kinds in itertools.product((False, True), repeat=4):
            worker = Worker()
            for is_async in kinds[:-1]:
                worker.use(coroutine if is_async else plain)
            worker.handle("t")(async_handler if kinds[-1] else lambda _: [has_loop()])
            job = Job({}, type="t")
            self.assertEqual(worker.run_job(job).result, list(kinds))
            self.assertEqual(asyncio.run(worker.run_job_async(job)).result, list(kinds))

    def test_middleware_sees_the_error_and_can_choose_the_outcome(self) -> None:
        worker = Worker()

        @worker.use
        async def defer_timeouts(job: Job, next: Next) -> object:
            try:
                return await next()
            except TimeoutError as error:
                raise Defer(str(error), delay_ms=5) from error

        worker.handle("t")(raising(TimeoutError("busy")))
        end = worker.run_job(Job({}, type="t"))
        self.assertEqual((end.status, end.error, end.delay_ms), ("DEFER", "busy", 5))

    def test_hooks_get_every_error_but_an_outcome_and_cannot_hide_it(self) -> None:
        worker, seen = Worker(), []
        worker.map_error(KeyError, Discard)
        worker.on_error(lambda error, job: 1 / 0)

        @worker.on_error
        async def note(error: BaseException, job: Job) -> None:
            await asyncio.sleep(0)
            seen.append((job.type, type(error)))

        errors = {"FAIL": Fail(), "DISCARD": KeyError(), "RETRY": StopIteration()}
        with self.assertLogs("goconsumer", "ERROR") as logged:
            for status, error in errors.items():
                worker.handle(status)(raising(error))
                self.assertEqual(worker.run_job(Job({}, type=status)).status, status)
        self.assertEqual(seen, [("DISCARD", KeyError), ("RETRY", StopIteration)])
        self.assertEqual(len(logged.records), 2)


class BulkTest(unittest.TestCase):
    def test_each_job_gets_its_own_result_or_exception(self) -> None:
        worker = Worker()
        worker.handle_bulk("t")(lambda _: [7, Fail("no"), OSError("later")])
        ends = worker.run_jobs(jobs(1, 2, 3))
        self.assertEqual([end.status for end in ends], ["SUCCESS", "FAIL", "RETRY"])
        self.assertEqual(ends[0].result, 7)

    def test_middleware_surrounds_each_call_with_its_first_job(self) -> None:
        worker, seen = Worker(), []

        @worker.use
        def note(job: Job, next: Callable[[], object]) -> object:
            seen.append(job.payload)
            return next()

        @worker.handle_bulk("t")
        def insert(jobs: list[Job]) -> None:
            if len(jobs) > 2:
                raise Split(Fail())

        worker.run_jobs(jobs(1, 2, 3, 4))
        self.assertEqual(seen, [[1], [1], [3]])

    def test_a_list_of_the_wrong_length_retries_all(self) -> None:
        worker = Worker()
        worker.handle_bulk("t")(lambda _: [7])
        for end in worker.run_jobs(jobs(1, 2)):
            self.assertEqual(end.status, "RETRY")
            self.assertIn("each of its 2 jobs", end.error)

    def test_split_finds_the_job_that_causes_the_error(self) -> None:
        worker = Worker()

        @worker.handle_bulk("t")
        async def insert(jobs: list[Job]) -> None:
            if any(job.payload == [3] for job in jobs):
                raise Split(Fail("three"))

        statuses = [end.status for end in worker.run_jobs(jobs(1, 2, 3, 4, 5))]
        self.assertEqual(statuses, ["SUCCESS", "SUCCESS", "FAIL", "SUCCESS", "SUCCESS"])

    def test_the_jobs_of_one_call_may_have_different_handlers(self) -> None:
        worker = Worker()
        worker.handle_bulk("t")(lambda jobs: [len(jobs)] * len(jobs))
        worker.handle("single")(lambda job: job.payload)
        call = jobs(1) + jobs(9, type="single") + jobs(1, type="other") + jobs(1)
        ends = worker.run_jobs(call)
        self.assertEqual([end.result for end in ends], [2, [9], None, 2])
        self.assertEqual(ends[2].status, "UNREGISTERED")
