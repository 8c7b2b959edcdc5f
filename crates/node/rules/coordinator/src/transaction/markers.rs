//! Tracks the markers that end a transaction in its partitions. The driver sends each marker message to the partition
//! leaders and reports one result per partition. Every message has a unique id, so a duplicate result, or a result that
//! arrives after the transaction has completed, has no effect.

use std::collections::{BTreeMap, VecDeque};

use protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use protocol::{ErrorCode, Str};
use types::LeaderEpoch;

use super::partitions::Partitions;
use super::state::State;
use super::transactional_id::Transaction;

/// The backoff before the coordinator resends a marker or retries a failed write.
const RETRY_BACKOFF_US: u64 = 100_000;
/// The extra backoff added for each retry that is already queued, and the cap on that extra time. The backoff grows
/// with the queue because thousands of transactions may be retrying while a broker is down.
const RETRY_BACKOFF_PER_WAITING_US: u64 = 100;
const RETRY_BACKOFF_ADDED_MAX_US: u64 = 900_000;

/// Identifies one `TransactionMarkers` message, so that its results can be matched to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct MarkersId {
    /// The epoch of the coordinator. Results for a coordinator of an earlier epoch are ignored.
    pub coordinator_epoch: LeaderEpoch,
    pub number: u64,
}

/// A message to the leaders of a transaction's partitions: write this marker.
#[derive(Clone, Debug, PartialEq)]
pub struct TransactionMarkers {
    pub id: MarkersId,
    /// The marker in the format of a WriteTxnMarkers request. Its partitions can have different leaders.
    pub marker: WritableTxnMarker,
}

/// The result of writing the marker to one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MarkerResult {
    pub topic: Str,
    pub partition: i32,
    pub outcome: MarkerOutcome,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MarkerOutcome {
    /// The leader's answer in WriteTxnMarkers.
    Answered(ErrorCode),
    /// The partition has no leader that can be reached, or the connection was lost before the answer.
    Undelivered,
    /// The partition has been deleted. If the driver might simply not have learned about the partition yet, it must
    /// report `Undelivered` instead, because a partition that never gets its marker would block its consumers forever.
    PartitionDeleted,
}

/// The coordinator's next step after the result of one marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NextStep {
    /// The partition needs no marker any more.
    Done,
    Retry,
    /// Another coordinator has taken over, so stop sending markers. The transaction keeps its current state until this
    /// coordinator is unloaded.
    Stop,
}

impl MarkerOutcome {
    fn next_step(self) -> NextStep {
        match self {
            MarkerOutcome::PartitionDeleted => NextStep::Done,
            MarkerOutcome::Undelivered => NextStep::Retry,
            MarkerOutcome::Answered(error) => match error {
                // The two "unsupported" errors count as success. A partition whose message format does not support
                // markers cannot contain transactional records either.
                ErrorCode::None | ErrorCode::UnsupportedForMessageFormat | ErrorCode::UnsupportedVersion => {
                    NextStep::Done
                }
                // The partition has already seen a later transaction from this producer, so treat the marker as done.
                // There are two possible causes. If another coordinator has taken over, continuing is harmless, because
                // this coordinator can no longer commit records. Otherwise, this coordinator lost records in a power
                // failure, and stopping, as Kafka does, would block the transactional id forever.
                ErrorCode::InvalidProducerEpoch => NextStep::Done,
                ErrorCode::TransactionCoordinatorFenced => NextStep::Stop,
                // Retry after any other error, because its cause may be fixed later; for example, a missing permission
                // can be granted. Kafka instead stops the broker on unexpected errors.
                _ => NextStep::Retry,
            },
        }
    }
}

/// Markers that have been sent and are waiting for a result.
#[derive(Debug)]
struct InFlight {
    transactional_id: Str,
    partitions: Partitions,
}

