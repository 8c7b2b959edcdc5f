//! Writes changes to the topic, so that no decision rests on an old state, even if two nodes believe that they lead.
//!
//! A node takes a new epoch of one producer id that all nodes share, writes a NOOP with it, and reads up to that record.
//! From then on the partition refuses every older epoch, so the node has read all that other nodes have written or will write before
//! its next record. A transactional id only hands out the epochs: the records are in no transaction, and any consumer reads them.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use client::messages::produce_request::{PartitionProduceData, TopicProduceData};
use client::messages::{DescribeTransactionsRequest, InitProducerIdRequest, ProduceRequest};
use client::raw::CoordinatorKind;
use client::{Admin, Bytes, Error, ErrorCode};
use gateway::ApiError;
use records::{BatchBuilder, BatchOptions};
use types::{ProducerEpoch, ProducerId};

use super::Node;
use super::election::Leader;
use super::workers::Kind;
use crate::api::{self, Answer, Request};
use crate::record::{Raw, Record};
use crate::state::State;

/// An older epoch is replaced, long before the cluster forgets the producer id.
const EPOCH_TIME: Duration = Duration::from_secs(3600);
const BATCH_RECORDS_MAX: usize = 300;
/// Later versions are for two-phase commits, and name a topic by its id.
const INIT_VERSION_MAX: i16 = 4;
const PRODUCE_VERSION_MAX: i16 = 11;

pub struct Epoch {
    producer_id: i64,
    number: i16,
    sequence: i32,
    /// The generation of the group. In another one, a registry of Confluent's may have written without an epoch.
    generation: i32,
    taken: SystemTime,
}

/// Why a change or a batch has failed.
struct Failure {
    error: Error,
    /// An earlier try has had no clear answer, so the batch may be in the topic.
    may_be_written: bool,
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        Failure { error, may_be_written: false }
    }
}

fn decide(state: &State, request: &Request) -> (Answer, Vec<Raw>) {
    let answer = api::answer(state, request);
    let records = answer.as_ref().map(|outcome| state.encode(&outcome.records)).unwrap_or_default();
    (answer, records)
}

/// Repeats `send`, which gets the number of earlier tries, until the partition takes or refuses the batch.
async fn until_decided<Sent: Future<Output = Result<i64, Error>>>(
    send: impl Fn(u32) -> Sent,
) -> Result<i64, Failure> {
    let mut tries = 0;
    loop {
        match send(tries).await {
            Err(error) if error.is_retriable() && !is_fenced(&error) => tries += 1,
            result => return result.map_err(|error| Failure { error, may_be_written: tries > 0 }),
        }
    }
}

impl Node {
    /// Decides a change and writes it, or gives `None` if the generation ends first. If the future is dropped, the epoch is
    /// lost, and the next change takes a new one.
    pub async fn change(self: &Arc<Node>, request: &Arc<Request>, generation: i32) -> Option<Answer> {
        let mut slot = self.epoch.lock().await;
        let mut tries = 0;
        while *self.leader.borrow() == Leader::Own(generation) {
            let is_usable = |epoch: &Epoch| {
                epoch.generation == generation && epoch.taken.elapsed().is_ok_and(|age| age < EPOCH_TIME)
            };
            match self.attempt(request, slot.take().filter(is_usable), generation).await {
                Ok((epoch, answer)) => {
                    *slot = Some(epoch);
                    return Some(answer);
                }
                Err(Failure { error, .. }) if !is_fenced(&error) && !error.is_retriable() => {
                    return Some(Err(self.store_error(&error)));
                }
                Err(Failure { may_be_written: true, .. }) if !request.may_repeat() => {
                    let text = "The leader changed during the deletion. Look whether it has taken effect.";
                    return Some(Err(ApiError::new(50002, text)));
                }
                Err(Failure { error, .. }) => tracing::debug!("schema registry: {error}"),
            }
            tokio::time::sleep(self.cluster.config().backoff(tries)).await;
            tries += 1;
        }
        None
    }

    async fn attempt(
        self: &Arc<Node>,
        request: &Arc<Request>,
        epoch: Option<Epoch>,
        generation: i32,
    ) -> Result<(Epoch, Answer), Failure> {
        let mut epoch = match epoch {
            // An answer without records is not fenced, so an epoch that another node has replaced must not hide its changes.
            Some(epoch) => self.catch_up().await.map(|()| epoch)?,
            None => self.take_epoch(generation).await?,
        };
        let (answer, records) =
            self.work(Kind::Change, request, decide).await.unwrap_or_else(|error| (Err(error), Vec::new()));
        for batch in records.chunks(BATCH_RECORDS_MAX) {
            self.append(&mut epoch, batch).await?;
        }
        Ok((epoch, answer))
    }

    fn store_error(&self, error: &Error) -> ApiError {
        let topic = &self.settings.topic;
        match error.code() {
            Some(ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge) => ApiError::new(
                42209,
                format!("The schema is larger than max.message.bytes of the topic {topic}"),
            ),
            Some(ErrorCode::TransactionalIdAuthorizationFailed) => {
                ApiError::new(50001, self.report_missing_acl())
            }
            _ => ApiError::new(50001, format!("The registry cannot write to the topic {topic}: {error}")),
        }
    }

