//! The periodic check in which a shard looks for findings. Each check computes all of them again, so a finding ends with
//! its cause, and requests pay nothing. A setting is a finding only while it does harm.

mod cluster_settings;
mod followers;
mod refusals;
mod topics;
mod transactions;

use std::collections::BTreeMap;

use actor::event::DirectoryIndex;
use actor::findings::{Finding, Impact, Subject};
use types::{NodeId, Offset, TopicIdPartition};

pub(crate) use self::refusals::explain_refusal;
use crate::cluster::Cluster;
use crate::partitions::{Partition, Partitions};
use crate::runtime::{Timer, Turn};

/// While clients fail, the check runs more often, so that the cluster is healthy again soon after the remedy.
const RECHECK_MS: i64 = 2000;
const SUBJECTS_PER_KIND_MAX: usize = 20;

/// A state that is a finding only if it lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Condition {
    /// The oldest open transaction begins at this offset.
    OpenTransaction(TopicIdPartition, Offset),
    /// Its producer's last record still has this timestamp.
    IdleTransaction(TopicIdPartition, Offset, i64),
    Behind(TopicIdPartition, NodeId),
    FailedRead(TopicIdPartition),
    /// The look-ahead of an ordered queue is used up, and its slowest key is at this offset.
    BlockedQueue(TopicIdPartition, Offset),
    Maintenance(i32),
    /// The broker is unfenced in this epoch.
    RunsInMaintenance(i32, i64),
    WaitingBalancer,
    ExhaustedQuota,
    BusyDisk(DirectoryIndex),
}

/// Since when a condition has held, in monotonic microseconds, and the value that was noted then.
type Onsets = BTreeMap<Condition, (u64, i64)>;
type FindingsByKind = BTreeMap<&'static str, Vec<Finding>>;

/// What one check leaves to the next.
#[derive(Default)]
pub(crate) struct Checks {
    onsets: Onsets,
    raised: FindingsByKind,
    pub refused: refusals::RefusedRequests,
}

/// A running check.
pub(crate) struct Check {
    pub now_us: u64,
    earlier: Onsets,
    onsets: Onsets,
    found: FindingsByKind,
}

impl Checks {
    /// Examines the partitions and the metadata. Other subsystems may add their findings before `finish`.
    pub fn begin(&mut self, turn: &Turn, cluster: &Cluster, partitions: &Partitions) -> Check {
        let mut check = Check {
            now_us: turn.now.monotonic_us,
            earlier: std::mem::take(&mut self.onsets),
            onsets: Onsets::new(),
            found: FindingsByKind::new(),
        };
        for partition in partitions.iter().filter(|partition| !partition.offline) {
            topics::check_reads(&mut check, partition);
            if partition.replica.is_leader() {
                topics::check_minimum(&mut check, cluster, partition);
                topics::check_unclean_election(&mut check, cluster, partition);
                topics::check_future_timestamp(&mut check, cluster, partition, turn.now);
                followers::check(&mut check, cluster, partition);
                transactions::check(&mut check, cluster, partition);
            }
        }
        if cluster.shard.0 == 0 {
            cluster_settings::check(&mut check, cluster);
            self.refused.check(&mut check);
        }
        check
    }

    /// Reports the kinds whose findings have changed.
    pub fn finish(&mut self, turn: &mut Turn, check: Check) {
        for kind in self.raised.keys().filter(|kind| !check.found.contains_key(*kind)) {
            turn.set_findings(kind, Vec::new());
        }
        for (kind, findings) in &check.found {
            if self.raised.get(kind) != Some(findings) {
                turn.set_findings(kind, findings.clone());
            }
        }
        if check.found.values().flatten().any(|finding| finding.impact != Impact::Warning) {
            turn.timers.set(Timer::Findings, turn.after_ms(RECHECK_MS));
        }
        self.onsets = check.onsets;
        self.raised = check.found;
    }
}

impl Check {
    /// Notes that the condition holds. Returns for how many seconds every check has found that.
    pub fn seconds_of(&mut self, condition: Condition) -> u64 {
        self.seconds_and_first_value(condition, 0).0
    }

    /// Also returns the `value` that the first of these checks has noted.
    fn seconds_and_first_value(&mut self, condition: Condition, value: i64) -> (u64, i64) {
        let (since_us, first) = self.earlier.get(&condition).copied().unwrap_or((self.now_us, value));
        self.onsets.insert(condition, (since_us, first));
        (self.now_us.saturating_sub(since_us) / 1_000_000, first)
    }

    /// Keeps the worst finding of each subject. A failure takes the place of a warning if there is no other.
    pub fn add(&mut self, kind: &'static str, finding: Finding) {
        let found = self.found.entry(kind).or_default();
        let same = found.iter().position(|other| other.subject == finding.subject);
        if same.is_none() && found.len() < SUBJECTS_PER_KIND_MAX {
            return found.push(finding);
        }
        let place = same.or_else(|| found.iter().position(|other| other.impact > finding.impact));
        if let Some(other) = place.map(|at| &mut found[at]).filter(|other| other.impact > finding.impact) {
            *other = finding;
        }
    }

    /// Whether `add` would keep a warning about this partition's topic. A setting may concern all partitions, and
    /// their texts would be costly.
    fn lacks_warning(&self, kind: &str, partition: &Partition) -> bool {
        let found = self.found.get(kind).map_or(&[][..], Vec::as_slice);
        let is_same =
            |other: &Finding| matches!(&other.subject, Subject::Topic(name) if **name == *partition.topic);
        found.len() < SUBJECTS_PER_KIND_MAX && !found.iter().any(is_same)
    }
}

pub(crate) fn topic_of(partition: &Partition) -> Subject {
    Subject::Topic(partition.topic.to_string())
}

/// The name of a topic needs no quotes.
fn alter_topic(partition: &Partition, change: &str) -> String {
    format!("barnabas configs --alter --entity-type topics --entity-name {} {change}", partition.topic)
}

/// Such as `2024-02-29 13:05:00 UTC`.
pub(crate) fn date(timestamp_ms: i64) -> String {
    let seconds = timestamp_ms.div_euclid(1000);
    let (year, month, day) = calendar::civil_from_days(seconds.div_euclid(86_400));
    let of_day = seconds.rem_euclid(86_400);
    format!("{year}-{month:02}-{day:02} {:02}:{:02}:{:02} UTC", of_day / 3600, of_day / 60 % 60, of_day % 60)
}

/// Whole minutes from the second on, so that a text does not change with each check.
pub(crate) fn duration(seconds: u64) -> String {
    if seconds < 120 { format!("{seconds} s") } else { format!("{} minutes", seconds / 60) }
}
