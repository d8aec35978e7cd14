"""The input format and the Kafka client that the Python producers share."""

import base64
import datetime
import decimal
import json
import sys
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

from confluent_kafka import KafkaError, KafkaException, Producer

# {"$decimal": "19.99"} and the like stand for values that JSON lacks.
TAGS: dict[str, Callable[[str], object]] = {
    "$bytes": base64.b64decode,
    "$date": datetime.date.fromisoformat,
    "$decimal": decimal.Decimal,
    "$time": lambda text: datetime.datetime.fromisoformat(text.replace("Z", "+00:00")),
}


def untag(members: dict[str, Any]) -> object:
    for tag, parse in TAGS.items():
        if members.keys() == {tag}:
            return parse(members[tag])
    return members


def requests() -> Iterator[dict[str, Any]]:
    """Yields the JSON object on each line of stdin."""
    for line in sys.stdin:
        if line.strip():
            yield json.loads(line, object_hook=untag)


class Record(NamedTuple):
    key: str | bytes | None
    value: str | bytes | None
    headers: dict[str, Any]


def produce(brokers: str, topic: str, records: Iterable[Record]) -> None:
    """Returns when Kafka has stored every record. The topic must exist."""
    errors: list[KafkaError | None] = []
    producer = Producer({"bootstrap.servers": brokers, "max.in.flight": 1})
    for record in records:
        producer.produce(
            topic,
            key=record.key,
            value=record.value,
            headers=record.headers,
            on_delivery=lambda error, _: errors.append(error),
        )
    if producer.flush(120):
        raise TimeoutError(f"{brokers} did not confirm the records of {topic}")
    for error in errors:
        if error is not None:
            raise KafkaException(error)
