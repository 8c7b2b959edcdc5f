//! Drives one coordinator: a log in memory, writes that are committed at once or held back, and a clock that only
//! the test moves.

pub mod consumer_client;
pub mod consumer_text;
pub mod streams_text;
pub mod text;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use coordinator::group::*;
use coordinator::runtime::*;
use platform::{Random, Time};
use protocol::{ErrorCode, Message, Reader, Str, Writer};
use types::{LeaderEpoch, Offset, ProducerId, Uuid};

pub struct Names {
    pub ids: Vec<(&'static str, Uuid)>,
    /// The number of partitions of every topic that is not in `own_partitions`.
    partitions: i32,
    own_partitions: BTreeMap<String, i32>,
    version: i64,
}

impl Topics for Names {
    fn id(&self, name: &str) -> Option<Uuid> {
        self.ids.iter().find(|(known, _)| *known == name).map(|(_, id)| *id)
    }

    fn name(&self, id: Uuid) -> Option<Str> {
        self.ids.iter().find(|(_, known)| *known == id).map(|(name, _)| Str::from(*name))
    }

    fn partition_count(&self, name: &str) -> Option<i32> {
        self.id(name).map(|_| *self.own_partitions.get(name).unwrap_or(&self.partitions))
    }

    fn racks(&self, _name: &str, _partition: i32) -> Vec<Str> {
        Vec::new()
    }

    /// The principal `guest` may not describe the topic `baz`.
    fn find(&self, caller: &Caller, matches: &dyn Fn(&str) -> bool) -> Vec<Str> {
        let principal = &*caller.principal;
        let visible =
            self.ids.iter().map(|(name, _)| *name).filter(|name| (principal, *name) != ("guest", "baz"));
        let mut names: Vec<Str> = visible.filter(|name| matches(name)).map(Str::from).collect();
        names.sort();
        names
    }

    fn version(&self) -> i64 {
        self.version
    }
}

pub fn topics() -> Names {
    let ids = ["foo", "bar", "baz"].into_iter().zip(1u128..).map(|(n, i)| (n, Uuid((i << 8).to_be_bytes())));
    Names { ids: ids.collect(), partitions: 1_000, own_partitions: BTreeMap::new(), version: 0 }
}

/// Encodes a subscription or an assignment of a classic consumer, in version 1.
pub fn embed(message: &impl Message) -> Bytes {
    let mut writer = Writer::with_capacity(64);
    writer.i16(1);
    message.encode(&mut writer, 1).expect("a valid message");
    writer.into_bytes().expect("plain bytes")
}

pub fn extract<M: Message>(bytes: &[u8]) -> Option<M> {
    M::decode(&mut Reader::new(Bytes::copy_from_slice(bytes.strip_prefix(&[0, 1])?)), 1).ok()
}

pub struct Driver {
    pub events: Vec<GroupEvent>,
    pub coordinator: GroupCoordinator,
    pub config: GroupConfig,
    pub topics: Names,
    pub random: Random,
    pub now: Time,
    pub log: Vec<Entry>,
    /// Writes that are neither committed nor failed, oldest first.
    pub held: VecDeque<Write>,
    /// Whether writes wait in `held` instead of being committed at once.
    pub hold: bool,
    pub next_token: u64,
    /// The replies that the test has not taken yet.
    pub replies: Vec<(Token, Response)>,
    pub writes: Vec<Write>,
    /// The tasks of share groups that the test has not finished yet.
    pub tasks: Vec<ShareTask>,
    /// How many replies each token has received.
    pub answered: BTreeMap<u64, usize>,
}

/// An entry of the partition's log.
pub enum Entry {
    Record(ReplayRecord),
    Marker(ProducerId, bool),
}

pub const START_MS: i64 = 1_000_000;

impl Driver {
    pub fn new(seed: u64) -> Driver {
        let mut driver = Driver {
            coordinator: GroupCoordinator::default(),
            config: GroupConfig::default(),
            topics: topics(),
            random: Random::new(seed),
            now: Time { monotonic_us: 0, wall_ms: START_MS },
            log: Vec::new(),
            held: VecDeque::new(),
            hold: false,
            next_token: 1,
            replies: Vec::new(),
            writes: Vec::new(),
            events: Vec::new(),
            tasks: Vec::new(),
            answered: BTreeMap::new(),
        };
        driver.turn(|coordinator, context, effects| coordinator.on_loaded(context, effects));
        driver
    }

    fn turn(
        &mut self,
        act: impl FnOnce(
            &mut GroupCoordinator,
            &mut Context<'_, GroupConfig>,
            &mut Effects<Response, coordinator::group::Message>,
        ),
    ) {
        let mut effects = Effects::default();
        let mut context = Context {
            clock: Default::default(),
            now: self.now,
            config: &self.config,
            random: &mut self.random,
            topics: &self.topics,
            producer_ids: &mut NoProducerIds,
            leader_epoch: LeaderEpoch(0),
        };
        act(&mut self.coordinator, &mut context, &mut effects);
        for (token, _) in &effects.replies {
            *self.answered.entry(token.0).or_insert(0) += 1;
        }
        self.replies.append(&mut effects.replies);
        self.events.append(&mut effects.events);
        for message in effects.messages.drain(..) {
            match message {
                coordinator::group::Message::ShareTask(task) => self.tasks.push(task),
                coordinator::group::Message::Lookup(_) => {
                    unreachable!("the broker's tests have the safe defaults")
                }
            }
        }
        self.writes.extend(effects.writes.iter().cloned());
        self.held.extend(effects.writes);
        while !self.hold && !self.held.is_empty() {
            self.commit();
        }
    }

