//! Determines where a consumer starts reading: at its group's committed offset or, failing that, according to
//! `auto.offset.reset`. Lookups run as background tasks, so they continue after `poll` returns and do not hold up other
//! partitions.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use protocol::ErrorCode;
use tokio::task::{Id, JoinError};
use tokio::time::Instant;
use types::{NodeId, TopicPartition};

use super::offsets::{self, Committed, EARLIEST, LATEST, Listed};
use super::validation::Divergence;
use super::{Consumer, OffsetReset};
use crate::boxed::boxed;
use crate::{Error, background};

#[derive(Clone, Debug, Default)]
pub struct Position {
    /// The offset of the next record to return, or `None` until it has been looked up.
    pub offset: Option<i64>,
    /// The leader epoch of the batch before `offset`.
    pub leader_epoch: Option<i32>,
    /// The timestamp to start at, or `LATEST` or `EARLIEST`. It overrides the committed offset.
    pub reset: Option<i64>,
    pub paused: bool,
    pub lookup: Lookup,
    /// Number of consecutive checks by `warn_leaderless` that found no leader.
    leaderless: u32,
    /// Number of consecutive lookups by time that have failed.
    failed_lookups: u32,
    /// Why the last of them has failed.
    pub lookup_error: Option<Error>,
    /// The offset that was out of range, while `auto.offset.reset` looks up the next one.
    pub out_of_range: Option<i64>,
    /// Where the leader's log diverges, while the position waits for the application to seek.
    pub truncated_to: Option<i64>,
}

/// The consumer has left a position because the partition's log no longer has it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PositionReset {
    /// The offset that the consumer wanted to read.
    pub from: i64,
    /// The offset at which it continues. If that is greater, the records in between were not read.
    pub to: i64,
    /// The topic was deleted and created again, so the two offsets belong to different logs.
    pub is_topic_recreated: bool,
}

/// The progress of looking up the offset at which to start reading a partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Lookup {
    #[default]
    Due,
    /// The task with this id is performing the lookup. A result from any other task is stale, because the application
    /// has since moved the position, or the partition has belonged to another member in between.
    Running(Id),
    /// The last lookup failed. The next one is due at this time.
    DueAt(Instant),
}

/// The result of a lookup task.
pub enum LookupResult {
    Committed(Result<BTreeMap<TopicPartition, Committed>, Error>),
    Listed(Listed),
}

impl Consumer {
    /// Returns the first reset of each partition since the last call, as when retention has deleted unread records.
    /// With `auto.offset.reset=none`, `poll` returns an error instead.
    pub fn take_resets(&mut self) -> BTreeMap<TopicPartition, PositionReset> {
        std::mem::take(&mut self.resets)
    }

    /// The offset from which a new leader has lost records that this consumer has read. With `auto.offset.reset=none`,
    /// `poll` then fails with `OffsetOutOfRange` until the application seeks, usually to this offset.
    pub fn truncation_offset(&self, partition: &TopicPartition) -> Option<i64> {
        self.positions.get(partition)?.truncated_to
    }

    /// Handles finished offset lookups, and starts those that are due.
    pub(super) fn find_positions(&mut self) -> Result<(), Error> {
        while let Some(ended) = self.lookups.try_join_next_with_id() {
            self.handle_lookup(ended)?;
        }
        let now = Instant::now();
        let mut without_reset = Vec::new();
        let mut by_leader: BTreeMap<Option<NodeId>, Vec<_>> = BTreeMap::new();
        for (partition, position) in self.positions.iter().filter(|(_, position)| position.offset.is_none()) {
            match (position.lookup, position.reset) {
                (Lookup::Running(_), _) => {}
                (Lookup::DueAt(time), _) if time > now => {}
                (_, None) => without_reset.push(partition.clone()),
                (_, Some(time)) => {
                    by_leader
                        .entry(self.cluster.known_leader(partition))
                        .or_default()
                        .push((partition.clone(), time));
                }
            }
        }
        if !without_reset.is_empty() {
            self.look_up_committed(without_reset);
        }
        // A task for each leader, so that a slow one does not delay the others.
        for wanted in by_leader.into_values() {
            self.look_up_listed(wanted);
        }
        Ok(())
    }

