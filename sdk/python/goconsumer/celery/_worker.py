"""The process that takes the place of a child of Celery's prefork pool."""

import os
import socket

from billiard.pool import EX_FAILURE, EX_OK, EX_RECYCLE
from billiard.process import current_process
from celery.concurrency.prefork import process_destructor, process_initializer

from .._channel import Channel
from .._reply import Reply
from ..job import Job
from ..outcome import Discard
from ..worker import Worker
from ._channel import SocketChannel
from ._delivery import Delivery
from ._handler import Handler
from ._message import message_of
from ._node import Node
from ._process import set_child_signals
from ._slot import Running, Stop


def serve(node: Node, connection: socket.socket, index: int) -> None:
    """Run tasks until the host dismisses this worker."""
    current_process().index = index
    process_initializer(node.app, node.name)
    # Celery has just reset them.
    set_child_signals()
    channel = SocketChannel(connection)
    code = EX_FAILURE
    try:
        node.await_ready()
        _serve(node, channel)
        # The host would give the hooks only 2 s, so the parent waits for them.
        channel.hang_up()
        code = EX_RECYCLE if channel.retired else EX_OK
    finally:
        process_destructor(os.getpid(), code)


def serve_alone(node: Node) -> None:
    """Be a whole node for `consumer debug`, without time limits or remote control."""
    current_process().index = 0
    process_initializer(node.app, node.name)
    node.announce_ready()
    try:
        _serve(node, Channel())
    finally:
        process_destructor(os.getpid(), EX_OK)
        node.announce_end()


def _serve(node: Node, channel: Channel) -> None:
    worker = Worker()
    handler = Handler(node)
    worker.handle("*")(handler.handle)
    worker.handle("consumer.cancelled")(handler.revoke)
    worker.handle("consumer.too_large")(handler.fail_too_large)
    worker._serve(channel)


def report_stop(
    node: Node, connection: socket.socket, job: Job, running: Running
) -> None:
    """Tell Celery and the host why the node has ended a task's worker."""
    channel = SocketChannel(connection)
    channel.retire("its task was stopped")
    delivery = Delivery(job, message_of(job, node.accept), node)
    if running.stop == Stop.HARD_LIMIT:
        delivery.time_out()
        outcome = delivery.outcome
    elif running.stop == Stop.REVOKED:
        # The control process has stored the state.
        outcome = Discard("the task was revoked")
    else:
        # The host has asked for it, and takes the end of the connection as the answer.
        outcome = None
    if running.stop == Stop.CANCELLED:
        delivery.revoke()
    if outcome:
        reply = Reply.outcome(outcome).members()
        channel.send_members(b'"run":%d,%b' % (running.run, reply))
