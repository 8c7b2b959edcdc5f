//! A simulated member of a classic group. It joins, is assigned partitions and sends heartbeats. It either reads its
//! partitions or just commits increasing offsets. Sometimes it stalls, leaves or dies. The group's leader assigns the
//! partitions, and static members rejoin under their instance id.

mod requests;

use std::collections::BTreeMap;

use protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use protocol::messages::*;
use protocol::{ApiKey, ErrorCode, Response};

use super::Program;
use super::consuming::{Consuming, Fetching};
use super::coordinator::{self, Coordinator, Found};
use super::exchange::Exchange;
use super::offsets::{self, NamedPartition};
use crate::commands::{ClientContext, Reply};
use crate::invariants::commits::{self, OffsetKey};
use crate::invariants::coordinator_timeouts;
use crate::invariants::liveness::Progress;
use crate::invariants::sessions::{self, Limits, SignOfLife};
use crate::model::Model;

pub(super) const SESSION_MS: i32 = 2000;
pub(super) const REBALANCE_MS: i32 = 3000;
pub(super) const LIMITS: Limits =
    Limits { session_us: SESSION_MS as u64 * 1000, rebalance_us: REBALANCE_MS as u64 * 1000 };
/// Time between heartbeats: a third of the session timeout, the most that Kafka recommends for `heartbeat.interval.ms`.
/// The member sends a heartbeat this often whatever else it does. Without that, a member that only reads and waits
/// would be removed, and the whole group would rebalance.
const HEARTBEAT_US: u64 = SESSION_MS as u64 * 1000 / 3;

/// The request that has no answer yet. `Option<i32>` is the epoch of the coordinator when the request was sent.
enum AwaitedReply {
    Coordinator,
    Join(Option<i32>),
    Sync(Option<i32>),
    Heartbeat,
    Leave,
    Commit(Vec<(OffsetKey, i64)>, Option<i32>),
    Offsets(Vec<OffsetKey>, Option<i32>),
    Fetch(Fetching),
}

/// What a member does with its partitions.
enum Work {
    /// Commits increasing offsets without fetching any records.
    Counting(BTreeMap<NamedPartition, i64>),
    /// Reads records and commits its positions.
    Consuming(Consuming),
}

impl Work {
    fn clear(&mut self) {
        match self {
            Work::Counting(offsets) => offsets.clear(),
            Work::Consuming(consuming) => consuming.clear(),
        }
    }

