//! A change of the in-sync set: the leader proposes it, and the controller decides.
//!
//! ```text
//! settled --propose--> proposed --send--> sent --accepted--> settled, with the new set
//!                         ^                | retriable error
//!                         +----------------+ ineligible replica: settled, with the old set
//!                                          + other error: awaiting an image, which shows the result
//! ```
//! A metadata image with a newer partition epoch ends any change.

use platform::{Planted, is_planted};
use protocol::ErrorCode;
use types::{LeaderEpoch, NodeId};

/// A change of the in-sync set that is not settled yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Alteration {
    /// Identifies the change among all that this leader has proposed for the partition.
    pub number: u64,
    /// All members of the new set, not only the added ones.
    pub in_sync_replicas: Vec<NodeId>,
    pub(crate) stage: Stage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    Proposed,
    Sent,
    AwaitingImage,
}

/// A change of the in-sync set, as the leader sends it to the controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proposal {
    pub number: u64,
    pub leader_epoch: LeaderEpoch,
    pub partition_epoch: i32,
    /// Each replica with the epoch of its broker's registration; -1 if that is unknown.
    pub in_sync_replicas: Vec<(NodeId, i64)>,
}

/// The in-sync set as the controller has stored it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Altered {
    pub leader_epoch: LeaderEpoch,
    pub partition_epoch: i32,
    pub in_sync_replicas: Vec<NodeId>,
}

/// The state of a proposed change after the controller's answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AlterationOutcome {
    /// The change has ended, with the new set or with the old one. The high watermark may be able to advance now.
    Settled,
    /// The controller's error is temporary. The leader sends the change again after a pause.
    Again,
    /// Nothing to do: the next metadata image shows the result, or the answer belongs to a change that has already
    /// ended.
    Nothing,
}

/// The leader's reaction when the controller answers a change with an error.
pub(crate) enum Verdict {
    Withdraw,
    AwaitImage,
    Retry,
}

pub(crate) fn verdict(error: ErrorCode) -> Verdict {
    match error {
        ErrorCode::IneligibleReplica => Verdict::Withdraw,
        ErrorCode::InvalidUpdateVersion if is_planted(Planted::UnknownOutcomeForgotten) => Verdict::Withdraw,
        ErrorCode::UnknownTopicOrPartition
        | ErrorCode::UnknownTopicId
        | ErrorCode::FencedLeaderEpoch
        | ErrorCode::InvalidUpdateVersion
        | ErrorCode::InvalidRequest
        | ErrorCode::NewLeaderElected => Verdict::AwaitImage,
        _ => Verdict::Retry,
    }
}
