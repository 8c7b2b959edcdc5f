//! KRaft, Kafka's consensus protocol for one log (KIP-595, KIP-853, KIP-996), as a pure state machine. `Raft::step`
//! takes the time and one input and writes outputs. The crate has no clock, thread or socket, and reads the log
//! through `RaftLog`. Crate `quorum` drives it.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod code;
mod connections;
mod control;
mod damaged_voter;
mod describe;
mod election;
mod empty_voter;
mod epochs;
mod follower;
mod high_watermark;
mod history;
mod leader;
mod log;
mod log_check;
mod machine;
mod message;
#[cfg(test)]
mod model;
mod own_membership;
mod quorum_state;
mod role;
mod serve_fetch;
mod transitions;
mod voter_changes;
mod voter_updates;
mod voters;

pub use code::RaftErrorCode;
pub use control::ControlRecord;
pub use empty_voter::{HistoryHolder, RECOVERY_EPOCH_STEP};
pub use history::Quorum;
pub use log::{BatchId, EpochEnd, RaftLog, SnapshotId};
pub use machine::{Fatal, Input, Output, Raft, Settings, Token};
pub use message::*;
pub use quorum_state::{InvalidQuorumState, QuorumState};
pub use role::RoleName;
pub use transitions::StartOptions;
pub use voters::{Endpoint, ReplicaKey, VersionRange, Voter, VoterSet, endpoint_of};
