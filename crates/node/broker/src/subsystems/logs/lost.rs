//! Replicas whose log may be in a log directory that was unavailable at the start. They are not created again in
//! another directory, because the cluster would assume that they still have their records. They are offline, and other
//! brokers lead their partitions, until the directory works again or is removed from `log.dirs`.

use std::collections::BTreeSet;

use actor::event::Level;
use metadata::image::{Partition, UNASSIGNED, is_reserved_directory};
use types::{TopicIdPartition, Uuid};

use super::LogDirectories;
use crate::runtime::Turn;

#[derive(Default)]
pub(crate) struct Lost {
    partitions: BTreeSet<TopicIdPartition>,
    /// False until the first metadata image has been applied. Partitions that first appear in a later image are new, so
    /// their logs cannot be in a directory that was unavailable at startup.
    has_image: bool,
}

impl Lost {
    pub fn on_image(&mut self) {
        self.has_image = true;
    }
}

impl LogDirectories<'_> {
    /// Whether the log of this replica may be in an unavailable directory. The replica has no open log;
    /// `recorded` is the directory that the controller has on record.
    pub fn is_lost(
        &mut self,
        turn: &mut Turn,
        id: TopicIdPartition,
        state: &Partition,
        recorded: Uuid,
    ) -> bool {
        if self.cluster.node.unusable_log_directories.is_empty() {
            return false;
        }
        let (is_found, is_online) =
            (self.logs.found.contains_key(&id), self.logs.directories.index_of(recorded).is_some());
        let is_lost = match recorded {
            // The log is in an unavailable directory. If another directory has a log too, that one is an old copy.
            recorded if !is_online && !is_reserved_directory(recorded) => true,
            _ if is_found => false,
            // Despite the controller's record, the log may be in the unavailable directory. The node may have created
            // the replica there, or cancelled a move out of there, and then stopped before it could tell the
            // controller.
            recorded if is_online || recorded == UNASSIGNED => {
                let is_old = !self.logs.lost.has_image || self.logs.lost.partitions.contains(&id);
                is_old && may_be_elected(state, self.cluster.node.node_id.0)
            }
            // The metadata names no usable directory for this replica, so assume that its log is in an unavailable one.
            _ => true,
        };
        match is_lost {
            true if self.logs.lost.partitions.insert(id) => self.log_lost(turn, id),
            true => {}
            false => drop(self.logs.lost.partitions.remove(&id)),
        }
        is_lost
    }

    fn log_lost(&self, turn: &mut Turn, id: TopicIdPartition) {
        let topic = self.cluster.topic_by_id(id.topic_id);
        let name = topic.map_or_else(String::new, |topic| topic.name().to_string());
        let text = format!(
            "{name}-{} is offline: its log may be in an unavailable log directory. Repair the directory, or \
             remove it from log.dirs, then restart the broker",
            id.partition
        );
        turn.log(Level::Warning, text);
    }
}

/// True if this replica could be elected leader on the assumption that it still has its records: it is in the ISR, the
/// eligible leader replicas (ELR), or the last known ELR.
fn may_be_elected(state: &Partition, node: i32) -> bool {
    let lists = [&state.in_sync_replicas, &state.eligible_leader_replicas, &state.last_known_elr];
    lists.into_iter().any(|list| list.contains(&node))
}