    /// Number of partitions whose offsets are known.
    fn len(&self) -> usize {
        match self {
            Work::Counting(offsets) => offsets.len(),
            Work::Consuming(consuming) => consuming.len(),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    FindingCoordinator,
    Joining,
    Syncing,
    Stable,
}

pub struct Member {
    group: String,
    instance: Option<String>,
    id: String,
    generation: i32,
    protocol: String,
    /// The assignments that this member, as the group's leader, sends with SyncGroup.
    assignments: Vec<SyncGroupRequestAssignment>,
    assigned: Vec<NamedPartition>,
    work: Work,
    state: State,
    /// Whether the member has received its assignment, and no later response has indicated a rebalance.
    has_assignment: bool,
    coordinator: Coordinator,
    exchange: Exchange<AwaitedReply>,
    /// When the member last sent a request that keeps its session alive.
    last_sign_of_life_at: u64,
    /// The most recent contact with the coordinator. It determines how long the coordinator must keep this member in
    /// the group.
    sign: Option<SignOfLife>,
    /// The offsets of a commit that was still in flight when the connection closed. The member commits them again if it
    /// keeps its partitions.
    unanswered_commit: Option<Vec<(NamedPartition, i64)>>,
    /// True if the member waits for the response to its commit only until its next wake-up. Then it closes the
    /// connection and opens a new one.
    has_commit_timeout: bool,
    commits_after_faults: u64,
    faults_ended: bool,
}

impl Member {
    pub fn new(group: String, instance: Option<String>, consumes: bool) -> Member {
        Member {
            group,
            instance,
            id: String::new(),
            generation: -1,
            protocol: String::new(),
            assignments: Vec::new(),
            assigned: Vec::new(),
            work: match consumes {
                true => Work::Consuming(Consuming::default()),
                false => Work::Counting(BTreeMap::new()),
            },
            state: State::FindingCoordinator,
            has_assignment: false,
            coordinator: Coordinator::default(),
            exchange: Exchange::default(),
            last_sign_of_life_at: 0,
            sign: None,
            unanswered_commit: None,
            has_commit_timeout: false,
            commits_after_faults: 0,
            faults_ended: false,
        }
    }

    /// Called once the member is connected to the coordinator. The member either joins the group or simply carries on
    /// as before. It can carry on even with a new coordinator, which may have loaded the membership from the group's
    /// records.
    fn on_coordinator_found(&mut self, api: &mut ClientContext<'_>) {
        let has_commit_timeout = std::mem::take(&mut self.has_commit_timeout);
        let continues =
            self.has_assignment && (has_commit_timeout || api.model.is_cluster && api.random.one_in(2));
        self.state = if continues { State::Stable } else { State::Joining };
        if continues && !has_commit_timeout {
            api.coverage.count("transition", "member continues with another coordinator");
        }
    }

    /// Called when the connection has closed. Saves any in-flight commit for a retry, because it may not have reached
    /// the coordinator.
    fn on_connection_ended(&mut self) {
        if let Some(AwaitedReply::Commit(made, _)) = self.exchange.on_closed() {
            let named = made.into_iter().map(|((_, topic, partition), offset)| ((topic, partition), offset));
            self.unanswered_commit = Some(named.collect());
        }
        self.state = State::FindingCoordinator;
    }

    /// Closes the connection while an offset commit is still in flight, and reconnects to the same node.
    fn give_up_connection(&mut self, api: &mut ClientContext<'_>) {
        api.coverage.count("transition", "member closes a connection with a commit under way");
        self.coordinator.connect_again(api);
        api.close();
        self.on_connection_ended();
        api.wake_in_about(100);
    }

    fn on_joined(
        &mut self,
        api: &mut ClientContext<'_>,
        response: &JoinGroupResponse,
        sent_at: u64,
        asked_in: Option<i32>,
    ) {
        self.has_assignment = false;
        let code = ErrorCode::from(response.error_code);
        self.on_sign_of_life(api, (ApiKey::JoinGroup, code, sent_at));
        match code {
            ErrorCode::None => {
                self.sign = None;
                self.id = response.member_id.to_string();
                self.generation = response.generation_id;
                self.protocol = response.protocol_name.as_deref().unwrap_or_default().to_owned();
                if let Some(epoch) = asked_in.filter(|_| asked_in == coordinator::epoch(api, &self.group)) {
                    let member = (&*self.group, &*self.id);
                    let found = api.model.generations.joined(member, self.generation, epoch, sent_at);
                    api.model.violations.extend(found);
                }
                self.assignments.clear();
                if response.leader == response.member_id && !response.skip_assignment {
                    self.assign_partitions(api, &response.members);
                }
                self.state = State::Syncing;
            }
            ErrorCode::MemberIdRequired => self.id = response.member_id.to_string(),
            code => self.on_error(code),
        }
    }

    fn on_synced(
        &mut self,
        api: &mut ClientContext<'_>,
        response: &SyncGroupResponse,
        asked_in: Option<i32>,
        sent_at: u64,
    ) {
        let code = ErrorCode::from(response.error_code);
        self.on_sign_of_life(api, (ApiKey::SyncGroup, code, sent_at));
        if code != ErrorCode::None {
            return self.on_error(code);
        }
        let text = String::from_utf8_lossy(&response.assignment).into_owned();
        let part = |name: &str| {
            let (topic, partition) = name.split_once('/')?;
            Some((topic.to_owned(), partition.parse().ok()?))
        };
        self.assigned = text.split(',').filter_map(part).collect();
        self.work.clear();
        self.unanswered_commit = None;
        self.state = State::Stable;
        self.has_assignment = true;
        api.coverage.count("transition", "group stable");
        let is_current = self.confirm_loaded_groups(api, asked_in);
        // Identify a static member by its instance id, because when it returns it gets a new member id but keeps its
        // partitions.
        let owner = self.instance.as_ref().unwrap_or(&self.id);
        // A group that expires begins again with the first generation, and a deposed coordinator may not know of that.
        let commits = &api.model.commits;
        if commits.may_expire(&self.group) || (commits.empty_groups_expire && !is_current) {
            return;
        }
        if is_current || api.model.is_lossless {
            let found = api.model.ownership.check(&self.group, self.generation, owner, &self.assigned);
            api.model.violations.extend(found);
        }
        // A coordinator that has been deposed in the meantime may hand out a generation that its successor never learns
        // about. The successor may then use the same generation number again.
        if coordinator::is_lasting(api, &self.group) && (is_current || api.model.is_lossless) {
            api.model.generations.synced(&self.group, self.generation, api.now);
        }
    }

    fn on_offsets(
        &mut self,
        api: &mut ClientContext<'_>,
        response: &OffsetFetchResponse,
        (places, asked_in): (&[OffsetKey], Option<i32>),
        at: u64,
    ) {
        let is_current = asked_in.is_some() && asked_in == coordinator::epoch(api, &self.group);
        let found = match offsets::fetched(response) {
            Ok(found) => found,
            Err(code) => return api.count_error(ApiKey::OffsetFetch, code),
        };
        for (of, offset, code) in found {
            api.count_error(ApiKey::OffsetFetch, code);
            let place = self.place(&of.0, of.1);
            if code != 0 || !places.contains(&place) {
                continue;
            }
            match &mut self.work {
                Work::Counting(offsets) => {
                    let known = offsets.entry(of).or_insert(0);
                    *known = offset.max(*known);
                }
                Work::Consuming(consuming) => {
                    let found = api.model.delivered_offsets.committed(&place, offset);
                    api.model.violations.extend(found);
                    consuming.continue_from(of, offset);
                }
            }
            commits::check(api.model, &place, offset, (at, api.now), is_current);
        }
    }

    fn on_committed(
        &mut self,
        api: &mut ClientContext<'_>,
        response: &OffsetCommitResponse,
        (made, asked_in): (Vec<(OffsetKey, i64)>, Option<i32>),
        sent_at: u64,
    ) {
        let worst = offsets::committed(api, response, &made, sent_at);
        if worst == ErrorCode::None {
            self.commits_after_faults += u64::from(self.faults_ended);
            self.confirm_loaded_groups(api, asked_in);
        }
        self.on_sign_of_life(api, (ApiKey::OffsetCommit, worst, sent_at));
        self.on_error(worst);
    }

    /// Called after a response that proves that the coordinator has finished loading its groups. Returns true if the
    /// coordinator's epoch has not changed since the request was sent.
    fn confirm_loaded_groups(&mut self, api: &mut ClientContext<'_>, asked_in: Option<i32>) -> bool {
        let is_current = asked_in.is_some() && asked_in == coordinator::epoch(api, &self.group);
        if is_current {
            sessions::loaded(api, &self.group);
        }
        is_current
    }

    /// Handles the response to a request that keeps the member's session alive.
    fn on_sign_of_life(&mut self, api: &mut ClientContext<'_>, answer: (ApiKey, ErrorCode, u64)) {
        self.sign = SignOfLife::next(self.sign.take(), api, &self.group, answer, LIMITS);
    }

    /// Updates the member's state according to the error code in a coordinator response.
    fn on_error(&mut self, code: ErrorCode) {
        use ErrorCode::{FencedInstanceId, IllegalGeneration, RebalanceInProgress, UnknownMemberId};
        let continues = [UnknownMemberId, FencedInstanceId, RebalanceInProgress, IllegalGeneration];
        self.has_assignment &= !continues.contains(&code);
        match code {
            ErrorCode::None => {}
            ErrorCode::UnknownMemberId | ErrorCode::FencedInstanceId => {
                // Forget the last contact with the coordinator, because it applied to the member id that is being
                // discarded.
                self.sign = None;
                self.id.clear();
                self.generation = -1;
                self.state = State::Joining;
            }
            ErrorCode::RebalanceInProgress | ErrorCode::IllegalGeneration => self.state = State::Joining,
            _ => self.state = State::FindingCoordinator,
        }
    }

    /// Occasionally makes the member stall, leave or die. Returns true if one of these happened.
    fn maybe_leave(&mut self, api: &mut ClientContext<'_>) -> bool {
        if api.model.faults_ended || !api.random.one_in(25) {
            return false;
        }
        // Do not track the silence of a static member, because its session restarts with every generation, whether or
        // not the member rejoins.
        if self.instance.is_none() {
            api.model.sessions.fell_silent(&self.group, &self.id, LIMITS, api.now);
        }
        match api.random.below(3) {
            0 => {
                api.coverage.count("transition", "member stalls");
                api.wake_in_about(3_000_000);
            }
            1 => {
                api.coverage.count("transition", "member leaves");
                self.leave(api);
            }
            _ => {
                api.coverage.count("transition", "member dies");
                api.close();
                self.exchange.on_closed();
                self.id.clear();
                self.generation = -1;
                (self.has_assignment, self.sign, self.unanswered_commit) = (false, None, None);
                self.state = State::FindingCoordinator;
                // Some members return quickly, others only after their session has expired.
                let absence = [500_000, 3_000_000][api.random.below(2) as usize];
                api.wake_in_about(absence);
            }
        }
        true
    }
}

impl Program for Member {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.exchange.begin_connection() {
            self.state = State::FindingCoordinator;
            if self.coordinator.connect(api) {
                self.on_coordinator_found(api);
            }
        }
        if self.exchange.is_waiting() {
            // If the client is not connected, there is nothing to give up, since it will soon learn that the node has
            // refused the connection.
            if self.has_commit_timeout && api.machine.is_some() {
                self.give_up_connection(api);
            }
            return;
        }
        match self.state {
            State::FindingCoordinator => self.find_coordinator(api),
            State::Joining => self.join(api),
            State::Syncing => self.sync(api),
            State::Stable => {
                if let Some(offsets) = self.unanswered_commit.take() {
                    self.commit(api, &offsets);
                } else if self.maybe_leave(api) {
                } else if api.now - self.last_sign_of_life_at > HEARTBEAT_US {
                    self.heartbeat(api);
                } else if self.work.len() < self.assigned.len() {
                    self.fetch_offsets(api);
                } else if self.work.len() > 0 && api.random.one_in(2) {
                    self.commit_progress(api);
                } else if matches!(self.work, Work::Consuming(_))
                    && self.work.len() > 0
                    && api.random.one_in(2)
                {
                    self.consume(api);
                } else if self.work.len() > 0 && api.random.one_in(3) {
                    self.fetch_offsets(api);
                } else {
                    self.heartbeat(api);
                }
            }
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(pending) = self.exchange.answered(api, &reply, "a member") else { return };
        self.has_commit_timeout = false;
        match (&reply.response, pending) {
            (Response::FindCoordinator(response), AwaitedReply::Coordinator) => {
                match self.coordinator.on_found(api, response) {
                    Found::Connected => self.on_coordinator_found(api),
                    Found::OtherNode => {
                        self.exchange.on_closed();
                    }
                    Found::Unavailable => {}
                }
            }
            (Response::JoinGroup(response), AwaitedReply::Join(epoch)) => {
                api.count_error(ApiKey::JoinGroup, response.error_code);
                self.on_joined(api, response, reply.sent_at, epoch);
            }
            (Response::SyncGroup(response), AwaitedReply::Sync(epoch)) => {
                api.count_error(ApiKey::SyncGroup, response.error_code);
                self.on_synced(api, response, epoch, reply.sent_at);
            }
            (Response::Heartbeat(response), AwaitedReply::Heartbeat) => {
                api.count_error(ApiKey::Heartbeat, response.error_code);
                coordinator_timeouts::check(api, ApiKey::Heartbeat, reply.sent_at);
                let code = ErrorCode::from(response.error_code);
                self.on_sign_of_life(api, (ApiKey::Heartbeat, code, reply.sent_at));
                self.on_error(code);
            }
            (Response::LeaveGroup(response), AwaitedReply::Leave) => {
                api.count_error(ApiKey::LeaveGroup, response.error_code);
                coordinator_timeouts::check(api, ApiKey::LeaveGroup, reply.sent_at);
                self.on_error(ErrorCode::UnknownMemberId);
            }
            (Response::OffsetCommit(response), AwaitedReply::Commit(made, epoch)) => {
                coordinator_timeouts::check(api, ApiKey::OffsetCommit, reply.sent_at);
                self.on_committed(api, response, (made, epoch), reply.sent_at);
            }
            (Response::Fetch(response), AwaitedReply::Fetch(asked_in)) => {
                if let Work::Consuming(consuming) = &mut self.work {
                    consuming.on_fetched(api, &self.group, response, &asked_in);
                }
            }
            (Response::OffsetFetch(response), AwaitedReply::Offsets(places, epoch)) => {
                self.on_offsets(api, response, (&places, epoch), reply.sent_at);
            }
            _ => api.model.violation("a member got a response to a request that it did not send"),
        }
        let delay = if self.state == State::Stable { 80_000 } else { 15_000 };
        api.wake_in_about(delay);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.has_commit_timeout = false;
        self.on_connection_ended();
        api.wake_in_about(20_000);
    }

    fn on_faults_ended(&mut self) {
        self.faults_ended = true;
    }

    fn progress(&self, _: &Model) -> Progress {
        match self.state {
            State::Stable if self.assigned.is_empty() || self.commits_after_faults > 0 => Progress::Good,
            State::Stable => Progress::Stuck("no offset was committed since the faults ended".into()),
            state => Progress::Stuck(format!("the member is still {state:?} in {}", self.group)),
        }
    }

    fn name(&self) -> &'static str {
        "member"
    }
}
