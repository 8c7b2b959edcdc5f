//! Writes frames to the journal's files, which are used in turn. Each use of a file is a generation.
//!
//! The files are overwritten rather than replaced, because a sync is cheapest if it changes no metadata.

use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use platform::{File, FileSystem, OpenMode};

use super::frame::{self, BLOCK, FRAME_HEADER, Generation};
use crate::error::{AtPath, Error, Result, had_resources};
use crate::removal;

pub(super) const FILES: u64 = 8;
/// A new file is extended with zeros in such steps, so that few syncs have to store its size.
const GROWTH_BYTES: u64 = 256 << 10;
/// The buffer of a larger frame is not kept.
const BUFFER_BYTES: usize = 2 << 20;

/// Kafka ignores unknown files in a log directory, but refuses unknown directories.
pub(super) fn file_paths(directory: &Path) -> impl Iterator<Item = PathBuf> {
    (0..FILES).map(|generation| file_path(directory, generation))
}

fn file_path(directory: &Path, generation: u64) -> PathBuf {
    directory.join(format!("barnabas-journal-{}", generation % FILES))
}

#[derive(Debug)]
pub(super) struct Writer {
    file_system: Arc<dyn FileSystem>,
    directory: PathBuf,
    file_bytes: u64,
    /// A random number that is added to the generations in the frames.
    salt: u64,
    frame: Vec<u8>,
    current: Option<CurrentFile>,
    /// During an erasure, the first generation that stays.
    erased_below: Option<u64>,
    failure: Option<String>,
    is_closed: bool,
}

#[derive(Debug)]
struct CurrentFile {
    file: Arc<dyn File>,
    path: PathBuf,
    /// The number of the generation, from 0.
    generation: u64,
    in_frames: Generation,
    /// Where the next frame begins.
    position: u64,
    size: u64,
}

impl Writer {
    pub(super) fn new(
        file_system: Arc<dyn FileSystem>,
        directory: PathBuf,
        file_bytes: u64,
        salt: u64,
    ) -> Writer {
        Writer {
            file_system,
            directory,
            file_bytes,
            salt,
            frame: Vec::new(),
            current: None,
            erased_below: None,
            failure: None,
            is_closed: false,
        }
    }

    /// The bytes of all generations so far. A full file still counts for its own generation.
    pub(super) fn position(&self) -> u64 {
        self.current.as_ref().map_or(0, |current| current.generation * self.file_bytes + current.position - 1)
    }

    /// Takes the next frame, and leaves an empty buffer in its place.
    pub(super) fn swap_frame(&mut self, frame: &mut Vec<u8>) {
        self.frame.clear();
        self.frame.shrink_to(BUFFER_BYTES);
        std::mem::swap(&mut self.frame, frame);
    }

    pub(super) fn check_not_failed(&self) -> io::Result<()> {
        self.failure.as_deref().map_or(Ok(()), |failure| Err(io::Error::other(failure)))
    }

    /// Writes and syncs the frame. Returns false if the journal or the disk has no space for it.
    pub(super) fn write_frame(&mut self, oldest_hold: Option<u64>) -> io::Result<bool> {
        self.unless_stopped(|writer| writer.try_write_frame(oldest_hold))
    }

    /// Takes an erasure as far as the holds allow. Returns true if steps remain.
    pub(super) fn erase(&mut self, begins: bool, oldest_hold: Option<u64>) -> io::Result<bool> {
        self.unless_stopped(|writer| {
            // The previous erasure comes first, or steady deletions would keep moving its end.
            writer.remove_erased_files(oldest_hold)?;
            if begins && writer.current.is_some() {
                writer.erased_below = Some(writer.next_generation());
            }
            if writer.erased_below == Some(writer.next_generation()) {
                writer.try_next_generation(oldest_hold)?;
            }
            writer.remove_erased_files(oldest_hold)?;
            Ok(writer.erased_below.is_some())
        })
    }

    /// Returns false without running the step if the journal is closed.
    fn unless_stopped(&mut self, step: impl FnOnce(&mut Writer) -> Result<bool>) -> io::Result<bool> {
        self.check_not_failed()?;
        if self.is_closed {
            return Ok(false);
        }
        step(self).map_err(|error| {
            let failure = self.failure.insert(error.to_string());
            io::Error::other(failure.as_str())
        })
    }

