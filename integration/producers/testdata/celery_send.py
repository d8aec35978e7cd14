"""Sends one Celery task per line of stdin and prints its id: celery_send.py URL QUEUE.

A line is a signature or a canvas:

    {"task": NAME, "args": [...], "kwargs": {...}, "options": {...}}
    {"chain": [SIGNATURE, ...]}
    {"group": [SIGNATURE, ...]}
    {"chord": [SIGNATURE, ...], "body": SIGNATURE}

"options" are those of apply_async. A signature may have the signatures "link" and
"link_error". "config" on a line holds Celery settings, such as {"task_protocol": 1}.
"""

import sys
from typing import Any

from celery import Celery, chain, chord, group
from celery.canvas import Signature
from common import requests


def signature(app: Celery, spec: dict[str, Any]) -> Signature[Any]:
    def members(name: str) -> list[Signature[Any]]:
        return [signature(app, member) for member in spec[name]]

    if "chain" in spec:
        return chain(*members("chain"))
    if "group" in spec:
        return group(members("group"), app=app)
    if "chord" in spec:
        return chord(members("chord"), signature(app, spec["body"]), app=app)
    task = app.signature(spec["task"], spec.get("args"), spec.get("kwargs"))
    task.set(**spec.get("options", {}))
    if "link" in spec:
        task.link(signature(app, spec["link"]))
    if "link_error" in spec:
        task.link_error(signature(app, spec["link_error"]))
    return task


def main(url: str, queue: str) -> None:
    for request in requests():
        with Celery(broker=url) as app:
            app.conf.task_default_queue = queue
            app.conf.broker_transport_options = {"confirm_publish": True}
            if "chord" in request:
                # Celery refuses a chord without a result backend.
                app.conf.update(result_backend="cache+memory://")
            app.conf.update(request.get("config", {}))
            print(signature(app, request).apply_async().id, flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
