"""The host's config, derived from the application's."""

import json
import re
from typing import Any

from billiard import cpu_count
from celery import Celery
from click import ClickException
from kombu import Queue
from kombu.common import Broadcast

from ._broker import is_redis, transport_of
from ._options import Options

_TRANSPORT = "broker"
_MAX_NAME_LENGTH = 120
# Celery limits neither a task nor the wait for it at a shutdown.
_DEFAULTS = {"handler_timeout": "0s", "shutdown_timeout": "365d"}
_PROCESS = {
    "transport": _TRANSPORT,
    "format": "celery",
    # A further attempt only tells Celery of a lost worker, unless Celery requeues.
    "retry": {"type": "fixed", "base_delay": "0s"},
    # As in Celery, an unknown task fails at once, and its caller is told so.
    "unregistered": "dead",
    # Celery does not limit how often a task is requeued or waits for its rate_limit.
    "max_defers": 1_000_000_000,
    "cancel_notices": True,
}


def config_of(
    app: Celery, options: Options, queues: list[Queue], worker: dict[str, Any]
) -> str:
    """Return the config of a host that replaces `celery worker`, as one line."""
    connection = app.connection_for_read()
    broker_options = connection.transport_options
    # Celery does not replace a worker because its tasks fail.
    worker = {"count": worker_count(app, options), "max_failures": 0} | worker
    config: dict[str, Any] = {
        "transports": {_TRANSPORT: transport_of(connection)},
        "defaults": _DEFAULTS,
        "processes": {},
        "handlers": {"*": {"worker": worker}},
    }
    for queue in queues:
        name = _process_name(queue)
        if name in config["processes"]:
            raise ClickException(f"two queues would share the process {name}: use -Q")
        if is_redis(connection):
            process = _redis_process(queue, broker_options)
        else:
            process = _amqp_process(queue)
        process["concurrency"] = worker["count"]
        config["processes"][name] = _PROCESS | process
    if is_redis(connection):
        prefix = _own_prefix(broker_options, "consumer:state")
        config["state"] = {"transport": _TRANSPORT, "prefix": prefix}
        strategy = broker_options.get("queue_order_strategy")
        if strategy in ("priority", "sorted"):
            names = list(config["processes"])
            worker["order"] = sorted(names) if strategy == "sorted" else names
    # The host would expand ${NAME} in a value.
    return json.dumps(config).replace("${", "$${")


def _process_name(queue: Queue) -> str:
    if isinstance(queue, Broadcast):
        raise ClickException(
            f"the host cannot read the broadcast queue {queue.alias}: leave it out "
            "with -X or -Q"
        )
    return re.sub(r"[^A-Za-z0-9._-]", "_", queue.name)[:_MAX_NAME_LENGTH]


def worker_count(app: Celery, options: Options) -> int:
    conf = app.conf
    pool = options.pool or conf.worker_pool
    if pool not in ("prefork", "processes", "solo"):
        raise ClickException(
            f"the host runs each task in a process, and has no pool {pool}: pass "
            "--pool=prefork, and a --concurrency that suits processes"
        )
    concurrency = str(options.concurrency or conf.worker_concurrency)
    count = int(concurrency) if concurrency.isdecimal() else 0
    return 1 if pool == "solo" else count or int(cpu_count())


def _redis_process(queue: Queue, broker_options: dict[str, Any]) -> dict[str, Any]:
    lists = {
        name: broker_options[name]
        for name in ("priority_steps", "sep")
        if name in broker_options
    }
    return {
        "queue": broker_options.get("global_keyprefix", "") + queue.name,
        "redis": {"prefix": _own_prefix(broker_options, "dq")},
        "celery": {"worker": True} | lists,
    }


def _own_prefix(broker_options: dict[str, Any], name: str) -> str:
    """The host's keys have hash tags of their own, so a prefix may have no braces."""
    return re.sub(r"[{}\s]", "_", broker_options.get("global_keyprefix", "")) + name


def _amqp_process(queue: Queue) -> dict[str, Any]:
    """A queue that the host has to create again gets the application's arguments."""
    arguments = dict(queue.queue_arguments or {})
    if queue.max_priority:
        arguments["x-max-priority"] = queue.max_priority
    amqp: dict[str, Any] = {}
    if arguments.pop("x-queue-type", None) == "quorum":
        amqp["queue_type"] = "quorum"
    if arguments:
        amqp["arguments"] = arguments
    return {"queue": queue.name, "amqp": amqp, "celery": {"worker": True}}
