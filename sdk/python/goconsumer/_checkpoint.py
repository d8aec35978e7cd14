"""Loads and saves checkpoints, at the host or for a unit test in memory."""

import itertools
import json
import queue
from typing import Any

from ._channel import Channel
from ._connections import open_django_transaction
from ._json import encode
from .errors import CheckpointError
from .outcome import Defer, Yielded

_MAX_BYTES = 64 << 10
_OUTAGE_DELAY_MS = 1000

Message = dict[str, Any]


class Requests:
    """Matches the host's answers to the threads that wait for them."""

    def __init__(self, channel: Channel) -> None:
        self.channel = channel
        self._numbers = itertools.count(1)
        self._waiting: dict[int, queue.SimpleQueue[Message]] = {}
        self._ended = False

    def ask(self, members: bytes) -> Message:
        """Send a request, and return its answer or raise its error."""
        number = next(self._numbers)
        answers = self._waiting[number] = queue.SimpleQueue()
        try:
            if self._ended:
                self.end()
            self.channel.send_members(b'"request":%d,%b' % (number, members))
            answer = _next_answer(answers)
        finally:
            del self._waiting[number]
        if answer.get("unavailable"):
            raise Defer(answer["error"], _OUTAGE_DELAY_MS)
        if "error" in answer:
            raise CheckpointError(answer["error"])
        return answer

    def deliver(self, answer: Message) -> None:
        """Pass an answer on, unless a cancellation has ended the wait for it."""
        answers = self._waiting.get(answer["answer"])
        if answers:
            answers.put(answer)

    def end(self) -> None:
        """Fail the open requests, because the host's input has ended."""
        self._ended = True
        for answers in list(self._waiting.values()):
            answers.put({"error": "the host has closed the connection"})


def _next_answer(answers: queue.SimpleQueue[Message]) -> Message:
    """Wait in steps, because a cancellation reaches a thread only between them."""
    while True:
        try:
            return answers.get(timeout=0.05)
        except queue.Empty:
            continue


class Checkpoint:
    """The checkpoint of one job. Without requests, it stays in memory."""

    def __init__(
        self, value: object, requests: Requests | None, address: dict[str, object]
    ) -> None:
        self._text = encode(value)
        self._requests = requests
        self._address = encode(address)[1:-1]

    def load(self) -> Any:  # noqa: ANN401 (JSON)
        if self._requests and self._requests.channel.answers_requests:
            return self._requests.ask(self._address).get("checkpoint")
        return json.loads(self._text)

    def save(
        self, value: object, wait: bool, steps: dict[str, Any], skip: list[str]
    ) -> None:
        """Save a value. The host first adds the steps, which are then removed."""
        text = _encode(value)
        database = open_django_transaction()
        if database:
            raise CheckpointError(
                f"a transaction is open on the database {database}, and its rollback "
                "would not undo the checkpoint: commit first"
            )
        requests = self._requests
        if not requests:
            self._text = text
            return
        # Behind a wrapper that clears the environment, the host would ignore the save.
        if not requests.channel.host_keeps_checkpoints:
            raise CheckpointError(
                "cannot save a checkpoint without CONSUMER_CHECKPOINTS: "
                "pass the host's environment on to the worker"
            )
        members = b'%b,"checkpoint":%b' % (self._address, text)
        sent = dict(steps)
        if sent:
            members += b',"steps":%b' % encode(sent)
        if skip:
            members += b',"skip":%b' % encode(skip)
        answer: Message = {}
        if requests.channel.answers_requests:
            answer = requests.ask(members + b',"wait":true' if wait else members)
        else:
            self._text = text
            requests.channel.send_members(members)
        for name in sent:
            steps.pop(name, None)
        if answer.get("yield"):
            raise Yielded("the job yields at its checkpoint")


def _encode(value: object) -> bytes:
    try:
        text = encode(value)
    except (TypeError, ValueError) as error:
        raise CheckpointError(f"invalid checkpoint: {error}") from error
    if len(text) > _MAX_BYTES:
        raise CheckpointError(
            f"invalid checkpoint: it has {len(text)} bytes, "
            f"and the limit is {_MAX_BYTES}"
        )
    return text
