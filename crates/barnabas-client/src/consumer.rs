//! The consumer. It reads partitions that are assigned either manually by the application or by a consumer group. Most
//! of its work happens inside `poll`; only fetches, offset lookups and the requests to the coordinator continue without it.
//! `poll` is cancel-safe: its future can be dropped at any time, and the next poll resumes the work in progress.
//!
//! Heartbeats and commits run on a thread of their own, so they continue while the application blocks its
//! runtime.

#![deny(missing_debug_implementations)]

mod assignment;
pub(crate) mod assignor;
mod closing;
mod commits;
mod config;
mod copies;
pub(crate) mod fetched;
mod fetcher;
mod group;
mod group_offsets;
mod idle;
mod membership;
mod offset_store;
mod offsets;
mod ownership;
mod positions;
mod reader;
mod rebalances;
mod reconciliation;
mod seeks;
mod session;
mod sticky;
mod stream;
pub(crate) mod subscription;
#[cfg(test)]
mod tests;
mod transactions;
mod unfinished;
mod validation;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use protocol::ErrorCode;
use tokio::runtime::Handle;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout};
use types::TopicPartition;

pub use assignor::{Assignments, Assignor, Member};
pub use config::{ConsumerConfig, GroupProtocol, IsolationLevel, OffsetReset};
pub use fetched::LogEvents;
pub use group_offsets::GroupOffsets;
pub use offset_store::OffsetStore;
pub use offsets::{Committed, EARLIEST, LATEST, Listed, ListedOffset, list as list_offsets};
pub use positions::PositionReset;
pub use reader::PartitionReader;
pub use rebalances::Rebalance;
pub use stream::RecordStream;
pub use subscription::Pattern;
pub use transactions::GroupMetadata;

use crate::background::{self, Task};
use crate::boxed::boxed;
use crate::{ClientKind, Cluster, ConsumerMetrics, ConsumerRecord, Error, Properties, check_properties};
use fetcher::{FetchPosition, Fetcher, PartitionError};
use group::{Group, Identity, Joined};
use offset_store::Tracker;
use positions::{LookupResult, Position};
use rebalances::Rebalances;
use reconciliation::RunningMembership;
use subscription::Subscription;

