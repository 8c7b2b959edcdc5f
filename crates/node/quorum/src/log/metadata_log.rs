//! The log of `__cluster_metadata`-0: implements `RaftLog` with `storage::Log` and snapshot files.

use std::cell::Cell;
use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use platform::{FileSystem, OpenMode};
use protocol::records::metadata::MetadataRecord;
use raft::{BatchId, ControlRecord, EpochEnd, RaftLog, SnapshotId};
use records::{Batch, Batches};
use storage::{FlushPlan, FlushedTo, Log, LogConfig, LogOptions};
use types::{LeaderEpoch, NodeId, Offset, TopicPartition, Uuid};

use super::batches::{self, LogRecord};
use super::committed_offset::{self, CommittedOffset};
use super::disk_reserve::{DiskReserve, WriteError};
use super::identifiers::Identifiers;
use super::loss::{KEEP_LIMITS, Loss};
use super::snapshot_file::{self, Download};

pub(crate) const TOPIC: &str = "__cluster_metadata";
const QUORUM_STATE: &str = "quorum-state";
const CATCHING_UP: &str = "barnabas-catching-up";
/// The free disk space required for a metadata change. If less is available, the change is rejected.
pub(crate) const CHANGE_BYTES: u64 = 256 << 10;
/// The free disk space required to write a change that frees up more space than its records use.
const SMALL_CHANGE_BYTES: u64 = 16 << 10;
const SCAN_BYTES: usize = 8 << 20;

/// The metadata log with its snapshots and the quorum-state file.
#[derive(Debug)]
pub(crate) struct MetadataLog {
    file_system: Arc<dyn FileSystem>,
    directory: PathBuf,
    log: Log,
    /// The snapshots on disk in ascending order, including the initial snapshot (checkpoint 0-0) if it exists.
    snapshots: Vec<SnapshotId>,
    /// A snapshot that another node has asked for, and that is damaged.
    damaged_snapshot: Cell<Option<SnapshotId>>,
    download: Option<Download>,
    reserve: DiskReserve,
    committed: CommittedOffset,
    /// Why the last fetched records were not appended, until the quorum reports it.
    append_error: Option<WriteError>,
    now_ms: i64,
}

fn io_error(error: impl ToString) -> io::Error {
    io::Error::other(error.to_string())
}

pub(crate) fn directory_of(metadata_log_directory: &Path) -> PathBuf {
    metadata_log_directory.join(format!("{TOPIC}-0"))
}

impl MetadataLog {
    /// Opens the log, or creates it. Everything in it is durable afterwards. A damaged log ends before its damage.
    pub fn open(
        file_system: Arc<dyn FileSystem>,
        metadata_log_directory: &Path,
        config: LogConfig,
        now_ms: i64,
    ) -> io::Result<MetadataLog> {
        MetadataLog::open_checked(file_system, metadata_log_directory, config, now_ms, &mut |_| Ok(()))
    }

