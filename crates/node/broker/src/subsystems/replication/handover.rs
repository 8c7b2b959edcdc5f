//! Lets the followers fetch the records with `acks=1` before this broker gives up a leadership (decision 0033).

use actor::event::Level;
use actor::message::Message;
use balancer::state::Handover;
use metadata::image::MetadataImage;
use types::NodeId;

use super::Replication;
use crate::partitions::{Partition, Partitions};
use crate::runtime::{Timer, Turn};

/// The controller looks for timeouts once per second, and its cancellation has to arrive.
const CANCELLATION_MS: i64 = 2000;
const CHECK_INTERVAL_MS: i64 = 5;

impl Partition {
    pub(crate) fn update_handover(&mut self, turn: &Turn, image: &MetadataImage, is_shutting_down: bool) {
        let successor = image.balancer_state().successor(self.id, self.replica.leader_epoch.0);
        self.replica
            .set_successor(successor.map(NodeId), turn.after_ms(Handover::TIMEOUT_MS + CANCELLATION_MS));
        if is_shutting_down {
            self.replica.begin_shutdown();
        }
    }
}

impl Replication {
    pub fn prepare_shutdown(&mut self, turn: &mut Turn, partitions: &mut Partitions) {
        self.shutdown_deadline_us = Some(turn.after_ms(Handover::TIMEOUT_MS));
        for slot in partitions.all_slots() {
            if let Some(partition) = partitions.at_mut(slot) {
                partition.replica.begin_shutdown();
            }
        }
        self.check_shutdown(turn, partitions);
    }

    pub fn check_shutdown(&mut self, turn: &mut Turn, partitions: &Partitions) {
        let online = || partitions.iter().filter(|partition| !partition.offline);
        let awaits_follower =
            |partition: &Partition| partition.replica.awaits_followers(turn.now.monotonic_us);
        if Some(turn.now.monotonic_us) < self.shutdown_deadline_us && online().any(awaits_follower) {
            return turn.timers.set(Timer::ShutdownCheck, turn.after_ms(CHECK_INTERVAL_MS));
        }
        for partition in online() {
            let Some(offsets) = partition.replica.offsets_at_risk() else { continue };
            let text = format!(
                "{}: this leader stops before its followers have fetched offsets {} to {}. Records with acks=1 among them \
                 may be lost if another replica takes over",
                partition.name(),
                offsets.start,
                offsets.end.plus(-1)
            );
            turn.log(Level::Warning, text);
        }
        turn.send_quorum(Message::ShutdownPrepared);
    }
}
