//! Share groups, which this broker does not serve. A log written by Apache Kafka may hold them. Only the keys of their
//! records are kept: enough to list such a group, to leave it alone, and to delete it when it is empty.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use bytes::Bytes;
use protocol::{ErrorCode, Str};
use types::Uuid;

use super::journal::Edit;
use super::modern::ModernGroup;
use super::offsets::Committer;
use super::turn::GroupTurn;
use crate::runtime::WriteRecord;

pub(crate) const SHARE_RECORD_TYPES: RangeInclusive<i16> = 10..=15;
/// The record type for a member of a share group.
pub(crate) const SHARE_MEMBER: i16 = 10;

#[derive(Debug, Default)]
pub(crate) struct UnservedGroup {
    /// The keys of the group's live records. Each is mapped to true if the record describes a member.
    keys: BTreeMap<Bytes, bool>,
    members: usize,
}

impl UnservedGroup {
    pub fn insert(&mut self, key: &Bytes, is_member: bool) {
        let before = self.keys.insert(Bytes::copy_from_slice(key), is_member);
        if before.is_none() && is_member {
            self.members += 1;
        }
    }

    pub fn remove(&mut self, key: &Bytes) {
        if self.keys.remove(key) == Some(true) {
            self.members -= 1;
        }
    }

    pub fn is_unused(&self) -> bool {
        self.keys.is_empty()
    }
}

impl ModernGroup for UnservedGroup {
    fn type_name(&self) -> &'static str {
        "share"
    }

    fn state_name(&self) -> &'static str {
        if self.members > 0 { "Stable" } else { "Empty" }
    }

    fn member_count(&self) -> usize {
        self.members
    }

    /// A share group's subscriptions are not known, so every topic counts as subscribed as long as the group has
    /// members.
    fn is_subscribed_to(&self, _topic: &str) -> bool {
        self.members > 0
    }

    fn append_tombstones(&self, records: &mut Vec<WriteRecord>) {
        records.extend(self.keys.keys().rev().map(|key| WriteRecord { key: key.clone(), value: None }));
    }

    fn validate_commit(&self, committer: &Committer, _version: i16) -> Result<(), ErrorCode> {
        let is_allowed = committer.generation < 0 && (committer.is_transactional || self.members == 0);
        if is_allowed { Ok(()) } else { Err(ErrorCode::UnknownMemberId) }
    }

    fn validate_commit_of(&self, _: &Committer, _: (&str, Uuid), _: i32) -> Result<(), ErrorCode> {
        Ok(())
    }

    fn validate_fetch(&self, _member_id: Option<&Str>, _member_epoch: i32) -> Result<(), ErrorCode> {
        Ok(())
    }

    fn on_loaded(&mut self, _turn: &GroupTurn) {}

    fn timer_us(&self) -> Option<u64> {
        None
    }

    fn on_timer(&mut self, _edit: &mut Edit, _turn: &mut GroupTurn) {}
}
