//! Producer snapshots, which let a log be opened without reading all its batches. They are written at each roll, at
//! each background flush (`checkpoint_plan`), during recovery and at shutdown.

use std::io::IoSlice;
use std::sync::Arc;

use platform::{File, OpenMode};
use types::Offset;

use super::Log;
use crate::error::{AtPath, Result, had_resources};
use crate::names::{OFFSET_INDEX, SNAPSHOT, TIME_INDEX};
use crate::producer::{ProducerState, decode_snapshot, encode_snapshot};

const RECENT_SNAPSHOTS: usize = 8;

impl Log {
    /// Writes a producer snapshot at the log end offset, unless one already exists for that offset.
    pub(super) fn take_snapshot(&mut self) -> Result<()> {
        if let Some(file) = self.write_snapshot()? {
            self.durability.sync_with_next_flush(file);
        }
        Ok(())
    }

    /// As `take_snapshot`, but leaves the sync to the caller.
    pub(super) fn write_snapshot(&mut self) -> Result<Option<Arc<dyn File>>> {
        let at = self.end_offset;
        // No snapshot is needed at offset 0, because a log without records has no producers.
        if self.snapshots.last() == Some(&at) || at == Offset::ZERO {
            return Ok(None);
        }
        let bytes = encode_snapshot(self.producers.entries());
        let file = self.folder.open(at, SNAPSHOT, OpenMode::CreateOrOpen)?;
        let written = file.set_size(0).and_then(|()| file.write_at(&mut [IoSlice::new(&bytes)], 0));
        written.at_path(|| self.folder.file_path(at, SNAPSHOT))?;
        self.snapshots.push(at);

        self.folder.names_unsynced.set(true);
        self.remove_inner_snapshots()?;
        Ok(Some(file))
    }

    /// The producers as they were at a segment boundary.
    pub(super) fn replay_producers_to(&mut self, offset: Offset) -> Result<ProducerState> {
        let current = std::mem::take(&mut self.producers);
        let replayed = self.load_snapshot(offset).and_then(|from| {
            let from = from.unwrap_or(self.first_segment_base());
            self.replay_producers(from, offset)
        });
        let earlier = std::mem::replace(&mut self.producers, current);
        replayed.map(|()| earlier)
    }

    /// Writes a missing snapshot, and syncs it with its name.
    pub(super) fn add_earlier_snapshot(&mut self, offset: Offset, producers: &ProducerState) -> Result<()> {
        self.write_synced_snapshot(offset, producers)?;
        self.folder.file_system.sync_directory(&self.folder.path).at_path(|| self.folder.path.clone())?;
        if let Err(at) = self.snapshots.binary_search(&offset) {
            self.snapshots.insert(at, offset);
        }
        Ok(())
    }

    /// Called just before the first segment is deleted. Only the snapshot at `next_base` then remembers its producers, and
    /// a full disk or the cleaner may have left none. If this fails, the segment must stay.
    pub(super) fn keep_producers_of_first_segment(&mut self, next_base: Offset) -> Result<()> {
        if self.producers.is_empty() || self.read_snapshot(next_base)?.is_some() {
            return Ok(());
        }
        let producers = self.replay_producers_to(next_base)?;
        match self.add_earlier_snapshot(next_base, &producers) {
            Err(error) if error.is_disk_full() => {}
            done => return done,
        }
        // Retention is what frees a full disk, so the segment's indexes make room. Recovery rebuilds missing ones.
        self.segments[0].clear_indexes();
        for suffix in [OFFSET_INDEX, TIME_INDEX] {
            self.folder.remove(self.first_segment_base(), suffix)?;
        }
        let written = self.add_earlier_snapshot(next_base, &producers);
        if written.is_err() {
            self.folder.remove(next_base, SNAPSHOT)?;
            self.segments[0].rebuild_indexes(&self.folder)?;
        }
        written
    }

