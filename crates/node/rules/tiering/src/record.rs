//! The bytes of the records of `__remote_log_metadata`, and the partition that each goes to. Both are Kafka's, so
//! that brokers of both programs can share the topic.

use std::collections::BTreeMap;

use bytes::Bytes;
use protocol::records::remote_log::{
    RemoteLogRecord, RemoteLogSegmentMetadataRecord, RemoteLogSegmentMetadataUpdateRecord,
    RemotePartitionDeleteMetadataRecord, remote_log_segment_metadata_record as add,
    remote_log_segment_metadata_update_record as update, remote_partition_delete_metadata_record as deletion,
};
use types::{LeaderEpoch, NodeId, Offset, TopicIdPartition};

use crate::{Change, FormatError, MetadataRecord, RemoteSegment, SegmentState};

/// The partition of `__remote_log_metadata`, out of `count`, that has all records about `partition`.
pub fn metadata_partition(partition: &TopicIdPartition, count: i32) -> i32 {
    // Kafka hashes the result of Java's `Objects.hash(low, high, partition)`.
    let fold = |half: i64| (half ^ (half >> 32)) as i32;
    let (high, low) = partition.topic_id.halves();
    let mut hash = 1_i32;
    for value in [fold(low), fold(high), partition.partition] {
        hash = hash.wrapping_mul(31).wrapping_add(value);
    }
    (murmur2(hash.to_be_bytes()) & 0x7fff_ffff).checked_rem(count).unwrap_or(0)
}

/// Kafka's murmur2 for exactly one word. The general function is in the client, which the core cannot depend on.
fn murmur2(word: [u8; 4]) -> i32 {
    const M: u32 = 0x5bd1_e995;
    let mut k = u32::from_le_bytes(word).wrapping_mul(M);
    k ^= k >> 24;
    let mut h = (0x9747_b28c_u32 ^ 4).wrapping_mul(M) ^ k.wrapping_mul(M);
    h = (h ^ (h >> 13)).wrapping_mul(M);
    (h ^ (h >> 15)) as i32
}

impl MetadataRecord {
    /// The record's value. Its key is null.
    pub fn encode(&self) -> Vec<u8> {
        let name = self.topic.clone().into();
        let id = self.partition.topic_id;
        let partition = self.partition.partition;
        let record = match &self.change {
            Change::Add(segment) => RemoteLogRecord::from(RemoteLogSegmentMetadataRecord {
                remote_log_segment_id: add::RemoteLogSegmentIdEntry {
                    topic_id_partition: add::TopicIdPartitionEntry { name, id, partition },
                    id: segment.id,
                },
                start_offset: segment.start_offset.0,
                end_offset: segment.end_offset.0,
                broker_id: self.broker.0,
                max_timestamp_ms: segment.max_timestamp_ms,
                event_timestamp_ms: self.event_ms,
                segment_leader_epochs: segment.epochs.iter().map(epoch_entry).collect(),
                // A segment is smaller than 2 GiB, because its index has positions of 31 bits.
                segment_size_in_bytes: i32::try_from(segment.size).unwrap_or(i32::MAX),
                custom_metadata: segment.custom_metadata.as_deref().map(Bytes::copy_from_slice),
                remote_log_segment_state: segment.state as i8,
                txn_index_empty: segment.is_transaction_index_empty,
            }),
            Change::Update { id: segment_id, state, custom_metadata } => {
                RemoteLogRecord::from(RemoteLogSegmentMetadataUpdateRecord {
                    remote_log_segment_id: update::RemoteLogSegmentIdEntry {
                        topic_id_partition: update::TopicIdPartitionEntry { name, id, partition },
                        id: *segment_id,
                    },
                    broker_id: self.broker.0,
                    event_timestamp_ms: self.event_ms,
                    custom_metadata: custom_metadata.as_deref().map(Bytes::copy_from_slice),
                    remote_log_segment_state: *state as i8,
                })
            }
            Change::PartitionDeletion { state } => {
                RemoteLogRecord::from(RemotePartitionDeleteMetadataRecord {
                    topic_id_partition: deletion::TopicIdPartitionEntry { name, id, partition },
                    broker_id: self.broker.0,
                    event_timestamp_ms: self.event_ms,
                    remote_partition_delete_state: *state,
                })
            }
        };
        record.encode(0).expect("version 0 has every field, and a topic's name is short").into()
    }

