//! The commands of the share coordinator and their replies. The five requests have one form here, and `messages`
//! converts between the forms.

use protocol::{ApiKey, ErrorCode, Str};
use types::{Offset, TopicIdPartition};

pub use protocol::records::share::share_update_value::StateBatch;

use super::ShareConfig;
use crate::runtime;

pub(super) type Context<'a> = runtime::Context<'a, ShareConfig>;
pub(super) type Effects = runtime::Effects<Reply, Prune>;

/// The key that chooses a share partition's partition of `__share_group_state`.
pub fn key_of(group: &str, partition: &TopicIdPartition) -> String {
    format!("{group}:{}:{}", partition.topic_id, partition.partition)
}

/// Operations of one kind on share partitions of one group.
#[derive(Clone, Debug, PartialEq)]
pub struct Command {
    pub api_key: ApiKey,
    pub group: Str,
    pub operations: Vec<(TopicIdPartition, Operation)>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Operation {
    /// Creates the state, or replaces it. A start offset of -1 leaves the choice to the partition's leader.
    Initialize {
        state_epoch: i32,
        start_offset: i64,
    },
    /// Returns the state, and fences the leaders of earlier epochs.
    Read {
        leader_epoch: i32,
    },
    Write(StateUpdate),
    Delete,
    /// Returns the state without its batches.
    Summarize,
}

impl Operation {
    pub fn api_key(&self) -> ApiKey {
        match self {
            Operation::Initialize { .. } => ApiKey::InitializeShareGroupState,
            Operation::Read { .. } => ApiKey::ReadShareGroupState,
            Operation::Write(_) => ApiKey::WriteShareGroupState,
            Operation::Delete => ApiKey::DeleteShareGroupState,
            Operation::Summarize => ApiKey::ReadShareGroupStateSummary,
        }
    }
}

/// The changes of a share partition, with the epochs of the leader that has made them.
#[derive(Clone, Debug, PartialEq)]
pub struct StateUpdate {
    pub state_epoch: i32,
    pub leader_epoch: i32,
    pub start_offset: i64,
    /// The number of complete offsets at or after the start offset, or -1 if it is not known.
    pub complete_count: i32,
    pub batches: Vec<StateBatch>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Reply {
    pub api_key: ApiKey,
    pub outcomes: Vec<(TopicIdPartition, Outcome)>,
}

/// The result of one operation. Only `Read` and `Summarize` fill in the state.
#[derive(Clone, Debug, PartialEq)]
pub struct Outcome {
    pub error: ErrorCode,
    pub message: Option<Str>,
    pub state_epoch: i32,
    pub leader_epoch: i32,
    pub start_offset: i64,
    pub complete_count: i32,
    pub batches: Vec<StateBatch>,
}

impl From<ErrorCode> for Outcome {
    fn from(error: ErrorCode) -> Outcome {
        Outcome {
            error,
            message: error.is_error().then(|| Str::from_static(error.message())),
            state_epoch: 0,
            leader_epoch: 0,
            start_offset: -1,
            complete_count: -1,
            batches: Vec::new(),
        }
    }
}

/// Asks the driver to delete the start of the coordinator's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Prune {
    pub before: Offset,
    /// The records that replace the deleted ones lie below this offset. They must be on the disk first.
    pub needs: Offset,
}
