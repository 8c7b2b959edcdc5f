//! The log's part in a repair: it opens the files for each step, and swaps in the new segments. It removes no record
//! before its replacement is on the disk. A repair is abandoned if its segments change meanwhile.

use std::collections::VecDeque;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use platform::{File, OpenMode};
use records::BatchOptions;
use records::control::{ControlRecord, EndTransactionMarker, control_batch};
use types::{LeaderEpoch, Offset, ProducerEpoch};

use super::verification::Version;
use crate::cleaner::{Output, Replacement, Source};
use crate::error::{Error, Result};
use crate::log::Log;
use crate::log::kept::{has_space_for, kept_directory};
use crate::names::{LOG, TRANSACTION_INDEX, segment_file};
use crate::repair::{Aside, Gap, Part, Patch, Rewrite};
use crate::segment::{AbortCheck, AbortedTransaction, Cursor, Hole, Window};

/// Startup removes all files that end with `.deleted`.
const PATCH: &str = ".log.patch.deleted";

/// What a repair replaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RepairScope {
    /// The damaged batches of the segment with this base offset, by copies of the same size.
    Damaged(Offset),
    /// All closed segments, at once and from one replica. Two compacted logs cannot be mixed, because each may lack a
    /// tombstone or a marker for a record that the other still has.
    ClosedSegments,
}

pub enum RepairStep {
    /// Let a worker run it until it is done, and pass it to `continue_repair`.
    Rewrite(Box<Rewrite>),
    /// The new segments are part of the log, which needs `on_high_watermark` again. The damaged bytes are in this directory, if the disk had space.
    Done {
        kept_in: Option<PathBuf>,
    },
    Abandoned,
}

#[derive(Debug)]
pub(super) struct RunningRepair {
    scope: RepairScope,
    version: Version,
    /// The offsets of the segments to replace.
    segments: Vec<Range<Offset>>,
    /// The damage in the first of them when the repair began.
    holes: Vec<Hole>,
    valid_size: u32,
    finished: Vec<Replacement>,
    /// The time in the name of the directory with the damaged bytes.
    kept_ms: Option<i64>,
}

impl Log {
    /// The first segment from this base offset on in which a survey has found damage.
    pub fn next_damaged_segment(&self, from: Offset) -> Option<Offset> {
        let mut later = self.segments.iter().filter(|segment| segment.base >= from);
        let damaged = later.find(|it| !it.trust.holes().is_empty() || it.trust.damaged_index().is_some());
        damaged.map(|segment| segment.base)
    }

    /// Closes the segments of the scope. Returns false until the caller has flushed them, because recovery would
    /// otherwise take their positions from indexes that are replaced.
    pub fn prepare_repair(&mut self, scope: RepairScope, now_ms: i64) -> Result<bool> {
        if scope == RepairScope::Damaged(self.active_segment_base()) {
            self.roll(now_ms)?;
        }
        let end = match scope {
            RepairScope::Damaged(base) => self.segment_end(self.segment_of(base)),
            RepairScope::ClosedSegments => self.active_segment_base(),
        };
        Ok(self.recovery_point() >= end)
    }

