//! Recovers a log after an unclean shutdown. The batches above the recovery point are read and verified. They are also
//! rewritten in place, because an earlier sync of them may have failed. The first bad batch that was not synced and
//! everything after it are removed, and kept aside. Indexes, leader epochs, producer state and aborted transactions are rebuilt from the remaining batches.
//! After a clean shutdown, it is enough to find the log end offset and load the producer state.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use platform::OpenMode;
use records::{HEADER_SIZE, Header, PatchedHeader};
use types::Offset;

use super::damaged_tail::{Tail, TailDamage};
use super::open::{DirectoryListing, LogOptions, Opened};
use crate::error::{AtPath, Error, Result, had_resources};
use crate::log::Log;
use crate::log::durability::read_uncertain_offset;
use crate::log::kept::Destination;
use crate::names::LOG;
use crate::producer::CompletedTransaction;
use crate::segment::{Cursor, Folder, IndexEntry, OffsetIndex, Scan, Scanned, Segment, Window};

/// What recovery has removed so far.
struct Removed<'a> {
    opened: &'a mut Opened,
    destination: Option<Destination>,
    now_ms: i64,
}

impl Log {
    pub(super) fn recover(
        &mut self,
        listing: &DirectoryListing,
        options: &LogOptions,
        expected_end: Offset,
        opened: &mut Opened,
    ) -> Result<()> {
        let now_ms = options.now_ms;
        let earlier_uncertain_offset = match listing.has_uncertain_offset {
            true => read_uncertain_offset(&self.folder, options.recovery_point)?,
            false => None,
        };
        let mut removed = Removed { opened, destination: None, now_ms };
        if options.clean {
            if let Some(from) = earlier_uncertain_offset {
                self.durability.on_uncertain_gap(from);
            }
            self.find_log_end(listing, expected_end, &mut removed)?;
            self.durability.on_recovered(self.first_segment_base()..self.end_offset);
        } else {
            let is_recovery_point_known =
                options.recovery_point.is_some() && earlier_uncertain_offset.is_none();
            self.recover_unsynced(listing, is_recovery_point_known, &mut removed)?;
        }
        if let Some(destination) = removed.destination {
            removed.opened.kept = self.finish_keeping_recovered(destination)?;
        }
        let end = self.end_offset;
        if options.recovery_point > Some(end) || expected_end > end {
            // The aborts of lost records must not apply to the records that get their offsets.
            let (segment, folder) = self.segment(self.segments.len() - 1)?;
            segment.transaction_index.truncate(folder, segment.base, end)?;
        }
        if self.end_offset < options.start_offset {
            self.truncate_fully_and_start_at(options.start_offset, now_ms)?;
        }
        let start = match self.is_tiered() {
            true => options.start_offset,
            false => options.start_offset.max(self.first_segment_base()),
        };
        let end = self.end_offset;
        self.start_offset = start;
        self.epochs.truncate_from_end(end);
        self.epochs.truncate_from_start(start);
        self.remove_snapshots(|offset| offset > end)?;
        if options.clean {
            self.load_producers()?;
        }
        self.durability.on_recovered(self.local_start_offset()..end);
        self.durability.update_uncertain_offset_file(&self.folder, listing.has_uncertain_offset)?;
        self.segments.iter_mut().for_each(|segment| segment.close());
        Ok(())
    }

    /// After a clean shutdown: finds the end of the active segment, and rebuilds indexes that were removed.
    fn find_log_end(
        &mut self,
        listing: &DirectoryListing,
        synced_offset: Offset,
        removed: &mut Removed<'_>,
    ) -> Result<()> {
        let folder = &self.folder;
        for segment in self.segments.iter_mut().filter(|segment| segment.size > 0) {
            if !listing.offset_indexes.contains(&segment.base) {
                segment.rebuild_indexes(folder)?;
            }
        }
        let last = self.segments.len() - 1;
        let size = self.active().size;
        if size == 0 {
            // Avoid opening any file for an empty active segment. On a node with many partitions, most active segments
            // are empty.
            self.active().clear_indexes();
            self.end_offset = self.active_segment_base();
            return Ok(());
        }
        let (offset, position) = self.seek_to_last_index_entry(last, None, size)?;
        self.end_offset = offset;
        let damage = self.tail_from(last, position, size, synced_offset)?.damage_of_closed_log()?;
        self.scan_around(last, position..size, &damage, None, removed).map(drop)
    }

