"""Sends one Kafka record per line of stdin with Confluent's serializers.

    confluent_send.py HOST:PORT TOPIC REGISTRY_URL

A line is {"key": PART, "value": PART, "headers": {...}}. A part is null, a string, or
{"schema": FILE, "data": ...} with a file in the directory schemas, and optionally:

    references  maps the names that the schema uses to other files
    message     the Protobuf type, such as Order.Line; data is in Protobuf's JSON form
    text        true points to a Protobuf schema in source form, as Confluent's registry
                serves it. Apicurio serves the base64 descriptor that this client sends.
    guid        sends this GUID in a header instead of the id. Apicurio has no GUIDs, so
                the test must answer for it.

The serializers register the schemas under the subjects TOPIC-key and TOPIC-value.
"""

import functools
import importlib
import operator
import sys
import tempfile
import uuid
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import grpc_tools
from common import Record, produce, requests
from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
    header_schema_id_serializer,
    prefix_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.schema_registry.serde import SchemaId
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import json_format
from grpc_tools import protoc

SCHEMAS = Path(__file__).resolve().parent / "schemas"
SCHEMA_TYPES = {".avsc": "AVRO", ".json": "JSON", ".proto": "PROTOBUF"}


@functools.cache
def generated(file: str) -> object:
    """Compiles the .proto files and returns the module of one."""
    well_known = Path(grpc_tools.__file__).parent / "_proto"
    sources = [str(path) for path in SCHEMAS.glob("*.proto")]
    with tempfile.TemporaryDirectory() as out:
        flags = [f"-I{SCHEMAS}", f"-I{well_known}", f"--python_out={out}"]
        if protoc.main(["protoc", *flags, *sources]):
            raise ValueError(f"protoc rejects the files in {SCHEMAS}")
        sys.path.append(out)
        return importlib.import_module(Path(file).stem + "_pb2")


def load(registry: SchemaRegistryClient, file: str, uses: dict[str, str]) -> Schema:
    """Reads a schema, and registers those that it uses under their file names."""
    references = []
    for name, subject in uses.items():
        used = load(registry, subject, {})
        registry.register_schema(subject, used)
        version = registry.lookup_schema(subject, used).version
        references.append(SchemaReference(name, subject, version))
    path = SCHEMAS / file
    return Schema(path.read_text(), SCHEMA_TYPES[path.suffix], references)


def serialize(
    registry: SchemaRegistryClient,
    part: dict[str, Any] | str | bytes | None,
    context: SerializationContext,
) -> str | bytes | None:
    if not isinstance(part, dict):
        return part
    file, data = part["schema"], part["data"]
    schema = load(registry, file, part.get("references", {}))

    def frame(payload: bytes, _: object, schema_id: SchemaId) -> bytes:
        if part.get("text"):
            schema_id.id = registry.register_schema(f"{context.topic}-text", schema)
        if "guid" in part:
            schema_id.guid = uuid.UUID(part["guid"])
            return header_schema_id_serializer(payload, context, schema_id)
        return prefix_schema_id_serializer(payload, context, schema_id)

    # The default strategy asks for associations, which only Confluent's registry has.
    config = {"subject.name.strategy.type": "TOPIC", "schema.id.serializer": frame}
    serializer: Callable[[Any, SerializationContext], bytes | None]
    if schema.schema_type == "AVRO":
        serializer = AvroSerializer(registry, schema, conf=config)
    elif schema.schema_type == "JSON":
        serializer = JSONSerializer(schema, registry, conf=config)
    else:
        kind = operator.attrgetter(part["message"])(generated(file))
        data = json_format.ParseDict(data, kind())
        serializer = ProtobufSerializer(kind, registry, config)
    encoded: bytes | None = serializer(data, context)
    return encoded


def records(registry: SchemaRegistryClient, topic: str) -> Iterator[Record]:
    for request in requests():
        headers = request.get("headers", {})
        parts = [
            serialize(registry, request.get(f), SerializationContext(topic, f, headers))
            for f in (MessageField.KEY, MessageField.VALUE)
        ]
        yield Record(parts[0], parts[1], headers)


def main(brokers: str, topic: str, registry_url: str) -> None:
    produce(brokers, topic, records(SchemaRegistryClient({"url": registry_url}), topic))


if __name__ == "__main__":
    main(*sys.argv[1:])
