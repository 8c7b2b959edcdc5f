//! The four fields that only versions from before Kafka 4 have. The generated structs lack them, so each is encoded
//! together with its neighbour or its successor.

use crate::{Reader, Writer};

const UNKNOWN_SOURCE: i8 = 0;
const DEFAULT_SOURCE: i8 = 5;

/// In ListOffsets v0, `MaxNumOffsets` follows. A response with a single offset is valid for any maximum.
pub fn read_timestamp(reader: &mut Reader, version: i16) -> i64 {
    let timestamp = reader.i64();
    if version == 0 {
        reader.i32();
    }
    timestamp
}

pub fn write_timestamp(writer: &mut Writer, timestamp: i64, version: i16) {
    writer.i64(timestamp);
    if version == 0 {
        writer.i32(1);
    }
}

/// The response of ListOffsets v0 has a list, `OldStyleOffsets`, which is empty after an error.
pub fn read_offset(reader: &mut Reader, version: i16) -> i64 {
    match version {
        0 => reader.array(version).first().copied().unwrap_or(-1),
        _ => reader.i64(),
    }
}

pub fn write_offset(writer: &mut Writer, offset: i64, version: i16) {
    match version {
        0 => writer.array((offset >= 0).then_some(offset).as_slice(), version),
        _ => writer.i64(offset),
    }
}

/// In OffsetCommit v1, `CommitTimestamp` follows. The coordinator uses its own clock, as for all other versions.
pub fn read_committed_offset(reader: &mut Reader, version: i16) -> i64 {
    let offset = reader.i64();
    if version == 1 {
        reader.i64();
    }
    offset
}

pub fn write_committed_offset(writer: &mut Writer, offset: i64, version: i16) {
    writer.i64(offset);
    if version == 1 {
        writer.i64(-1);
    }
}

/// DescribeConfigs v0 has the flag `IsDefault` instead.
pub fn read_config_source(reader: &mut Reader, version: i16) -> i8 {
    match (version, reader.i8()) {
        (0, 0) => UNKNOWN_SOURCE,
        (0, _) => DEFAULT_SOURCE,
        (_, source) => source,
    }
}

pub fn write_config_source(writer: &mut Writer, source: i8, version: i16) {
    match version {
        0 => writer.bool(source == DEFAULT_SOURCE),
        _ => writer.i8(source),
    }
}
