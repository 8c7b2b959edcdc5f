"""The applications. They add to the model only what the cluster has acknowledged."""

import itertools
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from confluent_kafka import KafkaException, Message, Producer, TopicPartition

from .cluster import PASSWORD, Cluster, record_of
from .model import GROUP, LEDGER, Model, Place, Record

# Longer than any outage, so that the outcome of every write is known.
DELIVERY_SECONDS = 180
MONTH_MS = 30 * 86_400_000

Write = tuple[Place, bytes | None, bytes | None]
serial_numbers = itertools.count()


def unique_value() -> bytes:
    return b"%d" % next(serial_numbers)


def send(producer: Producer, model: Model, writes: list[Write]) -> list[tuple[Place, Record]]:
    reports: list[Message] = []
    for (topic, index), key, value in writes:
        # Old records show whether a long retention survives a copy or a restore.
        is_old = topic == "events" and int(model.topics[topic].effective_configs()["retention.ms"]) > 2 * MONTH_MS
        timestamp = int(time.time() * 1000) - (MONTH_MS if is_old else 0)
        producer.produce(topic, value, key, index, lambda _, message: reports.append(message), timestamp=timestamp)
    assert producer.flush(DELIVERY_SECONDS) == 0, "the primary does not acknowledge records"
    for message in reports:
        if error := message.error():
            raise KafkaException(error)
    return [((str(message.topic()), message.partition() or 0), record_of(message)) for message in reports]


def note(model: Model, written: list[tuple[Place, Record]]) -> None:
    for (topic, index), record in written:
        model.topics[topic].partitions[index].required.append(record)


def write(cluster: Cluster, model: Model, writes: list[Write]) -> None:
    """Writes as a user that depends on its ACLs, with one record in each batch."""
    producer = Producer(cluster.client({"enable.idempotence": True, "batch.num.messages": 1}, ("app", PASSWORD)))
    for topic in {place[0] for place, _, _ in writes}:
        # Otherwise librdkafka looks the topic up after a second.
        producer.list_topics(topic, DELIVERY_SECONDS)
    note(model, send(producer, model, writes))


class Transfers:
    """Transactions over two topics and a group's offset. Every fourth one is aborted."""

    def __init__(self, cluster: Cluster, model: Model) -> None:
        self.model = model
        self.count = 0
        self.moves_group = True
        self.producer = Producer(cluster.client({"transactional.id": "transfers", "transaction.timeout.ms": 600_000}))
        self.producer.init_transactions(DELIVERY_SECONDS)
        consumer = cluster.consumer(GROUP)
        self.group = consumer.consumer_group_metadata()
        consumer.close()

    def begin(self) -> list[tuple[Place, Record]]:
        self.count += 1
        self.producer.begin_transaction()
        value = unique_value()
        return send(self.producer, self.model, [((topic, 0), None, value) for topic in LEDGER])

    def abort(self) -> None:
        self.producer.abort_transaction(DELIVERY_SECONDS)

    def transfer(self) -> None:
        written = self.begin()
        offset = dict(written)["debits", 0].offset + 1
        if self.moves_group:
            offsets = [TopicPartition("debits", 0, offset)]
            self.producer.send_offsets_to_transaction(offsets, self.group, DELIVERY_SECONDS)
        if self.count % 4 == 0:
            self.abort()
            return
        self.producer.commit_transaction(DELIVERY_SECONDS)
        note(self.model, written)
        if self.moves_group:
            self.model.topics["debits"].partitions[0].group_offset = offset

    @contextmanager
    def running(self, pause_seconds: float = 0.3) -> Iterator[None]:
        """Transfers in the background. Afterwards no transaction is open, so the model is exact."""
        has_ended = threading.Event()

        def work() -> None:
            self.transfer()
            while not has_ended.wait(pause_seconds):
                self.transfer()

        with ThreadPoolExecutor(1) as pool:
            worker = pool.submit(work)
            try:
                yield
            finally:
                has_ended.set()
            worker.result()