    /// Like `open`, but `on_loss` may refuse a log that has lost records. The next start then finds the same loss.
    pub fn open_checked(
        file_system: Arc<dyn FileSystem>,
        metadata_log_directory: &Path,
        config: LogConfig,
        now_ms: i64,
        on_loss: &mut dyn FnMut(&Loss) -> io::Result<()>,
    ) -> io::Result<MetadataLog> {
        let directory = directory_of(metadata_log_directory);
        let options = LogOptions {
            file_system: Arc::clone(&file_system),
            directory: directory.clone(),
            partition: TopicPartition { topic: TOPIC.into(), partition: 0 },
            config: Arc::new(config),
            topic_id: None,
            recovery_point: Some(Offset(0)),
            start_offset: Offset(0),
            clean: false,
            now_ms,
            seed: 0,
        };
        let mut reserve = DiskReserve::open(&file_system, &directory)?;
        let mut log = reserve.run(|| Ok(Log::create(options.clone(), Some(Uuid::METADATA_TOPIC))?))?;
        reserve.fill();
        let snapshots = snapshot_file::list(&*file_system, &directory)?;
        let snapshot_end = snapshots.last().map_or(Offset::ZERO, |latest| latest.end_offset);
        let mut committed = CommittedOffset::read(&*file_system, &directory)?;
        if let Some(loss) = Loss::find(&mut log, snapshot_end, committed.offset)? {
            on_loss(&loss)?;
            loss.accept(&mut log, now_ms)?;
            committed.forget(&*file_system)?;
        }
        log.take_lost_end();
        if log.has_damage() {
            // What is left of it lies before the newest snapshot, which other nodes then get in its place.
            log.delete_records(snapshot_end.min(log.end_offset()), log.end_offset()).map_err(io_error)?;
        }
        if let Some(latest) = snapshots.last()
            && (latest.epoch, latest.end_offset)
                > (log.latest_epoch().unwrap_or(LeaderEpoch(0)), log.end_offset())
        {
            // The node crashed after downloading a snapshot but before clearing the old log, so clear the log now. This
            // also applies to a log that extends beyond the snapshot but ends in an earlier epoch. Its last records
            // were never committed, and keeping them would make the leader send this node the snapshot over and over.
            log.truncate_fully_and_start_at(latest.end_offset, now_ms).map_err(io_error)?;
        }
        let covered = snapshots.last().is_some_and(|latest| latest.end_offset >= log.start_offset());
        if log.start_offset() > Offset(0) && !covered {
            return Err(io_error(format!(
                "the metadata log starts at offset {}, but no snapshot has the records before it",
                log.start_offset()
            )));
        }
        reserve.run(|| Ok(log.flush(now_ms)?))?;
        // Remove older snapshots left behind by a crash after a snapshot download. If this node kept them and became
        // the leader, it would endlessly tell a follower that has just loaded the newest snapshot to load it again.
        let start = log.start_offset();
        let (older, snapshots): (Vec<_>, Vec<_>) =
            snapshots.into_iter().partition(|id| id.end_offset < start);
        for id in older {
            file_system.remove_file(&directory.join(snapshot_file::file_name(id)))?;
        }

        let stored = committed.offset;
        let mut log = MetadataLog {
            file_system,
            directory,
            log,
            snapshots,
            damaged_snapshot: Cell::new(None),
            download: None,
            reserve,
            committed,
            append_error: None,
            now_ms,
        };
        log.committed.offset = committed_offset::proven_by_log(&mut log, stored)?;
        Ok(log)
    }

    /// Notes that the records below `offset` are committed and durable.
    pub fn set_committed_offset(&mut self, offset: Offset) -> io::Result<()> {
        self.committed.advance(&*self.file_system, offset)
    }

