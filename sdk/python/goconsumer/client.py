"""A client for the host's REST API."""

import json
import logging
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing
from datetime import datetime
from http.client import HTTPException
from socket import gaierror
from typing import Any
from urllib.parse import quote, urlencode, urlsplit

from ._http import connect
from ._json import encode
from ._user_token import user_token
from .errors import (
    ApiError,
    BatchError,
    JobFailed,
    ResultNotStored,
    WaitTimeout,
    WorkflowFailed,
)
from .publisher import JobRef, NewJob
from .schedule import Schedule
from .workflow import Part, SignalReceipt, _document, _present

_REQUEST_TIMEOUT_S = 30
_WORKFLOW_CHANGE_TIMEOUT_S = 300  # for up to 200,000 steps
_POLL_MS = 15_000
_MAX_WARNINGS = 20
_TRANSIENT = (0, 429, 502, 503, 504)

_logger = logging.getLogger("goconsumer")
# The warnings about workflows that this process has logged.
_warned: set[str] = set()


class Client:
    """Controls jobs, workflows and schedules. Calls block; threads may share it."""

    def __init__(self, url: str, token: str = "") -> None:
        """Use the admin server at url, such as http://127.0.0.1:9090.

        Without a token, a server on this machine gets the one that it has made.
        """
        self._url = urlsplit(url)
        if self._url.scheme not in ("http", "https") or "@" in self._url.netloc:
            raise ValueError("url must be http:// or https://, without credentials")
        self._token = token.strip()
        if not self._token.isprintable():
            raise ValueError("token must not contain control characters")

    def publish(self, job: NewJob) -> JobRef:
        """Return once the broker has confirmed the job. Failures are not retried."""
        created = self._request("POST", "/jobs", _fields(job))
        return JobRef(created["id"], created["process"])

    def publish_batch(self, jobs: Iterable[NewJob]) -> list[JobRef]:
        """Publish up to 1,000 jobs in one request. Raise BatchError if some fail."""
        body = {"jobs": [_fields(job) for job in jobs]}
        results = [
            ApiError(item["error"]["status"], item["error"])
            if "error" in item
            else JobRef(item["id"], item["process"])
            for item in self._request("POST", "/jobs/batch", body)["items"]
        ]
        published = [r for r in results if isinstance(r, JobRef)]
        if len(published) < len(results):
            raise BatchError(results)
        return published

    def get(self, job: JobRef) -> dict[str, Any]:
        """Return the job's tracking record."""
        return self._request("GET", _path(job, ""))

    def cancel(self, job: JobRef) -> None:
        """Cancel a waiting or running job."""
        self._request("POST", _path(job, "/cancel"))

    def reschedule(
        self, job: JobRef, *, at: datetime | None = None, delay_ms: int | None = None
    ) -> None:
        """Move a waiting job to a time, or to a delay from now."""
        self._request("POST", _path(job, "/reschedule"), _new_time(at, delay_ms))

    def wait(self, job: JobRef, timeout_ms: float = 60_000) -> Any:  # noqa: ANN401 (JSON)
        """Return the job's result, or raise JobFailed, ResultNotStored or WaitTimeout.

        The wait continues while the host restarts.
        """
        for record in self._poll(lambda **q: _path(job, "/wait", **q), timeout_ms):
            if record.get("reason") == "result_not_stored":
                raise ResultNotStored(record)
            if record["state"] == "complete":
                return record.get("result")
            if record["state"] in ("dead", "discarded"):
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
        """Return the workflow's id. Submitting a stored id again changes nothing."""
        body = _present(
            id=id,
            name=name,
            timeout_ms=timeout_ms,
            retention_ms=retention_ms,
            steps=_document(steps),
        )
        submitted = self._request("POST", "/workflows", body)
        for warning in submitted.get("warnings", ()):
            if warning not in _warned and len(_warned) < _MAX_WARNINGS:
                _warned.add(warning)
                _logger.warning("workflow %s: %s", submitted["id"], warning)
        return str(submitted["id"])

    def get_workflow(self, id: str) -> dict[str, Any]:
        """Return the workflow's status."""
        return self._request("GET", _workflow(id, ""))

    def wait_workflow(self, id: str, timeout_ms: float = 60_000) -> dict[str, Any]:
        """Return the status after success, or raise WorkflowFailed or WaitTimeout."""
        for status in self._poll(lambda **q: _workflow(id, "/wait", **q), timeout_ms):
            if status["state"] == "succeeded":
                return status
            if status["state"] != "running":
                raise WorkflowFailed(status)
        raise WaitTimeout(f"workflow {id} is still running")

    def workflow_steps(
        self,
        id: str,
        *,
        name: str | None = None,
        needed_by: str | None = None,
        state: str | None = None,
        process: str | None = None,
        type: str | None = None,
        results: bool = True,
        cursor: str | None = None,
    ) -> Iterator[dict[str, Any]]:
        """Yield the matching steps, reading a page at a time."""
        query = _present(
            name=name,
            needed_by=needed_by,
            state=state,
            process=process,
            type=type,
            results=json.dumps(results),
            limit=1000,
        )
        while True:
            path = _workflow(id, "/steps", **query, **_present(cursor=cursor))
            page = self._request("GET", path)
            yield from page["steps"]
            if not (cursor := page.get("next")):
                return

    def add_steps(self, id: str, parent: str, steps: Part) -> None:
        """Add steps on behalf of the running step named parent."""
        body = {"parent": parent, "steps": _document(steps)}
        self._request("POST", _workflow(id, "/steps"), body)

    def signal_workflow(
        self, id: str, step: str, result: object = None, *, sender: str | None = None
    ) -> SignalReceipt:
        """Let a step that waits for a signal succeed. sender is shown with the step.

        Repeating the call succeeds and changes nothing, so repeat it after an outage.
        If the wait has ended in another way, it raises an ApiError with ended_by.
        """
        return self._signal(id, step, _present(result=result, sender=sender))

    def reject_step(
        self, id: str, step: str, reason: str, *, sender: str | None = None
    ) -> SignalReceipt:
        """Fail a step that waits for a signal. It is otherwise like signal_workflow."""
        if not isinstance(reason, str) or not reason:
            raise ValueError("a rejection needs a reason")
        return self._signal(id, step, _present(reject=reason, sender=sender))

    def cancel_workflow(self, id: str, *, force: bool = False) -> dict[str, Any]:
        """Cancel and return the status. force also cancels always and failed steps."""
        return self._request("POST", _workflow(id, "/cancel"), {"force": force})

    def retry_workflow(self, id: str) -> dict[str, Any]:
        """Run the failed and cancelled steps again, and return the status."""
        return self._request("POST", _workflow(id, "/retry"))

    def create_schedule(self, schedule: Schedule) -> dict[str, Any]:
        """Return the new schedule's status. A name that is taken is an ApiError."""
        return self._request("POST", "/schedules", _present(**vars(schedule)))

    def save_schedule(self, schedule: Schedule) -> dict[str, Any]:
        """Create or replace a schedule, and return its status. A pause stays."""
        body = _present(**vars(schedule))
        del body["name"]
        return self._request("PUT", _schedule(schedule.name), body)

    def get_schedule(self, name: str) -> dict[str, Any]:
        """Return the schedule's definition with its last and next run."""
        return self._request("GET", _schedule(name))

    def schedules(
        self, *, process: str | None = None, type: str | None = None
    ) -> Iterator[dict[str, Any]]:
        """Yield the status of the matching schedules, reading a page at a time."""
        query = _present(process=process, type=type, limit=1000)
        while True:
            page = self._request("GET", f"/schedules?{urlencode(query)}")
            if "error" in page:  # the page lacks the run-time schedules
                raise ApiError(502, {"detail": page["error"]})
            yield from page["items"]
            if "next_cursor" not in page:
                return
            query["cursor"] = page["next_cursor"]

    def pause_schedule(self, name: str) -> dict[str, Any]:
        """Pause a schedule on all hosts, and return its status."""
        return self._request("POST", _schedule(name) + "/pause")

    def resume_schedule(self, name: str) -> dict[str, Any]:
        """Resume a schedule with its next tick, and return its status."""
        return self._request("POST", _schedule(name) + "/resume")

    def run_schedule(self, name: str) -> JobRef:
        """Publish the schedule's job now."""
        return JobRef(self._request("POST", _schedule(name) + "/run")["job_id"])

    def delete_schedule(self, name: str) -> None:
        """Delete a run-time schedule."""
        self._request("DELETE", _schedule(name))

    def _signal(self, id: str, step: str, signal: dict[str, object]) -> SignalReceipt:
        body = {"step": step, **signal}
        reply = self._request("POST", _workflow(id, "/signal"), body)
        return SignalReceipt(state=reply["state"], repeated=reply["repeated"])

    def _poll(
        self, path: Callable[..., str], timeout_ms: float
    ) -> Iterator[dict[str, Any]]:
        """Yield the replies of a long poll until the timeout, and at least one."""
        deadline = time.monotonic() + timeout_ms / 1000
        while True:
            poll = int(min(max((deadline - time.monotonic()) * 1000, 1), _POLL_MS))
            try:
                reply = self._request("GET", path(timeout_ms=poll))
            except ApiError as error:
                if error.status not in _TRANSIENT or time.monotonic() >= deadline:
                    raise
                time.sleep(0.25)
                continue
            yield reply
            if time.monotonic() >= deadline:
                return

    def _request(self, method: str, path: str, body: object = None) -> dict[str, Any]:
        data = None if body is None else encode(body)
        target = f"{self._url.path.rstrip('/')}/api/v1{path}"
        slow = method == "POST" and path.startswith("/workflows")
        timeout = _WORKFLOW_CHANGE_TIMEOUT_S if slow else _REQUEST_TIMEOUT_S
        headers = {"Content-Type": "application/json"}
        if token := self._token or user_token(self._url.hostname or ""):
            headers["Authorization"] = f"Bearer {token}"
        try:
            with closing(connect(self._url, timeout)) as http:
                try:
                    http.request(method, target, data, headers)
                except (BrokenPipeError, ConnectionResetError):
                    pass  # the server may have refused the body; its response says why
                response = http.getresponse()
                text = response.read()
        except (OSError, HTTPException) as error:
            detail = f"no response from {self._url.netloc}: {error}"
            failure = ApiError(0, {"detail": detail})
            is_unsent = isinstance(error, ConnectionRefusedError | gaierror)
            failure.unconfirmed = not is_unsent
            raise failure from error
        try:
            reply = {} if response.status == 204 else json.loads(text)
        except ValueError:  # a proxy's error page
            reply = None
        if not isinstance(reply, dict):
            raise ApiError(response.status, {})
        if response.status >= 300:
            raise ApiError(response.status, reply)
        return reply


def _fields(job: NewJob) -> dict[str, object]:
    return _present(**vars(job))


def _new_time(at: datetime | None, delay_ms: int | None) -> dict[str, object]:
    if (at is None) == (delay_ms is None):
        raise ValueError("give either at or delay_ms")
    if at and at.utcoffset() is None:
        raise ValueError("at must have a time zone")
    return _present(at=at, delay_ms=delay_ms)


def _schedule(name: str) -> str:
    return f"/schedules/{quote(name, safe='')}"


def _workflow(id: str, action: str, **query: object) -> str:
    return f"/workflows/{quote(id, safe='')}{action}?{urlencode(query)}"


def _path(job: JobRef, action: str, **query: object) -> str:
    """Pass the id in the query, because clients and proxies rewrite some in a path."""
    query["id"] = job.id
    if job.process:
        query["process"] = job.process
    return f"/jobs/-{action}?{urlencode(query)}"
