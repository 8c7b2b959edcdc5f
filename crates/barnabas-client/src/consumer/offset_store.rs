//! `enable.auto.offset.store=false`: the application marks records as done, and commits cover only those. The consumer
//! tracks a partition from its assignment until it releases the partition to the group, and no later mark counts.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::watch;
use types::TopicPartition;

use super::commits::{Commit, Occasion, Offsets, Source};
use super::group::Group;
use super::positions::Position;
use super::unfinished::Unfinished;
use super::{Consumer, ConsumerConfig};
use crate::metrics::Meter;
use crate::{Cluster, ConsumerMetrics, ConsumerRecord, Error, background};

/// The most runs of unfinished records in all partitions, which take about 25 MiB.
pub(super) const RUNS_MAX: usize = if cfg!(test) { 16 } else { 1 << 18 };

/// The time between two searches for records that stay unfinished.
const STALL_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Marks a consumer's records as done, in any order and from any task. A commit stops at each partition's first record
/// that is not done. [`Consumer::offset_store`] returns it, and clones are cheap.
///
/// ```no_run
/// # use barnabas_client::*;
/// # async fn handle(_: &ConsumerRecord) {}
/// # async fn example(mut consumer: Consumer) -> Result<(), Error> {
/// let store = consumer.offset_store()?;
/// loop {
///     let record = consumer.recv().await?;
///     let store = store.clone();
///     tokio::spawn(async move {
///         handle(&record).await;
///         store.mark_done(&record);
///     });
/// }
/// # }
/// ```
#[derive(Clone)]
pub struct OffsetStore(Arc<Shared>);

struct Shared {
    cluster: Cluster,
    state: Mutex<State>,
    /// Held from reading the offsets until the broker has answered, so that commits arrive in the order of their offsets.
    turn: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct State {
    partitions: BTreeMap<TopicPartition, Unfinished>,
    /// The sum of `Unfinished::run_count`.
    run_count: usize,
    /// None before the first assignment, and while the store is closed.
    owner: Option<Owner>,
    /// Whether the application has asked for the handle or has auto-commit. Otherwise it commits offsets of its own.
    is_in_use: bool,
    /// From the start of a close or `unsubscribe` until the next assignment.
    is_closed: bool,
    /// Closes when the last `Consumer::commit` or `commit_async` has ended, and with it all those before it.
    consumer_commit: Option<watch::Receiver<()>>,
}

/// The membership to which the partitions belong.
#[derive(Clone)]
pub(super) struct Owner {
    pub group: Arc<Group>,
    /// `Group::known_losses` at the assignment. None if the application has assigned the partitions.
    pub losses: Option<u64>,
    pub meter: Meter<ConsumerMetrics>,
}

impl OffsetStore {
    /// Marks a record as done. Pass the record that the consumer has returned, or a clone, with its `topic` untouched.
    /// Every record needs its own mark, also one that you skip.
    ///
    /// Returns false if the mark has no effect: the record is already marked, or it will be delivered again because of a
    /// rebalance, a seek or the end of the consumer.
    pub fn mark_done(&self, record: &ConsumerRecord) -> bool {
        let partition = TopicPartition { topic: Arc::clone(&record.topic), partition: record.partition };
        self.state().change(&partition, |unfinished| unfinished.mark_done(record)).unwrap_or(false)
    }

    /// Commits what is done in the partitions that the consumer still has, and waits for the outcome. It needs no `poll`,
    /// and works while a stream borrows the consumer. Retries and errors are those of [`Consumer::commit`]. It also fails
    /// once the consumer begins to close or is dropped, and from `unsubscribe` until the next assignment. It comes after
    /// the consumer's earlier commits, and sends what is done by then.
    ///
    /// This method is cancel safe. If its future is dropped, the commit may still happen.
    pub async fn commit(&self) -> Result<(), Error> {
        let owner = self.state().owner.clone();
        let Some(Owner { group, meter, .. }) = owner else {
            return if self.state().is_closed { Err(consumer_has_left()) } else { Ok(()) };
        };
        let earlier = self.state().consumer_commit.clone();
        let commit = Commit::new(Arc::clone(&group), Occasion::Call, meter, Some(self.clone()));
        // Not aborted with this future, because the commit must keep its turn while its request is in flight.
        let task = background::spawn(&self.0.cluster, async move {
            if let Some(mut earlier) = earlier {
                let _ = earlier.changed().await;
            }
            commit.run(&Source::Done).await
        });
        let has_sent = task.await.map_err(|error| Error::Disconnected(error.to_string().into()))??;
        // The commit also finds no offsets if the consumer has left in the meantime.
        if has_sent || self.state().owner_in(&group).is_some() { Ok(()) } else { Err(consumer_has_left()) }
    }

