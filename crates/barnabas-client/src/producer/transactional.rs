//! The transactional producer: records in several partitions and a group's offsets take effect together or not at all.
//!
//! init -> Ready -> begin -> (first record or offsets) Started -> commit or abort -> Ready; any state -> Failed.

mod config;
mod error;
mod ongoing;
mod queues;
mod requests;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::ErrorCode;
use tokio::task::JoinSet;
use types::TopicPartition;

pub use config::TransactionalConfig;
pub use error::{AbortableError, FatalError, TransactionError};
pub(super) use ongoing::Ongoing;
use ongoing::Protocol;
use requests::Registration;

use crate::boxed::boxed;
use crate::config::require_rack;
use crate::coordinator::Coordinator;
use crate::raw::{BatchCompletion, CoordinatorKind, ProducerBatch};
use crate::{
    ClientConfig, Cluster, Committed, Completion, Delivery, Error, GroupMetadata, Producer, ProducerMetrics,
    ProducerRecord,
};

/// Writes records in transactions, one transaction at a time.
///
/// ```no_run
/// # use barnabas_client::*;
/// # async fn example(debit: ProducerRecord, credit: ProducerRecord) -> Result<(), TransactionError> {
/// let config = TransactionalConfig::new("payments-1");
/// let mut producer = TransactionalProducer::init(ClientConfig::default(), config).await?;
/// let mut transaction = producer.begin().await?;
/// transaction.send(debit).await?;
/// transaction.send(credit).await?;
/// transaction.commit().await
/// # }
/// ```
pub struct TransactionalProducer {
    producer: Producer,
    registration: Registration,
    state: State,
    /// The coordinator of the consumer group whose offsets were most recently added to a transaction.
    group_coordinator: Option<Coordinator>,
    /// The background task that adds partitions to the transaction (`Inner::add_partitions`).
    adding: JoinSet<()>,
}

enum State {
    Ready,
    /// The coordinator may have an open transaction.
    Started,
    Failed(FatalError),
}

/// An open transaction. If it is dropped, its unsent records fail, and the producer aborts it in the next call to
/// `begin` or `close`. If neither is called, the transaction blocks `read_committed` consumers until
/// `transaction.timeout.ms` expires.
///
/// ```
/// # use barnabas_client::*;
/// # async fn example(mut producer: TransactionalProducer, is_paid: bool) -> Result<(), TransactionError> {
/// let mut transaction = producer.begin().await?;
/// transaction.send(ProducerRecord::to("orders").value("tea")).await?;
/// if is_paid { transaction.commit().await? } else { transaction.abort().await? }
/// # Ok(())
/// # }
/// ```
#[must_use = "a transaction takes effect only with `commit`"]
pub struct Transaction<'a> {
    owner: &'a mut TransactionalProducer,
    ongoing: Arc<Ongoing>,
    /// Number of records that `send` has accepted.
    records: u64,
    /// The number of `send_offsets` calls that have not completed, because their future is still running or was
    /// dropped.
    offsets_in_doubt: u32,
    /// Why the coordinator has refused the last offsets. The transaction cannot commit without them.
    refused_offsets: Option<Error>,
}

impl std::fmt::Debug for TransactionalProducer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("TransactionalProducer")
            .field("transactional_id", &self.registration.coordinator.key)
            .finish_non_exhaustive()
    }
}

impl TransactionalProducer {
    /// Fences earlier producers with the same transactional id, and completes their last transaction. The producer
    /// opens its own connections, so that a commit never waits behind a consumer's fetch or join.
    pub async fn init(
        mut client: ClientConfig,
        config: TransactionalConfig,
    ) -> Result<TransactionalProducer, FatalError> {
        config.check().map_err(FatalError)?;
        client.read_rack(&config.rack).map_err(FatalError)?;
        require_rack(client.partitioner_rack_aware, &client.client_rack).map_err(FatalError)?;
        let cluster = Cluster::new(client);
        config.warnings.iter().for_each(|warning| (cluster.config().warn)(warning));
        let (id, time_limit) = (&config.transactional_id, config.producer.max_block);
        let coordinator = Coordinator::new(&cluster, CoordinatorKind::Transaction, id, time_limit);
        Ok(TransactionalProducer {
            registration: Registration::init(coordinator, config.transaction_timeout)
                .await
                .map_err(FatalError)?,
            producer: Producer::new(cluster, config.producer),
            state: State::Ready,
            group_coordinator: None,
            adding: JoinSet::new(),
        })
    }