    fn try_write_frame(&mut self, oldest_hold: Option<u64>) -> Result<bool> {
        let size = self.frame.len() as u64;
        let is_full = self.current.as_ref().is_none_or(|current| current.position + size > self.file_bytes);
        if is_full && !self.try_next_generation(oldest_hold)? {
            return Ok(false);
        }
        let current = self.current.as_mut().expect("a generation has begun");
        had_resources(current.append(&mut self.frame, self.file_bytes))
    }

    fn next_generation(&self) -> u64 {
        self.current.as_ref().map_or(0, |current| current.generation + 1)
    }

    fn try_next_generation(&mut self, oldest_hold: Option<u64>) -> Result<bool> {
        let generation = self.next_generation();
        let is_held = oldest_hold.is_some_and(|held| held + FILES <= generation);
        Ok(!is_held && had_resources(self.begin_generation(generation))?)
    }

    fn remove_erased_files(&mut self, oldest_hold: Option<u64>) -> Result<()> {
        let Some(first_kept) = self.erased_below else { return Ok(()) };
        let next = self.next_generation();
        if next <= first_kept || oldest_hold.is_some_and(|held| held < first_kept) {
            return Ok(());
        }
        // A deleted or moved log has released its hold, and must not come back without its entries.
        if !had_resources(self.sync_directory())? {
            return Ok(());
        }
        for generation in next..first_kept + FILES {
            let path = file_path(&self.directory, generation);
            removal::unless_missing(removal::remove_at_once(&*self.file_system, &path), &path)?;
        }
        if had_resources(self.sync_directory())? {
            self.erased_below = None;
        }
        Ok(())
    }

    fn begin_generation(&mut self, generation: u64) -> Result<()> {
        let path = file_path(&self.directory, generation);
        let file = self.file_system.open(&path, OpenMode::CreateOrOpen).at_path(|| path.clone())?;
        let size = file.size().at_path(|| path.clone())?;
        // Besides the name of a new file, this syncs the renames of deleted and moved logs, whose holds are released.
        self.sync_directory()?;
        // The files before an erasure's first generation go, and a replay must not miss their frames.
        let previous_end = match &self.current {
            Some(previous) if self.erased_below != Some(generation) => previous.position as u32,
            _ => 0,
        };
        let in_frames = Generation { id: self.salt.wrapping_add(generation), previous_end };
        let mut next = CurrentFile { file, path, generation, in_frames, position: 0, size };
        // This frame is synced alone, so that a torn write of the next one does not look like damage to old frames.
        next.append(&mut vec![0; FRAME_HEADER], self.file_bytes)?;
        if self.erased_below.is_some() {
            next.file.set_size(next.position).at_path(|| next.path.clone())?;
            next.size = next.position;
        }
        self.current = Some(next);
        Ok(())
    }

    pub(super) fn close(&mut self) -> Result<()> {
        self.is_closed = true;
        self.check_not_failed().at_path(|| self.directory.clone())?;
        self.current = None;
        remove_files(&*self.file_system, &self.directory)
    }

    fn sync_directory(&self) -> Result<()> {
        match self.file_system.sync_directory(&self.directory).at_path(|| self.directory.clone()) {
            Err(error) if !error.is_out_of_files() => Err(error.into_fatal()),
            synced => synced,
        }
    }
}

impl CurrentFile {
    fn append(&mut self, frame: &mut Vec<u8>, file_bytes: u64) -> Result<()> {
        frame::seal(frame, self.in_frames);
        let end = self.position + frame.len() as u64;
        debug_assert!(end <= file_bytes && end.is_multiple_of(BLOCK as u64), "whole blocks fit in the file");
        let mut size = self.size;
        if end > size {
            size = end.next_multiple_of(GROWTH_BYTES).min(file_bytes);
            frame.resize((size - self.position) as usize, 0);
        }
        self.file.write_at(&mut [IoSlice::new(frame)], self.position).at_path(|| self.path.clone())?;
        self.file.sync().map_err(|error| Error::DirectoryFailed { path: self.path.clone(), error })?;
        self.position = end;
        self.size = size;
        Ok(())
    }
}

pub(super) fn remove_files(file_system: &dyn FileSystem, directory: &Path) -> Result<()> {
    for path in file_paths(directory) {
        removal::unless_missing(file_system.remove_file(&path), &path)?;
    }
    file_system.sync_directory(directory).at_path(|| directory.to_owned())
}
