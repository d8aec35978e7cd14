"""Sends one CloudEvent per line of stdin and prints its id.

    cloudevents_send.py kafka://HOST:PORT TOPIC
    cloudevents_send.py amqp://... ROUTING_KEY [EXCHANGE]
    cloudevents_send.py redis://... LIST
    cloudevents_send.py file://PATH

A line is {"mode": "binary" or "structured", "attributes": {...}, "data": ...}. Redis
and files take only structured events. "binding" on a line selects another of the SDK's
bindings: "v1" is its earlier API for Kafka, and "amqp" has the header names of
AMQP 1.0.
"""

import sys
import warnings
from collections.abc import Iterator
from typing import Any

import pika
import redis
from cloudevents.core.bindings import amqp, kafka, rabbitmq
from cloudevents.core.formats.json import JSONFormat
from cloudevents.core.v1.event import CloudEvent
from cloudevents.v1 import http as v1_http
from cloudevents.v1 import kafka as v1_kafka
from common import Record, produce, requests

JSON = JSONFormat()

warnings.filterwarnings("ignore", "BlockingConnection is deprecated")


def event(request: dict[str, Any]) -> CloudEvent:
    created = CloudEvent(request["attributes"], request.get("data"))
    print(created.get_id())
    return created


def is_binary(request: dict[str, Any]) -> bool:
    return {"binary": True, "structured": False}[request["mode"]]


def kafka_records() -> Iterator[Record]:
    for request in requests():
        if request.get("binding") == "v1":
            old = v1_http.CloudEvent(request["attributes"], request.get("data"))
            print(old["id"])
            if is_binary(request):
                headers, key, value = v1_kafka.to_binary(old)
            else:
                headers, key, value = v1_kafka.to_structured(old)
            yield Record(key, value, headers)
        else:
            convert = kafka.to_binary if is_binary(request) else kafka.to_structured
            message = convert(event(request), JSON)
            yield Record(message.key, message.value, message.headers)


def amqp_message(request: dict[str, Any]) -> rabbitmq.RabbitMQMessage:
    if request.get("binding") == "amqp":
        to_amqp = amqp.to_binary if is_binary(request) else amqp.to_structured
        message = to_amqp(event(request), JSON)
        return rabbitmq.RabbitMQMessage(
            headers=message.application_properties,
            content_type=message.properties.get("content-type"),
            body=message.application_data,
        )
    convert = rabbitmq.to_binary if is_binary(request) else rabbitmq.to_structured
    return convert(event(request), JSON)


def to_rabbitmq(url: str, routing_key: str, exchange: str = "") -> None:
    with pika.BlockingConnection(pika.URLParameters(url)) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        for message in map(amqp_message, requests()):
            properties = pika.BasicProperties(
                content_type=message.content_type,
                headers=message.headers,
                delivery_mode=pika.DeliveryMode.Persistent,
            )
            channel.basic_publish(
                exchange, routing_key, message.body, properties, mandatory=True
            )


def to_redis(url: str, key: str) -> None:
    with redis.Redis.from_url(url) as client:
        for request in requests():
            if is_binary(request):
                raise ValueError("a Redis list has no headers: use the structured mode")
            client.lpush(key, JSON.write(event(request)))


def to_file(url: str) -> None:
    with open(url.removeprefix("file://"), "wb") as file:
        file.writelines(JSON.write(event(request)) + b"\n" for request in requests())


def to_kafka(url: str, topic: str) -> None:
    produce(url.removeprefix("kafka://"), topic, kafka_records())


def main(url: str, *destination: str) -> None:
    scheme = url.partition(":")[0]
    if scheme == "kafka":
        to_kafka(url, *destination)
    elif scheme == "amqp":
        to_rabbitmq(url, *destination)
    elif scheme == "file":
        to_file(url)
    else:
        to_redis(url, *destination)


if __name__ == "__main__":
    main(*sys.argv[1:])
