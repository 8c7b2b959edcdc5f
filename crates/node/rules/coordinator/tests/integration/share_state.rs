//! The share coordinator against a model that keeps every offset, through failed writes, pruning and reloads.

use std::collections::BTreeMap;

use coordinator::runtime::*;
use coordinator::share::*;
use platform::{Random, Time};
use protocol::{ErrorCode, Str};
use types::{LeaderEpoch, Offset, TopicIdPartition, Uuid};

const TOPIC: Uuid = Uuid([7; 16]);
const PARTITIONS: usize = 3;

struct OneTopic;

impl Topics for OneTopic {
    fn id(&self, _name: &str) -> Option<Uuid> {
        Some(TOPIC)
    }

    fn name(&self, id: Uuid) -> Option<Str> {
        (id == TOPIC).then(|| Str::from_static("jobs"))
    }

    fn partition_count(&self, _name: &str) -> Option<i32> {
        Some(PARTITIONS as i32)
    }

    fn racks(&self, _name: &str, _partition: i32) -> Vec<Str> {
        Vec::new()
    }

    fn find(&self, _caller: &Caller, _matches: &dyn Fn(&str) -> bool) -> Vec<Str> {
        Vec::new()
    }

    fn version(&self) -> i64 {
        0
    }
}

#[derive(Default)]
struct Driver {
    coordinator: ShareCoordinator,
    now_ms: i64,
    log: Vec<ReplayRecord>,
    end: Offset,
    fails_writes: bool,
}

