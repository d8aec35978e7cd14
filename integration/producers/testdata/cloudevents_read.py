"""Reads one CloudEvent with the SDK's binding, and prints it as JSON.

    cloudevents_read.py kafka://HOST:PORT TOPIC
    cloudevents_read.py amqp://... QUEUE

The output has the event's attributes and "data".
"""

import json
import sys
import warnings

import pika
from cloudevents.core.base import BaseCloudEvent
from cloudevents.core.bindings import amqp, kafka
from cloudevents.core.formats.json import JSONFormat
from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

warnings.filterwarnings("ignore", "BlockingConnection is deprecated")


def from_kafka(brokers: str, topic: str) -> BaseCloudEvent:
    consumer = Consumer({"bootstrap.servers": brokers, "group.id": topic})
    consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
    record = consumer.poll(60)
    consumer.close()
    if record is None:
        raise TimeoutError(f"{topic} has no record")
    headers = {
        name: value
        for name, value in dict(record.headers() or []).items()
        if isinstance(value, bytes)
    }
    message = kafka.KafkaMessage(headers, record.key(), record.value() or b"")
    return kafka.from_kafka(message, JSONFormat())


def from_rabbitmq(url: str, queue: str) -> BaseCloudEvent:
    with pika.BlockingConnection(pika.URLParameters(url)) as connection:
        _, properties, body = connection.channel().basic_get(queue)
    if properties is None or body is None:
        raise LookupError(f"{queue} has no message")
    message = amqp.AMQPMessage(
        properties={"content-type": properties.content_type},
        application_properties=dict(properties.headers or {}),
        application_data=body,
    )
    return amqp.from_amqp(message, JSONFormat())


def main(url: str, source: str) -> None:
    if url.startswith("kafka://"):
        event = from_kafka(url.removeprefix("kafka://"), source)
    else:
        event = from_rabbitmq(url, source)
    members = {**event.get_attributes(), "data": event.get_data()}
    print(json.dumps(members, default=str))


if __name__ == "__main__":
    main(*sys.argv[1:])
