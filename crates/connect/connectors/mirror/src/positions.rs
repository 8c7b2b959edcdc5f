//! The source offsets of the three connectors, and the check of those that a user sets.

use connect_api::{
    Error, Record, Result, SourceOffset, SourceOffsetChanges, SourcePartition, SourceRecord, TopicPartition,
};
use serde_json::Value as Json;

use crate::formats::Encoded;

pub const OFFSET: &str = "offset";
const PARTITION: &str = "partition";

/// A partition with one more member: `cluster` for copied records, and `group` for checkpoints.
pub fn source_partition(member: &str, value: &str, partition: &TopicPartition) -> SourcePartition {
    let topic = Json::from(&*partition.topic);
    SourcePartition::new([(member, value.into()), ("topic", topic), (PARTITION, partition.partition.into())])
}

/// Checks that each partition has these members, and that each offset is valid. Only copied records have offsets
/// other than 0.
pub fn check(changes: &SourceOffsetChanges, members: &[&str], is_always_zero: bool) -> Result<bool> {
    for (partition, offset) in changes {
        let Some(offset) = offset else { continue };
        let of_partition = |problem| Error::config(format_args!("Source partition {partition} {problem}"));
        members
            .iter()
            .try_for_each(|member| check_member(member, partition.get(member)))
            .map_err(of_partition)?;
        check_offset(offset, is_always_zero).map_err(|problem| {
            let offset = Json::Object(offset.to_json());
            Error::config(format_args!("Source offset {offset} for source partition {partition} {problem}"))
        })?;
    }
    Ok(true)
}

fn check_member(name: &str, value: Option<&Json>) -> Result<(), String> {
    let value = value.ok_or_else(|| format!("is missing the '{name}' key, which is required"))?;
    let most = if name == PARTITION { i32::MAX.into() } else { i64::MAX };
    let rule = match value.as_i64().filter(|number| *number <= most) {
        _ if name != PARTITION && name != OFFSET => (!value.is_string()).then_some("must be a string"),
        None => Some("must be an integer"),
        Some(number) => (number < 0).then_some("cannot be negative"),
    };
    rule.map_or(Ok(()), |rule| {
        Err(format!("has an invalid value {value} for the '{name}' key, which {rule}"))
    })
}

fn check_offset(offset: &SourceOffset, is_always_zero: bool) -> Result<(), String> {
    match offset.get_i64(OFFSET) {
        Some(number) if is_always_zero && number != 0 => {
            Err(format!("has an invalid value {number} for the '{OFFSET}' key; the only accepted value is 0"))
        }
        _ => check_member(OFFSET, offset.get(OFFSET).as_ref()),
    }
}

/// A record of one of MirrorMaker's own topics, which have one partition.
pub fn internal_record(
    topic: &str,
    encoded: Encoded,
    time_ms: i64,
    partition: &SourcePartition,
) -> Result<SourceRecord> {
    let (key, value) = encoded.map_err(Error::failed)?;
    let record = Record { partition: Some(0), timestamp: Some(time_ms), ..Record::new(topic.into(), value) };
    Ok(record.with_key(key).at(partition, SourceOffset::number(OFFSET, 0)))
}
