//! Invariant: a committed offset never goes back. OffsetFetch must return an offset that some client has committed, and
//! that commit must not be older than any commit that was acknowledged before the request. The second condition is
//! waived for a coordinator that has been deposed without knowing it yet, because it may return stale state, as in
//! Kafka.
//!
//! A client that gets no response to an offset commit commits again, often on another connection. The first commit may
//! then arrive after the second, but on a healthy node only within `ARRIVAL_MAX`.

use std::collections::BTreeMap;

use types::TopicIdPartition;

use crate::fault_periods::FaultPeriods;
use crate::model::Model;
use crate::world::{MachineIndex, SECOND};

/// The maximum time for an offset commit to reach the coordinator's log, provided that no fault affects the node.
const ARRIVAL_MAX: u64 = SECOND / 2;

#[derive(Clone, Copy, Debug)]
struct Commit {
    value: i64,
    sent_at: u64,
    /// The machine that the client was connected to.
    machine: Option<MachineIndex>,
    /// When the commit was acknowledged, or `None` if it is unknown whether the coordinator accepted it.
    acknowledged_at: Option<u64>,
    /// The time by which this commit has reached the coordinator's log, if it ever does. Any commit that is sent after
    /// this time overwrites it.
    fixed_at: Option<u64>,
}

/// The offset that is returned if none is committed. Deleting an offset counts as committing this value.
pub const NONE: i64 = -1;
/// With the safe defaults, the coordinator may return this in place of `NONE`. Any other offset would skip records.
pub const START: i64 = 0;

/// Group, topic, partition.
pub type OffsetKey = (String, String, i32);

#[derive(Default)]
pub struct Commits {
    /// Commits that OffsetFetch may return.
    made: BTreeMap<OffsetKey, Vec<Commit>>,
    /// Commits that have definitely been overwritten by a later commit. Only a power loss can bring them back.
    old: BTreeMap<OffsetKey, Vec<Commit>>,
    /// Whether the coordinators look for expired offsets and groups within the time of a run.
    pub empty_groups_expire: bool,
    /// Whether offsets have no retention time, so that they may expire once the log starts after them.
    pub are_overdue: bool,
}

impl Commits {
    /// Whether a coordinator may remove this group as soon as it is empty, because it may have no offsets. The group
    /// must be one whose offsets are never deleted.
    pub fn may_expire(&self, group: &str) -> bool {
        let mut made =
            self.made.iter().filter(|(place, _)| place.0 == group).flat_map(|(_, commits)| commits);
        self.are_overdue || self.empty_groups_expire && !made.any(|commit| commit.acknowledged_at.is_some())
    }

    pub fn sent(&mut self, place: &OffsetKey, value: i64, machine: Option<MachineIndex>, at: u64) {
        let commit = Commit { value, sent_at: at, machine, acknowledged_at: None, fixed_at: None };
        self.made.entry(place.clone()).or_default().push(commit);
    }

    pub fn acknowledged(&mut self, place: &OffsetKey, value: i64, sent_at: u64, at: u64) {
        let made = self.made.entry(place.clone()).or_default();
        let commit = made.iter_mut().rev().find(|one| one.value == value && one.sent_at == sent_at);
        if let Some(commit) = commit {
            (commit.acknowledged_at, commit.fixed_at) = (Some(at), Some(at));
        }
        let is_old = |one: &mut Commit| one.fixed_at.is_some_and(|done| done < sent_at);
        self.old.entry(place.clone()).or_default().extend(made.extract_if(.., is_old));
    }

    /// Records that the commit failed with an error that leaves it unknown whether the commit takes effect.
    pub fn failed(&mut self, place: &OffsetKey, value: i64, sent_at: u64, at: u64) {
        let made = self.made.get_mut(place).into_iter().flatten();
        let commit = made.rev().find(|one| one.value == value && one.sent_at == sent_at);
        if let Some(commit) = commit {
            commit.fixed_at = Some(at);
        }
    }

    /// Sets `fixed_at` for unanswered commits that are so old that they have either reached the coordinator's log by
    /// now or never will.
    pub fn fix_unanswered(&mut self, place: &OffsetKey, fault_periods: &FaultPeriods, now: u64) {
        for commit in self.made.get_mut(place).into_iter().flatten().filter(|one| one.fixed_at.is_none()) {
            let arrived_at = commit.sent_at + ARRIVAL_MAX;
            let is_healthy = |machine| fault_periods.is_healthy(machine, commit.sent_at);
            if arrived_at < now && commit.machine.is_some_and(is_healthy) {
                commit.fixed_at = Some(arrived_at);
            }
        }
    }

    /// Forgets a commit that the coordinator has rejected.
    pub fn refused(&mut self, place: &OffsetKey, value: i64, sent_at: u64) {
        if let Some(made) = self.made.get_mut(place) {
            made.retain(|one| one.value != value || one.sent_at != sent_at);
        }
    }

    /// Relaxes the expectations after a power loss: overwritten commits may reappear, and acknowledged ones may be
    /// lost.
    pub fn lose_power(&mut self) {
        for (place, old) in std::mem::take(&mut self.old) {
            self.made.entry(place).or_default().extend(old);
        }
        for commit in self.made.values_mut().flatten() {
            (commit.acknowledged_at, commit.fixed_at, commit.machine) = (None, None, None);
        }
    }

