//! Tests streams groups with random event sequences and corrupt input. Members join, leave and lose replies, writes
//! fail, and the coordinator is replaced. No task may ever be active on two members, and the group must stabilize once
//! the faults stop.

use std::collections::{BTreeMap, BTreeSet};

use coordinator::group::{Command, Response, StreamsHeartbeatReply};
use coordinator::runtime::{Coordinator, ReplayRecord};
use platform::Random;
use protocol::messages::streams_group_describe_response::DescribedGroup;
use protocol::messages::{StreamsGroupDescribeRequest, StreamsGroupHeartbeatRequest};
use protocol::{ErrorCode, Message, Reader, Writer};
use testkit::fuzzing::{each_seed, mutate, peak_of, pick};

use crate::harness::streams_text;
use crate::harness::{Driver, Entry};
use crate::scenario::Words;

const TOPOLOGY: &str = "source:in+to:shuffled,source:table+from:shuffled+store:counts+join";
/// The number of tasks of the stateful subtopology.
const STATEFUL: usize = 4;
const MEMBERS: usize = 5;
const PROCESSES: usize = 3;

#[derive(Default)]
struct Member {
    epoch: i32,
    /// The active tasks and the standby tasks of the last reply.
    given: [Vec<String>; 2],
    /// The active and standby tasks that the member is running. It starts new tasks immediately, but gives up old ones
    /// only when the test calls `World::work`.
    running: [BTreeSet<String>; 2],
}

struct World {
    driver: Driver,
    members: [Member; MEMBERS],
    input_partitions: usize,
}

impl World {
    fn new() -> World {
        let mut driver = Driver::new(1);
        driver.set_topic("in", 3);
        driver.set_topic("table", STATEFUL as i32);
        driver.config.streams.defaults.standby_replicas = 1;
        World { driver, members: Default::default(), input_partitions: 3 }
    }

    fn request(&self, index: usize) -> StreamsGroupHeartbeatRequest {
        let Member { epoch, running, .. } = &self.members[index];
        let [active, standby] = running.clone().map(|tasks| Vec::from_iter(tasks).join(","));
        let line = match epoch {
            0 => format!("member={index} process={} host=h topology={TOPOLOGY}", index % PROCESSES),
            _ => format!("member={index} epoch={epoch} active={active} standby={standby}"),
        };
        streams_text::heartbeat(&Words(line.split(' ').collect()))
    }

    /// Sends a heartbeat and returns the reply. If `driver.hold` is set, the heartbeat's write is made to fail.
    fn send(&mut self, request: StreamsGroupHeartbeatRequest) -> StreamsHeartbeatReply {
        self.driver.command(0, "c", Command::StreamsGroupHeartbeat(Box::new(request)));
        self.driver.fail(ErrorCode::NotEnoughReplicas);
        let Response::StreamsGroupHeartbeat(reply) = self.driver.only_reply() else {
            panic!("another reply")
        };
        *reply
    }

    fn heartbeat(&mut self, index: usize) {
        let StreamsHeartbeatReply { response, topics_to_create } = self.send(self.request(index));
        topics_to_create.iter().for_each(|topic| self.driver.set_topic(&topic.name, topic.num_partitions));
        let member = &mut self.members[index];
        match ErrorCode::from(response.error_code) {
            ErrorCode::None => assert!(response.member_epoch >= member.epoch),
            ErrorCode::FencedMemberEpoch | ErrorCode::UnknownMemberId => return *member = Member::default(),
            error => panic!("{error}: {:?}", response.error_message),
        }
        member.epoch = response.member_epoch;
        if let (Some(active), Some(standby)) = (response.active_tasks, response.standby_tasks) {
            member.given = [active, standby].map(|list| streams_text::task_names(&list));
            member
                .running
                .iter_mut()
                .zip(member.given.clone())
                .for_each(|(running, new)| running.extend(new));
            // A task that changes its role is the same task. It counts as active until `work`.
            let [active, standby] = &mut member.running;
            standby.retain(|task| !active.contains(task));
        }
    }