    /// Begins a transaction. Sends no request, unless the previous `Transaction` was dropped unfinished and must be
    /// aborted first.
    pub async fn begin(&mut self) -> Result<Transaction<'_>, FatalError> {
        self.abort_started().await?;
        let Registration { coordinator, identity, protocol, .. } = &self.registration;
        let ongoing = Arc::new(Ongoing::new(coordinator.key.clone(), *protocol));
        let inner = self.producer.inner();
        inner.begin_transaction(&ongoing, *identity);
        if *protocol == Protocol::Explicit {
            self.adding.spawn(boxed(
                Arc::clone(inner).add_partitions(Arc::clone(&ongoing), self.registration.clone()),
            ));
        }
        Ok(Transaction { owner: self, ongoing, records: 0, offsets_in_doubt: 0, refused_offsets: None })
    }

    /// As `Producer::metrics`. Records of aborted transactions count too.
    pub fn metrics(&self) -> ProducerMetrics {
        self.producer.metrics()
    }

    /// Closes the producer. Aborts the last `Transaction` if it was dropped unfinished.
    pub async fn close(mut self) -> Result<(), FatalError> {
        self.abort_started().await
    }

    /// Aborts the current transaction if one has started, returning the producer to `State::Ready`.
    async fn abort_started(&mut self) -> Result<(), FatalError> {
        self.adding.shutdown().await;
        match &self.state {
            State::Ready => return Ok(()),
            State::Failed(error) => return Err(error.clone()),
            State::Started => self.producer.inner().drain().await,
        }
        let outcome = match (self.registration.end(false).await, self.registration.protocol) {
            // INVALID_TXN_STATE only means that no partition had been added, so treat it as a successful abort. Then
            // bump the epoch. This removes the gaps that failed batches left in the sequence numbers, and keeps delayed
            // requests out of the next transaction.
            (Ok(()) | Err(Error::Broker(ErrorCode::InvalidTxnState, _)), Protocol::Explicit) => {
                self.fail(interrupted("abort"));
                self.registration.bump_epoch().await
            }
            (outcome, _) => outcome,
        };
        self.state = State::Ready;
        outcome.map_err(|error| self.fail(error))
    }

    fn fail(&mut self, error: Error) -> FatalError {
        self.state = State::Failed(FatalError(error.clone()));
        FatalError(error)
    }
}

impl std::fmt::Debug for Transaction<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Transaction").field("records", &self.records).finish_non_exhaustive()
    }
}

