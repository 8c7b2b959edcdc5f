//! The order of keys. A record is free when no earlier record of its key is unfinished, and only a free record is acquired.
//!
//! Nothing of this is stored: a new leader reads the keys again from the start offset. A record frees the next one of its
//! key only when its own end is stored, so no leader delivers it after that next one.

use std::cmp::Reverse;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use crate::unwritten::Version;

/// No further batch is read while this many records with keys are unfinished.
pub const LOOK_AHEAD: usize = 20_000;

/// The key behind which most records wait, and the oldest of equal ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SlowestKey {
    /// The key's first unfinished record.
    pub offset: i64,
    pub waiting: usize,
    /// Whether the look-ahead is used up, so that later records of other keys wait too.
    pub delays_others: bool,
}

/// Keys are hashes. Two keys with the same hash keep one common order, which is right for both.
#[derive(Debug, Default)]
pub(crate) struct KeyOrder {
    /// The keys of all unfinished records below this offset are known.
    pub end: i64,
    keys: BTreeMap<i64, u64>,
    /// The unfinished offsets of each key, in ascending order.
    by_key: BTreeMap<u64, VecDeque<i64>>,
    /// The offsets that are not the first of their key.
    waiting: BTreeSet<i64>,
    /// The complete offsets, each with the version that stores this.
    unstored: VecDeque<(Version, Range<i64>)>,
}

impl KeyOrder {
    pub fn is_full(&self) -> bool {
        self.keys.len() >= LOOK_AHEAD
    }

    /// How many keys one batch may add. It exceeds the look-ahead, or each finished record would decode a batch again.
    pub fn capacity(&self) -> usize {
        2 * LOOK_AHEAD - self.keys.len()
    }

    pub fn add(&mut self, offset: i64, key: u64) {
        debug_assert!(offset >= self.end, "keys are added in the order of the log");
        self.end = offset + 1;
        self.keys.insert(offset, key);
        let offsets = self.by_key.entry(key).or_default();
        if !offsets.is_empty() {
            self.waiting.insert(offset);
        }
        offsets.push_back(offset);
    }

    pub fn first_waiting(&self, offsets: Range<i64>) -> Option<i64> {
        self.waiting.range(offsets).next().copied()
    }

    /// The offsets from the start of `offsets` up to the first free one.
    pub fn waiting_run(&self, offsets: Range<i64>) -> Range<i64> {
        let pairs = self.waiting.range(offsets.clone()).zip(offsets.clone());
        let count = pairs.take_while(|(waiting, offset)| *waiting == offset).count();
        offsets.start..offsets.start + count as i64
    }

    pub fn on_complete(&mut self, offsets: Range<i64>, version: Version) {
        if self.keys.range(offsets.clone()).next().is_some() {
            self.unstored.push_back((version, offsets));
        }
    }

    /// Forgets the records whose end is stored with this version. Returns those that have become free.
    pub fn on_stored(&mut self, stored: Version) -> Vec<i64> {
        let mut freed = Vec::new();
        while let Some((_, offsets)) = self.unstored.pop_front_if(|(version, _)| *version <= stored) {
            for (offset, key) in self.keys.extract_if(offsets, |_, _| true) {
                self.waiting.remove(&offset);
                let Entry::Occupied(mut entry) = self.by_key.entry(key) else { continue };
                if let Ok(index) = entry.get().binary_search(&offset) {
                    entry.get_mut().remove(index);
                }
                match entry.get().front() {
                    Some(first) => freed.extend(self.waiting.take(first)),
                    None => drop(entry.remove()),
                }
            }
        }
        freed
    }

    pub fn slowest_key(&self) -> Option<SlowestKey> {
        let offsets = self.by_key.values().max_by_key(|offsets| (offsets.len(), Reverse(offsets[0])))?;
        let waiting = offsets.len() - 1;
        (waiting > 0 || self.is_full()).then(|| SlowestKey {
            offset: offsets[0],
            waiting,
            delays_others: self.is_full(),
        })
    }
}
