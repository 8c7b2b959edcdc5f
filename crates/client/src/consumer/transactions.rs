//! What a consumer needs if a transactional producer commits its offsets.

use protocol::Str;

use super::{Consumer, GroupProtocol, Position};
use crate::Error;

/// The membership under which a consumer has read its records. With it, the group's coordinator refuses the offsets of
/// a member that has lost its partitions (KIP-447).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupMetadata {
    pub(crate) group_id: Str,
    pub(crate) generation: i32,
    pub(crate) member_id: Str,
    pub(crate) instance_id: Option<Str>,
}

impl Consumer {
    /// The membership for `Transaction::send_offsets`. It is valid for the records of the last `poll`. Returns an error
    /// if auto-commit is on, because that would commit the offsets of aborted transactions.
    pub fn group_metadata(&self) -> Result<GroupMetadata, Error> {
        let group = self.group()?;
        if self.config.auto_commit {
            let text =
                "A consumer whose offsets are committed in transactions needs enable.auto.commit=false.";
            return Err(Error::Config(text.to_owned()));
        }
        let member = match self.config.group_protocol {
            // The group's current identity would be wrong. It is empty after the member was removed, and a coordinator
            // accepts offsets with an empty identity without any check.
            GroupProtocol::Classic => self.assigned_as.clone(),
            // The epoch can rise between two polls. The member keeps its partitions then, because only a poll releases
            // partitions or joins again.
            GroupProtocol::Consumer => Some(group.identity()).filter(|member| member.generation >= 0),
        };
        let member = member.as_ref().filter(|_| self.subscription.is_group());
        Ok(GroupMetadata {
            group_id: group.id.clone(),
            generation: member.map_or(-1, |member| member.generation),
            member_id: member.map(|member| member.member_id.clone()).unwrap_or_default(),
            instance_id: member.and_then(|_| group.instance_id()),
        })
    }

    /// Moves all partitions back to their committed offsets, so that the records of an aborted transaction are read
    /// again. A partition without a committed offset follows `auto.offset.reset`.
    pub fn seek_to_committed(&mut self) {
        for position in self.positions.values_mut() {
            let paused = position.paused;
            *position = Position::default();
            position.paused = paused;
        }
        self.revoked.clear();
        self.fetcher.buffered.clear();
        self.rest.clear();
    }
}
