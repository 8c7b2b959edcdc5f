//! The decoded files of a replica of the compacted topic, with the outcome of each transaction as the log's own markers
//! tell it. All values of that topic have four bytes. A key is a number, which `encode_key` turns into bytes.

use std::collections::BTreeMap;

use records::control::ControlRecord;
use records::{Batch, Batches};

/// The keys that have the same bytes as the keys of an abort marker and of a commit marker. The cleaner must not take
/// such a record for a newer version of a marker.
pub const MARKER_KEYS: [(u8, [u8; 4]); 2] = [(100, [0, 0, 0, 0]), (101, [0, 0, 0, 1])];

/// Every key but the `MARKER_KEYS` is one byte.
pub fn encode_key(key: u8) -> Vec<u8> {
    let like_marker = MARKER_KEYS.iter().find(|(number, _)| *number == key);
    like_marker.map_or_else(|| vec![key], |(_, bytes)| bytes.to_vec())
}

fn decode_key(bytes: &[u8]) -> Option<u8> {
    match bytes {
        [key] => Some(*key),
        _ => MARKER_KEYS.iter().find(|(_, like_marker)| like_marker == bytes).map(|(key, _)| *key),
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredRecord {
    pub offset: i64,
    pub key: u8,
    /// `None` for a tombstone.
    pub value: Option<u32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    NotTransactional,
    Open,
    Committed,
    Aborted,
    /// `ends_batches` is true if the log has a batch of the marker's transaction, even one without records.
    Marker {
        ends_batches: bool,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredBatch {
    pub base_offset: i64,
    pub next_offset: i64,
    pub leader_epoch: i32,
    pub producer_id: i64,
    pub producer_epoch: i16,
    pub last_sequence: i32,
    pub max_timestamp: i64,
    pub delete_horizon_ms: Option<i64>,
    pub kind: Kind,
    /// Empty for a marker.
    pub records: Vec<StoredRecord>,
}

impl StoredBatch {
    pub fn is_marker(&self) -> bool {
        matches!(self.kind, Kind::Marker { .. })
    }

    /// Whether a consumer of committed records gets the records of this batch.
    pub fn is_visible(&self) -> bool {
        matches!(self.kind, Kind::NotTransactional | Kind::Committed)
    }
}

#[derive(Clone, Copy, Debug)]
pub struct StoredSegment {
    pub base_offset: i64,
    pub bytes: usize,
}

#[derive(Default)]
pub struct LogContents {
    pub segments: Vec<StoredSegment>,
    pub batches: Vec<StoredBatch>,
}

impl LogContents {
    /// Decodes segment files, each given with its base offset.
    pub fn decode(files: &[(i64, Vec<u8>)]) -> Result<LogContents, String> {
        let mut log = LogContents::default();
        let mut open: BTreeMap<i64, Vec<usize>> = BTreeMap::new();
        for (base_offset, bytes) in files {
            log.segments.push(StoredSegment { base_offset: *base_offset, bytes: bytes.len() });
            for batch in Batches::new(bytes).flatten() {
                let (mut stored, outcome) = decode_batch(&batch)?;
                if let Some(outcome) = outcome {
                    let ended = open.remove(&stored.producer_id).unwrap_or_default();
                    stored.kind = Kind::Marker { ends_batches: !ended.is_empty() };
                    for index in ended {
                        log.batches[index].kind = outcome;
                    }
                } else if stored.kind == Kind::Open {
                    open.entry(stored.producer_id).or_default().push(log.batches.len());
                }
                log.batches.push(stored);
            }
        }
        Ok(log)
    }

    pub fn batch_at(&self, base_offset: i64) -> Option<&StoredBatch> {
        let index = self.batches.binary_search_by_key(&base_offset, |batch| batch.base_offset).ok()?;
        Some(&self.batches[index])
    }

    /// The first offset of the oldest transaction that has no marker.
    pub fn first_open_offset(&self) -> Option<i64> {
        self.batches.iter().find(|batch| batch.kind == Kind::Open).map(|batch| batch.base_offset)
    }

    /// The records that a consumer of committed records gets once all transactions have ended.
    pub fn visible_records(&self) -> impl Iterator<Item = &StoredRecord> {
        self.batches.iter().filter(|batch| batch.is_visible()).flat_map(|batch| &batch.records)
    }
}

/// Also returns what a marker makes of the batches of its transaction.
pub fn decode_batch(batch: &Batch<'_>) -> Result<(StoredBatch, Option<Kind>), String> {
    let data = batch.data(1 << 20).map_err(|error| error.to_string())?;
    let mut records = Vec::new();
    let mut outcome = None;
    for record in batch.records(&data) {
        let record = record.map_err(|error| error.to_string())?;
        let unexpected = || format!("no client has sent {record:?}");
        if batch.is_control() {
            let key = record.key.unwrap_or_default();
            outcome = match ControlRecord::decode(key, record.value.unwrap_or_default()) {
                Ok(Some(ControlRecord::Commit(_))) => Some(Kind::Committed),
                Ok(Some(ControlRecord::Abort(_))) => Some(Kind::Aborted),
                _ => return Err(unexpected()),
            };
            continue;
        }
        let key = record.key.and_then(decode_key).ok_or_else(unexpected)?;
        let value = record.value.map(<[u8; 4]>::try_from).transpose().map_err(|_| unexpected())?;
        records.push(StoredRecord { offset: record.offset.0, key, value: value.map(u32::from_be_bytes) });
    }
    let stored = StoredBatch {
        base_offset: batch.base_offset().0,
        next_offset: batch.next_offset().0,
        leader_epoch: batch.leader_epoch().0,
        producer_id: batch.producer_id().0,
        producer_epoch: batch.producer_epoch().0,
        last_sequence: batch.last_sequence(),
        max_timestamp: batch.max_timestamp(),
        delete_horizon_ms: batch.delete_horizon_ms(),
        kind: match batch.is_control() {
            true => Kind::Marker { ends_batches: false },
            false if batch.is_transactional() => Kind::Open,
            false => Kind::NotTransactional,
        },
        records,
    };
    Ok((stored, outcome))
}
