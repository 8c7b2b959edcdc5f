//! The state of one producer: its last batches and its open transaction.

use records::Header;
use types::{Offset, ProducerEpoch};

/// Number of batches kept to recognize retries: as many as a client may have in flight.
const BATCHES_MAX: usize = 5;
/// The upper limit for `consecutive_sequences`. Sequence numbers wrap around, so an older number can be distinguished
/// from a newer one only if they are less than half the range apart.
const CONSECUTIVE_MAX: u32 = 1 << 30;

/// The fields of an appended batch that are kept to recognize a retry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BatchMetadata {
    pub last_sequence: i32,
    pub last_offset: Offset,
    pub offset_delta: i32,
    pub timestamp: i64,
}

impl BatchMetadata {
    pub fn first_offset(&self) -> Offset {
        self.last_offset.plus(-i64::from(self.offset_delta))
    }

    /// The sequence number of the batch's first record. Sequence numbers wrap from 2147483647 to 0.
    pub fn first_sequence(&self) -> i32 {
        self.last_sequence.wrapping_sub(self.offset_delta) & i32::MAX
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProducerEntry {
    pub epoch: ProducerEpoch,
    pub coordinator_epoch: i32,
    pub last_timestamp: i64,
    pub current_transaction_first_offset: Option<Offset>,
    batches: [BatchMetadata; BATCHES_MAX],
    count: u8,
    /// How many consecutive sequence numbers, counting back from the producer's latest, are known to have been appended
    /// to the log.
    consecutive_sequences: u32,
}

impl Default for ProducerEntry {
    /// The state of an unknown producer, from which any sequence number is accepted.
    fn default() -> ProducerEntry {
        ProducerEntry {
            epoch: ProducerEpoch::NONE,
            coordinator_epoch: -1,
            last_timestamp: -1,
            current_transaction_first_offset: None,
            batches: [BatchMetadata::default(); BATCHES_MAX],
            count: 0,
            consecutive_sequences: 0,
        }
    }
}

impl ProducerEntry {
    pub fn new(epoch: ProducerEpoch, coordinator_epoch: i32) -> ProducerEntry {
        ProducerEntry { epoch, coordinator_epoch, ..ProducerEntry::default() }
    }

    /// The producer's most recent batches, oldest first.
    pub fn batches(&self) -> &[BatchMetadata] {
        self.batches.get(..usize::from(self.count)).unwrap_or_default()
    }

    pub fn last_batch(&self) -> Option<&BatchMetadata> {
        self.batches().last()
    }

    /// -1 if there are no batches.
    pub fn last_sequence(&self) -> i32 {
        self.last_batch().map_or(-1, |batch| batch.last_sequence)
    }

    /// -1 if there are no batches.
    pub fn last_offset(&self) -> Offset {
        self.last_batch().map_or(Offset(-1), |batch| batch.last_offset)
    }

    /// Finds the remembered batch that has the same epoch and sequence numbers as `header`.
    pub fn duplicate_of(&self, header: &Header<'_>) -> Option<&BatchMetadata> {
        if header.producer_epoch() != self.epoch {
            return None;
        }
        // Fast path: nearly every batch continues the sequence, so it is not a retry and no search is needed.
        let first = header.base_sequence();
        if first == self.last_sequence().wrapping_add(1) {
            return None;
        }
        let last = header.last_sequence();
        self.batches().iter().find(|batch| batch.last_sequence == last && batch.first_sequence() == first)
    }

    /// Detects a retry of a batch that was appended earlier but is no longer among the remembered batches. The exact
    /// offset of the original is unknown, so this returns an offset that the original is known to lie below.
    pub fn old_duplicate_below(&self, header: &Header<'_>) -> Option<Offset> {
        let oldest = self.batches().first()?;
        let distance_to_last =
            |sequence: i32| (self.last_sequence().wrapping_sub(sequence) & i32::MAX) as u32;
        let distance = distance_to_last(header.last_sequence());
        let length = u32::try_from(header.last_offset_delta()).ok()?.saturating_add(1);
        let is_duplicate = header.producer_epoch() == self.epoch
            && distance > distance_to_last(oldest.first_sequence())
            && distance.saturating_add(length) <= self.consecutive_sequences;
        is_duplicate.then(|| oldest.first_offset())
    }

    /// Reconstructs, as far as the remembered batches allow, the state that the producer had when the log ended at
    /// `offset`. Returns `None` if batches are remembered but none of them ends below `offset`.
    pub fn as_of(&self, offset: Offset) -> Option<ProducerEntry> {
        let mut entry = self.clone();
        entry.count = self.batches().iter().filter(|batch| batch.last_offset < offset).count() as u8;
        if entry.count == 0 && self.count > 0 {
            return None;
        }
        let later = self.batches().iter().skip(usize::from(entry.count));
        let sequences = later.map(|batch| batch.offset_delta.unsigned_abs().saturating_add(1));
        entry.consecutive_sequences =
            self.consecutive_sequences.saturating_sub(sequences.fold(0, u32::saturating_add));
        // If no batch is left out, the timestamp stays. It may be that of a marker, which is newer than the last batch.
        if entry.count < self.count {
            entry.last_timestamp = entry.last_batch().map_or(self.last_timestamp, |batch| batch.timestamp);
        }
        entry.current_transaction_first_offset =
            self.current_transaction_first_offset.filter(|first| *first < offset);
        Some(entry)
    }

    /// Takes over what an earlier state of the same log knew. Within an epoch, a log has no gap in the sequence numbers.
    pub(super) fn continue_count(&mut self, earlier: &ProducerEntry) {
        let distance = (self.last_sequence().wrapping_sub(earlier.last_sequence()) & i32::MAX) as u32;
        let offsets = self.last_offset().0 - earlier.last_offset().0;
        if self.epoch == earlier.epoch && earlier.count > 0 && i64::from(distance) <= offsets {
            let count = earlier.consecutive_sequences.saturating_add(distance).min(CONSECUTIVE_MAX);
            self.consecutive_sequences = self.consecutive_sequences.max(count);
        }
    }

    /// Sets the producer epoch. If the epoch changes, the remembered batches are cleared.
    pub fn set_epoch(&mut self, epoch: ProducerEpoch) {
        if self.epoch != epoch {
            self.epoch = epoch;
            self.count = 0;
        }
    }

    pub fn add_batch(&mut self, batch: BatchMetadata) {
        let length = u32::try_from(batch.offset_delta).unwrap_or(0).saturating_add(1);
        let follows = self
            .last_batch()
            .is_some_and(|last| last.last_sequence.wrapping_add(1) & i32::MAX == batch.first_sequence());
        let before = if follows { self.consecutive_sequences } else { 0 };
        self.consecutive_sequences = before.saturating_add(length).min(CONSECUTIVE_MAX);
        if usize::from(self.count) == BATCHES_MAX {
            self.batches.copy_within(1.., 0);
            self.count -= 1;
        }
        if let Some(place) = self.batches.get_mut(usize::from(self.count)) {
            *place = batch;
            self.count += 1;
        }
        self.last_timestamp = batch.timestamp;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_earlier_state_keeps_the_time_of_a_marker_after_its_last_batch() {
        let mut entry = ProducerEntry::new(ProducerEpoch(0), 0);
        for (last_sequence, timestamp) in [(0, 10), (1, 20)] {
            let last_offset = Offset(last_sequence.into());
            entry.add_batch(BatchMetadata { last_sequence, last_offset, offset_delta: 0, timestamp });
        }
        // A marker at offset 2 ends the transaction much later.
        entry.last_timestamp = 9000;
        for (offset, expected) in [(0, None), (1, Some(10)), (3, Some(9000))] {
            let earlier = entry.as_of(Offset(offset));
            assert_eq!(earlier.map(|earlier| earlier.last_timestamp), expected, "{offset}");
        }
    }
}
