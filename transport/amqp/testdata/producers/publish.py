"""Publishes one job per header type and prints the ids: publish.py CLIENT URL QUEUE."""

import datetime
import decimal
import json
import sys

import kombu
import pika

VALUES: dict[str, object] = {
    "text": "héllo",
    "bytes": b"\x00\xff",
    "bool": True,
    "int": -7,
    "long": 1798151019027,
    "negative": -1798151019027,
    "decimal": decimal.Decimal("3.14"),
    "time": datetime.datetime.fromtimestamp(1798151019, datetime.UTC),
    "null": None,
    "array": [1798151019027, "a"],
    "table": {"ts": 1798151019027},
}


def envelope(job_id: str) -> str:
    print(job_id)
    return json.dumps({"jobId": job_id, "jobType": "t", "payload": {}})


def with_kombu(url: str, queue: str) -> None:
    with kombu.Connection(url, transport_options={"confirm_publish": True}) as conn:
        producer = conn.Producer()
        for name, value in {**VALUES, "float": 1.5}.items():
            producer.publish(
                envelope(name),
                routing_key=queue,
                content_type="application/json",
                headers={"value": value},
            )


def with_pika(url: str, queue: str) -> None:
    with pika.BlockingConnection(pika.URLParameters(url)) as conn:
        channel = conn.channel()
        channel.confirm_delivery()
        for name, value in VALUES.items():
            properties = pika.BasicProperties(headers={"value": value})
            channel.basic_publish("", queue, envelope(name), properties)


if __name__ == "__main__":
    {"kombu": with_kombu, "pika": with_pika}[sys.argv[1]](sys.argv[2], sys.argv[3])
