//! Runs members of both protocols against the broker's group coordinator, in simulated time, while instances come and
//! go, threads get stuck, and requests and responses get lost.
//!
//! Each task counts: its thread reads the committed number when it opens the task, and commits the next one. The
//! coordinator must never accept a commit that does not continue the last one. When the faults end, the group must
//! settle with every task on exactly one thread.

mod broker;

use std::collections::BTreeMap;
use std::sync::Arc;

use coordinator::group::{Command, Response};
use coordinator::runtime::Token;
use platform::Random;
use protocol::messages::OffsetCommitRequest;
use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};

use self::broker::Broker;
use super::assignor::Options;
use super::classic_member::{self, ClassicMember};
use super::handover::{Change, Ending, Handover, Profile, Step};
use super::layout::{Counts, Topics, tests};
use super::leader::Survey;
use super::streams_member::{self, StreamsMember};
use super::user_data::RUNNING;
use crate::{Error, TaskId};
use testkit::fuzzing::each_seed;

const TICK_MS: i64 = 100;
const SESSION_TIMEOUT_MS: i32 = 6000;
const REBALANCE_TIMEOUT_MS: i32 = 8000;
const FAULTS_END_MS: i64 = 60_000;
const END_MS: i64 = 140_000;
/// The end offset of every changelog. An instance that has never had a task lags by this much.
const CHANGELOG_END: i64 = 1_000_000;

enum Member {
    Streams(Box<StreamsMember>),
    Classic(Box<ClassicMember>),
}

struct Thread {
    process: i64,
    member: Member,
    handover: Handover,
    /// The request on its way: its token unless it was lost, and when the member gives it up.
    call: Option<(Command, Option<Token>, i64)>,
    applying: Option<Change>,
    /// For each active task, the committed number as this thread knows it.
    tasks: BTreeMap<TaskId, i64>,
    stuck_until_ms: i64,
    cut_off_until_ms: i64,
    has_ended: bool,
}

struct World {
    random: Random,
    now_ms: i64,
    is_classic: bool,
    standbys: usize,
    topics: Arc<Topics>,
    counts: Counts,
    broker: Broker,
    committed: BTreeMap<TaskId, i64>,
    /// The offset sums of each instance.
    disks: BTreeMap<i64, BTreeMap<TaskId, i64>>,
}

impl World {
    fn new_thread(&mut self) -> Thread {
        let process = self.random.below(3) as i64;
        let profile = Profile {
            group_id: "app".to_owned(),
            process_id: (process, 0),
            rebalance_timeout_ms: REBALANCE_TIMEOUT_MS,
            session_timeout_ms: SESSION_TIMEOUT_MS,
            heartbeat_interval_ms: 1000,
            retry_backoff_ms: 100,
            ..Default::default()
        };
        let options = Options {
            acceptable_lag: 100,
            warmups_max: 2,
            standbys: self.standbys,
            probing_interval_ms: 3000,
            tags: Vec::new(),
        };
        let topics = Arc::clone(&self.topics);
        let member = match self.is_classic {
            true => Member::Classic(Box::new(ClassicMember::new(profile, topics, options, 30_000))),
            false => {
                Member::Streams(Box::new(StreamsMember::new(profile, topics, self.random.uuid().to_string())))
            }
        };
        let mut handover = Handover::default();
        handover.alive_at_ms = self.now_ms;
        Thread {
            process,
            member,
            handover,
            call: None,
            applying: None,
            tasks: BTreeMap::new(),
            stuck_until_ms: 0,
            cut_off_until_ms: 0,
            has_ended: false,
        }
    }

    fn is_lost(&mut self, thread: &Thread) -> bool {
        self.now_ms < thread.cut_off_until_ms || (self.now_ms < FAULTS_END_MS && self.random.one_in(25))
    }

    fn add_fault(&mut self, threads: &mut Vec<Thread>) {
        let (index, until_ms) = (
            self.random.below(threads.len() as u64) as usize,
            self.now_ms + self.random.below(12_000) as i64,
        );
        match self.random.below(6) {
            0 | 1 if threads.len() < 5 => threads.push(self.new_thread()),
            2 => threads[index] = self.new_thread(),
            3 => threads[index].stuck_until_ms = until_ms,
            4 => threads[index].cut_off_until_ms = until_ms,
            _ => {
                threads[index].tasks.clear();
                threads[index].handover.ending = Some(Ending::Leave);
            }
        }
    }

