//! The offset below which this node knows its metadata log to be committed, kept across restarts. Raft never discards
//! records below it. Any lower value is safe, so its file is not synced while the node runs. If the file is stale or
//! missing, the log itself gives a lower bound.

use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};

use platform::{FileSystem, OpenMode};
use raft::RaftLog;
use types::Offset;

use super::metadata_log::MetadataLog;

const FILE_NAME: &str = "committed-offset";

#[derive(Debug)]
pub(crate) struct CommittedOffset {
    path: PathBuf,
    pub offset: Offset,
}

impl CommittedOffset {
    pub fn read(file_system: &dyn FileSystem, directory: &Path) -> io::Result<Self> {
        let path = directory.join(FILE_NAME);
        let bytes = if file_system.exists(&path) { file_system.read(&path)? } else { Vec::new() };
        Ok(CommittedOffset { path, offset: decode(&bytes).unwrap_or(Offset::ZERO) })
    }

    /// Called when the log has lost records. The next flush of the log syncs the removal.
    pub fn forget(&mut self, file_system: &dyn FileSystem) -> io::Result<()> {
        self.offset = Offset::ZERO;
        if file_system.exists(&self.path) { file_system.remove_file(&self.path) } else { Ok(()) }
    }

    /// Stores a higher offset. The records below it must be durable.
    pub fn advance(&mut self, file_system: &dyn FileSystem, offset: Offset) -> io::Result<()> {
        if offset <= self.offset {
            return Ok(());
        }
        self.offset = offset;
        let file = file_system.open(&self.path, OpenMode::CreateOrOpen);
        unless_out_of_resources(file.and_then(|file| file.write_at(&mut [IoSlice::new(&encode(offset))], 0)))
    }

    pub fn sync(&self, file_system: &dyn FileSystem) -> io::Result<()> {
        if !file_system.exists(&self.path) {
            return Ok(());
        }
        unless_out_of_resources(
            file_system.open(&self.path, OpenMode::ReadWrite).and_then(|file| file.sync()),
        )
    }
}

/// A lack of disk space or file descriptors leaves the previous value, and the next commit writes the file again.
fn unless_out_of_resources(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if storage::is_disk_full(&error) || storage::is_out_of_files(&error) => Ok(()),
        result => result,
    }
}

/// The offset and its complement, which reveals a torn write.
fn encode(offset: Offset) -> Vec<u8> {
    [offset.0.to_be_bytes(), (!offset.0).to_be_bytes()].concat()
}

fn decode(bytes: &[u8]) -> Option<Offset> {
    let offset = Offset(i64::from_be_bytes(*bytes.first_chunk()?));
    (encode(offset) == bytes).then_some(offset)
}

/// Raises `known`, a committed offset, by what the log after it proves. A controller writes its first record only when
/// the control batch that begins its epoch is committed.
pub(crate) fn proven_by_log(log: &mut MetadataLog, known: Offset) -> io::Result<Offset> {
    let mut committed = known.max(log.latest_snapshot().map_or(Offset::ZERO, |id| id.end_offset));
    let mut epoch = log.epoch_before(committed);
    let mut first_batch_end = committed;
    log.for_each_batch(committed, |batch| {
        if !batch.is_control() {
            committed = first_batch_end;
        } else if batch.leader_epoch() > epoch {
            epoch = batch.leader_epoch();
            first_batch_end = batch.next_offset();
        }
        Ok(())
    })?;
    Ok(committed)
}
