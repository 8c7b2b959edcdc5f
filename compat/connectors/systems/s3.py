"""MinIO from conda-forge, and readers for the files that the sink writes."""

import gzip
import io
import json
import pathlib
import shutil
from typing import Any

import boto3
import botocore.config
import fastavro
import pyarrow.parquet

from harness import install
from harness.certificates import Certificates
from harness.process import Service, free_port

SINK = "io.confluent.connect.s3.S3SinkConnector"
FOLDER_SINK = "barnabas.connect.FolderSinkConnector"
AVRO = "io.confluent.connect.s3.format.avro.AvroFormat"
JSON_LINES = "io.confluent.connect.s3.format.json.JsonFormat"
PARQUET = "io.confluent.connect.s3.format.parquet.ParquetFormat"


def rows(name: str, content: bytes) -> list[Any]:
    """The records of a file, by the end of its name."""
    if name.endswith(".parquet"):
        return list(pyarrow.parquet.ParquetFile(io.BytesIO(content)).read().to_pylist())
    if name.endswith(".avro"):
        return list(fastavro.reader(io.BytesIO(content)))
    return [json.loads(line) for line in (gzip.decompress(content) if name.endswith(".gz") else content).splitlines()]


def is_data(name: str) -> bool:
    """Query engines leave out files and folders that start with an underscore."""
    return "/_" not in f"/{name}"


def folder_files(folder: pathlib.Path) -> dict[str, bytes]:
    names = (str(path.relative_to(folder)) for path in folder.rglob("*"))
    return {name: (folder / name).read_bytes() for name in sorted(names) if is_data(name) and (folder / name).is_file()}


class Minio(Service):
    """With certificates it speaks only HTTPS. It has a key `own` for encryption on the server."""

    login, password = "barnabas", "minio-secret"

    def __init__(self, folder: pathlib.Path, certificates: Certificates | None = None) -> None:
        super().__init__(folder)
        self.program = install.conda("minio-server", "2025.01.20.14.49.07") / "bin/minio"
        self.port, self.console_port = free_port(), free_port()
        self.url = f"{'https' if certificates else 'http'}://127.0.0.1:{self.port}"
        (folder / "certs").mkdir()
        if certificates:
            shutil.copy(certificates.server, folder / "certs/public.crt")
            shutil.copy(certificates.server_key, folder / "certs/private.key")
        self.client = boto3.Session(self.login, self.password, region_name="us-west-2").client(
            "s3",
            endpoint_url=self.url,
            verify=str(certificates.authority) if certificates else None,
            config=botocore.config.Config(proxies={}, retries={"max_attempts": 1}),
        )

    def command(self) -> list[object]:
        addresses = ["--address", f"127.0.0.1:{self.port}", "--console-address", f"127.0.0.1:{self.console_port}"]
        return [self.program, "server", "--quiet", "--certs-dir", self.folder / "certs", *addresses, "data"]

    def environment(self) -> dict[str, str]:
        return {
            "MINIO_ROOT_USER": self.login,
            "MINIO_ROOT_PASSWORD": self.password,
            "MINIO_KMS_SECRET_KEY": f"own:{'A' * 43}=",
            "MINIO_BROWSER": "off",
            "MINIO_UPDATE": "off",
            "HOME": str(self.folder),
        }

    def is_ready(self) -> bool:
        return "Buckets" in self.client.list_buckets()

    def bucket(self, name: str) -> dict[str, object]:
        """Creates a bucket. Returns the keys of a sink that writes to it."""
        self.client.create_bucket(Bucket=name)
        keys = {"aws.access.key.id": self.login, "aws.secret.access.key": self.password}
        return {"connector.class": SINK, "store.url": self.url, "s3.bucket.name": name, **keys}

    def files(self, bucket: str, **more: object) -> dict[str, bytes]:
        pages = self.client.get_paginator("list_objects_v2").paginate(Bucket=bucket)
        names = [entry["Key"] for page in pages for entry in page.get("Contents", []) if is_data(entry["Key"])]
        return {name: self.client.get_object(Bucket=bucket, Key=name, **more)["Body"].read() for name in names}
