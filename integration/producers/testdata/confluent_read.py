"""Reads a message of each kind of schema with Confluent's deserializers.

It serves a registry in which each topic has a context of its own, and every schema
has the id 1. It prints the registry's URL, then {"topic", "body", "value"} for each
message, then "ready". Values are in the JSON forms of
docs/reference/schema-registry.md, or else in Protobuf's.
"""

import base64
import datetime
import json
import math
import threading
import uuid
from collections.abc import Iterator
from decimal import Decimal
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qs, unquote, urlsplit

from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer
from confluent_kafka.schema_registry.serde import SchemaId
from confluent_kafka.serialization import MessageField, SerializationContext
from confluent_send import SCHEMAS, generated
from google.protobuf import json_format

BY_TOPIC = {"subject.name.strategy.type": "TOPIC"}
# The replies by subject. "serialized" is the schema for a request with that format.
SUBJECTS: dict[str, dict[str, Any]] = {}


class Registry(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        url = urlsplit(self.path)
        query = parse_qs(url.query)
        subject = query.get("subject", [unquote(url.path.split("/")[2])])[0]
        reply = {"id": 1, "version": 1, **SUBJECTS[subject]}
        if query.get("format") == ["serialized"]:
            reply["schema"] = reply["serialized"]
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(reply).encode())

    def do_POST(self) -> None:
        """Answers a serializer that looks up its schema."""
        self.rfile.read(int(self.headers["Content-Length"]))
        self.do_GET()

    def log_message(self, *_: object) -> None:
        pass


def register(topic: str, schema: dict[str, Any], uses: dict[str, Any]) -> None:
    references = []
    for name, used in uses.items():
        subject = f":.{topic}:{name}"
        SUBJECTS[subject] = {"subject": subject, **used}
        references.append({"name": name, "subject": subject, "version": 1})
    subject = f":.{topic}:{topic}-value"
    SUBJECTS[f"{topic}-value"] = {
        "subject": subject,
        "references": references,
        **schema,
    }


def record(name: str, /, **fields: object) -> dict[str, object]:
    members = [{"name": field, "type": kind} for field, kind in fields.items()]
    return {"type": "record", "name": name, "fields": members}


def logical(base: str, name: str, /, **more: object) -> dict[str, object]:
    return {"type": base, "logicalType": name, **more}


def avro_cases() -> Iterator[tuple[object, list[object]]]:
    at = datetime.datetime(2026, 1, 2, 3, 4, 5, 678000, datetime.UTC)
    events = [record("Paid", id="long"), record("Refunded", id="long", why="string")]
    kinds: list[tuple[object, list[object]]] = [
        ("boolean", [True, False]),
        ("int", [0, -(2**31), 2**31 - 1]),
        ("long", [-(2**63), 2**53 + 1]),
        ("float", [1.5, -math.inf]),
        ("double", [0.1, 1e300, math.nan, math.inf]),
        ("string", ["", 'é"\n\U0001f600']),
        ("bytes", [b"\x00\xff", b"\x02"]),
        ({"type": "fixed", "name": "F", "size": 2}, [b"\x00\xff"]),
        ({"type": "enum", "name": "E", "symbols": ["A", "B"]}, ["A", "B"]),
        ({"type": "array", "items": "long"}, [[], [1, -2]]),
        ({"type": "map", "values": ["null", "string"]}, [{}, {"a": None, "é": "b"}]),
        (["null", "long", "string"], [7, "7"]),
        (events, [{"id": 1}, {"id": 2, "why": "late"}]),
        (record("Node", next=["null", "Node"]), [{"next": {"next": None}}]),
        (logical("string", "uuid"), [uuid.UUID(int=7)]),
        (logical("int", "date"), [at.date(), datetime.date(1969, 12, 31)]),
        (logical("int", "time-millis"), [at.time()]),
        (logical("long", "time-micros"), [at.time().replace(microsecond=1)]),
        (logical("long", "timestamp-millis"), [at, at.replace(year=1960)]),
        (logical("long", "timestamp-micros"), [at.replace(microsecond=1)]),
        (logical("long", "local-timestamp-millis"), [at.replace(tzinfo=None)]),
        (logical("long", "unknown"), [7]),
        (
            logical("fixed", "decimal", name="D", size=8, precision=9, scale=2),
            [Decimal("-0.05")],
        ),
    ]
    yield from kinds
    price = logical("bytes", "decimal", precision=30, scale=2)
    kinds.append((price, [Decimal("19.99"), Decimal("-1234567890123456789.01")]))
    kinds.append((["null", "int"], [None]))
    for kind, values in kinds:
        yield record("Row", v=kind), [{"v": value} for value in values]


