//! Replaces segments with a cleaned one, in Kafka's steps: the synced `.cleaned` files are renamed to `.swap`, the
//! originals are removed, and the `.swap` files get their final names.
//!
//! Renaming the last `.cleaned` file is the commit point. If a crash happens before that rename, the next startup
//! removes the new files. If it happens afterwards, the next startup finishes the swap. This relies on the file system
//! persisting the renames and removals in order.

use std::ops::Range;

use types::Offset;

use super::Log;
use crate::cleaner::Replacement;
use crate::error::{AtPath, Error, Result};
use crate::manifest;
use crate::names::{
    CLEANED, DELETED, LOG, SEGMENT_FILES, SNAPSHOT, SWAP, TRANSACTION_INDEX, parse_segment_file,
};
use crate::segment::{Folder, Segment, TransactionIndex};

impl Log {
    /// Replaces adjacent segments with finished outputs: after a crash, all of them or none. File slices that readers
    /// still hold remain valid.
    pub(super) fn swap_in(&mut self, replacements: &[Replacement]) -> Result<()> {
        // `finish_swaps` discards all from the lowest `.cleaned` file on.
        replacements.iter().rev().try_for_each(|replacement| self.stage_swap(replacement))?;
        self.integrity.on_swap();
        replacements
            .iter()
            .try_for_each(|replacement| self.finish_swap(replacement))
            .map_err(Error::into_fatal)
    }

    fn stage_swap(&mut self, replacement: &Replacement) -> Result<()> {
        let Range { start: base, end } = replacement.offsets;
        debug_assert!(end <= self.active_segment_base(), "the active segment is never replaced");
        self.durability.cancel_journal_below(&self.folder, end)?;
        self.durability.release_segments_below(&self.folder, end)?;
        self.remove_snapshots(|offset| base < offset && offset < end)?;
        if replacement.has_removed_markers {
            self.drop_open_transactions_from_snapshots(end)?;
        }
        let (folder, newest) = (&self.folder, &self.segments[self.segment_of(end) - 1]);
        folder.names_unsynced.set(true);
        // Give the new file the modification time of the newest original, because retention falls back on that time for
        // records without a timestamp.
        let path = folder.file_path(base, &format!("{LOG}{CLEANED}"));
        let modified = folder.file_system.modified_ms(&folder.file_path(newest.base, LOG));
        modified.and_then(|ms| folder.file_system.set_modified_ms(&path, ms)).at_path(|| path)?;
        if !replacement.has_aborted {
            folder.remove(base, &format!("{TRANSACTION_INDEX}{CLEANED}"))?;
        }
        suffixes(replacement).try_for_each(|suffix| rename(folder, base, suffix, CLEANED, SWAP))
    }

    fn finish_swap(&mut self, replacement: &Replacement) -> Result<()> {
        let Range { start: base, end } = replacement.offsets;
        let replaced = self.segment_of(base)..self.segment_of(end);
        let folder = &self.folder;
        remove_segments(folder, self.segments.range(replaced.clone()).map(|segment| segment.base))?;
        suffixes(replacement).try_for_each(|suffix| rename(folder, base, suffix, SWAP, ""))?;
        let mut segment = Segment::existing(base, replacement.size);
        segment.transaction_index = TransactionIndex::found(replacement.has_aborted);
        segment.has_empty_batches = Some(replacement.has_empty_batches);
        segment.created_ms = self.segments[replaced.end - 1].created_ms;
        self.segments.drain(replaced.start + 1..replaced.end);
        self.segments[replaced.start] = segment;
        self.segments_with_aborts.extract_if(base..end, |_| true).for_each(drop);
        self.segments_with_aborts.extend(replacement.has_aborted.then_some(base));
        folder.on_file_opened();
        Ok(())
    }

    /// Removes the files of an output that was not swapped in. The `.swap` files are removed first, because once no
    /// `.cleaned` file is left, the next startup would treat them as a complete replacement.
    pub(super) fn remove_output(&self, base: Offset) -> Result<()> {
        for stage in [SWAP, CLEANED] {
            for suffix in SEGMENT_FILES {
                self.folder.remove(base, &format!("{suffix}{stage}")).map_err(Error::into_fatal)?;
            }
        }
        Ok(())
    }
}

