//! The drills: short scripts that each test some promises of the manual. Every drill has a new group and new jobs, which
//! it numbers from 0. A fetch gets the oldest available jobs, so a later job shows that an earlier one is not available.

use std::collections::VecDeque;
use std::ops::Range;

use metadata::configs::group::DEAD_LETTER_TOPIC;
use protocol::ErrorCode::{
    self, FencedLeaderEpoch, FencedMemberEpoch, FencedStateEpoch, InvalidRecordState, InvalidRequest,
    InvalidShareSessionEpoch, NonEmptyGroup, NotLeaderOrFollower, ShareSessionNotFound, UnknownMemberId,
    UnknownTopicOrPartition,
};

use self::Action::*;
use super::refusals;
use crate::invariants::queues::{ACCEPT, LOCK_MS, LOCKS_MAX, REJECT, RELEASE, RENEW, SESSION_MS};

/// One of the two consumers. They share a connection.
pub type Member = usize;
pub type Config = (&'static str, &'static str);

pub const A: Member = 0;
const B: Member = 1;
/// A lock that does not end during a drill.
pub const LONG_LOCK: Config = ("share.record.lock.duration.ms", "60000");
const RETRY_DELAY: &str = "barnabas.share.retry.delay.ms";
const DELIVERY_TIMES: &str = "barnabas.share.delivery.times.enable";
/// An epoch that no member and no leader reaches.
const FUTURE_EPOCH: i32 = 1000;

