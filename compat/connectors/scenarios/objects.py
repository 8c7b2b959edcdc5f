"""Files in MinIO and in a folder have each record once, although the clock decides their names and their ends."""

import json
import time
from collections.abc import Iterable

from harness.scenario import Scenario, World
from harness.worker import Config
from systems.s3 import AVRO, FOLDER_SINK, JSON_LINES, PARQUET, Minio, folder_files, rows

SCHEMA = {"type": "struct", "fields": [{"field": "number", "type": "int64"}, {"field": "group", "type": "int32"}]}


class Files(Scenario):
    """Writes to a bucket, unless a subclass replaces `store` and `files`."""

    once = True
    keys: Config

    def prepare(self, world: World) -> Config:
        self.world = world
        world.kafka.create(self.name, 3)
        rotation = {"flush.size": 500, "rotate.schedule.interval.ms": 3000, "retry.backoff.ms": 500}
        return {"topics": self.name, "tasks.max": 2, **self.store(), **rotation, **self.keys}

    def store(self) -> Config:
        self.minio = self.world.system("minio", Minio)
        return self.minio.bucket(self.name)

    def files(self) -> dict[str, bytes]:
        return self.minio.files(self.name)

    def write(self, numbers: range) -> None:
        for number in numbers:
            value = json.dumps({"schema": SCHEMA, "payload": {"number": number, "group": number % 2}})
            late_ms = 3_600_000 * (number % 7 == 0)
            self.world.producer.produce(
                self.name, value, partition=number % 3, timestamp=int(time.time() * 1000) - late_ms
            )

    def arrived(self) -> Iterable[int]:
        for name, content in self.files().items():
            numbers = [row["number"] for row in rows(name, content)]
            _, partition, offset = name.rpartition("/")[2].partition(".")[0].split("+")
            assert numbers == sorted(numbers) and numbers[0] == 3 * int(offset) + int(partition), (name, numbers)
            yield from numbers


class ParquetByClock(Files):
    name = "objects-parquet"

    def __init__(self) -> None:
        self.keys = {
            "format.class": PARQUET,
            "partitioner.class": "io.confluent.connect.storage.partitioner.TimeBasedPartitioner",
            "partition.duration.ms": 5000,
            "path.format": "'minute'=YYYY-MM-dd-HH-mm/'second'=ss",
        }


class JsonWithLateRecords(Files):
    name = "objects-json"

    def __init__(self) -> None:
        self.keys = {
            "format.class": JSON_LINES,
            "s3.compression.type": "gzip",
            "partitioner.class": "io.confluent.connect.storage.partitioner.HourlyPartitioner",
            "timestamp.extractor": "Record",
            "flush.size": 40,
        }


class AvroInFolder(Files):
    name = "objects-folder"

    def __init__(self) -> None:
        self.keys = {
            "format.class": AVRO,
            "partitioner.class": "io.confluent.connect.storage.partitioner.FieldPartitioner",
            "partition.field.name": "group",
        }

    def store(self) -> Config:
        return {"connector.class": FOLDER_SINK, "store.url": (self.world.folder / self.name).as_uri()}

    def files(self) -> dict[str, bytes]:
        return folder_files(self.world.folder / self.name)


SCENARIOS = [ParquetByClock(), JsonWithLateRecords(), AvroInFolder()]
