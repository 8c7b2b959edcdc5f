//! Reads partitions one by one, for programs that choose the next partition themselves, such as a stream processor
//! that merges its inputs by time. There is no group and no offset reset.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use protocol::ErrorCode;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use types::TopicPartition;

use super::fetched::Fetched;
use super::fetcher::{FetchPosition, Fetcher, PartitionError};
use super::validation::Divergence;
use super::{CHECK_INTERVAL, ConsumerConfig, subscription};
use crate::boxed::boxed;
use crate::{Cluster, ConsumerRecord, Error};

/// How long a broker may hold a fetch that lacks some partitions. Those partitions can only be fetched after it.
const SHORT_WAIT: Duration = Duration::from_millis(5);

/// Fetches ahead of the application, about one and a half times `max.partition.fetch.bytes` for each partition.
///
/// If a new leader has lost records that were read, the reader warns and continues with the records that replace them.
///
/// Call `poll` regularly, `next_records` for the partitions that you want, and `wait` when they have nothing.
///
/// ```
/// # use barnabas_client::{raw::*, *};
/// # async fn example(cluster: Cluster, partition: TopicPartition) -> Result<(), Error> {
/// let mut reader = PartitionReader::new(&cluster, ConsumerConfig::default());
/// reader.read_from(&partition, 0);
/// while reader.poll()?.is_empty() {
///     match reader.next_records(&partition)?.len() {
///         0 => reader.wait().await,
///         count => println!("{count} records"),
///     }
/// }
/// # Ok(())
/// # }
/// ```
pub struct PartitionReader {
    cluster: Cluster,
    /// `fetch_max_wait` changes from request to request.
    config: ConsumerConfig,
    fetch_max_wait: Duration,
    fetcher: Fetcher,
    cursors: BTreeMap<TopicPartition, Cursor>,
    errors: Vec<PartitionError>,
    failure: Option<Error>,
    refreshed: Option<Instant>,
    refreshing: JoinSet<Result<(), Error>>,
}

#[derive(Default)]
struct Cursor {
    /// The offset after the records that the application has got.
    position: i64,
    /// The leader epoch of the batch before `position`.
    position_epoch: Option<i32>,
    /// The offset after the data in `queue`.
    fetch_offset: i64,
    /// The leader epoch of the batch before `fetch_offset`.
    last_epoch: Option<i32>,
    queue: VecDeque<Fetched>,
    is_paused: bool,
}

impl std::fmt::Debug for PartitionReader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("PartitionReader").field("partitions", &self.cursors.keys()).finish_non_exhaustive()
    }
}

impl PartitionReader {
    /// The reader opens connections of its own, because a fetch holds up the requests behind it. It shares the metadata
    /// of `cluster`, so it follows the leaders that `Cluster::confirm_leaders` finds. Of `config` it uses the isolation
    /// level, `max_poll_records` and the settings of fetches.
    pub fn new(cluster: &Cluster, config: ConsumerConfig) -> PartitionReader {
        let cluster = cluster.with_own_pool();
        let fetcher = Fetcher::new(cluster.clone());
        PartitionReader {
            cluster,
            fetch_max_wait: config.fetch_max_wait,
            config,
            fetcher,
            cursors: BTreeMap::new(),
            errors: Vec::new(),
            failure: None,
            refreshed: None,
            refreshing: JoinSet::new(),
        }
    }

    /// Starts to read a partition at this offset, or moves there.
    pub fn read_from(&mut self, partition: &TopicPartition, offset: i64) {
        self.read_from_with_epoch(partition, offset, None);
    }