    /// Makes later calls of `commit` wait until the result is dropped. The turn cannot do that, because a commit gives
    /// it up between its attempts.
    pub(super) fn hold_later_commits(&self) -> watch::Sender<()> {
        let (sender, receiver) = watch::channel(());
        self.state().consumer_commit = Some(receiver);
        sender
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) async fn turn(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.0.turn.lock().await
    }

    /// The offsets that a member of `group` may commit now.
    pub(super) fn committable(&self, group: &Arc<Group>) -> Result<Offsets, Error> {
        let state = self.state();
        let Some(owner) = state.owner_in(group) else {
            return Ok(Offsets::new());
        };
        let offsets = state.offsets();
        // The consumer drops lost partitions only at its next poll.
        if let Some(losses) = owner.losses
            && !offsets.is_empty()
        {
            group.check_no_loss_since(losses)?;
        }
        Ok(offsets)
    }
}

impl fmt::Debug for OffsetStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OffsetStore").finish_non_exhaustive()
    }
}

impl State {
    fn change<T>(
        &mut self,
        partition: &TopicPartition,
        change: impl FnOnce(&mut Unfinished) -> T,
    ) -> Option<T> {
        let unfinished = self.partitions.get_mut(partition)?;
        self.run_count -= unfinished.run_count();
        let outcome = change(unfinished);
        self.run_count += unfinished.run_count();
        Some(outcome)
    }

    fn retain(&mut self, is_kept: impl Fn(&TopicPartition) -> bool) {
        self.partitions.retain(|partition, _| is_kept(partition));
        self.run_count = self.partitions.values().map(Unfinished::run_count).sum();
    }

    fn offsets(&self) -> Offsets {
        let all = self.partitions.iter();
        all.filter_map(|(partition, unfinished)| Some((partition.clone(), unfinished.committable()?)))
            .collect()
    }

    fn owner_in(&self, group: &Arc<Group>) -> Option<&Owner> {
        self.owner.as_ref().filter(|owner| Arc::ptr_eq(&owner.group, group))
    }
}

fn consumer_has_left() -> Error {
    let text = "The offsets were not committed, because the consumer is closed or has unsubscribed.";
    Error::Config(text.to_owned())
}

/// The consumer's end of an `OffsetStore`. Dropping it closes the store.
pub(super) struct Tracker {
    pub store: OffsetStore,
    /// The first unfinished offset of each partition, and since when it is that. None once the user is warned of it.
    stalls: BTreeMap<TopicPartition, (i64, Option<Instant>)>,
    stalls_checked: Instant,
    is_full: bool,
}

impl Tracker {
    pub fn new(cluster: &Cluster, config: &ConsumerConfig) -> Option<Tracker> {
        if config.auto_offset_store || config.group_id.is_none() {
            return None;
        }
        let state = Mutex::new(State { is_in_use: config.auto_commit, ..State::default() });
        let store =
            OffsetStore(Arc::new(Shared { cluster: cluster.clone(), state, turn: Default::default() }));
        Some(Tracker { store, stalls: BTreeMap::new(), stalls_checked: Instant::now(), is_full: false })
    }

    /// Begins a new ownership of these partitions.
    pub fn add(&self, partitions: &[TopicPartition], owner: Owner) {
        let mut state = self.store.state();
        for partition in partitions {
            let earlier = state.partitions.insert(partition.clone(), Unfinished::new(&partition.topic));
            state.run_count -= earlier.map_or(0, |earlier| earlier.run_count());
        }
        state.owner = Some(owner);
        state.is_closed = false;
    }

    /// Ends the ownership of all partitions, and makes commits fail until the next `add`.
    pub fn close(&self) {
        let mut state = self.store.state();
        state.retain(|_| false);
        // Without the owner, a handle keeps no connection to the coordinator open.
        state.owner = None;
        state.is_closed = true;
    }