    /// Warns at the start if writes will be refused. Unlike taking an epoch, this request fences no leader, and any
    /// broker checks the ACLs for it. It needs only Describe, so the first write may still be the one that warns.
    pub(super) async fn check_transactional_id(&self) {
        if !self.settings.may_lead {
            return;
        }
        let transactional_ids = vec![self.transactional_id().as_str().into()];
        let request = DescribeTransactionsRequest { transactional_ids };
        let Ok(response) = Admin::new(self.cluster.clone()).call(&request).await else { return };
        let denied = ErrorCode::TransactionalIdAuthorizationFailed.code();
        if response.transaction_states.iter().any(|state| state.error_code == denied) {
            self.report_missing_acl();
        }
    }

    /// Logs the text the first time, and returns it.
    fn report_missing_acl(&self) -> String {
        let id = self.transactional_id();
        let text = format!("The registry needs the right to write with the transactional id {id}");
        self.acl_warning.call_once(|| {
            tracing::warn!("schema registry: {text}. No schema can be changed until its user has that ACL");
        });
        text
    }

    pub(super) fn transactional_id(&self) -> String {
        format!("schema-registry-{}", self.settings.topic)
    }

    async fn take_epoch(&self, generation: i32) -> Result<Epoch, Error> {
        let id = self.transactional_id();
        let request = InitProducerIdRequest {
            transactional_id: Some(id.as_str().into()),
            transaction_timeout_ms: 1000,
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        };
        let taken = SystemTime::now();
        self.lacks_coordinator.store(true, Ordering::Relaxed);
        let coordinator = self.cluster.coordinator(CoordinatorKind::Transaction, &id).await?;
        self.lacks_coordinator.store(false, Ordering::Relaxed);
        let granted = coordinator.call_at_most(&request, INIT_VERSION_MAX).await?;
        Error::check(granted.error_code, None)?;
        let mut epoch = Epoch {
            producer_id: granted.producer_id,
            number: granted.producer_epoch,
            sequence: 0,
            generation,
            taken,
        };
        self.append(&mut epoch, &[(Record::Noop.key(), None)]).await.map_err(|failure| failure.error)?;
        Ok(epoch)
    }

    /// Returns when the records are in the state. A batch that is sent again has the same sequence, and is not doubled.
    async fn append(&self, epoch: &mut Epoch, records: &[Raw]) -> Result<(), Failure> {
        let data = PartitionProduceData { index: 0, records: Some(batch(epoch, records)?) };
        let topic = TopicProduceData {
            name: self.settings.topic.as_str().into(),
            partition_data: vec![data],
            ..Default::default()
        };
        let request =
            ProduceRequest { acks: -1, timeout_ms: 10_000, topic_data: vec![topic], ..Default::default() };
        let base_offset = until_decided(|tries| self.produce(&request, tries)).await?;
        epoch.sequence += records.len() as i32;
        self.reach(base_offset + records.len() as i64).await;
        Ok(())
    }

    async fn produce(&self, request: &ProduceRequest, tries: u32) -> Result<i64, Error> {
        if let Some(earlier) = tries.checked_sub(1) {
            self.cluster.forget(&self.settings.topic);
            tokio::time::sleep(self.cluster.config().backoff(earlier)).await;
        }
        let leader = self.cluster.node(self.cluster.leader(&self.settings.topic, 0).await?).await?;
        let response = leader.call_at_most(request, PRODUCE_VERSION_MAX).await?;
        let partition = response.responses.first().and_then(|topic| topic.partition_responses.first());
        let partition =
            partition.ok_or_else(|| Error::Malformed("the response lacks the partition".to_owned()))?;
        Error::check(partition.error_code, partition.error_message.as_ref()).map(|()| partition.base_offset)
    }
}

fn batch(epoch: &Epoch, records: &[Raw]) -> Result<Bytes, Error> {
    let (producer_id, producer_epoch) = (ProducerId(epoch.producer_id), ProducerEpoch(epoch.number));
    let mut builder = BatchBuilder::new(BatchOptions {
        producer_id,
        producer_epoch,
        base_sequence: epoch.sequence,
        ..BatchOptions::default()
    });
    let now = UNIX_EPOCH.elapsed().map_or(0, |since| since.as_millis() as i64);
    let appended =
        records.iter().try_for_each(|(key, value)| builder.append(now, Some(key), value.as_deref(), &[]));
    appended.and_then(|()| builder.build()).map_err(|error| Error::Unwritable(error.to_string()))
}

fn is_fenced(error: &Error) -> bool {
    use ErrorCode::*;
    matches!(
        error.code(),
        Some(
            InvalidProducerEpoch
                | ProducerFenced
                | OutOfOrderSequenceNumber
                | UnknownProducerId
                | ConcurrentTransactions
        )
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_that_is_fenced_after_an_unclear_answer_may_be_written() {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let may_be_written = |answers: &[ErrorCode]| {
            let send = |tries| std::future::ready(Err(Error::Broker(answers[tries as usize], None)));
            runtime.block_on(until_decided(send)).unwrap_err().may_be_written
        };
        assert!(!may_be_written(&[ErrorCode::InvalidProducerEpoch]));
        assert!(may_be_written(&[ErrorCode::RequestTimedOut, ErrorCode::InvalidProducerEpoch]));
    }
}
