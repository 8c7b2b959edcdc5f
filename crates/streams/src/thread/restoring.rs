//! Feeds the stores of restoring and standby tasks from their changelogs. Active tasks come first.

use std::collections::BTreeMap;

use client::raw::PartitionReader;
use client::{TopicPartition, Uuid};

use super::Thread;
use super::tasks::{Phase, Slot};
use crate::instance::Shared;
use crate::rules::restore::{Log, Restoring};
use crate::signal::now_ms;
use crate::{RestoreProgress, RestoreStep, RunError, TaskId};

/// The shortest time between two checkpoints of a task that does not run. Each one costs a write to disk.
const CHECKPOINT_INTERVAL_MIN_MS: i64 = 1000;

/// The changelog of one store, while the store reads it.
pub struct Changelog {
    pub partition: TopicPartition,
    pub store: String,
    is_source: bool,
    restoring: Restoring,
    records: u64,
}

impl Changelog {
    pub fn is_done(&self) -> bool {
        self.restoring.is_done()
    }

    /// How many offsets the store still has to read.
    pub fn lag(&self, reader: &PartitionReader) -> i64 {
        let followed = reader.lag(&self.partition).filter(|_| !self.is_source);
        (self.restoring.end - self.restoring.position).max(followed.unwrap_or(0))
    }

    fn report(&self, shared: &Shared, task: TaskId, is_standby: bool, step: RestoreStep) {
        let Restoring { from, position, end, .. } = self.restoring;
        shared.on_restore(|| RestoreProgress {
            step,
            task,
            store: self.store.clone(),
            changelog: self.partition.clone(),
            is_standby,
            from,
            position,
            end: end.max(position),
            records: self.records,
        });
    }
}

impl Thread {
    pub(super) fn begin_restoring(
        &mut self,
        id: TaskId,
        slot: &mut Slot,
        logs: &BTreeMap<TopicPartition, (Log, Uuid)>,
    ) -> Result<(), RunError> {
        let mut changelogs = Vec::new();
        let Some((task, _)) = &mut slot.open else { return Ok(()) };
        for one in task.changelogs() {
            let (log, topic_id) = logs[&one.partition];
            let restoring = match slot.changelogs.iter().find(|known| known.store == one.store) {
                Some(known) => known.restoring.with_newer(log),
                None => Restoring::begin(one.next_offset, log),
            };
            let Some(restoring) = restoring.filter(|_| task.belongs_to(&one.partition.topic, topic_id))
            else {
                return self.wipe(id, slot, &one.store);
            };
            changelogs.push(Changelog {
                partition: one.partition,
                store: one.store,
                is_source: one.is_source,
                restoring,
                records: 0,
            });
        }
        for changelog in &changelogs {
            let (partition, restoring) = (&changelog.partition, changelog.restoring);
            if restoring.reads_on(slot.is_standby())
                && self.changelogs.position(partition) != Some(restoring.position)
            {
                self.changelogs.read_from(partition, restoring.position);
            }
            if slot.phase == Phase::Asking {
                changelog.report(&self.shared, id, slot.is_standby(), RestoreStep::Start);
            }
            if changelog.is_done() && !slot.is_standby() {
                changelog.report(&self.shared, id, false, RestoreStep::End);
            }
        }
        (slot.changelogs, slot.phase) = (changelogs, Phase::Restoring);
        Ok(())
    }

    fn wipe(&mut self, id: TaskId, slot: &mut Slot, store: &str) -> Result<(), RunError> {
        tracing::warn!(
            "The store {store} of task {id} does not fit its changelog any more. It is restored from the beginning."
        );
        let claim = slot.open.take().map(|(_, claim)| claim);
        slot.discard(&mut self.inputs, &mut self.changelogs);
        self.shared.state()?.remove_store(id, store)?;
        drop(claim);
        Ok(())
    }

    /// Applies one portion of each changelog. Returns whether there was any.
    pub(super) fn restore(&mut self) -> Result<bool, RunError> {
        for partition in self.changelogs.poll()? {
            // The new lookup finds that the store does not fit its changelog.
            let reads = |slot: &&mut Slot| slot.changelogs.iter().any(|one| one.partition == partition);
            if let Some(slot) = self.slots.values_mut().find(reads) {
                slot.rewind(&mut self.inputs, &mut self.changelogs)?;
            }
        }
        let is_paused = self.shared.is_paused();
        let standbys_wait =
            self.slots.values().any(|slot| slot.phase == Phase::Restoring && !slot.is_standby());
        let mut had_work = false;
        for (id, slot) in self.slots.iter_mut().filter(|(_, slot)| slot.phase == Phase::Restoring) {
            let is_standby = slot.is_standby();
            let Some((task, _)) = &mut slot.open else { continue };
            for changelog in &mut slot.changelogs {
                let (reader, partition) = (&mut self.changelogs, &changelog.partition);
                let waits = is_paused || (is_standby && standbys_wait);
                reader.pause(partition, waits);
                let records = if waits { Vec::new() } else { reader.next_records(partition)? };
                let Some(position) =
                    reader.position(partition).filter(|at| *at > changelog.restoring.position)
                else {
                    continue;
                };
                let count = changelog.restoring.advance(records.iter().map(|record| record.offset), position);
                task.restore(partition, &records[..count], changelog.restoring.position)?;
                changelog.records += count as u64;
                self.metrics.restored += count as u64;
                had_work = true;
                changelog.report(&self.shared, *id, is_standby, RestoreStep::Batch);
                if !changelog.restoring.reads_on(is_standby) {
                    reader.remove(partition);
                }
                if changelog.is_done() && !is_standby {
                    changelog.report(&self.shared, *id, false, RestoreStep::End);
                }
            }
        }
        self.checkpoint_standbys().map(|()| had_work)
    }

    /// Saves the progress of standbys. Those that copy a source topic also ask how far its committed offset is now.
    fn checkpoint_standbys(&mut self) -> Result<(), RunError> {
        if now_ms() < self.checkpoint_at_ms {
            return Ok(());
        }
        self.checkpoint_at_ms =
            now_ms().saturating_add(self.shared.settings.commit_interval_ms.max(CHECKPOINT_INTERVAL_MIN_MS));
        let mut slots = std::mem::take(&mut self.slots);
        let mut outcome = Ok(());
        for slot in slots.values_mut().filter(|slot| slot.phase == Phase::Restoring && slot.is_standby()) {
            outcome = outcome.and_then(|()| slot.open.iter_mut().try_for_each(|(task, _)| task.checkpoint()));
            if slot.question.is_none() && slot.changelogs.iter().any(|one| one.is_source) {
                self.ask(slot);
            }
        }
        self.slots = slots;
        Ok(outcome?)
    }
}
