//! The sizes of a broker's disks and replicas, which the balancer asks for with a survey (decision 0027).
//!
//! ```text
//! report:    survey (i64), count (i32), directories
//! directory: id, capacity (i64), free bytes (i64), count (i32), then for each: topic id, partition (i32), bytes (i64)
//! ```

use bytes::{BufMut, Bytes};
use types::{TopicIdPartition, Uuid};

use crate::Reader;

pub const TAG: u32 = 10_002;
const DIRECTORY_BYTES: usize = 36;
const REPLICA_BYTES: usize = 28;

/// A broker's response to a survey.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SizeReport {
    pub survey: i64,
    pub directories: Vec<DirectorySizes>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DirectorySizes {
    pub id: Uuid,
    pub capacity_bytes: u64,
    pub free_bytes: u64,
    pub replicas: Vec<(TopicIdPartition, u64)>,
}

pub fn encode(report: &SizeReport) -> Bytes {
    let mut bytes = Vec::new();
    bytes.put_i64(report.survey);
    bytes.put_u32(report.directories.len() as u32);
    for directory in &report.directories {
        bytes.put_slice(&directory.id.0);
        bytes.put_u64(directory.capacity_bytes);
        bytes.put_u64(directory.free_bytes);
        bytes.put_u32(directory.replicas.len() as u32);
        for (id, size) in &directory.replicas {
            bytes.put_slice(&id.topic_id.0);
            bytes.put_i32(id.partition);
            bytes.put_u64(*size);
        }
    }
    bytes.into()
}

pub fn decode(bytes: Bytes) -> Option<SizeReport> {
    let reader = &mut Reader::new(bytes);
    let mut report = SizeReport { survey: reader.i64(), directories: Vec::new() };
    for _ in 0..count(reader, DIRECTORY_BYTES)? {
        let mut directory = DirectorySizes {
            id: reader.uuid(),
            capacity_bytes: reader.i64().cast_unsigned(),
            free_bytes: reader.i64().cast_unsigned(),
            replicas: Vec::new(),
        };
        for _ in 0..count(reader, REPLICA_BYTES)? {
            let id = TopicIdPartition { topic_id: reader.uuid(), partition: reader.i32() };
            directory.replicas.push((id, reader.i64().cast_unsigned()));
        }
        report.directories.push(directory);
    }
    (!reader.failed() && reader.remaining() == 0).then_some(report)
}

/// Reads a number of items, if the remaining bytes can hold as many.
fn count(reader: &mut Reader, item_bytes: usize) -> Option<usize> {
    usize::try_from(reader.i32()).ok().filter(|count| *count <= reader.remaining() / item_bytes)
}