    /// Removes the snapshots that are no longer needed: all but the newest and those at the base offset of a segment.
    fn remove_inner_snapshots(&mut self) -> Result<()> {
        let newest = self.snapshots.last().copied();
        let (segments, folder) = (&self.segments, &self.folder);
        let is_base = |offset: &Offset| segments.binary_search_by_key(offset, |segment| segment.base).is_ok();
        // Earlier ones were checked when they were new, unless the cleaner has merged their segments since.
        let has_surplus = self.snapshots.len() > segments.len() + 1;
        let first = if has_surplus { 0 } else { self.snapshots.len().saturating_sub(RECENT_SNAPSHOTS) };
        let is_inner = |offset: &mut Offset| Some(*offset) != newest && !is_base(offset);
        let inner = Vec::from_iter(self.snapshots.extract_if(first.., is_inner));
        inner.into_iter().try_for_each(|offset| folder.discard(offset, SNAPSHOT))
    }

    pub(super) fn remove_snapshots(&mut self, gone: impl Fn(Offset) -> bool) -> Result<()> {
        let (removed, kept): (Vec<_>, Vec<_>) = self.snapshots.drain(..).partition(|offset| gone(*offset));
        self.snapshots = kept;
        removed.into_iter().try_for_each(|offset| self.folder.discard(offset, SNAPSHOT))
    }

    /// Called when the cleaner removes markers below `end`. A replay from an earlier snapshot would never end a
    /// transaction that is open in it, so these snapshots are removed. The one at the first segment is the only record
    /// of the producers whose batches were deleted, so it stays, without its open transactions.
    pub(super) fn drop_open_transactions_from_snapshots(&mut self, end: Offset) -> Result<()> {
        let first = self.first_segment_base();
        let keeps_first = self.snapshots.contains(&first) && self.close_transactions_in_snapshot(first)?;
        self.remove_snapshots(|offset| offset < end && !(keeps_first && offset == first))
    }

    /// Returns false if the snapshot is damaged, or if the disk has no space to rewrite it.
    fn close_transactions_in_snapshot(&self, offset: Offset) -> Result<bool> {
        let path = self.folder.file_path(offset, SNAPSHOT);
        let bytes = self.folder.file_system.read(&path).at_path(|| path.clone())?;
        let Some(mut entries) = decode_snapshot(&bytes) else { return Ok(false) };
        let mut has_changed = false;
        for (_, entry) in &mut entries {
            has_changed |= entry.current_transaction_first_offset.take().is_some();
        }
        if !has_changed {
            return Ok(true);
        }
        let bytes = encode_snapshot(entries.iter().map(|(id, entry)| (*id, entry)));
        if had_resources(self.folder.file_system.write_atomically(&path, &bytes).at_path(|| path.clone()))? {
            return Ok(true);
        }
        // The size is the same, so a full disk can still take it in place.
        let file = self.folder.file_system.open(&path, OpenMode::ReadWrite);
        let written =
            file.and_then(|file| file.write_at(&mut [IoSlice::new(&bytes)], 0).and_then(|()| file.sync()));
        had_resources(written.at_path(|| path))
    }

    /// Loads the producer state from the newest valid snapshot at or below `newest`, and returns the snapshot's offset.
    /// Clears the state if there is no such snapshot. Damaged snapshots are removed.
    pub(super) fn load_snapshot(&mut self, newest: Offset) -> Result<Option<Offset>> {
        let expiration_ms = self.config.producer_id_expiration_ms;
        let candidates: Vec<Offset> =
            self.snapshots.iter().rev().copied().filter(|offset| *offset <= newest).collect();
        for offset in candidates {
            let path = self.folder.file_path(offset, SNAPSHOT);
            let bytes = self.folder.file_system.read(&path).at_path(|| path)?;
            if let Some(entries) = decode_snapshot(&bytes) {
                self.producers = ProducerState::new(entries, self.producers_expired_ms, expiration_ms);
                self.producers.on_loaded(offset);
                self.loaded_snapshot = offset;
                return Ok(Some(offset));
            }
            self.remove_snapshots(|other| other == offset)?;
        }
        self.producers = ProducerState::default();
        Ok(None)
    }

    /// `None` if the snapshot is missing or damaged.
    pub(super) fn read_snapshot(&self, offset: Offset) -> Result<Option<Vec<u8>>> {
        if !self.snapshots.contains(&offset) {
            return Ok(None);
        }
        let path = self.folder.file_path(offset, SNAPSHOT);
        let bytes = self.folder.file_system.read(&path).at_path(|| path)?;
        Ok(decode_snapshot(&bytes).is_some().then_some(bytes))
    }
}