def plain(value: object) -> object:
    """Returns an Avro value in its documented JSON form."""
    if isinstance(value, dict):
        return {name: plain(member) for name, member in value.items()}
    if isinstance(value, list):
        return [plain(item) for item in value]
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    if isinstance(value, float) and not math.isfinite(value):
        return json.dumps(value)
    if isinstance(value, (datetime.date, datetime.time)):
        return value.isoformat().replace("+00:00", "Z")
    if isinstance(value, (Decimal, uuid.UUID)):
        return str(value)
    return value


def show(topic: str, body: bytes, value: object) -> None:
    print(json.dumps({"topic": topic, "body": plain(body), "value": value}))


def read_avro(client: SchemaRegistryClient) -> None:
    cases: list[tuple[str, list[object], dict[str, Any]]] = [
        (json.dumps(schema), values, {}) for schema, values in avro_cases()
    ]
    address = {"shop.Address": {"schema": (SCHEMAS / "address.avsc").read_text()}}
    shipment = {"id": 1, "to": {"city": "Köln"}, "returnTo": {"city": "Bonn"}}
    cases.append(((SCHEMAS / "shipment.avsc").read_text(), [shipment], address))
    by_id = {**BY_TOPIC, "auto.register.schemas": False, "use.schema.id": 1}
    deserializer = AvroDeserializer(client, conf=BY_TOPIC)
    for number, (text, values, uses) in enumerate(cases):
        topic = f"avro{number}"
        register(topic, {"schema": text}, uses)
        context = SerializationContext(topic, MessageField.VALUE)
        for value in values:
            body = AvroSerializer(client, conf=by_id)(value, context) or b""
            show(topic, body, plain(deserializer(body, context)))


def proto_schema(file: str) -> dict[str, str]:
    module: Any = generated(file)
    return {
        "schemaType": "PROTOBUF",
        "schema": (SCHEMAS / file).read_text(),
        "serialized": base64.b64encode(module.DESCRIPTOR.serialized_pb).decode(),
    }


def read_protobuf(client: SchemaRegistryClient) -> None:
    shop: Any = generated("shop.proto")
    kinds: Any = generated("kinds.proto")
    order = {
        "id": 2**53 + 1,
        "total": {"currency": "EUR", "cents": -5},
        "lines": [{"sku": "é"}, {"quantity": 2**32 - 1}],
        "status": "PAID",
        "signature": "AP8=",
        "created_at": "2026-01-02T03:04:05.678Z",
        "valid_for": "90s",
        "note": "",
        "extra": {"a": [1.5, None, {"b": True}]},
        "labels": {"a": "b"},
    }
    scalars = {"u": 2**64 - 1, "s": -(2**63), "f": 1.5, "d": "NaN", "x": 7, "n": [1, 2]}
    packed = {"@type": "type.googleapis.com/shop.Money", "cents": 1}
    cases: list[tuple[str, Any, list[int], Any]] = [
        ("shop.proto", shop.Order, [0], order),
        ("shop.proto", shop.Order, [0], {}),
        ("shop.proto", shop.Order.Line, [0, 0], {"sku": "a"}),
        ("shop.proto", shop.Refund, [2], {"order_id": 7}),
        ("kinds.proto", kinds.Kinds, [0], scalars),
        ("kinds.proto", kinds.Kinds, [0], {"text": "", "maybe": 0, "any": packed}),
        ("kinds.proto", kinds.Kinds, [0], {"next": {"by_id": {"7": {"cents": 1}}}}),
    ]
    for number, (file, kind, indexes, data) in enumerate(cases):
        topic = f"protobuf{number}"
        register(
            topic, proto_schema(file), {"money.proto": proto_schema("money.proto")}
        )
        prefix = SchemaId("PROTOBUF", 1, None, indexes).id_to_bytes()
        body = prefix + json_format.ParseDict(data, kind()).SerializeToString()
        context = SerializationContext(topic, MessageField.VALUE)
        message: Any = ProtobufDeserializer(kind, BY_TOPIC, client)(body, context)
        value = json_format.MessageToDict(
            message,
            always_print_fields_with_no_presence=True,
            preserving_proto_field_name=True,
        )
        show(topic, body, value)


def main() -> None:
    server = ThreadingHTTPServer(("127.0.0.1", 0), Registry)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    url = f"http://127.0.0.1:{server.server_port}"
    print(url)
    client = SchemaRegistryClient({"url": url})
    read_avro(client)
    read_protobuf(client)
    print("ready", flush=True)
    threading.Event().wait()


if __name__ == "__main__":
    main()
