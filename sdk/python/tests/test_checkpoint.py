"""Checkpoints in a unit test."""

import unittest

from goconsumer import CheckpointError, Job, Worker


class CheckpointTest(unittest.TestCase):
    def test_run_job_starts_from_a_checkpoint_and_returns_the_last(self) -> None:
        worker = Worker()
        worker.handle("t")(lambda job: job.save_checkpoint([job.load_checkpoint() + 2]))
        end = worker.run_job(Job({}, type="t", checkpoint=2**53 + 1))
        self.assertEqual(end.checkpoint, [2**53 + 3])

    def test_a_refused_value_keeps_the_previous_checkpoint(self) -> None:
        job: Job = Job({}, checkpoint=7)
        for value in ("x" * 65535, object(), float("nan")):
            with self.assertRaises(CheckpointError):
                job.save_checkpoint(value)
            self.assertEqual(job.load_checkpoint(), 7)
        job.save_checkpoint(None)
        self.assertIsNone(job.load_checkpoint())
