"""Writes and reads records of formats 0, 1 and 2 with kafka-python, which shares no code with either server."""

import struct
import zlib
from collections.abc import Iterable
from typing import Any, NamedTuple

from kafka.record import MemoryRecords, MemoryRecordsBuilder

CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
OLD_CODECS = CODECS[:4]
TIME = 1_700_000_000_000
Pair = tuple[bytes | None, bytes | None]
THREE: list[Pair] = [(b"a", b"one" * 9), (None, b"one" * 9), (b"c", None)]


class Record(NamedTuple):
    offset: int
    timestamp: int
    key: bytes | None
    value: bytes | None


def batch(
    magic: int, codec: str = "none", pairs: Iterable[Pair] = THREE, time: int = TIME, has_headers: bool = True
) -> bytes:
    """The timestamps count up from `time`. Only format 2 can have headers."""
    builder = MemoryRecordsBuilder(magic, CODECS.index(codec), 1 << 30)
    for index, (key, value) in enumerate(pairs):
        builder.append(time + index, key, value, [("header", b"value" * 9)] if has_headers and magic == 2 else [])
    builder.close()
    return bytes(builder.buffer())


def message(magic: int, value: bytes | None, attributes: int = 0, offset: int = 0, time: int = TIME) -> bytes:
    """One message of format 0 or 1 without a key. Its checksum is right, whatever else is wrong."""
    body = bytes([magic, attributes]) + (struct.pack(">q", time) if magic else b"")
    body += struct.pack(">ii", -1, -1 if value is None else len(value)) + (value or b"")
    return struct.pack(">qiI", offset, len(body) + 4, zlib.crc32(body)) + body


def parse(data: bytes) -> list[tuple[int, Any]]:
    """The format and the content of each record, but not of a last batch that is cut off."""
    found = []
    batches = MemoryRecords(data)
    while batches.has_next():
        current = batches.next_batch()
        assert current.validate_crc()
        magic = getattr(current, "_magic", 2)
        if magic < 2 or not current.is_control_batch:
            found += [(magic, record) for record in current]
    return found