/// Reads records from partitions that are assigned either by the application or by a consumer group.
///
/// Call `try_close` to shut the consumer down. It commits if auto-commit is enabled, and then leaves the group. Dropping
/// the consumer also leaves the group but does not commit, so the records read since the last commit are redelivered to
/// the partitions' next owner. If the runtime shuts down at the same time, the group only notices that the member is
/// gone after `session.timeout.ms`.
///
/// ```
/// # use barnabas_client::*;
/// # async fn example(cluster: Cluster) -> Result<(), Error> {
/// let config = ConsumerConfig { group_id: Some("billing".to_owned()), ..Default::default() };
/// let mut consumer = Consumer::new(cluster, config);
/// consumer.subscribe(vec!["orders".to_owned()])?;
/// for record in consumer.poll(std::time::Duration::from_secs(5)).await? {
///     println!("{:?}", record.value);
/// }
/// consumer.try_close().await?;
/// # Ok(())
/// # }
/// ```
pub struct Consumer {
    cluster: Cluster,
    config: ConsumerConfig,
    subscription: Subscription,
    /// Whether the subscription has changed since the last join started, so that another join must follow.
    subscription_is_new: bool,
    positions: BTreeMap<TopicPartition, Position>,
    /// The seeks and pauses that wait for the first partitions. `None` once the consumer has got some.
    early_positions: Option<BTreeMap<TopicPartition, Position>>,
    /// When the group first gave the consumer an empty assignment instead.
    first_empty_assignment: Option<Instant>,
    /// Exists with `enable.auto.offset.store=false`.
    tracker: Option<Tracker>,
    lookups: JoinSet<LookupResult>,
    group: Option<Arc<Group>>,
    /// The task that prepares a join. It determines which topics to subscribe to.
    preparing: Option<JoinHandle<Result<Vec<String>, Error>>>,
    joining: Option<JoinHandle<Result<Joined, Error>>>,
    /// The application's runtime, once the consumer has begun to join its group.
    runtime: Option<Handle>,
    /// Whether the consumer is a member of the group's current generation and has its partitions.
    joined: bool,
    /// The member id and generation under which the consumer received its latest assignment.
    assigned_as: Option<Identity>,
    /// The tasks that run for the duration of one generation. One sends heartbeats, and one may watch for new topics.
    heartbeats: Option<Task<()>>,
    topic_watch: Option<Task<()>>,
    /// The current group membership. Only used with `group.protocol=consumer`.
    membership: Option<RunningMembership>,
    fetcher: Fetcher,
    /// When `poll` last let the runtime's other tasks run.
    yielded: Instant,
    /// Until then, `recv` takes buffered records without a look at the responses and the other partitions.
    fetch_check_due: Instant,
    /// When `recv` may try again after an error.
    recv_due: Option<Instant>,
    /// Partitions that were revoked since the last poll started. Their offsets can still be committed.
    revoked: BTreeMap<TopicPartition, Position>,
    rebalances: Rebalances,
    resets: BTreeMap<TopicPartition, PositionReset>,
    /// `None` until the application asks for them.
    log_events: Option<BTreeMap<TopicPartition, LogEvents>>,
    last_commit: Instant,
    committing: Option<JoinHandle<()>>,
    /// The offsets of `commit_async` that wait for the commit in progress.
    unsent_offsets: Arc<Mutex<BTreeMap<TopicPartition, Committed>>>,
    refreshed: Instant,
    /// The running requests for the metadata of assigned topics.
    refreshing: JoinSet<Result<(), Error>>,
    /// When the consumer last checked for leaderless partitions in order to warn the user about them.
    leaders_checked: Instant,
    /// The configured `fetch.max.wait.ms`, while `set_idle` has replaced it.
    busy_fetch_max_wait: Option<Duration>,
}

/// How long `poll` waits for an event before it checks the group, the positions and the fetched records again.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// How often a consumer with records at hand lets other tasks run. Its own fetches may need the thread.
const YIELD_INTERVAL: Duration = Duration::from_millis(10);

/// Time between two checks for partitions without a leader.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(700);

impl Consumer {
    /// Creates a consumer. It connects at the first `poll` after `assign` or `subscribe`.
    pub fn new(cluster: Cluster, config: ConsumerConfig) -> Consumer {
        // Brokers hold fetches and joins back, and answer the requests of a connection in order.
        let cluster = cluster.with_own_pool();
        let group = Group::of_consumer(&cluster, config.clone());
        Consumer {
            tracker: Tracker::new(&cluster, &config),
            fetcher: Fetcher::new(cluster.clone()),
            cluster,
            config,
            subscription: Subscription::None,
            subscription_is_new: false,
            positions: BTreeMap::new(),
            early_positions: Some(BTreeMap::new()),
            first_empty_assignment: None,
            lookups: JoinSet::new(),
            group,
            preparing: None,
            joining: None,
            runtime: None,
            joined: false,
            assigned_as: None,
            heartbeats: None,
            topic_watch: None,
            membership: None,
            yielded: Instant::now(),
            fetch_check_due: Instant::now(),
            recv_due: None,
            revoked: BTreeMap::new(),
            rebalances: Rebalances::default(),
            resets: BTreeMap::new(),
            log_events: None,
            last_commit: Instant::now(),
            committing: None,
            unsent_offsets: Arc::default(),
            refreshed: Instant::now(),
            refreshing: JoinSet::new(),
            leaders_checked: Instant::now(),
            busy_fetch_max_wait: None,
        }
    }