/// Work that has failed and is tried again.
#[derive(Debug)]
pub(crate) enum Retry {
    Markers {
        id: Str,
        partitions: Partitions,
    },
    /// Write the record that completes a transaction. All of its markers have been written.
    Completion {
        id: Str,
    },
}

/// Tracks marker delivery for all transactions. Unless delivery for a transaction has been stopped, each partition that
/// still needs its marker is in exactly one in-flight message or one queued retry.
#[derive(Debug, Default)]
pub(crate) struct Markers {
    last_number: u64,
    in_flight: BTreeMap<u64, InFlight>,
    /// The queued retries, ordered by due time in monotonic microseconds.
    retries: VecDeque<(u64, Retry)>,
}

impl Markers {
    /// Builds the message that asks the leaders of `partitions` to write the transaction's commit or abort marker.
    pub fn send(
        &mut self,
        id: &Str,
        transaction: &Transaction,
        partitions: Partitions,
        coordinator_epoch: LeaderEpoch,
    ) -> TransactionMarkers {
        debug_assert!(transaction.state.is_prepared(), "markers follow the committed decision");
        self.last_number += 1;
        let topics = partitions.topics().map(|(topic, partitions)| WritableTxnMarkerTopic {
            name: topic.clone(),
            partition_indexes: partitions.to_vec(),
        });
        let marker = WritableTxnMarker {
            producer_id: transaction.producer_id.0,
            producer_epoch: transaction.epoch.0,
            transaction_result: transaction.state == State::PrepareCommit,
            topics: topics.collect(),
            coordinator_epoch: coordinator_epoch.0,
            transaction_version: i8::try_from(transaction.client_version).unwrap_or(0),
        };
        self.in_flight.insert(self.last_number, InFlight { transactional_id: id.clone(), partitions });
        TransactionMarkers { id: MarkersId { coordinator_epoch, number: self.last_number }, marker }
    }

    /// Handles the results for one marker message. Returns the transactional id and the partitions that no longer need
    /// a marker.
    pub fn on_results(
        &mut self,
        number: u64,
        results: &[MarkerResult],
        now_us: u64,
    ) -> Option<(Str, Partitions)> {
        let message = self.in_flight.get_mut(&number)?;
        let (mut done, mut failed) = (Partitions::default(), Partitions::default());
        for MarkerResult { topic, partition, outcome } in results {
            if !message.partitions.remove(topic, *partition) {
                continue;
            }
            match outcome.next_step() {
                NextStep::Done => done.insert(topic, &[*partition]),
                NextStep::Retry => failed.insert(topic, &[*partition]),
                NextStep::Stop => {}
            }
        }
        let id = message.transactional_id.clone();
        if message.partitions.is_empty() {
            self.in_flight.remove(&number);
        }
        if !failed.is_empty() {
            self.retry(Retry::Markers { id: id.clone(), partitions: failed }, now_us);
        }
        Some((id, done))
    }

    pub fn retry(&mut self, retry: Retry, now_us: u64) {
        let waiting = self.retries.len() as u64;
        let added_us = (waiting * RETRY_BACKOFF_PER_WAITING_US).min(RETRY_BACKOFF_ADDED_MAX_US);
        let at = now_us.saturating_add(RETRY_BACKOFF_US + added_us);
        let last = self.retries.back().map_or(0, |(last, _)| *last);
        self.retries.push_back((at.max(last), retry));
    }

    /// The number of pending retries: those that resend markers, and those that complete a transaction.
    pub fn retry_counts(&self) -> (usize, usize) {
        let markers = self.retries.iter().filter(|(_, retry)| matches!(retry, Retry::Markers { .. })).count();
        (markers, self.retries.len() - markers)
    }

    pub fn next_retry_us(&self) -> Option<u64> {
        self.retries.front().map(|(at, _)| *at)
    }

    pub fn take_due_retry(&mut self, now_us: u64) -> Option<Retry> {
        self.retries.pop_front_if(|(at, _)| *at <= now_us).map(|(_, retry)| retry)
    }
}
