//! The parts of remote segments that a shard has in memory, and its downloads. Each part is downloaded once for all who
//! wait for it, and a download outlives the request that caused it.
//!
//! A block is *protected* from its download until it is read to its end, or for a short time. A new block is
//! downloaded only while the protected ones leave space for it. So when more partitions are read than the cache holds,
//! they take turns instead of evicting each other's blocks.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use types::{TopicIdPartition, Uuid};

use super::Miss;
use super::content::{Content, Part, Shape};
use crate::store::{Body, StoreError, StoreRequest};

const BLOCK_BYTES_MAX: u64 = 4 << 20;
/// How long a block is protected at most, and how long after a read that has not reached its end.
const PROTECTED_US: u64 = 2_000_000;
const PROTECTED_AFTER_READ_US: u64 = 250_000;
/// Manifests and indexes are small, and a read needs several at once. They stay this long after their last use.
const INDEX_PROTECTED_US: u64 = 10_000_000;
const IDLE_US: u64 = 60_000_000;
const RETRY_US: u64 = 500_000;
/// What an entry costs besides its content.
const ENTRY_BYTES: u64 = 256;

pub(super) type Key = (Uuid, Part);

#[derive(Clone, Debug)]
pub(super) struct Download {
    pub key: Key,
    pub partition: TopicIdPartition,
    pub object: String,
    pub range: Option<Range<u64>>,
    pub is_compressed: bool,
    pub shape: Shape,
}

impl Download {
    /// The bytes that must be free before a block is downloaded.
    fn reserved_bytes(&self) -> u64 {
        match self.key.1 {
            Part::Block(_) => self.shape.wanted.as_ref().map_or(0, |wanted| wanted.end),
            _ => 0,
        }
    }
}

#[derive(Debug)]
enum State {
    Requested,
    Failed { is_reported: bool },
    Ready(Content),
}

#[derive(Debug)]
struct Entry {
    state: State,
    partition: TopicIdPartition,
    bytes: u64,
    arrived_us: u64,
    used_us: u64,
    /// For a failure, the end of the backoff.
    protected_until_us: u64,
}

/// The result of a download.
#[derive(Debug)]
pub struct Downloaded {
    pub partition: TopicIdPartition,
    pub segment: Uuid,
    /// The number of bytes, or a text for the operator.
    pub result: Result<u64, String>,
}

/// Times are monotonic microseconds.
#[derive(Debug)]
pub struct Cache {
    capacity: u64,
    /// Above this size, blocks that were read to their end are evicted although there is capacity.
    kept_bytes: u64,
    /// Until when a reader of records is expected to come back. A search by time does not come back.
    in_use_until_us: Option<u64>,
    entries: BTreeMap<Key, Entry>,
    /// Downloads that a reader waits for, and those of blocks that it will probably need.
    demanded: VecDeque<Download>,
    ahead: VecDeque<Download>,
    running: BTreeMap<u64, Download>,
    /// When entries expire, a backoff ends, or a queued download may find space.
    deadline_us: Option<u64>,
}

impl Cache {
    pub fn new(capacity: u64) -> Cache {
        Cache {
            capacity,
            kept_bytes: capacity,
            in_use_until_us: None,
            entries: BTreeMap::new(),
            demanded: VecDeque::new(),
            ahead: VecDeque::new(),
            running: BTreeMap::new(),
            deadline_us: None,
        }
    }

    pub(super) fn block_bytes(&self) -> u32 {
        (self.kept_bytes / 16).clamp(1, BLOCK_BYTES_MAX) as u32
    }

    /// Blocks keep the size that follows from the first capacity. Memory beyond that capacity is used only for blocks
    /// that still have a reader.
    pub fn set_capacity(&mut self, capacity: u64, now_us: u64) {
        let shrinks = capacity < self.capacity;
        self.capacity = capacity;
        if shrinks {
            self.evict(now_us);
        }
    }

    pub fn is_in_use(&self) -> bool {
        self.in_use_until_us.is_some() || !self.demanded.is_empty() || !self.running.is_empty()
    }

    pub(super) fn note_reader(&mut self, now_us: u64) {
        self.in_use_until_us = Some(now_us + INDEX_PROTECTED_US);
    }

    /// `Ok(None)` means that the part must be requested.
    pub(super) fn get(&mut self, key: Key, now_us: u64) -> Result<Option<&mut Content>, Miss> {
        let Some(entry) = self.entries.get_mut(&key) else { return Ok(None) };
        entry.used_us = now_us;
        match &mut entry.state {
            State::Ready(content) => {
                if !matches!(key.1, Part::Block(_)) {
                    entry.protected_until_us = now_us + INDEX_PROTECTED_US;
                }
                Ok(Some(content))
            }
            State::Failed { is_reported: is_reported @ false } => {
                *is_reported = true;
                Err(Miss::Failed)
            }
            State::Failed { .. } | State::Requested => Err(Miss::Pending),
        }
    }

