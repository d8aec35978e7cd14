"""Signals and branches in a unit test."""

import unittest
from typing import Any

from goconsumer import ApiError, FakeClient, Job, Signal, Split, Step, Worker, chain

STEP = {"workflowStep": "a"}


class SignalTest(unittest.TestCase):
    def setUp(self) -> None:
        self.client = FakeClient()
        later = Step("later", signal=Signal(timeout_ms=5), when="any")
        self.client.submit_workflow(
            [Step("a", signal=Signal()), chain(Step("job", "t"), later)], id="w"
        )

    def refusal(self, step: str) -> ApiError:
        with self.assertRaises(ApiError) as caught:
            self.client.signal_workflow("w", step)
        return caught.exception

    def test_a_signal_step_has_no_members_of_a_job(self) -> None:
        steps = self.client.workflows["w"]
        self.assertEqual(steps["a"], {"signal": {}})
        later = {"signal": {"timeout_ms": 5}, "needs": ["job"], "when": "any"}
        self.assertEqual(steps["later"], later)
        with self.assertRaisesRegex(TypeError, "either a type or a signal"):
            Step("a")

    def test_a_repeat_changes_nothing(self) -> None:
        for sender, repeated in (("ann", False), ("bob", True)):
            receipt = self.client.signal_workflow("w", "a", 2**64 + 1, sender=sender)
            self.assertEqual(receipt, {"state": "succeeded", "repeated": repeated})
        first = {"result": 2**64 + 1, "sender": "ann"}
        self.assertEqual(self.client.signals, {"w": {"a": first}})

    def test_another_signal_learns_what_came_first(self) -> None:
        self.assertEqual(self.client.reject_step("w", "a", "no")["state"], "failed")
        late = self.refusal("a")
        self.assertEqual((late.ended_by, late.duplicate_of), ("rejection", None))
        early = self.client.signal_workflow("w", "later", 0)
        self.assertEqual(early["state"], "waiting")
        self.assertEqual(self.refusal("later").ended_by, "signal")
        self.assertEqual(self.refusal("job").status, 400)
        self.assertEqual(self.refusal("nobody").status, 404)

    def test_an_empty_rejection_is_refused(self) -> None:
        reasons: list[Any] = ["", None]
        for reason in reasons:
            with self.assertRaisesRegex(ValueError, "needs a reason"):
                self.client.reject_step("w", "a", reason)
        self.assertEqual(self.client.signals, {})


class SkipTest(unittest.TestCase):
    def test_only_a_step_skips_steps(self) -> None:
        worker = Worker()
        worker.handle("t")(lambda job: job.skip_steps(*job.payload))
        end = worker.run_job(Job(["b", "c", "b"], type="t", meta=STEP))
        self.assertEqual(end.skipped_steps, ["b", "c"])
        self.assertEqual(worker.run_job(Job(["b"], type="t")).status, "FAIL")
        nested = worker.run_job(Job([["b"]], type="t", meta=STEP))
        self.assertIsInstance(nested.exception, TypeError)

    def test_a_split_call_skips_nothing(self) -> None:
        worker = Worker()

        @worker.handle_bulk("t")
        def skip(jobs: list[Job]) -> None:
            jobs[0].skip_steps(f"of-{len(jobs)}")
            if len(jobs) > 1:
                raise Split(ValueError("one is bad"))

        ends = worker.run_jobs([Job({}, type="t", meta=STEP) for _ in range(2)])
        self.assertEqual([end.skipped_steps for end in ends], [["of-1"], ["of-1"]])