    fn work(&mut self, index: usize) {
        self.members[index].running = self.members[index].given.clone().map(BTreeSet::from_iter);
    }

    fn describe(&mut self) -> DescribedGroup {
        let request = StreamsGroupDescribeRequest { group_ids: vec!["g".into()], ..Default::default() };
        self.driver.command(0, "c", Command::StreamsGroupDescribe(request));
        let Response::StreamsGroupDescribe(mut reply) = self.driver.only_reply() else {
            panic!("another reply")
        };
        reply.groups.remove(0)
    }

    fn step(&mut self, random: &mut Random) {
        let index = random.below(MEMBERS as u64) as usize;
        match random.below(24) {
            0 => {
                self.members[index] = Member { epoch: -1, ..Default::default() };
                self.send(self.request(index));
                self.members[index].epoch = 0;
            }
            // Send a heartbeat and discard the reply, as if it had been lost.
            1..=3 => drop(self.send(self.request(index))),
            4 | 5 => self.check_unchanged_by(|world| {
                world.driver.hold = true;
                world.send(world.request(index));
                world.driver.hold = false;
            }),
            6 => self.check_unchanged_by(|world| {
                compact(&mut world.driver.log);
                world.driver.reload();
            }),
            7 => self.driver.config.streams.defaults.standby_replicas = random.below(3) as i32,
            8 => {
                self.input_partitions = 1 + random.below(6) as usize;
                self.driver.set_topic("in", self.input_partitions as i32);
            }
            9..=11 => self.driver.advance(random.below(15_000)),
            12..=15 => self.work(index),
            _ => self.heartbeat(index),
        }
    }

    fn check_unchanged_by(&mut self, action: impl FnOnce(&mut World)) {
        let before = self.describe();
        action(self);
        assert_eq!(self.describe(), before);
    }

    /// Returns how many active tasks and standbys the members run. Removed members do not count: they cannot commit.
    fn check_owners(&mut self) -> (usize, usize) {
        let (mut active, mut in_processes) = (BTreeSet::new(), BTreeSet::new());
        for described in self.describe().members {
            assert_eq!((described.instance_id, described.rack_id), (None, None));
            let index: usize = described.member_id.parse().unwrap();
            let running = &self.members[index].running;
            for task in &running[0] {
                assert!(active.insert(task), "task {task} has two owners");
            }
            for task in running.iter().flatten() {
                assert!(in_processes.insert((index % PROCESSES, task)), "a process has task {task} twice");
            }
        }
        (active.len(), in_processes.len() - active.len())
    }

    fn settle(&mut self) {
        for _ in 0..8 {
            for index in 0..MEMBERS {
                self.heartbeat(index);
                self.work(index);
            }
            self.driver.advance(3_000);
        }
        assert_eq!(self.describe().group_state, "Stable");
        let standbys = STATEFUL * self.driver.config.streams.defaults.standby_replicas as usize;
        assert_eq!(self.check_owners(), (self.input_partitions + STATEFUL, standbys));
    }
}

fn records(log: Vec<Entry>) -> impl Iterator<Item = ReplayRecord> {
    log.into_iter().filter_map(|entry| if let Entry::Record(record) = entry { Some(record) } else { None })
}

/// Keeps only the last record of each key, as the cleaner does.
fn compact(log: &mut Vec<Entry>) {
    let by_key: BTreeMap<_, _> =
        records(std::mem::take(log)).enumerate().map(|one| (one.1.key.clone(), one)).collect();
    log.extend(BTreeMap::from_iter(by_key.into_values()).into_values().map(Entry::Record));
}

#[test]
fn no_task_runs_twice_and_the_group_settles() {
    each_seed(25, |random| {
        let mut world = World::new();
        for _ in 0..200 {
            world.step(random);
            world.check_owners();
        }
        world.settle();
    });
}

