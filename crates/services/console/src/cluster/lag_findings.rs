//! Why a group lags. Some reasons show in one look at the group. The others need its course over the last minute, which is
//! kept for the few groups that somebody is looking at.

use std::collections::{HashMap, VecDeque};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use client::Str;
use cluster_view::groups::{Described, GroupKind};
use cluster_view::lag::Position;
use health::EXAMPLES_MAX;
use serde::Serialize;
use tokio::time::Instant;
use utoipa::ToSchema;

use super::commit_interval::commit_interval;
use super::lags::SLOW_SECONDS;
use super::snapshot::per_second;

const COURSES_MAX: usize = 16;
const WINDOW_MAX: Duration = Duration::from_secs(60);
const RATE_WINDOW_MIN: Duration = Duration::from_secs(1);
/// Consumers commit every 5 s by default, so a verdict on their speed needs about twice that time.
const VERDICT_WINDOW_MIN: Duration = Duration::from_secs(9);
const ONE_PARTITION_PERCENT: i64 = 80;

/// A reason for a group's lag. `count` counts partitions, but members in `members_idle` and records in `records_lost`.
#[derive(Debug, Serialize, ToSchema)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum LagFinding {
    NoMembers,
    Rebalancing { state: String },
    PartitionsUnassigned { count: usize, topics: Vec<String> },
    PartitionsOffline { count: usize, topics: Vec<String> },
    Stuck { count: usize, topic: String, partition: i32, offset: i64, client_id: String, seconds: u64 },
    TooSlow { read_per_second: f64, written_per_second: f64, members: usize, partitions: usize },
    CatchingUp { seconds_left: u64 },
    OnePartition { topic: String, partition: i32, percent: i64 },
    RecordsLost { count: i64, topics: Vec<String> },
    MembersIdle { count: usize },
    NoCommits { count: usize, topics: Vec<String> },
}

/// Records a second.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Rates {
    pub read: f64,
    pub written: f64,
    window: Duration,
}

/// The courses of the groups that one login has looked at lately.
#[derive(Default)]
pub struct Courses(Mutex<HashMap<Str, Course>>);

#[derive(Default)]
struct Course {
    partitions: HashMap<(Str, i32), Seen>,
    /// The records read and written since the first look, at each look.
    totals: VecDeque<(Instant, i64, i64)>,
    commit_interval: Duration,
}

struct Seen {
    committed: i64,
    end: i64,
    /// Since when the partition has had an owner, lag and this committed offset.
    waits_since: Option<Instant>,
}

impl Courses {
    /// Adds a look at a group. Returns its rates, if they are known yet, and the findings.
    pub fn observe(
        &self,
        group: &Described,
        positions: &[Position],
        now: Instant,
    ) -> (Option<Rates>, Vec<LagFinding>) {
        let mut courses = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        courses.retain(|_, course| course.last_look().is_some_and(|last| now - last <= WINDOW_MAX));
        if courses.len() >= COURSES_MAX && !courses.contains_key(&group.listed.id) {
            let oldest = courses.values().filter_map(Course::last_look).min();
            courses.retain(|_, course| course.last_look() != oldest);
        }
        let course = courses.entry(group.listed.id.clone()).or_default();
        course.commit_interval = commit_interval(group);
        course.add(positions, now);
        let mut findings = at_one_look(group, positions);
        // The group may have started just before the first look.
        if course.span() < course.commit_interval {
            findings.retain(|finding| !matches!(finding, LagFinding::NoCommits { .. }));
        }
        findings.extend(course.stuck(group, positions, now).or_else(|| course.speed(group, positions)));
        findings.extend(imbalance(group, positions, course.commit_interval));
        (course.rates(), findings)
    }
}

/// The lag in seconds that is normal for a group.
fn normal_seconds(commit_interval: Duration) -> f64 {
    SLOW_SECONDS + commit_interval.as_secs_f64()
}

/// Lag of unknown age may not be normal.
fn is_far_behind(position: &Position, commit_interval: Duration) -> bool {
    position.is_behind()
        && position.committed.is_some()
        && position.lag_seconds.is_none_or(|seconds| seconds > normal_seconds(commit_interval))
}

impl Course {
    fn last_look(&self) -> Option<Instant> {
        self.totals.back().map(|(at, ..)| *at)
    }

