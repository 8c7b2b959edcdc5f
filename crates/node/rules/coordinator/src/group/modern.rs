//! The common trait of groups whose assignment the broker computes: consumer groups (KIP-848), share groups (KIP-932)
//! and streams groups (KIP-1071). Kafka calls them modern groups. The code for listing, deletion, offsets and timers uses
//! only this trait.

use protocol::{ErrorCode, Str};
use types::Uuid;

use super::journal::Edit;
use super::offsets::Committer;
use super::turn::GroupTurn;
use crate::runtime::WriteRecord;

pub(crate) trait ModernGroup {
    /// The group type in ListGroups, which is also the protocol type.
    fn type_name(&self) -> &'static str;

    fn state_name(&self) -> &'static str;

    fn member_count(&self) -> usize;

    fn is_subscribed_to(&self, topic: &str) -> bool;

    /// Appends the tombstones of all records of the group, in an order that Kafka can load.
    fn append_tombstones(&self, records: &mut Vec<WriteRecord>);

    /// Checks that the client may commit offsets at all. `version` is the version of its request.
    fn validate_commit(&self, committer: &Committer, version: i16) -> Result<(), ErrorCode>;

    /// Checks one partition of a commit that `validate_commit` has accepted. An error refuses the whole request.
    fn validate_commit_of(
        &self,
        committer: &Committer,
        topic: (&str, Uuid),
        partition: i32,
    ) -> Result<(), ErrorCode>;

    fn validate_fetch(&self, member_id: Option<&Str>, member_epoch: i32) -> Result<(), ErrorCode>;

    /// Called after the group is loaded from the log. Starts every member's timeouts, which the log does not store.
    fn on_loaded(&mut self, turn: &GroupTurn);

    /// When the coordinator calls `on_timer`, in monotonic microseconds.
    fn timer_us(&self) -> Option<u64>;

    /// Runs the timeouts that are due. Afterwards `timer_us` must be in the future.
    fn on_timer(&mut self, edit: &mut Edit, turn: &mut GroupTurn);
}

/// An error with the text that the client shows to its user.
#[derive(Debug, PartialEq)]
pub(crate) struct Refusal {
    pub error: ErrorCode,
    pub message: String,
}

impl Refusal {
    pub fn new(error: ErrorCode, message: impl Into<String>) -> Refusal {
        Refusal { error, message: message.into() }
    }
}

impl From<Refusal> for ErrorCode {
    fn from(refusal: Refusal) -> ErrorCode {
        refusal.error
    }
}