    /// Calls `each` for the batches from `offset` to the end of the log.
    pub fn for_each_batch(
        &mut self,
        mut offset: Offset,
        mut each: impl FnMut(&Batch<'_>) -> io::Result<()>,
    ) -> io::Result<()> {
        while offset < self.end_offset() {
            let bytes = self.read(offset, SCAN_BYTES)?;
            let before = offset;
            for batch in Batches::new(&bytes).flatten() {
                each(&batch)?;
                offset = batch.next_offset();
            }
            if offset <= before {
                return Err(io_error(format!("no batch at offset {before}")));
            }
        }
        Ok(())
    }

    /// Calls `each` for the records of the newest snapshot and of the log after it, committed or not.
    pub fn for_each_record(&mut self, mut each: impl FnMut(&MetadataRecord)) -> io::Result<()> {
        let mut start = self.start_offset();
        if let Some((id, content)) = self.load_latest_snapshot()? {
            content.records.iter().for_each(&mut each);
            start = start.max(id.end_offset);
        }
        self.for_each_batch(start, |batch| {
            let read = batches::read_batch(batch, &mut |_, record| {
                if let LogRecord::Data(record) = record {
                    each(&record);
                }
                Ok(())
            });
            read.map_err(io_error)
        })
    }

    pub(crate) fn take_append_error(&mut self) -> Option<WriteError> {
        self.append_error.take()
    }

    pub fn set_time(&mut self, now_ms: i64) {
        self.now_ms = now_ms;
    }

    pub fn quorum_state(&self) -> io::Result<Option<Vec<u8>>> {
        let path = self.directory.join(QUORUM_STATE);
        if !self.file_system.exists(&path) {
            return Ok(None);
        }
        let bytes = self.file_system.read(&path)?;
        Ok(Some(bytes).filter(|bytes| !bytes.is_empty()))
    }

    /// Writes the quorum-state file. It is durable on return.
    pub fn write_quorum_state(&mut self, bytes: &[u8]) -> io::Result<()> {
        let path = self.directory.join(QUORUM_STATE);
        Ok(self.reserve.run(|| Ok(self.file_system.write_atomically(&path, bytes)?))?)
    }

    /// Whether this voter has begun with an empty log, and has not caught up since.
    pub fn is_catching_up(&self) -> bool {
        self.file_system.exists(&self.directory.join(CATCHING_UP))
    }

    pub fn begin_catching_up(&mut self) -> io::Result<()> {
        self.file_system.write_atomically(&self.directory.join(CATCHING_UP), &[])
    }

    /// Returns false if the records below `end` are not synced yet.
    pub fn end_catching_up(&mut self, end: Offset) -> bool {
        let is_synced = self.log.flushed_offset() >= end;
        if is_synced {
            // A file that stays only makes the next start more careful.
            let _ = self.file_system.remove_file(&self.directory.join(CATCHING_UP));
            let _ = self.file_system.sync_directory(&self.directory);
        }
        is_synced
    }

    /// The newest snapshot and its content.
    pub fn load_latest_snapshot(&self) -> io::Result<Option<(SnapshotId, snapshot_file::Content)>> {
        let Some(id) = self.latest_snapshot() else { return Ok(None) };
        let content = snapshot_file::read(&*self.file_system, &self.snapshot_path(id))?;
        Ok(Some((id, content)))
    }

    /// The file of the latest snapshot, if that is known to be damaged.
    pub fn damaged_snapshot(&self) -> Option<PathBuf> {
        let id = self.damaged_snapshot.get().filter(|id| self.snapshots.last() == Some(id))?;
        Some(self.snapshot_path(id))
    }

    fn snapshot_path(&self, id: SnapshotId) -> PathBuf {
        self.directory.join(snapshot_file::file_name(id))
    }

    /// Writes a snapshot file. It is durable on return.
    pub fn add_snapshot(&mut self, id: SnapshotId, bytes: &[u8]) -> io::Result<()> {
        self.file_system.write_atomically(&self.snapshot_path(id), bytes)?;
        self.snapshots.retain(|known| *known != id);
        self.snapshots.push(id);
        self.snapshots.sort();
        Ok(())
    }

    /// Whether the disk has at least `least` usable bytes. Used to reject requests before the disk fills up, because a
    /// node stops if it cannot write its metadata log.
    pub fn has_free_space(&self, least: u64) -> bool {
        self.file_system.space(&self.directory).map_or(true, |(_, usable)| usable >= least)
    }

    /// The size and the usable bytes of the disk that holds `path`.
    pub fn space(&self, path: &Path) -> io::Result<(u64, u64)> {
        self.file_system.space(path)
    }

    /// Whether there is space to write a metadata change that helps to free disk space. Such a change may use the space
    /// held by the reserve file.
    pub fn has_reserve(&self) -> bool {
        !self.reserve.is_empty() || self.has_free_space(SMALL_CHANGE_BYTES)
    }

    /// The total size of the log and all snapshots, in bytes.
    pub fn size(&self) -> io::Result<u64> {
        let snapshots = self.snapshots.iter().map(|id| self.file_system.file_size(&self.snapshot_path(*id)));
        Ok(self.log.size() + snapshots.sum::<io::Result<u64>>()?)
    }

    pub fn snapshots(&self) -> &[SnapshotId] {
        &self.snapshots
    }

    pub fn snapshot_timestamp(&self, id: SnapshotId) -> io::Result<i64> {
        let head = snapshot_file::read_range(&*self.file_system, &self.snapshot_path(id), 0, 4096)?;
        // A damaged snapshot is of no use, however young.
        let Ok(controls) = batches::controls(&head) else { return Ok(i64::MIN) };
        Ok(controls.iter().find_map(|(_, record)| header_timestamp(record)).unwrap_or(i64::MAX))
    }

    /// Removes the oldest snapshot. The log then starts at the end of the next snapshot, and whole segments
    /// before it are deleted.
    pub fn drop_oldest_snapshot(&mut self) -> io::Result<()> {
        debug_assert!(self.snapshots.len() >= 2, "the newest snapshot is always kept");
        if self.snapshots.len() < 2 {
            return Ok(());
        }
        let oldest = self.snapshots.remove(0);
        let path = self.snapshot_path(oldest);
        self.file_system.remove_file(&path)?;
        if let Some(next) = self.snapshots.first() {
            self.log.delete_records(next.end_offset, self.log.end_offset()).map_err(io_error)?;
            self.log.apply_retention(self.now_ms, next.end_offset).map_err(io_error)?;
        }
        Ok(())
    }

    pub fn remove_deleted(&mut self) -> io::Result<()> {
        self.log.remove_kept_records(KEEP_LIMITS, self.now_ms).map_err(io_error)?;
        self.log.remove_deleted(self.now_ms).map(drop).map_err(io_error)
    }

    /// Tries to refill the disk space reserve, then returns the files and directories that the next flush must sync.
    pub fn flush_plan(&mut self) -> io::Result<FlushPlan> {
        self.reserve.fill();
        let mut plan = self.log.flush_plan(self.now_ms).map_err(io_error)?;
        if let Some(filled) = self.reserve.take_unsynced() {
            plan.files.push(filled);
            plan.directories.push(self.directory.clone());
        }
        Ok(plan)
    }

    pub fn flushed(&mut self, to: FlushedTo) {
        self.log.flushed(to);
    }

    pub fn close(&mut self) -> io::Result<()> {
        self.reserve.run(|| Ok(self.log.close(self.now_ms)?))?;
        self.committed.sync(&*self.file_system)
    }

    /// The epoch of the record before this offset.
    pub fn epoch_before(&self, end: Offset) -> LeaderEpoch {
        let epoch = self.log.epochs().epoch_of(Offset(end.0 - 1));
        let snapshot = self.snapshots.iter().rev().find(|id| id.end_offset <= end).map(|id| id.epoch);
        epoch.or(snapshot).unwrap_or(LeaderEpoch(0))
    }
}

fn header_timestamp(record: &ControlRecord) -> Option<i64> {
    match record {
        ControlRecord::SnapshotHeader { last_contained_log_timestamp } => Some(*last_contained_log_timestamp),
        _ => None,
    }
}

impl RaftLog for MetadataLog {
    fn start_offset(&self) -> Offset {
        self.log.start_offset()
    }