    fn span(&self) -> Duration {
        self.totals.front().zip(self.totals.back()).map_or(Duration::ZERO, |(first, last)| last.0 - first.0)
    }

    fn add(&mut self, positions: &[Position], now: Instant) {
        let (_, mut read, mut written) = self.totals.back().copied().unwrap_or((now, 0, 0));
        let earlier = std::mem::take(&mut self.partitions);
        for one in positions {
            let Some((committed, end)) = one.committed.zip(one.end) else { continue };
            let key = (one.topic.clone(), one.partition);
            let then = earlier.get(&key);
            read = read.saturating_add(then.map_or(0, |then| (committed - then.committed).max(0)));
            written = written.saturating_add(then.map_or(0, |then| (end - then.end).max(0)));
            let since = then.filter(|then| then.committed == committed).and_then(|then| then.waits_since);
            let waits_since = (one.is_behind() && one.owner.is_some()).then(|| since.unwrap_or(now));
            self.partitions.insert(key, Seen { committed, end, waits_since });
        }
        self.totals.retain(|(at, ..)| now - *at <= WINDOW_MAX + self.commit_interval);
        // Looks in quick succession replace each other, which limits their number.
        if self.totals.iter().rev().nth(1).is_some_and(|(at, ..)| now - *at < RATE_WINDOW_MIN) {
            self.totals.pop_back();
        }
        self.totals.push_back((now, read, written));
    }

    fn rates(&self) -> Option<Rates> {
        let last = self.totals.back()?;
        let mut span = self.span();
        // The committed offsets move in steps, so only whole intervals give the rate of reading.
        if let Some(intervals) = span.as_secs().checked_div(self.commit_interval.as_secs()) {
            span = self.commit_interval * intervals as u32;
        }
        let first = self.totals.iter().rfind(|(at, ..)| last.0 - *at >= span)?;
        let window = Some(last.0 - first.0).filter(|window| *window >= RATE_WINDOW_MIN)?;
        Some(Rates {
            read: per_second(last.1 - first.1, window),
            written: per_second(last.2 - first.2, window),
            window,
        })
    }

    fn stuck(&self, group: &Described, positions: &[Position], now: Instant) -> Option<LagFinding> {
        let stuck = Vec::from_iter(positions.iter().filter_map(|one| {
            let waited = now - self.partitions.get(&(one.topic.clone(), one.partition))?.waits_since?;
            (waited >= VERDICT_WINDOW_MIN + self.commit_interval).then_some((one, waited))
        }));
        let (worst, waited) = stuck.iter().max_by_key(|(one, _)| one.lag)?;
        Some(LagFinding::Stuck {
            count: stuck.len(),
            topic: worst.topic.to_string(),
            partition: worst.partition,
            offset: worst.committed?,
            client_id: group.members.get(worst.owner?)?.client_id.clone(),
            seconds: waited.as_secs(),
        })
    }

    fn speed(&self, group: &Described, positions: &[Position]) -> Option<LagFinding> {
        let Rates { read, written, .. } = self.rates().filter(|rates| rates.window >= VERDICT_WINDOW_MIN)?;
        if !positions.iter().any(|one| is_far_behind(one, self.commit_interval) && one.owner.is_some()) {
            return None;
        }
        let lag: f64 = positions.iter().filter_map(|one| one.lag).map(|lag| lag as f64).sum();
        let (members, partitions) = (group.members.len(), positions.len());
        match read > written {
            true => Some(LagFinding::CatchingUp { seconds_left: (lag / (read - written)).ceil() as u64 }),
            // A group that is a few commits behind and keeps its distance has no problem.
            false if lag <= written * normal_seconds(self.commit_interval) || written == 0.0 => None,
            false => Some(LagFinding::TooSlow {
                read_per_second: read,
                written_per_second: written,
                members,
                partitions,
            }),
        }
    }
}

