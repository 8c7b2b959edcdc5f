//! The key map: it holds the keys in the dirty part of a log, and knows which record is the newest for each key.
//!
//! Records are numbered in the order in which they are read. A hash table maps each key to the number of its newest
//! record, and a bitmap marks the numbers of these newest records. When the cleaner reads the dirty part for the second
//! time, it only consults the bitmap. It therefore does not have to hash any keys, or to decode a batch that is kept or
//! removed as a whole.

use std::ops::Range;

use records::{Batch, RecordError};
use siphasher::sip128::SipHasher13;
use types::Offset;

use super::CleaningOptions;

/// The memory budget for one key, which is the same as in Kafka. It covers a hash table slot of 20 bytes, plus two bits
/// for each of `RECORDS_PER_SLOT` records.
const BYTES_PER_SLOT: u64 = 24;
const RECORDS_PER_SLOT: u64 = 16;
/// The maximum number of slots. It keeps record numbers within 32 bits, even if the last batch adds another 2^31
/// records.
const SLOTS_MAX: u64 = (1 << 31) / RECORDS_PER_SLOT - 1;
/// The highest load factor that is used. Lookups in a fuller table would be very slow.
const LOAD_FACTOR_MAX: f64 = 0.95;
/// Keys are hashed in groups of this size before they are inserted, so that the processor can load their slots from
/// memory in parallel.
const HASHED_AHEAD: usize = 32;

/// The 128-bit hash of a record key. Keys with the same hash are treated as equal.
type KeyHash = [u32; 4];
/// A hash table slot: the key's hash, followed by the record number plus one. A free slot is all zeros, so creating a
/// table does not have to touch its memory.
type Slot = [u32; 5];

struct HashedRecord {
    hash: KeyHash,
    number: u32,
    offset: Offset,
}

pub(crate) struct KeyMap {
    /// The offsets whose records are in the map. Both ends may lie inside a batch.
    pub(crate) offsets: Range<Offset>,
    hasher: SipHasher13,
    slots: Vec<Slot>,
    slot_count: usize,
    keys: u64,
    keys_max: u64,
    /// Number of records in the batches that were added.
    records: u32,
    records_max: u64,
    newest: Bits,
    tombstones: Bits,
    hashed: Vec<HashedRecord>,
}

impl KeyMap {
    /// An empty map for the records in `dirty`. Its memory is allocated with the first batch.
    pub(crate) fn new(dirty: Range<Offset>, options: &CleaningOptions) -> KeyMap {
        let slots_max = (options.map_bytes / BYTES_PER_SLOT).clamp(2, SLOTS_MAX);
        let keys_max = ((slots_max as f64 * options.map_load_factor.min(LOAD_FACTOR_MAX)) as u64).max(1);
        let keys_max_of_log = keys_max.min(dirty.end.0.abs_diff(dirty.start.0));
        KeyMap {
            offsets: dirty,
            hasher: SipHasher13::new_with_key(&options.hash_key),
            slots: Vec::new(),
            slot_count: slots_max.min(2 * keys_max_of_log + 1) as usize,
            keys: 0,
            keys_max,
            records: 0,
            records_max: slots_max * RECORDS_PER_SLOT,
            newest: Bits::default(),
            tombstones: Bits::default(),
            hashed: Vec::new(),
        }
    }

    /// True if the records of this batch are given record numbers. Both the mapping and the filtering stage use this
    /// function, so that they number the records identically.
    pub(crate) fn is_numbered(&self, batch: &Batch<'_>, is_aborted: bool) -> bool {
        !batch.is_control() && !is_aborted && batch.last_offset() >= self.offsets.start
    }

