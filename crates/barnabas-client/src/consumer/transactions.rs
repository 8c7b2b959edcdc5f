//! Consumer support for committing offsets through a transactional producer.

use protocol::Str;

use super::{Consumer, GroupProtocol, Position};
use crate::Error;

/// Identifies the group membership under which a consumer read its records. The group coordinator uses it to reject
/// offset commits from a member that has since lost its partitions (KIP-447).
///
/// ```
/// # use barnabas_client::*;
/// # async fn example(consumer: Consumer, mut transaction: Transaction<'_>) -> Result<(), Box<dyn std::error::Error>> {
/// let member: GroupMetadata = consumer.group_metadata()?;
/// transaction.send_offsets(&consumer.positions(), &member).await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupMetadata {
    pub(crate) group_id: Str,
    pub(crate) generation: i32,
    pub(crate) member_id: Str,
    pub(crate) instance_id: Option<Str>,
}

impl GroupMetadata {
    /// For a program that speaks a group protocol itself. `generation` is the generation or the member epoch.
    pub fn new(group_id: &str, member_id: &str, generation: i32, instance_id: Option<&str>) -> GroupMetadata {
        let instance_id = instance_id.map(Str::from);
        GroupMetadata { group_id: group_id.into(), generation, member_id: member_id.into(), instance_id }
    }
}

impl Consumer {
    /// Returns the group metadata to pass to `Transaction::send_offsets` for the records of the last `poll`. Fails if
    /// auto-commit is enabled, because auto-commit would commit the offsets even if the transaction is aborted.
    pub fn group_metadata(&self) -> Result<GroupMetadata, Error> {
        let group = self.group()?;
        if self.config.auto_commit {
            let text =
                "A consumer whose offsets are committed in transactions needs enable.auto.commit=false.";
            return Err(Error::Config(text.to_owned()));
        }
        let member = match self.config.group_protocol {
            // Use the identity under which the partitions were assigned, not the current identity. The current identity
            // becomes empty when the member is removed from the group, and the coordinator accepts offsets with an
            // empty identity without any check.
            GroupProtocol::Classic => self.assigned_as.clone(),
            // Use the latest member epoch, which may have increased since the last poll. The member still has the same
            // partitions, because only a poll releases partitions or rejoins.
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
        self.release_revoked();
        self.track_positions();
        self.fetcher.forget_all();
    }
}
