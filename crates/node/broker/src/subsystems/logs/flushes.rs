//! Syncs of logs and writes of checkpoint files. This module plans them, disk workers carry them out. At most
//! one flush for each log directory is pending; flushes requested meanwhile are combined in the next one.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use actor::event::{DirectoryIndex, DiskFailure, DiskToken, Effect};
use actor::message::CheckpointKind;
use platform::FileSlice;
use storage::{FlushedTo, JournaledTo};
use types::TopicIdPartition;

use super::LogDirectories;
use super::checkpoints::WaitingShards;
use crate::partitions::Slot;
use crate::runtime::{Timer, Turn};

/// Delay until recovery points are written after a large flush.
const RECOVERY_POINTS_SOON_MS: i64 = 1000;

/// Delay before a flush that failed for lack of file descriptors is planned again.
const FLUSH_RETRY_MS: i64 = 100;

/// A flush has at most this many logs whose records are all in the journal, so that one that is awaited can follow soon.
const JOURNALED_LOGS_MAX: usize = 32;

/// When to remove a log that was renamed for deletion, and where it is.
pub(super) type DirectoryRemoval = (i64, DirectoryIndex, PathBuf);

pub(super) enum Job {
    /// A flush of logs in one log directory. `is_large` is true if it syncs many bytes. The new recovery points are
    /// then checkpointed early, so that crash recovery does not have to read those bytes.
    Flush { directory: DirectoryIndex, parts: Vec<(TopicIdPartition, FlushedTo)>, is_large: bool },
    /// A commit of the journal of a log directory.
    Commit { directory: DirectoryIndex, parts: Vec<(TopicIdPartition, JournaledTo)> },
    /// A flush of the future log of a replica that moves to another log directory.
    Future { id: TopicIdPartition, to: FlushedTo },
    /// A write of a checkpoint file. The waiting shards are notified when it is on the disk.
    File { kind: CheckpointKind, directory: DirectoryIndex, waiting: WaitingShards },
    /// A sync of a log directory after renames in it. The removal of a renamed log may wait for it.
    DirectoryEntries { removal: Option<DirectoryRemoval> },
    /// A read of the next chunk of a replica that moves to another log directory.
    Prefetch(TopicIdPartition),
}

/// Requested flushes and pending disk jobs.
#[derive(Default)]
pub(crate) struct Disk {
    next_token: u64,
    jobs: BTreeMap<DiskToken, Job>,
    pub wanted: BTreeMap<DirectoryIndex, BTreeSet<Slot>>,
    flushing: BTreeSet<DirectoryIndex>,
    pub failed: BTreeSet<DirectoryIndex>,
}

impl Disk {
    pub(super) fn begin(&mut self, job: Job) -> DiskToken {
        self.next_token += 1;
        let token = DiskToken(self.next_token);
        self.jobs.insert(token, job);
        token
    }

    /// True if a disk job is pending.
    pub fn is_busy(&self) -> bool {
        !self.jobs.is_empty()
    }

    pub fn writes_files(&self) -> bool {
        self.jobs.values().any(|job| matches!(job, Job::File { .. }))
    }

    pub fn begin_file_write(
        &mut self,
        kind: CheckpointKind,
        directory: DirectoryIndex,
        waiting: WaitingShards,
    ) -> DiskToken {
        self.begin(Job::File { kind, directory, waiting })
    }

    /// Returns the shards that are waiting for the last pending checkpoint write in this directory, or `None` if no
    /// write is pending. Files are written in order, so that write is the last to complete.
    pub fn last_file_write(&mut self, directory: DirectoryIndex) -> Option<&mut WaitingShards> {
        self.jobs.values_mut().rev().find_map(|job| match job {
            Job::File { directory: at, waiting, .. } if *at == directory => Some(waiting),
            _ => None,
        })
    }

    pub fn request_flush(&mut self, directory: DirectoryIndex, slot: Slot) {
        self.wanted.entry(directory).or_default().insert(slot);
    }
}