    pub(super) fn contains(&self, key: Key) -> bool {
        self.entries.contains_key(&key)
    }

    pub(super) fn has_failed(&self, key: Key) -> bool {
        self.entries.get(&key).is_some_and(|entry| matches!(entry.state, State::Failed { .. }))
    }

    pub fn has_corrupt_block(&self, partition: TopicIdPartition) -> bool {
        let is_corrupt =
            |state: &State| matches!(state, State::Ready(Content::Block(block)) if !block.corrupt.is_empty());
        self.entries.values().any(|entry| entry.partition == partition && is_corrupt(&entry.state))
    }

    /// Drops a block that cannot serve its reader. It is downloaded again after a backoff, as the object may be repaired.
    pub(super) fn discard(&mut self, key: Key, now_us: u64) {
        let Some(entry) = self.entries.get_mut(&key) else {
            debug_assert!(false, "the reader has just used the block");
            return;
        };
        entry.state = State::Failed { is_reported: true };
        entry.bytes = 0;
        entry.protected_until_us = now_us + RETRY_US;
        self.wake_by(now_us + RETRY_US);
    }

    /// Notes a read of a block. `is_done` means that the reader will not come back to it.
    pub(super) fn note_read(&mut self, key: Key, is_done: bool, now_us: u64) {
        let Some(entry) = self.entries.get_mut(&key) else {
            debug_assert!(false, "the reader has just used the block");
            return;
        };
        entry.protected_until_us = match is_done {
            true => 0,
            false => (now_us + PROTECTED_AFTER_READ_US).min(entry.arrived_us + PROTECTED_US),
        };
    }

    pub(super) fn request(&mut self, download: Download, now_us: u64) {
        debug_assert!(!self.contains(download.key), "a part is downloaded once for all readers");
        self.insert(&download, State::Requested, 0, now_us);
        self.demanded.push_back(download);
    }

    /// Proposes a block for the next `start_download`, which drops it if there is no space.
    pub(super) fn read_ahead(&mut self, download: Download) {
        self.ahead.push_back(download);
    }

    fn insert(&mut self, download: &Download, state: State, bytes: u64, now_us: u64) {
        let protected_us = match (&state, download.key.1) {
            (State::Requested, _) => u64::MAX,
            (State::Failed { .. }, _) => RETRY_US,
            // A reader that still waits takes its block at once. The blocks of those that have given up would otherwise
            // hold the space until the readers in the queue have given up too.
            (State::Ready(_), Part::Block(_)) if !self.demanded.is_empty() => PROTECTED_AFTER_READ_US,
            (State::Ready(_), Part::Block(_)) => PROTECTED_US,
            (State::Ready(_), _) => INDEX_PROTECTED_US,
        };
        let entry = Entry {
            state,
            partition: download.partition,
            bytes,
            arrived_us: now_us,
            used_us: now_us,
            protected_until_us: now_us.saturating_add(protected_us),
        };
        self.entries.insert(download.key, entry);
    }

    /// Stores a part that needs no download, because it has no bytes.
    pub(super) fn insert_empty(&mut self, download: &Download, now_us: u64) -> Result<(), String> {
        let content = Content::decode(download.key.1, &download.shape, Body::default(), self.block_bytes())?;
        self.insert(download, State::Ready(content), ENTRY_BYTES, now_us);
        Ok(())
    }

    pub fn has_queued(&self) -> bool {
        !self.demanded.is_empty() || !self.ahead.is_empty()
    }

    pub fn running(&self) -> usize {
        self.running.len()
    }

    /// Drops the blocks that were proposed but not started. Their readers propose them again.
    pub fn drop_read_ahead(&mut self) {
        self.ahead.clear();
    }

    /// Starts the next download under this id, if the cache has space for one.
    pub fn start_download(&mut self, id: u64, now_us: u64) -> Option<StoreRequest> {
        if !self.has_queued() {
            return None;
        }
        let is_block = |key: &Key| matches!(key.1, Part::Block(_));
        let protected =
            self.entries.iter().filter(|(key, entry)| is_block(key) && entry.protected_until_us > now_us);
        let taken: u64 = protected.map(|(_, entry)| entry.bytes).sum();
        let has_space = self
            .demanded
            .front()
            .is_some_and(|first| taken == 0 || taken + first.reserved_bytes() <= self.capacity);
        let download = match self.demanded.iter().position(|one| has_space || !is_block(&one.key)) {
            Some(at) => self.demanded.remove(at)?,
            None if !self.demanded.is_empty() => {
                self.wake_by(now_us + PROTECTED_AFTER_READ_US);
                return None;
            }
            None => {
                self.ahead.retain(|one| !self.entries.contains_key(&one.key));
                self.ahead.pop_front().filter(|one| taken + one.reserved_bytes() <= self.capacity / 2)?
            }
        };
        self.insert(&download, State::Requested, download.reserved_bytes(), now_us);
        self.evict(now_us);
        let request = StoreRequest::Get {
            key: download.object.clone(),
            range: download.range.clone(),
            is_compressed: download.is_compressed,
        };
        debug_assert!(!self.running.contains_key(&id), "each download has its own id");
        self.running.insert(id, download);
        Some(request)
    }

