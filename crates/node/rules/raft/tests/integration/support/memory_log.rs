//! An in-memory log that loses unflushed records in a crash. Instead of encoded records, fetches return indexes into an
//! arena of entries shared by all nodes in the test, so the tests do not need a record format.

use std::cell::RefCell;
use std::io;
use std::rc::Rc;

use bytes::Bytes;
use raft::{BatchId, ControlRecord, EpochEnd, Quorum, RaftLog, SnapshotId};
use types::{LeaderEpoch, NodeId, Offset};

pub const SNAPSHOT_BYTES: u64 = 2_500_000;

#[derive(Clone, Debug, PartialEq)]
pub struct Entry {
    pub offset: Offset,
    pub epoch: LeaderEpoch,
    pub payload: Payload,
    pub timestamp: i64,
}

impl Entry {
    fn id(&self, bug: Option<PlantedBug>) -> BatchId {
        // Two histories never write at the same time, so the timestamp serves as a checksum.
        let checksum = if bug == Some(PlantedBug::ChecksumIgnored) { 0 } else { self.timestamp as u32 };
        BatchId { base_offset: self.offset, epoch: self.epoch, checksum }
    }
}

/// Bugs that the tests of lost disks must find.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum PlantedBug {
    /// A voter with an empty log decides as soon as it has a majority or a candidate.
    EmptyVoterDoesNotWait,
    /// A restarted node does not know which of its records are committed.
    CommittedOffsetForgotten,
    /// Batches with the same epoch and offset count as equal.
    ChecksumIgnored,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Payload {
    Data(u64),
    Control(ControlRecord),
}

#[derive(Debug, Default)]
pub struct Arena {
    entries: Vec<Entry>,
    snapshots: Vec<(SnapshotId, Vec<ControlRecord>)>,
}

pub type SharedArena = Rc<RefCell<Arena>>;

#[derive(Clone, Debug)]
pub struct MemoryLog {
    arena: SharedArena,
    pub start: Offset,
    pub entries: Vec<Entry>,
    /// The epochs with their start offsets.
    pub epochs: Vec<(LeaderEpoch, Offset)>,
    pub snapshots: Vec<(SnapshotId, Vec<ControlRecord>)>,
    download: Option<(SnapshotId, Vec<u8>)>,
    /// The end offset of the flushed records. Records below it survive a crash.
    pub durable_end: Offset,
    pub committed: Offset,
    pub planted_bug: Option<PlantedBug>,
    wall_ms: i64,
}

impl MemoryLog {
    pub fn new(arena: SharedArena) -> MemoryLog {
        MemoryLog {
            arena,
            start: Offset(0),
            entries: Vec::new(),
            epochs: Vec::new(),
            snapshots: Vec::new(),
            download: None,
            durable_end: Offset(0),
            committed: Offset(0),
            planted_bug: None,
            wall_ms: 0,
        }
    }

    /// The log after its disk was formatted again, with these initial snapshots.
    pub fn formatted(&self, snapshots: Vec<(SnapshotId, Vec<ControlRecord>)>) -> MemoryLog {
        MemoryLog { snapshots, planted_bug: self.planted_bug, ..MemoryLog::new(self.arena.clone()) }
    }

    pub fn with_bootstrap(mut self, records: Vec<ControlRecord>) -> MemoryLog {
        self.snapshots.push((SnapshotId::BOOTSTRAP, records));
        self
    }

    pub fn flush(&mut self, end: Offset) {
        self.durable_end = self.durable_end.max(end);
    }

    /// Simulates a crash in which only the first `more` unflushed entries survive.
    pub fn crash(&mut self, more: i64) {
        let end = self.durable_end.plus(more).min(self.end_offset());
        self.cut(end);
        self.download = None;
        self.durable_end = end;
        // A crash may lose the epoch checkpoint, so rebuild the epochs from the snapshot and the entries.
        self.epochs.clear();
        if let Some((id, _)) = self.snapshots.last().filter(|(id, _)| id.end_offset > Offset(0)) {
            self.epochs.push((id.epoch, id.end_offset));
        }
        for entry in &self.entries {
            add_epoch(&mut self.epochs, entry.epoch, entry.offset);
        }
    }

    fn cut(&mut self, end: Offset) {
        self.entries.retain(|entry| entry.offset < end);
        self.epochs.retain(|(_, start)| *start < end);
    }