impl LogDirectories<'_> {
    pub fn start_flushes(&mut self, turn: &mut Turn) {
        self.start_commits(turn);
        let idle = |directory: &&DirectoryIndex| !self.logs.disk.flushing.contains(directory);
        let directories: Vec<_> = self.logs.disk.wanted.keys().filter(idle).copied().collect();
        for directory in directories {
            let slots = self.logs.disk.wanted.remove(&directory).unwrap_or_default();
            self.start_flush(turn, directory, slots);
        }
    }

    fn start_flush(&mut self, turn: &mut Turn, directory: DirectoryIndex, slots: BTreeSet<Slot>) {
        debug_assert!(
            !self.logs.disk.flushing.contains(&directory),
            "a log directory has one flush at a time"
        );
        let (mut files, mut directories, mut parts) = (Vec::new(), BTreeSet::new(), Vec::new());
        let (mut is_any_large, mut without_files) = (false, Vec::new());
        let mut is_awaited = false;
        let mut journaled_logs = 0;
        for slot in slots {
            let Some(partition) =
                self.partitions.at_mut_unless_removed(slot).filter(|partition| !partition.offline)
            else {
                continue;
            };
            // The replica may have moved since. An error in its new directory must not fail this one instead.
            if partition.directory != directory {
                self.logs.disk.request_flush(partition.directory, slot);
                turn.timers.flush_by(turn.now.monotonic_us);
                continue;
            }
            let is_journaled = partition.log.stored.is_only_journaled();
            journaled_logs += usize::from(is_journaled);
            if is_journaled && journaled_logs > JOURNALED_LOGS_MAX {
                self.logs.disk.request_flush(directory, slot);
                continue;
            }
            partition.unflushed_since_us = None;
            let is_large = partition.recovery_bytes >= self.cluster.node.limits.background_flush_bytes;
            let uses_journal =
                partition.flushes_before_ack() && self.logs.journal(turn, self.cluster, directory).is_some();
            let log = &mut partition.log.stored;
            let now_ms = turn.now.wall_ms;
            let has_rolled = log.recovery_point() < log.active_segment_base();
            let linked = if uses_journal { log.link_to_journal(turn.random) } else { Ok(()) };
            let plan = linked
                .and_then(|()| if is_large { log.checkpoint_plan(now_ms) } else { log.flush_plan(now_ms) });
            match plan {
                Err(error) if error.is_out_of_files() => without_files.push(slot),
                Ok(plan) => {
                    // Other flushes leave the recovery point where it is.
                    if is_large || has_rolled {
                        partition.recovery_bytes = 0;
                    }
                    self.logs.journaling.on_flush_planned(directory, slot);
                    is_any_large |= is_large;
                    is_awaited |= partition.flushes_before_ack() && !is_journaled;
                    files.extend(plan.files);
                    directories.extend(plan.directories);
                    parts.push((partition.id, plan.to));
                }
                Err(error) => {
                    return self.open_logs().fail_directory(turn, directory, error.to_string());
                }
            }
        }
        if !without_files.is_empty() {
            // These partitions could not be flushed for lack of file descriptors. Free some and request the flush
            // again. It is retried in the next turn, or when the timer fires.
            self.open_logs().free_file_descriptors(turn);
            without_files.into_iter().for_each(|slot| self.logs.disk.request_flush(directory, slot));
            turn.timers.flush_by(turn.after_ms(FLUSH_RETRY_MS));
        }
        self.fail_unsynced_directories(turn);
        if parts.is_empty() || self.logs.disk.failed.contains(&directory) {
            return;
        }
        turn.metrics.flushes += 1;
        self.logs.disk.flushing.insert(directory);
        let token = self.logs.disk.begin(Job::Flush { directory, parts, is_large: is_any_large });
        self.logs.watch_sync(turn, self.cluster, token, directory, is_awaited);
        turn.effects.push(Effect::Flush {
            token,
            directory,
            files,
            directories: directories.into_iter().collect(),
        });
    }

    /// Syncs a log directory, so that renames in it survive a crash. A shutdown and the acknowledgement of an image wait for
    /// that, and so does `removal`.
    pub(super) fn sync_names(
        &mut self,
        turn: &mut Turn,
        directory: DirectoryIndex,
        removal: Option<DirectoryRemoval>,
    ) {
        let path = self.logs.directories.at(directory).directory.path().to_owned();
        let token = self.logs.disk.begin(Job::DirectoryEntries { removal });
        turn.effects.push(Effect::Flush { token, directory, files: Vec::new(), directories: vec![path] });
        self.logs.image_ack.directory_syncs.insert(token);
    }

    pub(super) fn prefetch(&mut self, turn: &mut Turn, id: TopicIdPartition, slice: FileSlice) {
        let token = self.logs.disk.begin(Job::Prefetch(id));
        turn.effects.push(Effect::Prefetch { token, slice });
    }

    pub(super) fn flush_future(
        &mut self,
        turn: &mut Turn,
        directory: DirectoryIndex,
        id: TopicIdPartition,
        plan: storage::FlushPlan,
    ) {
        let storage::FlushPlan { files, directories, to, .. } = plan;
        let token = self.logs.disk.begin(Job::Future { id, to });
        turn.effects.push(Effect::Flush { token, directory, files, directories });
    }

    pub fn on_disk_done(&mut self, turn: &mut Turn, token: DiskToken, result: Result<(), DiskFailure>) {
        let job = self.logs.disk.jobs.remove(&token);
        debug_assert!(job.is_some(), "a disk job ends once");
        self.logs.health.on_job_ended(token);
        self.logs.sync_load.on_job_ended(token, turn.now.monotonic_us);
        match (job, result) {
            (Some(Job::File { kind, waiting, .. }), Err(failure)) if failure.is_out_of_resources => {
                self.retry_awaited_checkpoints(turn, waiting);
                let reason = self.cluster.node.describe_failure(&failure);
                self.open_logs().log_resource_error(
                    turn,
                    format!("cannot write the checkpoint files, trying again: {reason}"),
                );
                self.on_checkpoint_failed(kind, failure.directory);
            }
            (_, Err(failure)) => self.open_logs().on_directory_failed(turn, &failure),
            (Some(Job::Flush { directory, parts, is_large }), Ok(())) => {
                self.on_flushed(turn, directory, parts);
                if is_large {
                    turn.timers
                        .set_if_unset(Timer::RecoveryPointsSoon, turn.after_ms(RECOVERY_POINTS_SOON_MS));
                }
            }
            (Some(Job::File { kind, directory, waiting }), Ok(())) => {
                self.logs.checkpoints.failed.remove(&(kind, directory));
                self.report_recovery_points(turn, directory, waiting);
            }
            (Some(Job::Commit { directory, parts }), Ok(())) => self.on_committed(turn, directory, parts),
            (Some(Job::Future { id, to }), Ok(())) => self.on_future_flushed(turn, &id, to),
            (Some(Job::DirectoryEntries { removal }), Ok(())) => {
                self.logs.deleted_directories.extend(removal)
            }
            (Some(Job::Prefetch(id)), Ok(())) => self.on_chunk_prefetched(turn, &id),
            (None, Ok(())) => {}
        }
        self.logs.image_ack.directory_syncs.remove(&token);
        self.acknowledge_image_if_durable(turn);
        // A shutdown waits for all disk jobs, whatever their kind, so check whether it can finish now.
        self.finish_stopping(turn);
    }

    fn on_flushed(
        &mut self,
        turn: &mut Turn,
        directory: DirectoryIndex,
        parts: Vec<(TopicIdPartition, FlushedTo)>,
    ) {
        self.logs.disk.flushing.remove(&directory);
        for (id, to) in parts {
            let Some(slot) = self.partitions.slot(&id) else { continue };
            if let Some(partition) = self.partitions.at_mut(slot).filter(|partition| !partition.offline) {
                partition.log.stored.flushed(to);
                partition.advance_high_watermark(turn.now);
                if std::mem::take(&mut partition.retention_awaits_flush) && !self.cluster.is_stopping {
                    self.open_logs().apply_retention_to(turn, slot);
                }
                self.partitions.mark_changed(slot);
                self.request_resume(slot);
                self.close_flushed_files(slot);
            }
        }
    }

    pub fn flush_by_time(&mut self, turn: &mut Turn) {
        for slot in self.partitions.all_slots() {
            let Some(partition) = self.partitions.at(slot) else { continue };
            let Some(since) = partition.unflushed_since_us else { continue };
            let wait_us = u64::try_from(partition.config.flush_ms).unwrap_or(0).saturating_mul(1000);
            let due = since.saturating_add(wait_us);
            if due <= turn.now.monotonic_us {
                self.open_logs().request_flush(slot);
            } else {
                turn.timers.flush_by(due);
            }
        }
    }
}