    fn run_thread(&mut self, thread: &mut Thread) {
        if self.now_ms < thread.stuck_until_ms || thread.handover.ending.is_some() {
            return;
        }
        assert!(thread.handover.failure.is_none(), "{:?}", thread.handover.failure);
        thread.handover.alive_at_ms = self.now_ms;
        // The thread commits before it looks at its group, as a thread does that wakes up in the middle of its work.
        self.commit(thread);
        match thread.applying.take() {
            None => thread.applying = thread.handover.take_change(),
            Some(change) => {
                let active =
                    if let Change::Assign(assignment) = change { assignment.active } else { BTreeMap::new() };
                let known = |task: &TaskId| *thread.tasks.get(task).unwrap_or(&self.committed[task]);
                thread.tasks = active.keys().map(|task| (*task, known(task))).collect();
                thread.handover.on_applied();
            }
        }
        let running = thread.handover.running();
        let stateful = running.active.keys().chain(&running.standby).filter(|task| task.subtopology == 1);
        self.disks.entry(thread.process).or_default().extend(stateful.map(|task| (*task, CHANGELOG_END)));
    }

    fn commit(&mut self, thread: &mut Thread) {
        let Some(identity) = thread.handover.identity.clone().filter(|_| self.random.one_in(4)) else {
            return;
        };
        for (task, number) in &mut thread.tasks {
            let partitions =
                vec![OffsetCommitRequestPartition { partition_index: task.partition, ..Default::default() }];
            let name = ["in", "table"][task.subtopology as usize].into();
            let token = self.broker.send(&Command::OffsetCommit(OffsetCommitRequest {
                group_id: "app".into(),
                member_id: identity.member_id.as_str().into(),
                generation_id_or_member_epoch: identity.generation,
                topics: vec![OffsetCommitRequestTopic { name, partitions, ..Default::default() }],
                ..Default::default()
            }));
            let Some(Response::OffsetCommit(response)) = self.broker.replies.remove(&token) else {
                panic!("no reply")
            };
            if response.topics[0].partitions[0].error_code == 0 {
                assert_eq!(
                    self.committed.insert(*task, *number + 1),
                    Some(*number),
                    "task {task} had two owners"
                );
                *number += 1;
            }
        }
    }

    fn run_member(&mut self, thread: &mut Thread) {
        if let Some((command, token, deadline_ms)) = thread.call.take() {
            let response = token.and_then(|token| self.broker.replies.remove(&token));
            if response.is_none() && self.now_ms < deadline_ms {
                return thread.call = Some((command, token, deadline_ms));
            }
            let response = response.filter(|_| !self.is_lost(thread));
            deliver(thread, self.now_ms, &command, response);
        }
        let Some(command) = self.next_command(thread) else { return };
        let token = (!self.is_lost(thread)).then(|| self.broker.send(&command));
        let timeout_ms = if token.is_some() { 2 * i64::from(REBALANCE_TIMEOUT_MS) } else { 500 };
        thread.call = Some((command, token, self.now_ms + timeout_ms));
    }

    fn next_command(&mut self, thread: &mut Thread) -> Option<Command> {
        let (now_ms, handover) = (self.now_ms, &mut thread.handover);
        match &mut thread.member {
            Member::Streams(member) => match member.step(now_ms, handover) {
                Step::Do(streams_member::Request::Heartbeat(request)) => {
                    return Some(Command::StreamsGroupHeartbeat(request));
                }
                Step::Do(streams_member::Request::Describe(request)) => {
                    return Some(Command::StreamsGroupDescribe(request));
                }
                Step::Do(streams_member::Request::CountPartitions) => {
                    member.on_counts(now_ms, Ok(self.counts.clone()), handover)
                }
                step => thread.has_ended = step == Step::End,
            },
            Member::Classic(member) => {
                let mut sums = self.disks.get(&thread.process).cloned().unwrap_or_default();
                sums.iter_mut()
                    .filter(|(task, _)| thread.tasks.contains_key(task))
                    .for_each(|(_, sum)| *sum = RUNNING);
                match member.step(now_ms, handover, || sums) {
                    Step::Do(classic_member::Request::Join(request)) => {
                        return Some(Command::JoinGroup(request));
                    }
                    Step::Do(classic_member::Request::Sync(request)) => {
                        return Some(Command::SyncGroup(request));
                    }
                    Step::Do(classic_member::Request::Heartbeat(request)) => {
                        return Some(Command::Heartbeat(request));
                    }
                    Step::Do(classic_member::Request::Leave(request)) => {
                        return Some(Command::LeaveGroup(request));
                    }
                    // Members must keep their tasks while their later lookups fail.
                    Step::Do(classic_member::Request::CountPartitions) if !thread.tasks.is_empty() => {
                        member.on_counts(now_ms, Err(Error::Unanswered(String::new())), handover)
                    }
                    Step::Do(classic_member::Request::CountPartitions) => {
                        member.on_counts(now_ms, Ok(self.counts.clone()), handover)
                    }
                    Step::Do(classic_member::Request::Survey) => {
                        let layout = self.topics.lay_out(&self.counts).unwrap();
                        let end_sums = layout
                            .tasks
                            .keys()
                            .filter(|task| task.subtopology == 1)
                            .map(|task| (*task, CHANGELOG_END))
                            .collect();
                        member.on_survey(now_ms, now_ms, Ok(Survey { layout, end_sums }));
                    }
                    step => thread.has_ended = step == Step::End,
                }
            }
        }
        None
    }
}

