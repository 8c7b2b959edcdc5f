//! One topic, as a reader asks the brokers about it: the ends of its partitions, and their batches. It uses plain
//! fetches without a session or a group, because a reader jumps around and must limit each response.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use client::{Cluster, Error, IsolationLevel, LATEST, TopicMetadata, TopicPartition, list_offsets};
use gateway::{Access, ApiError};
use protocol::messages::FetchRequest;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::{ApiKey, ErrorCode, Str};
use record_view::{MAX_TIMESTAMP, Peak};
use records::legacy::{FIRST_EPOCH, convert_fetched};
use records::{Batch, Batches};
use tokio::time::{Instant, sleep, timeout};

use super::walk::Fetched;

/// How long a reader tries again while a leader changes.
const TIMEOUT: Duration = Duration::from_secs(20);
const RETRY_BACKOFF: Duration = Duration::from_millis(100);
/// A list can do without the largest timestamps, which may be in a slow object store.
const PEAK_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a broker may take to find records that it has, for example in remote storage.
const FETCH_WAIT_MS: i32 = 500;

/// An offset for each partition.
pub type Offsets = BTreeMap<i32, i64>;

#[derive(Clone)]
pub struct Source {
    cluster: Cluster,
    topic: Arc<str>,
    isolation: IsolationLevel,
    /// The last stable offsets, as last seen, of the partitions that have transactions.
    stable: Arc<Mutex<Offsets>>,
}

/// The current metadata of a topic. Asking does not create the topic.
pub async fn describe(cluster: &Cluster, topic: &str) -> Result<Arc<TopicMetadata>, ApiError> {
    cluster.forget(topic);
    cluster.topic(topic).await.map_err(|error| refusal(error, topic, "Describe"))
}

/// Names the topic in an error, and the right that the caller lacks.
pub fn refusal(error: Error, topic: &str, right: &str) -> ApiError {
    match error.code() {
        Some(code @ ErrorCode::TopicAuthorizationFailed) => {
            ApiError::of_code(code, cluster_jobs::permissions::Resource::Topic.needs(&[right], Some(topic)))
        }
        Some(code @ ErrorCode::UnknownTopicOrPartition) => {
            ApiError::of_code(code, format!("The topic {topic} does not exist."))
        }
        Some(code @ ErrorCode::KafkaStorageError) if right == "Read" => {
            let text = format!(
                "The topic {topic} cannot be read: a disk or the object store fails. See the overview."
            );
            ApiError::of_code(code, text)
        }
        _ => error.into(),
    }
}

/// Fails unless the topic has this partition.
pub fn check_partition(topic: &TopicMetadata, partition: i32) -> Result<(), ApiError> {
    if usize::try_from(partition).is_ok_and(|index| index < topic.partitions.len()) {
        return Ok(());
    }
    let (name, last) = (&topic.name, topic.partitions.len().saturating_sub(1));
    Err(ApiError::not_found(format!("The topic {name} has no partition {partition}: it has 0 to {last}.")))
}

impl Source {
    /// The source has connections of its own, so that other requests of the caller do not wait behind its fetches.
    pub async fn open(access: &Access, topic: &str, is_committed: bool) -> Result<Source, ApiError> {
        let isolation =
            if is_committed { IsolationLevel::ReadCommitted } else { IsolationLevel::ReadUncommitted };
        Ok(Source {
            cluster: access.own_cluster().await?,
            topic: topic.into(),
            isolation,
            stable: Arc::default(),
        })
    }

    pub async fn describe(&self) -> Result<Arc<TopicMetadata>, ApiError> {
        describe(&self.cluster, &self.topic).await
    }

    /// The offsets at a time, at `EARLIEST` or at `LATEST`. An offset is -1 if all records are older than the time.
    pub async fn offsets(&self, partitions: &[i32], time: i64) -> Result<Offsets, ApiError> {
        let row = |&partition| (TopicPartition { topic: Arc::clone(&self.topic), partition }, time);
        let wanted: Vec<_> = partitions.iter().map(row).collect();
        let deadline = Instant::now() + TIMEOUT;
        loop {
            // Without this check, each partition of a deleted topic would wait for a leader.
            self.cluster.topic(&self.topic).await.map_err(|error| refusal(error, &self.topic, "Describe"))?;
            let listed = list_offsets(&self.cluster, self.isolation, &wanted).await.into_iter();
            match listed.map(|(of, found)| Ok((of.partition, found?.offset))).collect() {
                Ok(offsets) => return Ok(offsets),
                Err(error) => self.back_off_or_fail(error, deadline).await?,
            }
        }
    }

    /// The records with the largest timestamps, as far as the brokers tell them.
    pub async fn peaks(&self, partitions: &[i32]) -> BTreeMap<i32, Peak> {
        let row = |&partition| (TopicPartition { topic: Arc::clone(&self.topic), partition }, MAX_TIMESTAMP);
        let wanted: Vec<_> = partitions.iter().map(row).collect();
        // A broker answers in order, so a slow answer must not use the connection of the fetches.
        let cluster = self.cluster.with_own_connections();
        let listing = list_offsets(&cluster, IsolationLevel::ReadUncommitted, &wanted);
        let peaks = Peak::all_of(timeout(PEAK_TIMEOUT, listing).await.unwrap_or_default());
        peaks.into_iter().map(|(of, peak)| (of.partition, peak)).collect()
    }

