//! Verifies a replica before a reassignment removes the others, which may have the only intact copy of a batch. The
//! controller waits for the report (decision 0045).

use actor::event::Level;
use actor::message::Message;
use metadata::controller::LogReport;
use protocol::extensions::repair::State;

use super::Repairs;
use crate::cluster::PartitionState;
use crate::partitions::{Partition, Partitions};
use crate::runtime::{Timer, Turn};

const POLL_MS: i64 = 100;

impl Repairs {
    pub(super) fn watch_shrinking(&mut self, turn: &mut Turn, partition: &Partition, state: &PartitionState) {
        if !state.is_shrinking() || state.removing_replicas.contains(&partition.replica.node.0) {
            self.shrinking.remove(&partition.id);
            return;
        }
        if self.shrinking.insert(partition.id, false).is_none() {
            self.scan.request(turn, partition.id);
            turn.log(
                Level::Info,
                format!("{}: this replica is verified before the others are removed", partition.name()),
            );
        }
        turn.timers.set_if_unset(Timer::Shrinking, turn.after_ms(POLL_MS));
    }

    /// Called for `Timer::Shrinking`.
    pub fn report_verified(&mut self, turn: &mut Turn, partitions: &Partitions) {
        let mut shrinking = std::mem::take(&mut self.shrinking);
        shrinking.retain(|id, _| partitions.get(id).is_some_and(|partition| !partition.offline));
        let mut reports = Vec::new();
        for (id, is_reported) in shrinking.iter_mut().filter(|(_, is_reported)| !**is_reported) {
            // Without a leader, a report has another meaning. Damage that no replica can repair is no reason to wait.
            if let Some(partition) = partitions.get(id).filter(|partition| partition.check_epoch(-1).is_ok())
                && self.scan.is_verified(id)
                && !matches!(self.state_of(partition), State::Repairing | State::Waiting)
            {
                *is_reported = true;
                reports.push(LogReport {
                    id: *id,
                    leader_epoch: partition.replica.leader_epoch.0,
                    log: None,
                });
            }
        }
        if !reports.is_empty() {
            turn.send_quorum(Message::LogReports(reports));
        }
        if shrinking.values().any(|is_reported| !is_reported) {
            turn.timers.set(Timer::Shrinking, turn.after_ms(POLL_MS));
        }
        self.shrinking = shrinking;
    }
}
