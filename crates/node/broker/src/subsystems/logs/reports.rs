//! Reports the logs of leaderless partitions, so that the controller can elect the most complete replica.
//!
//! A missing log is not created while its partition has no leader. An empty log that was created then could not be told,
//! after another restart, from a log to which nothing was ever committed.

use std::collections::BTreeSet;

use actor::message::Message;
use metadata::controller::{LogEnd, LogReport};
use metadata::image::{NO_LEADER, Partition, is_reserved_directory};
use types::{TopicIdPartition, Uuid};

use super::{LogDirectories, Logs};
use crate::runtime::Turn;

#[derive(Default)]
pub(crate) struct Reports {
    /// The replicas whose log will be created when their partition has a leader.
    pub deferred: BTreeSet<TopicIdPartition>,
    unsent: Vec<LogReport>,
}

/// A single replica is elected whatever its log holds.
fn needs_report(state: &Partition) -> bool {
    state.leader == NO_LEADER && state.replicas.len() > 1
}

impl LogDirectories<'_> {
    /// Whether the log of this replica, which is not open, must not be created yet. If so, reports that there is none.
    /// `recorded` is the directory that the controller has on record.
    pub fn defer_log(&mut self, id: TopicIdPartition, state: &Partition, recorded: Uuid) -> bool {
        if !needs_report(state) || self.logs.found.contains_key(&id) {
            self.logs.reports.deferred.remove(&id);
            return false;
        }
        self.logs.reports.deferred.insert(id);
        // The replica must be electable without a log, in case that no other replica has one.
        let is_replaced =
            !is_reserved_directory(recorded) && self.logs.directories.index_of(recorded).is_none();
        if is_replaced && let Some(directory) = self.directory_for(recorded) {
            self.logs.request_directory_assignment(id, directory);
        }
        self.logs.reports.unsent.push(LogReport { id, leader_epoch: state.leader_epoch, log: None });
        true
    }

    /// Reports the end of an open log if its partition has no leader. The replica must have stopped fetching.
    pub fn report_log(&mut self, id: TopicIdPartition, state: &Partition) {
        if !needs_report(state) {
            return;
        }
        let Some(partition) = self.partitions.get(&id).filter(|partition| !partition.offline) else { return };
        let end_offset = partition.log.log_end_offset().0;
        let uncertain = partition.log.stored.first_uncertain_offset();
        let lost_end =
            partition.log.stored.lost_end().map(|end| end.0).filter(|lost_end| *lost_end > end_offset);
        let epochs = partition.log.stored.epochs().entries();
        let last_epochs = epochs.iter().skip(epochs.len().saturating_sub(LogEnd::EPOCHS_MAX));
        let log = LogEnd {
            end_offset,
            gapless_offset: uncertain.map_or(end_offset, |offset| offset.0.min(end_offset)),
            epochs: last_epochs.map(|(epoch, start)| (epoch.0, start.0)).collect(),
            lost_end: lost_end.or(partition.log.stored.lacks_segments().then_some(end_offset)),
        };
        self.logs.reports.unsent.push(LogReport { id, leader_epoch: state.leader_epoch, log: Some(log) });
    }
}

impl Logs {
    pub fn send_log_reports(&mut self, turn: &mut Turn) {
        if !self.reports.unsent.is_empty() {
            turn.send_quorum(Message::LogReports(std::mem::take(&mut self.reports.unsent)));
        }
    }
}