    /// Whether an open transaction hides records from this source.
    pub async fn ends_early(&self, partitions: &[i32]) -> Result<bool, ApiError> {
        let uncommitted = Source { isolation: IsolationLevel::ReadUncommitted, ..self.clone() };
        // In this order, records that arrive between the two requests do not count.
        let high_watermarks = uncommitted.offsets(partitions, LATEST).await?;
        let ends = self.offsets(partitions, LATEST).await?;
        Ok(ends.values().zip(high_watermarks.values()).any(|(end, high_watermark)| end < high_watermark))
    }

    /// Fails unless the caller may read the topic. Offsets alone need only the right to describe it.
    pub async fn check_right(&self, partition: i32, offset: i64) -> Result<(), ApiError> {
        match self.fetch_once(self.isolation, partition, offset, 1, 0).await {
            Err(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => {
                Err(refusal(error, &self.topic, "Read"))
            }
            _ => Ok(()),
        }
    }

    /// At least one whole batch from an offset below the end of the partition. `None` if the log no longer has the
    /// offset.
    pub async fn fetch(
        &self,
        partition: i32,
        offset: i64,
        bytes_max: usize,
    ) -> Result<Option<Fetched>, ApiError> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            match self.fetch_with_aborts(partition, offset, bytes_max).await {
                Ok(fetched) => return Ok(Some(fetched)),
                Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => return Ok(None),
                Err(error) => {
                    self.cluster.forget(&self.topic);
                    self.stable().remove(&partition);
                    self.back_off_or_fail(error, deadline).await?;
                }
            }
        }
    }

    fn stable(&self) -> MutexGuard<'_, Offsets> {
        self.stable.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Brokers name the aborted transactions only to a reader of committed records. So a reader of all records fetches
    /// as such a reader too, from the first transaction that it meets up to the last stable offset.
    async fn fetch_with_aborts(
        &self,
        partition: i32,
        offset: i64,
        bytes_max: usize,
    ) -> Result<Fetched, Error> {
        let fetch = |isolation| self.fetch_once(isolation, partition, offset, bytes_max, FETCH_WAIT_MS);
        let shows_aborted = self.isolation == IsolationLevel::ReadUncommitted;
        let is_stable = self.stable().get(&partition).is_some_and(|stable| offset < *stable);
        if shows_aborted && !is_stable {
            let (fetched, stable) = fetch(IsolationLevel::ReadUncommitted).await?;
            let has_transactions =
                Batches::new(&fetched.bytes).map_while(Result::ok).any(|batch| batch.is_transactional());
            if !has_transactions || offset >= stable {
                return Ok(Fetched { is_unstable: has_transactions, ..fetched });
            }
            self.stable().insert(partition, stable);
        }
        Ok(Fetched { shows_aborted, ..fetch(IsolationLevel::ReadCommitted).await?.0 })
    }

    async fn back_off_or_fail(&self, error: Error, deadline: Instant) -> Result<(), ApiError> {
        let is_deleted = error.code() == Some(ErrorCode::UnknownTopicOrPartition)
            && self.cluster.topic(&self.topic).await.is_err();
        if is_deleted || !error.is_retriable() || Instant::now() >= deadline {
            return Err(refusal(error, &self.topic, "Read"));
        }
        sleep(RETRY_BACKOFF).await;
        Ok(())
    }

    /// Also returns the last stable offset.
    async fn fetch_once(
        &self,
        isolation: IsolationLevel,
        partition: i32,
        offset: i64,
        bytes_max: usize,
        wait_ms: i32,
    ) -> Result<(Fetched, i64), Error> {
        let topic_id = self.cluster.topic(&self.topic).await?.id;
        let connection = self.cluster.node(self.cluster.leader(&self.topic, partition).await?).await?;
        let max_bytes = i32::try_from(bytes_max).unwrap_or(i32::MAX);
        let wanted = FetchPartition {
            partition,
            fetch_offset: offset,
            partition_max_bytes: max_bytes,
            ..Default::default()
        };
        let request = FetchRequest {
            max_wait_ms: wait_ms,
            min_bytes: 1,
            max_bytes,
            isolation_level: isolation as i8,
            topics: vec![FetchTopic { topic: Str::from(&*self.topic), topic_id, partitions: vec![wanted] }],
            ..Default::default()
        };
        // Versions above 12 name a topic by its id only.
        let version = connection.version(ApiKey::Fetch)?.min(if topic_id.is_zero() { 12 } else { i16::MAX });
        let response = loop {
            let response = connection.call_version(&request, version).await?;
            Error::check(response.error_code, None)?;
            // A caller above its quota gets no partition.
            match u64::try_from(response.throttle_time_ms) {
                Ok(ms @ 1..) if response.responses.is_empty() && wait_ms > 0 => {
                    sleep(Duration::from_millis(ms)).await
                }
                _ => break response,
            }
        };
        let data =
            response.responses.into_iter().flat_map(|topic| topic.partitions).next().unwrap_or_default();
        Error::check(data.error_code, None)?;
        let bytes = convert_fetched(data.records.bytes().unwrap_or_default(), FIRST_EPOCH);
        match Batch::first(&bytes) {
            Ok(Some(_)) => {
                let aborted = data.aborted_transactions.unwrap_or_default();
                Ok((Fetched { bytes, aborted, ..Fetched::default() }, data.last_stable_offset))
            }
            Ok(None) => {
                Err(Error::TimedOut(format!("partition {partition} gives no records at offset {offset}")))
            }
            Err(error) => Err(Error::Malformed(format!("partition {partition}, offset {offset}: {error}"))),
        }
    }
}