    /// `position` is that of the batch at the log end offset so far.
    fn tail_from(
        &mut self,
        index: usize,
        position: u32,
        size: u32,
        synced_offset: Offset,
    ) -> Result<Tail<'_>> {
        let start = Cursor { offset: self.end_offset, position };
        let next_base = self.segments.get(index + 1).map(|next| next.base);

        let (segment, folder) = self.segment(index)?;
        let file = Arc::clone(segment.file(folder)?);
        Ok(Tail { folder, file, base: segment.base, start, size, synced_offset, next_base })
    }

    /// Scans the batches between the holes, and truncates the segment after the last good one. Returns its new size.
    fn scan_around(
        &mut self,
        index: usize,
        positions: Range<u32>,
        damage: &TailDamage,
        producers_from: Option<Offset>,
        removed: &mut Removed<'_>,
    ) -> Result<u32> {
        let mut position = positions.start;
        for hole in &damage.holes {
            self.scan_segment(index, position, hole.start.position, producers_from)?;
            position = hole.end.position;

            if producers_from.is_some_and(|from| from < hole.end.offset) {
                self.integrity.on_unreplayed(self.segments[index].base);
            }
            let segment = &mut self.segments[index];
            segment.add_damaged(position - segment.size);
        }
        self.scan_segment(index, position, damage.size, producers_from)?;
        let found = self.segments[index].size;
        if found < positions.end {
            removed.opened.truncated_bytes += u64::from(positions.end - found);
            self.keep_recovered_end(index, found..positions.end, &mut removed.destination, removed.now_ms)?;
            let (segment, folder) = self.segment(index)?;
            segment.truncate(folder, found)?;
        }
        if producers_from.is_some() && self.segments[index].cut_off.is_some() {
            self.integrity.on_unreplayed(self.segments[index].base);
        }
        if !damage.holes.is_empty() {
            self.suspect_segment(self.segments[index].base);
        }
        Ok(found)
    }

    /// Reads the headers of the batches between the segment's last index entry and `size`, to find the log end offset
    /// and the largest timestamp.
    pub(in crate::log) fn rescan_tail(&mut self, index: usize, size: u32) -> Result<()> {
        let (base, from) = self.seek_to_last_index_entry(index, None, size)?;
        self.end_offset = base;
        self.scan_segment(index, from, size, None)
    }

    /// After a clean shutdown: loads the newest snapshot and replays the batches after it. If all snapshots are
    /// damaged, replays the whole log. A log without any snapshot was closed by Kafka and has no producers.
    fn load_producers(&mut self) -> Result<()> {
        let end = self.end_offset;
        let had_snapshots = !self.snapshots.is_empty();
        match self.load_snapshot(end)? {
            Some(from) => self.replay_producers(from, end),
            None if had_snapshots => self.replay_producers(self.first_segment_base(), end),
            None => Ok(()),
        }
    }

    fn recover_unsynced(
        &mut self,
        listing: &DirectoryListing,
        is_recovery_point_known: bool,
        removed: &mut Removed<'_>,
    ) -> Result<()> {
        // The recovery point is below the first segment if unflushed segments were deleted. Recovery then begins at the
        // first segment.
        let synced = self.recovery_point().max(self.first_segment_base());
        let mut first = self.segment_of(synced);
        self.repair_segment_before(first, removed.opened)?;
        // If a segment has lost its index in a crash, recovery begins there, even if the segment is below the recovery
        // point.
        for (index, segment) in self.segments.iter_mut().enumerate().take(first) {
            if segment.size > 0 && !listing.offset_indexes.contains(&segment.base) {
                first = first.min(index);
                segment.clear_indexes();
            }
        }
        let sizes: Vec<u32> = self.segments.iter().map(|segment| segment.size).collect();
        let size_of = |index: usize| sizes.get(index).copied().unwrap_or(0);
        let snapshot = self.load_snapshot(synced)?;
        let trusted = snapshot.unwrap_or(self.first_segment_base());
        self.remove_snapshots(|offset| offset > trusted)?;
        // Index entries below the recovery point can be trusted, because both indexes were synced up to there.
        let (from_offset, from) =
            self.seek_to_last_index_entry(first, Some(self.recovery_point()), size_of(first))?;
        self.replay_producers(trusted, from_offset)?;
        let producers_from = trusted.max(from_offset);

        // If the previous process was killed, its writes may still be only in the page cache, so mark them as unsynced.
        self.segments.iter_mut().skip(first).for_each(Segment::set_unsynced);
        self.folder.names_unsynced.set(true);
        if self.recovery_point() <= self.first_segment_base() {
            self.durability.on_directory_named();
        }

        self.end_offset = from_offset;
        let mut index = first;
        let mut position = from;
        let mut kept = (index, self.end_offset);
        while index == first || self.is_part_of_log(index, is_recovery_point_known)? {
            let Some(segment) = self.segments.get(index) else { break };
            let (base, size) = (segment.base, size_of(index));
            self.end_offset = self.end_offset.max(base);
            if index > first {
                let (segment, _) = self.segment(index)?;
                segment.clear_indexes();
                segment.size = 0;
                if self.end_offset > producers_from {
                    self.write_recovery_snapshot()?;
                }
            }
            let (segment, folder) = self.segment(index)?;
            segment.transaction_index.truncate(folder, base, producers_from)?;
            let found = self.recover_segment(index, position, size, producers_from, removed)?;
            removed.opened.scanned_bytes += u64::from(found.saturating_sub(position));
            index += 1;
            position = 0;
            // Empty segments after an uncertain gap are not kept, so that the log does not end with the gap. Otherwise
            // no follower could reach the log end offset until another record was appended, and the leader might refuse
            // that very record because it has no in-sync followers.
            if found > 0 || self.first_uncertain_offset().is_none() {
                kept = (index, self.end_offset);
            }
            let is_continued = |next: &Segment| {
                next.base == self.end_offset || next.base <= self.durability.known_synced_offset()
            };
            if found < size && !self.segments.get(index).is_some_and(is_continued) {
                break;
            }
        }
        (index, self.end_offset) = kept;
        while self.segments.len() > index {
            removed.opened.truncated_bytes += u64::from(self.active().size);
            removed.opened.removed_segments += 1;
            self.keep_recovered_segment(&mut removed.destination, removed.now_ms);
            self.remove_last_segment()?;
        }
        if removed.opened.removed_segments > 0 {
            // Another power loss must not bring their records back behind newer ones.
            let folder = &self.folder;
            folder.file_system.sync_directory(&folder.path).at_path(|| folder.path.clone())?;
        }
        if self.end_offset < trusted {
            self.rebuild_producers()?;
        }
        Ok(())
    }

    /// Writes a producer snapshot at a segment boundary during recovery. Once the earlier segments are deleted, this
    /// snapshot is the only way for the next startup to learn about producers that have sent nothing since.
    fn write_recovery_snapshot(&mut self) -> Result<()> {
        if !self.producers.is_empty() {
            // Do not keep the snapshot file open for syncing, because the first flush opens all of the log's small
            // auxiliary files anyway.
            had_resources(self.write_snapshot().map(drop))?;
        }
        Ok(())
    }

    /// Removes trailing garbage from the segment before `first`, if the recovery point is at the base offset of
    /// `first`. Such bytes come from a failed write or an earlier crash. They were already truncated before the next
    /// segment was created, but a power failure can undo a truncation that was never synced. Also restores the segment's
    /// largest timestamp.
    fn repair_segment_before(&mut self, first: usize, opened: &mut Opened) -> Result<()> {
        let Some(index) = first.checked_sub(1) else { return Ok(()) };
        let Some(next) = self.segments.get(first).map(|segment| segment.base) else { return Ok(()) };
        if next < self.recovery_point() {
            return Ok(());
        }
        let (segment, folder) = self.segment(index)?;
        let (path, size) = (folder.file_path(segment.base, LOG), segment.size);
        let file = Arc::clone(segment.file(folder)?);
        let entry = segment.offset_index.last(folder)?.filter(|entry| entry.position < size);
        let mut position = entry.map_or(0, |entry| u64::from(entry.position));
        if segment.time_index.is_padded(folder)? || segment.max_timestamp(folder)?.timestamp <= 0 {
            // The time index is lost, and any batch may have the largest timestamp.
            segment.clear_max_timestamp();
            position = 0;
        }
        let mut window = Window::for_batches();
        let mut scan = Scan { file: &file, window: &mut window, end: size.into(), verify: true };
        let mut end = None;
        while let Scanned::Batch(header) = scan.batch_at(position).at_path(|| path.clone())?
            && header.base_offset() < next
        {
            // The roll wrote the last entry of the time index, which the recovery point does not cover.
            segment.raise_max_timestamp(folder, &header)?;
            end = Some(header.next_offset());
            position += header.size() as u64;
        }
        // The previous process may have truncated the file without syncing it, so make the next flush sync it.
        segment.set_unsynced();
        // Remove the trailing bytes only if the next segment starts at the offset right after the last record. If there
        // is a gap, the bytes may belong to one of the missing records.
        if let Ok(found) = u32::try_from(position)
            && end == Some(next)
            && found < size
        {
            opened.truncated_bytes += u64::from(size - found);
            segment.truncate(folder, found)?;
        }
        Ok(())
    }

    /// Verifies a segment from a position on and truncates the segment after its last good batch. Returns its new size.
    fn recover_segment(
        &mut self,
        index: usize,
        from: u32,
        size: u32,
        producers_from: Offset,
        removed: &mut Removed<'_>,
    ) -> Result<u32> {
        let mut damage =
            self.tail_from(index, from, size, self.durability.known_synced_offset())?.damage()?;
        if let Some(position) = damage.unconfirmed
            && !self.config.compact
            && !self.config.is_mirror
            && !self.has_inner_gaps(2)?
        {
            // The only gap of such a log is more likely a damaged offset.
            damage.size = position;
        }
        self.scan_around(index, from..size, &damage, Some(producers_from), removed)?;
        let is_last = index + 1 == self.segments.len();
        let (segment, folder) = self.segment(index)?;
        if !is_last {
            had_resources(segment.write_indexes(folder))?;
        }
        Ok(segment.size)
    }

    /// Finds the batch at which a scan should start, truncates the indexes to that batch, and returns its base offset
    /// and position. This is normally the batch that the segment's last index entry points to, considering only entries
    /// below the offset `below` if that is given. If the entry does not point to a batch, the scan starts at the
    /// segment's first batch.
    fn seek_to_last_index_entry(
        &mut self,
        index: usize,
        below: Option<Offset>,
        size: u32,
    ) -> Result<(Offset, u32)> {
        let (segment, folder) = self.segment(index)?;
        let base = segment.base;
        if let Some(below) = below {
            let below =
                segment.relative_offset(below).unwrap_or(if below < base { 0 } else { i32::MAX as u32 });
            segment.offset_index.truncate_to_valid(folder, below, size)?;
            segment.time_index.truncate_to_valid(folder, below)?;
        }
        let file = Arc::clone(segment.file(folder)?);
        let mut window = Window::for_headers();
        let mut scan = Scan { file: &file, window: &mut window, end: size.into(), verify: false };
        let indexed = last_indexed_batch(folder, base, &mut segment.offset_index, &mut scan)?;
        let (offset, position) = match indexed {
            Some(found) if !segment.time_index.is_padded(folder)? => found,
            _ => (base, 0),
        };
        segment.reset_to_position(folder, position, offset)?;
        Ok((offset, position))
    }

    /// Scans the batches from a given position and updates the segment's size and indexes. The scan stops at the first
    /// bad batch, which becomes the end of the segment. `producers_from` is set only during recovery. In that case the
    /// scan also verifies checksums, updates the leader epochs, and updates the producer state for the batches from
    /// that offset on.
    fn scan_segment(
        &mut self,
        index: usize,
        from: u32,
        size: u32,
        producers_from: Option<Offset>,
    ) -> Result<()> {
        let verify = producers_from.is_some();
        let mut window = if verify { Window::for_recovery() } else { Window::for_headers() };
        let scanned = self.scan_batches(index, from, size, producers_from, &mut window);
        if let Some(position) = window.unwritten_from
            && let Some(segment) = self.segments.get_mut(index)
        {
            segment.set_unwritten_from(position);
        }
        scanned
    }

    fn scan_batches(
        &mut self,
        index: usize,
        from: u32,
        size: u32,
        producers_from: Option<Offset>,
        window: &mut Window,
    ) -> Result<()> {
        let verify = producers_from.is_some();
        let interval = self.config.index_interval_bytes;
        let (segment, folder) = self.segment(index)?;
        let (base, path) = (segment.base, folder.file_path(segment.base, LOG));
        let file = Arc::clone(segment.file(folder)?);
        let mut scan = Scan { file: &file, window, end: size.into(), verify };
        let mut position = u64::from(from);
        // The next recovery trusts an offset index entry below the recovery point to have its time index entry. A scan
        // adds such entries if `index.interval.bytes` has been lowered, so the time index must reach the disk first.
        let mut has_trusted_entries = false;
        loop {
            let header = match scan.batch_at(position).at_path(|| path.clone())? {
                Scanned::Batch(header) => header,
                Scanned::OldFormat(_) => {
                    return Err(Error::unreadable(&path, self.folder.request_conversion()));
                }
                Scanned::End | Scanned::Damaged(_) => break,
            };
            if !continues_segment(&header, base, self.end_offset) {
                break;
            }
            let is_trusted = position > u64::from(from) && header.last_offset() < self.recovery_point();
            let (segment, folder) = self.segment(index)?;
            has_trusted_entries |= is_trusted && segment.is_index_entry_due(interval);
            segment.add_batch(&header, interval);
            if segment.offset_index.0.has_full_block() && std::mem::take(&mut has_trusted_entries) {
                had_resources(segment.sync_time_index(folder))?;
            }
            // If the disk is full, the index entries stay in memory and the next flush writes them.
            had_resources(segment.offset_index.0.write_full_blocks(folder))?;
            had_resources(segment.time_index.entries.write_full_blocks(folder))?;
            self.end_offset = header.next_offset();
            let header = PatchedHeader::new(header);
            let header = header.header();
            if verify {
                self.epochs.correct(header.leader_epoch(), header.base_offset());
            }
            if producers_from.is_some_and(|from| header.base_offset() >= from)
                && let Some(ended) =
                    self.update_producer_from_scan(&header, &mut scan, position).at_path(|| path.clone())?
                && ended.aborted
            {
                self.add_aborted_transaction(index, &ended)?;
            }
            position += header.size() as u64;
        }
        if has_trusted_entries {
            let (segment, folder) = self.segment(index)?;
            had_resources(segment.sync_time_index(folder))?;
        }
        Ok(())
    }

    /// Updates the state of the producer that sent a batch, which was read from a file. If the batch is a marker,
    /// returns the transaction that it has ended.
    fn update_producer_from_scan(
        &mut self,
        header: &Header<'_>,
        scan: &mut Scan<'_>,
        position: u64,
    ) -> io::Result<Option<CompletedTransaction>> {
        if !header.has_producer_id() {
            return Ok(None);
        }
        // Only markers are read with their records. For all other batches, the header is enough.
        let bytes = if header.is_control() { scan.bytes_at(position, header.size())? } else { &[] };
        Ok(self.update_producer(header, bytes.get(HEADER_SIZE..).unwrap_or_default()))
    }

    /// Rebuilds the leader epochs from the headers of all batches, after a crash has damaged the checkpoint.
    pub(super) fn rebuild_epochs(&mut self) -> Result<()> {
        let mut window = Window::for_headers();
        for index in 0..self.segments.len() {
            window.reset();
            let (segment, folder) = self.segment(index)?;
            let (path, end) = (folder.file_path(segment.base, LOG), segment.size.into());
            let file = Arc::clone(segment.file(folder)?);
            let mut scan = Scan { file: &file, window: &mut window, end, verify: false };
            let mut position = 0;
            while let Scanned::Batch(header) = scan.batch_at(position).at_path(|| path.clone())? {
                if self.epochs.latest().is_none_or(|latest| header.leader_epoch() > latest) {
                    self.epochs.assign(header.leader_epoch(), header.base_offset());
                }
                position += header.size() as u64;
            }
        }
        Ok(())
    }

    /// The next indexed batch below `end`, if the bytes at `position` are not the end of the replay after all.
    fn position_after_damage(&mut self, index: usize, position: u64, end: Offset) -> Result<Option<u64>> {
        let (segment, folder) = self.segment(index)?;
        let base = segment.base;
        let is_below_end = |entry: &IndexEntry| base.plus(entry.relative_offset.into()) < end;
        let next = segment.offset_index.after_position(folder, position)?.filter(is_below_end);
        if next.is_some() {
            self.suspect_segment(base);
            self.integrity.on_unreplayed(base);
        }
        Ok(next.map(|entry| entry.position.into()))
    }

    /// Updates the producer state from the headers of the batches in `from..end`.
    pub(in crate::log) fn replay_producers(&mut self, from: Offset, end: Offset) -> Result<()> {
        if from >= end {
            return Ok(());
        }
        let mut window = Window::for_headers();
        for index in self.segment_of(from)..self.segments.len() {
            let (segment, _) = self.segment(index)?;
            if segment.base >= end {
                break;
            }
            window.reset();
            let has_hole = segment.trust.holes().last().is_some_and(|hole| hole.end.offset > from);
            if has_hole || segment.cut_off.is_some() {
                self.integrity.on_unreplayed(self.segments[index].base);
            }
            let (segment, folder) = self.segment(index)?;
            let path = folder.file_path(segment.base, LOG);
            let file = Arc::clone(segment.file(folder)?);
            let size = file.size().at_path(|| path.clone())?;
            let floor =
                segment.relative_offset(from).map(|relative| segment.offset_index.floor(folder, relative));
            let mut position = floor.transpose()?.flatten().map_or(0, |entry| u64::from(entry.position));
            loop {
                let mut scan = Scan { file: &file, window: &mut window, end: size, verify: false };
                let header = match scan.batch_at(position).at_path(|| path.clone())? {
                    Scanned::Batch(header) if header.base_offset() < end => header,
                    _ => {
                        let Some(next) = self.position_after_damage(index, position, end)? else { break };
                        position = next;
                        continue;
                    }
                };
                let header = PatchedHeader::new(header);
                let header = header.header();
                if header.base_offset() >= from {
                    self.update_producer_from_scan(&header, &mut scan, position).at_path(|| path.clone())?;
                }
                position += header.size() as u64;
            }
        }
        Ok(())
    }
}

