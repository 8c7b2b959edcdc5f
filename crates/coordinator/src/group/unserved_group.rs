//! Groups of protocols that this broker does not serve (share, streams). A log written by Apache Kafka
//! may hold them. Only the keys of their records are kept: enough to list such a group, to leave it alone, and to
//! delete it when it is empty.

use std::collections::BTreeMap;

use bytes::Bytes;
use protocol::{ErrorCode, Str};
use types::Uuid;

use super::journal::Edit;
use super::modern::ModernGroup;
use super::offsets::Committer;
use super::turn::GroupTurn;
use crate::runtime::WriteRecord;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GroupType {
    Share,
    Streams,
}

impl GroupType {
    /// The group type to which a record type belongs, and whether each such record stands for a member.
    pub fn of_record(record_type: i16) -> Option<(GroupType, bool)> {
        match record_type {
            10..=15 => Some((GroupType::Share, record_type == 10)),
            17..=23 => Some((GroupType::Streams, record_type == 19)),
            _ => None,
        }
    }

    /// The name in ListGroups.
    pub fn name(self) -> &'static str {
        match self {
            GroupType::Share => "share",
            GroupType::Streams => "streams",
        }
    }
}

#[derive(Debug)]
pub(crate) struct UnsupportedGroup {
    pub group_type: GroupType,
    /// The keys of all records that no tombstone has removed, and whether each record stands for a member.
    keys: BTreeMap<Bytes, bool>,
    members: usize,
}

impl UnsupportedGroup {
    pub fn new(group_type: GroupType) -> UnsupportedGroup {
        UnsupportedGroup { group_type, keys: BTreeMap::new(), members: 0 }
    }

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

impl ModernGroup for UnsupportedGroup {
    fn type_name(&self) -> &'static str {
        self.group_type.name()
    }

    fn state_name(&self) -> &'static str {
        if self.members > 0 { "Stable" } else { "Empty" }
    }

    fn member_count(&self) -> usize {
        self.members
    }

    /// The subscriptions are not known, so every topic counts as subscribed.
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