    /// Like `read_from`, for a stored `position` and its `leader_epoch`. The reader then detects whether the log has
    /// been truncated since.
    pub fn read_from_with_epoch(
        &mut self,
        partition: &TopicPartition,
        offset: i64,
        leader_epoch: Option<i32>,
    ) {
        let cursor = Cursor {
            position: offset,
            position_epoch: leader_epoch,
            fetch_offset: offset,
            last_epoch: leader_epoch,
            ..Cursor::default()
        };
        self.cursors.insert(partition.clone(), cursor);
        self.fetcher.forget(partition);
        self.fetcher.validate_again(partition);
        self.fetcher.interrupt(SHORT_WAIT);
        self.refreshed = None;
    }

    /// Stops reading a partition, and drops what was fetched of it.
    pub fn remove(&mut self, partition: &TopicPartition) {
        self.cursors.remove(partition);
        self.fetcher.forget(partition);
    }

    /// Stops or resumes the fetches for a partition. What was fetched before stays readable.
    pub fn pause(&mut self, partition: &TopicPartition, is_paused: bool) {
        let Some(cursor) = self.cursors.get_mut(partition) else { return };
        if std::mem::replace(&mut cursor.is_paused, is_paused) && !is_paused {
            self.fetcher.interrupt(SHORT_WAIT);
        }
    }

    /// The offset after everything that `next_records` has returned or skipped.
    pub fn position(&self, partition: &TopicPartition) -> Option<i64> {
        self.cursors.get(partition).map(|cursor| cursor.position)
    }

    /// The leader epoch of the batch before `position`, which may be a transaction marker.
    pub fn leader_epoch(&self, partition: &TopicPartition) -> Option<i32> {
        self.cursors.get(partition)?.position_epoch
    }

    /// The distance from `position` to the end of the partition, as of the last response. The end is the last stable
    /// offset with `read_committed`, and the high watermark otherwise. `None` before the first response.
    pub fn lag(&self, partition: &TopicPartition) -> Option<i64> {
        let cursor = self.cursors.get(partition)?;
        let end = *self.fetcher.end_offsets.get(partition)?;
        Some(end.max(cursor.fetch_offset) - cursor.position)
    }

    /// Decodes whole batches of a partition until there are `max.poll.records` records or nothing fetched is left.
    pub fn next_records(&mut self, partition: &TopicPartition) -> Result<Vec<ConsumerRecord>, Error> {
        let mut found = Vec::new();
        let Some(cursor) = self.cursors.get_mut(partition) else { return Ok(found) };
        let mut position = cursor.position;
        let mut position_epoch = cursor.position_epoch;
        while found.len() < self.config.max_poll_records
            && let Some(fetched) = cursor.queue.front_mut()
        {
            match fetched.next(position) {
                Ok(Some((mut records, next))) => {
                    if found.is_empty() {
                        found = records;
                    } else {
                        found.append(&mut records);
                    }
                    if next > position {
                        position = next;
                        position_epoch = fetched.leader_epoch;
                    }
                }
                Ok(None) => drop(cursor.queue.pop_front()),
                Err(error) => {
                    // Fetch everything again, so that a caller that goes on misses no record.
                    cursor.queue.clear();
                    cursor.fetch_offset = cursor.position;
                    cursor.last_epoch = cursor.position_epoch;
                    return Err(error);
                }
            }
        }
        cursor.position = position;
        cursor.position_epoch = position_epoch;
        Ok(found)
    }

    /// Takes in the responses that have arrived, and sends the next fetches. Returns the partitions whose offset is out
    /// of range, or whose topic was deleted and created again; the reader has removed them. Must be called inside a
    /// tokio runtime.
    pub fn poll(&mut self) -> Result<Vec<TopicPartition>, Error> {
        self.failure.take().map_or(Ok(()), Err)?;
        while let Some(outcome) = self.refreshing.try_join_next() {
            outcome.unwrap_or(Ok(()))?;
        }
        self.errors.extend(self.fetcher.handle_responses(&self.config)?);
        while let Some(fetched) = self.fetcher.buffered.pop_front() {
            let Some(cursor) = self.cursors.get_mut(&fetched.partition) else { continue };
            let (end, last_epoch) = fetched.end()?;
            if cursor.fetch_offset == fetched.fetch_offset && end > cursor.fetch_offset {
                cursor.fetch_offset = end;
                cursor.last_epoch = last_epoch;
                cursor.queue.push_back(fetched);
            }
        }
        let out_of_range = self.handle_errors()?;
        self.fetch();
        Ok(out_of_range)
    }

