//! Tracks the producers of one log and their transactions. Each batch is checked against this state before it is
//! appended, and updates the state afterwards.
//!
//! A transaction is open from its first batch to its marker. It is unstable until its marker is below the high
//! watermark. Consumers of committed records can read up to the first unstable offset.

use std::collections::BTreeMap;

use records::{Header, NO_SEQUENCE};
use types::{Offset, ProducerEpoch, ProducerId};

use super::entry::{BatchMetadata, ProducerEntry};
use super::refusal::ProducerRefusal;

/// A transaction that a marker has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompletedTransaction {
    pub producer_id: ProducerId,
    pub first_offset: Offset,
    /// The offset of the marker.
    pub last_offset: Offset,
    pub aborted: bool,
    /// The first offset of the oldest transaction that is still open after this marker, or the offset after the marker
    /// if none is open. This value is stored in `.txnindex`.
    pub last_stable_offset: Offset,
}

/// The marker that ends a transaction, as the coordinator sends it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Marker {
    pub producer_id: ProducerId,
    pub producer_epoch: ProducerEpoch,
    pub coordinator_epoch: i32,
    pub commit: bool,
    /// True if the coordinator has bumped the producer's epoch for this marker (transaction.version 2). In that case
    /// the marker's epoch must be higher than the epoch of the open transaction. Otherwise it is a delayed marker from
    /// an earlier transaction.
    pub raises_epoch: bool,
}

/// The result of checking a client's batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Checked {
    New,
    /// The batch has already been appended. The client gets the same response as it did the first time.
    Duplicate(BatchMetadata),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProducerState {
    producers: BTreeMap<i64, ProducerEntry>,
    /// The first offset and the producer of each open transaction.
    open_transactions: BTreeMap<Offset, ProducerId>,
    /// Completed transactions whose marker may not be below the high watermark yet. Maps the first offset of each
    /// transaction to the offset of its marker.
    unreplicated_transactions: BTreeMap<Offset, Offset>,
    /// Markers below this offset are missing from `unreplicated_transactions`, because a snapshot does not store them.
    markers_known_from: Option<Offset>,
}

impl ProducerState {
    /// Builds the state from the entries of a snapshot, leaving out expired producers.
    pub fn new(entries: Vec<(ProducerId, ProducerEntry)>, now_ms: i64, expiration_ms: i64) -> ProducerState {
        let mut state = ProducerState::default();
        for (id, entry) in entries {
            if let Some(first) = entry.current_transaction_first_offset {
                state.open_transactions.insert(first, id);
            }
            state.producers.insert(id.0, entry);
        }
        state.expire(now_ms, expiration_ms);
        state
    }

    /// The state that the producers had when the log ended at `offset`, as far as it is known; see
    /// `ProducerEntry::as_of`.
    pub fn as_of(&self, offset: Offset) -> ProducerState {
        let known = self.entries().filter_map(|(id, entry)| Some((id, entry.as_of(offset)?)));
        ProducerState::new(known.collect(), 0, i64::MAX)
    }

    /// See `ProducerEntry::continue_count`.
    pub(crate) fn continue_count(&mut self, id: ProducerId, earlier: &ProducerEntry) {
        if let Some(entry) = self.producers.get_mut(&id.0) {
            entry.continue_count(earlier);
        }
    }

    pub fn entries(&self) -> impl ExactSizeIterator<Item = (ProducerId, &ProducerEntry)> {
        self.producers.iter().map(|(id, entry)| (ProducerId(*id), entry))
    }

    pub fn get(&self, id: ProducerId) -> Option<&ProducerEntry> {
        self.producers.get(&id.0)
    }

    pub fn is_empty(&self) -> bool {
        self.producers.is_empty()
    }

    pub fn clear(&mut self) {
        *self = ProducerState::default();
    }

    /// Removes producers whose last batch is too old, except those with an open transaction.
    pub fn expire(&mut self, now_ms: i64, expiration_ms: i64) {
        self.producers.retain(|_, entry| !is_expired(entry, now_ms, expiration_ms));
    }

    /// Like `expire`, for the producers that have written nothing from `end` on.
    pub(crate) fn expire_below(&mut self, end: Offset, now_ms: i64, expiration_ms: i64) {
        self.producers
            .retain(|_, entry| entry.last_offset() >= end || !is_expired(entry, now_ms, expiration_ms));
    }

    /// Checks a client's batch that would be appended at `offset`.
    pub fn check(&self, header: &Header<'_>, offset: Offset) -> Result<Checked, ProducerRefusal> {
        let Some(entry) = self.get(header.producer_id()) else { return Ok(Checked::New) };
        if let Some(batch) = entry.duplicate_of(header) {
            return Ok(Checked::Duplicate(*batch));
        }
        check_epoch(entry, header, offset)?;
        check_sequence(entry, header, offset)?;
        let producer_id = header.producer_id();
        if entry.current_transaction_first_offset.is_some() && !header.is_transactional() {
            return Err(ProducerRefusal::NotTransactional { producer_id, offset });
        }
        Ok(Checked::New)
    }

    /// Checks a coordinator's marker that would be appended at `offset`.
    pub fn check_marker(
        &self,
        header: &Header<'_>,
        marker: &Marker,
        offset: Offset,
    ) -> Result<(), ProducerRefusal> {
        let Some(entry) = self.get(header.producer_id()) else { return Ok(()) };
        check_epoch(entry, header, offset)?;
        let (producer_id, epoch) = (header.producer_id(), header.producer_epoch());
        // A marker that is meant to bump the producer epoch (`raises_epoch`), but has the same epoch as the open
        // transaction, belongs to an earlier transaction and is refused. If no transaction is open, the marker is a
        // retry and is accepted.
        let is_late = marker.raises_epoch
            && epoch == entry.epoch
            && epoch != ProducerEpoch(i16::MAX)
            && entry.current_transaction_first_offset.is_some();
        if is_late {
            return Err(ProducerRefusal::Epoch { producer_id, offset, epoch, last: entry.epoch });
        }
        let (coordinator_epoch, last) = (marker.coordinator_epoch, entry.coordinator_epoch);
        if last > coordinator_epoch {
            return Err(ProducerRefusal::CoordinatorEpoch { producer_id, offset, coordinator_epoch, last });
        }
        Ok(())
    }

