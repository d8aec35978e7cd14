"""The job that a handler gets."""

import json
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

from ._call import Call
from ._checkpoint import Checkpoint
from ._json import encode
from .client import Client
from .outcome import Fail
from .workflow import Part, _document


@dataclass(frozen=True)
class Job:
    """One attempt at a job. Job(payload=...) makes one for a unit test."""

    payload: Any
    id: str = ""
    type: str = ""
    meta: dict[str, Any] = field(default_factory=dict)
    attempt: int = 1
    _call: Call | None = field(default=None, repr=False)
    _index: int | None = field(default=None, repr=False)  # in a bulk call
    # The message of another program that the job was decoded from.
    origin: dict[str, Any] | None = field(default=None, kw_only=True)
    # The checkpoint in the envelope, for a unit test. A handler calls load_checkpoint.
    checkpoint: Any = field(default=None, kw_only=True, repr=False)
    added_steps: dict[str, Any] = field(default_factory=dict, init=False, repr=False)
    skipped_steps: list[str] = field(default_factory=list, init=False, repr=False)

    @property
    def workflow_id(self) -> str:
        """The id of the job's workflow, or "" if the job is not a step."""
        return str(self.meta.get("workflowId", ""))

    @property
    def step_name(self) -> str:
        """The job's name in its workflow, or "" if the job is not a step."""
        return str(self.meta.get("workflowStep", ""))

    @property
    def cancelled(self) -> str:
        """Why the job must stop: "timeout", "cancelled" or "shutdown". Else ""."""
        return self._call.cancel_reason if self._call else ""

    def retire(self, reason: str) -> None:
        """Have the worker replaced once its running jobs have ended."""
        if self._call:
            self._call.sink.retire(reason)

    def progress(self, done: int, total: int, data: object = None) -> None:
        """Report progress, which restarts the job's time limit."""
        extra = {} if data is None else {"data": data}
        self._send(progress={"done": done, "total": total, **extra})

    def log(self, text: str) -> None:
        """Add a line to the job's tracked log."""
        self._send(log=text)

    def load_checkpoint(self) -> Any:  # noqa: ANN401 (JSON)
        """Return what the job has last saved, in this run or an earlier, or None."""
        return self._saved.load()

    def save_checkpoint(self, value: object, *, wait: bool = False) -> None:
        """Record how far the job has come, and restart its time limit. None clears it.

        It raises Yielded if the job must continue in another run; let that pass. With
        wait, it returns only once the state store has the value. Commit first: a
        rollback does not undo a save, so one in Django's transaction is an error.
        """
        self._saved.save(value, wait, self.added_steps, self.skipped_steps)

    def needed_steps(self, client: Client | None = None) -> dict[str, dict[str, Any]]:
        """Return the state, result and error of the needed steps, by name.

        A signal step can have a sender, and the reason signal_rejected or
        signal_timeout.

        A client reads those that did not fit into the job. Without one that is a Fail.
        """
        steps = dict(self.meta.get("workflowNeeds") or {})
        if cursor := self.meta.get("workflowNeedsNext"):
            if not client:
                raise Fail("the job holds only some of its needed steps: pass a client")
            rest = client.workflow_steps(
                self.workflow_id, needed_by=self.step_name, cursor=cursor
            )
            steps.update((step["name"], step) for step in rest)
        return steps

    def step_result(self, name: str, client: Client | None = None) -> Any:  # noqa: ANN401 (JSON)
        """Return the result of a step, or raise Fail if it has not succeeded.

        A client reads a step that the job does not hold.
        """
        step = (self.meta.get("workflowNeeds") or {}).get(name)
        if not step and client:
            step = next(client.workflow_steps(self.workflow_id, name=name))
        if not step:
            raise Fail(f"the job does not hold step {name}: need it, or pass a client")
        if step["state"] != "succeeded":
            raise Fail(f"step {name} has not succeeded: its state is {step['state']}")
        return step.get("result")

    def add_steps(self, steps: Part) -> None:
        """Add steps to the job's workflow at the next checkpoint or on success."""
        if not self.step_name:
            raise Fail("only a step of a workflow can add steps")
        self.added_steps.update(json.loads(encode(_document(steps, self.added_steps))))

    def skip_steps(self, *names: str) -> None:
        """Skip steps that need this one, or that it adds, once the handler returns."""
        if not self.step_name:
            raise Fail("only a step of a workflow can skip steps")
        if not all(isinstance(name, str) for name in names):
            raise TypeError("skip_steps takes each name as a string of its own")
        self.skipped_steps[:] = dict.fromkeys([*self.skipped_steps, *names])

    @cached_property
    def _saved(self) -> Checkpoint:
        if self._call:
            return self._call.checkpoint(self.id, self._index, self.checkpoint)
        return Checkpoint(self.checkpoint, None, {})

    def _send(self, **message: object) -> None:
        if self._call:
            self._call.report(self.id, self._index, message)