    /// Warns once about each partition that has had no leader for longer than an election takes. Must be
    /// called every `LEADER_CHECK_INTERVAL`.
    pub(super) fn warn_leaderless(&mut self) {
        for (partition, position) in &mut self.positions {
            let Some(topic) = self.cluster.known_topic(&partition.topic) else { continue };
            let Some(found) = topic.partition(partition.partition) else { continue };
            position.leaderless =
                if found.leader.is_some() { 0 } else { position.leaderless.saturating_add(1) };
            if position.leaderless == 2 {
                let text = format!("[Consumer] partition {partition} has no leader and cannot be read");
                (self.cluster.config().warn)(&text);
            }
        }
    }

    /// Moves a position that is not in the leader's log: to where the log was truncated, or by `auto.offset.reset`.
    pub(super) fn reset(
        &mut self,
        partition: &TopicPartition,
        offset: i64,
        divergence: Option<Divergence>,
    ) -> Result<(), Error> {
        let truncated_to = divergence.map(Divergence::offset);
        let Some(position) = self.positions.get_mut(partition) else { return Ok(()) };
        let cause = match divergence {
            Some(divergence) => divergence.describe(partition, offset),
            None => format!("Fetch position {offset} is out of range for partition {partition}"),
        };
        let Some(reset) = reset_of(self.config.offset_reset) else {
            // After a truncation the position stays, so that each poll fails until the application seeks.
            position.offset = truncated_to.map(|_| offset);
            match divergence {
                Some(Divergence::Truncated(end)) => position.truncated_to = Some(end),
                Some(Divergence::Recreated) => {}
                None => self.fetcher.forget(partition),
            }
            let text = format!("{cause}, and no reset policy is configured");
            return Err(Error::Broker(ErrorCode::OffsetOutOfRange, Some(text)));
        };
        position.offset = truncated_to;
        position.leader_epoch = None;
        self.fetcher.forget(partition);
        let remedy = match truncated_to {
            Some(to) => {
                let is_topic_recreated = matches!(divergence, Some(Divergence::Recreated));
                self.resets.entry(partition.clone()).or_insert(PositionReset {
                    from: offset,
                    to,
                    is_topic_recreated,
                });
                "Reading continues there"
            }
            None => {
                position.out_of_range = Some(offset);
                position.reset = Some(reset);
                "Resetting the offset by auto.offset.reset"
            }
        };
        (self.cluster.config().warn)(&format!("{cause}. {remedy}."));
        Ok(())
    }

    fn look_up_committed(&mut self, partitions: Vec<TopicPartition>) {
        let group = self.group.clone();
        let cluster = self.cluster.clone();
        let wanted = partitions.clone();
        let task = self.lookups.spawn(boxed(async move {
            LookupResult::Committed(match group {
                Some(group) => {
                    background::call(&cluster, async move { group.committed(&wanted).await }).await
                }
                None => Ok(BTreeMap::new()),
            })
        }));
        self.set_running(task.id(), &partitions);
    }

    fn look_up_listed(&mut self, wanted: Vec<(TopicPartition, i64)>) {
        let (cluster, isolation) = (self.cluster.clone(), self.config.isolation_level);
        let partitions: Vec<TopicPartition> = wanted.iter().map(|(partition, _)| partition.clone()).collect();
        let task = async move {
            LookupResult::Listed(offsets::list_within(&cluster, isolation, &wanted, Duration::ZERO).await)
        };
        let task = self.lookups.spawn(boxed(task));
        self.set_running(task.id(), &partitions);
    }

    fn set_running(&mut self, task: Id, partitions: &[TopicPartition]) {
        for partition in partitions {
            if let Some(position) = self.positions.get_mut(partition) {
                position.lookup = Lookup::Running(task);
            }
        }
    }

    /// Handles the result of an offset lookup task.
    pub(super) fn handle_lookup(
        &mut self,
        ended: Result<(Id, LookupResult), JoinError>,
    ) -> Result<(), Error> {
        let outcome = match ended {
            Ok((task, LookupResult::Committed(committed))) => self.handle_committed(task, committed),
            Ok((task, LookupResult::Listed(listed))) => self.handle_listed(task, listed),
            // The task's runtime shut down before the task produced a result, so the lookup has to be repeated.
            Err(error) => self.handle_listed(error.id(), Listed::new()),
        };
        self.track_positions();
        outcome
    }