    /// A program from rdkafka may expect that a mark covers the earlier records.
    pub fn warn_of_gap(&self) {
        let first_gap = |(partition, unfinished): (&TopicPartition, &Unfinished)| {
            Some((partition.clone(), unfinished.first_gap()?))
        };
        let gap = self.store.state().partitions.iter().find_map(first_gap);
        if let Some((partition, offset)) = gap {
            (self.store.0.cluster.config().warn)(&format!(
                "The record at offset {offset} of {partition} was not marked as done, so the marked records after it will be delivered again too."
            ));
        }
    }

    /// Ends the ownership of all other partitions.
    pub fn retain(&self, is_kept: impl Fn(&TopicPartition) -> bool) {
        self.store.state().retain(is_kept);
    }

    pub fn on_seek(&self, partition: &TopicPartition, position: &Position) {
        self.store
            .state()
            .change(partition, |unfinished| unfinished.on_seek(position.offset, position.leader_epoch));
    }

    pub fn on_read(&self, partition: &TopicPartition, records: &mut [ConsumerRecord], position: &Position) {
        let Some(offset) = position.offset else { return };
        self.store
            .state()
            .change(partition, |unfinished| unfinished.on_read(records, offset, position.leader_epoch));
    }

    /// The offsets up to which all records are done, if the application uses the store.
    pub fn offsets(&self) -> Option<Offsets> {
        let state = self.store.state();
        state.is_in_use.then(|| state.offsets())
    }

    /// Returns the partitions and offsets of the records that have newly held up a commit for `time_limit`.
    fn find_stalls(&mut self, time_limit: Duration) -> Vec<(TopicPartition, i64)> {
        let now = Instant::now();
        if now.duration_since(self.stalls_checked) < STALL_CHECK_INTERVAL {
            return Vec::new();
        }
        self.stalls_checked = now;
        let earlier = std::mem::take(&mut self.stalls);
        let mut found = Vec::new();
        for (partition, unfinished) in &self.store.state().partitions {
            let Some(offset) = unfinished.first_offset() else { continue };
            let known = earlier.get(partition).filter(|(known, _)| *known == offset);
            let mut since = known.map_or(Some(now), |(_, since)| *since);
            if since.take_if(|since| now.duration_since(*since) >= time_limit).is_some() {
                found.push((partition.clone(), offset));
            }
            self.stalls.insert(partition.clone(), (offset, since));
        }
        found
    }
}

impl Drop for Tracker {
    fn drop(&mut self) {
        self.close();
    }
}

impl Consumer {
    /// The handle with which you mark records as done. It needs `group.id` and `enable.auto.offset.store=false`, which
    /// is [`ConsumerConfig::auto_offset_store`]. Automatic commits and `positions` then cover only marked records.
    pub fn offset_store(&self) -> Result<OffsetStore, Error> {
        self.group()?;
        let text = "To mark records as done, set enable.auto.offset.store=false and call offset_store before you read.";
        let tracker = self.tracker.as_ref().ok_or_else(|| Error::Config(text.to_owned()))?;
        tracker.store.state().is_in_use = true;
        Ok(tracker.store.clone())
    }

    /// Whether the consumer may return more records. Warns about records that the application seems to have forgotten.
    pub(super) fn check_unfinished(&mut self) -> bool {
        let Some(tracker) = &mut self.tracker else { return true };
        let (is_in_use, is_full) = {
            let state = tracker.store.state();
            (state.is_in_use, state.run_count >= RUNS_MAX)
        };
        if !is_in_use {
            // This application marks nothing, so it must not be held up.
            if is_full {
                self.tracker = None;
            }
            return true;
        }
        let warn = self.cluster.config().warn;
        for (partition, offset) in tracker.find_stalls(self.config.max_poll_interval) {
            warn(&format!(
                "The record at offset {offset} of {partition} was not marked as done within max.poll.interval.ms, so no later offset is committed. With enable.auto.offset.store=false, call OffsetStore::mark_done for every record."
            ));
        }
        if is_full && !tracker.is_full {
            warn(&format!(
                "At least {RUNS_MAX} records are not marked as done. The consumer returns no more until some are."
            ));
        }
        tracker.is_full = is_full;
        !is_full
    }

    /// Must be called after positions have changed other than by reading or by `move_to`.
    pub(super) fn track_positions(&self) {
        let Some(tracker) = &self.tracker else { return };
        for (partition, position) in &self.positions {
            tracker.on_seek(partition, position);
        }
    }
}
