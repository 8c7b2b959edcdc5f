//! ListOffsets: the offset of a partition for a timestamp. Negative timestamps stand for special offsets,
//! such as the earliest and the latest one.

use std::collections::BTreeSet;

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::message::{OffsetLookup, PartitionOperation};
use protocol::messages::list_offsets_request::ListOffsetsRequest;
use protocol::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsResponse, ListOffsetsTopicResponse,
};
use protocol::{ErrorCode, Response};
use types::{Offset, TopicIdPartition};

use crate::handlers::push_operation;
use crate::log::Found;
use crate::partition::Partition;
use crate::remote::Remote;
use crate::shard::{Answer, Shard, Turn};

pub(crate) const LATEST: i64 = -1;
pub(crate) const EARLIEST: i64 = -2;
pub(crate) const MAX_TIMESTAMP: i64 = -3;
const EARLIEST_LOCAL: i64 = -4;
const LATEST_TIERED: i64 = -5;
const EARLIEST_PENDING_UPLOAD: i64 = -6;
/// The replica id with which a tool asks any replica, as in Kafka.
const DEBUGGING_REPLICA: i32 = -2;

pub(crate) fn handle(shard: &mut Shard, turn: &mut Turn, call: Call, request: ListOffsetsRequest) -> Answer {
    let mut response = ListOffsetsResponse::default();
    let mut parts = Vec::new();
    for (t, topic) in request.topics.into_iter().enumerate() {
        let authorized = shard.authorize(&call, Operation::Describe, Resource::Topic(&topic.name));
        let mut seen = BTreeSet::new();
        let mut answers = Vec::with_capacity(topic.partitions.len());
        for (p, wanted) in topic.partitions.iter().enumerate() {
            let mut answer = empty_answer(wanted.partition_index);
            let look_up = OffsetLookup {
                timestamp: wanted.timestamp,
                read_committed: request.isolation_level == 1,
                is_client: request.replica_id == -1,
                allows_follower: request.replica_id == DEBUGGING_REPLICA,
                current_leader_epoch: wanted.current_leader_epoch,
                api_version: call.api_version,
                timeout_ms: request.timeout_ms,
            };
            // Kafka refuses the first copy too, but every release of Barnabas has answered it.
            let is_repeated = !seen.insert(wanted.partition_index);
            let found = match authorized {
                Err(error) => Err(error),
                Ok(()) if is_repeated => Err(ErrorCode::InvalidRequest),
                Ok(()) if !is_known(wanted.timestamp, call.api_version) => Err(ErrorCode::UnsupportedVersion),
                Ok(()) => shard.cluster.resolve_name(&topic.name, wanted.partition_index),
            };
            match found {
                Err(error) => answer.error_code = error.code(),
                Ok((id, owner)) => {
                    let place = (t as u32, p as u32);
                    push_operation(&mut parts, owner, place, id, PartitionOperation::ListOffset(look_up));
                }
            }
            answers.push(answer);
        }
        response.topics.push(ListOffsetsTopicResponse { name: topic.name, partitions: answers });
    }
    shard.scatter(turn, call, Response::ListOffsets(response), parts)
}

/// Whether the timestamp is valid in this request version. Newer versions define additional special (negative)
/// timestamps.
fn is_known(timestamp: i64, version: i16) -> bool {
    match timestamp {
        0.. | LATEST | EARLIEST => true,
        MAX_TIMESTAMP => version >= 7,
        EARLIEST_LOCAL => version >= 8,
        LATEST_TIERED => version >= 9,
        EARLIEST_PENDING_UPLOAD => version >= 11,
        _ => false,
    }
}

fn empty_answer(partition_index: i32) -> ListOffsetsPartitionResponse {
    ListOffsetsPartitionResponse {
        partition_index,
        timestamp: -1,
        offset: -1,
        leader_epoch: -1,
        error_code: 0,
    }
}