fn suffixes(replacement: &Replacement) -> impl Iterator<Item = &'static str> {
    SEGMENT_FILES.into_iter().filter(|suffix| replacement.has_aborted || *suffix != TRANSACTION_INDEX)
}

pub(super) fn rename(folder: &Folder, base: Offset, suffix: &str, from: &str, to: &str) -> Result<()> {
    let [from, to] = [from, to].map(|stage| folder.file_path(base, &format!("{suffix}{stage}")));
    folder.file_system.rename(&from, &to).at_path(|| from)
}

fn remove_segments(folder: &Folder, mut bases: impl Iterator<Item = Offset>) -> Result<()> {
    bases.try_for_each(|base| SEGMENT_FILES.into_iter().try_for_each(|suffix| folder.discard(base, suffix)))
}

/// Finishes deletions and swaps that a shutdown has interrupted. `names` lists the files in the log's directory.
/// Returns true if any files were renamed or removed.
pub(super) fn finish_swaps(folder: &Folder, names: &[String]) -> Result<bool> {
    let lowest_cleaned = files_in_stage(names, CLEANED).map(|(base, _)| base).min();
    // A `.swap` file belongs to an incomplete replacement if its base offset is at or above the lowest base offset of
    // any `.cleaned` file. All original segments still exist in that case, so the replacement is rolled back by
    // removing first the `.swap` files and then the `.cleaned` files.
    let (dropped, mut complete): (Vec<_>, Vec<_>) = files_in_stage(names, SWAP)
        .partition(|(base, _)| lowest_cleaned.is_some_and(|lowest| *base >= lowest));
    dropped.iter().try_for_each(|(base, suffix)| folder.remove(*base, &format!("{suffix}{SWAP}")))?;
    let manifest = manifest::Name::among(names).map(|name| name.file_name());
    let is_left_over = |name: &&String| {
        let is_kept = name.ends_with(".checkpoint.deleted") || manifest.as_ref() == Some(*name);
        name.ends_with(CLEANED) || name.ends_with(DELETED) && !is_kept
    };
    let left_over: Vec<_> = names.iter().filter(is_left_over).map(|name| folder.path.join(name)).collect();
    left_over.iter().try_for_each(|path| folder.file_system.remove_file(path).at_path(|| path.clone()))?;
    if complete.is_empty() {
        return Ok(!left_over.is_empty());
    }
    let (mut first, mut end) = (Offset(i64::MAX), Offset(i64::MIN));
    for (base, _) in complete.iter().filter(|(_, suffix)| *suffix == LOG) {
        // Even if the new segment is empty, it replaces the original segment with the same base offset.
        let next = super::recovery::next_offset(folder, *base, &format!("{LOG}{SWAP}"))?;
        (first, end) = (first.min(*base), end.max(next).max(Offset(base.0.saturating_add(1))));
    }
    let bases = files_in_stage(names, "").map(|(base, _)| base);
    remove_segments(folder, bases.filter(|base| (first..end).contains(base)))?;
    // Rename the indexes last. If a crash left a renamed index next to a `.log.swap` file, the next startup would
    // mistake the index for an original and remove it.
    complete.sort_by_key(|(base, suffix)| (*suffix != LOG, *base));
    complete.into_iter().try_for_each(|(base, suffix)| rename(folder, base, suffix, SWAP, ""))?;
    folder.file_system.sync_directory(&folder.path).at_path(|| folder.path.clone())?;
    Ok(true)
}

/// Returns the base offset and the suffix of each segment file whose name ends with `stage`.
fn files_in_stage(names: &[String], stage: &str) -> impl Iterator<Item = (Offset, &'static str)> {
    names.iter().filter_map(move |name| {
        let plain = name.strip_suffix(stage)?;
        let mut suffixes = SEGMENT_FILES.into_iter().chain([SNAPSHOT]);
        suffixes.find_map(|suffix| Some((parse_segment_file(plain, suffix)?, suffix)))
    })
}