    /// Reads a record's value. A segment in the result has at least one offset and one epoch.
    pub fn decode(value: &[u8]) -> Result<MetadataRecord, FormatError> {
        let (record, _) = RemoteLogRecord::decode(Bytes::copy_from_slice(value)).map_err(invalid)?;
        match record {
            RemoteLogRecord::RemoteLogSegmentMetadata(record) => {
                let of = &record.remote_log_segment_id.topic_id_partition;
                Ok(MetadataRecord {
                    topic: of.name.as_str().to_owned(),
                    partition: TopicIdPartition { topic_id: of.id, partition: of.partition },
                    broker: NodeId(record.broker_id),
                    event_ms: record.event_timestamp_ms,
                    change: Change::Add(segment_of(&record)?),
                })
            }
            RemoteLogRecord::RemoteLogSegmentMetadataUpdate(record) => {
                let of = &record.remote_log_segment_id.topic_id_partition;
                Ok(MetadataRecord {
                    topic: of.name.as_str().to_owned(),
                    partition: TopicIdPartition { topic_id: of.id, partition: of.partition },
                    broker: NodeId(record.broker_id),
                    event_ms: record.event_timestamp_ms,
                    change: Change::Update {
                        id: record.remote_log_segment_id.id,
                        state: state_of(record.remote_log_segment_state)?,
                        custom_metadata: record.custom_metadata.as_deref().map(Box::from),
                    },
                })
            }
            RemoteLogRecord::RemotePartitionDeleteMetadata(record) => {
                let of = &record.topic_id_partition;
                Ok(MetadataRecord {
                    topic: of.name.as_str().to_owned(),
                    partition: TopicIdPartition { topic_id: of.id, partition: of.partition },
                    broker: NodeId(record.broker_id),
                    event_ms: record.event_timestamp_ms,
                    change: Change::PartitionDeletion { state: record.remote_partition_delete_state },
                })
            }
            RemoteLogRecord::RemoteLogSegmentMetadataSnapshot(_) => {
                Err(invalid("it is an entry of a snapshot file, which names no partition"))
            }
        }
    }
}

fn epoch_entry((epoch, offset): &(LeaderEpoch, Offset)) -> add::SegmentLeaderEpochEntry {
    add::SegmentLeaderEpochEntry { leader_epoch: epoch.0, offset: offset.0 }
}

fn segment_of(record: &RemoteLogSegmentMetadataRecord) -> Result<RemoteSegment, FormatError> {
    let start = record.start_offset;
    let end = record.end_offset;
    // Readers compute the offset after the end.
    if start < 0 || end < start || end == i64::MAX {
        return Err(invalid(format!("the segment has the offsets {start} to {end}")));
    }
    let size = record.segment_size_in_bytes;
    let size = u32::try_from(size).map_err(|_| invalid(format!("the segment has {size} bytes")))?;
    // Kafka reads the list into a sorted map too, so it accepts any order.
    let entries = record.segment_leader_epochs.iter();
    let epochs: BTreeMap<_, _> =
        entries.map(|entry| (LeaderEpoch(entry.leader_epoch), Offset(entry.offset))).collect();
    if epochs.is_empty() {
        return Err(invalid("the segment has no leader epoch"));
    }
    Ok(RemoteSegment {
        id: record.remote_log_segment_id.id,
        start_offset: Offset(start),
        end_offset: Offset(end),
        max_timestamp_ms: record.max_timestamp_ms,
        size,
        state: state_of(record.remote_log_segment_state)?,
        is_transaction_index_empty: record.txn_index_empty,
        epochs: epochs.into_iter().collect(),
        custom_metadata: record.custom_metadata.as_deref().map(Box::from),
    })
}

fn state_of(id: i8) -> Result<SegmentState, FormatError> {
    match id {
        0 => Ok(SegmentState::CopyStarted),
        1 => Ok(SegmentState::CopyFinished),
        2 => Ok(SegmentState::DeleteStarted),
        3 => Ok(SegmentState::DeleteFinished),
        _ => Err(invalid(format!("the segment has the unknown state {id}"))),
    }
}

fn invalid(cause: impl ToString) -> FormatError {
    FormatError::invalid("remote log metadata record", cause)
}
