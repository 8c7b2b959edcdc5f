//! Takes this broker's reports on the logs of leaderless and shrinking partitions to the active controller. Reports travel with
//! heartbeats, because a controller cannot always reach a broker. They are not acknowledged: they are repeated until
//! the partition has a leader, or has shrunk.

use std::collections::{BTreeMap, BTreeSet};

use actor::peers::HeaderTags;
use actor::turn::Turn;
use metadata::controller::{Controller, LogReport};
use metadata::image::Topics;
use protocol::extensions::heartbeat::logs::{LOSSES_TAG, REPORTS_MAX, TAG, encode, encode_losses};
use types::{LeaderEpoch, TopicIdPartition};

use super::LocalBroker;
use crate::subsystems::images::Images;

/// The shortest time after which heartbeats repeat the reports.
const REPEAT_US: u64 = 1_000_000;

#[derive(Debug, Default)]
pub(super) struct LogReports {
    reports: BTreeMap<TopicIdPartition, LogReport>,
    unsent: BTreeSet<TopicIdPartition>,
    /// The quorum's epoch and the broker epoch for which `unsent` holds.
    receiver: Option<(LeaderEpoch, i64)>,
    repeat_at_us: u64,
}

impl LogReports {
    fn forget_outdated(&mut self, topics: &Topics) {
        self.reports.retain(|id, report| {
            let partition = topics.partition(id.topic_id, id.partition);
            partition.is_some_and(|now| now.awaits_log_reports(report.leader_epoch))
        });
    }

    fn take_unsent(&mut self, count_max: usize) -> Vec<LogReport> {
        let ids = std::iter::from_fn(|| self.unsent.pop_first());
        ids.filter_map(|id| self.reports.get(&id).cloned()).take(count_max).collect()
    }
}

impl LocalBroker {
    pub fn on_log_reports(&mut self, reports: Vec<LogReport>) {
        for report in reports {
            self.log_reports.unsent.insert(report.id);
            self.log_reports.reports.insert(report.id, report);
        }
    }

    /// Passes new reports to the controller on this node, or has the next heartbeat sent early.
    pub fn poll_log_reports(&mut self, epoch: LeaderEpoch, images: &Images, active: Option<&mut Controller>) {
        let Some(broker_epoch) = self.epoch() else { return };
        if self.log_reports.reports.is_empty() {
            return;
        }
        let receiver = Some((epoch, broker_epoch));
        if std::mem::replace(&mut self.log_reports.receiver, receiver) != receiver {
            self.repeat_log_reports(images);
        }
        if self.log_reports.unsent.is_empty() {
            return;
        }
        match active {
            Some(controller) => {
                self.log_reports.forget_outdated(&images.head().topics);
                let reports = self.log_reports.take_unsent(usize::MAX);
                controller.on_log_reports(self.node.node_id.0, broker_epoch, reports);
            }
            None => self.send_soon(),
        }
    }

    fn repeat_log_reports(&mut self, images: &Images) {
        self.log_reports.forget_outdated(&images.head().topics);
        self.log_reports.unsent = self.log_reports.reports.keys().copied().collect();
    }

    pub(super) fn add_log_reports(&mut self, tags: &mut HeaderTags, images: &Images, turn: &Turn<'_>) {
        if self.log_reports.unsent.is_empty() && self.log_reports.repeat_at_us <= turn.now.monotonic_us {
            self.repeat_log_reports(images);
        }
        let reports = self.log_reports.take_unsent(REPORTS_MAX);
        if !reports.is_empty() {
            self.log_reports.repeat_at_us = turn.now.monotonic_us.saturating_add(REPEAT_US);
            tags.insert(TAG, encode(&reports));
            let losses = encode_losses(&reports);
            if !losses.is_empty() {
                tags.insert(LOSSES_TAG, losses);
            }
        }
    }
}
