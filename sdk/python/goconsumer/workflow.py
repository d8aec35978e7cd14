"""The steps of a workflow, and shorthands that connect them."""

from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, replace
from typing import Literal, TypedDict

StepState = Literal[
    "waiting",
    "awaiting",
    "queued",
    "running",
    "succeeded",
    "failed",
    "skipped",
    "cancelled",
]
When = Literal["succeeded", "always", "failed", "fallback", "any", "first"]
EndedBy = Literal["signal", "rejection", "timeout", "cancellation", "skip"]


class SignalReceipt(TypedDict):
    """The answer to a signal or rejection that a step has accepted."""

    # A waiting step keeps the signal until its needs have ended.
    state: StepState
    # The step had the same signal before, so nothing has changed.
    repeated: bool


@dataclass(frozen=True)
class Signal:
    """Makes a Step wait for Client.signal_workflow or reject_step, and run no job.

    The step fails timeout_ms after its needs have ended. By default it has no limit of
    its own.
    """

    timeout_ms: int | None = None


@dataclass(frozen=True)
class Step:
    """A named job that is published once the steps that it needs have ended.

    A step with a signal has no type, and none of a job's other members.
    """

    name: str
    type: str = ""
    payload: object = None
    _: KW_ONLY
    needs: Sequence[str] = ()
    when: When | None = None
    process: str | None = None
    meta: Mapping[str, object] | None = None
    priority: str | int | None = None
    delay_ms: int | None = None
    max_attempts: int | None = None
    signal: Signal | None = None

    def __post_init__(self) -> None:
        if isinstance(self.needs, str):
            raise TypeError(f"step {self.name}: needs must be a list of names")
        if not isinstance(self.signal, Signal | None):
            raise TypeError(f"step {self.name}: signal must be a Signal")
        if bool(self.type) == bool(self.signal):
            raise TypeError(f"step {self.name} needs either a type or a signal")


@dataclass(frozen=True)
class Steps:
    """A chain or batch. first and last name the steps at its two ends."""

    steps: list[Step]
    first: list[str]
    last: list[str]


Part = Step | Steps | Iterable["Part"]


def batch(*parts: Part) -> Steps:
    """Run the parts side by side. A list of parts is a batch too."""
    result = Steps([], [], [])
    for part in map(_group, parts):
        result.steps.extend(part.steps)
        result.first.extend(part.first)
        result.last.extend(part.last)
    return result


def chain(*parts: Part) -> Steps:
    """Run the parts one after another. An empty part is passed over."""
    steps: list[Step] = []
    first: list[str] = []
    last: list[str] = []
    for part in map(_group, parts):
        heads = set(part.first)
        steps.extend(_after(s, last) if s.name in heads else s for s in part.steps)
        first, last = first or part.first, part.last or last
    return Steps(steps, first, last)


def _after(step: Step, names: list[str]) -> Step:
    return replace(step, needs=list(dict.fromkeys([*step.needs, *names])))


def _group(part: Part) -> Steps:
    if isinstance(part, Steps):
        return part
    if isinstance(part, Step):
        return Steps([part], [part.name], [part.name])
    if isinstance(part, str) or not isinstance(part, Iterable):
        raise TypeError(f"want a Step, chain, batch or list, not {type(part).__name__}")
    return batch(*part)


def _document(part: Part, taken: Container[str] = ()) -> dict[str, object]:
    """Return the JSON form of the steps. A name must not repeat, or be in taken."""
    document: dict[str, object] = {}
    for step in _group(part).steps:
        if step.name in document or step.name in taken:
            raise ValueError(f"two steps are named {step.name}")
        fields = {**vars(step), "name": None, "needs": list(step.needs) or None}
        if step.signal:
            fields["type"] = None
            fields["signal"] = _present(**vars(step.signal))
        document[step.name] = _present(**fields)
    return document


def _present(**fields: object) -> dict[str, object]:
    return {name: value for name, value in fields.items() if value is not None}