    /// `None` if the id is not that of a download.
    pub fn on_downloaded(
        &mut self,
        id: u64,
        result: Result<Body, StoreError>,
        now_us: u64,
    ) -> Option<Downloaded> {
        let download = self.running.remove(&id)?;
        let result = self.store(&download, result, now_us);
        Some(Downloaded { partition: download.partition, segment: download.key.0, result })
    }

    fn store(
        &mut self,
        download: &Download,
        result: Result<Body, StoreError>,
        now_us: u64,
    ) -> Result<u64, String> {
        debug_assert!(
            self.entries.get(&download.key).is_some_and(|entry| matches!(entry.state, State::Requested)),
            "an entry stays until its download ends"
        );
        let size = result.as_ref().map_or(0, |body| body.bytes.len());
        let decode = |body| Content::decode(download.key.1, &download.shape, body, self.block_bytes());
        match result.map_err(|error| error.to_string()).and_then(decode) {
            Ok(content) => {
                let bytes = content.memory_size(size) as u64 + ENTRY_BYTES;
                let corrupt = match &content {
                    Content::Block(block) => block.corrupt.first().copied(),
                    _ => None,
                };
                self.insert(download, State::Ready(content), bytes, now_us);
                self.evict(now_us);
                self.wake_by(now_us + IDLE_US);
                match corrupt {
                    Some(offset) => {
                        Err(format!("the batch at offset {offset} of {} has a wrong CRC", download.object))
                    }
                    None => Ok(size as u64),
                }
            }
            Err(reason) => {
                self.insert(download, State::Failed { is_reported: false }, 0, now_us);
                self.wake_by(now_us + RETRY_US);
                match reason.contains(&download.object) {
                    true => Err(reason),
                    false => Err(format!("cannot read {}: {reason}", download.object)),
                }
            }
        }
    }

    /// Evicts unprotected entries while the cache is over its capacity: first the blocks that were read to their end.
    fn evict(&mut self, now_us: u64) {
        let mut total: u64 = self.entries.values().map(|entry| entry.bytes).sum();
        let kept_bytes = self.kept_bytes.min(self.capacity);
        if total <= kept_bytes {
            return;
        }
        let unprotected =
            self.entries.iter().filter(|(_, entry)| entry.protected_until_us <= now_us && entry.bytes > 0);
        let mut order: Vec<_> =
            unprotected.map(|(key, entry)| (entry.protected_until_us > 0, entry.used_us, *key)).collect();
        order.sort_unstable();
        for (has_reader, _, key) in order {
            let bytes_max = if has_reader { self.capacity } else { kept_bytes };
            if total <= bytes_max {
                break;
            }
            total -= self.entries.remove(&key).map_or(0, |entry| entry.bytes);
        }
    }

    /// Asks for a call of `on_tick` no later than this.
    pub fn wake_by(&mut self, at_us: u64) {
        self.deadline_us = Some(self.deadline_us.map_or(at_us, |known| known.min(at_us)));
    }

    pub fn next_deadline(&self) -> Option<u64> {
        self.deadline_us.into_iter().chain(self.in_use_until_us).min()
    }

    /// Drops idle entries and ends backoffs. Returns the partitions whose reads can be tried again.
    pub fn on_tick(&mut self, now_us: u64) -> Vec<TopicIdPartition> {
        self.in_use_until_us.take_if(|until_us| *until_us <= now_us);
        let mut retried = Vec::new();
        if self.deadline_us.is_none_or(|deadline| deadline > now_us) {
            return retried;
        }
        let expiry_us = |entry: &Entry| match entry.state {
            State::Requested => None,
            State::Failed { .. } => Some(entry.protected_until_us),
            State::Ready(_) => Some(entry.used_us + IDLE_US),
        };
        self.entries.retain(|_, entry| {
            let is_expired = expiry_us(entry).is_some_and(|at| at <= now_us);
            if is_expired && matches!(entry.state, State::Failed { .. }) {
                retried.push(entry.partition);
            }
            !is_expired
        });
        self.deadline_us = self.entries.values().filter_map(expiry_us).min();
        retried
    }

    pub fn memory_size(&self) -> u64 {
        self.entries.values().map(|entry| entry.bytes).sum()
    }
}
