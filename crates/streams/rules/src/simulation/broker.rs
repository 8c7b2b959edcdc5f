//! The broker's own group coordinator, with a log that commits at once and topics that never change.

use std::collections::BTreeMap;

use coordinator::group::{Command, GroupConfig, GroupCoordinator, Message, Response};
use coordinator::runtime::{self, Caller, Context, Coordinator, Effects, NoProducerIds, Token};
use platform::{Random, Time};
use protocol::Str;
use protocol::messages::StreamsGroupHeartbeatRequest;
use protocol::messages::streams_group_heartbeat_response::TaskIds;
use types::Uuid;
use types::{LeaderEpoch, Offset};

use crate::layout::Counts;

struct Topics(Counts);

impl runtime::Topics for Topics {
    fn id(&self, name: &str) -> Option<Uuid> {
        self.0.keys().position(|known| known == name).map(|index| Uuid::from_halves(7, index as i64))
    }

    fn name(&self, id: Uuid) -> Option<Str> {
        self.0.keys().nth(id.halves().1 as usize).map(Str::from)
    }

    fn partition_count(&self, name: &str) -> Option<i32> {
        self.0.get(name).copied()
    }

    fn racks(&self, _: &str, _: i32) -> Vec<Str> {
        Vec::new()
    }

    fn find(&self, _: &Caller, _: &dyn Fn(&str) -> bool) -> Vec<Str> {
        Vec::new()
    }

    fn version(&self) -> i64 {
        0
    }
}

pub struct Broker {
    coordinator: GroupCoordinator,
    config: GroupConfig,
    topics: Topics,
    random: Random,
    now: Time,
    requests: u64,
    log_end: i64,
    pub replies: BTreeMap<Token, Response>,
    /// Whether a member of a streams group may get the same assignment twice. Kafka sends it only once.
    pub repeats_assignments: bool,
    /// The active, standby and warm-up tasks that were last sent to each member.
    sent: BTreeMap<Str, [Option<Vec<TaskIds>>; 3]>,
}

type Turn<'a> =
    &'a dyn Fn(&mut GroupCoordinator, &mut Context<'_, GroupConfig>, &mut Effects<Response, Message>);

impl Broker {
    pub fn new(counts: Counts, session_timeout_ms: i32, standbys: i32, random: Random) -> Broker {
        let mut config = GroupConfig { initial_rebalance_delay_ms: 0, ..Default::default() };
        let group = &mut config.streams.defaults;
        (group.session_timeout_ms, group.heartbeat_interval_ms, group.standby_replicas) =
            (session_timeout_ms, 1000, standbys);
        let (coordinator, topics, now) =
            (GroupCoordinator::default(), Topics(counts), Time { monotonic_us: 0, wall_ms: 0 });
        let mut broker = Broker {
            coordinator,
            config,
            topics,
            random,
            now,
            requests: 0,
            log_end: 0,
            replies: BTreeMap::new(),
            repeats_assignments: true,
            sent: BTreeMap::new(),
        };
        broker.turn(&|coordinator, context, effects| coordinator.on_loaded(context, effects));
        broker
    }

    fn turn(&mut self, act: Turn<'_>) {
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
        self.replies.extend(effects.replies);
        for write in effects.writes {
            let base = Offset(self.log_end);
            self.log_end += write.records.len() as i64;
            self.turn(&|coordinator, context, effects| {
                coordinator.on_committed(write.id, base, context, effects)
            });
        }
    }

    pub fn advance(&mut self, now_ms: i64) {
        self.now = Time { monotonic_us: now_ms as u64 * 1000, wall_ms: now_ms };
        while self.coordinator.next_deadline().is_some_and(|at| at <= self.now.monotonic_us) {
            self.turn(&|coordinator, context, effects| coordinator.on_timer(context, effects));
        }
    }

    pub fn send(&mut self, command: &Command) -> Token {
        self.requests += 1;
        let version = match command {
            Command::StreamsGroupHeartbeat(_) | Command::StreamsGroupDescribe(_) => 0,
            Command::JoinGroup(_) | Command::OffsetCommit(_) => 9,
            _ => 4,
        };
        let caller = Caller {
            token: Token(self.requests),
            version,
            client_id: "member".into(),
            client_host: "/127.0.0.1".into(),
            principal: "anyone".into(),
            address: [127, 0, 0, 1].into(),
        };
        self.turn(&|coordinator, context, effects| coordinator.command(&caller, command, context, effects));
        if let (Command::StreamsGroupHeartbeat(request), false) = (command, self.repeats_assignments) {
            self.remove_repeated_assignment(request, caller.token);
        }
        caller.token
    }

    fn remove_repeated_assignment(&mut self, request: &StreamsGroupHeartbeatRequest, token: Token) {
        let Some(Response::StreamsGroupHeartbeat(reply)) = self.replies.get_mut(&token) else {
            panic!("a heartbeat is answered at once");
        };
        let response = &mut reply.response;
        if response.active_tasks.is_none() {
            return;
        }
        let tasks =
            [&response.active_tasks, &response.standby_tasks, &response.warmup_tasks].map(Clone::clone);
        let last = self.sent.insert(request.member_id.clone(), tasks.clone());
        if last == Some(tasks) && request.member_epoch != 0 {
            (response.active_tasks, response.standby_tasks, response.warmup_tasks) = (None, None, None);
        }
    }
}
