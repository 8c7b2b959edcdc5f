"""The worker tells every sink's operator of the records that the sink has missed."""

import time

import confluent_kafka
import pytest

from harness.process import until
from harness.worker import STRING, Worker
from systems.sql import with_schema


class Sink:
    """A file sink that has read and committed one record."""

    def __init__(self, kafka, worker, name, folder, topic_config=None):
        self.kafka, self.worker, self.name, self.file = kafka, worker, name, folder / "out"
        kafka.create(name, config=topic_config)
        config = {"connector.class": "FileStreamSink", "file": self.file, "topics": name}
        config |= {"consumer.override.allow.auto.create.topics": False}
        self.config = config | {"key.converter": STRING, "value.converter": STRING}
        worker.put(name, self.config)
        self.receives("first")

    def receives(self, value):
        self.kafka.produce(self.name, [(value, value)], partition=0)
        until(value, lambda: self.file.exists() and value in self.file.read_text())
        end = {"kafka_offset": self.kafka.records(self.name)[-1].offset() + 1}
        path = f"/connectors/{self.name}/offsets"
        until("the commit", lambda: end in [it["offset"] for it in self.worker.ask("GET", path)["offsets"]])

    def expire_read_records(self):
        self.kafka.delete_records(self.name)

    def expire_unread_records(self):
        self.kafka.produce(self.name, [("key", "lost")] * 7)
        self.kafka.delete_records(self.name)

    def recreate(self):
        self.kafka.delete(self.name)
        self.kafka.create(self.name)

    def expire_offsets(self):
        admin = self.kafka.admin()
        group = f"connect-{self.name}"
        admin.delete_consumer_groups([group])[group].result()

    def reset_offsets(self):
        self.worker.ask("DELETE", f"/connectors/{self.name}/offsets")

    def add_partitions(self):
        self.kafka.add_partitions(self.name, 3)


@pytest.mark.parametrize(
    ("events", "expected"),
    [
        ([Sink.expire_unread_records], "up to 7 records"),
        ([Sink.recreate], "recreated"),
        ([Sink.expire_unread_records, Sink.expire_offsets], "have expired"),
        ([Sink.expire_read_records], None),
        pytest.param([Sink.add_partitions], "more partitions", marks=pytest.mark.full),
        pytest.param([Sink.expire_offsets], None, marks=pytest.mark.full),
        pytest.param([Sink.expire_read_records, Sink.reset_offsets], None, marks=pytest.mark.full),
    ],
)
def test_what_happens_while_a_sink_is_stopped(events, expected, kafka, worker, name, folder):
    sink = Sink(kafka, worker, name, folder)
    worker.stop_connector(name)
    for event in events:
        event(sink)
    worker.resume(name)
    sink.receives("last")
    complaints = worker.complaints(name)
    assert (len(complaints) == 1 and expected in complaints[0]) if expected else not complaints, complaints


@pytest.mark.parametrize(
    ("events", "expected"), [([Sink.recreate], "recreated"), ([Sink.expire_read_records, Sink.expire_offsets], None)]
)
def test_what_happens_while_a_sink_is_deleted(events, expected, kafka, worker, name, folder):
    sink = Sink(kafka, worker, name, folder)
    worker.ask("DELETE", f"/connectors/{name}")
    until("no active topics", lambda: not worker.ask("GET", f"/connectors/{name}/topics")[name]["topics"])
    for event in events:
        event(sink)
    worker.put(name, sink.config)
    sink.receives("last")
    complaints = worker.complaints(name)
    assert (len(complaints) == 1 and expected in complaints[0]) if expected else not complaints, complaints
    until("the active topic", lambda: worker.ask("GET", f"/connectors/{name}/topics")[name]["topics"] == [name])


@pytest.mark.full
def test_a_gap_outlasts_its_worker_until_the_operator_acknowledges_it(kafka, name, folder):
    with Worker(folder / "worker", kafka, name) as worker:
        sink = Sink(kafka, worker, name, folder)
        sink.recreate()
        sink.receives("second")
        for end in [worker.stop, worker.kill]:
            end()
            worker.start()
            sink.receives(end.__name__)
            assert "recreated" in " ".join(worker.complaints(name))
        worker.ask("POST", f"/connectors/{name}/tasks/0/restart")
        sink.receives("restarted")
        worker.stop_connector(name)
        worker.warning(name, "recreated")
        worker.ask("POST", f"/connectors/{name}/warnings/acknowledge")
        worker.resume(name)
        worker.kill()
        worker.start()
        sink.receives("last")
        assert not worker.complaints(name) and "recreated" in worker.jobs(name)[1]["acknowledged_warnings"][0]


