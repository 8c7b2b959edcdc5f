//! The state of a transactional id, consisting of its producer and its latest transaction. State transitions return a
//! new value instead of modifying the old one, because the coordinator has to write the new state to the log before it
//! takes effect.

use types::{ProducerEpoch, ProducerId};

use super::partitions::Partitions;
use super::state::State;

/// From this level of `transaction.version` on, the producer epoch is bumped at the end of every transaction (KIP-890).
pub(crate) const RAISES_EPOCH_SINCE: i16 = 2;
/// A producer that reaches this epoch needs a new producer id. The one remaining epoch is reserved for fencing the
/// producer.
const LAST_USABLE_EPOCH: i16 = i16::MAX - 1;

/// One transactional id in memory.
#[derive(Clone, Debug)]
pub(crate) struct TransactionalId {
    pub latest: Transaction,
    /// Whether a record with the next state is being written.
    pub is_changing: bool,
}

impl TransactionalId {
    /// Whether the id currently cannot accept changes. This is the case while a state change is being written. It is
    /// also the case while markers are being written, because the next record must then be the one that completes the
    /// transaction.
    pub fn is_busy(&self) -> bool {
        self.is_changing || self.latest.state.is_prepared()
    }
}

/// The content of a `__transaction_state` record, plus `last_epoch`, which is only kept in memory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Transaction {
    pub state: State,
    pub producer_id: ProducerId,
    pub epoch: ProducerEpoch,
    /// The producer id before the last state change. It only differs from `producer_id` if the producer was given a new
    /// id because its epochs were exhausted.
    pub previous_producer_id: ProducerId,
    /// The producer id to switch to when this transaction ends. Only set if the epochs of the current id are exhausted.
    pub next_producer_id: ProducerId,
    /// The epoch that the producer had when it requested its current epoch. It identifies a retry of that request after
    /// a lost response. `NONE` after another producer has taken over, and after loading from the log.
    pub last_epoch: ProducerEpoch,
    pub timeout_ms: i32,
    /// For an open transaction, all of its partitions. For a transaction that is ending, the partitions that have not
    /// received their marker yet.
    pub partitions: Partitions,
    /// When the transaction began; -1 if there was none since the producer was initialized.
    pub start_ms: i64,
    pub updated_ms: i64,
    /// 2 if the client uses the `transaction.version` 2 protocol to end transactions, and 0 otherwise. The value is
    /// sent along with the markers.
    pub client_version: i16,
}

impl Transaction {
    /// The state of a new transactional id, before its first producer has been initialized.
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

    /// Builds the state that follows this one, keeping the same producer.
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

    /// Whether `epoch` has reached the highest value that can be given to a producer under one producer id.
    pub fn is_last_usable(epoch: ProducerEpoch) -> bool {
        epoch.0 >= LAST_USABLE_EPOCH
    }

    /// When the coordinator aborts the transaction. Transactions of a two-phase commit have no timeout.
    pub fn deadline_ms(&self) -> Option<i64> {
        let can_time_out = self.state == State::Ongoing && self.timeout_ms != i32::MAX;
        can_time_out.then(|| self.start_ms.saturating_add(i64::from(self.timeout_ms)))
    }

    /// Returns the state after InitProducerId, in which the producer has no transaction yet.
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

    /// Returns the PrepareCommit or PrepareAbort state under `transaction.version` 0 and 1, where the producer keeps
    /// its epoch.
    pub fn prepared(&self, commit: bool, now_ms: i64) -> Transaction {
        Transaction {
            next_producer_id: ProducerId::NONE,
            client_version: 0,
            ..self.next(State::prepare(commit), self.partitions.clone(), now_ms)
        }
    }

    /// Returns the PrepareCommit or PrepareAbort state under `transaction.version` 2. The epoch is bumped, so the
    /// markers have a higher epoch than the transaction's records, and a delayed record cannot slip into the next
    /// transaction. `next_producer_id` is set if the epochs are exhausted.
    pub fn prepared_with_new_epoch(
        &self,
        commit: bool,
        next_producer_id: Option<ProducerId>,
        now_ms: i64,
    ) -> Transaction {
        // If no partition was added, the transaction never started, but the record still needs a start time.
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

    /// Returns the completed state, which is reached once all partitions have received their markers.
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

    /// Returns the producer id and epoch for the next transaction. Only meaningful once the outcome of the current
    /// transaction has been decided.
    pub fn next_producer(&self) -> (ProducerId, ProducerEpoch) {
        let moves_on = self.client_version >= RAISES_EPOCH_SINCE && self.next_producer_id != ProducerId::NONE;
        if moves_on { (self.next_producer_id, ProducerEpoch(0)) } else { (self.producer_id, self.epoch) }
    }
}