    fn handle_committed(
        &mut self,
        task: Id,
        committed: Result<BTreeMap<TopicPartition, Committed>, Error>,
    ) -> Result<(), Error> {
        let committed = match committed {
            Ok(committed) => committed,
            Err(error) => return self.retry_later(task, error),
        };
        let reset = reset_of(self.config.offset_reset);
        let mut without_policy = Vec::new();
        for (partition, position) in awaiting(&mut self.positions, task) {
            position.lookup = Lookup::Due;
            match (committed.get(partition), reset) {
                (Some(committed), _) => {
                    position.offset = Some(committed.offset);
                    position.leader_epoch = committed.leader_epoch;
                    self.fetcher.validate_again(partition);
                }
                (None, Some(reset)) => position.reset = Some(reset),
                (None, None) => without_policy.push(partition.clone()),
            }
        }
        match without_policy.is_empty() {
            true => Ok(()),
            false => Err(Error::NoOffset(without_policy)),
        }
    }

    /// Schedules a retry of a failed offset lookup. Returns the error if the application has to handle it.
    fn retry_later(&mut self, task: Id, error: Error) -> Result<(), Error> {
        let is_rejoining =
            self.subscription.is_group() && self.group.as_ref().is_some_and(|group| group.needs_join());
        tracing::debug!(target: "client", group = self.config.group_id.as_deref(), %error, "lookup of committed offsets failed");
        let due_again = Lookup::DueAt(Instant::now() + self.cluster.config().retry_backoff);
        let mut is_awaited = false;
        for (_, position) in awaiting(&mut self.positions, task) {
            position.lookup = due_again;
            is_awaited = true;
        }
        match is_awaited && !is_rejoining && !error.is_retriable() {
            true => Err(error),
            false => Ok(()),
        }
    }

    fn handle_listed(&mut self, task: Id, mut listed: Listed) -> Result<(), Error> {
        let mut outcome = Ok(());
        for (partition, position) in awaiting(&mut self.positions, task) {
            position.lookup = Lookup::Due;
            position.lookup_error = None;
            match listed.remove(partition) {
                // No record is at or after the requested timestamp, so start at the end of the log.
                Some(Ok(listed)) if listed.offset < 0 => position.reset = Some(LATEST),
                Some(Ok(listed)) => {
                    position.offset = Some(listed.offset);
                    position.failed_lookups = 0;
                    if let Some(from) = position.out_of_range.take() {
                        let reset = PositionReset { from, to: listed.offset, is_topic_recreated: false };
                        self.resets.entry(partition.clone()).or_insert(reset);
                    }
                    // The end of a log can be lost before the first record arrives.
                    if position.reset.take() == Some(LATEST) && listed.leader_epoch >= 0 {
                        position.leader_epoch = Some(listed.leader_epoch);
                    }
                }
                Some(Err(error)) if !error.is_retriable() => {
                    outcome = Err(error.naming_topic(&partition.topic))
                }
                failed => {
                    position.lookup_error = failed.and_then(Result::err);
                    let error = position.lookup_error.as_ref().map(tracing::field::display);
                    tracing::debug!(target: "client", %partition, error, "retrying offset lookup");
                    let backoff = self.cluster.config().backoff(position.failed_lookups);
                    position.lookup = Lookup::DueAt(Instant::now() + backoff);
                    position.failed_lookups = position.failed_lookups.saturating_add(1);
                }
            }
        }
        outcome
    }
}

/// The positions that are waiting for the offset lookup in `task`.
fn awaiting(
    positions: &mut BTreeMap<TopicPartition, Position>,
    task: Id,
) -> impl Iterator<Item = (&TopicPartition, &mut Position)> {
    positions.iter_mut().filter(move |(_, position)| position.lookup == Lookup::Running(task))
}

/// Returns where to start when there is no committed offset, as a timestamp, `LATEST` or `EARLIEST`. Returns `None` if
/// a missing offset should be an error.
pub fn reset_of(reset: OffsetReset) -> Option<i64> {
    match reset {
        OffsetReset::Earliest => Some(EARLIEST),
        OffsetReset::Latest => Some(LATEST),
        OffsetReset::By(age) => {
            let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
            i64::try_from(now.saturating_sub(age).as_millis()).ok()
        }
        OffsetReset::None => None,
    }
}
