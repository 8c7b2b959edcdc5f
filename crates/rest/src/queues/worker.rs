//! The share consumer inside an instance.
//!
//! It fetches only while a caller waits, because each fetched record is locked and counts as delivered. Records that a
//! response has no room for, or whose schema could not be read, stay in `unsent` for as long as they are locked.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use client::{
    AcknowledgeType, AcknowledgementMode, AcquireMode, Cluster, Error, ErrorCode, ShareConsumer,
    ShareConsumerConfig, ShareRecord, TopicPartition,
};
use gateway::ApiError;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use utoipa::ToSchema;

use crate::errors::{ILLEGAL_STATE, NOT_HELD};
use crate::formats::write_json;
use crate::limits::{FETCH_BYTES_MAX, READ_BYTES_MAX, UNPACKED_BYTES_MAX};
use crate::typed_records::Formats;

/// An empty take ends up to this much after its time.
const FETCH_WAIT: Duration = Duration::from_millis(250);
/// An instance without requests leaves its group after this time, so that other members get its partitions.
const MEMBERSHIP_IDLE_TIME: Duration = Duration::from_secs(60);

/// The place of a record.
#[derive(Deserialize, Serialize, ToSchema, PartialEq, Eq, PartialOrd, Ord)]
#[schema(as = queues::Place)]
pub struct Place {
    pub topic: String,
    partition_id: i32,
    offset: i64,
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
    polled: Instant,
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
        Ok(Worker { consumer, formats, unsent: VecDeque::new(), polled: Instant::now() })
    }

    /// The JSON of a response with up to `count` records.
    pub async fn take(&mut self, count: usize, wait: Duration) -> Result<Vec<u8>, ApiError> {
        if self.unsent.is_empty() || self.lock_left().is_zero() {
            self.unsent = self.poll(count, wait).await.map_err(refusal)?.into();
            self.polled = Instant::now();
        }
        let records = Vec::from_iter(self.unsent.iter().take(count).map(|one| one.record.clone()));
        let decoded = self.formats.decode(records).await?;
        decoded.iter().try_for_each(|parts| self.formats.check(parts))?;
        let mut out = br#"{"records":["#.to_vec();
        for (index, parts) in decoded.iter().enumerate() {
            let Some(record) = self.unsent.pop_front() else { break };
            out.extend_from_slice(if index == 0 { br#"{"topic":"# } else { br#",{"topic":"# });
            write_json(&*record.topic, &mut out);
            out.push(b',');
            self.formats.write_fields(&record, parts, &mut out);
            out.extend_from_slice(format!(r#","delivery_count":{}}}"#, record.delivery_count).as_bytes());
            if out.len() > READ_BYTES_MAX {
                break;
            }
        }
        let lock_ms = Some(self.lock_left().as_millis()).filter(|_| !decoded.is_empty());
        out.extend_from_slice(br#"],"lock_ms":"#);
        write_json(&lock_ms, &mut out);
        out.push(b'}');
        Ok(out)
    }

    fn lock_left(&self) -> Duration {
        self.consumer.lock_duration().unwrap_or(Duration::MAX).saturating_sub(self.polled.elapsed())
    }

    async fn poll(&mut self, count: usize, wait: Duration) -> Result<Vec<ShareRecord>, Error> {
        self.consumer.set_max_poll_records(count);
        match self.consumer.poll(wait).await? {
            none if none.is_empty() => self.consumer.finish_fetches().await,
            records => Ok(records),
        }
    }

    /// Returns when the leaders have answered.
    pub async fn settle(&mut self, places: Vec<Place>, kind: AcknowledgeType) -> Vec<Failure> {
        let noted = Vec::from_iter(BTreeSet::from_iter(places).into_iter().map(|place| {
            let partition =
                TopicPartition { topic: place.topic.as_str().into(), partition: place.partition_id };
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
        let _ = tokio::spawn(self.consumer.close()).await;
    }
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