impl Transaction<'_> {
    /// Queues a record, as `Producer::send` does. The program need not wait for the `Delivery`: if any record fails,
    /// `commit` fails.
    pub async fn send(&mut self, record: ProducerRecord) -> Result<Delivery, TransactionError> {
        // The commit reports a failed record.
        let (completion, delivery) = Delivery::channel(&record.topic, |_| ());
        self.send_with(record, completion).await.map(|()| delivery)
    }

    /// Like `send`, but calls `completion` with the record's outcome, as `Producer::send_with` does.
    pub async fn send_with(
        &mut self,
        record: ProducerRecord,
        completion: Completion,
    ) -> Result<(), TransactionError> {
        self.check()?;
        let outcome = self.owner.producer.send_with(record, self.ongoing.observe(completion)).await;
        outcome.map_err(|error| self.fail(error))?;
        self.records += 1;
        self.owner.state = State::Started;
        Ok(())
    }

    /// Queues a whole batch, as `Producer::send_batch` does. If it fails, `commit` fails.
    pub async fn send_batch(
        &mut self,
        batch: ProducerBatch,
        completion: BatchCompletion,
    ) -> Result<(), TransactionError> {
        self.check()?;
        let records = batch.len() as u64;
        let outcome = self.owner.producer.send_batch(batch, self.ongoing.observe_batch(completion)).await;
        outcome.map_err(|error| self.fail(error))?;
        self.records += records;
        self.owner.state = State::Started;
        Ok(())
    }

    /// Adds a consumer group's offsets to the transaction. The arguments usually come from `Consumer::positions` and
    /// `Consumer::group_metadata`. Fails with an abortable error if the group has rebalanced since the consumer got its
    /// partitions.
    pub async fn send_offsets(
        &mut self,
        offsets: &BTreeMap<TopicPartition, Committed>,
        group: &GroupMetadata,
    ) -> Result<(), TransactionError> {
        match self.try_send_offsets(offsets, group).await? {
            Some(refusal) => Err(self.fail(refusal)),
            None => Ok(()),
        }
    }

    /// Like `send_offsets`, but if the group has a newer generation or member epoch, returns the coordinator's refusal
    /// and keeps the transaction open. A member that still has its partitions can then send the same offsets again with
    /// its new generation. Until that succeeds, `commit` fails.
    pub async fn try_send_offsets(
        &mut self,
        offsets: &BTreeMap<TopicPartition, Committed>,
        group: &GroupMetadata,
    ) -> Result<Option<Error>, TransactionError> {
        self.check()?;
        if offsets.is_empty() {
            return Ok(None);
        }
        let TransactionalProducer { producer, registration, state, group_coordinator, .. } = &mut *self.owner;
        group_coordinator.take_if(|known| known.key != group.group_id);
        let coordinator = group_coordinator.get_or_insert_with(|| {
            let inner = producer.inner();
            Coordinator::new(&inner.cluster, CoordinatorKind::Group, &group.group_id, inner.config.max_block)
        });
        *state = State::Started;
        self.offsets_in_doubt += 1;
        let outcome = registration.send_offsets(coordinator, offsets, group).await;
        self.offsets_in_doubt -= 1;
        self.refused_offsets = match outcome {
            Ok(()) => None,
            Err(error @ Error::Broker(ErrorCode::IllegalGeneration | ErrorCode::StaleMemberEpoch, _)) => {
                Some(error)
            }
            Err(error) => return Err(self.fail(error.naming_group(&group.group_id))),
        };
        Ok(self.refused_offsets.clone())
    }

    /// Sends all queued records, and waits until they are acknowledged or one has failed. This method is cancel safe.
    pub async fn flush(&mut self) -> Result<(), TransactionError> {
        let skip_linger = self.owner.producer.inner().skip_linger();
        self.ongoing.wait_for(self.records).await;
        drop(skip_linger);
        self.check()
    }

    /// Flushes and commits the transaction. If this returns an abortable error, the transaction has already been
    /// aborted. If the coordinator does not respond within `max.block.ms`, or this future is dropped while waiting for
    /// it, the outcome is unknown, which is fatal for the producer.
    pub async fn commit(mut self) -> Result<(), TransactionError> {
        if let Some(refusal) = self.refused_offsets.take() {
            self.fail(refusal);
        }
        if let Err(error) = self.flush().await {
            self.abort().await?;
            return Err(error);
        }
        let owner = &mut *self.owner;
        if matches!(owner.state, State::Ready) {
            return Ok(());
        }
        owner.fail(interrupted("commit"));
        match owner.registration.end(true).await {
            Ok(()) => {
                owner.state = State::Ready;
                Ok(())
            }
            Err(error @ Error::Broker(ErrorCode::InvalidTxnState | ErrorCode::TransactionAbortable, _)) => {
                // An earlier attempt of this commit may have succeeded. Abort before reporting an abortable error,
                // because only a successful abort proves that the transaction was not committed.
                owner.registration.end(false).await.map_err(|error| owner.fail(error))?;
                owner.state = State::Ready;
                Err(AbortableError(error).into())
            }
            Err(error) => Err(owner.fail(error).into()),
        }
    }

    /// Aborts the transaction. Records that have not been sent yet fail.
    pub async fn abort(self) -> Result<(), FatalError> {
        self.fail_unsent();
        self.owner.abort_started().await
    }

    fn check(&mut self) -> Result<(), TransactionError> {
        match self.ongoing.failure().cloned() {
            Some(error) => Err(self.fail(error)),
            None if self.offsets_in_doubt > 0 => Err(self.fail(interrupted("send_offsets"))),
            None => Ok(()),
        }
    }

    fn fail(&mut self, error: Error) -> TransactionError {
        self.owner.producer.inner().fail_transaction(&self.ongoing, &error);
        match (&self.owner.state, TransactionError::of(error)) {
            (State::Failed(earlier), _) => earlier.clone().into(),
            (_, TransactionError::Fatal(FatalError(error))) => self.owner.fail(error).into(),
            (_, abortable) => abortable,
        }
    }

    fn fail_unsent(&self) {
        let error = Error::Unwritable("Failing batch since transaction was aborted".to_owned());
        self.owner.producer.inner().fail_transaction(&self.ongoing, &error);
    }
}

impl Drop for Transaction<'_> {
    fn drop(&mut self) {
        self.fail_unsent();
    }
}

fn interrupted(call: &str) -> Error {
    Error::TimedOut(format!("the outcome of `{call}` is unknown, because its future was dropped"))
}
