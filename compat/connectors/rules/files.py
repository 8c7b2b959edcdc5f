"""The connectors of local files and of object stores."""

from collections.abc import Iterable
from typing import Any, ClassVar

from harness.worker import Config
from rules.adapter import (
    JSON_TYPES,
    SCHEMALESS,
    TEXT,
    Arrival,
    Reasons,
    Rows,
    Sink,
    Source,
    as_line,
    from_json,
    from_line,
)
from systems.s3 import FOLDER_SINK, JSON_LINES, SINK, Minio, folder_files


class Lines(Source):
    gaps: ClassVar[Reasons] = {"moved": "moved|replaced|renamed|shorter", "truncated": "truncated|replaced|shorter"}

    def write(self, stream: str, rows: Rows) -> None:
        with (self.folder / f"{stream}.log").open("ab") as file:
            file.writelines(as_line(*row) + b"\n" for row in rows.items())

    def lose(self, gap: str, rows: Rows) -> None:
        self.write(self.name, rows)
        path = self.folder / f"{self.name}.log"
        if gap == "moved":
            (self.folder / "old").mkdir()
            path.rename(self.folder / "old" / path.name)
        path.write_bytes(b"")


class FileSource(Lines):
    classes = ("org.apache.kafka.connect.file.FileStreamSourceConnector",)
    exempt: ClassVar[Reasons] = {"names": "it reads one file"}
    streams_max = 1

    def prepare(self) -> Config:
        self.write(self.name, {})
        return {**TEXT, "file": self.folder / f"{self.name}.log", "topic": self.name}


class LogTail(Lines):
    classes = ("barnabas.connect.LogTailSourceConnector",)

    def prepare(self) -> Config:
        return {**TEXT, "paths": self.folder / "*.log", "topic": self.name, "scan.interval.ms": 100}

    def decode(self, record: Any) -> Arrival:
        return from_line(record.key().decode(), record.value())


class FileSink(Sink):
    classes = ("org.apache.kafka.connect.file.FileStreamSinkConnector",)
    exempt: ClassVar[Reasons] = {"names": "all topics go to the one file that the user names"}

    def prepare(self) -> Config:
        (self.folder / "out").touch()
        return self.topics() | TEXT | {"file": self.folder / "out"}

    def arrived(self) -> Iterable[Arrival]:
        return [from_line("", line) for line in (self.folder / "out").read_bytes().split(b"\n")[:-1]]


class FolderSink(Sink):
    classes = (FOLDER_SINK,)
    types = JSON_TYPES

    def prepare(self) -> Config:
        files = {"format.class": JSON_LINES, "flush.size": 100, "rotate.schedule.interval.ms": 200}
        return self.topics() | SCHEMALESS | self.store() | files

    def store(self) -> dict[str, object]:
        return {"store.url": self.folder.as_uri()}

    def files(self) -> dict[str, bytes]:
        return folder_files(self.folder)

    def arrived(self) -> Iterable[Arrival]:
        for path, content in self.files().items():
            yield from (from_json(path.split("/")[1], line) for line in content.splitlines())


class S3Sink(FolderSink):
    classes = (SINK,)

    def store(self) -> dict[str, object]:
        return self.world.system("minio", Minio).bucket(self.name)

    def files(self) -> dict[str, bytes]:
        return self.world.system("minio", Minio).files(self.name)


class AivenS3Sink(S3Sink):
    classes = ("io.aiven.kafka.connect.s3.AivenKafkaConnectS3SinkConnector",)

    def prepare(self) -> Config:
        store = self.store()
        own = {
            "aws.s3.endpoint": store.pop("store.url"),
            "aws.s3.bucket.name": store.pop("s3.bucket.name"),
            "file.name.template": "topics/{{topic}}/{{partition}}-{{start_offset}}",
            "file.compression.type": "none",
            "format.output.type": "jsonl",
            "format.output.envelope": False,
        }
        return self.topics() | SCHEMALESS | store | own


ADAPTERS = [FileSource, LogTail, FileSink, FolderSink, S3Sink, AivenS3Sink]