type Turn<'a> = &'a dyn Fn(&mut ShareCoordinator, &mut Context<'_, ShareConfig>, &mut Effects<Reply, Prune>);

impl Driver {
    /// Runs one call, and what follows from its effects. Returns the replies.
    fn turn(&mut self, act: Turn<'_>) -> Vec<Reply> {
        let mut effects = Effects::default();
        let mut context = Context {
            clock: Default::default(),
            now: Time { monotonic_us: self.now_ms as u64 * 1000, wall_ms: self.now_ms },
            config: &ShareConfig { updates_per_snapshot: 5, ..ShareConfig::default() },
            random: &mut Random::new(1),
            topics: &OneTopic,
            producer_ids: &mut NoProducerIds,
            leader_epoch: LeaderEpoch(0),
        };
        act(&mut self.coordinator, &mut context, &mut effects);
        for write in std::mem::take(&mut effects.writes) {
            if self.fails_writes {
                self.coordinator.on_failed(
                    write.id,
                    ErrorCode::NotEnoughReplicas,
                    &mut context,
                    &mut effects,
                );
                continue;
            }
            self.coordinator.on_committed(write.id, self.end, &mut context, &mut effects);
            for WriteRecord { key, value } in write.records {
                self.log.push(ReplayRecord { offset: self.end, key, value, transaction: None });
                self.end = self.end.plus(1);
            }
        }
        effects.messages.iter().for_each(|prune| self.log.retain(|record| record.offset >= prune.before));
        effects.replies.into_iter().map(|(_, reply)| reply).collect()
    }

    /// The command and its reply pass through their forms on the wire.
    fn ask(&mut self, partition: usize, operation: Operation) -> Outcome {
        let id = TopicIdPartition { topic_id: TOPIC, partition: partition as i32 };
        let command = Command {
            api_key: operation.api_key(),
            group: "workers".into(),
            operations: vec![(id, operation)],
        };
        let command = Command::from_request(&command.to_request()).unwrap();
        let caller = Caller {
            token: Token(1),
            version: 0,
            client_id: Str::default(),
            client_host: Str::default(),
            principal: "".into(),
            address: [127, 0, 0, 1].into(),
        };
        let replies = self.turn(&|it, context, effects| it.command(&caller, &command, context, effects));
        assert_eq!(replies.len(), 1);
        Reply::from_response(&replies[0].to_response()).unwrap().outcomes.remove(0).1
    }

    fn pass(&mut self, ms: i64) {
        self.now_ms += ms;
        self.turn(&|it, context, effects| it.on_timer(context, effects));
    }

    fn reload(&mut self) {
        self.coordinator = ShareCoordinator::default();
        self.log.iter().for_each(|record| self.coordinator.replay(record).unwrap());
        self.turn(&|it, context, effects| it.on_loaded(context, effects));
    }
}

#[derive(Clone, Debug, Default, PartialEq)]
struct Model {
    state_epoch: i32,
    start_offset: i64,
    /// The delivery count and the state of each offset.
    offsets: BTreeMap<i64, (i16, i8)>,
}

impl Model {
    fn add(&mut self, batches: &[StateBatch]) {
        for batch in batches {
            for offset in batch.first_offset..=batch.last_offset {
                let known = self.offsets.entry(offset).or_default();
                *known = (*known).max((batch.delivery_count, batch.delivery_state));
            }
        }
    }
}

fn write(state_epoch: i32, leader_epoch: i32, start_offset: i64, batches: Vec<StateBatch>) -> Operation {
    Operation::Write(StateUpdate { state_epoch, leader_epoch, start_offset, complete_count: 0, batches })
}

fn random_batch(random: &mut Random, near: i64) -> StateBatch {
    let first_offset = (near + random.below(40) as i64 - 5).max(0);
    StateBatch {
        first_offset,
        last_offset: first_offset + random.below(12) as i64,
        delivery_state: [0, 2, 3, 4][random.below(4) as usize],
        delivery_count: random.below(4) as i16,
    }
}

fn run(seed: u64) -> Driver {
    let (mut random, mut driver) = (Random::new(seed), Driver::default());
    let mut models: [Option<Model>; PARTITIONS] = Default::default();
    for step in 0..200 {
        let index = random.below(PARTITIONS as u64) as usize;
        driver.fails_writes = random.one_in(10);
        let mut model = models[index].clone();
        let operation = match &mut model {
            Some(_) if random.one_in(60) => {
                model = None;
                Operation::Delete
            }
            Some(model) if !random.one_in(60) => {
                let start_offset = model.start_offset + random.below(6) as i64 - 2;
                let batches = Vec::from_iter((0..3).map(|_| random_batch(&mut random, start_offset)));
                model.add(&batches);
                model.start_offset = model.start_offset.max(start_offset);
                model.offsets = model.offsets.split_off(&model.start_offset);
                write(model.state_epoch, 0, start_offset, batches)
            }
            _ => {
                let start_offset = random.below(100) as i64;
                model = Some(Model { state_epoch: step, start_offset, ..Model::default() });
                Operation::Initialize { state_epoch: step, start_offset }
            }
        };
        assert_eq!(driver.ask(index, operation).error.is_error(), driver.fails_writes, "seed {seed}");
        if !driver.fails_writes {
            models[index] = model;
        }
        driver.pass(random.below(60_000) as i64);
        if random.one_in(15) {
            driver.reload();
        }
        for (index, model) in models.iter().enumerate() {
            let read = driver.ask(index, Operation::Read { leader_epoch: 0 });
            assert!(read.batches.windows(2).all(|pair| pair[0].last_offset < pair[1].first_offset));
            let mut found =
                Model { state_epoch: read.state_epoch, start_offset: read.start_offset, ..Model::default() };
            found.add(&read.batches);
            assert_eq!(
                (!read.error.is_error()).then_some(&found),
                model.as_ref(),
                "seed {seed}, step {step}"
            );
        }
    }
    driver
}

#[test]
fn what_was_written_is_read_and_the_log_stays_short() {
    for seed in 0..30 {
        let driver = run(seed);
        assert!(driver.log[0].offset.0 > driver.end.0 / 4, "seed {seed}");
    }
}

#[test]
fn former_leaders_and_former_states_are_fenced() {
    let mut driver = Driver::default();
    assert_eq!(driver.ask(0, write(0, 0, 0, Vec::new())).error, ErrorCode::InvalidRequest);
    assert_eq!(driver.ask(9, Operation::Summarize).error, ErrorCode::UnknownTopicOrPartition);
    driver.ask(0, Operation::Initialize { state_epoch: 2, start_offset: -1 });
    driver.ask(0, Operation::Read { leader_epoch: 5 });
    driver.reload();
    assert_eq!(driver.ask(0, write(2, 4, 10, Vec::new())).error, ErrorCode::FencedLeaderEpoch);
    assert_eq!(driver.ask(0, Operation::Read { leader_epoch: 4 }).error, ErrorCode::FencedLeaderEpoch);
    assert_eq!(driver.ask(0, write(1, 5, 10, Vec::new())).error, ErrorCode::FencedStateEpoch);
    assert_eq!(driver.ask(0, write(2, 5, 10, Vec::new())).error, ErrorCode::None);

    let initialize = |state_epoch| Operation::Initialize { state_epoch, start_offset: -1 };
    assert_eq!(driver.ask(0, initialize(1)).error, ErrorCode::FencedStateEpoch);
    assert_eq!(driver.ask(0, initialize(2)).error, ErrorCode::None);
    assert_eq!(driver.ask(0, Operation::Summarize).start_offset, 10, "a repetition erases nothing");
}

#[test]
fn a_late_repetition_of_an_initialization_erases_nothing() {
    let mut driver = Driver::default();
    let initialize = |start_offset| Operation::Initialize { state_epoch: 2, start_offset };
    driver.ask(0, initialize(0));
    // These are enough updates for a snapshot.
    for start_offset in 1..=10 {
        driver.ask(0, write(2, 0, start_offset, Vec::new()));
    }
    driver.reload();
    assert_eq!(driver.ask(0, initialize(0)).error, ErrorCode::None);
    assert_eq!(driver.ask(0, Operation::Summarize).start_offset, 10);

    // Kafka's group coordinator resets offsets without a new epoch.
    for start_offset in [5, 0, 5] {
        driver.pass(1);
        driver.ask(0, initialize(start_offset));
        assert_eq!(driver.ask(0, Operation::Summarize).start_offset, start_offset);
    }
}

#[test]
fn a_late_write_does_not_lower_the_number_of_complete_records() {
    let mut driver = Driver::default();
    driver.ask(0, Operation::Initialize { state_epoch: 2, start_offset: 0 });
    for (start_offset, complete_count, expected) in [(5, 3, 3), (5, 2, 3), (4, 9, 3), (5, 4, 4), (6, 1, 1)] {
        let batches = Vec::new();
        let update = StateUpdate { state_epoch: 2, leader_epoch: 0, start_offset, complete_count, batches };
        driver.ask(0, Operation::Write(update));
        assert_eq!(driver.ask(0, Operation::Summarize).complete_count, expected);
    }
}

#[test]
fn an_idle_coordinator_stops_writing() {
    let mut driver = run(1);
    driver.fails_writes = false;
    driver.ask(0, Operation::Initialize { state_epoch: 1000, start_offset: 0 });
    (0..4).for_each(|_| driver.pass(300_000));
    let end = driver.end;
    (0..4).for_each(|_| driver.pass(300_000));
    assert_eq!(driver.end, end);
}

#[test]
fn damaged_records_cause_no_panic() {
    let (mut random, mut driver) = (Random::new(2), run(2));
    for _ in 0..5_000 {
        let mut record = driver.log[random.below(driver.log.len() as u64) as usize].clone();
        let bytes = record.value.as_mut().filter(|_| !random.one_in(4)).unwrap_or(&mut record.key);
        let mut damaged = bytes.to_vec();
        let at = random.below(damaged.len() as u64) as usize;
        damaged[at..].iter_mut().take(8).for_each(|byte| *byte = [0, 0x7f, 0xff][random.below(3) as usize]);
        *bytes = damaged.into();
        let _ = driver.coordinator.replay(&record);
    }
    driver.pass(300_000);
    driver.ask(0, Operation::Summarize);
}