    /// Whether this offset was ever committed.
    fn is_known(&self, place: &OffsetKey, value: i64) -> bool {
        let has = |all: &BTreeMap<OffsetKey, Vec<Commit>>| {
            all.get(place).is_some_and(|commits| commits.iter().any(|commit| commit.value == value))
        };
        value == NONE || has(&self.made) || has(&self.old)
    }

    /// Whether an OffsetFetch request sent at `asked_at` may legitimately return the offset `value`.
    fn is_possible(&self, place: &OffsetKey, value: i64, asked_at: u64) -> bool {
        let of = |all: &'_ BTreeMap<OffsetKey, Vec<Commit>>| all.get(place).cloned().unwrap_or_default();
        // Consider overwritten commits too, because they may have been overwritten only after this request was sent.
        let known = [of(&self.made), of(&self.old)].concat();
        let overwritten = |commit: Option<&Commit>| {
            known.iter().any(|other| {
                let after = commit.map_or(Some(0), |commit| commit.fixed_at);
                let done = other.acknowledged_at.is_some_and(|done| done < asked_at);
                done && after.is_some_and(|after| other.sent_at > after)
            })
        };
        if value == NONE && !overwritten(None) {
            return true;
        }
        let mut candidates = known.iter().filter(|one| one.value == value);
        candidates.any(|commit| !overwritten(Some(commit)))
    }
}

/// Whether a log of the partition has started after an offset that may be the current one.
fn is_below_log_start(model: &Model, place: &OffsetKey) -> bool {
    let topics = model.topics.iter().filter(|topic| topic.name == *place.1);
    let starts = topics
        .map(|topic| model.log_starts.highest(&TopicIdPartition { topic_id: topic.id, partition: place.2 }));
    let start = starts.max().unwrap_or(0);
    model.commits.made.get(place).into_iter().flatten().any(|commit| commit.value < start)
}

/// Checks an offset that OffsetFetch returned. `is_current` is true if the node was the current coordinator for the
/// whole time between request and response.
pub fn check(
    model: &mut Model,
    place: &OffsetKey,
    value: i64,
    (asked_at, now): (u64, u64),
    is_current: bool,
) {
    model.commits.fix_unanswered(place, &model.fault_periods, now);
    let holds = |value| match is_current {
        true => model.commits.is_possible(place, value, asked_at),
        false => model.commits.is_known(place, value),
    };
    let may_be_none = || holds(NONE) || model.commits.are_overdue && is_below_log_start(model, place);
    let is_none = value == NONE || model.has_safe_defaults && value == START;
    if !(holds(value) || is_none && may_be_none()) {
        let made = model.commits.made.get(place);
        let tail: Vec<_> = made.map(|made| made.iter().rev().take(4).copied().collect()).unwrap_or_default();
        model.violation(format!(
            "OffsetFetch, sent at {asked_at}, returned {value} for {place:?}; the last commits were {tail:?}"
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fetched_offset_may_be_the_last_commit_or_a_concurrent_one() {
        let place: OffsetKey = ("g".into(), "t".into(), 0);
        let mut commits = Commits::default();
        assert!(commits.is_possible(&place, -1, 5));
        commits.sent(&place, 10, Some(0), 10);
        assert!(commits.is_possible(&place, -1, 15));
        assert!(commits.is_possible(&place, 10, 15));
        commits.acknowledged(&place, 10, 10, 20);
        assert!(!commits.is_possible(&place, -1, 25));
        assert!(commits.is_possible(&place, -1, 15), "requested before the acknowledgement");
        assert!(!commits.is_possible(&place, 11, 25), "never committed");
        commits.sent(&place, 12, Some(0), 30);
        assert!(commits.is_possible(&place, 10, 35));
        assert!(commits.is_possible(&place, 12, 35));
        commits.acknowledged(&place, 12, 30, 40);
        assert!(!commits.is_possible(&place, 10, 45));
        assert!(commits.is_possible(&place, 10, 35), "requested before the newer one was acknowledged");
        commits.sent(&place, 14, Some(0), 50);
        commits.acknowledged(&place, 14, 50, 60);
        commits.sent(&place, NONE, Some(0), 62);
        assert!(commits.is_possible(&place, 14, 63));
        assert!(commits.is_possible(&place, NONE, 63));
        commits.acknowledged(&place, NONE, 62, 64);
        assert!(!commits.is_possible(&place, 14, 65), "deleted");
        // Send two commits that never get a response.
        commits.sent(&place, 16, Some(0), 70);
        commits.sent(&place, 17, Some(1), 70);
        let mut fault_periods = FaultPeriods::default();
        fault_periods.add(1, 75);
        commits.fix_unanswered(&place, &fault_periods, 70 + 2 * ARRIVAL_MAX);
        let later = 70 + 3 * ARRIVAL_MAX;
        commits.sent(&place, 18, Some(0), later);
        commits.acknowledged(&place, 18, later, later + 1);
        assert!(
            !commits.is_possible(&place, 16, later + 2),
            "it has arrived before the last commit, or never"
        );
        assert!(commits.is_possible(&place, 17, later + 2), "a fault may have delayed it");
        commits.lose_power();
        for value in [10, 12, 14, 16, -1] {
            assert!(commits.is_possible(&place, value, later + 9), "{value}");
        }
    }
}
