//! Invariant: after a planned change of leaders, the successor has every record that its predecessor has acknowledged
//! with `acks=1`, also one whose acknowledgement is still on its way.

use std::collections::BTreeMap;

use metadata::image::MetadataImage;
use types::TopicIdPartition;

use crate::replicas::PartitionState;
use crate::world::{MachineIndex, SECOND, World};

struct Leadership {
    leader: Option<MachineIndex>,
    since: u64,
    acknowledged_end: i64,
    /// The log end offset of the successor when it was elected, if that was planned.
    handed_over_end: Option<i64>,
}

impl Leadership {
    fn check(&self, id: TopicIdPartition) -> Result<(), String> {
        match self.handed_over_end {
            Some(end) if end < self.acknowledged_end => Err(format!(
                "{id}: node {:?} has acknowledged up to offset {}, but its planned successor ends at {end}",
                self.leader, self.acknowledged_end
            )),
            _ => Ok(()),
        }
    }
}

/// The leaderships of each partition, oldest first.
#[derive(Default)]
pub struct PlannedElections(BTreeMap<TopicIdPartition, Vec<Leadership>>);

impl PlannedElections {
    pub fn on_acknowledged(
        &mut self,
        id: TopicIdPartition,
        machine: Option<MachineIndex>,
        sent_at: u64,
        end: i64,
    ) -> Result<(), String> {
        // Only the newest two are looked at, so that the node cannot have led twice since the request.
        let mut recent = self.0.entry(id).or_default().iter_mut().rev().take(2);
        let Some(leadership) = recent
            .find(|leadership| leadership.leader == machine)
            .filter(|leadership| leadership.since < sent_at)
        else {
            return Ok(());
        };
        leadership.acknowledged_end = end.max(leadership.acknowledged_end);
        leadership.check(id)
    }
}

impl World {
    /// Called with a partition's state in the newest image, before the model has it.
    pub fn check_planned_election(
        &mut self,
        id: TopicIdPartition,
        after: &PartitionState,
        image: &MetadataImage,
    ) {
        let before = self.model.partitions.get(&id);
        if before.is_some_and(|before| before.leader_epoch == after.leader_epoch) {
            return;
        }
        let planned = before.and_then(|before| self.planned_change(id, before, after, image));
        let leaderships = self.model.planned_elections.0.entry(id).or_default();
        if let (Some(last), Some((kind, end))) = (leaderships.last_mut(), planned) {
            last.handed_over_end = Some(end);
            self.model.violations.extend(last.check(id).err());
            if last.acknowledged_end > 0 {
                self.coverage.count("handover after acks=1", kind);
            }
        }
        leaderships.push(Leadership {
            leader: after.leader,
            since: self.now,
            acknowledged_end: 0,
            handed_over_end: None,
        });
    }

    /// The kind of the change and the log end offset of the successor, unless a fault has caused it.
    fn planned_change(
        &self,
        id: TopicIdPartition,
        before: &PartitionState,
        after: &PartitionState,
        image: &MetadataImage,
    ) -> Option<(&'static str, i64)> {
        let old = before.leader?;
        let new = after.leader.filter(|new| *new != old)?;
        let broker = image.cluster.broker(old as i32 + 1)?;
        let has_logs = self.model.is_live(id.topic_id)
            && self.model.survival.is_sure(&id)
            && !self.machines[old].disk_failed();
        let is_demoted =
            self.model.sick_nodes.was_demoted_since(broker.id, self.now.saturating_sub(10 * SECOND));
        if !has_logs || is_demoted || after.leader_epoch != before.leader_epoch + 1 {
            return None;
        }
        let kind = if broker.is_active() && after.in_sync.contains(&old) {
            "election"
        } else if broker.is_active() && !after.replicas.contains(&old) && !before.adding.contains(&old) {
            "reassignment"
        } else if broker.in_controlled_shutdown && self.model.faults_ended && self.now > self.model.settled_at
        {
            "shutdown"
        } else {
            return None;
        };
        Some((kind, self.replica_log(new, &id)?.end_offset().0))
    }
}
