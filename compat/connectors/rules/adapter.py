"""What the checks need from a connector: a way to put rows in on one side, and to find them on the other."""

import contextlib
import datetime
import decimal
import json
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, ClassVar, NamedTuple

from harness.process import until
from harness.scenario import World
from harness.worker import BYTES, JSON, STRING, Config, Worker

Value = str | bytes | int | decimal.Decimal | datetime.datetime
Rows = Mapping[str, Value]
Reasons = Mapping[str, str]
Types = Sequence[type]

RAW = {"key.converter": STRING, "value.converter": BYTES}
TEXT = RAW | {"value.converter": STRING}
SCHEMALESS: dict[str, object] = {**RAW, "value.converter": JSON, "value.converter.schemas.enable": False}
JSON_TYPES = (str, int, decimal.Decimal)


class Arrival(NamedTuple):
    # What tells the streams apart on the far side, such as a topic, table or index.
    place: str
    key: str
    value: object


def as_bytes(value: object) -> bytes:
    """The form in which values are compared. Zeros at the end of a fraction do not count."""
    if isinstance(value, decimal.Decimal):
        value = f"{value.normalize(decimal.Context(prec=100)):f}"
    return value if isinstance(value, bytes) else str(value).encode()


def as_line(key: str, value: Value) -> bytes:
    return key.encode() + b"|" + as_bytes(value)


def from_line(place: str, line: bytes) -> Arrival:
    key, _, value = line.partition(b"|")
    return Arrival(place, key.decode(), value)


def as_json(key: str, value: Value) -> bytes:
    return f'{{"id":{json.dumps(key)},"v":{json.dumps(value) if isinstance(value, str) else value!s}}}'.encode()


def parse(text: bytes) -> Any:
    return json.loads(text, parse_float=decimal.Decimal)


def from_json(place: str, text: bytes) -> Arrival:
    row = parse(text)
    return Arrival(place, row["id"], row["v"])


class Adapter:
    """One run of a connector. Its input is divided into streams: tables, files, queues or topics."""

    # The first class is run. Any others are further names of the same code.
    classes: ClassVar[Sequence[str]]
    types: Types = (str, bytes)
    # The checks that do not apply, each with the reason.
    exempt: ClassVar[Reasons] = {}
    # For each way to lose input, a pattern for the words in which the status reports it.
    gaps: ClassVar[Reasons] = {}
    streams_max = 3

    def __init__(self, world: World, worker: Worker, name: str, stack: contextlib.ExitStack) -> None:
        self.world = world
        self.kafka = world.kafka
        self.worker = worker
        self.name = name
        self.stack = stack
        self.folder = world.folder / name
        self.folder.mkdir(parents=True)
        # A check may change these before `prepare`.
        self.streams = [name]
        self.value_type: type = str
        self.partitions = 1
        self.has_ties = False

    def prepare(self) -> Config:
        """Creates the streams, and returns the connector's config."""
        raise NotImplementedError

    def is_listening(self) -> bool:
        """False while the running connector would still miss a write."""
        return True

    def write(self, stream: str, rows: Rows) -> None:
        raise NotImplementedError

    def arrived(self) -> Iterable[Arrival]:
        raise NotImplementedError

    def lose(self, gap: str, rows: Rows) -> None:
        """Writes rows to the only stream, and puts them out of the stopped connector's reach."""
        raise NotImplementedError

    def truncate(self) -> None:
        """Only a connector that applies an operation to a whole table has this method."""
        raise NotImplementedError


class Source(Adapter):
    def arrived(self) -> Iterable[Arrival]:
        for topic in self.worker.ask("GET", f"/connectors/{self.name}/topics")[self.name]["topics"]:
            yield from map(self.decode, self.kafka.records(topic))

    def decode(self, record: Any) -> Arrival:
        return from_line(record.topic(), record.value())


class FromTopics(Adapter):
    """A connector whose streams are topics."""

    gaps: ClassVar[Reasons] = {"deleted": "deleted|expired", "recreated": "recreated|created again"}

    def topics(self) -> dict[str, object]:
        """Creates the topics, and returns the key that selects them."""
        for topic in self.streams:
            self.kafka.create(topic, self.partitions)
        return {"topics": ",".join(self.streams)}

    def encode(self, key: str, value: Value) -> tuple[str, bytes | str]:
        return key, as_json(key, value) if self.types == JSON_TYPES else as_line(key, value)

    def write(self, stream: str, rows: Rows) -> None:
        self.kafka.produce(stream, [self.encode(*row) for row in rows.items()])

    def lose(self, gap: str, rows: Rows) -> None:
        self.write(self.name, rows)
        if gap == "deleted":
            self.kafka.delete_records(self.name)
        else:
            self.kafka.delete(self.name)
            until("the deletion", lambda: self.name not in self.kafka.admin().list_topics().topics)
            self.topics()


class Sink(FromTopics):
    def topics(self) -> dict[str, object]:
        dead_letters = {
            "errors.tolerance": "all",
            "errors.deadletterqueue.topic.name": f"{self.name}-dead",
            "errors.deadletterqueue.topic.replication.factor": 1,
        }
        return super().topics() | dead_letters
