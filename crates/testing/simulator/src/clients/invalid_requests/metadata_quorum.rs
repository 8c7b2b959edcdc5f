//! Invalid requests of the quorum's protocol. Most have an epoch that no election reaches, so that `Model::check_quorum`
//! notices a voter that takes it over.

use protocol::ErrorCode::{FencedLeaderEpoch, InvalidRequest, UnknownLeaderEpoch, UnknownTopicOrPartition};
use protocol::messages::{DescribeQuorumRequest, FetchRequest};
use types::Uuid;

use super::row::{Row, Target, call};
use crate::clients::raft_requests::{
    STRANGE_DIRECTORY, STRANGER, add_voter, begin_epoch, end_epoch, fetch, fetch_snapshot, remove_voter,
    update_voter, vote,
};

/// An epoch that the quorum of a run never reaches.
pub const FAR_EPOCH: i32 = 1_000_000;

pub fn rows() -> Vec<Row> {
    let negative_wait = FetchRequest { max_wait_ms: -1, ..fetch(FAR_EPOCH, 0, 0) };
    let rows = [
        ("negative offset", InvalidRequest, call(vote(FAR_EPOCH, |p| p.last_offset = -1))),
        ("negative last epoch", InvalidRequest, call(vote(FAR_EPOCH, |p| p.last_offset_epoch = -1))),
        ("log of the new epoch", InvalidRequest, call(vote(FAR_EPOCH, |p| p.last_offset_epoch = FAR_EPOCH))),
        ("negative candidate", InvalidRequest, call(vote(FAR_EPOCH, |p| p.replica_id = -1))),
        ("another partition", InvalidRequest, call(vote(FAR_EPOCH, |p| p.partition_index = 1))),
        ("negative leader", InvalidRequest, call(begin_epoch(FAR_EPOCH, -1))),
        ("old epoch", FencedLeaderEpoch, call(begin_epoch(-1, STRANGER))),
        ("negative leader", InvalidRequest, call(end_epoch(FAR_EPOCH, -1))),
        ("old epoch", FencedLeaderEpoch, call(end_epoch(-1, STRANGER))),
        ("negative wait", InvalidRequest, call(negative_wait)),
        ("negative offset", InvalidRequest, call(fetch(FAR_EPOCH, -1, 0))),
        ("log of a later epoch", InvalidRequest, call(fetch(FAR_EPOCH, 0, FAR_EPOCH + 1))),
        ("unknown epoch", UnknownLeaderEpoch, call(fetch(FAR_EPOCH, 0, 0))),
        ("unknown epoch", UnknownLeaderEpoch, call(fetch_snapshot(FAR_EPOCH))),
        ("old epoch", FencedLeaderEpoch, call(fetch_snapshot(-1))),
        ("no partition", UnknownTopicOrPartition, call(DescribeQuorumRequest::default())),
        ("negative voter", InvalidRequest, call(add_voter(-1, STRANGE_DIRECTORY))),
        ("no listener", InvalidRequest, call(add_voter(STRANGER, STRANGE_DIRECTORY))),
        ("no directory", InvalidRequest, call(remove_voter(STRANGER, Uuid::ZERO))),
        ("unknown epoch", UnknownLeaderEpoch, call(update_voter(FAR_EPOCH))),
    ];
    rows.into_iter().map(|(what, error, call)| (what, error, call.to(Target::Controller))).collect()
}
