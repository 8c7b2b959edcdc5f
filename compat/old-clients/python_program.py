"""Runs the Python client that the first argument names. README.md has the contract."""

import itertools
import os
import sys
from collections.abc import Iterator

import confluent_kafka
import kafka
import pykafka

from batches import CODECS, TIME

ADDRESS = os.environ["ADDRESS"]
PIN = os.environ["PIN"]
MECHANISM = os.environ["MECHANISM"]


def records() -> Iterator[tuple[int, bytes | None, bytes | None]]:
    for timestamp, line in enumerate(sys.stdin.buffer.read().splitlines(), TIME):
        key, value = (None if field == b"-" else field for field in line.split(b"\t"))
        yield timestamp, key, value


def show(offset: int, timestamp: int | None, *fields: bytes | None) -> None:
    print(offset, timestamp or -1, *("-" if field is None else field.decode() for field in fields), sep="\t")


class Librdkafka:
    def __init__(self) -> None:
        self.settings = {"bootstrap.servers": ADDRESS, "api.version.request": False, "broker.version.fallback": PIN}

    def produce(self, topic: str, codec: str) -> None:
        producer = confluent_kafka.Producer(self.settings | {"compression.type": codec})
        for timestamp, key, value in records():
            producer.produce(topic, value, key, timestamp=timestamp)
        producer.flush()

    def consume(self, topic: str, group: str, count: str) -> None:
        more = {"group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False, "check.crcs": True}
        consumer = confluent_kafka.Consumer(self.settings | more)
        # Kafka 0.8 stores offsets, but has no group members.
        if PIN.startswith("0.8"):
            consumer.assign([confluent_kafka.TopicPartition(topic, 0)])
        else:
            consumer.subscribe([topic])
        for _ in range(int(count)):
            record = consumer.poll()
            assert not record.error(), record.error()
            show(record.offset(), record.timestamp()[1], record.key(), record.value())
        consumer.commit(record, asynchronous=False)
        consumer.close()


class KafkaPython:
    def __init__(self) -> None:
        self.settings = {"bootstrap_servers": ADDRESS, "api_version": tuple(map(int, PIN.split(".")))}
        if MECHANISM:
            self.settings |= {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": MECHANISM}
            self.settings |= {"sasl_plain_username": "admin", "sasl_plain_password": "secret"}

    def produce(self, topic: str, codec: str) -> None:
        producer = kafka.KafkaProducer(compression_type=None if codec == "none" else codec, **self.settings)
        for sent in [producer.send(topic, value, key, timestamp_ms=timestamp) for timestamp, key, value in records()]:
            sent.get()

    def consume(self, topic: str, group: str, count: str) -> None:
        more = {"group_id": group, "auto_offset_reset": "earliest", "enable_auto_commit": False}
        consumer = kafka.KafkaConsumer(topic, **self.settings, **more)
        for record in itertools.islice(consumer, int(count)):
            show(record.offset, record.timestamp, record.key, record.value)
        consumer.commit()
        consumer.close()


class Pykafka:
    def __init__(self) -> None:
        self.client = pykafka.KafkaClient(ADDRESS, broker_version=PIN)

    def produce(self, topic: str, codec: str) -> None:
        with self.client.topics[topic].get_producer(compression=CODECS.index(codec), linger_ms=50) as producer:
            for timestamp, key, value in records():
                producer.produce(value, key, timestamp if PIN.startswith("0.10") else None)

    def consume(self, topic: str, group: str, count: str) -> None:
        consumer = self.client.topics[topic].get_balanced_consumer(group.encode(), managed=True, compacted_topic=True)
        for record in itertools.islice(consumer, int(count)):
            show(record.offset, record.timestamp, record.partition_key, record.value)
        consumer.commit_offsets()
        consumer.stop()


if __name__ == "__main__":
    library = {"librdkafka": Librdkafka, "kafka-python": KafkaPython, "pykafka": Pykafka}[sys.argv[1]]
    getattr(library(), sys.argv[2])(*sys.argv[3:])
