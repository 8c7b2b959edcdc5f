//! Sends the batches of one partition to its leader with a mirror's commands, each of which is safe to repeat.

use std::pin::pin;
use std::time::Instant;

use client::Cluster;
use futures_util::TryStreamExt;
use mirror::MirroredTopic;
use mirror_rules::Position;
use mirror_rules::command::{ACKS, Command, Written};
use protocol::messages::ProduceRequest;
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use records::{Batch, Batches, crc32c};
use types::LeaderEpoch;

use super::steps::{RETRY_BACKOFF, TIMEOUT};
use crate::bucket::Bucket;
use crate::error::{Error, Result};
use crate::repository::Repository;
use crate::restore::PlannedPartition;
use crate::restore::damage::empty_batch_before;
use crate::verify::read;

const REQUEST_BYTES: usize = 1 << 20;
/// No cluster gives out producer ids with both of these bits, and clients in JavaScript can still represent them.
const RESTORED_PRODUCER: i64 = 3 << 51;

/// When it returns, all records of the partition are committed. Returns the oldest timestamp of a sent batch.
pub async fn fill<B: Bucket>(
    cluster: &Cluster,
    topic: &MirroredTopic,
    repository: &Repository<B>,
    planned: &PlannedPartition,
    progress: &dyn Fn(u64),
) -> Result<Option<i64>> {
    let leader = Leader { cluster, topic, planned };
    let mut at = leader.send(Command::Describe, &[]).await?;
    let next = at.end_offset.max(planned.copy.start_offset);
    let mut rest = planned.copy.clone();
    rest.extents.retain(|extent| extent.end_offset > next);
    progress(planned.bytes() - rest.bytes());
    let mut pending = Vec::new();
    let mut oldest_ms = None;
    let mut extents = pin!(read(repository, &rest));
    while let Some((extent, bytes)) = extents.try_next().await? {
        for batch in Batches::new(&bytes).flatten().filter(|batch| batch.next_offset().0 > next) {
            let timestamp = batch.max_timestamp();
            if timestamp >= 0 && oldest_ms.is_none_or(|oldest_ms| timestamp < oldest_ms) {
                oldest_ms = Some(timestamp);
            }
            pending.extend(detached(&batch));
            if pending.len() >= REQUEST_BYTES {
                at = leader.append(at, &std::mem::take(&mut pending), batch.next_offset().0).await?;
            }
        }
        progress(extent.size);
    }
    let end_offset = planned.next_offset();
    if end_offset > planned.offsets().end && !pending.is_empty() {
        at = leader.append(at, &std::mem::take(&mut pending), planned.offsets().end).await?;
    }
    if pending.is_empty() && at.end_offset < end_offset {
        pending = empty_batch_before(end_offset, LeaderEpoch(0));
    }
    at = leader.append(at, &pending, end_offset).await?;
    // The log start moves only over committed records, so it needs one more command.
    leader.append(at, &[], end_offset).await?;
    Ok(oldest_ms)
}

/// The batch with the first leader epoch of the new topic, and with a producer id that nobody uses. Its producer may
/// still run, and the old sequence numbers would make new records pass as duplicates.
fn detached(batch: &Batch<'_>) -> Vec<u8> {
    const LEADER_EPOCH: std::ops::Range<usize> = 12..16;
    const CRC: std::ops::Range<usize> = 17..21;
    const PRODUCER_ID: std::ops::Range<usize> = 43..51;
    let mut bytes = batch.bytes().to_vec();
    bytes[LEADER_EPOCH].fill(0);
    if batch.has_producer_id() {
        bytes[PRODUCER_ID].copy_from_slice(&(batch.producer_id().0 | RESTORED_PRODUCER).to_be_bytes());
        let crc = crc32c(&bytes[CRC.end..]);
        bytes[CRC].copy_from_slice(&crc.to_be_bytes());
    }
    bytes
}

struct Leader<'a> {
    cluster: &'a Cluster,
    topic: &'a MirroredTopic,
    planned: &'a PlannedPartition,
}

impl Leader<'_> {
    async fn append(&self, mut at: Position, batches: &[u8], end_offset: i64) -> Result<Position> {
        let log_start_offset = self.planned.copy.start_offset;
        loop {
            let reached = self.send(Command::Append { at, log_start_offset }, batches).await?;
            if reached.end_offset == end_offset {
                return Ok(reached);
            }
            if reached == at || reached.end_offset != at.end_offset {
                return Err(
                    self.failure(format!("the log ends at {} instead of {end_offset}", reached.end_offset))
                );
            }
            // Retention has emptied the log, which changes the epoch of its position.
            at = reached;
        }
    }

    async fn send(&self, command: Command, batches: &[u8]) -> Result<Position> {
        let index = self.planned.name.partition;
        let partition_data =
            vec![PartitionProduceData { index, records: Some(command.encode(batches).into()) }];
        let topic =
            TopicProduceData { name: (&*self.topic.name).into(), topic_id: self.topic.id, partition_data };
        let request = ProduceRequest {
            transactional_id: None,
            acks: ACKS,
            timeout_ms: 10_000,
            topic_data: vec![topic],
        };
        let deadline = Instant::now() + TIMEOUT;
        loop {
            match self.call(&request).await {
                Err(error) if error.is_retriable() && Instant::now() < deadline => {}
                outcome => return outcome.map_err(|error| self.failure(error.to_string())),
            }
            self.cluster.forget(&self.topic.name);
            tokio::time::sleep(RETRY_BACKOFF).await;
        }
    }

    async fn call(&self, request: &ProduceRequest) -> std::result::Result<Position, client::Error> {
        let leader = self.cluster.leader(&self.topic.name, self.planned.name.partition).await?;
        let response = self.cluster.node(leader).await?.call(request).await?;
        let result = response.responses.first().and_then(|topic| topic.partition_responses.first());
        let result = result.ok_or_else(|| client::Error::Malformed("the response is empty".to_owned()))?;
        client::Error::check(result.error_code, result.error_message.as_ref())?;
        Ok(Written::decode(result).position)
    }

    fn failure(&self, text: String) -> Error {
        Error::Cluster(format!("{}-{}: {text}", self.topic.name, self.planned.name.partition))
    }
}