    /// Like `new`, from Kafka's consumer properties. Warnings about properties without effect go to
    /// `ClientConfig::warn`.
    pub fn from_properties(cluster: Cluster, properties: &Properties) -> Result<Consumer, Error> {
        let config = ConsumerConfig::from_properties(properties)?;
        for warning in check_properties(&[ClientKind::Consumer], properties)? {
            (cluster.config().warn)(&warning);
        }
        Ok(Consumer::new(cluster, config))
    }

    /// Reads these partitions. The consumer does not join a group for them. If it is a member, it leaves the group
    /// without a commit.
    pub fn assign(&mut self, partitions: impl IntoIterator<Item = TopicPartition>) {
        self.positions.clear();
        self.fetcher.forget_all();
        self.reassign(partitions);
    }

    /// Like `assign`, but partitions that stay keep their positions, also one that `seek_to_time` has not found yet.
    pub fn reassign(&mut self, partitions: impl IntoIterator<Item = TopicPartition>) {
        if let Some(runtime) = self.runtime.take() {
            // The next commit is not that of a member, so it must wait until the consumer has left.
            let leaving = self.leave("the consumer has assigned partitions itself");
            self.committing = leaving.map(|it| background::spawn_from(&runtime, &self.cluster, boxed(it)));
            self.group = Group::of_consumer(&self.cluster, self.config.clone());
            self.unsent_offsets = Arc::default();
            self.joined = false;
            self.assigned_as = None;
        }
        self.subscription = Subscription::Assigned;
        let mut before = std::mem::take(&mut self.positions);
        let mut added = Vec::new();
        for partition in partitions {
            match before.remove(&partition) {
                Some(position) => drop(self.positions.insert(partition, position)),
                None if !self.positions.contains_key(&partition) => added.push(partition),
                None => {}
            }
        }
        self.release_revoked();
        self.add_partitions(&added);
        for partition in before.keys() {
            self.fetcher.forget(partition);
        }
    }

    /// Reads the partitions of these topics that the group assigns to this member.
    pub fn subscribe(&mut self, topics: Vec<String>) -> Result<(), Error> {
        self.subscribe_to(Subscription::Topics(topics))
    }

    /// Like `subscribe`, for all topics that match, including those that are created later.
    pub fn subscribe_pattern(&mut self, pattern: Pattern) -> Result<(), Error> {
        self.subscribe_to(Subscription::Pattern(pattern))
    }

    /// Like `subscribe_pattern`, but the broker finds the topics. The regular expression has the syntax of RE2 and must
    /// match the whole name. If it is invalid, `poll` returns the error. This needs `group.protocol=consumer`.
    pub fn subscribe_regex(&mut self, regex: &str) -> Result<(), Error> {
        let refused = |text: &str| Err(Error::Config(text.to_owned()));
        if self.config.group_protocol == GroupProtocol::Classic {
            return refused(
                "subscribe_regex needs group.protocol=consumer. With the classic protocol, use subscribe_pattern.",
            );
        }
        if regex.is_empty() {
            return refused("Topic pattern to subscribe to cannot be empty");
        }
        self.subscribe_to(Subscription::Regex(regex.to_owned()))
    }

    /// The group of this consumer. Without `group.id` there is none.
    fn group(&self) -> Result<Arc<Group>, Error> {
        self.group.clone().ok_or_else(|| {
            let text = "To use the group management or offset commit APIs, you must provide a valid group.id in the consumer configuration.";
            Error::Config(text.to_owned())
        })
    }

    fn subscribe_to(&mut self, subscription: Subscription) -> Result<(), Error> {
        let group = self.group()?;
        match (&self.subscription, &subscription) {
            (Subscription::Topics(old), Subscription::Topics(new)) if old == new => return Ok(()),
            // The group has not given these partitions to the consumer.
            (Subscription::Assigned, _) => self.assign([]),
            _ => {}
        }
        if self.config.group_protocol == GroupProtocol::Classic {
            group.request_rejoin();
        }
        self.subscription = subscription;
        self.subscription_is_new = true;
        if let Some(task) = self.preparing.take() {
            // Abort the pending join preparation: it is looking up the topics of the previous subscription.
            task.abort();
        }
        Ok(())
    }