    pub fn quorum(&self, configured: raft::VoterSet) -> Quorum {
        let mut quorum = Quorum::new(configured);
        if let Some((id, records)) = self.snapshots.last() {
            quorum.add_snapshot(*id, records);
        }
        for entry in &self.entries {
            if let Payload::Control(record) = &entry.payload {
                quorum.add(entry.offset, record);
            }
        }
        quorum
    }

    pub fn snapshot(&mut self, end: Offset, records: Vec<ControlRecord>) {
        let Some(last) = self.entries.iter().rfind(|entry| entry.offset < end) else { return };
        self.snapshots.push((SnapshotId { end_offset: end, epoch: last.epoch }, records));
        self.snapshots.retain(|(id, _)| id.end_offset >= end);
        self.start = end;
        self.entries.retain(|entry| entry.offset >= end);
        self.epochs.retain(|(_, start)| *start >= end);
        if self.epochs.first().is_none_or(|(_, start)| *start > end) {
            let epoch = self.snapshots[0].0.epoch;
            self.epochs.insert(0, (epoch, end));
        }
        self.durable_end = self.durable_end.max(end);
    }

    pub fn push(&mut self, epoch: LeaderEpoch, payload: Payload) -> Offset {
        let offset = self.end_offset();
        add_epoch(&mut self.epochs, epoch, offset);
        self.entries.push(Entry { offset, epoch, payload, timestamp: self.wall_ms });
        offset
    }
}

fn add_epoch(epochs: &mut Vec<(LeaderEpoch, Offset)>, epoch: LeaderEpoch, offset: Offset) {
    if epochs.last().is_none_or(|(last, _)| *last < epoch) {
        epochs.push((epoch, offset));
    }
}

impl RaftLog for MemoryLog {
    fn start_offset(&self) -> Offset {
        self.start
    }

    fn end_offset(&self) -> Offset {
        self.entries.last().map_or(self.start, |entry| entry.offset.plus(1))
    }

    fn last_epoch(&self) -> LeaderEpoch {
        let snapshot = self.snapshots.last().map(|(id, _)| id.epoch);
        self.epochs.last().map(|(epoch, _)| *epoch).or(snapshot).unwrap_or(LeaderEpoch(0))
    }

    fn end_of_epoch(&self, epoch: LeaderEpoch) -> EpochEnd {
        let found = self.epochs.iter().rposition(|(known, _)| *known <= epoch);
        match found {
            None => {
                let end_offset = self.epochs.first().map_or(self.end_offset(), |(_, start)| *start);
                EpochEnd { epoch, end_offset }
            }
            Some(at) => {
                let end_offset = self.epochs.get(at + 1).map_or(self.end_offset(), |(_, start)| *start);
                EpochEnd { epoch: self.epochs[at].0, end_offset }
            }
        }
    }

    fn assign_epoch_start(&mut self, epoch: LeaderEpoch) -> io::Result<()> {
        let end = self.end_offset();
        while self.epochs.last().is_some_and(|(_, start)| *start >= end) {
            self.epochs.pop();
        }
        self.epochs.push((epoch, end));
        Ok(())
    }

    fn append_control(
        &mut self,
        epoch: LeaderEpoch,
        wall_ms: i64,
        records: &[ControlRecord],
    ) -> io::Result<()> {
        self.wall_ms = wall_ms;
        for record in records {
            self.push(epoch, Payload::Control(record.clone()));
        }
        Ok(())
    }

    fn append_data(&mut self, epoch: LeaderEpoch, wall_ms: i64, batch: &Bytes) -> io::Result<Offset> {
        self.wall_ms = wall_ms;
        let number = u64::from_be_bytes(batch[..8].try_into().unwrap());
        Ok(self.push(epoch, Payload::Data(number)))
    }

    fn append_fetched(
        &mut self,
        epoch: LeaderEpoch,
        records: &Bytes,
    ) -> io::Result<Vec<(Offset, ControlRecord)>> {
        let arena = self.arena.clone();
        let mut controls = Vec::new();
        for index in records.as_chunks().0 {
            let index = u64::from_be_bytes(*index) as usize;
            let entry = arena.borrow().entries[index].clone();
            if entry.epoch > epoch || entry.offset != self.end_offset() {
                break;
            }
            if let Payload::Control(record) = &entry.payload {
                controls.push((entry.offset, record.clone()));
            }
            add_epoch(&mut self.epochs, entry.epoch, entry.offset);
            self.entries.push(entry);
        }
        Ok(controls)
    }