    /// Follows `prepare_repair`. Abandons any earlier repair, and the cleaner's pass. `None` if the scope is gone.
    pub fn begin_repair(&mut self, scope: RepairScope) -> Result<Option<Patch>> {
        self.abandon_repair()?;
        self.abandon_cleaning()?;
        let closed = self.segments.len() - 1;
        let indexes = match scope {
            RepairScope::Damaged(base) => self.index_of(base).map_or(0..0, |at| at..closed.min(at + 1)),
            RepairScope::ClosedSegments => 0..closed,
        };
        let segments = Vec::from_iter(indexes.clone().map(|at| self.segments[at].base..self.segment_end(at)));
        let Some(first) = segments.first().map(|offsets| offsets.start) else { return Ok(None) };
        let damage = self.segments[indexes.start].trust.damage.as_ref();
        let holes = damage.map(|damage| damage.holes.clone()).unwrap_or_default();
        let valid_size = damage.map_or(u32::MAX, |damage| damage.valid_size);
        let start_offset = self.pinned_start_offset();
        let is_compacted = self.config.compact;
        let file_size = self.segments[indexes.start].size;
        let expected_size = self.segments[indexes.start].expected_size();
        let before_segment = match indexes.start.checked_sub(1) {
            Some(before) => {
                self.segments[before].max_timestamp(&self.folder).map_or(-1, |largest| largest.timestamp)
            }
            None => i64::MAX,
        };
        let of_hole = |Hole { start, end, fault, timestamp_before }: &Hole| {
            let is_cut_off =
                start.position == end.position || end.position == file_size && expected_size > file_size;
            let size = match is_cut_off {
                false => (end.position - start.position).into(),
                true if expected_size > file_size => (expected_size - start.position).into(),
                // No copy has the size of the bytes that are gone.
                true => u64::MAX,
            };
            Gap {
                offsets: start.offset..end.offset,
                size: (start.offset >= start_offset).then_some(size),
                accepts_complete_copy: !is_compacted && end.position == file_size,
                timestamp_before: if start.position == 0 { before_segment } else { *timestamp_before },
                doubted_epoch: fault.doubted_epoch,
                is_epoch_confirmed: false,
                needs_copy: fault.is_read_error || is_cut_off,
                copy: None,
            }
        };
        let gaps = match scope {
            RepairScope::Damaged(_) => holes.iter().map(of_hole).collect(),
            RepairScope::ClosedSegments => {
                self.cleaning.restart();
                segments
                    .iter()
                    .map(|offsets| Gap {
                        accepts_complete_copy: true,
                        timestamp_before: -1,
                        doubted_epoch: None,
                        is_epoch_confirmed: false,
                        needs_copy: true,
                        offsets: offsets.clone(),
                        size: None,
                        copy: None,
                    })
                    .collect()
            }
        };
        let version = self.version();
        let repair = RunningRepair {
            scope,
            version,
            segments,
            holes,
            valid_size,
            finished: Vec::new(),
            kept_ms: None,
        };
        self.integrity.running_repair = Some(Box::new(repair));
        let file =
            (self.folder.open(first, PATCH, OpenMode::CreateOrOpen)?, self.folder.file_path(first, PATCH));
        let mut patch = Patch::new(file, gaps, self.epochs.clone(), start_offset);
        if scope != RepairScope::ClosedSegments {
            let mut aborted = self.usable_aborts(first)?;
            aborted.retain(|it| patch.gaps.iter().any(|gap| gap.offsets.contains(&it.last_offset)));
            patch
                .abort_markers
                .extend(aborted.iter().filter_map(|it| Some((it.last_offset, self.abort_marker(it)?))));
        }
        Ok(Some(patch))
    }

    /// The entries of a segment's transaction index. One that is damaged too is rebuilt once the batches are whole.
    fn usable_aborts(&self, base: Offset) -> Result<Vec<AbortedTransaction>> {
        Ok(AbortedTransaction::decode_each(&self.abort_index(base)?).flatten().collect())
    }

    /// Empty if the file is unreadable.
    fn abort_index(&self, base: Offset) -> Result<Vec<u8>> {
        let index = &self.segments[self.segment_of(base)].transaction_index;
        Ok(index.content(&self.folder, base, OpenMode::Uncached)?.read().unwrap_or_default())
    }

    /// The index does not have the marker's epochs, so it gets the producer's present ones.
    fn abort_marker(&self, aborted: &AbortedTransaction) -> Option<Vec<u8>> {
        let producer = self.producers.get(aborted.producer_id);
        let options = BatchOptions {
            base_offset: aborted.last_offset,
            leader_epoch: self.epochs.epoch_of(aborted.last_offset).unwrap_or(LeaderEpoch::NONE),
            producer_id: aborted.producer_id,
            producer_epoch: producer.map_or(ProducerEpoch(0), |entry| entry.epoch),
            transactional: true,
            ..BatchOptions::default()
        };
        let coordinator_epoch = producer.map_or(0, |entry| entry.coordinator_epoch);
        let record = ControlRecord::Abort(EndTransactionMarker { coordinator_epoch });
        let timestamp = producer.map_or(0, |entry| entry.last_timestamp);
        control_batch(options, timestamp, &[record]).ok().map(Vec::from)
    }

    /// Takes the rewrite that is done, if there is one. After an error the repair is abandoned.
    pub fn continue_repair(
        &mut self,
        patch: &Patch,
        done: Option<Box<Rewrite>>,
        now_ms: i64,
    ) -> Result<RepairStep> {
        let step = self.next_repair_step(patch, done, now_ms);
        match &step {
            Ok(RepairStep::Rewrite(_)) => {}
            // A swap may be half done, and the next start needs its files.
            Err(error) if error.is_directory_failed() => self.integrity.running_repair = None,
            _ => self.abandon_repair()?,
        }
        step
    }

    /// Ends the running repair, if there is one, and removes its files.
    pub fn abandon_repair(&mut self) -> Result<()> {
        let Some(repair) = self.integrity.running_repair.take() else { return Ok(()) };
        // The lowest `.cleaned` file goes last, because it marks the others as incomplete.
        for offsets in repair.segments.iter().take(repair.finished.len() + 1).rev() {
            self.remove_output(offsets.start)?;
        }
        self.folder.discard(repair.segments[0].start, PATCH)
    }

