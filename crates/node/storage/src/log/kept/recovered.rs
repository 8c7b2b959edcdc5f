//! Keeps aside what recovery removes, because it cannot always tell a torn write from damage. What cannot be kept is
//! removed all the same.

use std::io::IoSlice;
use std::ops::Range;
use std::sync::Arc;

use platform::{FileSlice, OpenMode};

use super::directories::{has_space_for, kept_directory, kept_files};
use super::truncation::{Destination, Kept, LOW_ON_SPACE};
use crate::error::{AtPath, Result};
use crate::log::Log;
use crate::names::LOG;

const CHUNK_BYTES: u32 = 1 << 20;

impl Log {
    /// Copies the bytes after the log end offset, before they are cut off.
    pub(in crate::log) fn keep_recovered_end(
        &mut self,
        index: usize,
        positions: Range<u32>,
        destination: &mut Option<Destination>,
        now_ms: i64,
    ) -> Result<()> {
        match self.copy_recovered_end(index, positions, destination, now_ms) {
            Err(error) if !error.is_directory_failed() => {
                destination.get_or_insert(Destination { began_ms: now_ms, failure: None }).failure =
                    Some(error.to_string());
                Ok(())
            }
            copied => copied,
        }
    }

    fn copy_recovered_end(
        &mut self,
        index: usize,
        positions: Range<u32>,
        destination: &mut Option<Destination>,
        now_ms: i64,
    ) -> Result<()> {
        let (segment, folder) = self.segment(index)?;
        let source = folder.file_path(segment.base, LOG);
        let file = Arc::clone(segment.file(folder)?);
        let mut copy = None;
        for position in positions.clone().step_by(CHUNK_BYTES as usize) {
            let size = CHUNK_BYTES.min(positions.end - position).into();
            let slice = FileSlice { file: Arc::clone(&file), position: position.into(), size };
            let bytes = slice.read().at_path(|| source.clone())?;
            // A power failure leaves zeros, and Kafka can preallocate a whole segment.
            if bytes.iter().all(|byte| *byte == 0) {
                continue;
            }
            let destination = self.destination(destination, now_ms);
            if !has_space_for(&self.folder, size)? {
                destination.failure = Some(LOW_ON_SPACE.to_owned());
            }
            if destination.failure.is_some() {
                break;
            }
            let path = self.kept_file(destination.began_ms, self.end_offset);
            let opened = self.folder.file_system.open(&path, OpenMode::CreateOrOpen);
            let target = copy.insert(opened.at_path(|| path.clone())?);
            target
                .write_at(&mut [IoSlice::new(&bytes)], (position - positions.start).into())
                .at_path(|| path)?;
        }
        // After a power failure most logs have a torn end, and a sync for each of them would delay the start.
        if let Some(copy) = copy
            && self.end_offset < self.durability.known_synced_offset()
        {
            copy.sync().at_path(|| source)?;
            self.sync_kept(destination.as_ref())?;
        }
        Ok(())
    }

    /// Moves the file of the last segment aside, before the segment is removed.
    pub(in crate::log) fn keep_recovered_segment(
        &mut self,
        destination: &mut Option<Destination>,
        now_ms: i64,
    ) {
        if self.active().size > 0 {
            let destination = self.destination(destination, now_ms);
            self.move_aside(self.segments.len() - 1, destination);
        }
    }

    pub(in crate::log) fn finish_keeping_recovered(&mut self, destination: Destination) -> Result<Kept> {
        self.kept.mark_unsynced(destination.began_ms);
        Ok(Kept { files: kept_files(&self.folder, destination.began_ms)?, failure: destination.failure })
    }

    fn destination<'a>(
        &mut self,
        destination: &'a mut Option<Destination>,
        now_ms: i64,
    ) -> &'a mut Destination {
        destination.get_or_insert_with(|| match self.kept.create(&self.folder, now_ms) {
            Ok(began_ms) => Destination { began_ms, failure: None },
            Err(error) => Destination { began_ms: now_ms, failure: Some(error.to_string()) },
        })
    }

    fn sync_kept(&self, destination: Option<&Destination>) -> Result<()> {
        let kept = destination.map(|destination| kept_directory(&self.folder, destination.began_ms));
        for path in kept.into_iter().chain([self.folder.path.clone()]) {
            self.folder.file_system.sync_directory(&path).at_path(|| path)?;
        }
        Ok(())
    }
}
