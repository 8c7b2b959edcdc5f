"""Confluent's Python client and serializers, unchanged. Further arguments are the commands of clients in other languages,
which get the registry's URL, and on their input the records that Python has written."""

import json
import shlex
import subprocess
import sys

from confluent_kafka import Producer
from confluent_kafka import schema_registry as sr
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format, timestamp_pb2
from google.type import money_pb2

from registry import BOOTSTRAP, Registry, records

ORDER = {"type": "record", "name": "Order", "namespace": "store", "fields": [{"name": "item", "type": "string"}]}
JSON_ORDER = {"title": "Order", "type": "object", "properties": {"item": {"type": "string"}}, "additionalProperties": False}
PROTO_FILES = ["""
    name: "line.proto" package: "shop" syntax: "proto3" dependency: "google/type/money.proto"
    message_type { name: "Line" field { name: "price" number: 1 type_name: ".google.type.Money" } }""", """
    name: "order.proto" package: "shop" syntax: "proto3" dependency: ["line.proto", "google/protobuf/timestamp.proto"]
    options { java_package: "com.shop" }
    message_type { name: "First" }
    message_type { name: "Order"
      field { name: "item" number: 1 type: TYPE_STRING }
      field { name: "lines" number: 2 label: LABEL_REPEATED type_name: ".shop.Order.LinesEntry" }
      field { name: "placed_at" number: 3 type_name: ".google.protobuf.Timestamp" }
      field { name: "note" number: 4 type: TYPE_STRING oneof_index: 0 proto3_optional: true }
      oneof_decl { name: "_note" }
      nested_type { name: "LinesEntry" options { map_entry: true }
        field { name: "key" number: 1 type: TYPE_STRING } field { name: "value" number: 2 type_name: ".shop.Line" } } }"""]


def avro(*fields):
    return sr.Schema(json.dumps({**ORDER, "fields": ORDER["fields"] + list(fields)}), "AVRO")


def code_of(call):
    try:
        call()
    except SchemaRegistryError as error:
        return error.http_status_code, error.error_code


def rest(new_client):
    client = new_client()
    first = client.register_schema_full_response("a", avro())
    second = client.register_schema("a", avro({"name": "n", "type": "int", "default": 0}), normalize_schemas=True)
    breaking = avro({"name": "m", "type": "int"})
    client = new_client()
    assert json.loads(client.get_schema(first.schema_id).schema_str) == ORDER
    assert json.loads(client.get_schema_by_guid(first.guid).schema_str) == ORDER
    assert client.lookup_schema("a", avro()).version == 1
    assert client.get_latest_version("a").schema_id == second
    assert (client.get_subjects(), client.get_versions("a"), client.get_contexts()) == (["a"], [1, 2], ["."])
    assert client.get_subjects_by_schema_id(second) == ["a"] and client.get_schema_versions(second)[0].version == 2
    assert not client.test_compatibility("a", breaking) and client.test_compatibility_all_versions("a", avro())
    assert code_of(lambda: client.register_schema("a", breaking))[0] == 409
    assert code_of(lambda: client.get_schema(999)) == (404, 40403)
    client.set_compatibility("a", "none")
    assert client.get_compatibility("a") == "NONE" and client.get_config("a").compatibility_level == "NONE"
    assert client.update_mode("a", "READONLY") == client.get_mode("a") == client.delete_mode("a") == "READONLY"
    rule = sr.Rule("r", None, sr.RuleKind.CONDITION, sr.RuleMode.WRITE, "CEL", None, None, "true", None, None, False)
    metadata = sr.Metadata(None, sr.MetadataProperties({"owner": "ann"}), None)
    client.register_schema("a", sr.Schema(avro().schema_str, "AVRO", [], metadata, sr.RuleSet(None, [rule])))
    assert new_client().get_latest_with_metadata("a", {"owner": "ann"}).schema.rule_set.domain_rules[0].expr == "true"
    assert client.delete_version("a", 3) == 3 and client.delete_subject("a") == [1, 2]
    assert client.delete_subject("a", permanent=True) == [1, 2, 3]


def protobuf_order():
    assert money_pb2 and timestamp_pb2, "their import puts them into the default pool"
    for text in PROTO_FILES:
        descriptor_pool.Default().AddSerializedFile(text_format.Parse(text, descriptor_pb2.FileDescriptorProto()).SerializeToString())
    order = message_factory.GetMessageClass(descriptor_pool.Default().FindMessageTypeByName("shop.Order"))
    return order(item="green tea", lines={"a": {"price": {"units": 3}}}, placed_at={"seconds": 5})


def formats(client):
    """The name, the serializer, the deserializer and a value of each format. The second two use references."""
    order, tea = protobuf_order(), {"item": "green tea"}
    client.register_schema("order", avro())
    client.register_schema("order.json", sr.Schema(json.dumps(JSON_ORDER), "JSON"))
    cart = sr.Schema(json.dumps({"type": "record", "name": "Cart", "fields": [{"name": "order", "type": "store.Order"}]}),
                     "AVRO", [sr.SchemaReference("store.Order", "order", 1)])
    json_cart = sr.Schema(json.dumps({"title": "JsonCart", "properties": {"order": {"$ref": "order.json"}}}),
                          "JSON", [sr.SchemaReference("order.json", "order.json", 1)])
    avro_of = lambda schema: lambda client, conf: AvroSerializer(client, schema, conf=conf)
    json_of = lambda schema: lambda client, conf: JSONSerializer(schema, client, conf=conf)
    json_reader = lambda client: JSONDeserializer(None, schema_registry_client=client)
    return [("avro", avro_of(avro()), AvroDeserializer, tea),
            ("json", json_of(json.dumps(JSON_ORDER)), json_reader, tea),
            ("avro-cart", avro_of(cart), AvroDeserializer, {"order": tea}),
            ("json-cart", json_of(json_cart), json_reader, {"order": tea}),
            ("protobuf", lambda client, conf: ProtobufSerializer(type(order), client, conf),
             lambda client: ProtobufDeserializer(type(order), {}, client), order)]


def serializers(new_client):
    """Each record goes through a topic, and is read with a client that has nothing in its cache."""
    producer, written = Producer({"bootstrap.servers": BOOTSTRAP}), {}
    variants = [{}, {"auto.register.schemas": False}, {"auto.register.schemas": False, "use.latest.version": True},
                {"normalize.schemas": True}, {"schema.id.serializer": sr.header_schema_id_serializer},
                {"subject.name.strategy": sr.record_subject_name_strategy},
                {"subject.name.strategy": sr.topic_record_subject_name_strategy}]
    for topic, serializer, deserializer, value in formats(new_client()):
        for conf in variants:
            context = SerializationContext(topic, MessageField.VALUE, [])
            data = serializer(new_client(), conf)(value, context)
            producer.produce(topic, data, partition=0, headers=context.headers)
            written.setdefault(topic, data.hex())
        assert producer.flush(120) == 0
        read = [deserializer(new_client())(each.value(), SerializationContext(topic, MessageField.VALUE, each.headers()))
                for each in records(topic)]
        assert read == [value] * len(variants), (topic, read)
    return written


with Registry("_schemas") as registry:
    def new_client():
        return sr.SchemaRegistryClient({"url": registry.url, "timeout": 120})

    rest(new_client)
    written = serializers(new_client)
    print("Python: the client and the serializers work")
    for command in sys.argv[3:]:
        subprocess.run([*shlex.split(command), registry.url], input=json.dumps(written), text=True, check=True)
