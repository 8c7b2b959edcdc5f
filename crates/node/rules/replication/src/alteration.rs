//! A change of the in-sync set: the leader proposes it, and the controller decides.
//!
//! ```text
//! settled --propose--> proposed --send--> sent --accepted--> settled, with the new set
//!                         ^                | retriable error
//!                         +----------------+ ineligible replica: settled, with the old set
//!                                          + other error: awaiting an image, which shows the result
//! ```
//! A change stops being pending as soon as a metadata image with a newer partition epoch arrives.

use protocol::ErrorCode;
use types::{LeaderEpoch, NodeId};

/// A proposed ISR change that is still pending.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Alteration {
    /// Identifies the change among all that this leader has proposed for the partition.
    pub number: u64,
    /// The complete proposed ISR, not only the added replicas.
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
    /// Each replica in the proposed ISR with its broker epoch, which is -1 if unknown.
    pub in_sync_replicas: Vec<(NodeId, i64)>,
}

/// The in-sync set as the controller has stored it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Altered {
    pub leader_epoch: LeaderEpoch,
    pub partition_epoch: i32,
    pub in_sync_replicas: Vec<NodeId>,
}

/// The state of a proposed ISR change after the controller has responded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AlterationOutcome {
    /// The change is no longer pending, whether or not the new in-sync set was accepted. The high watermark may be able
    /// to advance now.
    Settled,
    /// The controller returned a temporary error. The leader resends the ISR change after a back-off.
    Again,
    /// Nothing to do: either the next metadata image will show the result, or the response is for an ISR change that is
    /// no longer pending.
    Nothing,
}

/// What the leader does when the controller answers a proposed ISR change with an error.
pub(crate) enum Verdict {
    Withdraw,
    AwaitImage,
    Retry,
}

pub(crate) fn verdict(error: ErrorCode) -> Verdict {
    match error {
        ErrorCode::IneligibleReplica => Verdict::Withdraw,
        ErrorCode::UnknownTopicOrPartition
        | ErrorCode::UnknownTopicId
        | ErrorCode::FencedLeaderEpoch
        | ErrorCode::InvalidUpdateVersion
        | ErrorCode::InvalidRequest
        | ErrorCode::NewLeaderElected => Verdict::AwaitImage,
        _ => Verdict::Retry,
    }
}