    /// The partitions that the consumer reads now, in sorted order.
    pub fn assignment(&self) -> impl Iterator<Item = &TopicPartition> {
        self.positions.keys()
    }

    /// Returns the assignment changes since the last call, oldest first. Only the last 100 are kept. Calling this is
    /// optional; records are delivered either way. After the first call, `poll` returns early with no records whenever
    /// the assignment changes. So call it once before the first `poll` if you need `Assigned` before any record, as for a
    /// seek. Revoked partitions are not released to the group until the following `poll`, which gives the application a
    /// chance to commit their offsets:
    ///
    /// ```no_run
    /// # async fn example(mut consumer: barnabas_client::Consumer) -> Result<(), barnabas_client::Error> {
    /// for rebalance in consumer.take_rebalances() {
    ///     if let barnabas_client::Rebalance::Revoked(_) = rebalance {
    ///         // finish the work in progress first
    ///         consumer.commit(&consumer.positions()).await?;
    ///     }
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn take_rebalances(&mut self) -> Vec<Rebalance> {
        let has_returned_records = self.fetcher.meter.counts().records_consumed_total > 0;
        self.rebalances.take(has_returned_records)
    }

    /// Returns the compacted records and aborted transactions that the consumer has passed since the last call. The
    /// first call starts collecting them.
    pub fn take_log_events(&mut self) -> BTreeMap<TopicPartition, LogEvents> {
        self.log_events.replace(BTreeMap::new()).unwrap_or_default()
    }

    /// The offset of the next record that `poll` returns.
    pub fn position(&self, partition: &TopicPartition) -> Option<i64> {
        self.positions.get(partition)?.offset
    }

    /// The distance from `position` to the end of the partition, as of the last fetch. The end is the last stable offset
    /// with `read_committed`, and the high watermark otherwise. `None` before the first fetch.
    pub fn lag(&self, partition: &TopicPartition) -> Option<i64> {
        Some(self.fetcher.end_offsets.get(partition)?.saturating_sub(self.position(partition)?).max(0))
    }

    /// Why the partition makes no progress: the last error of its fetches, or of the lookup of its first offset. `poll`
    /// does not return such an error, but retries. `None` again once records arrive or the end is reached.
    pub fn retried_error(&self, partition: &TopicPartition) -> Option<&Error> {
        let position = self.positions.get(partition)?;
        match position.offset {
            Some(_) => self.fetcher.failures.get(partition),
            None => position.lookup_error.as_ref(),
        }
    }

    /// Returns up to `max.poll.records` records as soon as any are available, or an empty list once `wait` has elapsed.
    /// If the application uses `take_rebalances`, this also returns early with no records when the assignment changes.
    ///
    /// This method is cancel safe: if its future is dropped, as in `tokio::select!`, no record is skipped or repeated,
    /// and a rebalance continues at the next call.
    pub async fn poll(&mut self, wait: Duration) -> Result<Vec<ConsumerRecord>, Error> {
        self.poll_at_most(self.config.max_poll_records, wait).await
    }

    async fn poll_at_most(&mut self, count_max: usize, wait: Duration) -> Result<Vec<ConsumerRecord>, Error> {
        if self.yielded.elapsed() >= YIELD_INTERVAL {
            self.yielded = Instant::now();
            tokio::task::yield_now().await;
        }
        if !self.revoked.is_empty() {
            self.commit_late_marks();
            self.revoked.clear();
        }
        let outcome = timeout(wait, self.next_records(count_max)).await;
        self.rebalances.on_poll_end();
        outcome.unwrap_or_else(|_| Ok(Vec::new()))
    }