    /// Adds the next batch for which `is_numbered` is true. Returns false if the map is full, in which case `offsets`
    /// ends at the first record that did not fit.
    pub(crate) fn add_batch(&mut self, batch: &Batch<'_>, bytes_max: usize) -> Result<bool, RecordError> {
        if u64::from(self.records) >= self.records_max {
            self.offsets.end = batch.base_offset();
            return Ok(false);
        }
        if self.slots.is_empty() {
            self.slots = vec![[0; 5]; self.slot_count];
        }
        debug_assert!(self.hashed.is_empty(), "a full map takes no further batch");
        let data = batch.data(bytes_max)?;
        let mut next = batch.base_offset();
        for record in batch.records(&data) {
            let (record, number) = (record?, self.records);
            if record.offset < next || record.offset > batch.last_offset() {
                return Err(RecordError::Structure);
            }
            (next, self.records) = (record.offset.plus(1), number + 1);
            let Some(key) = record.key.filter(|_| record.offset >= self.offsets.start) else { continue };
            if record.value.is_none() {
                self.tombstones.insert(number);
            }
            self.hashed.push(HashedRecord { hash: self.hash(key), number, offset: record.offset });
            if self.hashed.len() == HASHED_AHEAD && !self.insert_hashed() {
                return Ok(false);
            }
        }
        Ok(self.insert_hashed())
    }

    fn insert_hashed(&mut self) -> bool {
        let fetched = self.hashed.iter().map(|record| self.slots[self.home_of(record.hash)][4]);
        std::hint::black_box(fetched.fold(0, |all, one| all ^ one));
        for record in &self.hashed {
            let place = self.place_of(record.hash);
            match self.slots[place][4].checked_sub(1) {
                Some(older) => self.newest.remove(older),
                None if self.keys < self.keys_max => self.keys += 1,
                None => {
                    self.offsets.end = record.offset;
                    return false;
                }
            }
            let [a, b, c, d] = record.hash;
            self.slots[place] = [a, b, c, d, record.number + 1];
            self.newest.insert(record.number);
        }
        self.hashed.clear();
        true
    }

    fn hash(&self, key: &[u8]) -> KeyHash {
        let (low, high) = self.hasher.hash(key).as_u64();
        [low as u32, (low >> 32) as u32, high as u32, (high >> 32) as u32]
    }

    fn home_of(&self, hash: KeyHash) -> usize {
        ((u64::from(hash[0]) * self.slots.len() as u64) >> 32) as usize
    }

    /// Returns the slot that holds this hash, or else the free slot where it should be inserted. The table always has
    /// at least one free slot.
    fn place_of(&self, hash: KeyHash) -> usize {
        let mut place = self.home_of(hash);
        while self.slots[place][4] != 0 && self.slots[place][..4] != hash {
            place = if place + 1 == self.slots.len() { 0 } else { place + 1 };
        }
        place
    }

    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        self.keys > 0 && self.slots[self.place_of(self.hash(key))][4] != 0
    }

    /// True if the `number`th record added to the map has a key that no later record in the map has.
    pub(crate) fn is_newest(&self, number: u32) -> bool {
        self.newest.contains(number)
    }

    pub(crate) fn is_tombstone(&self, number: u32) -> bool {
        self.tombstones.contains(number)
    }

    /// How full the map is, as a percentage of the number of keys that it can hold.
    pub(crate) fn used_percent(&self) -> u64 {
        self.keys * 100 / self.keys_max
    }

    /// Frees the memory. Only `offsets` may be used afterwards.
    pub(crate) fn free(&mut self) {
        (self.slots, self.newest, self.tombstones) = Default::default();
    }
}

/// A bit set of records, which are numbered in the order in which they were added to the key map.
#[derive(Default)]
struct Bits(Vec<u64>);

impl Bits {
    fn insert(&mut self, number: u32) {
        let word = number as usize / 64;
        if word >= self.0.len() {
            self.0.resize(word + 1, 0);
        }
        self.0[word] |= 1 << (number % 64);
    }

    fn remove(&mut self, number: u32) {
        self.0[number as usize / 64] &= !(1 << (number % 64));
    }

    fn contains(&self, number: u32) -> bool {
        self.0.get(number as usize / 64).is_some_and(|word| word >> (number % 64) & 1 == 1)
    }
}