    fn end_offset(&self) -> Offset {
        self.log.end_offset()
    }

    fn last_epoch(&self) -> LeaderEpoch {
        let snapshot = self.latest_snapshot().map(|id| id.epoch);
        self.log.latest_epoch().or(snapshot).unwrap_or(LeaderEpoch(0))
    }

    fn end_of_epoch(&self, epoch: LeaderEpoch) -> EpochEnd {
        let entries = self.log.epochs().entries();
        let end = self.end_offset();
        match entries.iter().rposition(|(known, _)| *known <= epoch) {
            None => EpochEnd { epoch, end_offset: entries.first().map_or(end, |(_, start)| *start) },
            Some(at) => {
                let end_offset = entries.get(at + 1).map_or(end, |(_, start)| *start);
                EpochEnd { epoch: entries.get(at).map_or(epoch, |(known, _)| *known), end_offset }
            }
        }
    }

    fn assign_epoch_start(&mut self, epoch: LeaderEpoch) -> io::Result<()> {
        self.log.begin_epoch(epoch);
        Ok(())
    }

    fn append_control(
        &mut self,
        epoch: LeaderEpoch,
        wall_ms: i64,
        records: &[ControlRecord],
    ) -> io::Result<()> {
        let batch = batches::control_batch(records, self.end_offset(), epoch, wall_ms).map_err(io_error)?;
        self.reserve.run(|| Ok(self.log.append_trusted(&batch, epoch, wall_ms)?))?;
        Ok(())
    }

    fn append_data(&mut self, epoch: LeaderEpoch, wall_ms: i64, batch: &Bytes) -> io::Result<Offset> {
        let followed = self.reserve.run(|| Ok(self.log.append_trusted(batch, epoch, wall_ms)?))?;
        Ok(Offset(followed.end_offset.0 - 1))
    }

