//! The periodic tasks of the active controller, and their schedule.

use std::collections::BTreeMap;

use protocol::records::metadata::{MetadataRecord, NoOpRecord};

use super::{Controller, Election, Outcome};
use crate::image::NO_LEADER;

/// A task that elects leaders stops after this many records, and runs again after `RERUN_MS`.
const RECORDS_PER_RUN: usize = 1000;
const RERUN_MS: i64 = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Task {
    /// Writes a no-op record to the metadata log, so that every node can tell how far it lags behind.
    WriteNoOp,
    FenceStaleBroker,
    CompleteReassignments,
    BalanceLeaders,
    UncleanElection,
}

/// The deadline and the interval of each task, in milliseconds of the caller's clock.
#[derive(Clone, Debug, Default)]
pub struct Schedule {
    deadlines: BTreeMap<Task, (i64, i64)>,
}

impl Schedule {
    pub fn next_deadline(&self) -> Option<i64> {
        self.deadlines.values().map(|(deadline, _)| *deadline).min()
    }

    /// The tasks that are due. The caller reports the result of each one with `ran`.
    pub fn due(&self, now_ms: i64) -> Vec<Task> {
        self.deadlines
            .iter()
            .filter(|(_, (deadline, _))| *deadline <= now_ms)
            .map(|(task, _)| *task)
            .collect()
    }

    /// Estimates how long the controller was stalled, from how late this task is. Returns 0 unless the task is late by
    /// more than its own interval.
    pub fn blocked_ms(&self, task: Task, now_ms: i64) -> i64 {
        let Some((deadline, interval)) = self.deadlines.get(&task) else { return 0 };
        let late = now_ms.saturating_sub(*deadline);
        if late > *interval { late } else { 0 }
    }

    pub fn ran(&mut self, task: Task, now_ms: i64, more: bool) {
        if let Some((deadline, interval)) = self.deadlines.get_mut(&task) {
            *deadline = now_ms.saturating_add(if more { RERUN_MS } else { *interval });
        }
    }
}

impl Controller {
    /// Creates the schedule when this node becomes the active controller.
    pub fn schedule(&self, now_ms: i64) -> Schedule {
        let file = &self.config.file;
        let balance = file.bool("auto.leader.rebalance.enable");
        let intervals = [
            (Task::WriteNoOp, file.i64("metadata.max.idle.interval.ms")),
            (Task::FenceStaleBroker, self.fence_interval_ms()),
            (Task::CompleteReassignments, self.fence_interval_ms()),
            (
                Task::BalanceLeaders,
                if balance {
                    file.i64("leader.imbalance.check.interval.seconds").saturating_mul(1000)
                } else {
                    0
                },
            ),
            (Task::UncleanElection, file.i64("unclean.leader.election.interval.ms")),
        ];
        let wanted = intervals.into_iter().filter(|(_, interval)| *interval > 0);
        Schedule {
            deadlines: wanted
                .map(|(task, interval)| (task, (now_ms.saturating_add(interval), interval)))
                .collect(),
        }
    }

    /// Runs one task. Returns true if there is more to do.
    pub fn run_task(&mut self, task: Task, now_ms: i64) -> Outcome<bool> {
        match task {
            Task::WriteNoOp => Outcome::atomic(vec![MetadataRecord::NoOp(NoOpRecord::default())], false),
            Task::FenceStaleBroker => self.fence_stale_broker(now_ms),
            Task::CompleteReassignments => self.complete_delayed_reassignments(),
            Task::BalanceLeaders => self.balance_leaders(),
            Task::UncleanElection => self.elect_unclean(),
        }
    }

    fn balance_leaders(&self) -> Outcome<bool> {
        self.elect_all(Election::Preferred, |_| true)
    }

    fn elect_unclean(&self) -> Outcome<bool> {
        self.elect_all(Election::Unclean, |topic| self.unclean_election_enabled(topic))
    }

    fn elect_all(&self, election: Election, wanted: impl Fn(&str) -> bool) -> Outcome<bool> {
        let mut records = Vec::new();
        for topic in self.image().topics.iter() {
            let is_affected = |leader: i32| election == Election::Preferred || leader == NO_LEADER;
            if !topic.partitions.values().any(|partition| is_affected(partition.leader))
                || !wanted(&topic.name)
            {
                continue;
            }
            for (index, partition) in &topic.partitions {
                if records.len() >= RECORDS_PER_RUN {
                    return Outcome::splittable(records, true);
                }
                if election == Election::Preferred {
                    records.extend(self.elect_preferred(topic, *index, partition));
                    continue;
                }
                // Ignore errors. They only mean that no election is needed or that no replica can become the leader.
                records.extend(self.elect(topic, *index, partition, election).unwrap_or_default());
            }
        }
        Outcome::splittable(records, false)
    }
}