    /// Waits until `poll` may have something to do. The future can be dropped at any time.
    pub async fn wait(&mut self) {
        if self.cursors.is_empty() {
            return std::future::pending().await;
        }
        tokio::select! {
            errors = self.fetcher.wait(&self.config) => match errors {
                Ok(errors) => self.errors.extend(errors),
                Err(error) => self.failure = Some(error),
            },
            Some(outcome) = self.refreshing.join_next() => self.failure = outcome.ok().and_then(Result::err),
            () = sleep(CHECK_INTERVAL) => {}
        }
    }

    fn handle_errors(&mut self) -> Result<Vec<TopicPartition>, Error> {
        let mut out_of_range = Vec::new();
        for PartitionError { partition, fetch_offset, code, divergence } in std::mem::take(&mut self.errors) {
            let Some(cursor) = self.cursors.get_mut(&partition) else { continue };
            match code {
                _ if cursor.fetch_offset != fetch_offset => {}
                // The application first gets the records that were fetched before. The error then comes again.
                ErrorCode::OffsetOutOfRange if !cursor.queue.is_empty() => {}
                ErrorCode::OffsetOutOfRange => match divergence {
                    Some(truncation @ Divergence::Truncated(end)) => {
                        *cursor = Cursor {
                            position: end,
                            fetch_offset: end,
                            is_paused: cursor.is_paused,
                            ..Cursor::default()
                        };
                        let cause = truncation.describe(&partition, fetch_offset);
                        (self.cluster.config().warn)(&format!("{cause}. Reading continues there."));
                    }
                    Some(Divergence::Recreated) | None => out_of_range.push(partition),
                },
                ErrorCode::TopicAuthorizationFailed | ErrorCode::CorruptMessage => {
                    return Err(Error::Broker(code, None).naming_topic(&partition.topic));
                }
                _ => self.fetcher.retry(&partition, code),
            }
        }
        out_of_range.iter().for_each(|partition| self.remove(partition));
        Ok(out_of_range)
    }

    fn fetch(&mut self) {
        let refill_below = (self.config.max_partition_fetch_bytes.unsigned_abs() as usize / 2).max(1);
        let (mut ready, mut is_complete) = (Vec::new(), true);
        for (partition, cursor) in self.cursors.iter().filter(|(_, cursor)| !cursor.is_paused) {
            let has_capacity = cursor.queue.iter().map(Fetched::size).sum::<usize>() < refill_below;
            is_complete &= has_capacity && self.lag(partition).is_some();
            if has_capacity {
                let Cursor { fetch_offset: offset, last_epoch, .. } = *cursor;
                ready.push(FetchPosition { partition: partition.clone(), offset, last_epoch });
            }
        }
        self.config.fetch_max_wait = match is_complete {
            true => self.fetch_max_wait,
            false => self.fetch_max_wait.min(SHORT_WAIT),
        };
        let missing = self.fetcher.send(ready.into_iter(), &self.config);
        self.refresh(missing);
    }

    fn refresh(&mut self, topics: BTreeSet<Arc<str>>) {
        if topics.is_empty()
            || !self.refreshing.is_empty()
            || self.refreshed.is_some_and(|at| at.elapsed() < CHECK_INTERVAL)
        {
            return;
        }
        self.refreshed = Some(Instant::now());
        let cluster = self.cluster.clone();
        self.refreshing.spawn(boxed(async move {
            let names: Vec<&str> = topics.iter().map(|topic| &**topic).collect();
            subscription::check_topics(&names, &cluster, false).await
        }));
    }
}
