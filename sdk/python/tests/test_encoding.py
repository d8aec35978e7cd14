"""Values in payloads and results. Run with: python -m unittest discover -s tests"""

import unittest
from collections import deque
from dataclasses import dataclass
from datetime import date, timedelta
from fractions import Fraction
from types import MappingProxyType
from uuid import UUID

import numpy
import pydantic
from goconsumer import FakeClient, Job, JobResult, NewJob, Worker, register_encoder

ID = UUID(int=7)


class Order(pydantic.BaseModel):
    id: UUID
    due: date


@dataclass
class Line:
    order: Order
    counts: dict[UUID, object]


def returning(value: object, **meta: object) -> JobResult:
    worker = Worker()
    worker.handle("t")(lambda _: value)
    return worker.run_job(Job({}, type="t", meta=meta))


class EncodingTest(unittest.TestCase):
    def test_common_types_are_encoded_in_results_and_payloads(self) -> None:
        order = Order(id=ID, due=date(2027, 1, 2))
        as_json = {"id": str(ID), "due": "2027-01-02"}
        cases: list[tuple[object, object]] = [
            (order, as_json),
            (Line(order, {ID: {1}}), {"order": as_json, "counts": {str(ID): [1]}}),
            (numpy.int64(2**62), 2**62),
            (numpy.bool_(True), True),
            (numpy.array([[1.5], [2]], dtype="float32"), [[1.5], [2.0]]),
            (numpy.datetime64("2027-01-02", "ns"), "2027-01-02T00:00:00.000000000"),
            (numpy.timedelta64(10**9, "ns"), "PT1S"),
            (timedelta(days=2, seconds=90, milliseconds=500), "P2DT90.5S"),
            (timedelta(seconds=-10), "-PT10S"),
            ({ID: 1, 2: 2, None: 3}, {str(ID): 1, "2": 2, "null": 3}),
            (MappingProxyType({"a": deque([range(2)])}), {"a": [[0, 1]]}),
            ("世\ud83d", "世\ud83d"),
        ]
        for value, expected in cases:
            with self.subTest(value=ascii(value)):
                self.assertEqual(returning(value).result, expected)
                client = FakeClient()
                client.publish(NewJob("t", [value]))
                self.assertEqual(client.published[0].payload, [expected])

    def test_an_iterator_keeps_its_items_beside_a_key_that_needs_conversion(
        self,
    ) -> None:
        result = returning([iter([1, 2]), {ID: float("nan")}]).result
        self.assertEqual(result, [[1, 2], {str(ID): None}])

    def test_a_hook_encodes_other_types_and_their_subclasses(self) -> None:
        class Share(Fraction):
            pass

        class Half(Share):
            pass

        self.assertIn("use register_encoder", returning(Half(1, 2)).result_error)
        register_encoder(
            Share, lambda share: f"{share.numerator} in {share.denominator}"
        )
        self.assertEqual(
            returning({Half(1, 2): Share(1, 3)}).result, {"1 in 2": "1 in 3"}
        )

    def test_a_hook_that_could_never_run_is_refused(self) -> None:
        with self.assertRaisesRegex(TypeError, "JSON type"):
            register_encoder(bool, str)

    def test_a_value_is_never_changed_in_silence(self) -> None:
        cycle: list[object] = []
        cycle.append(cycle)
        for value, cause in [
            (b"bytes", "bytes cannot be encoded"),
            ({ID: 1, str(ID): 2}, "same text"),
            ({(1, 2): 3}, "tuple cannot be the key"),
            (cycle, "circular"),
        ]:
            with self.subTest(cause):
                job = returning(value)
                self.assertEqual(job.status, "SUCCESS")
                self.assertIn(cause, job.result_error)
                step = returning(value, workflowStep="a")
                self.assertEqual(step.status, "FAIL")
                self.assertIn(cause, step.error)
                with self.assertRaisesRegex((TypeError, ValueError), cause):
                    FakeClient().publish(NewJob("t", [value]))
