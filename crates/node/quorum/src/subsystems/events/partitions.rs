//! Summarizes the changes of partitions. One fault changes thousands of partitions in many batches, so the changes of
//! one second become one event of each kind, with a count and a few examples.

use std::collections::{BTreeMap, BTreeSet};

use actor::cluster_event::{ClusterEvent, EventKind};
use metadata::image::{LeaderRecoveryState, NO_LEADER, Partition};
use protocol::Str;

const WINDOW_US: u64 = 1_000_000;
const EXAMPLES_MAX: usize = 3;

#[derive(Debug, Default)]
pub(super) struct PartitionChanges {
    summaries: BTreeMap<EventKind, Summary>,
    due_us: Option<u64>,
    count: u64,
}

#[derive(Debug, Default)]
struct Summary {
    partitions: BTreeSet<(Str, i32)>,
    examples: Vec<Example>,
    /// The brokers that have left or joined an ISR, or have become or ceased to be a leader.
    brokers: BTreeSet<i32>,
    /// The number of its latest change. A broker that joins an ISR and leaves it must be reported in that order.
    latest: u64,
}

#[derive(Debug)]
struct Example {
    partition: (Str, i32),
    /// The leader before the first change of the summary's kind, and after each one.
    leaders: Vec<i32>,
    /// After the latest change of any kind.
    in_sync_replicas: Vec<i32>,
}

impl PartitionChanges {
    pub fn add(&mut self, id: (&Str, i32), before: &Partition, after: &Partition) {
        self.count += 1;
        // A reassignment adds and removes replicas on purpose.
        let left = difference(&before.in_sync_replicas, &after.in_sync_replicas);
        let left: Vec<i32> = left.filter(|id| after.replicas.contains(id)).collect();
        let joined = difference(&after.in_sync_replicas, &before.in_sync_replicas);
        let joined: Vec<i32> = joined.filter(|id| !before.adding_replicas.contains(id)).collect();
        self.note(EventKind::IsrShrunk, id, &left, before, after);
        self.note(EventKind::IsrExpanded, id, &joined, before, after);
        if before.leader != after.leader {
            let (kind, broker) = match after.leader {
                NO_LEADER => (EventKind::PartitionsOffline, before.leader),
                leader if is_unclean(before, after) => (EventKind::UncleanElection, leader),
                leader => (EventKind::LeadersMoved, leader),
            };
            self.note(kind, id, &[broker], before, after);
        }
        for summary in self.summaries.values_mut() {
            if let Some(example) = summary.example(id) {
                example.in_sync_replicas.clone_from(&after.in_sync_replicas);
            }
        }
    }

    fn note(
        &mut self,
        kind: EventKind,
        id: (&Str, i32),
        brokers: &[i32],
        before: &Partition,
        after: &Partition,
    ) {
        if brokers.is_empty() {
            return;
        }
        let summary = self.summaries.entry(kind).or_default();
        summary.brokers.extend(brokers);
        summary.latest = self.count;
        let partition = (id.0.clone(), id.1);
        if summary.partitions.insert(partition.clone()) && summary.examples.len() < EXAMPLES_MAX {
            summary.examples.push(Example { partition, leaders: Vec::new(), in_sync_replicas: Vec::new() });
        }
        if let Some(example) = summary.example(id) {
            example.leaders.extend([before.leader, after.leader]);
            example.leaders.dedup();
        }
    }

    /// Whether the window has ended. The first call after a change opens it.
    pub fn is_due(&mut self, now_us: u64) -> bool {
        !self.summaries.is_empty() && *self.due_us.get_or_insert(now_us.saturating_add(WINDOW_US)) <= now_us
    }

    pub fn into_events(self) -> impl Iterator<Item = ClusterEvent> {
        let mut summaries = Vec::from_iter(self.summaries);
        summaries.sort_by_key(|(_, summary)| summary.latest);
        summaries.into_iter().map(|(kind, summary)| ClusterEvent::new(kind, summary.text(kind), Vec::new()))
    }
}

fn difference<'a>(all: &'a [i32], without: &'a [i32]) -> impl Iterator<Item = i32> {
    all.iter().copied().filter(|id| !without.contains(id))
}

/// Whether the new leader may lack records that another replica has. The recovery state alone does not tell, because it
/// stays set if a clean election follows before the leader has cleared it.
pub fn is_unclean(before: &Partition, after: &Partition) -> bool {
    after.leader != NO_LEADER
        && after.leader != before.leader
        && after.leader_recovery_state == LeaderRecoveryState::Recovering
        && after.replicas.len() > 1
        && !before.in_sync_replicas.contains(&after.leader)
        && !before.eligible_leader_replicas.contains(&after.leader)
}

impl Example {
    fn text(&self, kind: EventKind) -> String {
        let (topic, index) = &self.partition;
        match kind {
            EventKind::IsrShrunk | EventKind::IsrExpanded => {
                format!("{topic}-{index} (ISR now {:?})", self.in_sync_replicas)
            }
            EventKind::PartitionsOffline => format!("{topic}-{index}"),
            _ => {
                let name = |id: &i32| if *id == NO_LEADER { "none".to_owned() } else { id.to_string() };
                let leaders: Vec<String> = self.leaders.iter().map(name).collect();
                format!("{topic}-{index} ({})", leaders.join(" to "))
            }
        }
    }
}

impl Summary {
    fn example(&mut self, (topic, index): (&Str, i32)) -> Option<&mut Example> {
        self.examples.iter_mut().find(|one| one.partition.1 == index && one.partition.0 == *topic)
    }

    fn text(&self, kind: EventKind) -> String {
        let ids: Vec<String> = self.brokers.iter().map(i32::to_string).collect();
        let brokers = format!("{} {}", if ids.len() == 1 { "broker" } else { "brokers" }, ids.join(", "));
        let count = self.partitions.len();
        let partitions = text::plural(count, "partition");
        let what = match kind {
            EventKind::IsrShrunk => format!("{brokers} left the ISR of {partitions}"),
            EventKind::IsrExpanded => format!("{brokers} joined the ISR of {partitions}"),
            EventKind::PartitionsOffline => {
                format!("{partitions} of {brokers} went offline, without a leader")
            }
            EventKind::UncleanElection => {
                format!("unclean election of {brokers} in {partitions}, which may lose acknowledged records")
            }
            _ => format!("the leadership of {partitions} moved to {brokers}"),
        };
        let examples: Vec<String> = self.examples.iter().map(|example| example.text(kind)).collect();
        let examples = examples.join(", ");
        match count - self.examples.len() {
            0 => format!("{what}: {examples}"),
            more => format!("{what}: {examples} and {more} more"),
        }
    }
}
