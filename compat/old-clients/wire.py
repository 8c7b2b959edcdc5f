"""Sends any request version without tagged fields. The schemas are those in Kafka 3.9's jar, and not Barnabas' own."""

import functools
import io
import json
import re
import socket
import struct
import zipfile
from collections.abc import Iterator
from typing import Any

from harness import install

NUMBERS = {"bool": ">?", "int8": ">b", "int16": ">h", "int32": ">i", "int64": ">q"}
CLOSED = "the connection was closed"


@functools.cache
def schema(name: str) -> Any:
    with zipfile.ZipFile(next(install.jars("kafka-3.9", "kafka-3.9").glob("kafka-clients-*"))) as jar:
        return json.loads(re.sub(rb"(?m)^\s*//.*", b"", jar.read(f"common/message/{name}.json")))


def fields(parent: Any, version: int) -> Iterator[Any]:
    for field in parent["fields"]:
        bounds = field["versions"].replace("+", "-99").split("-")
        if int(bounds[0]) <= version <= int(bounds[-1]):
            yield field


def encode(kind: str, value: Any, field: Any = None, version: int = 0) -> bytes:
    """A struct is a dict. A missing number has its default, and any other missing field is null."""
    if kind in NUMBERS:
        if value is None:
            value = 0 if kind == "bool" else int(str(field.get("default", 0)), 0)
        return struct.pack(NUMBERS[kind], value)
    if value is None:
        return encode("int16" if kind == "string" else "int32", -1)
    if kind == "string":
        return encode("int16", len(value.encode())) + str(value).encode()
    if kind in ("bytes", "records"):
        return encode("int32", len(value)) + bytes(value)
    if kind.startswith("[]"):
        return encode("int32", len(value)) + b"".join(encode(kind[2:], item, field, version) for item in value)
    assert set(value) <= {child["name"] for child in field["fields"]}, value
    return b"".join(encode(child["type"], value.get(child["name"]), child, version) for child in fields(field, version))


def decode(kind: str, data: io.BytesIO, field: Any = None, version: int = 0) -> Any:
    if kind in NUMBERS:
        return struct.unpack(NUMBERS[kind], data.read(struct.calcsize(NUMBERS[kind])))[0]
    if kind not in ("string", "bytes", "records") and not kind.startswith("[]"):
        return {child["name"]: decode(child["type"], data, child, version) for child in fields(field, version)}
    length = decode("int16" if kind == "string" else "int32", data)
    if length < 0:
        return None
    if kind.startswith("[]"):
        return [decode(kind[2:], data, field, version) for _ in range(length)]
    return data.read(length).decode() if kind == "string" else data.read(length)


class Connection:
    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=60)
        self.input = self.socket.makefile("rb")

    def close(self) -> None:
        self.input.close()
        self.socket.close()

    def send_frame(self, frame: bytes) -> None:
        self.socket.sendall(encode("bytes", frame))

    def receive_frame(self) -> bytes | None:
        try:
            length = self.input.read(4)
        except ConnectionResetError:
            return None
        return self.input.read(int.from_bytes(length)) if length else None

    def send(self, api: str, version: int, **body: Any) -> None:
        request = schema(f"{api}Request")
        header = struct.pack(">hhi", request["apiKey"], version, 7) + encode("string", "wire")
        self.send_frame(header + encode("struct", body, request, version))

    def call(self, api: str, version: int, **body: Any) -> Any:
        """The response as a dict, or `CLOSED`."""
        self.send(api, version, **body)
        frame = self.receive_frame()
        if frame is None:
            return CLOSED
        data = io.BytesIO(frame)
        assert decode("int32", data) == 7
        response = decode("struct", data, schema(f"{api}Response"), version)
        assert not data.read(), f"the response of {api} v{version} is too long"
        return response
