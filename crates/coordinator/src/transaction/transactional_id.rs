//! The state of a transactional id: its producer and its latest transaction. Each function that changes the state
//! returns a new value, which the coordinator writes before it takes effect.

use types::{ProducerEpoch, ProducerId};

use super::partitions::Partitions;
use super::state::State;

/// The level of `transaction.version` from which on every end of a transaction raises the producer's epoch (KIP-890).
pub(crate) const RAISES_EPOCH_SINCE: i16 = 2;
/// From this epoch on a producer needs a new producer id. One more epoch is left to fence it.
const LAST_USABLE_EPOCH: i16 = i16::MAX - 1;

/// One transactional id in memory.
#[derive(Clone, Debug)]
pub(crate) struct TransactionalId {
    pub latest: Transaction,
    /// Whether a record with the next state is being written.
    pub is_changing: bool,
}

impl TransactionalId {
    /// Whether the id accepts no request that changes it. While the markers of a transaction are written, too, the
    /// next record is already decided.
    pub fn is_busy(&self) -> bool {
        self.is_changing || self.latest.state.is_prepared()
    }
}

/// The content of a record of `__transaction_state`, and the epoch before the current one, which is not stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Transaction {
    pub state: State,
    pub producer_id: ProducerId,
    pub epoch: ProducerEpoch,
    /// The producer id before the last change of state. It differs from `producer_id` only when the epochs of the
    /// previous one were used up.
    pub previous_producer_id: ProducerId,
    /// The producer id from the end of the transaction on, if the epochs of the current one are used up.
    pub next_producer_id: ProducerId,
    /// The epoch with which the producer asked for its current one. If the answer is lost it asks again with this
    /// epoch. `NONE` after another producer has taken over, and after the log was loaded.
    pub last_epoch: ProducerEpoch,
    pub timeout_ms: i32,
    /// The partitions of an open transaction, or those of an ended one that have no marker yet.
    pub partitions: Partitions,
    /// When the transaction began; -1 if there was none since the producer was initialized.
    pub start_ms: i64,
    pub updated_ms: i64,
    /// 2 if the client ends transactions by the rules of `transaction.version` 2, otherwise 0. The markers contain it.
    pub client_version: i16,
}

impl Transaction {
    /// The state before the first producer of a new id.
    pub fn new(producer_id: ProducerId) -> Transaction {
        Transaction {
            state: State::Empty,
            producer_id,
            epoch: ProducerEpoch::NONE,
            previous_producer_id: ProducerId::NONE,
            next_producer_id: ProducerId::NONE,
            last_epoch: ProducerEpoch::NONE,
            timeout_ms: 0,
            partitions: Partitions::default(),
            start_ms: -1,
            updated_ms: -1,
            client_version: 0,
        }
    }

    /// The next state with the same producer.
    fn next(&self, state: State, partitions: Partitions, now_ms: i64) -> Transaction {
        Transaction {
            state,
            partitions,
            previous_producer_id: self.producer_id,
            updated_ms: now_ms,
            producer_id: self.producer_id,
            next_producer_id: self.next_producer_id,
            ..*self
        }
    }

    pub fn is_epoch_exhausted(&self) -> bool {
        self.epoch.0 >= LAST_USABLE_EPOCH
    }

    /// Whether `epoch` is the last one of a producer id that its producer can have seen.
    pub fn is_last_usable(epoch: ProducerEpoch) -> bool {
        epoch.0 >= LAST_USABLE_EPOCH
    }

    /// When the coordinator aborts the transaction. Transactions of a two-phase commit have no timeout.
    pub fn deadline_ms(&self) -> Option<i64> {
        let can_time_out = self.state == State::Ongoing && self.timeout_ms != i32::MAX;
        can_time_out.then(|| self.start_ms.saturating_add(i64::from(self.timeout_ms)))
    }

    /// A producer was initialized and has no transaction yet.
    pub fn initialized(
        &self,
        (producer_id, epoch): (ProducerId, ProducerEpoch),
        last_epoch: ProducerEpoch,
        timeout_ms: i32,
        now_ms: i64,
    ) -> Transaction {
        Transaction {
            producer_id,
            epoch,
            last_epoch,
            timeout_ms,
            start_ms: -1,
            ..self.next(State::Empty, Partitions::default(), now_ms)
        }
    }

    pub fn with_partitions(&self, added: &Partitions, client_version: i16, now_ms: i64) -> Transaction {
        let mut partitions = self.partitions.clone();
        partitions.insert_all(added);
        let start_ms = if self.state == State::Ongoing { self.start_ms } else { now_ms };
        Transaction { start_ms, client_version, ..self.next(State::Ongoing, partitions, now_ms) }
    }

    /// The result is decided by the rules of `transaction.version` 0 and 1: the producer keeps its epoch.
    pub fn prepared(&self, commit: bool, now_ms: i64) -> Transaction {
        Transaction {
            next_producer_id: ProducerId::NONE,
            client_version: 0,
            ..self.next(State::prepare(commit), self.partitions.clone(), now_ms)
        }
    }

    /// The result is decided by the rules of `transaction.version` 2: the markers have a higher epoch than the
    /// producer's records, so a late record cannot become part of the next transaction. `next_producer_id` is set if
    /// the epochs are used up.
    pub fn prepared_with_new_epoch(
        &self,
        commit: bool,
        next_producer_id: Option<ProducerId>,
        now_ms: i64,
    ) -> Transaction {
        // Without partitions no transaction has begun, but the record needs a start time.
        let start_ms = if self.state == State::Ongoing { self.start_ms } else { now_ms };
        Transaction {
            epoch: ProducerEpoch(self.epoch.0.saturating_add(1)),
            last_epoch: self.epoch,
            next_producer_id: next_producer_id.unwrap_or(ProducerId::NONE),
            client_version: RAISES_EPOCH_SINCE,
            start_ms,
            ..self.next(State::prepare(commit), self.partitions.clone(), now_ms)
        }
    }

    /// All partitions have their marker.
    pub fn completed(&self, now_ms: i64) -> Transaction {
        let state =
            if self.state == State::PrepareCommit { State::CompleteCommit } else { State::CompleteAbort };
        let (producer_id, epoch) = self.next_producer();
        Transaction {
            producer_id,
            epoch,
            next_producer_id: ProducerId::NONE,
            ..self.next(state, Partitions::default(), now_ms)
        }
    }

    /// The producer id and epoch of the transaction after this one, once the result of this one is decided.
    pub fn next_producer(&self) -> (ProducerId, ProducerEpoch) {
        let moves_on = self.client_version >= RAISES_EPOCH_SINCE && self.next_producer_id != ProducerId::NONE;
        if moves_on { (self.next_producer_id, ProducerEpoch(0)) } else { (self.producer_id, self.epoch) }
    }
}