pub(crate) fn failed(partition_index: i32, error: ErrorCode) -> ListOffsetsPartitionResponse {
    ListOffsetsPartitionResponse { error_code: error.code(), ..empty_answer(partition_index) }
}

/// Fails if this replica may not answer.
pub(crate) fn check_replica(partition: &Partition, wanted: &OffsetLookup) -> Result<(), ErrorCode> {
    match wanted.allows_follower {
        true => partition.check_epoch(wanted.current_leader_epoch),
        false => partition.check_leader(wanted.current_leader_epoch),
    }
}

/// Looks up an offset of a partition of this shard. `remote` is the record that a lookup by time has found in the
/// object store.
pub(crate) fn look_up(
    shard: &mut Shard,
    id: &TopicIdPartition,
    wanted: &OffsetLookup,
    remote: Found,
) -> ListOffsetsPartitionResponse {
    let mut answer = empty_answer(id.partition);
    let missing = shard.cluster.missing_partition_error(id);
    let found = shard.partitions.get_mut(id).ok_or(missing).and_then(|partition| {
        check_replica(partition, wanted)?;
        let remote = match wanted.timestamp {
            LATEST_TIERED | EARLIEST_PENDING_UPLOAD => {
                find_tiered(&mut shard.remote, partition, wanted.timestamp)
            }
            _ => remote,
        };
        find(partition, wanted, remote)
    });
    match found {
        Err(error) => answer.error_code = error.code(),
        Ok(Some((timestamp, offset, leader_epoch))) => {
            answer.timestamp = timestamp;
            answer.offset = offset.0;
            answer.leader_epoch = leader_epoch;
        }
        Ok(None) => {}
    }
    answer
}

/// The last uploaded offset, or the first one that is not uploaded.
fn find_tiered(remote: &mut Remote, partition: &Partition, timestamp: i64) -> Found {
    let log = &partition.log;
    let highest = remote.highest_offset(&partition.id, &log.stored)?;
    let offset = match timestamp {
        LATEST_TIERED => highest?,
        _ => highest.map_or(Offset::ZERO, |highest| highest.plus(1)).max(log.log_start_offset()),
    };
    Some((-1, offset, log.epoch_of(offset)))
}

fn find(partition: &mut Partition, wanted: &OffsetLookup, remote: Found) -> Result<Found, ErrorCode> {
    let start = partition.log.log_start_offset();
    let local_start = partition.log.local_start_offset();
    let end = match (wanted.is_client, wanted.read_committed) {
        (true, true) => partition.last_stable_offset(),
        (true, false) => partition.replica.high_watermark(),
        (false, _) => partition.log.log_end_offset(),
    };
    // A new leader's high watermark can lag behind records that the previous leader already acknowledged. The true end
    // of the committed records is therefore unknown until the high watermark reaches the start offset of the new
    // leader's epoch.
    let is_uncertain = wanted.is_client && !partition.replica.has_reached_epoch_start();
    let not_available = match wanted.api_version {
        5.. => ErrorCode::OffsetNotAvailable,
        _ => ErrorCode::LeaderNotAvailable,
    };
    let leader_epoch = partition.replica.leader_epoch.0;
    match wanted.timestamp {
        EARLIEST => Ok(Some((-1, start, partition.log.epoch_of(start)))),
        EARLIEST_LOCAL => Ok(Some((-1, local_start, partition.log.epoch_of(local_start)))),
        LATEST if is_uncertain => Err(not_available),
        LATEST => Ok(Some((-1, end, leader_epoch))),
        LATEST_TIERED | EARLIEST_PENDING_UPLOAD => Ok(remote.filter(|(_, offset, _)| *offset < end)),
        timestamp => {
            let found = match timestamp {
                _ if remote.is_some() => remote,
                MAX_TIMESTAMP => partition.log.offset_of_max_timestamp()?,
                _ => partition.log.offset_for_timestamp(timestamp)?,
            };
            match found.filter(|(_, offset, _)| *offset < end) {
                None if is_uncertain => Err(not_available),
                found => Ok(found),
            }
        }
    }
}
