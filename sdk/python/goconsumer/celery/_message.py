"""Restores the message that Celery's worker would have received."""

import json
from base64 import b64decode
from copy import deepcopy
from datetime import datetime
from functools import reduce
from operator import getitem
from typing import Any

from amqp import serialization
from kombu import Message
from kombu.utils import json as typed_json

from .._arguments import check_arguments
from ..job import Job

_NO_CANVAS = {"callbacks": None, "errbacks": None, "chain": None, "chord": None}


def message_of(job: Job, accept: set[str]) -> Message:
    """Return a job's message. Only the content types in accept can be decoded."""
    if job.origin is None:
        parts = _from_payload(job)
    elif "delivery_tag" in job.origin["properties"]:
        parts = _from_redis(job.origin)
    else:
        parts = _from_amqp(job.origin)
    if job.attempt > 1 or job.meta.keys() & {"crashes", "crashRecoveries"}:
        parts["delivery_info"]["redelivered"] = True
    parts["headers"].setdefault("id", job.id)
    message = Message(**parts, accept=accept)
    if not job.meta.get("replayed"):
        return message
    # As for any job, a replay ignores the deadline and may have an edited payload.
    message.headers["expires"] = None
    if not job.payload:
        return message
    message.headers.pop("compression", None)
    parts["body"] = _body_of(job, canvas=json.loads(message.body)[2])
    return Message(**parts, accept=accept)


def message_without_arguments(notice: dict[str, Any]) -> Message:
    """Return what the host's notice has of a message that is too large."""
    return Message(
        body=json.dumps([[], {}, notice["canvas"] or _NO_CANVAS]).encode(),
        content_type="application/json",
        content_encoding="utf-8",
        headers=notice["headers"] | {"compression": None},
        properties=notice["properties"],
        delivery_info=notice["properties"].get("delivery_info") or {},
    )


def _from_payload(job: Job) -> dict[str, Any]:
    """Make a message for a job that was not published by Celery."""
    return {
        "body": _body_of(job, _NO_CANVAS),
        "content_type": "application/json",
        "content_encoding": "utf-8",
        "headers": {"lang": "py", "task": job.type},
        "delivery_info": {},
    }


def _from_redis(origin: dict[str, Any]) -> dict[str, Any]:
    """Read the JSON object in which kombu wraps a message."""
    text = b64decode(origin["body"]).decode()
    # kombu's slower parser matters only for a header with a date or the like.
    wrapper = typed_json.loads(text) if '"__type__"' in text else json.loads(text)
    properties = wrapper["properties"]
    is_base64 = properties.get("body_encoding") == "base64"
    return {
        "body": b64decode(wrapper["body"]) if is_base64 else wrapper["body"],
        "content_type": wrapper.get("content-type"),
        "content_encoding": wrapper.get("content-encoding"),
        "headers": wrapper["headers"],
        "properties": properties,
        "delivery_info": properties.get("delivery_info") or {},
    }


def _from_amqp(origin: dict[str, Any]) -> dict[str, Any]:
    # The host leaves out the priority 0.
    properties = {"priority": 0} | origin["properties"]
    exchange = properties.pop("exchange", "")
    times = properties.pop("time_headers", [])
    headers = deepcopy(origin["headers"]) if times else origin["headers"]
    for *path, last in times:
        holder = reduce(getitem, path, headers)
        holder[last] = _amqp_time(holder[last])
    return {
        "body": b64decode(origin.get("body") or ""),
        "content_type": properties.get("content_type"),
        "content_encoding": properties.get("content_encoding"),
        "headers": headers,
        "properties": properties,
        "delivery_info": {"exchange": exchange, "routing_key": origin["route"]},
    }


def _amqp_time(text: str) -> object:
    """Whether the result has a time zone depends on the version of the AMQP client."""
    moment = datetime.fromisoformat(text.replace("Z", "+00:00"))
    tables, _ = serialization.loads("F", serialization.dumps("F", [{"at": moment}]), 0)
    return tables[0]["at"]


def _body_of(job: Job, canvas: object) -> bytes:
    """Return a body with the arguments in the job's payload."""
    check_arguments(job.payload)
    arguments = [job.payload.get("args", []), job.payload.get("kwargs", {})]
    return json.dumps([*arguments, canvas]).encode()
