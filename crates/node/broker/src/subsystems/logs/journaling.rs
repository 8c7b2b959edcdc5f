//! Flushes for which acknowledgements wait go through the journal of their log directory (decision 0044). A shard has at
//! most one commit pending for each directory, beside the flush of `flushes`, which syncs the segments later.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actor::event::{DirectoryIndex, Effect, Level};
use storage::{Journal, JournaledTo};
use types::TopicIdPartition;

use super::flushes::Job;
use super::{LogDirectories, Logs};
use crate::cluster::Cluster;
use crate::partitions::Slot;
use crate::runtime::{Timer, Turn};

/// How often a shard looks for logs whose entries keep the journal from being reused. Other shards fill it too.
const RELEASE_INTERVAL_MS: i64 = 100;
/// A shard that has added nothing for this long flushes its logs, so that it can stop looking.
const IDLE_MS: i64 = 10_000;
const FULL_WARNING_INTERVAL_MS: i64 = 600_000;

#[derive(Default)]
pub(super) struct Journaling {
    pub wanted: BTreeMap<DirectoryIndex, BTreeSet<Slot>>,
    committing: BTreeSet<DirectoryIndex>,
    /// The directories whose next commit also erases deleted records.
    erasing: BTreeSet<DirectoryIndex>,
    /// For each log with entries, the `Journal::position` at which it is flushed.
    flush_positions: BTreeMap<DirectoryIndex, BTreeMap<Slot, u64>>,
    idle_from_us: u64,
    next_full_warning_us: u64,
}

impl Journaling {
    pub fn on_flush_planned(&mut self, directory: DirectoryIndex, slot: Slot) {
        if let Some(positions) = self.flush_positions.get_mut(&directory) {
            positions.remove(&slot);
        }
    }
}

impl Logs {
    /// `None` if the journal is turned off.
    pub(super) fn journal(
        &self,
        turn: &mut Turn,
        cluster: &Cluster,
        directory: DirectoryIndex,
    ) -> Option<Arc<Journal>> {
        let bytes_max = cluster.node.settings.log_journal_max_bytes;
        self.directories.at(directory).directory.journal(bytes_max, turn.random).cloned()
    }

    /// Called when records were deleted. The next retention check begins to remove their copies.
    pub(super) fn erase_from_journal(&self, directory: DirectoryIndex) {
        if let Some(journal) = self.directories.at(directory).directory.used_journal() {
            journal.on_records_deleted();
        }
    }

    pub(super) fn request_erasures(&mut self) {
        for directory in self.directories.indexes() {
            let journal = self.directories.at(directory).directory.used_journal();
            if journal.is_some_and(|journal| journal.needs_erasure())
                && !self.disk.failed.contains(&directory)
            {
                self.journaling.erasing.insert(directory);
                self.journaling.wanted.entry(directory).or_default();
            }
        }
    }
}

impl LogDirectories<'_> {
    /// Requests a flush for each waiting log that the journal does not take, so it runs before flushes start.
    pub(super) fn start_commits(&mut self, turn: &mut Turn) {
        let Journaling { wanted, committing, .. } = &mut self.logs.journaling;
        if wanted.is_empty() {
            return;
        }
        let idle = Vec::from_iter(wanted.extract_if(.., |directory, _| !committing.contains(directory)));
        for (directory, slots) in idle {
            self.start_commit(turn, directory, slots);
        }
    }

    fn start_commit(&mut self, turn: &mut Turn, directory: DirectoryIndex, slots: BTreeSet<Slot>) {
        let Some(journal) = self.logs.journal(turn, self.cluster, directory) else {
            self.logs.disk.wanted.entry(directory).or_default().extend(slots);
            return;
        };
        let flush_positions = self.logs.journaling.flush_positions.entry(directory).or_default();
        let mut parts = Vec::with_capacity(slots.len());
        for slot in slots {
            let Some(partition) = self.partitions.at_mut_unless_removed(slot) else { continue };
            let log = &mut partition.log.stored;
            if partition.offline || log.flushed_offset() >= log.end_offset() {
                continue;
            }
            // The replica may have moved to another directory since.
            let added = if partition.directory == directory { log.add_to_journal(&journal) } else { None };
            let Some(to) = added else {
                self.logs.disk.request_flush(partition.directory, slot);
                continue;
            };
            flush_positions.entry(slot).or_insert_with(|| journal.flush_position(turn.random));
            parts.push((partition.id, to));
        }
        let erases = self.logs.journaling.erasing.remove(&directory);
        if parts.is_empty() && !erases {
            return;
        }
        turn.metrics.flushes += 1;
        turn.timers.set_if_unset(Timer::JournalRelease, turn.after_ms(RELEASE_INTERVAL_MS));
        self.logs.journaling.idle_from_us = turn.after_ms(IDLE_MS);
        self.logs.journaling.committing.insert(directory);
        let token = self.logs.disk.begin(Job::Commit { directory, parts });
        self.logs.watch_sync(turn, self.cluster, token, directory, true);
        turn.effects.push(Effect::CommitJournal { token, directory, commit: journal.plan_commit(erases) });
    }

    pub(super) fn on_committed(
        &mut self,
        turn: &mut Turn,
        directory: DirectoryIndex,
        parts: Vec<(TopicIdPartition, JournaledTo)>,
    ) {
        self.logs.journaling.committing.remove(&directory);
        for (id, to) in parts {
            let Some(slot) = self.partitions.slot(&id) else { continue };
            let Some(partition) = self.partitions.at_mut(slot).filter(|partition| !partition.offline) else {
                continue;
            };
            if partition.log.stored.on_committed(&to) {
                partition.advance_high_watermark(turn.now);
                self.partitions.mark_changed(slot);
                self.request_resume(slot);
            } else {
                self.logs.disk.request_flush(partition.directory, slot);
                self.warn_of_full_journal(turn, directory);
            }
        }
    }

    fn warn_of_full_journal(&mut self, turn: &mut Turn, directory: DirectoryIndex) {
        if turn.now.monotonic_us < self.logs.journaling.next_full_warning_us {
            return;
        }
        self.logs.journaling.next_full_warning_us = turn.after_ms(FULL_WARNING_INTERVAL_MS);
        let text = format!(
            "the journal in {} has no space, so each partition is synced by itself, which is \
             slower. Unless the disk is full or the limit of open files is reached, raise \
             barnabas.log.journal.max.bytes",
            self.logs.directories.at(directory).directory.path().display()
        );
        turn.log(Level::Warning, text);
    }

    /// Flushes the logs whose entries the journal is about to need the space of.
    pub fn release_journals(&mut self, turn: &mut Turn) {
        let is_idle = turn.now.monotonic_us >= self.logs.journaling.idle_from_us;
        let mut all_positions = std::mem::take(&mut self.logs.journaling.flush_positions);
        for (&directory, flush_positions) in &mut all_positions {
            let Some(journal) = self.logs.journal(turn, self.cluster, directory) else { continue };
            let position = journal.position();
            for (slot, _) in flush_positions.extract_if(.., |_, due| is_idle || *due <= position) {
                self.logs.disk.request_flush(directory, slot);
            }
        }
        all_positions.retain(|_, flush_positions| !flush_positions.is_empty());
        if !all_positions.is_empty() {
            turn.timers.set(Timer::JournalRelease, turn.after_ms(RELEASE_INTERVAL_MS));
        }
        self.logs.journaling.flush_positions = all_positions;
    }
}
