"""Serves the host's calls until its input ends."""

import asyncio
import contextvars
import io
import json
import os
import re
import sys
from collections.abc import Iterator
from typing import Any

from . import _output
from ._call import Call
from ._chain import Bridge
from ._channel import Channel
from ._checkpoint import Requests
from ._connections import check_django_pools
from ._execution import Execution, finish
from ._interrupt import ThreadTarget
from ._json import encode
from ._reader import read_in_thread, read_while_busy
from ._registry import Registry
from ._reply import Reply, bulk_members
from .job import Job

_parse = json.JSONDecoder().raw_decode  # json.loads adds two calls and two searches
_RUN = re.compile(rb'\s*\{"run":(\d+),"(jobs?)"')
_JOB_ID = re.compile(rb'"jobId":("(?:[^"\\]|\\.)*")')


class Session:
    """In protocol 3, a thread reads the input, because cancellations come there.

    With a concurrency of 1, plain handlers run on the thread that started the worker,
    so they may use objects that are bound to it. Otherwise they run in a pool.
    """

    def __init__(
        self, registry: Registry, channel: Channel, loop: asyncio.AbstractEventLoop
    ) -> None:
        self._registry = registry
        self._channel = channel
        # A job needs another thread below each async middleware.
        threads = 1 + sum(layer.is_async for layer in registry.middleware)
        self._bridge = Bridge(loop, channel.concurrency * threads)
        self._requests = Requests(channel)
        self._calls: dict[int, Call] = {}
        self._tasks: set[asyncio.Task[None]] = set()

    def serve(self) -> None:
        """Run one call at a time. The event loop runs only for coroutines."""
        self._start()
        executions = self._read()
        if self._channel.protocol == 3 and self._channel.reads_while_busy:
            executions = read_while_busy(executions)
        for execution in executions:
            self._execute_blocking(execution)

    async def serve_async(self) -> None:
        """Run the calls on the running event loop, and in threads."""
        self._bridge.inline = self._channel.concurrency == 1
        self._start()
        try:
            if self._channel.protocol == 3:
                await self._serve_concurrently()
            else:
                await self._serve_in_turn()
        except BaseException:
            self._channel.mute()
            for call in list(self._calls.values()):
                call.cancel("shutdown")
            raise
        finally:
            self._bridge.pool.shutdown(wait=False)

    def _start(self) -> None:
        if isinstance(sys.stdout, io.TextIOWrapper) and not sys.stdout.closed:
            sys.stdout.reconfigure(line_buffering=True)  # log output with its own job
        if self._channel.protocol == 3:
            ThreadTarget.use_signal()
            _skip_breakpoints()
        check_django_pools()
        self._channel.greet()
        if self._channel.protocol == 3:
            _output.capture(self._channel)

    async def _serve_in_turn(self) -> None:
        executions = self._read()
        while execution := await asyncio.to_thread(next, executions, None):
            execution.on_loop = True
            await asyncio.create_task(self._execute(execution))

    async def _serve_concurrently(self) -> None:
        loop, input_ended = self._bridge.loop, asyncio.Event()
        context = contextvars.copy_context()  # each task gets a copy

        def dispatch(execution: Execution) -> None:
            if self._bridge.inline or execution.starts_async():
                loop.call_soon_threadsafe(self._start_task, execution, context=context)
            else:
                self._bridge.pool.submit(self._execute_blocking, execution)

        read_in_thread(
            self._read(), dispatch, lambda: loop.call_soon_threadsafe(input_ended.set)
        )
        await input_ended.wait()
        while self._calls:
            await asyncio.sleep(0.01)

    def _start_task(self, execution: Execution) -> None:
        execution.on_loop = True
        task = self._bridge.loop.create_task(self._execute(execution))
        self._tasks.add(task)  # the loop holds only a weak reference
        task.add_done_callback(self._tasks.discard)

    def _read(self) -> Iterator[Execution]:
        """Yield the calls of the input, and pass on its cancellations and answers."""
        for line in self._channel.lines:
            try:
                message = _parse(line.decode().lstrip())[0]
            except (ValueError, RecursionError) as error:
                self._refuse(line, f"decode job: {error}")
                continue
            if self._channel.protocol < 3:
                yield self._prepare({"run": None, "job": message})
                if self._channel.retired:
                    return
            elif "job" in message or "jobs" in message:
                yield self._prepare(message)
            elif "cancel" in message:
                call = self._calls.get(message["run"])
                if call:
                    call.cancel(message["cancel"])
            elif "answer" in message:
                self._requests.deliver(message)
        self._requests.end()

    def _prepare(self, message: dict[str, Any]) -> Execution:
        call = Call(self._channel, message["run"], self._requests)
        if call.run is not None:
            self._calls[call.run] = call
        is_bulk = "jobs" in message
        if is_bulk:
            jobs = [_job(item, call, i) for i, item in enumerate(message["jobs"])]
        else:
            jobs = [_job(message["job"], call, None)]
        execution = Execution(self._registry, self._bridge, call, jobs)
        execution.may_split = is_bulk
        return execution

    def _refuse(self, line: bytes, text: str) -> None:
        """Fail a job that is beyond the parser's limits."""
        run, job_id = _RUN.match(line), _JOB_ID.search(line)
        failure: dict[str, object] = {"status": "FAIL", "error": text}
        if run and self._channel.protocol == 3:
            is_bulk = run[2] == b"jobs"
            self._channel.send({"run": int(run[1]), "split": is_bulk} | failure)
        elif job_id:
            self._channel.send({"jobId": json.loads(job_id[1])} | failure)

    def _execute_blocking(self, execution: Execution) -> None:
        members = b""
        try:
            reply = execution.run_directly()
            if reply:
                members = reply.members()
            else:
                members = _members(execution, finish(execution.replies()))
        except Exception as error:  # such as an Outcome with an odd delay_ms
            members = Reply("RETRY", self._registry.describe(error)).members()
        finally:
            self._end(execution, members)

    async def _execute(self, execution: Execution) -> None:
        members = b""
        try:
            members = _members(execution, await execution.replies())
        except Exception as error:
            members = Reply("RETRY", self._registry.describe(error)).members()
        finally:
            self._end(execution, members)

    def _end(self, execution: Execution, members: bytes) -> None:
        """Send the reply, which is empty if the worker is exiting."""
        run = execution.call.run
        try:
            if members and run is not None:
                self._channel.send_members(b'"run":%d,%b' % (run, members))
            elif members:
                job_id = encode(execution.jobs[0].id)
                self._channel.send_members(b'"jobId":%b,%b' % (job_id, members))
        finally:
            if run is not None:
                del self._calls[run]