fn at_one_look(group: &Described, positions: &[Position]) -> Vec<LagFinding> {
    let mut findings = Vec::new();
    let state = &group.listed.state;
    if group.members.is_empty() {
        findings.extend(positions.iter().any(Position::is_behind).then_some(LagFinding::NoMembers));
    } else if state != "Stable" {
        findings.push(LagFinding::Rebalancing { state: state.clone() });
    } else {
        let unassigned = matching(positions, |one| one.is_behind() && one.owner.is_none());
        findings.extend(unassigned.map(|(count, topics)| LagFinding::PartitionsUnassigned { count, topics }));
    }
    // A member that has just joined has had no time to commit.
    let is_read = |one: &Position| one.lag.is_some() || (one.owner.is_some() && state == "Stable");
    let silent = matching(positions, |one| is_read(one) && one.committed.is_none() && one.end > one.start);
    findings.extend(silent.map(|(count, topics)| LagFinding::NoCommits { count, topics }));
    let offline = matching(positions, |one| one.is_offline);
    findings.extend(offline.map(|(count, topics)| LagFinding::PartitionsOffline { count, topics }));
    let lost =
        |one: &Position| one.start.zip(one.committed).map_or(0, |(start, offset)| (start - offset).max(0));
    if let Some((_, topics)) = matching(positions, |one| lost(one) > 0) {
        findings.push(LagFinding::RecordsLost {
            count: positions.iter().map(lost).fold(0, i64::saturating_add),
            topics,
        });
    }
    findings
}

/// Uneven work matters only in a running group that is far behind.
fn imbalance(group: &Described, positions: &[Position], commit_interval: Duration) -> Vec<LagFinding> {
    let mut findings = Vec::new();
    if group.listed.state != "Stable" || !positions.iter().any(|one| is_far_behind(one, commit_interval)) {
        return findings;
    }
    let total: i128 = positions.iter().filter_map(|one| one.lag).map(i128::from).sum();
    if let Some(worst) = positions.iter().max_by_key(|one| one.lag).filter(|_| positions.len() > 1) {
        let percent = (i128::from(worst.lag.unwrap_or(0)) * 100 / total.max(1)) as i64;
        let (topic, partition) = (worst.topic.to_string(), worst.partition);
        findings.extend((percent >= ONE_PARTITION_PERCENT).then_some(LagFinding::OnePartition {
            topic,
            partition,
            percent,
        }));
    }
    let is_idle =
        |member: &&cluster_view::groups::Member| member.assignment.iter().all(|(_, all)| all.is_empty());
    let count = group.members.iter().filter(is_idle).count();
    findings.extend(
        (count > 0 && group.listed.kind != GroupKind::Share).then_some(LagFinding::MembersIdle { count }),
    );
    findings
}

