//! Keeps the log of a share coordinator short: renews old snapshots, removes the state of deleted topics, and prunes
//! the records that later snapshots replace. An idle coordinator writes nothing.

use super::coordinator::{ShareCoordinator, after_ms};
use super::io::{Context, Effects, Prune};
use super::records::{Key, Record};

/// The most records in one write. With the longest group ids they fill 1 MB.
const RECORDS_MAX: usize = 32;

/// Times are in monotonic microseconds.
#[derive(Debug, Default)]
pub(super) struct Maintenance {
    snapshots_at_us: Option<u64>,
    prune_at_us: Option<u64>,
    /// What could be pruned one interval ago. The wait gives the driver time to flush the newer records.
    previous: Option<Prune>,
}

impl Maintenance {
    pub fn on_write(&mut self, context: &Context<'_>) {
        self.snapshots_at_us.get_or_insert(after_ms(context, context.config.cold_snapshot_interval_ms));
        self.prune_at_us.get_or_insert(after_ms(context, context.config.prune_interval_ms));
    }

    pub fn next_deadline(&self) -> Option<u64> {
        self.snapshots_at_us.into_iter().chain(self.prune_at_us).min()
    }
}

impl ShareCoordinator {
    /// Removes the state of the topics that do not exist.
    pub fn on_topics_deleted(&mut self, context: &mut Context<'_>, effects: &mut Effects) {
        self.apply_appended();
        let deleted = self.states.keys().filter(|(_, id)| context.topics.name(id.topic_id).is_none());
        let tombstones = deleted.map(|key| (key.clone(), Record::Tombstone)).collect();
        self.write_in_pieces(tombstones, context, effects);
    }

    pub(super) fn maintain(&mut self, context: &Context<'_>, effects: &mut Effects) {
        let is_due = |at_us: &mut u64| *at_us <= context.now.monotonic_us;
        if self.maintenance.prune_at_us.take_if(is_due).is_some() {
            let snapshots = self.states.values().filter_map(|state| state.snapshot_offset);
            let prune =
                Prune { before: snapshots.min().unwrap_or(self.committed_end), needs: self.committed_end };
            effects.messages.extend(self.maintenance.previous.replace(prune));
            self.maintenance.prune_at_us = Some(after_ms(context, context.config.prune_interval_ms));
        }
        if self.maintenance.snapshots_at_us.take_if(is_due).is_some() {
            self.renew_snapshots(context, effects);
        }
    }

    fn renew_snapshots(&mut self, context: &Context<'_>, effects: &mut Effects) {
        let (now_ms, interval_ms) = (context.now.wall_ms, context.config.cold_snapshot_interval_ms);
        let mut records = Vec::new();
        for (key, state) in &self.states {
            if context.topics.name(key.1.topic_id).is_none() {
                records.push((key.clone(), Record::Tombstone));
            } else if !(0..interval_ms.into()).contains(&now_ms.saturating_sub(state.snapshot_ms)) {
                records.push((key.clone(), Record::Snapshot(state.next_snapshot(now_ms))));
            } else if state.updates > 0 {
                self.maintenance.on_write(context);
            }
        }
        self.write_in_pieces(records, context, effects);
    }

    fn write_in_pieces(&mut self, records: Vec<(Key, Record)>, context: &Context<'_>, effects: &mut Effects) {
        let mut records = records.into_iter().peekable();
        while records.peek().is_some() {
            self.write(records.by_ref().take(RECORDS_MAX).collect(), Vec::new(), context, effects);
        }
    }
}
