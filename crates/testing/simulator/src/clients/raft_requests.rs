//! Requests of the quorum's protocol from a node that does not exist. The callers change them so that they are refused.

use protocol::messages::*;
use types::Uuid;

pub const METADATA_TOPIC: &str = "__cluster_metadata";
/// The id of a node that never exists.
pub const STRANGER: i32 = 999;
/// The id of a log directory that never exists.
pub const STRANGE_DIRECTORY: Uuid = Uuid([0xee; 16]);

pub fn vote(replica_epoch: i32, change: fn(&mut vote_request::PartitionData)) -> VoteRequest {
    let mut partition =
        vote_request::PartitionData { replica_epoch, replica_id: STRANGER, ..Default::default() };
    change(&mut partition);
    let topic = vote_request::TopicData { topic_name: METADATA_TOPIC.into(), partitions: vec![partition] };
    VoteRequest { voter_id: -1, topics: vec![topic], ..Default::default() }
}

pub fn begin_epoch(leader_epoch: i32, leader_id: i32) -> BeginQuorumEpochRequest {
    use begin_quorum_epoch_request::{PartitionData, TopicData};
    let partitions = vec![PartitionData { leader_id, leader_epoch, ..Default::default() }];
    let topics = vec![TopicData { topic_name: METADATA_TOPIC.into(), partitions }];
    BeginQuorumEpochRequest { topics, ..Default::default() }
}

pub fn end_epoch(leader_epoch: i32, leader_id: i32) -> EndQuorumEpochRequest {
    use end_quorum_epoch_request::{PartitionData, TopicData};
    let partitions = vec![PartitionData { leader_id, leader_epoch, ..Default::default() }];
    let topics = vec![TopicData { topic_name: METADATA_TOPIC.into(), partitions }];
    EndQuorumEpochRequest { topics, ..Default::default() }
}

pub fn fetch(current_leader_epoch: i32, fetch_offset: i64, last_fetched_epoch: i32) -> FetchRequest {
    use fetch_request::{FetchPartition, FetchTopic, ReplicaState};
    let partition =
        FetchPartition { current_leader_epoch, fetch_offset, last_fetched_epoch, ..Default::default() };
    let topic =
        FetchTopic { topic_id: Uuid::METADATA_TOPIC, partitions: vec![partition], ..Default::default() };
    let replica_state = ReplicaState { replica_id: STRANGER, replica_epoch: -1 };
    FetchRequest { replica_state, topics: vec![topic], ..Default::default() }
}

/// Asks for a snapshot that no log is long enough to have.
pub fn fetch_snapshot(current_leader_epoch: i32) -> FetchSnapshotRequest {
    use fetch_snapshot_request::{PartitionSnapshot, SnapshotId, TopicSnapshot};
    let snapshot_id = SnapshotId { end_offset: i64::MAX, epoch: 1 };
    let partitions = vec![PartitionSnapshot { current_leader_epoch, snapshot_id, ..Default::default() }];
    let topics = vec![TopicSnapshot { name: METADATA_TOPIC.into(), partitions }];
    FetchSnapshotRequest { replica_id: STRANGER, topics, ..Default::default() }
}

/// The request has no listener.
pub fn add_voter(voter_id: i32, voter_directory_id: Uuid) -> AddRaftVoterRequest {
    AddRaftVoterRequest {
        cluster_id: None,
        voter_id,
        voter_directory_id,
        timeout_ms: 1000,
        ..Default::default()
    }
}

pub fn remove_voter(voter_id: i32, voter_directory_id: Uuid) -> RemoveRaftVoterRequest {
    RemoveRaftVoterRequest { cluster_id: None, voter_id, voter_directory_id }
}

/// The request has no listener.
pub fn update_voter(current_leader_epoch: i32) -> UpdateRaftVoterRequest {
    let kraft_version_feature =
        update_raft_voter_request::KRaftVersionFeature { min_supported_version: 0, max_supported_version: 1 };
    UpdateRaftVoterRequest {
        cluster_id: None,
        current_leader_epoch,
        voter_id: STRANGER,
        voter_directory_id: STRANGE_DIRECTORY,
        kraft_version_feature,
        ..Default::default()
    }
}
