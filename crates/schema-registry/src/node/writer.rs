//! Writes changes to the topic, so that no decision rests on an old state, whoever believes to be the leader.
//!
//! A node takes a new epoch of one producer id that all nodes share, writes a NOOP with it, and reads up to that record.
//! From then on the partition refuses every older epoch, so the node has read all that anybody has written or will write before
//! its next record. A transactional id only hands out the epochs: the records are in no transaction, and any consumer reads them.

use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use client::messages::produce_request::{PartitionProduceData, TopicProduceData};
use client::messages::{InitProducerIdRequest, ProduceRequest};
use client::{Bytes, CoordinatorKind, Error, ErrorCode};
use gateway::ApiError;
use records::{BatchBuilder, BatchOptions};
use types::{ProducerEpoch, ProducerId};

use super::Node;
use super::election::Leader;
use crate::api::{self, Answer, Request};
use crate::record::Record;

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
            let attempt = async {
                let mut epoch = match slot.take().filter(is_usable) {
                    Some(epoch) => epoch,
                    None => self.take_epoch(generation).await?,
                };
                let answer = self.work(request, api::answer).await.and_then(|answer| answer);
                for batch in answer.iter().flat_map(|outcome| outcome.records.chunks(BATCH_RECORDS_MAX)) {
                    self.append(&mut epoch, batch).await?;
                }
                Ok::<_, Error>((epoch, answer))
            };
            match attempt.await {
                Ok((epoch, answer)) => {
                    *slot = Some(epoch);
                    return Some(answer);
                }
                Err(error) if is_fenced(&error) || error.is_retriable() => {
                    tracing::debug!("schema registry: {error}")
                }
                Err(error) => return Some(Err(self.store_error(&error))),
            }
            tokio::time::sleep(self.cluster.config().backoff(tries)).await;
            tries += 1;
        }
        None
    }

    fn store_error(&self, error: &Error) -> ApiError {
        let topic = &self.settings.topic;
        match error.code() {
            Some(ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge) => ApiError::new(
                42209,
                format!("The schema is larger than max.message.bytes of the topic {topic}"),
            ),
            Some(ErrorCode::TransactionalIdAuthorizationFailed) => ApiError::new(
                50001,
                format!(
                    "The registry needs the right to write with the transactional id {}",
                    self.transactional_id()
                ),
            ),
            _ => ApiError::new(50001, format!("The registry cannot write to the topic {topic}: {error}")),
        }
    }

    fn transactional_id(&self) -> String {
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
        let coordinator = self.cluster.coordinator(CoordinatorKind::Transaction, &id).await?;
        let granted = coordinator.call_at_most(&request, INIT_VERSION_MAX).await?;
        Error::check(granted.error_code, None)?;
        let mut epoch = Epoch {
            producer_id: granted.producer_id,
            number: granted.producer_epoch,
            sequence: 0,
            generation,
            taken,
        };
        self.append(&mut epoch, &[Record::Noop]).await?;
        Ok(epoch)
    }

    /// Returns when the records are in the state. A batch that is sent again has the same sequence, and is not doubled.
    async fn append(&self, epoch: &mut Epoch, records: &[Record]) -> Result<(), Error> {
        let data = PartitionProduceData { index: 0, records: Some(batch(epoch, records)?) };
        let topic = TopicProduceData {
            name: self.settings.topic.as_str().into(),
            partition_data: vec![data],
            ..Default::default()
        };
        let request =
            ProduceRequest { acks: -1, timeout_ms: 10_000, topic_data: vec![topic], ..Default::default() };
        for tries in 0.. {
            match self.produce(&request).await {
                Ok(base_offset) => {
                    epoch.sequence += records.len() as i32;
                    self.reach(base_offset + records.len() as i64).await;
                    break;
                }
                Err(error) if error.is_retriable() && !is_fenced(&error) => {
                    self.cluster.forget(&self.settings.topic)
                }
                Err(error) => return Err(error),
            }
            tokio::time::sleep(self.cluster.config().backoff(tries)).await;
        }
        Ok(())
    }

    async fn produce(&self, request: &ProduceRequest) -> Result<i64, Error> {
        let leader = self.cluster.node(self.cluster.leader(&self.settings.topic, 0).await?).await?;
        let response = leader.call_at_most(request, PRODUCE_VERSION_MAX).await?;
        let partition = response.responses.first().and_then(|topic| topic.partition_responses.first());
        let partition =
            partition.ok_or_else(|| Error::Malformed("the response lacks the partition".to_owned()))?;
        Error::check(partition.error_code, partition.error_message.as_ref()).map(|()| partition.base_offset)
    }
}

fn batch(epoch: &Epoch, records: &[Record]) -> Result<Bytes, Error> {
    let (producer_id, producer_epoch) = (ProducerId(epoch.producer_id), ProducerEpoch(epoch.number));
    let mut builder = BatchBuilder::new(BatchOptions {
        producer_id,
        producer_epoch,
        base_sequence: epoch.sequence,
        ..BatchOptions::default()
    });
    let now = UNIX_EPOCH.elapsed().map_or(0, |since| since.as_millis() as i64);
    let appended = records
        .iter()
        .try_for_each(|record| builder.append(now, Some(&record.key()), record.value().as_deref(), &[]));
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