    /// Updates the producer after a data batch was appended. `header` has the final offsets.
    pub fn on_batch_appended(&mut self, header: &Header<'_>) {
        let (id, first) = (header.producer_id(), header.base_offset());
        let entry = self.producers.entry(id.0).or_default();
        entry.set_epoch(header.producer_epoch());
        entry.add_batch(BatchMetadata {
            last_sequence: header.last_sequence(),
            last_offset: header.last_offset(),
            offset_delta: header.last_offset_delta(),
            timestamp: header.max_timestamp(),
        });
        if header.is_transactional() && entry.current_transaction_first_offset.is_none() {
            entry.current_transaction_first_offset = Some(first);
            self.open_transactions.insert(first, id);
        }
    }

    /// Updates the producer after a marker was appended. Returns the transaction that the marker has ended, or `None`
    /// if the producer had no open transaction in this log.
    pub fn on_marker_appended(
        &mut self,
        header: &Header<'_>,
        coordinator_epoch: i32,
        aborted: bool,
    ) -> Option<CompletedTransaction> {
        let (producer_id, last_offset) = (header.producer_id(), header.base_offset());
        let entry = self.producers.entry(producer_id.0).or_default();
        entry.set_epoch(header.producer_epoch());
        entry.coordinator_epoch = coordinator_epoch;
        entry.last_timestamp = header.max_timestamp();
        let first_offset = entry.current_transaction_first_offset.take()?;
        self.open_transactions.remove(&first_offset);
        let last_stable_offset = self.open_transactions.keys().next().copied().unwrap_or(last_offset.plus(1));
        self.unreplicated_transactions.insert(first_offset, last_offset);
        Some(CompletedTransaction { producer_id, first_offset, last_offset, aborted, last_stable_offset })
    }

    /// Removes the ended transactions whose marker is below the high watermark: they are stable now.
    pub fn on_high_watermark(&mut self, high_watermark: Offset) {
        if !self.unreplicated_transactions.is_empty() {
            self.unreplicated_transactions.retain(|_, last| *last >= high_watermark);
        }
    }

    pub(crate) fn on_loaded(&mut self, snapshot_offset: Offset) {
        let has_markers = self.producers.values().any(|entry| entry.coordinator_epoch >= 0);
        self.markers_known_from = has_markers.then_some(snapshot_offset);
    }

    /// Whether a transaction below `first_unstable_offset` can have a marker that is not committed yet.
    pub(crate) fn may_miss_markers(&self, high_watermark: Offset) -> bool {
        self.markers_known_from.is_some_and(|offset| high_watermark < offset)
    }

    /// The open transactions, sorted by first offset.
    pub fn open_transactions(&self) -> impl Iterator<Item = (ProducerId, Offset)> {
        self.open_transactions.iter().map(|(first, id)| (*id, *first))
    }

    pub fn first_unstable_offset(&self) -> Option<Offset> {
        let open = self.open_transactions.keys().next();
        let ended = self.unreplicated_transactions.keys().next();
        open.into_iter().chain(ended).min().copied()
    }

    /// Removes the ended transactions whose marker is below `start`, the new log start offset.
    pub fn truncate_from_start(&mut self, start: Offset) {
        self.unreplicated_transactions.retain(|_, last| *last >= start);
    }
}

fn check_epoch(entry: &ProducerEntry, header: &Header<'_>, offset: Offset) -> Result<(), ProducerRefusal> {
    let (producer_id, epoch, last) = (header.producer_id(), header.producer_epoch(), entry.epoch);
    if epoch < last {
        return Err(ProducerRefusal::Epoch { producer_id, offset, epoch, last });
    }
    Ok(())
}

fn check_sequence(entry: &ProducerEntry, header: &Header<'_>, offset: Offset) -> Result<(), ProducerRefusal> {
    let (producer_id, epoch, sequence) =
        (header.producer_id(), header.producer_epoch(), header.base_sequence());
    let current = entry.epoch;
    if current == ProducerEpoch::NONE {
        return Ok(());
    }
    if epoch != current {
        if sequence != 0 {
            return Err(ProducerRefusal::NewEpochSequence { producer_id, offset, epoch, sequence, current });
        }
        return Ok(());
    }
    let last = entry.last_sequence();
    let next = if last == NO_SEQUENCE { 0 } else { last.wrapping_add(1) & i32::MAX };
    if sequence != next {
        // A client may send new batches to a new leader while its requests to the old leader are still unanswered, and
        // retry the old batches later. Kafka's broker fails to recognize such a duplicate once five newer batches have
        // been appended. This check still recognizes it.
        if let Some(below) = entry.old_duplicate_below(header) {
            return Err(ProducerRefusal::DuplicateSequence { producer_id, sequence, below });
        }
        return Err(ProducerRefusal::OutOfOrderSequence { producer_id, offset, sequence, last });
    }
    Ok(())
}

fn is_expired(entry: &ProducerEntry, now_ms: i64, expiration_ms: i64) -> bool {
    entry.current_transaction_first_offset.is_none()
        && now_ms.saturating_sub(entry.last_timestamp) >= expiration_ms
}
