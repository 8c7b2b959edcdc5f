//! The markers that end a transaction in its partitions. The driver sends them to the partitions' leaders, and
//! reports one result for each partition of a message. Each message has its own number: a second report of the same
//! marker, or one that comes after the end of the transaction, finds nothing to change.

use std::collections::{BTreeMap, VecDeque};

use platform::{Planted, is_planted};
use protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use protocol::{ErrorCode, Str};
use types::LeaderEpoch;

use super::partitions::Partitions;
use super::state::State;
use super::transactional_id::Transaction;

/// How long the coordinator waits before it sends a marker again, or a record that could not be written.
const RETRY_BACKOFF_US: u64 = 100_000;
/// How much longer it waits for each retry that waits already, and the limit of that. While a broker is down,
/// thousands of transactions may wait for it.
const RETRY_BACKOFF_PER_WAITING_US: u64 = 100;
const RETRY_BACKOFF_ADDED_MAX_US: u64 = 900_000;

/// Identifies one message with markers.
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
    /// The marker as WriteTxnMarkers contains it. Its partitions can have different leaders.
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
    /// The partition does not exist any more. If the driver may only not know it yet, the outcome is `Undelivered`: a
    /// partition without its marker would hold up its consumers for ever.
    PartitionDeleted,
}

/// The coordinator's next step after the result of one marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NextStep {
    /// The partition needs no marker any more.
    Done,
    Retry,
    /// Another coordinator has taken over. The transaction stays in its state until this one has gone.
    Stop,
}

impl MarkerOutcome {
    fn next_step(self) -> NextStep {
        match self {
            MarkerOutcome::PartitionDeleted => NextStep::Done,
            MarkerOutcome::Undelivered if is_planted(Planted::UndeliveredMarkerDropped) => NextStep::Done,
            MarkerOutcome::Undelivered => NextStep::Retry,
            MarkerOutcome::Answered(error) => match error {
                // A partition whose format has no markers has no records of the transaction either.
                ErrorCode::None | ErrorCode::UnsupportedForMessageFormat | ErrorCode::UnsupportedVersion => {
                    NextStep::Done
                }
                // The partition has already seen a later transaction of the producer. If another coordinator has taken over,
                // this one cannot commit a record any more. Otherwise a power failure has removed records of this coordinator,
                // and stopping, as Kafka does, would block the transactional id forever.
                ErrorCode::InvalidProducerEpoch => NextStep::Done,
                ErrorCode::TransactionCoordinatorFenced => NextStep::Stop,
                // Kafka stops the broker after errors that it does not expect. A missing authorization, for example,
                // can be granted later.
                _ => NextStep::Retry,
            },
        }
    }
}

/// Markers without a result.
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
    /// The last record of a transaction, whose markers are all written.
    Completion {
        id: Str,
    },
}

/// The markers of all transactions. A partition without a marker is either in one message that is in flight, or in one
/// retry, or its transaction is stopped.
#[derive(Debug, Default)]
pub(crate) struct Markers {
    last_number: u64,
    in_flight: BTreeMap<u64, InFlight>,
    /// In the order of their times in monotonic microseconds.
    retries: VecDeque<(u64, Retry)>,
}

impl Markers {
    /// Creates the message for some partitions of an ended transaction.
    pub fn send(
        &mut self,
        id: &Str,
        transaction: &Transaction,
        partitions: Partitions,
        coordinator_epoch: LeaderEpoch,
    ) -> TransactionMarkers {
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

    /// Takes the results of a message. Returns the transactional id, and its partitions that need no marker any more.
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

    /// The number of waiting retries: of markers, and of completions.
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