    fn truncate_to(&mut self, end: Offset) -> io::Result<()> {
        self.cut(end);
        self.durable_end = self.durable_end.min(end);
        Ok(())
    }

    fn read(&mut self, offset: Offset, bytes_max: usize) -> io::Result<Bytes> {
        let mut bytes = Vec::new();
        // Pretend that each entry takes 100,000 bytes, so that a follower needs several fetches to catch up.
        let count = (bytes_max / 100_000).max(1);
        for entry in self.entries.iter().filter(|entry| entry.offset >= offset).take(count) {
            let mut arena = self.arena.borrow_mut();
            bytes.extend((arena.entries.len() as u64).to_be_bytes());
            arena.entries.push(entry.clone());
        }
        Ok(bytes.into())
    }

    fn committed_offset(&self) -> Offset {
        if self.planted_bug == Some(PlantedBug::CommittedOffsetForgotten) {
            Offset(0)
        } else {
            self.committed
        }
    }

    fn batch_before(&mut self, end: Offset) -> io::Result<Option<BatchId>> {
        let entry = self.entries.iter().rfind(|entry| entry.offset.plus(1) == end);
        Ok(entry.map(|entry| entry.id(self.planted_bug)))
    }

    fn first_batch(&self, records: &Bytes) -> Option<BatchId> {
        let index = u64::from_be_bytes(*records.first_chunk()?) as usize;
        Some(self.arena.borrow().entries[index].id(self.planted_bug))
    }

    fn is_download_related(&mut self, _: NodeId) -> io::Result<bool> {
        Ok(true)
    }

    fn earliest_snapshot(&self) -> Option<SnapshotId> {
        self.snapshots.first().map(|(id, _)| *id)
    }

    fn latest_snapshot(&self) -> Option<SnapshotId> {
        self.snapshots.last().map(|(id, _)| *id)
    }

    fn snapshot_size(&self, id: SnapshotId) -> io::Result<Option<u64>> {
        Ok(self.snapshots.iter().any(|(known, _)| *known == id).then_some(SNAPSHOT_BYTES))
    }

    fn read_snapshot(&self, id: SnapshotId, position: u64, bytes_max: usize) -> io::Result<Bytes> {
        let snapshot = self.snapshots.iter().find(|(known, _)| *known == id).unwrap();
        let size = bytes_max.min((SNAPSHOT_BYTES - position) as usize);
        let mut bytes = vec![0; size];
        if position == 0 {
            let mut arena = self.arena.borrow_mut();
            bytes[..8].copy_from_slice(&(arena.snapshots.len() as u64).to_be_bytes());
            arena.snapshots.push(snapshot.clone());
        }
        Ok(bytes.into())
    }

    fn begin_download(&mut self, id: SnapshotId) -> io::Result<()> {
        self.download = Some((id, Vec::new()));
        Ok(())
    }

    fn write_download(&mut self, position: u64, bytes: &Bytes) -> io::Result<()> {
        let (_, downloaded) = self.download.as_mut().unwrap();
        assert_eq!(downloaded.len() as u64, position);
        downloaded.extend_from_slice(bytes);
        Ok(())
    }

    fn drop_download(&mut self) -> io::Result<()> {
        self.download = None;
        Ok(())
    }

    fn finish_download(&mut self) -> io::Result<Vec<ControlRecord>> {
        let (id, bytes) = self.download.take().unwrap();
        assert_eq!(bytes.len() as u64, SNAPSHOT_BYTES);
        let index = u64::from_be_bytes(bytes[..8].try_into().unwrap()) as usize;
        let (sent, records) = self.arena.borrow().snapshots[index].clone();
        assert_eq!(sent, id);
        self.snapshots = vec![(id, records.clone())];
        self.entries.clear();
        self.epochs = vec![(id.epoch, id.end_offset)];
        self.start = id.end_offset;
        self.durable_end = id.end_offset;
        Ok(records)
    }
}

impl MemoryLog {
    /// The offset of the first record in `records`, which must have been returned by `read`.
    pub fn first_offset(&self, records: &Bytes) -> Offset {
        let index = u64::from_be_bytes(records[..8].try_into().unwrap()) as usize;
        self.arena.borrow().entries[index].offset
    }
}