@pytest.mark.full
def test_compaction_removes_a_tombstone_that_the_sink_has_not_read(kafka, worker, name, folder):
    compacted = {"cleanup.policy": "compact", "delete.retention.ms": 100, "segment.ms": 100}
    Sink(kafka, worker, name, folder, compacted | {"min.cleanable.dirty.ratio": 0})
    worker.stop_connector(name)
    kafka.produce(name, [("first", None)])

    def is_removed():
        kafka.produce(name, [(str(time.time()), "rolls the segment")])
        return all(record.key() != b"first" for record in kafka.records(name))

    until("the compaction", is_removed)
    worker.resume(name)
    worker.warning(name, "missed tombstones")


@pytest.mark.parametrize("partitions", [1, 2])
def test_a_new_key_schema_moves_keys_only_among_several_partitions(partitions, kafka, worker, name, folder):
    file = folder / "out"
    kafka.create(name, partitions)
    kafka.produce(name, [(with_schema({"id": kind}, {"id": 1}), kind) for kind in ["int32", "int64"]])
    worker.put(name, {"connector.class": "FileStreamSink", "file": file, "topics": name, "value.converter": STRING})
    until("both records", lambda: file.exists() and len(file.read_text().split()) == 2)
    assert ("key schema" in " ".join(worker.complaints(name))) == (partitions > 1)


@pytest.mark.parametrize(("level", "expected"), [(None, ["kept"]), ("read_uncommitted", ["aborted", "kept"])])
def test_a_sink_writes_aborted_records_only_on_request(level, expected, kafka, worker, name, folder):
    file = folder / "out"
    kafka.create(name)
    producer = confluent_kafka.Producer({"bootstrap.servers": kafka.bootstrap, "transactional.id": name})
    producer.init_transactions()
    for value, end in [("aborted", producer.abort_transaction), ("kept", producer.commit_transaction)]:
        producer.begin_transaction()
        producer.produce(name, value)
        producer.flush()
        end()
    config = {"connector.class": "FileStreamSink", "file": file, "topics": name, "value.converter": STRING}
    worker.put(name, config | ({"consumer.override.isolation.level": level} if level else {}))
    until("the last record", lambda: file.exists() and "kept" in file.read_text())
    assert file.read_text().split() == expected and not worker.complaints(name)


def test_the_coordinators_start_offsets_are_no_gap(kafka, worker, name, folder):
    file = folder / "out"
    empty, emptied, later = topics = [f"{name}-{kind}" for kind in ["empty", "emptied", "later"]]
    kafka.create(empty, 2)
    kafka.produce(emptied, [(None, "expired")])
    kafka.delete_records(emptied)
    config = {"connector.class": "FileStreamSink", "file": file, "topics": ",".join(topics)}
    config |= {"consumer.override.allow.auto.create.topics": False, "consumer.override.metadata.max.age.ms": 200}
    worker.run_connector(name, config | {"value.converter": STRING})
    path = f"/connectors/{name}/offsets"
    until("the start offsets", lambda: len(worker.ask("GET", path)["offsets"]) == 3)
    kafka.produce(later, [(None, later)])
    until("the later topic", lambda: file.exists() and later in file.read_text())
    worker.stop_connector(name)
    for topic in [empty, emptied]:
        kafka.produce(topic, [(None, topic)])
    worker.resume(name)
    until("all records", lambda: sorted(file.read_text().split()) == sorted(topics))
    assert not [text for text in worker.complaints(name) if "do not exist" not in text]


@pytest.mark.full
def test_a_source_reports_changes_of_its_topic(kafka, worker, name):
    kafka.create(name)
    config = {"connector.class": "DatagenConnector", "quickstart": "users", "kafka.topic": name, "max.interval": 50}
    worker.put(name, config | {"producer.override.metadata.max.age.ms": 200})
    kafka.records(name, 20)
    assert not worker.complaints(name)
    kafka.add_partitions(name, 2)
    worker.warning(name, "more partitions")
    worker.stop_connector(name)
    kafka.delete(name)
    worker.resume(name)
    worker.warning(name, "recreated")


@pytest.mark.full
def test_a_gap_in_an_idle_topic_survives_a_prompt_shutdown(kafka, name, folder):
    with Worker(folder / "worker", kafka, name) as worker:
        sink = Sink(kafka, worker, name, folder)
        worker.stop()
        sink.expire_unread_records()
        worker.properties["offset.flush.interval.ms"] = 60_000
        worker.start()
        until("the consumer's reset", lambda: "out of range" in worker.log())
        worker.stop()
        worker.start()
        worker.warning(name, "up to 7 records")