/// How many positions match, and some of their topics. None if no position does.
fn matching(positions: &[Position], matches: impl Fn(&Position) -> bool) -> Option<(usize, Vec<String>)> {
    let mut topics = Vec::from_iter(positions.iter().filter(|one| matches(one)).map(|one| &one.topic));
    let count = topics.len();
    topics.dedup();
    (count > 0).then(|| (count, topics.into_iter().take(EXAMPLES_MAX).map(Str::to_string).collect()))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use cluster_view::groups::{Listed, Member};

    fn group(state: &str, members: usize) -> Described {
        let listed =
            Listed { id: "g".into(), kind: GroupKind::Classic, state: state.to_owned(), coordinator: 1 };
        let member = |index| Member {
            client_id: "app".to_owned(),
            assignment: if index == 0 { vec![("t".into(), vec![0])] } else { Vec::new() },
            ..Default::default()
        };
        Described { listed, assignor: None, epoch: None, members: (0..members).map(member).collect() }
    }

    fn at(committed: i64, end: i64) -> Position {
        let (committed, end, lag) = (Some(committed), Some(end), Some(end - committed));
        Position {
            topic: "t".into(),
            committed,
            start: Some(0),
            end,
            lag,
            owner: Some(0),
            ..Default::default()
        }
    }

    /// The findings after looks that are five seconds apart.
    fn findings(group: &Described, looks: &[&[Position]]) -> Value {
        let (courses, start) = (Courses::default(), Instant::now());
        let looks = (0..)
            .zip(looks)
            .map(|(index, look)| courses.observe(group, look, start + Duration::from_secs(5 * index)));
        json!(Vec::from_iter(looks).pop().unwrap().1)
    }

    #[test]
    fn some_reasons_show_at_one_look() {
        let unowned = || Position { owner: None, ..at(1, 5) };
        let uncommitted = Position { committed: None, lag: None, ..at(0, 5) };
        let marker = Position { lag_seconds: Some(0.0), ..unowned() };
        for (group, position, expected) in [
            (group("Empty", 0), unowned(), json!([{"kind": "no_members"}])),
            (group("Empty", 0), marker, json!([])),
            (group("Stable", 1), at(1, 5), json!([])),
            (group("Reconciling", 1), unowned(), json!([{"kind": "rebalancing", "state": "Reconciling"}])),
            (
                group("Stable", 1),
                unowned(),
                json!([{"kind": "partitions_unassigned", "count": 1, "topics": ["t"]}]),
            ),
            (group("Stable", 1), uncommitted, json!([{"kind": "no_commits", "count": 1, "topics": ["t"]}])),
            (group("Stable", 3), at(1, 5), json!([{"kind": "members_idle", "count": 2}])),
            (
                group("Stable", 1),
                Position { start: Some(4), ..at(1, 5) },
                json!([{"kind": "records_lost", "count": 3, "topics": ["t"]}]),
            ),
        ] {
            assert_eq!(findings(&group, &[&[position]]), expected);
        }
        let uneven = [at(0, 10), Position { partition: 1, ..at(0, 90) }];
        let expected = json!([{"kind": "one_partition", "topic": "t", "partition": 1, "percent": 90}]);
        assert_eq!(findings(&group("Stable", 1), &[&uneven]), expected);
    }

    #[test]
    fn a_sink_has_a_minute_for_each_commit() {
        let mut sink = group("Stable", 1);
        sink.members[0].client_id = "connector-consumer-archive-0".to_owned();
        // Producers write 10 records a second. The sink commits `step` records more each minute.
        let kinds = |backlog: i64, step: i64, seconds: i64| {
            let look = |second: i64| {
                let position = at(second / 60 * step, backlog + second * 10);
                [Position { lag_seconds: position.lag.map(|lag| lag as f64 / 10.0), ..position }]
            };
            let looks = Vec::from_iter((0..=seconds).step_by(5).map(look));
            let found = findings(&sink, &Vec::from_iter(looks.iter().map(|look| &look[..])));
            Vec::from_iter(found.as_array().unwrap().iter().map(|finding| finding["kind"].clone()))
        };
        for seconds in (0..300).step_by(5) {
            assert!(kinds(10, 600, seconds).is_empty(), "{seconds}");
        }
        let new = [Position { committed: None, lag: None, ..at(0, 5) }];
        assert_eq!(findings(&sink, &[&new[..]; 12]), json!([]));
        assert_eq!(findings(&sink, &[&new[..]; 13])[0]["kind"], "no_commits");
        for seconds in (70..300).step_by(5) {
            assert_eq!(kinds(9000, 0, seconds), ["stuck"], "{seconds}");
            assert_eq!(kinds(9000, 500, seconds), ["too_slow"], "{seconds}");
            assert_eq!(kinds(9000, 700, seconds), ["catching_up"], "{seconds}");
        }
    }

    #[test]
    fn others_need_the_course() {
        let stuck = json!([{"kind": "stuck", "count": 1, "topic": "t", "partition": 0, "offset": 7, "client_id": "app", "seconds": 10}]);
        let slow = json!([{"kind": "too_slow", "read_per_second": 1.0, "written_per_second": 10.0, "members": 1, "partitions": 1}]);
        for (course, expected) in [
            (&[(7, 9), (7, 9)][..], json!([])),
            (&[(7, 9), (7, 9), (7, 9)], stuck),
            (&[(7, 7), (7, 7), (7, 9)], json!([])),
            (&[(0, 500), (5, 550), (10, 600)], slow),
            (&[(0, 30), (50, 80), (100, 130)], json!([])),
            (&[(0, 500), (50, 500), (100, 500)], json!([{"kind": "catching_up", "seconds_left": 40}])),
        ] {
            let looks = Vec::from_iter(course.iter().map(|(committed, end)| [at(*committed, *end)]));
            let looks = Vec::from_iter(looks.iter().map(|look| &look[..]));
            assert_eq!(findings(&group("Stable", 1), &looks), expected, "{course:?}");
        }
    }
}
