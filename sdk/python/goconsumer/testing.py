"""A client for unit tests."""

import json
from collections.abc import Iterable, Iterator
from dataclasses import replace
from datetime import UTC, datetime
from typing import Any

from ._envelope import Envelope, new_id
from ._json import encode
from .client import Client, _new_time
from .errors import ApiError, JobFailed, ResultNotStored, WaitTimeout
from .job import Job
from .publisher import JobRef, NewJob
from .schedule import Schedule
from .worker import Worker
from .workflow import Part, SignalReceipt, StepState, _document, _present

_STATES = {
    "SUCCESS": "complete",
    "RETRY": "failed",
    "DEFER": "delayed",
    "FAIL": "dead",
    "UNREGISTERED": "dead",
    "DISCARD": "discarded",
}
_FINISHED = ("complete", "dead", "discarded")


class FakeClient(Client):
    """Keeps jobs, workflows and schedules in memory, and contacts no host.

    published has the jobs with their ids, and with payload and meta as a handler
    would get them. workflows has the steps of each workflow by its id. signals has
    the result or reject, and the sender, by workflow id and step. Set error to make
    every publish and signal raise it.
    """

    def __init__(self, worker: Worker | None = None) -> None:
        """With a worker, wait runs one attempt at an unfinished job."""
        self.published: list[NewJob] = []
        self.workflows: dict[str, dict[str, Any]] = {}
        self.signals: dict[str, dict[str, dict[str, Any]]] = {}
        self.error: Exception | None = None
        self._worker = worker
        self._records: dict[str, dict[str, Any]] = {}
        self._schedules: dict[str, dict[str, Any]] = {}

    def publish(self, job: NewJob) -> JobRef:
        return self.publish_batch([job])[0]

    def publish_batch(self, jobs: Iterable[NewJob]) -> list[JobRef]:
        checked = [(job, Envelope.of(job)) for job in jobs]
        if self.error:
            raise self.error
        for job, sent in checked:
            meta = None if job.meta is None else sent.meta
            self.published.append(
                replace(job, id=sent.id, payload=sent.payload, meta=meta)
            )
            self._records[sent.id] = {
                "id": sent.id,
                "type": sent.type,
                "process": job.process or "",
                "state": "delayed" if sent.delay_ms else "inactive",
                "payload": sent.payload,
                "meta": sent.meta,
                "attempt": 0,
            }
        return [JobRef(sent.id, job.process or "") for job, sent in checked]

    def get(self, job: JobRef) -> dict[str, Any]:
        return dict(_find(self._records, "job", job.id))

    def cancel(self, job: JobRef) -> None:
        self._unfinished(job).update(state="discarded", reason="cancelled")

    def reschedule(
        self, job: JobRef, *, at: datetime | None = None, delay_ms: int | None = None
    ) -> None:
        _new_time(at, delay_ms)
        now = datetime.now(UTC).timestamp()
        due = at.timestamp() if at else now + (delay_ms or 0) / 1000
        self._unfinished(job).update(
            state="delayed" if due > now else "inactive",
            run_at=datetime.fromtimestamp(due, UTC).isoformat(),
        )

    def wait(self, job: JobRef, timeout_ms: float = 60_000) -> Any:  # noqa: ANN401 (JSON)
        record = _find(self._records, "job", job.id)
        if self._worker and record["state"] not in _FINISHED:
            _attempt(self._worker, record)
        if record.get("reason") == "result_not_stored":
            raise ResultNotStored(record)
        if record["state"] == "complete":
            return record["result"]
        if record["state"] in _FINISHED:
            raise JobFailed(record)
        raise WaitTimeout(f"job {job.id} is still {record['state']}")

    def submit_workflow(
        self,
        steps: Part,
        *,
        id: str | None = None,
        name: str | None = None,
        timeout_ms: int | None = None,
        retention_ms: int | None = None,
    ) -> str:
        document = json.loads(encode(_document(steps)))
        if self.error:
            raise self.error
        id = id or new_id()
        self.workflows.setdefault(id, document)
        return id

    def add_steps(self, id: str, parent: str, steps: Part) -> None:
        known = _find(self.workflows, "workflow", id)
        _find(known, "step", parent)
        known.update(json.loads(encode(_document(steps, known))))

    def create_schedule(self, schedule: Schedule) -> dict[str, Any]:
        if schedule.name in self._schedules:
            raise ApiError(409, {"detail": f"schedule {schedule.name} exists"})
        return self.save_schedule(schedule)

    def save_schedule(self, schedule: Schedule) -> dict[str, Any]:
        if (schedule.cron is None) == (schedule.every is None):
            raise ApiError(400, {"detail": "a schedule needs either cron or every"})
        paused = self._schedules.get(schedule.name, {}).get("paused", False)
        status = _present(**vars(schedule), paused=paused, source="runtime")
        self._schedules[schedule.name] = json.loads(encode(status))
        return self.get_schedule(schedule.name)

    def get_schedule(self, name: str) -> dict[str, Any]:
        return dict(_find(self._schedules, "schedule", name))

    def schedules(
        self, *, process: str | None = None, type: str | None = None
    ) -> Iterator[dict[str, Any]]:
        for status in list(self._schedules.values()):
            if process in (None, status.get("process")) and type in (
                None,
                status["type"],
            ):
                yield dict(status)

    def pause_schedule(self, name: str) -> dict[str, Any]:
        _find(self._schedules, "schedule", name)["paused"] = True
        return self.get_schedule(name)

    def resume_schedule(self, name: str) -> dict[str, Any]:
        _find(self._schedules, "schedule", name)["paused"] = False
        return self.get_schedule(name)

    def run_schedule(self, name: str) -> JobRef:
        status = self.get_schedule(name)
        options = {key: status.get(key) for key in ("payload", "process", "meta")}
        return self.publish(NewJob(status["type"], **options))

    def delete_schedule(self, name: str) -> None:
        _find(self._schedules, "schedule", name)
        del self._schedules[name]

    def _signal(self, id: str, step: str, signal: dict[str, object]) -> SignalReceipt:
        sent = json.loads(encode(signal))
        if self.error:
            raise self.error
        definition = _find(_find(self.workflows, "workflow", id), "step", step)
        if "signal" not in definition:
            detail = f"step {step} runs a job, and waits for no signal"
            raise ApiError(400, {"detail": detail})
        first = self.signals.setdefault(id, {}).setdefault(step, sent)
        if _content(first) != _content(sent):
            ended_by = "rejection" if "reject" in first else "signal"
            detail = f"a {ended_by} has ended the wait of {step}"
            errors = [{"location": "body.step", "value": ended_by}]
            raise ApiError(409, {"detail": detail, "errors": errors})
        outcome: StepState = "failed" if "reject" in first else "succeeded"
        state: StepState = "waiting" if "needs" in definition else outcome
        return SignalReceipt(state=state, repeated=first is not sent)

    def _unfinished(self, job: JobRef) -> dict[str, Any]:
        record = _find(self._records, "job", job.id)
        if record["state"] in _FINISHED:
            raise ApiError(409, {"detail": f"job {job.id} is {record['state']}"})
        return record

    def _request(self, method: str, path: str, body: object = None) -> dict[str, Any]:
        raise NotImplementedError(
            "FakeClient records workflows but does not run them: read its workflows, "
            "and test each step with Worker.run_job"
        )


def _find(items: dict[str, dict[str, Any]], kind: str, key: str) -> dict[str, Any]:
    if key not in items:
        raise ApiError(404, {"detail": f"there is no {kind} {key}"})
    return items[key]


def _content(signal: dict[str, Any]) -> bytes:
    """Return what a host compares to recognise a repeat."""
    return encode([signal.get("result"), signal.get("reject")])


def _attempt(worker: Worker, record: dict[str, Any]) -> None:
    if record["state"] != "delayed" or not record["attempt"]:  # a deferral uses none
        record["attempt"] += 1
    fields = {key: record[key] for key in ("payload", "id", "type", "meta", "attempt")}
    end = worker.run_job(Job(**fields))
    record.update(state=_STATES[end.status], result=end.result, error=end.error)
    if end.result_error:
        record.update(reason="result_not_stored", error=end.result_error)
