//! Rewrites the segments that Kafka has left in message format 0 or 1, before their log is opened. Each is replaced in the
//! cleaner's steps (see `swap`), so a crash leaves either the original or its whole replacement.
//!
//! Only the first bytes of a log are checked, since old messages precede new ones. A read that meets one elsewhere creates
//! the file `CONVERSION_PENDING`, which also lets an interrupted conversion continue.

use std::collections::BTreeSet;
use std::io::IoSlice;

use platform::OpenMode;
use records::legacy::{FIRST_EPOCH, convert_stored};
use records::{Batch, HEADER_SIZE};
use types::{LeaderEpoch, Offset};

use super::open::{LogOptions, Opened, names};
use crate::checkpoint::{LEADER_EPOCH, format_epochs};
use crate::cleaner::{Kept, Output};
use crate::error::{AtPath, Error, Result, had_resources, read_existing};
use crate::log::Log;
use crate::log::swap::{finish_swaps, rename};
use crate::names::{
    CLEANED, CONVERSION_PENDING, LOG, SEGMENT_FILES, SWAP, TRANSACTION_INDEX, parse_segment_file,
};
use crate::segment::{AbortedTransaction, Folder, Scan, Scanned, Window};

const BUFFER_BYTES: usize = 1 << 20;

/// Returns true if `Log::finish_conversion` must follow. A damaged segment or a full disk does not keep the rest of the log from opening.
pub(super) fn convert(
    folder: &Folder,
    files: &[String],
    options: &LogOptions,
    opened: &mut Opened,
) -> Result<bool> {
    let bases: BTreeSet<_> = files.iter().filter_map(|name| parse_segment_file(name, LOG)).collect();
    if !files.iter().any(|name| name == CONVERSION_PENDING) && !begins_with_message(folder, &bases)? {
        return Ok(false);
    }
    let marker = folder.path.join(CONVERSION_PENDING);
    let created = folder.file_system.open(&marker, OpenMode::CreateOrOpen);
    match created.and_then(|_| folder.file_system.sync_directory(&folder.path)).at_path(|| marker) {
        Err(error) if error.is_disk_full() => {
            opened.conversion_error = Some(error.to_string());
            return Ok(true);
        }
        created => created?,
    }
    let mut conversion = Conversion { folder, options, opened, leader_epoch: FIRST_EPOCH };
    for &base in &bases {
        if !conversion.has_messages(base)? {
            continue;
        }
        let next_base = bases.range(base..).nth(1).copied().unwrap_or(base.plus(i32::MAX.into()));
        match conversion.write_replacement(base, next_base) {
            Ok(()) => conversion.opened.converted_segments += 1,
            Err(error) if error.is_directory_failed() || error.is_out_of_files() => return Err(error),
            Err(error) => conversion.opened.conversion_error = Some(error.to_string()),
        }
        // This also removes an incomplete replacement.
        finish_swaps(folder, &names(folder)?)?;
    }
    Ok(true)
}

impl Log {
    /// Kafka's leader epochs begin after the old messages. A tiered log would take that offset for its start, so the epochs
    /// of the converted batches must be durable before the conversion counts as done.
    pub(super) fn finish_conversion(&mut self, is_complete: bool) -> Result<()> {
        let known = self.epochs.entries().to_vec();
        let known_from = known.first().map_or(Offset(i64::MAX), |(_, start)| *start);
        let mut is_durable = true;
        if known_from > self.local_start_offset() {
            self.epochs.clear();
            self.epochs.assign(FIRST_EPOCH, self.start_offset.min(self.first_segment_base()));
            self.rebuild_epochs()?;
            self.epochs.truncate_from_end(known_from);
            for (epoch, start) in known {
                self.epochs.assign(epoch, start);
            }
            let path = self.folder.path.join(LEADER_EPOCH);
            let text = format_epochs(self.epochs.entries());
            let written = self.folder.file_system.write_atomically(&path, text.as_bytes());
            is_durable = had_resources(written.at_path(|| path))?;
        }
        let marker = self.folder.path.join(CONVERSION_PENDING);
        if is_complete && is_durable && self.folder.file_system.exists(&marker) {
            self.folder.file_system.remove_file(&marker).at_path(|| marker)?;
        }
        Ok(())
    }
}

fn begins_with_message(folder: &Folder, bases: &BTreeSet<Offset>) -> Result<bool> {
    for &base in bases {
        let path = folder.file_path(base, LOG);
        let end = folder.file_system.file_size(&path).at_path(|| path.clone())?;
        if end > 0 {
            let file = &folder.open(base, LOG, OpenMode::Read)?;
            let mut scan = Scan { file, window: &mut Window::of_size(HEADER_SIZE), end, verify: false };
            return Ok(matches!(scan.batch_at(0).at_path(|| path)?, Scanned::OldFormat(_)));
        }
    }
    Ok(false)
}

struct Conversion<'a> {
    folder: &'a Folder,
    options: &'a LogOptions,
    opened: &'a mut Opened,
    /// The highest epoch so far. The formats can alternate where Kafka's brokers were upgraded one by one.
    leader_epoch: LeaderEpoch,
}

