//! Describes a pending write: the state changes to apply when it is committed, and the follow-up action to run when it
//! is committed or fails.

use std::collections::BTreeMap;

use bytes::Bytes;
use protocol::Str;

use super::io::Response;
use super::offsets::CommittedOffset;
use super::share::ShareTask;

use crate::runtime::{self, Token};

pub(crate) type PendingWrite = runtime::PendingWrite<Change, Completion>;
pub(crate) type PendingWrites = runtime::PendingWrites<Change, Completion>;

/// The change that one record makes when it is committed. A write has one `Change` for each record.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Change {
    /// The record changes nothing, because the group already had the new state when it wrote the record.
    Nothing,
    Offset {
        group: Str,
        topic: Str,
        partition: i32,
        offset: CommittedOffset,
    },
    OffsetRemoved {
        group: Str,
        topic: Str,
        partition: i32,
    },
    /// Removes the group, unless its generation has changed since. A member may join while the tombstone is being
    /// written, and the group then lives on.
    GroupRemoved {
        group: Str,
        generation: i32,
    },
}

impl Change {
    /// Returns the group id if this change is an offset commit.
    pub fn committing_group(&self) -> Option<&Str> {
        if let Change::Offset { group, .. } = self { Some(group) } else { None }
    }
}

/// What to do once a write is committed or has failed.
#[derive(Debug, Default)]
pub(crate) enum Completion {
    #[default]
    Nothing,
    Reply(Token, Response),
    /// The write stores the group leader's assignment. The members get their partitions if the group is still in
    /// `generation`.
    Assign {
        group: Str,
        generation: i32,
        assignments: BTreeMap<Str, Bytes>,
    },
    /// The first record of a group that a join has created. If it cannot be written, the group is removed.
    NewGroup {
        group: Str,
    },
    /// The write says which states a share group is about to create or delete. The task starts when it is committed,
    /// and the reply leaves.
    ShareTask(Box<(ShareTask, Option<(Token, Response)>)>),
    /// A static member rejoined and got a new member id (KIP-345).
    StaticMember(Box<StaticReplacement>),
}

/// A static member's new id, together with its old state, which is restored if the record cannot be written.
#[derive(Debug)]
pub(crate) struct StaticReplacement {
    pub group: Str,
    pub instance_id: Str,
    pub old_member_id: Str,
    pub new_member_id: Str,
    pub old_leader: Option<Str>,
    pub old_protocols: Vec<(Str, Bytes)>,
    pub old_rebalance_timeout_ms: i32,
    pub old_session_timeout_ms: i32,
}
