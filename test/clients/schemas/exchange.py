"""Checks that raftsman decodes what Confluent's serializers write, and that they read what it encodes.

Usage: exchange.py RAFTSMAN BROKERS REGISTRY [--karapace]

The topics avro, protobuf and json must be empty and have one partition each.
--karapace leaves out what Karapace lacks: references in JSON Schema, and GUIDs for record headers.
"""

import json
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, date, datetime
from decimal import Decimal
from typing import Any

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
    header_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import (
    ProtobufDeserializer,
    ProtobufSerializer,
)
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import (
    descriptor_pb2,
    descriptor_pool,
    message_factory,
    text_format,
    timestamp_pb2,
)
from google.type import money_pb2

RAFTSMAN, BROKERS, REGISTRY = sys.argv[1:4]
KARAPACE = "--karapace" in sys.argv
PATIENCE = 60
registry = SchemaRegistryClient({"url": REGISTRY, "timeout": PATIENCE})


@dataclass
class Case:
    topic: str
    serializer: Callable[[dict[str, Any]], Any]
    deserializer: Any
    datum: Any
    shown: str
    flags: tuple[str, ...] = ()


def with_reference(kind: str, name: str, imported: object, schema: object) -> Schema:
    registry.register_schema(name, Schema(json.dumps(imported), kind))
    return Schema(json.dumps(schema), kind, [SchemaReference(name, name, 1)])


