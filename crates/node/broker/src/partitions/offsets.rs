//! Finds an offset in a partition, by time or by one of the special timestamps of ListOffsets.

use actor::message::OffsetLookup;
use protocol::messages::list_offsets_response::ListOffsetsPartitionResponse;
use protocol::{ErrorCode, LATEST_AND_EARLIEST};

use super::log::Found;
use super::partition::Partition;

pub(crate) const LATEST: i64 = -1;
pub(crate) const EARLIEST: i64 = -2;
pub(crate) const MAX_TIMESTAMP: i64 = -3;
pub(crate) const EARLIEST_LOCAL: i64 = -4;
pub(crate) const LATEST_TIERED: i64 = -5;
pub(crate) const EARLIEST_PENDING_UPLOAD: i64 = -6;

pub(crate) fn empty_offset_result(partition_index: i32) -> ListOffsetsPartitionResponse {
    ListOffsetsPartitionResponse {
        partition_index,
        timestamp: -1,
        offset: -1,
        leader_epoch: -1,
        error_code: 0,
    }
}

pub(crate) fn failed_offset_result(partition_index: i32, error: ErrorCode) -> ListOffsetsPartitionResponse {
    ListOffsetsPartitionResponse { error_code: error.code(), ..empty_offset_result(partition_index) }
}

/// Fails if this replica may not answer.
pub(crate) fn check_replica(partition: &Partition, wanted: &OffsetLookup) -> Result<(), ErrorCode> {
    match wanted.allows_follower {
        true => partition.check_epoch(wanted.current_leader_epoch),
        false => partition.check_leader(wanted.current_leader_epoch),
    }
}

pub(crate) fn find_offset(
    partition: &mut Partition,
    wanted: &OffsetLookup,
    remote: Found,
) -> Result<Found, ErrorCode> {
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
        // These clients retry only after this error.
        0 => ErrorCode::NotLeaderOrFollower,
        5.. => ErrorCode::OffsetNotAvailable,
        _ => ErrorCode::LeaderNotAvailable,
    };
    let leader_epoch = partition.replica.leader_epoch.0;
    match wanted.timestamp {
        EARLIEST => Ok(Some((-1, start, partition.log.epoch_of(start)))),
        EARLIEST_LOCAL => Ok(Some((-1, local_start, partition.log.epoch_of(local_start)))),
        LATEST | LATEST_AND_EARLIEST if is_uncertain => Err(not_available),
        LATEST_AND_EARLIEST => Ok(Some((start.0, end, leader_epoch))),
        LATEST => Ok(Some((-1, end, leader_epoch))),
        LATEST_TIERED | EARLIEST_PENDING_UPLOAD => Ok(remote.filter(|(_, offset, _)| *offset < end)),
        // Version 0 wants an offset before that time, also among records that have no timestamps.
        timestamp if wanted.api_version == 0 => {
            let offset = partition.log.stored.offset_written_before(timestamp);
            let offset = offset.map_err(|error| partition.log.on_read_error(error.into()))?;
            Ok(Some((-1, offset.min(end), leader_epoch)))
        }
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