#[test]
fn a_lost_assignment_is_repeated_although_the_coordinator_reloads() {
    let mut world = World::new();
    world.settle();
    world.members[0].running = Default::default();
    let mut request = world.request(0);
    assert_eq!(world.send(request.clone()).response.active_tasks, None);

    world.driver.reload();
    world.driver.advance(5_000);
    [request.active_tasks, request.standby_tasks, request.warmup_tasks] = [None, None, None];
    let repeated = world.send(request.clone()).response.active_tasks.unwrap();
    assert_eq!(streams_text::task_names(&repeated), world.members[0].given[0]);
    assert_eq!(world.send(request).response.active_tasks, None);
}

#[test]
fn damaged_heartbeats_are_answered_and_write_records_that_load() {
    each_seed(150, |random| {
        let mut world = World::new();
        for _ in 0..30 {
            let mut writer = Writer::with_capacity(256);
            world.request(random.below(2) as usize).encode(&mut writer, 0).unwrap();
            let mut reader = Reader::new(mutate(&writer.into_bytes().unwrap(), random).into());
            let Ok(request) = StreamsGroupHeartbeatRequest::decode(&mut reader, 0) else { continue };
            let (reply, peak) = peak_of(|| world.send(request));
            assert!(peak < 1 << 20, "{peak} bytes");
            world.members[0].epoch = reply.response.member_epoch;
            reply
                .topics_to_create
                .iter()
                .for_each(|topic| world.driver.set_topic(&topic.name, STATEFUL as i32));
            world.driver.advance(random.below(5_000));
        }
        world.check_unchanged_by(|world| world.driver.reload());
    });
}

#[test]
fn the_members_of_a_damaged_log_are_answered_and_expire() {
    let mut original = World::new();
    original.settle();
    let log: Vec<ReplayRecord> = records(std::mem::take(&mut original.driver.log)).collect();
    each_seed(200, |random| {
        let mut world = World::new();
        ["shuffled", "counts"].iter().for_each(|topic| world.driver.set_topic(topic, STATEFUL as i32));
        for _ in 0..random.below(40) {
            let mut record = pick(&log, random).clone();
            match random.below(8) {
                0 => record.key = mutate(&record.key, random).into(),
                1 => record.value = None,
                2..=4 => record.value = record.value.map(|value| mutate(&value, random).into()),
                _ => {}
            }
            if world.driver.coordinator.replay(&record).is_ok() {
                world.driver.log.push(Entry::Record(record));
            }
        }
        world.driver.reload();
        for index in 0..MEMBERS {
            world.send(pick(&[&world, &original], random).request(index));
        }
        world.driver.advance(60_000);
        assert_eq!(world.describe().members, []);
    });
}

#[test]
fn joins_beyond_the_limits_are_refused() {
    let mut world = World::new();
    let mut joins = [0; 3].map(|index| world.request(index));
    joins[0].user_endpoint.as_mut().unwrap().host = "h".repeat(40_000).into();
    joins[1].topology.as_mut().unwrap().subtopologies[0].subtopology_id = "0".repeat(256).into();
    joins[2].topology.as_mut().unwrap().subtopologies[0].source_topics.push("in".into());
    let errors = joins.map(|join| ErrorCode::from(world.send(join).response.error_code));
    assert_eq!(
        errors,
        [ErrorCode::InvalidRequest, ErrorCode::StreamsInvalidTopology, ErrorCode::StreamsInvalidTopology]
    );
}

#[test]
fn members_with_long_ids_expire_in_batches_that_fit_into_the_log() {
    let mut world = World::new();
    for index in 0..15 {
        world.send(StreamsGroupHeartbeatRequest {
            member_id: format!("{index:30000}").into(),
            ..world.request(0)
        });
    }
    assert_eq!(world.describe().members.len(), 15);
    world.driver.advance(60_000);
    assert_eq!(world.describe().group_state, "Empty");
    for write in &world.driver.writes {
        assert!(write.records.iter().map(|record| record.key.len()).sum::<usize>() < 1 << 20);
    }
}