    fn append_fetched(
        &mut self,
        epoch: LeaderEpoch,
        records: &Bytes,
    ) -> io::Result<Vec<(Offset, ControlRecord)>> {
        let before = self.end_offset();
        let now_ms = self.now_ms;
        match self.reserve.run(|| Ok(self.log.append_as_follower(records, epoch, now_ms)?)) {
            Ok(_) => {}
            Err(error) if !error.is_retriable() => return Err(error.into()),
            Err(error) if self.end_offset() == before => {
                self.append_error = Some(error);
                return Ok(Vec::new());
            }
            // The disk became full between two segments. Raft fetches the remaining records again.
            Err(_) => {}
        }
        let after = self.end_offset();
        let found = batches::controls(records).map_err(io_error)?;
        Ok(found.into_iter().filter(|(offset, _)| *offset >= before && *offset < after).collect())
    }

    fn truncate_to(&mut self, end: Offset) -> io::Result<()> {
        self.log.truncate_to(end, self.now_ms).map_err(io_error)?;
        Ok(())
    }

    fn read(&mut self, offset: Offset, bytes_max: usize) -> io::Result<Bytes> {
        let end = self.end_offset();
        let read = self.log.read(offset, bytes_max as u64, end, true).map_err(io_error)?;
        let Some(slice) = read.slice else { return Ok(Bytes::new()) };
        slice.read().map(Bytes::from)
    }

    fn committed_offset(&self) -> Offset {
        self.committed.offset
    }

    fn batch_before(&mut self, end: Offset) -> io::Result<Option<BatchId>> {
        if end <= self.start_offset() {
            return Ok(None);
        }
        let bytes = self.read(Offset(end.0 - 1), 1)?;
        Ok(self.first_batch(&bytes))
    }

    fn first_batch(&self, records: &Bytes) -> Option<BatchId> {
        let batch = Batch::first(records).ok()??;
        batch.verify_crc().ok()?;
        Some(BatchId { base_offset: batch.base_offset(), epoch: batch.leader_epoch(), checksum: batch.crc() })
    }

    fn is_download_related(&mut self, own: NodeId) -> io::Result<bool> {
        let Some(download) = &self.download else {
            return Err(io_error("no download of a snapshot has begun"));
        };
        let mut downloaded = Identifiers::default();
        for record in &snapshot_file::read(&*self.file_system, &download.path)?.records {
            downloaded.add(record);
        }
        Ok(Identifiers::of_log(self)?.may_lead_to(&downloaded, own))
    }

    fn earliest_snapshot(&self) -> Option<SnapshotId> {
        self.snapshots.first().copied()
    }

    fn latest_snapshot(&self) -> Option<SnapshotId> {
        self.snapshots.last().copied()
    }

    fn snapshot_size(&self, id: SnapshotId) -> io::Result<Option<u64>> {
        let known = self.snapshots.contains(&id);
        let path = self.snapshot_path(id);
        let size = known.then(|| self.file_system.file_size(&path)).transpose();
        size.map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))
    }

    fn is_snapshot_intact(&self, id: SnapshotId) -> bool {
        let is_damaged = self.damaged_snapshot.get() == Some(id)
            || snapshot_file::read(&*self.file_system, &self.snapshot_path(id))
                .is_err_and(|error| error.kind() == io::ErrorKind::InvalidData);
        if is_damaged {
            self.damaged_snapshot.set(Some(id));
        }
        !is_damaged
    }

    fn read_snapshot(&self, id: SnapshotId, position: u64, bytes_max: usize) -> io::Result<Bytes> {
        snapshot_file::read_range(&*self.file_system, &self.snapshot_path(id), position, bytes_max)
    }

    fn begin_download(&mut self, id: SnapshotId) -> io::Result<()> {
        self.drop_download()?;
        let path = snapshot_file::part_path(&self.directory, id);
        self.file_system.open(&path, OpenMode::CreateOrOpen)?.set_size(0)?;
        self.download = Some(Download { id, path });
        Ok(())
    }

    fn write_download(&mut self, position: u64, bytes: &Bytes) -> io::Result<()> {
        let Some(download) = &self.download else {
            return Err(io_error("no download of a snapshot has begun"));
        };
        let file = self.file_system.open(&download.path, OpenMode::ReadWrite)?;
        file.write_at(&mut [IoSlice::new(bytes)], position)
    }

    fn drop_download(&mut self) -> io::Result<()> {
        match self.download.take() {
            Some(download) => self.file_system.remove_file(&download.path),
            None => Ok(()),
        }
    }

    fn finish_download(&mut self) -> io::Result<Vec<ControlRecord>> {
        let Some(download) = self.download.take() else {
            return Err(io_error("no download of a snapshot has begun"));
        };
        self.file_system.open(&download.path, OpenMode::ReadWrite)?.sync()?;
        let content = snapshot_file::read(&*self.file_system, &download.path)?;
        let path = self.snapshot_path(download.id);
        self.file_system.rename(&download.path, &path)?;
        self.file_system.sync_directory(&self.directory)?;
        self.log.truncate_fully_and_start_at(download.id.end_offset, self.now_ms).map_err(io_error)?;
        self.log.flush(self.now_ms).map_err(io_error)?;
        for old in std::mem::replace(&mut self.snapshots, vec![download.id]) {
            self.file_system.remove_file(&self.snapshot_path(old))?;
        }
        Ok(content.controls)
    }
}