    /// True from a repair of all closed segments until the cleaner has been through them.
    pub fn is_copied_whole(&self) -> bool {
        self.cleaning.has_restart_file()
    }

    pub fn is_being_repaired(&self) -> bool {
        self.integrity.running_repair.is_some()
    }

    fn next_repair_step(
        &mut self,
        patch: &Patch,
        done: Option<Box<Rewrite>>,
        now_ms: i64,
    ) -> Result<RepairStep> {
        let version = self.version();
        let first_base = self.first_segment_base();
        let is_valid = |repair: &&mut Box<RunningRepair>| {
            repair.version == version && repair.segments[0].start >= first_base
        };
        let Some(repair) = self.integrity.running_repair.as_mut().filter(is_valid) else {
            return Ok(RepairStep::Abandoned);
        };
        let first = repair.segments[0].start;
        let mut earlier_aborts = None;
        if let Some(rewrite) = done {
            let Rewrite { outcome, output, aborts, .. } = *rewrite;
            if let Some(Err(error)) = outcome {
                if matches!(error, Error::Unreadable { .. }) {
                    self.suspect_segment(first);
                }
                return Err(error);
            }
            repair.finished.push(output.replacement());
            earlier_aborts = aborts;
        }
        let rewrite = match (repair.segments.get(repair.finished.len()).cloned(), repair.scope) {
            (Some(offsets), RepairScope::Damaged(_)) => self.patch_segment(patch, offsets, now_ms)?,
            (Some(offsets), RepairScope::ClosedSegments) => {
                self.replace_segment(patch, offsets, earlier_aborts.unwrap_or_default(), now_ms)?
            }
            (None, _) => return self.finish_repair(patch),
        };
        Ok(RepairStep::Rewrite(Box::new(rewrite)))
    }

    fn repair(&mut self) -> &mut RunningRepair {
        self.integrity.running_repair.as_mut().expect("a repair is running")
    }

    fn patch_segment(&mut self, patch: &Patch, offsets: Range<Offset>, now_ms: i64) -> Result<Rewrite> {
        let base = offsets.start;
        let holes = self.repair().holes.clone();
        let size = self.repair().valid_size.min(self.segments[self.segment_of(base)].size);
        let mut rewrite = self.new_rewrite(offsets.clone(), None)?;
        let original = self.folder.open(base, LOG, OpenMode::Uncached)?;
        let path = self.folder.file_path(base, LOG);
        let intact = |from: Cursor, to: Cursor| {
            let positions = from.position.into()..to.position.into();
            let file = Arc::clone(&original);
            Part::Batches(Source {
                file,
                path: path.clone(),
                positions,
                offsets: from.offset..to.offset,
                aborted: Vec::new(),
                abort_check: None,
                indexed_offset: None,
            })
        };
        let mut from = Cursor { offset: base, position: 0 };
        for (hole, gap) in holes.iter().zip(&patch.gaps) {
            rewrite.parts.push_back(intact(from, hole.start));
            let aside = gap.copy.is_some().then(|| self.open_aside(hole, now_ms));
            rewrite.parts.push_back(damaged_part(hole, aside));
            rewrite.parts.extend(copied_part(patch, gap));
            from = hole.end;
        }
        rewrite
            .parts
            .push_back(intact(from, Cursor { offset: offsets.end, position: size.max(from.position) }));
        rewrite.original = Some(original);
        // A marker in a hole without a copy cannot be read, so only the index knows of it.
        if patch.gaps.iter().all(|gap| gap.copy.is_some()) {
            let mut aborts = self.rebuilding_abort_check(base)?;
            rewrite.output.aborted = std::mem::take(&mut aborts.inherited);
            rewrite.aborts = Some(aborts);
        } else {
            rewrite.output.aborted = self.usable_aborts(base)?;
        }
        // A marker may have been given up.
        rewrite.output.has_removed_markers = patch.differs();
        Ok(rewrite)
    }

    fn rebuilding_abort_check(&mut self, base: Offset) -> Result<AbortCheck> {
        let index = self.segment_of(base);
        let entries = self.abort_index(base)?;
        let mut check = self.abort_check(index);
        check.list(&entries);
        let is_damaged = self.segments[index].trust.damaged_index() == Some(TRANSACTION_INDEX);
        // Recovery has made no entry for a marker in a hole.
        if is_damaged || check.has_wrong_entry() || self.integrity.unreplayed.is_some() {
            // A new entry needs its first offset, which can be in an earlier segment.
            let open = self.replay_producers_to(base)?.open_transactions().collect();
            check = AbortCheck::new(base, self.start_offset, Some(open));
            check.list(&entries);
            // In a damaged index, these are more likely entries whose offsets were lowered.
            check.inherited.clear();
        }
        Ok(check)
    }