    async fn next_records(&mut self, count_max: usize) -> Result<Vec<ConsumerRecord>, Error> {
        loop {
            // An application that is waiting in a long `poll` is still alive, so restart the `max.poll.interval.ms`
            // timer on each iteration.
            if let Some(group) = &self.group {
                group.on_poll();
            }
            if self.subscription.is_group() {
                self.maintain_membership().await?;
            }
            if self.rebalances.end_poll() {
                return Ok(Vec::new());
            }
            self.auto_commit();
            let mut records = if count_max == 1 { self.take_buffered_record()? } else { Vec::new() };
            if records.is_empty() {
                self.check_refresh()?;
                self.find_positions()?;
                let errors = self.fetcher.handle_responses(&self.config)?;
                self.handle_errors(errors)?;
                records = self.take_records(count_max)?;
                // Prefetch the next records while the application processes the ones returned now.
                self.fetch();
            }
            if !records.is_empty() {
                self.count_consumed(&records);
                return Ok(records);
            }
            let changes = self.group.clone();
            let changes = async {
                match &changes {
                    Some(group) => group.changes.notified().await,
                    None => std::future::pending().await,
                }
            };
            let interval = self.check_interval();
            let awaits_commit = self.committing.is_some() && self.is_revoking();
            tokio::select! {
                errors = self.fetcher.wait(&self.config) => self.handle_errors(errors?)?,
                Some(ended) = self.lookups.join_next_with_id() => self.handle_lookup(ended)?,
                Some(outcome) = self.refreshing.join_next() => outcome.unwrap_or(Ok(()))?,
                () = commits::finish(&mut self.committing), if awaits_commit => {}
                () = changes => {}
                () = sleep(interval) => {}
            }
        }
    }

    /// Fetches the records after the current positions. Refreshes the metadata if leaders are unknown.
    fn fetch(&mut self) {
        if self.leaders_checked.elapsed() >= LEADER_CHECK_INTERVAL {
            self.leaders_checked = Instant::now();
            self.warn_leaderless();
        }
        let ready = self.positions.iter().filter(|(_, position)| !position.paused);
        let ready = ready.filter_map(|(partition, position)| {
            Some(FetchPosition {
                partition: partition.clone(),
                offset: position.offset?,
                last_epoch: position.leader_epoch,
            })
        });
        let missing = self.fetcher.send(ready, &self.config);
        let due = self.refreshed.elapsed() > self.cluster.config().metadata_max_age;
        if (missing.is_empty() && !due)
            || !self.refreshing.is_empty()
            || self.refreshed.elapsed() < CHECK_INTERVAL
        {
            return;
        }
        self.refreshed = Instant::now();
        let topics: std::collections::BTreeSet<Arc<str>> = match due {
            true => self.positions.keys().map(|partition| Arc::clone(&partition.topic)).collect(),
            false => missing,
        };
        let cluster = self.cluster.clone();
        let create = self.config.allow_auto_create_topics && self.subscription.is_by_name();
        self.refreshing.spawn(boxed(async move {
            let names: Vec<&str> = topics.iter().map(|topic| &**topic).collect();
            subscription::check_topics(&names, &cluster, create).await
        }));
    }

    /// Returns the error of a finished metadata request, if a retry would not help.
    fn check_refresh(&mut self) -> Result<(), Error> {
        while let Some(outcome) = self.refreshing.try_join_next() {
            outcome.unwrap_or(Ok(()))?;
        }
        Ok(())
    }

