//! The log cleaner of a shard: it finds the compacted logs that are due, and cleans one at a time. The reads, writes and
//! syncs of a pass run on a worker. A shard without compacted logs has no timer for this.
//!
//! Idle -> AwaitsPermit -> Cleaning -> Idle.

mod pass;
mod permits;
mod search;
mod settings;

use std::collections::{BTreeMap, BTreeSet};

use actor::message::PermitMessage;
use actor::metrics::CleanerMetrics;
use types::TopicIdPartition;

use super::{Shard, Turn};
use crate::partition::Partition;

#[derive(Default)]
enum State {
    #[default]
    Idle,
    AwaitsPermit,
    Cleaning(Box<pass::Pass>),
}

#[derive(Default)]
pub(crate) struct Cleaner {
    settings: settings::Settings,
    state: State,
    /// The partitions whose `cleanup.policy` contains `compact`.
    compacted: BTreeSet<TopicIdPartition>,
    /// Partitions whose last pass had more keys than memory. They are due whatever their dirty ratio is.
    unfinished: BTreeSet<TopicIdPartition>,
    /// Partitions with a damaged batch, each with its dirty bytes. They are not cleaned until the next start.
    uncleanable: BTreeMap<TopicIdPartition, u64>,
    /// The partitions that the last search found due. The most urgent one is last.
    due: Vec<TopicIdPartition>,
    /// Monotonic times in microseconds.
    next_search_us: u64,
    last_run_us: Option<u64>,
    /// Used by shard 0 only.
    permits: permits::Permits,
    metrics: CleanerMetrics,
}

impl Cleaner {
    /// Must be called when a partition is added or gets a new configuration.
    pub fn on_configured(&mut self, partition: &Partition) {
        match partition.config.cleanup_policy.compact {
            true => drop(self.compacted.insert(partition.id)),
            false => self.forget(&partition.id),
        }
    }

    pub fn forget(&mut self, id: &TopicIdPartition) {
        self.compacted.remove(id);
        self.unfinished.remove(id);
        self.uncleanable.remove(id);
    }

    /// When to call `run_cleaner`, in monotonic microseconds.
    pub fn next_deadline(&self) -> Option<u64> {
        match &self.state {
            State::Idle => self.has_work().then_some(self.next_search_us),
            State::AwaitsPermit => None,
            State::Cleaning(pass) => pass.next_deadline(),
        }
    }

    fn has_work(&self) -> bool {
        !self.compacted.is_empty() && self.settings.threads > 0
    }
}

impl Shard {
    /// Called at the end of each turn.
    pub(crate) fn run_cleaner(&mut self, turn: &mut Turn) {
        if self.cleaner.next_deadline().is_some_and(|due| due <= turn.now.monotonic_us) {
            self.cleaner.last_run_us = Some(turn.now.monotonic_us);
            match self.cleaner.state {
                State::Idle => self.search_logs_to_clean(turn),
                _ => self.continue_pass(turn),
            }
        }
        while matches!(self.cleaner.state, State::Idle) && !self.cleaner.due.is_empty() {
            self.cleaner.state = State::AwaitsPermit;
            self.send_to_permits(turn, PermitMessage::Request);
        }
    }

    /// Ends all cleaning for a shutdown, which does not wait for the worker. Closing a log removes the files of its pass.
    pub(crate) fn stop_cleaner(&mut self) {
        self.cleaner = Cleaner::default();
    }

    pub(crate) fn cleaner_metrics(&self, turn: &Turn) -> CleanerMetrics {
        let mut metrics = self.cleaner.metrics.clone();
        match self.cleaner.last_run_us.filter(|_| self.cleaner.has_work()) {
            Some(last_us) => metrics.since_last_run_ms = turn.now.monotonic_us.saturating_sub(last_us) / 1000,
            None => (metrics.max_dirty_percent, metrics.max_compaction_delay_ms) = (0, 0),
        }
        for index in self.logs.directories.indexes() {
            let is_here = |id| self.partitions.get(id).is_some_and(|partition| partition.directory == index);
            let here = self.cleaner.uncleanable.iter().filter(|(id, _)| is_here(id));
            let sums = here.fold((0, 0), |(count, all), (_, bytes)| (count + 1, all + bytes));
            metrics.uncleanable.insert(self.logs.directories.at(index).directory.path().to_owned(), sums);
        }
        metrics
    }
}