    fn replace_segment(
        &mut self,
        patch: &Patch,
        offsets: Range<Offset>,
        aborts: AbortCheck,
        now_ms: i64,
    ) -> Result<Rewrite> {
        let base = offsets.start;
        let gap = &patch.gaps[self.repair().finished.len()];
        let copy = copied_part(patch, gap)
            .ok_or_else(|| Error::unreadable(&patch.path, "the copy is incomplete"))?;
        let mut rewrite = self.new_rewrite(offsets, Some(aborts))?;
        for hole in self.segments[self.segment_of(base)].trust.holes().to_vec() {
            rewrite.original = Some(self.folder.open(base, LOG, OpenMode::Read)?);
            rewrite.parts.push_back(damaged_part(&hole, Some(self.open_aside(&hole, now_ms))));
        }
        rewrite.parts.push_back(copy);
        rewrite.output.has_removed_markers = true;
        Ok(rewrite)
    }

    fn new_rewrite(&self, offsets: Range<Offset>, aborts: Option<AbortCheck>) -> Result<Rewrite> {
        Ok(Rewrite {
            original: None,
            parts: VecDeque::new(),
            output: Output::create(&self.folder, offsets, true)?,
            aborts,
            index_interval: self.config.index_interval_bytes,
            window: Window::for_batches(),
            outcome: None,
        })
    }

    /// The damaged bytes are kept like truncated records, and under the same limits.
    fn open_aside(&mut self, hole: &Hole, now_ms: i64) -> Aside {
        let mut open = || -> Option<Arc<dyn File>> {
            has_space_for(&self.folder, (hole.end.position - hole.start.position).into())
                .ok()?
                .then_some(())?;
            let time_ms = self.repair().kept_ms.or_else(|| self.kept.create(&self.folder, now_ms).ok())?;
            self.repair().kept_ms = Some(time_ms);
            let path = kept_directory(&self.folder, time_ms).join(segment_file(hole.start.offset, LOG));
            self.folder.file_system.open(&path, OpenMode::CreateOrOpen).ok()
        };
        open().map_or(Aside::Dropped, |file| Aside::Into(file, 0))
    }

    fn finish_repair(&mut self, patch: &Patch) -> Result<RepairStep> {
        if self.repair().scope == RepairScope::ClosedSegments || self.config.compact && patch.differs() {
            // The copy may be less compacted than the cleaner's checkpoint says.
            self.cleaning.restart_durably(&self.folder)?;
            // It may also lack records that a pin of this log has kept.
            self.pins.clear();
        }
        let finished = self.repair().finished.clone();
        let end = finished[finished.len() - 1].offsets.end;
        // The snapshots go first, so that a start after a crash replays the same batches.
        let unreplayed = self.integrity.unreplayed.filter(|base| *base < end);
        if let Some(base) = unreplayed.map(|base| base.max(self.first_segment_base())) {
            self.remove_snapshots(|offset| offset > base)?;
            self.durability.on_snapshots_removed(base);
        }
        self.swap_in(&finished)?;
        if unreplayed.is_some() {
            self.integrity.unreplayed = None;
            self.rebuild_producers().map_err(Error::into_fatal)?;
        }
        for gap in patch.gaps.iter().filter(|gap| gap.is_epoch_confirmed && gap.copy.is_some()) {
            if let Some(epoch) = gap.doubted_epoch {
                self.epochs.extend(epoch, &gap.offsets);
            }
        }
        if patch.gaps.iter().any(|gap| gap.copy.is_none()) {
            self.suspect_segment(finished[0].offsets.start);
        }
        let kept_ms = self.repair().kept_ms;
        kept_ms.inspect(|time_ms| self.kept.mark_unsynced(*time_ms));
        Ok(RepairStep::Done { kept_in: kept_ms.map(|time_ms| kept_directory(&self.folder, time_ms)) })
    }
}

fn damaged_part(hole: &Hole, aside: Option<Aside>) -> Part {
    Part::Damaged { positions: hole.start.position.into()..hole.end.position.into(), is_first: true, aside }
}

fn copied_part(patch: &Patch, gap: &Gap) -> Option<Part> {
    Some(Part::Batches(Source {
        file: Arc::clone(&patch.file),
        path: patch.path.clone(),
        positions: gap.copy.clone()?,
        offsets: gap.offsets.clone(),
        aborted: Vec::new(),
        abort_check: None,
        indexed_offset: None,
    }))
}