#[derive(Clone, Debug)]
pub enum Action {
    /// Appends so many jobs in one batch, perhaps each with a header.
    Produce(usize, Option<Config>),
    /// Appends one job whose timestamp is so many days old.
    ProduceOld(i64),
    /// Appends one job whose copy does not fit into the small topic for letters.
    ProduceLarge,
    /// Deletes the records before this job.
    DeleteBefore(usize),
    /// Sets configs of the group. The drill then waits until the jobs' leader and the group's coordinator know them.
    Configure(&'static [Config]),
    CoordinatorKnows(Config),
    LeaderKnows(Config),
    RemoveConfig(&'static str),
    /// Lets the group start at this job, or where its configs say.
    Reset(Option<usize>),
    DeleteOffsets,
    DeleteGroup,
    /// Asks for the group's offset, until it has one or has none.
    HasOffset(bool),
    /// The activity of the group must have this text.
    Activity(&'static str),
    /// Fetches until the member gets something. That must be these jobs with this delivery count.
    Take(Member, Range<usize>, i16),
    TakeNothing(Member),
    Acknowledge(Member, Range<usize>, i8),
    /// Accepts jobs in a request with this session epoch.
    AcceptInEpoch(Member, Range<usize>, i32),
    Heartbeat(i32),
    /// The heartbeats with which the member with this number joins and leaves.
    Join(usize),
    Leave(usize),
    /// The OffsetCommit of an administrator, as for a consumer group.
    CommitOffset,
    /// Opens one more session, without partitions.
    OpenSession,
    /// The requests of a partition's leader to the share coordinator. A write moves the start past the first job.
    ReadState {
        leader_epoch: i32,
    },
    WriteState {
        state_epoch: i32,
        leader_epoch: i32,
    },
    /// A read that names the partition twice.
    ReadStateTwice {
        leader_epoch: i32,
    },
    /// A write without epochs that moves the start to this job.
    WriteStart(usize),
    InitializeState {
        state_epoch: i32,
    },
    Reconnect,
    StartClock,
    /// At least so many milliseconds must have passed since `StartClock`.
    Elapsed(u64),
}

#[derive(Clone, Debug)]
pub struct Step {
    pub action: Action,
    pub expected: ErrorCode,
    /// The answer for which the request is repeated.
    pub meanwhile: Option<ErrorCode>,
}

impl From<Action> for Step {
    fn from(action: Action) -> Step {
        action.gets(ErrorCode::None)
    }
}

impl Action {
    pub fn gets(self, expected: ErrorCode) -> Step {
        Step { action: self, expected, meanwhile: None }
    }

    pub fn gets_at_last(self, expected: ErrorCode, meanwhile: ErrorCode) -> Step {
        Step { action: self, expected, meanwhile: Some(meanwhile) }
    }
}

macro_rules! script {
    ($($step:expr),* $(,)?) => { vec![$(Step::from($step)),*] };
}

pub type Script = (&'static str, fn() -> Vec<Step>);

pub const SCRIPTS: [Script; 19] = [
    ("only the holder acknowledges", foreign_acknowledgements),
    ("a lock ends", lock_expiry),
    ("a topic that accepts no letters stops the group", refusals::disabled_letter_topic),
    ("a session numbers its requests and releases its records", sessions),
    ("a group begins at the latest record", latest_start),
    ("a group begins at the first record within a duration", start_by_duration),
    ("a record is given up at the limit or when it is deleted", giving_up),
    ("a missing topic for letters stops the group", missing_letter_topic),
    ("a retry delay doubles", doubling_delay),
    ("waiting records hold up no others", waiting_records),
    ("a group with members is protected", members),
    ("sessions and members have limits", refusals::limits),
    ("a silent member is removed", silent_member),
    ("an old state epoch is fenced", old_state_epoch),
    ("a misnamed topic for letters stops the group", refusals::misnamed_letter_topic),
    ("a letter that is too large goes without its copy", refusals::large_letter),
    ("an old leader is fenced", old_leader),
    ("a late write brings no record back", late_write),
    ("offsets are deleted once", deleted_offsets),
];

/// All steps of a script.
pub fn expand(script: Vec<Step>) -> VecDeque<Step> {
    let mut steps = VecDeque::new();
    for step in script {
        let waits = match step.action {
            Configure(configs) => script![CoordinatorKnows(configs[0]), LeaderKnows(configs[0])],
            _ => Vec::new(),
        };
        steps.push_back(step);
        steps.extend(waits);
    }
    steps.push_back(DeleteGroup.into());
    steps
}

/// The steps that give the group so many plain jobs.
pub fn with_jobs(count: usize, rest: Vec<Step>) -> Vec<Step> {
    [script![Produce(count, None), Reset(Some(0))], rest].concat()
}

fn foreign_acknowledgements() -> Vec<Step> {
    let rest = script![
        Configure(&[LONG_LOCK, ("share.renew.acknowledge.enable", "false")]),
        Take(A, 0..2, 1),
        Take(B, 2..3, 1),
        Activity(r#""holders":[{"member":"0","acquired":2,"redelivered":0},{"member":"1","acquired":1,"#),
        Acknowledge(B, 0..1, ACCEPT).gets(InvalidRecordState),
        Acknowledge(A, 0..3, ACCEPT).gets(InvalidRecordState),
        Acknowledge(A, 3..4, ACCEPT).gets(InvalidRequest),
        Acknowledge(A, 0..1, RENEW).gets(InvalidRecordState),
        Acknowledge(A, 0..2, RELEASE),
        Acknowledge(A, 0..1, ACCEPT).gets(InvalidRecordState),
        Take(B, 0..2, 2),
    ];
    with_jobs(4, rest)
}

fn lock_expiry() -> Vec<Step> {
    let rest = script![
        StartClock,
        Take(A, 0..1, 1),
        Take(B, 0..1, 2),
        Elapsed(LOCK_MS),
        Acknowledge(A, 0..1, ACCEPT).gets(InvalidRecordState),
    ];
    with_jobs(1, rest)
}

fn sessions() -> Vec<Step> {
    let rest = script![
        Configure(&[LONG_LOCK]),
        Take(A, 0..1, 1),
        AcceptInEpoch(A, 0..1, FUTURE_EPOCH).gets(InvalidShareSessionEpoch),
        AcceptInEpoch(A, 0..1, 0).gets(InvalidShareSessionEpoch),
        AcceptInEpoch(B, 0..1, 1).gets(ShareSessionNotFound),
        AcceptInEpoch(A, 0..0, -1),
        Acknowledge(A, 0..1, ACCEPT).gets(ShareSessionNotFound),
        Take(B, 0..1, 2),
        Reconnect,
        Take(A, 0..1, 3),
    ];
    with_jobs(1, rest)
}

fn latest_start() -> Vec<Step> {
    script![
        Produce(2, None),
        Reset(None),
        TakeNothing(A),
        HasOffset(true),
        Produce(1, None),
        Take(A, 2..3, 1),
    ]
}

/// No clock jumps by a day.
fn start_by_duration() -> Vec<Step> {
    script![
        ProduceOld(5),
        ProduceOld(2),
        Produce(1, None),
        // The jobs of earlier drills are within the duration.
        DeleteBefore(0),
        Configure(&[("share.auto.offset.reset", "by_duration:P3DT12H")]),
        Reset(None),
        Take(A, 1..2, 1),
    ]
}

fn giving_up() -> Vec<Step> {
    let rest = script![
        Configure(&[LONG_LOCK, ("share.delivery.count.limit", "2")]),
        Take(A, 0..1, 1),
        Acknowledge(A, 0..1, RELEASE),
        Take(A, 0..1, 2),
        Acknowledge(A, 0..1, RELEASE),
        Take(A, 1..2, 1),
        Acknowledge(A, 1..2, RELEASE),
        DeleteBefore(3),
        Take(A, 3..4, 1),
    ];
    with_jobs(4, rest)
}

fn missing_letter_topic() -> Vec<Step> {
    letters_wait(&[LONG_LOCK, (DEAD_LETTER_TOPIC, "dlq.missing")])
}

/// With these configs, no dead letter can be written. A rejected job then holds the group up.
pub fn letters_wait(configs: &'static [Config]) -> Vec<Step> {
    let rest = script![
        Configure(configs),
        Take(A, 0..LOCKS_MAX, 1),
        Acknowledge(A, 0..1, REJECT),
        Acknowledge(A, 1..LOCKS_MAX, ACCEPT),
        TakeNothing(A),
        RemoveConfig(DEAD_LETTER_TOPIC),
        Take(A, LOCKS_MAX..LOCKS_MAX + 1, 1),
    ];
    with_jobs(LOCKS_MAX + 1, rest)
}

fn doubling_delay() -> Vec<Step> {
    let rest = script![
        Configure(&[LONG_LOCK, (RETRY_DELAY, "200")]),
        Take(A, 0..1, 1),
        Acknowledge(A, 0..1, RELEASE),
        Take(A, 0..1, 2),
        StartClock,
        Acknowledge(A, 0..1, RELEASE),
        Take(A, 0..1, 3),
        Elapsed(400),
    ];
    with_jobs(1, rest)
}

fn waiting_records() -> Vec<Step> {
    const READY: Range<usize> = LOCKS_MAX..LOCKS_MAX + 1;
    script![
        // No clock jumps by so many years.
        Produce(LOCKS_MAX, Some(("barnabas.deliver.after", "999999999999"))),
        Produce(1, Some(("barnabas.deliver.at", "never"))),
        Reset(Some(0)),
        Configure(&[LONG_LOCK, (DELIVERY_TIMES, "true"), (RETRY_DELAY, "600000")]),
        Take(A, READY, 1),
        Acknowledge(A, READY, RELEASE),
        TakeNothing(A),
        RemoveConfig(RETRY_DELAY),
        Take(A, READY, 2),
        RemoveConfig(DELIVERY_TIMES),
        Take(A, 0..2, 1),
    ]
}

fn members() -> Vec<Step> {
    let rest = script![
        Heartbeat(0),
        Heartbeat(FUTURE_EPOCH).gets(FencedMemberEpoch),
        Reset(Some(1)).gets(NonEmptyGroup),
        DeleteOffsets.gets(NonEmptyGroup),
        DeleteGroup.gets(NonEmptyGroup),
        Heartbeat(-1),
        Heartbeat(FUTURE_EPOCH).gets(UnknownMemberId),
        Take(A, 0..1, 1),
    ];
    with_jobs(2, rest)
}

fn silent_member() -> Vec<Step> {
    script![
        Configure(&[("share.session.timeout.ms", "500"), ("share.heartbeat.interval.ms", "100")]),
        StartClock,
        Heartbeat(0),
        // A heartbeat that is refused is no sign of life.
        Heartbeat(FUTURE_EPOCH).gets_at_last(UnknownMemberId, FencedMemberEpoch),
        Elapsed(SESSION_MS),
    ]
}

fn old_state_epoch() -> Vec<Step> {
    let rest = script![
        WriteState { state_epoch: 0, leader_epoch: -1 }.gets(FencedStateEpoch),
        InitializeState { state_epoch: 0 }.gets(FencedStateEpoch),
        Take(A, 0..1, 1),
    ];
    with_jobs(2, rest)
}

/// The drill reads the state as a later leader would.
fn old_leader() -> Vec<Step> {
    let rest = script![
        ReadState { leader_epoch: FUTURE_EPOCH },
        ReadStateTwice { leader_epoch: FUTURE_EPOCH }.gets(InvalidRequest),
        WriteState { state_epoch: -1, leader_epoch: FUTURE_EPOCH - 1 }.gets(FencedLeaderEpoch),
        TakeNothing(A).gets_at_last(NotLeaderOrFollower, ErrorCode::None),
    ];
    with_jobs(2, rest)
}

/// Two writes reach the share coordinator in the wrong order, before the leader loads the state.
fn late_write() -> Vec<Step> {
    with_jobs(3, script![WriteStart(2), WriteStart(1), Take(A, 2..3, 1)])
}

fn deleted_offsets() -> Vec<Step> {
    with_jobs(
        1,
        script![
            HasOffset(true),
            DeleteOffsets,
            HasOffset(false),
            DeleteOffsets.gets(UnknownTopicOrPartition)
        ],
    )
}