def _skip_breakpoints() -> None:
    """Without a terminal, pdb would fail every attempt. Other debuggers are kept."""

    def explain(*_: object, **__: object) -> None:
        print(
            "breakpoint() skipped: for a prompt, use `consumer debug`", file=sys.stderr
        )

    is_pdb = sys.breakpointhook is sys.__breakpointhook__
    if is_pdb and "PYTHONBREAKPOINT" not in os.environ:
        sys.breakpointhook = explain


def _members(execution: Execution, replies: list[Reply]) -> bytes:
    if execution.split:
        return execution.split.members() + b',"split":true'
    if execution.may_split:
        return bulk_members(execution.jobs, replies)
    return replies[0].members()


def _job(envelope: dict[str, Any], call: Call, index: int | None) -> Job:
    job = object.__new__(Job)  # a frozen dataclass's __init__ makes a call per field
    job.__dict__.update(
        payload=envelope["payload"],
        id=envelope["jobId"],
        type=envelope["jobType"],
        meta=envelope.get("meta") or {},
        attempt=envelope.get("attempt", 1),
        _call=call,
        _index=index,
        added_steps={},
        skipped_steps=[],
    )
    if isinstance(origin := envelope.get("origin"), dict):
        job.__dict__["origin"] = origin
    if "checkpoint" in envelope:
        job.__dict__["checkpoint"] = envelope["checkpoint"]
    return job
