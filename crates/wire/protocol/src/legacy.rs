//! The four fields that only versions from before Kafka 4 have. The generated structs lack them, so each is encoded
//! together with its neighbour or its successor.

use crate::messages::describe_configs_response::DescribeConfigsResourceResult;
use crate::messages::list_offsets_request::ListOffsetsPartition;
use crate::messages::list_offsets_response::ListOffsetsPartitionResponse;
use crate::messages::offset_commit_request::OffsetCommitRequestPartition;
use crate::{Reader, Writer};

/// The timestamp of a decoded ListOffsets v0 that asks for the latest offset and for earlier ones. Its result has the
/// earliest offset in the field `timestamp`, which that version lacks.
pub const LATEST_AND_EARLIEST: i64 = i64::MIN;
const LATEST: i64 = -1;
const UNKNOWN_SOURCE: i8 = 0;
const DEFAULT_SOURCE: i8 = 5;

/// In ListOffsets v0, `MaxNumOffsets` follows.
pub fn read_timestamp(reader: &mut Reader, version: i16) -> i64 {
    let timestamp = reader.i64();
    let offsets_max = if version == 0 { reader.i32() } else { 1 };
    if timestamp == LATEST && offsets_max > 1 { LATEST_AND_EARLIEST } else { timestamp }
}

pub fn write_timestamp(writer: &mut Writer, partition: &ListOffsetsPartition, version: i16) {
    let wants_both = version == 0 && partition.timestamp == LATEST_AND_EARLIEST;
    writer.i64(if wants_both { LATEST } else { partition.timestamp });
    if version == 0 {
        writer.i32(if wants_both { 2 } else { 1 });
    }
}

/// The response of ListOffsets v0 has a list, `OldStyleOffsets`, which is empty after an error.
pub fn read_offset(reader: &mut Reader, version: i16) -> i64 {
    match version {
        0 => reader.array(version).first().copied().unwrap_or(-1),
        _ => reader.i64(),
    }
}

pub fn write_offset(writer: &mut Writer, result: &ListOffsetsPartitionResponse, version: i16) {
    if version > 0 {
        return writer.i64(result.offset);
    }
    let mut offsets = vec![result.offset, result.timestamp];
    offsets.retain(|offset| *offset >= 0);
    offsets.dedup();
    writer.array(&offsets, version);
}

/// In OffsetCommit v1, `CommitTimestamp` follows. The coordinator uses its own clock, as for all other versions.
pub fn read_committed_offset(reader: &mut Reader, version: i16) -> i64 {
    let offset = reader.i64();
    if version == 1 {
        reader.i64();
    }
    offset
}

pub fn write_committed_offset(writer: &mut Writer, partition: &OffsetCommitRequestPartition, version: i16) {
    writer.i64(partition.committed_offset);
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

pub fn write_config_source(writer: &mut Writer, config: &DescribeConfigsResourceResult, version: i16) {
    match version {
        0 => writer.bool(config.config_source == DEFAULT_SOURCE),
        _ => writer.i8(config.config_source),
    }
}
