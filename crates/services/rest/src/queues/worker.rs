//! The share consumer inside an instance.
//!
//! It fetches only while a caller waits, because each fetched record is locked and counts as delivered. Records that a
//! response has no space for, or whose schema could not be read, stay in `unsent` for as long as they are locked.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use client::{
    AcknowledgeType, AcknowledgementMode, AcquireMode, Cluster, Error, ErrorCode, ShareConsumer,
    ShareConsumerConfig, ShareRecord, TopicPartition, boxed,
};
use gateway::ApiError;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::errors::{ILLEGAL_STATE, NOT_HELD};
use crate::formats::write_json;
use crate::limits::{FETCH_BYTES_MAX, READ_BYTES_MAX, UNPACKED_BYTES_MAX};
use crate::typed_records::Formats;

/// An empty take ends up to this much after its time.
const FETCH_WAIT: Duration = Duration::from_millis(250);
/// An instance without requests leaves its group after this time, so that other members get its partitions.
const MEMBERSHIP_IDLE_TIME: Duration = Duration::from_secs(60);
/// By so much a lock can end earlier than this side thinks: the way of a response and of the next request.
const LOCK_MARGIN: Duration = Duration::from_secs(1);

/// The place of a record.
#[derive(Deserialize, Serialize, ToSchema, PartialEq, Eq, PartialOrd, Ord)]
#[schema(as = queues::Place)]
pub struct Place {
    pub topic: String,
    partition_id: i32,
    offset: i64,
}

impl Place {
    fn partition(&self) -> TopicPartition {
        TopicPartition { topic: self.topic.as_str().into(), partition: self.partition_id }
    }
}

#[derive(Serialize, ToSchema)]
#[schema(as = queues::Failure)]
pub struct Failure {
    #[serde(flatten)]
    place: Place,
    #[serde(flatten)]
    pub error: ApiError,
}

pub struct Worker {
    consumer: ShareConsumer,
    formats: Formats,
    unsent: VecDeque<ShareRecord>,
}

impl Worker {
    pub fn new(
        cluster: Cluster,
        group: &str,
        topics: Vec<String>,
        formats: Formats,
    ) -> Result<Worker, ApiError> {
        let mut config = ShareConsumerConfig::new(group);
        (config.acknowledgement_mode, config.acquire_mode) =
            (AcknowledgementMode::Explicit, AcquireMode::RecordLimit);
        (config.fetch_max_bytes, config.unpacked_bytes_max) = (FETCH_BYTES_MAX, UNPACKED_BYTES_MAX);
        (config.fetch_max_wait, config.max_poll_interval) = (FETCH_WAIT, MEMBERSHIP_IDLE_TIME);
        config.allow_auto_create_topics = false;
        let mut consumer =
            ShareConsumer::new(cluster, config).map_err(|error| ApiError::bad_request(error.to_string()))?;
        // The caller gets each failure, so the log need not.
        consumer.on_acknowledged(|_| {});
        consumer.subscribe(topics)?;
        Ok(Worker { consumer, formats, unsent: VecDeque::new() })
    }

    /// The JSON of a response with up to `count` records.
    pub async fn take(&mut self, count: usize, wait: Duration) -> Result<Vec<u8>, ApiError> {
        self.unsent.retain(|record| !lock_left(&self.consumer, record).is_zero());
        if self.unsent.is_empty() {
            self.unsent = self.poll(count, wait).await.map_err(refusal)?.into();
        }
        let records = Vec::from_iter(self.unsent.iter().take(count).map(|one| one.record.clone()));
        let decoded = self.formats.decode(records).await?;
        decoded.iter().try_for_each(|parts| self.formats.check(parts))?;
        let (mut out, mut locks) = (br#"{"records":["#.to_vec(), Vec::new());
        for (index, parts) in decoded.iter().enumerate() {
            let Some(record) = self.unsent.pop_front() else { break };
            locks.push(lock_left(&self.consumer, &record).as_millis());
            out.extend_from_slice(if index == 0 { br#"{"topic":"# } else { br#",{"topic":"# });
            write_json(&*record.topic, &mut out);
            out.push(b',');
            self.formats.write_fields(&record, parts, &mut out);
            out.extend_from_slice(format!(r#","delivery_count":{}}}"#, record.delivery_count).as_bytes());
            if out.len() > READ_BYTES_MAX {
                break;
            }
        }
        out.extend_from_slice(br#"],"lock_ms":"#);
        write_json(&locks.into_iter().min(), &mut out);
        out.push(b'}');
        Ok(out)
    }

    async fn poll(&mut self, count: usize, wait: Duration) -> Result<Vec<ShareRecord>, Error> {
        self.consumer.set_max_poll_records(count);
        match self.consumer.poll(wait).await? {
            none if none.is_empty() => self.consumer.finish_fetches().await,
            records => Ok(records),
        }
    }

    /// Returns when the leaders have answered. A leader refuses all records of a partition if one lock has ended, so each
    /// record whose lock may have ended gets a request of its own.
    pub async fn settle(&mut self, places: Vec<Place>, kind: AcknowledgeType) -> Vec<Failure> {
        let (late, others): (Vec<_>, Vec<_>) = BTreeSet::from_iter(places).into_iter().partition(|place| {
            self.consumer.lock_left(&place.partition(), place.offset).is_some_and(|left| left < LOCK_MARGIN)
        });
        let mut failures = self.settle_together(others, kind).await;
        for place in late {
            failures.extend(self.settle_together(vec![place], kind).await);
        }
        failures
    }

    async fn settle_together(&mut self, places: Vec<Place>, kind: AcknowledgeType) -> Vec<Failure> {
        let noted = Vec::from_iter(places.into_iter().map(|place| {
            let partition = place.partition();
            let outcome = self.consumer.acknowledge_offset(&partition, place.offset, kind);
            (place, partition, outcome)
        }));
        let results = self.consumer.commit().await;
        let failed = noted.into_iter().filter_map(|(place, partition, outcome)| {
            let error = outcome.err().or_else(|| results.get(&partition)?.clone().err())?;
            Some(Failure { place, error: refusal(error) })
        });
        failed.collect()
    }

    pub async fn close(self) {
        // The task goes on if the request is dropped.
        let _ = tokio::spawn(boxed(self.consumer.close())).await;
    }
}

fn lock_left(consumer: &ShareConsumer, record: &ShareRecord) -> Duration {
    let partition = TopicPartition { topic: record.topic.clone(), partition: record.partition };
    consumer.lock_left(&partition, record.offset).unwrap_or_default()
}

fn refusal(error: Error) -> ApiError {
    use ErrorCode::{GroupIdNotFound, InvalidRecordState, NotLeaderOrFollower, ShareSessionNotFound};
    match error.code() {
        Some(InvalidRecordState | NotLeaderOrFollower | ShareSessionNotFound) => {
            ApiError::new(NOT_HELD, error.to_string())
        }
        Some(GroupIdNotFound) => ApiError::new(ILLEGAL_STATE, error.to_string()),
        _ => error.into(),
    }
}