    fn take_records(&mut self, count_max: usize) -> Result<Vec<ConsumerRecord>, Error> {
        let mut out = Vec::new();
        if !self.check_unfinished() {
            return Ok(out);
        }
        let mut unpacked_bytes = 0;
        // The buffers before this index belong to paused partitions.
        let mut index = 0;
        while out.len() < count_max
            && (out.is_empty() || unpacked_bytes < self.config.unpacked_bytes_max)
            && let Some(fetched) = self.fetcher.buffered.get_mut(index)
        {
            let position = self.positions.get_mut(&fetched.partition);
            let Some(position) = position.filter(|position| position.offset == Some(fetched.fetch_offset))
            else {
                self.fetcher.buffered.remove(index);
                continue;
            };
            if position.paused {
                index += 1;
                continue;
            }
            fetched.batch_bytes_max = self.config.unpacked_bytes_max;
            let earlier = out.len();
            let taken = fetched.take(count_max - earlier, &mut out);
            if let Ok(Some(bytes)) = taken {
                unpacked_bytes += bytes;
                position.offset = Some(fetched.fetch_offset);
                position.leader_epoch = fetched.leader_epoch;
                if let Some(tracker) = &self.tracker {
                    tracker.on_read(&fetched.partition, &mut out[earlier..], position);
                }
                if let Some(events) = &mut self.log_events
                    && fetched.events != LogEvents::default()
                {
                    events
                        .entry(fetched.partition.clone())
                        .or_default()
                        .add(std::mem::take(&mut fetched.events));
                }
                if !fetched.is_used_up() {
                    continue;
                }
            }
            // The positions are already past the records in `out`, so the application must get them. The next poll fails.
            if taken.is_err() && !out.is_empty() {
                break;
            }
            self.fetcher.buffered.remove(index);
            taken?;
        }
        Ok(out)
    }

    /// What the consumer has done so far, and what it holds now. `unsubscribe` keeps the counts.
    pub fn metrics(&self) -> ConsumerMetrics {
        ConsumerMetrics {
            records_lag_max: self.positions.keys().filter_map(|partition| self.lag(partition)).max(),
            buffered_bytes: self.fetcher.buffered.iter().map(fetched::Fetched::size).sum(),
            assigned_partitions: self.positions.len(),
            ..self.fetcher.meter.counts().clone()
        }
    }

    fn count_consumed(&self, records: &[ConsumerRecord]) {
        let parts = records.iter().flat_map(|record| record.key.iter().chain(&record.value));
        let mut counts = self.fetcher.meter.counts();
        counts.records_consumed_total += records.len() as u64;
        counts.bytes_consumed_total += parts.map(|bytes| bytes.len() as u64).sum::<u64>();
    }

    fn handle_errors(&mut self, errors: Vec<PartitionError>) -> Result<(), Error> {
        for PartitionError { partition, fetch_offset, code, divergence } in errors {
            if self.position(&partition) != Some(fetch_offset) {
                continue;
            }
            match code {
                ErrorCode::OffsetOutOfRange => {
                    let outcome = self.reset(&partition, fetch_offset, divergence);
                    self.track_positions();
                    outcome?;
                }
                ErrorCode::TopicAuthorizationFailed => {
                    return Err(Error::Broker(code, None).naming_topic(&partition.topic));
                }
                ErrorCode::CorruptMessage => return Err(Error::Broker(code, None)),
                _ => self.fetcher.retry(&partition, code),
            }
        }
        Ok(())
    }
}

impl fmt::Debug for Consumer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Consumer")
            .field("group_id", &self.config.group_id)
            .field("subscription", &self.subscription)
            .field("assignment", &self.positions.keys())
            .finish_non_exhaustive()
    }
}

fn committable(positions: &BTreeMap<TopicPartition, Position>) -> BTreeMap<TopicPartition, Committed> {
    let known = positions.iter().filter_map(|(partition, position)| {
        let metadata = String::new();
        let committed = Committed { offset: position.offset?, leader_epoch: position.leader_epoch, metadata };
        Some((partition.clone(), committed))
    });
    known.collect()
}

/// Exposes the functions that decode untrusted input to the fuzz tests.
#[cfg(test)]
pub(crate) mod fuzzed {
    pub use super::assignor::{Assignor, Claim, Member, assigned, assignment, claim, subscription};
    pub use super::fetched::Fetched;
}
