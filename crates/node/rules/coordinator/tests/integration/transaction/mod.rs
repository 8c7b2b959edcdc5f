//! Drives one transaction coordinator: a log in memory, writes and markers that succeed at once or are held back, and a
//! clock that only the test moves.

pub mod text;

use std::collections::{BTreeMap, VecDeque};

use coordinator::runtime::*;
use coordinator::transaction::*;
use platform::{ClusterClock, Random, Time};
use protocol::{ErrorCode, Str};
use types::{LeaderEpoch, Offset, ProducerId};

pub const START_MS: i64 = 1_000_000;

/// Producer ids that count up from 1.
pub struct Ids {
    pub next: i64,
    pub left: u64,
}

impl ProducerIds for Ids {
    fn take(&mut self) -> Option<ProducerId> {
        self.left = self.left.checked_sub(1)?;
        self.next += 1;
        Some(ProducerId(self.next - 1))
    }
}

/// An output of the coordinator. Outputs are recorded in the order in which they were produced.
#[derive(Clone, Debug)]
pub enum Event {
    Reply(Token, Response),
    Write(Write),
    Markers(TransactionMarkers),
}

pub struct Driver {
    pub coordinator: TransactionCoordinator,
    pub config: TransactionConfig,
    pub ids: Ids,
    pub now: Time,
    pub clock: ClusterClock,
    pub epoch: LeaderEpoch,
    pub log: Vec<ReplayRecord>,
    /// Writes that are neither committed nor failed, oldest first.
    pub held: VecDeque<Write>,
    /// Whether writes wait in `held` instead of being committed at once.
    pub holds_writes: bool,
    /// Markers without a result, oldest first.
    pub markers: VecDeque<TransactionMarkers>,
    /// Whether markers wait in `markers` instead of being written at once.
    pub holds_markers: bool,
    pub next_token: u64,
    /// The events that the test has not consumed yet.
    pub events: Vec<Event>,
    /// How many replies each token has received.
    pub answered: BTreeMap<u64, usize>,
}

impl Driver {
    pub fn new() -> Driver {
        let mut driver = Driver {
            coordinator: TransactionCoordinator::default(),
            config: TransactionConfig::default(),
            ids: Ids { next: 1, left: u64::MAX },
            now: Time { monotonic_us: 0, wall_ms: START_MS },
            clock: ClusterClock::Alone,
            epoch: LeaderEpoch(0),
            log: Vec::new(),
            held: VecDeque::new(),
            holds_writes: false,
            markers: VecDeque::new(),
            holds_markers: false,
            next_token: 1,
            events: Vec::new(),
            answered: BTreeMap::new(),
        };
        driver.turn(|coordinator, context, effects| coordinator.on_loaded(context, effects));
        driver
    }

    fn turn(
        &mut self,
        act: impl FnOnce(
            &mut TransactionCoordinator,
            &mut Context<'_, TransactionConfig>,
            &mut Effects<Response, TransactionMarkers>,
        ),
    ) {
        let mut effects = Effects::default();
        let mut context = Context {
            clock: self.clock,
            now: self.now,
            config: &self.config,
            random: &mut Random::new(1),
            topics: &NoTopics,
            producer_ids: &mut self.ids,
            leader_epoch: self.epoch,
        };
        act(&mut self.coordinator, &mut context, &mut effects);
        for (token, response) in effects.replies {
            *self.answered.entry(token.0).or_insert(0) += 1;
            self.events.push(Event::Reply(token, response));
        }
        for markers in effects.messages {
            self.events.push(Event::Markers(markers.clone()));
            self.markers.push_back(markers);
        }
        for write in effects.writes {
            self.events.push(Event::Write(write.clone()));
            self.held.push_back(write);
        }
    }

    /// Keeps committing writes and delivering markers until none are left, apart from those that the test is holding
    /// back.
    pub fn settle(&mut self) {
        loop {
            if !self.holds_writes && !self.held.is_empty() {
                self.commit();
            } else if !self.holds_markers && !self.markers.is_empty() {
                self.answer_markers(|_, _| MarkerOutcome::Answered(ErrorCode::None));
            } else {
                return;
            }
        }
    }

    pub fn command(&mut self, version: i16, command: Command) -> Token {
        let token = Token(self.next_token);
        self.next_token += 1;
        let caller = Caller {
            token,
            version,
            client_id: Str::default(),
            client_host: Str::default(),
            principal: "".into(),
            address: [127, 0, 0, 1].into(),
        };
        self.turn(|coordinator, context, effects| coordinator.command(&caller, &command, context, effects));
        self.settle();
        token
    }

    /// Commits the oldest held write.
    pub fn commit(&mut self) {
        let Some(write) = self.held.pop_front() else { return };
        let base = self.append(write.records);
        self.turn(|coordinator, context, effects| coordinator.on_committed(write.id, base, context, effects));
    }

    pub fn append(&mut self, records: Vec<WriteRecord>) -> Offset {
        let base = Offset(self.log.len() as i64);
        for (record, offset) in records.into_iter().zip(base.0..) {
            let WriteRecord { key, value } = record;
            self.log.push(ReplayRecord { offset: Offset(offset), key, value, transaction: None });
        }
        base
    }

    pub fn fail(&mut self, error: ErrorCode) {
        let Some(write) = self.held.pop_front() else { return };
        self.turn(|coordinator, context, effects| coordinator.on_failed(write.id, error, context, effects));
    }

    /// Takes the oldest entry of `markers` and reports `outcome` to the coordinator for each of its partitions.
    pub fn answer_markers(&mut self, outcome: impl FnMut(&str, i32) -> MarkerOutcome) {
        let Some(markers) = self.markers.pop_front() else { return };
        self.report(&markers, outcome);
    }

    pub fn report(
        &mut self,
        TransactionMarkers { id, marker }: &TransactionMarkers,
        mut outcome: impl FnMut(&str, i32) -> MarkerOutcome,
    ) {
        let mut results = Vec::new();
        for topic in &marker.topics {
            results.extend(topic.partition_indexes.iter().map(|&partition| MarkerResult {
                topic: topic.name.clone(),
                partition,
                outcome: outcome(&topic.name, partition),
            }));
        }
        self.turn(|coordinator, context, effects| {
            coordinator.on_marker_results(*id, &results, context, effects);
        });
    }

    /// Moves the clock forward and runs every timer on the way.
    pub fn advance(&mut self, ms: u64) {
        let end = self.now.monotonic_us + ms * 1000;
        while let Some(at) = self.coordinator.next_deadline().filter(|at| *at <= end) {
            self.set_time(at.max(self.now.monotonic_us));
            self.turn(|coordinator, context, effects| coordinator.on_timer(context, effects));
            self.settle();
        }
        self.set_time(end);
    }

    fn set_time(&mut self, monotonic_us: u64) {
        self.now = Time { monotonic_us, wall_ms: START_MS + (monotonic_us / 1000) as i64 };
    }

    /// Replaces the coordinator with a new one that loads the log. Results of earlier markers are lost.
    pub fn reload(&mut self) {
        self.turn(|coordinator, context, effects| {
            coordinator.abandon(ErrorCode::NotCoordinator, context, effects);
        });
        self.held.clear();
        self.markers.clear();
        self.epoch.0 += 1;
        self.coordinator = TransactionCoordinator::default();
        for record in &self.log {
            self.coordinator.replay(record).expect("our own record");
        }
        self.turn(|coordinator, context, effects| coordinator.on_loaded(context, effects));
        self.settle();
    }

    pub fn take_events(&mut self) -> Vec<Event> {
        std::mem::take(&mut self.events)
    }
}
