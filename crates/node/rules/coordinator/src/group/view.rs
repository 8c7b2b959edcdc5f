//! A read-only view of the groups for metrics and tools. It copies nothing.

use protocol::Str;

use super::coordinator::GroupCoordinator;
use super::entry::Group;

/// One group and its committed offsets.
#[derive(Clone, Copy, Debug)]
pub struct GroupView<'a> {
    pub id: &'a Str,
    /// The group's state, as `DescribeGroups` reports it.
    pub state: &'static str,
    /// The group type: `classic`, `consumer`, `streams` or `share`.
    pub protocol: &'static str,
    pub members: usize,
    group: &'a Group,
}

impl<'a> GroupView<'a> {
    /// Topic, partition, and the offset of the next record to be read. An abandoned group has none, so that its lag
    /// raises no alert.
    pub fn offsets(self) -> impl Iterator<Item = (&'a Str, i32, i64)> {
        let offsets = (!self.group.is_abandoned()).then(|| self.group.offsets.iter()).into_iter().flatten();
        offsets.map(|(topic, partition, committed)| (topic, partition, committed.offset.0))
    }
}

/// Counters of group coordinator events, for metrics.
#[derive(Clone, Copy, Debug, Default)]
pub struct Counts {
    pub classic_rebalances: u64,
    pub consumer_rebalances: u64,
    pub streams_rebalances: u64,
    pub share_rebalances: u64,
    pub offset_commits: u64,
    pub offset_expirations: u64,
    pub offset_deletions: u64,
}

impl GroupCoordinator {
    /// The counts since the last call.
    pub fn take_counts(&mut self) -> Counts {
        std::mem::take(&mut self.groups.counts)
    }

    pub fn committed_offset(&self, group: &Str, topic: &str, partition: i32) -> Option<i64> {
        Some(self.groups.by_id.get(group)?.offsets.get(topic, partition)?.offset.0)
    }

    /// All groups of the partition, ordered by id.
    pub fn views(&self) -> impl Iterator<Item = GroupView<'_>> {
        self.groups.by_id.iter().map(|(id, group)| GroupView {
            id,
            state: group.state_name(),
            protocol: group.type_name(),
            members: group.member_count(),
            group,
        })
    }
}