/// The base offset and the position of the batch that the last index entry points to, if that batch is there.
pub(super) fn last_indexed_batch(
    folder: &Folder,
    base: Offset,
    index: &mut OffsetIndex,
    scan: &mut Scan<'_>,
) -> Result<Option<(Offset, u32)>> {
    let Some(entry) = index.last(folder)? else { return Ok(None) };
    Ok(match scan.batch_at(entry.position.into()).at_path(|| folder.file_path(base, LOG))? {
        Scanned::Batch(header)
            if header.base_offset() >= base
                && header.last_offset() == base.plus(entry.relative_offset.into()) =>
        {
            Some((header.base_offset(), entry.position))
        }
        _ => None,
    })
}

/// Whether the offsets of a batch can follow `end` in the segment that starts at `base`.
pub(super) fn continues_segment(header: &Header<'_>, base: Offset, end: Offset) -> bool {
    header.base_offset() >= end.max(base)
        && header.last_offset_delta() >= 0
        && header.last_offset().0.saturating_sub(base.0) <= i64::from(i32::MAX)
}

/// The offset after the last batch of a segment file, from the batch headers.
pub(in crate::log) fn next_offset(folder: &Folder, base: Offset, suffix: &str) -> Result<Offset> {
    let path = folder.file_path(base, suffix);
    let file = folder.file_system.open(&path, OpenMode::Read).at_path(|| path.clone())?;
    let end = file.size().at_path(|| path.clone())?;
    let (mut window, mut position, mut next) = (Window::for_headers(), 0, base);
    let mut scan = Scan { file: &file, window: &mut window, end, verify: false };
    while let Scanned::Batch(header) = scan.batch_at(position).at_path(|| path.clone())? {
        next = header.next_offset();
        position += header.size() as u64;
    }
    Ok(next)
}
