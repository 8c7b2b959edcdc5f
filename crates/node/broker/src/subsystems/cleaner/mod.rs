//! A shard's log cleaner. It finds the compacted logs that are due for cleaning and cleans them one at a time. The
//! reads, writes and syncs of a pass run on a worker thread. A shard with no compacted logs sets no cleaner timer.
//!
//! Idle -> AwaitsPermit -> Cleaning -> Idle.

mod pass;
mod permits;
mod search;
mod settings;

use std::collections::{BTreeMap, BTreeSet};

use actor::findings::{Finding, Impact};
use actor::message::PermitMessage;
use actor::metrics::CleanerMetrics;
use types::TopicIdPartition;

use crate::partitions::{Partition, Partitions};
use crate::runtime::{Permits, Turn};
use crate::subsystems::findings::{Check, topic_of};
use crate::subsystems::logs::{Logs, OpenLogs};
use crate::subsystems::remote::Remote;

pub use pass::PassStatus;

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
    /// Partitions whose last pass could not fit all keys in memory. They are due for another pass regardless of their
    /// dirty ratio.
    unfinished: BTreeSet<TopicIdPartition>,
    /// Partitions that contain a corrupt batch, mapped to their number of dirty bytes. They are not cleaned again until
    /// a repair or a restart.
    uncleanable: BTreeMap<TopicIdPartition, u64>,
    /// The partitions that the last search found to need cleaning, ordered with the most urgent last.
    due: Vec<TopicIdPartition>,
    /// When to search for logs to clean next, and when the cleaner last ran, both in monotonic microseconds.
    next_search_us: u64,
    last_run_us: Option<u64>,
    permits: Permits,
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

    pub fn on_repaired(&mut self, id: &TopicIdPartition) {
        self.uncleanable.remove(id);
    }

    /// When to call `run`, in monotonic microseconds.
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

    /// Advances the log cleaner if its deadline has passed. Called at the end of each turn.
    pub fn run(&mut self, turn: &mut Turn, logs: &mut OpenLogs, remote: &Remote) {
        if self.next_deadline().is_some_and(|due| due <= turn.now.monotonic_us) {
            self.last_run_us = Some(turn.now.monotonic_us);
            match self.state {
                State::Idle => self.search_logs_to_clean(turn, logs, remote),
                _ => self.continue_pass(turn, logs, remote),
            }
        }
        while matches!(self.state, State::Idle) && !self.due.is_empty() {
            self.state = State::AwaitsPermit;
            self.send_to_permits(turn, logs, remote, PermitMessage::Request);
        }
    }

    /// Stops cleaning at shutdown, without waiting for the worker. The files of an unfinished pass are removed when its
    /// log is closed.
    pub fn stop(&mut self) {
        *self = Cleaner::default();
    }

    pub fn metrics(&self, turn: &Turn, partitions: &Partitions, logs: &Logs) -> CleanerMetrics {
        let mut metrics = self.metrics.clone();
        match self.last_run_us.filter(|_| self.has_work()) {
            Some(last_us) => metrics.since_last_run_ms = turn.now.monotonic_us.saturating_sub(last_us) / 1000,
            None => (metrics.max_dirty_percent, metrics.max_compaction_delay_ms) = (0, 0),
        }
        for index in logs.directories().indexes() {
            let is_here = |id| partitions.get(id).is_some_and(|partition| partition.directory == index);
            let here = self.uncleanable.iter().filter(|(id, _)| is_here(id));
            let sums = here.fold((0, 0), |(count, all), (_, bytes)| (count + 1, all + bytes));
            metrics.uncleanable.insert(logs.directories().at(index).directory.path().to_owned(), sums);
        }
        metrics
    }

    pub fn add_findings(&self, check: &mut Check, partitions: &Partitions) {
        let uncleanable = self.uncleanable.keys().filter_map(|id| partitions.get(id));
        // Damage has a finding of its own.
        for partition in uncleanable.filter(|partition| !partition.log.stored.has_damage()) {
            let broker = partition.replica.node;
            let directory = partition.log.stored.directory().display();
            let finding = Finding {
                subject: topic_of(partition),
                impact: Impact::Warning,
                summary: format!("{} is no longer compacted on broker {broker}, and grows", partition.name()),
                cause: "the cleaner has found a batch whose records it cannot read".to_owned(),
                evidence: format!("{directory} has {} bytes", partition.log.stored.size()),
                remedy: format!(
                    "if other replicas are in sync, stop broker {broker}, move that directory out of its log \
                     directory, and start it again. Before the stop"
                ),
                command: format!("barnabas broker maintenance {broker} --until-restart"),
            };
            check.add("log_uncleanable", finding);
        }
    }
}
