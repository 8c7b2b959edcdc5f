"""Confluent's Python serializers read what Barnabas' write, and the reverse. The third argument is the example `exchange`."""

import json
import subprocess
import sys

from confluent_kafka import Producer
from confluent_kafka import schema_registry as sr
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format

from registry import BOOTSTRAP, Registry, records

ITEM = {"type": "record", "name": "shop.Item", "fields": [{"name": "name", "type": "string"}]}
AVRO = {"type": "record", "name": "shop.Sale", "fields": [
    {"name": "item", "type": "shop.Item"}, {"name": "total_cents", "type": "long"},
    {"name": "note", "type": ["null", "string"]}, {"name": "weights", "type": {"type": "array", "items": "double"}}]}
JSON_ITEM = {"type": "object", "properties": {"name": {"type": "string"}}}
JSON = {"title": "JsonSale", "type": "object", "properties": {"item": {"$ref": "item.json"}}}
PROTO = """syntax = "proto3"; package till; message Item { string name = 1; } message Day {
    message Sale { .till.Item item = 1; int64 total_cents = 2; string note = 3; repeated double weights = 4; } }"""
DESCRIPTOR = """name: "day.proto" package: "till" syntax: "proto3"
    message_type { name: "Item" field { name: "name" number: 1 type: TYPE_STRING } }
    message_type { name: "Day" nested_type { name: "Sale"
      field { name: "item" number: 1 type_name: ".till.Item" } field { name: "total_cents" number: 2 type: TYPE_INT64 }
      field { name: "note" number: 3 type: TYPE_STRING }
      field { name: "weights" number: 4 type: TYPE_DOUBLE label: LABEL_REPEATED } } }"""
SALE = {"item": {"name": "绿茶"}, "total_cents": -2**53 - 1, "note": "gift", "weights": [0.1, 2.5]}
# The same settings for Python and for Barnabas.
VARIANTS = [
    ({}, {}),
    ({"schema.id.serializer": sr.header_schema_id_serializer}, {"value.schema.id.serializer": "HeaderSchemaIdSerializer"}),
    ({"auto.register.schemas": False}, {"auto.register.schemas": "false"}),
    ({"auto.register.schemas": False, "use.latest.version": True}, {"use.latest.version": "true"}),
    ({"subject.name.strategy": sr.record_subject_name_strategy}, {"value.subject.name.strategy": "RecordNameStrategy"}),
    ({"subject.name.strategy": sr.topic_record_subject_name_strategy}, {"subject.name.strategy": "TopicRecordNameStrategy"})]


def formats(client):
    """For each format: what Barnabas gets, and Python's serializer, deserializer and value."""
    def referring(kind, schema, name, imported):
        client.register_schema(name, sr.Schema(json.dumps(imported), kind))
        job = {"format": kind, "schema": json.dumps(schema), "references": [{"name": name, "subject": name, "version": 1}]}
        return job, sr.Schema(job["schema"], kind, [sr.SchemaReference(name, name, 1)])

    (avro_job, avro), (json_job, schema) = referring("AVRO", AVRO, "shop.Item", ITEM), referring("JSON", JSON, "item.json", JSON_ITEM)
    pool = descriptor_pool.Default()
    pool.AddSerializedFile(text_format.Parse(DESCRIPTOR, descriptor_pb2.FileDescriptorProto()).SerializeToString())
    sale = message_factory.GetMessageClass(pool.FindMessageTypeByName("till.Day.Sale"))
    # With use.latest.version, Python's serializer does not find a nested message.
    without_latest = lambda conf: {**conf, "use.latest.version": False}
    return [(avro_job, lambda client, conf: AvroSerializer(client, avro, conf=conf), AvroDeserializer, SALE),
            (json_job, lambda client, conf: JSONSerializer(schema, client, conf=conf),
             lambda client: JSONDeserializer(None, schema_registry_client=client), SALE),
            ({"format": "PROTOBUF", "schema": PROTO, "references": [], "message": "till.Day.Sale"},
             lambda client, conf: ProtobufSerializer(sale, client, without_latest(conf)),
             lambda client: ProtobufDeserializer(sale, {}, client), sale(**SALE))]


with Registry("_serdes") as registry:
    def new_client():
        return sr.SchemaRegistryClient({"url": registry.url, "timeout": 120})

    producer = Producer({"bootstrap.servers": BOOTSTRAP})
    for job, serializer, deserializer, value in formats(new_client()):
        topic, count = f"sales-{job['format']}", len(VARIANTS)
        for conf, _ in VARIANTS:
            context = SerializationContext(topic, MessageField.VALUE, [])
            producer.produce(topic, serializer(new_client(), conf)(value, context), partition=0, headers=context.headers)
        assert producer.flush(120) == 0
        subjects = new_client().get_subjects()
        jobs = [{"read": {"topic": topic, "count": count}}]
        jobs += [{"write": {**job, "topic": topic, "properties": keys, "value": SALE}} for _, keys in VARIANTS]
        output = subprocess.check_output([sys.argv[3], BOOTSTRAP, registry.url], input="\n".join(map(json.dumps, jobs)).encode(), timeout=300)
        assert [json.loads(line) for line in output.splitlines()] == [SALE] * count, output
        assert new_client().get_subjects() == subjects, "both name the same subjects"
        written = records(topic)
        read = [deserializer(new_client())(each.value(), SerializationContext(topic, MessageField.VALUE, each.headers()))
                for each in written[count:]]
        assert read == [value] * count, (topic, read)
        assert [bool(each.headers()) for each in written[count:]] == [False, True, False, False, False, False]
        same = sum((a.value(), a.headers()) == (b.value(), b.headers()) for a, b in zip(written, written[count:]))
        print(f"serdes: {job['format']}: Python and Barnabas read each other's {count} records, of which {same} have the same bytes")
