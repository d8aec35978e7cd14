"""A team's own consumer: takeover.py URL QUEUE LEDGER COUNT [GROUP].

It takes COUNT messages {"n": N} and stops. It appends N to LEDGER, except that it
puts a multiple of 5 into its own retry object QUEUE.retry. Celery retries such a
task itself.
"""

import json
import os
import signal
import sys
from collections.abc import Callable
from typing import Any

import pika
from celery import Celery, Task
from confluent_kafka import Consumer, Producer

Work = Callable[[int], bool]


def on_kafka(url: str, topic: str, work: Work, count: int, group: str) -> None:
    servers = url.removeprefix("kafka://")
    producer = Producer({"bootstrap.servers": servers})
    consumer = Consumer(
        {
            "bootstrap.servers": servers,
            "group.id": group,
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
        }
    )
    consumer.subscribe([topic])
    for _ in range(count):
        message = consumer.poll(120)
        if message is None or message.error():
            raise TimeoutError(f"{topic} has no further record")
        if not work(json.loads(message.value() or b"")["n"]):
            producer.produce(f"{topic}.retry", message.value())
            producer.flush(120)
        consumer.commit(message=message, asynchronous=False)
    consumer.close()


def on_rabbitmq(url: str, queue: str, work: Work, count: int) -> None:
    leads_back: dict[str, Any] = {
        "x-message-ttl": 3_600_000,
        "x-dead-letter-exchange": "",
        "x-dead-letter-routing-key": queue,
    }
    with pika.BlockingConnection(pika.URLParameters(url)) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        channel.queue_declare(f"{queue}.retry", durable=True, arguments=leads_back)
        for _ in range(count):
            method, _, body = channel.basic_get(queue)
            if method is None or body is None:
                raise LookupError(f"{queue} has no further message")
            if not work(json.loads(body)["n"]):
                channel.basic_publish("", f"{queue}.retry", body)
            channel.basic_ack(method.delivery_tag or 0)


def with_celery(url: str, queue: str, work: Work, count: int) -> None:
    app = Celery(broker=url)
    app.conf.update(
        task_default_queue=queue,
        worker_enable_remote_control=False,
        worker_prefetch_multiplier=1,
    )
    taken = []

    @app.task(name="shop.bill", bind=True)
    def bill(task: Task[Any, Any], n: int) -> None:
        taken.append(n)
        if len(taken) == count:
            os.kill(os.getpid(), signal.SIGTERM)
        if not work(n):
            raise task.retry(countdown=3600)

    alone = ["--without-gossip", "--without-mingle", "--without-heartbeat"]
    app.worker_main(["--quiet", "worker", "--pool=solo", *alone])


def main(url: str, queue: str, ledger: str, count: str, group: str = "") -> None:
    def work(n: int) -> bool:
        if n % 5 == 0:
            return False
        with open(ledger, "a") as file:
            print(n, file=file)
        return True

    if url.startswith("kafka:"):
        on_kafka(url, queue, work, int(count), group)
    elif url.startswith("amqp:"):
        on_rabbitmq(url, queue, work, int(count))
    else:
        with_celery(url, queue, work, int(count))


if __name__ == "__main__":
    main(*sys.argv[1:])
