"""Writes and reads records with confluent-kafka's serializers. registry_test.go has the protocol."""

import json
import sys
from base64 import b64decode, b64encode
from typing import Any

from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import (
    ProtobufDeserializer,
    ProtobufSerializer,
)
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, json_format, message_factory
from google.protobuf.message import Message

Job = dict[str, Any]


def message_class(job: Job) -> type[Message]:
    files = descriptor_pb2.FileDescriptorSet.FromString(b64decode(job["descriptors"])).file
    outer, _, nested = job["message"].removeprefix("shop.").partition(".")
    found = message_factory.GetMessages(files)[f"shop.{outer}"]
    return message_factory.GetMessageClass(found.DESCRIPTOR.nested_types_by_name[nested]) if nested else found


def write(registry: SchemaRegistryClient, job: Job, context: SerializationContext) -> bytes:
    if job["type"] == "PROTOBUF":
        kind = message_class(job)
        return ProtobufSerializer(kind, registry)(json_format.ParseDict(job["datum"], kind()), context)
    references = []
    if name := job.get("importName"):
        imported = Schema(job["importText"], job["type"])
        registry.register_schema(name, imported)
        references.append(SchemaReference(name, name, registry.lookup_schema(name, imported).version))
    schema = Schema(job["schema"], job["type"], references)
    serializer = AvroSerializer(registry, schema) if job["type"] == "AVRO" else JSONSerializer(schema, registry)
    return serializer(job["datum"], context)


def read(registry: SchemaRegistryClient, job: Job, context: SerializationContext) -> object:
    data = b64decode(job["bytes"])
    if job["type"] == "PROTOBUF":
        return json_format.MessageToDict(ProtobufDeserializer(message_class(job), None, registry)(data, context))
    if job["type"] == "AVRO":
        return AvroDeserializer(registry)(data, context)
    return JSONDeserializer(None, schema_registry_client=registry)(data, context)


for line in sys.stdin:
    job = json.loads(line)
    registry = SchemaRegistryClient({"url": sys.argv[1]})
    context = SerializationContext(job["topic"], MessageField.VALUE)
    if "bytes" in job:
        print(json.dumps(read(registry, job, context)))
    else:
        print(json.dumps(b64encode(write(registry, job, context)).decode()))