def avro_case() -> Case:
    def record(name: str, **fields: object) -> object:
        listed = [{"name": field, "type": kind} for field, kind in fields.items()]
        return {"type": "record", "namespace": "shop", "name": name, "fields": listed}

    order = record(
        "Order",
        id="long",
        to="shop.Address",
        total={"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2},
        at={"type": "long", "logicalType": "timestamp-micros"},
        day={"type": "int", "logicalType": "date"},
        ratio="double",
        notes={"type": "array", "items": ["null", "string", "bytes", "long"]},
        path=record("Stop", next=["null", "Stop"]),
    )
    schema = with_reference("AVRO", "shop.Address", record("Address", city="string"), order)
    datum = {
        "id": 2**63 - 1,
        "to": {"city": "München"},
        "total": Decimal("-12345678901234567890.10"),
        "at": datetime(2026, 3, 1, 10, 0, 0, 1, UTC),
        "day": date(1969, 12, 31),
        "ratio": float("-inf"),
        "notes": [None, "<a>", b"\xff", 7],
        "path": {"next": {"next": None}},
    }
    shown = (
        '{"id":9223372036854775807,"to":{"city":"München"},"total":"-12345678901234567890.10",'
        '"at":"2026-03-01T10:00:00.000001Z","day":"1969-12-31","ratio":"-Infinity",'
        '"notes":[null,"<a>",{"bytes":"/w=="},7],"path":{"next":{"next":null}}}'
    )
    return Case("avro", lambda c: AvroSerializer(registry, schema, conf=c), AvroDeserializer(registry), datum, shown)


def json_case() -> Case:
    address = {"type": "object", "properties": {"city": {"type": "string"}}}
    to: object = address if KARAPACE else {"$ref": "address.json"}
    order = {"title": "Order", "properties": {"id": {"type": "integer"}, "to": to}}
    schema = Schema(json.dumps(order), "JSON") if KARAPACE else with_reference("JSON", "address.json", address, order)
    return Case(
        "json",
        lambda c: JSONSerializer(schema, registry, conf=c),
        JSONDeserializer(None, schema_registry_client=registry),
        {"id": 2**63 - 1, "to": {"city": "Bern"}},
        '{"id":9223372036854775807,"to":{"city":"Bern"}}',
    )


# Descriptors in text format, so that the test needs no protoc.
ADDRESS_PROTO = """name: "address.proto" package: "shop" syntax: "proto3"
message_type { name: "Address" field { name: "city" number: 1 type: TYPE_STRING } }"""
ORDER_PROTO = """name: "order.proto" package: "shop" syntax: "proto3"
dependency: ["address.proto", "google/protobuf/timestamp.proto", "google/type/money.proto"]
message_type { name: "Unused" }
message_type { name: "Events" nested_type { name: "Order"
  field { name: "order_id" number: 1 type: TYPE_UINT64 }
  field { name: "to" number: 2 type: TYPE_MESSAGE type_name: ".shop.Address" }
  field { name: "at" number: 3 type: TYPE_MESSAGE type_name: ".google.protobuf.Timestamp" }
  field { name: "total" number: 4 type: TYPE_MESSAGE type_name: ".google.type.Money" }
  field { name: "tags" number: 5 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".shop.Events.Order.TagsEntry" }
  field { name: "rank" number: 6 type: TYPE_SINT32 oneof_index: 0 proto3_optional: true }
  oneof_decl { name: "_rank" }
  nested_type { name: "TagsEntry" options { map_entry: true }
    field { name: "key" number: 1 type: TYPE_STRING } field { name: "value" number: 2 type: TYPE_BYTES } } } }"""


def protobuf_case() -> Case:
    pool = descriptor_pool.Default()
    for text in (ADDRESS_PROTO, ORDER_PROTO):
        pool.AddSerializedFile(text_format.Parse(text, descriptor_pb2.FileDescriptorProto()).SerializeToString())
    order = message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Events.Order"))
    at, total = timestamp_pb2.Timestamp(seconds=1, nanos=1), money_pb2.Money(currency_code="EUR", units=5)
    return Case(
        "protobuf",
        lambda c: ProtobufSerializer(order, registry, c),
        ProtobufDeserializer(order, {}),
        order(order_id=2**64 - 1, to={"city": "München"}, at=at, total=total, tags={"a": b"\xff"}, rank=0),
        '{"order_id":"18446744073709551615","to":{"city":"München"},"at":"1970-01-01T00:00:01.000000001Z",'
        '"total":{"currency_code":"EUR","units":"5","nanos":0},"tags":{"a":"/w=="},"rank":0}',
        ("--key-message", "Order", "--value-message", "shop.Events.Order"),
    )


def raftsman(*args: str, stdin: str = "") -> str:
    command = [RAFTSMAN, *args, "--brokers", BROKERS]
    return subprocess.run(command, input=stdin, stdout=subprocess.PIPE, encoding="utf-8", check=True).stdout


def exchange(case: Case) -> None:
    topic, where = case.topic, ("--schema-registry", REGISTRY)
    parts = (MessageField.KEY, MessageField.VALUE)
    settings: list[dict[str, Any]] = [{}]
    if not KARAPACE:
        settings.append({"schema.id.serializer": header_schema_id_serializer})

    producer = Producer({"bootstrap.servers": BROKERS, "enable.idempotence": True})
    for conf in settings:
        headers: list[Any] = []
        key, value = (case.serializer(conf)(case.datum, SerializationContext(topic, p, headers)) for p in parts)
        producer.produce(topic, value, key, headers=headers)
    assert producer.flush(PATIENCE) == 0

    decoded = raftsman("consume", topic, "--decode", "--format", "json", *where)
    raftsman("produce", topic, "--format", "json", *where, stdin=decoded)
    subjects = ("--key-schema", f"{topic}-key", "--value-schema", f"{topic}-value")
    raftsman("produce", topic, "--key", case.shown, *subjects, *case.flags, *where, stdin=case.shown)
    count = 2 * len(settings) + 1
    shown = raftsman("consume", topic, "--decode", "--print-key", *where)
    assert shown == f"{case.shown}\t{case.shown}\n" * count, shown

    consumer = Consumer({"bootstrap.servers": BROKERS, "group.id": topic, "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, 0, 0)])
    records = consumer.consume(count, PATIENCE)
    assert len(records) == count, records
    for record in records:
        for part, data in zip(parts, (record.key(), record.value()), strict=True):
            datum = case.deserializer(data, SerializationContext(topic, part, record.headers()))
            assert datum == case.datum, (record.offset(), datum)
    consumer.close()
    print(f"{topic}: {count} records agree")


for make in (avro_case, protobuf_case, json_case):
    exchange(make())