#[cfg(test)]
mod tests {
    use platform::memory::MemoryFileSystem;

    use super::*;

    /// The log has four records of epoch 2. Each row has the end offset and the epoch of a snapshot, then the
    /// start and end offset of the reopened log.
    #[test]
    fn opening_clears_a_log_that_is_older_than_the_newest_snapshot() {
        let rows = [
            ((2, 2), (0, 4)),
            ((4, 2), (0, 4)),
            ((9, 2), (9, 9)),
            ((9, 3), (9, 9)),
            // The snapshot was downloaded to replace records of an older epoch that were never committed.
            ((2, 3), (2, 2)),
            ((4, 1), (0, 4)),
        ];
        for ((end, epoch), expected) in rows {
            let disk: Arc<dyn FileSystem> = Arc::new(MemoryFileSystem::new(1));
            let root = Path::new("/data");
            disk.create_directory_all(root).unwrap();
            let open = || MetadataLog::open(Arc::clone(&disk), root, LogConfig::default(), 1).unwrap();
            let mut log = open();
            log.assign_epoch_start(LeaderEpoch(2)).unwrap();
            let record =
                ControlRecord::LeaderChange { leader: NodeId(1), voters: Vec::new(), granting: Vec::new() };
            for _ in 0..4 {
                log.append_control(LeaderEpoch(2), 1, std::slice::from_ref(&record)).unwrap();
            }
            log.close().unwrap();
            let id = SnapshotId { end_offset: Offset(end), epoch: LeaderEpoch(epoch) };
            log.add_snapshot(id, b"").unwrap();
            drop(log);
            let log = open();
            assert_eq!((log.start_offset().0, log.end_offset().0), expected, "{id:?}");
        }
    }

    #[test]
    fn opening_removes_snapshots_from_before_the_log() {
        let disk: Arc<dyn FileSystem> = Arc::new(MemoryFileSystem::new(1));
        let root = Path::new("/data");
        disk.create_directory_all(root).unwrap();
        let open = || MetadataLog::open(Arc::clone(&disk), root, LogConfig::default(), 1).unwrap();
        let newest = SnapshotId { end_offset: Offset(9), epoch: LeaderEpoch(2) };
        let mut log = open();
        log.add_snapshot(SnapshotId::BOOTSTRAP, b"").unwrap();
        log.add_snapshot(newest, b"").unwrap();
        drop(log);
        assert_eq!(open().snapshots(), [newest]);
        assert_eq!(open().snapshots(), [newest]);
    }

    #[test]
    fn a_snapshot_that_cannot_be_read_is_not_taken_for_deleted() {
        let disk = MemoryFileSystem::new(1);
        let root = Path::new("/data");
        let mut log = MetadataLog::open(Arc::new(disk.clone()), root, LogConfig::default(), 1).unwrap();
        log.add_snapshot(SnapshotId::BOOTSTRAP, b"").unwrap();
        disk.break_path(root);
        assert!(log.snapshot_size(SnapshotId::BOOTSTRAP).is_err());
    }
}