    pub fn command(&mut self, version: i16, client_id: &str, command: Command) -> Token {
        let token = Token(self.next_token);
        self.next_token += 1;
        let caller = Caller {
            token,
            version,
            client_id: Str::from(client_id),
            client_host: Str::from_static("/127.0.0.1"),
            principal: client_id.into(),
            address: [127, 0, 0, 1].into(),
        };
        self.turn(|coordinator, context, effects| coordinator.command(&caller, &command, context, effects));
        token
    }

    /// Commits the oldest held write.
    pub fn commit(&mut self) {
        let Some(write) = self.held.pop_front() else { return };
        let base = Offset(self.log.len() as i64);
        for record in &write.records {
            self.log.push(Entry::Record(ReplayRecord {
                offset: Offset(self.log.len() as i64),
                key: record.key.clone(),
                value: record.value.clone(),
                transaction: write.producer.map(|(id, _)| id),
            }));
        }
        self.turn(|coordinator, context, effects| coordinator.on_committed(write.id, base, context, effects));
    }

    pub fn fail(&mut self, error: ErrorCode) {
        let Some(write) = self.held.pop_front() else { return };
        self.turn(|coordinator, context, effects| coordinator.on_failed(write.id, error, context, effects));
    }

    pub fn fail_last(&mut self, error: ErrorCode) {
        let Some(write) = self.held.pop_back() else { return };
        self.turn(|coordinator, context, effects| coordinator.on_failed(write.id, error, context, effects));
    }

    /// Ends the oldest task of a share group. All its operations get this error code.
    pub fn finish_task(&mut self, error: ErrorCode) {
        let ShareTask { group, operations, .. } = self.tasks.remove(0);
        let results: Vec<_> = operations.iter().map(|(id, _)| (*id, error)).collect();
        self.turn(|coordinator, context, effects| {
            coordinator.on_share_task_done(&group, &results, context, effects)
        });
    }

    pub fn marker(&mut self, producer: i64, commit: bool) {
        self.log.push(Entry::Marker(ProducerId(producer), commit));
        self.coordinator.on_marker(ProducerId(producer), commit);
    }

    /// Recreates one of the predefined test topics after it was deleted. It gets a new id.
    pub fn create_topic(&mut self, name: &str) {
        let (name, _) = topics().ids.into_iter().find(|(known, _)| *known == name).expect("a usual topic");
        self.topics.version += 1;
        self.topics.ids.push((name, Uuid(u128::from(self.next_token).to_be_bytes())));
    }

    /// Creates a topic of any name, or changes its number of partitions.
    pub fn set_topic(&mut self, name: &str, partitions: i32) {
        if self.topics.id(name).is_none() {
            self.topics.ids.push((name.to_owned().leak(), self.random.uuid()));
        }
        self.topics.version += 1;
        self.topics.own_partitions.insert(name.to_owned(), partitions);
    }

    pub fn set_partitions(&mut self, count: i32) {
        self.topics.version += 1;
        self.topics.partitions = count;
    }

    pub fn delete_topic(&mut self, name: &str) {
        let id = self.topics.id(name).expect("a topic");
        self.topics.version += 1;
        self.topics.ids.retain(|(known, _)| *known != name);
        let deleted = [(Str::from(name), id)];
        self.turn(|coordinator, context, effects| coordinator.on_topics_deleted(&deleted, context, effects));
    }

    /// Moves the clock forward and runs every timer on the way.
    pub fn advance(&mut self, ms: u64) {
        let end = self.now.monotonic_us + ms * 1000;
        while let Some(at) = self.coordinator.next_deadline().filter(|at| *at <= end) {
            self.set_time(at.max(self.now.monotonic_us));
            self.turn(|coordinator, context, effects| coordinator.on_timer(context, effects));
        }
        self.set_time(end);
    }

    fn set_time(&mut self, monotonic_us: u64) {
        self.now = Time { monotonic_us, wall_ms: START_MS + (monotonic_us / 1000) as i64 };
    }

    /// Replaces the coordinator with a new one that loads the log.
    pub fn reload(&mut self) {
        self.turn(|coordinator, context, effects| {
            coordinator.abandon(ErrorCode::NotCoordinator, context, effects)
        });
        self.held.clear();
        self.tasks.clear();
        self.coordinator = GroupCoordinator::default();
        for entry in &self.log {
            match entry {
                Entry::Record(record) => self.coordinator.replay(record).expect("our own record"),
                Entry::Marker(producer, commit) => self.coordinator.on_marker(*producer, *commit),
            }
        }
        self.turn(|coordinator, context, effects| coordinator.on_loaded(context, effects));
    }

    /// Keeps only the last record of each key, and removes the tombstones.
    pub fn compact(&mut self) {
        let mut seen = BTreeSet::new();
        self.log.reverse();
        self.log.retain(|entry| matches!(entry, Entry::Record(one) if seen.insert(one.key.clone()) && one.value.is_some()));
        self.log.reverse();
    }

    pub fn take_replies(&mut self) -> Vec<(Token, Response)> {
        std::mem::take(&mut self.replies)
    }

    pub fn only_reply(&mut self) -> Response {
        let mut replies = self.take_replies();
        assert_eq!(replies.len(), 1, "{replies:?}");
        replies.remove(0).1
    }
}
