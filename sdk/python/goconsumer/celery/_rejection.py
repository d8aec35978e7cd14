"""Gives a rejected task to the dead-letter exchange of its RabbitMQ queue.

RabbitMQ cannot do it, because the host acknowledges what it has stored as dead, and a
task that has waited comes from another queue.
"""

from datetime import UTC, datetime
from fnmatch import fnmatchcase

from celery.utils.log import worker_logger as logger
from kombu import Message, Queue

from ._broker import is_redis
from ._node import Node

_KEPT_PROPERTIES = ("correlation_id", "reply_to", "priority", "message_id")


def dead_letter(node: Node, message: Message) -> None:
    exchange = message.delivery_info.get("exchange") or ""
    key = message.delivery_info.get("routing_key") or ""
    queue = _source(node.queues, exchange, key)
    if queue is None or "x-dead-letter-exchange" not in (queue.queue_arguments or {}):
        return
    headers = dict(message.headers)
    # kombu has decompressed the body.
    headers.pop("compression", None)
    death = {"queue": queue.name, "reason": "rejected"}
    deaths = headers.get("x-death", [])
    same = [each for each in deaths if death.items() <= each.items()]
    death |= {
        "count": 1 + sum(each["count"] for each in same),
        "exchange": exchange,
        "routing-keys": [key],
        "time": datetime.now(UTC),
    }
    headers["x-death"] = [death, *(each for each in deaths if each not in same)]
    confirmed = {"confirm_publish": True}
    try:
        with node.app.connection_for_read(transport_options=confirmed) as connection:
            if is_redis(connection):
                return
            connection.Producer().publish(
                message.body,
                exchange=queue.queue_arguments["x-dead-letter-exchange"],
                routing_key=queue.queue_arguments.get("x-dead-letter-routing-key", key),
                content_type=message.content_type,
                content_encoding=message.content_encoding,
                headers=headers,
                **{name: message.properties.get(name) for name in _KEPT_PROPERTIES},
            )
    except Exception as error:
        # The host's own dead letter still has the task.
        logger.error("Cannot dead-letter task %s: %r", headers["id"], error)


def _source(queues: list[Queue], exchange: str, key: str) -> Queue | None:
    """Return the queue to which a route leads."""
    if len(queues) == 1:
        return queues[0]
    if not exchange:
        return next((queue for queue in queues if queue.name == key), None)
    for queue in queues:
        for binding in (queue, *queue.bindings):
            if not binding.exchange or binding.exchange.name != exchange:
                continue
            pattern = (binding.routing_key or "").replace("#", "*")
            if binding.exchange.type == "fanout" or fnmatchcase(key, pattern):
                return queue
    return None