fn deliver(thread: &mut Thread, now_ms: i64, command: &Command, response: Option<Response>) {
    let (handover, lost) = (&mut thread.handover, Error::Unanswered(String::new()));
    match (&mut thread.member, command, response) {
        (Member::Streams(member), _, Some(Response::StreamsGroupHeartbeat(reply))) => {
            member.on_heartbeat(now_ms, Ok(reply.response), handover)
        }
        (Member::Streams(member), _, Some(Response::StreamsGroupDescribe(response))) => {
            member.on_described(now_ms, &response)
        }
        (Member::Streams(_), Command::StreamsGroupDescribe(_), _) => {}
        (Member::Streams(member), ..) => member.on_heartbeat(now_ms, Err(lost), handover),
        (Member::Classic(member), _, Some(Response::JoinGroup(response))) => {
            member.on_joined(now_ms, Ok(response), handover)
        }
        (Member::Classic(member), _, Some(Response::SyncGroup(response))) => {
            member.on_synced(now_ms, now_ms, Ok(response), handover)
        }
        (Member::Classic(member), _, Some(Response::Heartbeat(response))) => {
            member.on_heartbeat(now_ms, Ok(response.error_code), handover)
        }
        (Member::Classic(member), Command::JoinGroup(_), _) => member.on_joined(now_ms, Err(lost), handover),
        (Member::Classic(member), Command::SyncGroup(_), _) => {
            member.on_synced(now_ms, now_ms, Err(lost), handover)
        }
        (Member::Classic(member), Command::Heartbeat(_), _) => {
            member.on_heartbeat(now_ms, Err(lost), handover)
        }
        (Member::Classic(_), ..) => {}
    }
}

/// The protocol of a group, and how its coordinator behaves.
#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Classic,
    Streams,
    StreamsAsInKafka,
}

fn simulate(kind: Kind, random: &mut Random) {
    let (topics, standbys) = (Arc::new(tests::joining(None)), random.below(2) as usize);
    let counts = tests::counts(&[("in", 3), ("table", 4), ("again", 4), ("log", 4)]);
    let committed = topics.lay_out(&counts).unwrap().tasks.into_keys().map(|task| (task, 0)).collect();
    let mut broker = Broker::new(counts.clone(), SESSION_TIMEOUT_MS, standbys as i32, random.fork());
    broker.repeats_assignments = kind != Kind::StreamsAsInKafka;
    let mut world = World {
        random: random.fork(),
        now_ms: 0,
        is_classic: kind == Kind::Classic,
        standbys,
        topics,
        counts,
        broker,
        committed,
        disks: BTreeMap::new(),
    };
    let (mut threads, mut earlier) = (Vec::new(), BTreeMap::new());
    for now_ms in (0..END_MS).step_by(TICK_MS as usize) {
        world.now_ms = now_ms;
        world.broker.advance(now_ms);
        if threads.is_empty() {
            threads.push(world.new_thread());
        }
        if now_ms < FAULTS_END_MS && world.random.one_in(25) {
            world.add_fault(&mut threads);
        }
        for thread in &mut threads {
            world.run_member(thread);
            world.run_thread(thread);
        }
        threads.retain(|thread| !thread.has_ended);
        if now_ms == END_MS - 10_000 {
            earlier = world.committed.clone();
        }
    }
    assert!(world.committed.iter().all(|(task, number)| *number > earlier[task]), "a task makes no progress");
    assert!(threads.iter().all(|thread| thread.handover.is_stable && thread.handover.is_settled()));
    assert_eq!(threads.iter().map(|thread| thread.tasks.len()).sum::<usize>(), world.committed.len());
    let processes =
        threads.iter().map(|thread| thread.process).collect::<std::collections::BTreeSet<_>>().len();
    let copies: usize = threads.iter().map(|thread| thread.handover.running().standby.len()).sum();
    assert_eq!(copies, 4 * standbys.min(processes - 1), "standbys are missing, or warm-ups have stayed");
}

#[test]
fn a_streams_group_never_gives_a_task_two_owners_and_settles() {
    each_seed(12, |random| simulate(Kind::Streams, random));
}

#[test]
fn a_streams_group_settles_although_a_lost_assignment_is_not_sent_again() {
    each_seed(24, |random| simulate(Kind::StreamsAsInKafka, random));
}

#[test]
fn a_classic_group_never_gives_a_task_two_owners_and_settles() {
    each_seed(12, |random| simulate(Kind::Classic, random));
}