impl Conversion<'_> {
    fn has_messages(&mut self, base: Offset) -> Result<bool> {
        let path = || self.folder.file_path(base, LOG);
        let file = &self.folder.open(base, LOG, OpenMode::Read)?;
        let end = file.size().at_path(path)?;
        let mut scan = Scan { file, window: &mut Window::for_headers(), end, verify: false };
        let mut position = 0;
        loop {
            match scan.batch_at(position).at_path(path)? {
                Scanned::Batch(header) => {
                    self.leader_epoch = self.leader_epoch.max(header.leader_epoch());
                    position += header.size() as u64;
                }
                other => return Ok(matches!(other, Scanned::OldFormat(_))),
            }
        }
    }

    /// Writes the `.swap` files. Small messages grow, so one segment may become several.
    fn write_replacement(&mut self, base: Offset, next_base: Offset) -> Result<()> {
        let folder = self.folder;
        let config = &self.options.config;
        let path = folder.file_path(base, LOG);
        let file = &folder.open(base, LOG, OpenMode::Read)?;
        let end = file.size().at_path(|| path.clone())?;
        let size_max = end.max(config.segment_bytes.into()).min(i32::MAX as u64) as usize;
        let mut scan = Scan { file, window: &mut Window::for_batches(), end, verify: true };
        let mut bases = vec![base];
        let mut output = Output::create(folder, base..base, true)?;
        let mut position = 0;
        let mut next_offset = base;
        while position < end {
            let damaged =
                |reason: String| Error::unreadable(&path, format!("near offset {next_offset}: {reason}"));
            let (size, bytes) = match scan.batch_at(position).at_path(|| path.clone())? {
                Scanned::OldFormat(message) => {
                    let batch = convert_stored(&message, self.leader_epoch, config.decompressed_bytes_max);
                    (message.size, batch.map_err(|error| damaged(error.to_string()))?)
                }
                Scanned::Batch(header) => {
                    let size = header.size();
                    (size, scan.bytes_at(position, size).at_path(|| path.clone())?.to_vec())
                }
                Scanned::Damaged(reason) if self.was_synced(next_offset) => return Err(damaged(reason)),
                Scanned::Damaged(_) | Scanned::End => break,
            };
            let batch = Batch::exact(&bytes).map_err(|error| damaged(error.to_string()))?;
            // No checksum covers the offsets.
            if batch.base_offset() < next_offset || batch.last_offset() >= next_base {
                return Err(damaged(format!("offset {} is out of order", batch.base_offset())));
            }
            if output.segment.size > 0 && output.segment.size as usize + batch.size() > size_max {
                output.write_batches(1).and_then(|_| output.finish())?;
                output = Output::create(folder, next_offset..next_offset, true)?;
                bases.push(next_offset);
            }
            output.add(&batch, &Kept::Everything, None, config.index_interval_bytes)?;
            output.write_batches(BUFFER_BYTES)?;
            self.leader_epoch = self.leader_epoch.max(batch.leader_epoch());
            next_offset = batch.next_offset();
            position += size as u64;
        }
        output.write_batches(1).and_then(|_| output.finish())?;
        commit(folder, base, &bases)?;
        self.opened.truncated_bytes += end - position;
        Ok(())
    }

    /// Damage after the recovery point is a write that a crash has interrupted, which recovery would cut off too.
    fn was_synced(&self, offset: Offset) -> bool {
        self.options.clean || self.options.recovery_point.is_some_and(|point| offset < point)
    }
}

/// Renames from the last segment to the first, because `finish_swaps` discards all from the lowest `.cleaned` file on.
fn commit(folder: &Folder, original: Offset, bases: &[Offset]) -> Result<()> {
    let file_system = &*folder.file_system;
    let path = || folder.file_path(original, LOG);
    let modified_ms = file_system.modified_ms(&path()).at_path(path)?;
    let index =
        read_existing(file_system, &folder.file_path(original, TRANSACTION_INDEX))?.unwrap_or_default();
    let mut aborted = Vec::from_iter(AbortedTransaction::decode_each(&index).flatten());
    for &base in bases.iter().rev() {
        // Retention needs this time, because format 0 has no timestamps.
        let log = folder.file_path(base, &format!("{LOG}{CLEANED}"));
        file_system.set_modified_ms(&log, modified_ms).at_path(|| log)?;
        let own = aborted.extract_if(.., |entry| entry.last_offset >= base);
        let entries = Vec::from_iter(own.flat_map(|entry| entry.encode()));
        if !entries.is_empty() {
            let index = folder.open(base, &format!("{TRANSACTION_INDEX}{CLEANED}"), OpenMode::ReadWrite)?;
            index.write_at(&mut [IoSlice::new(&entries)], 0).and_then(|()| index.sync()).at_path(path)?;
        }
        SEGMENT_FILES.iter().try_for_each(|suffix| rename(folder, base, suffix, CLEANED, SWAP))?;
    }
    file_system.sync_directory(&folder.path).at_path(path)
}
