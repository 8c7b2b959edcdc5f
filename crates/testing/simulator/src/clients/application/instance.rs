//! One instance of the application. It finds its coordinator, takes partitions and gives them up. While there are
//! faults it also stalls, loses answers, leaves, dies, and makes its coordinator crash.

use protocol::{ApiKey, ErrorCode, Request, Response, Str};

use super::classic::ClassicState;
use super::commits::LateCommit;
use super::consumer::Subscription;
use super::{GROUP, Kind, input_partitions, inputs, streams};
use crate::clients::Program;
use crate::clients::admin::LASTING_TOPICS;
use crate::clients::coordinator::{self, Coordinator};
use crate::clients::exchange::Exchange;
use crate::commands::{ClientContext, Reply};
use crate::invariants::commits::OffsetKey;
use crate::invariants::handovers::Partitions;
use crate::invariants::liveness::Progress;
use crate::invariants::sessions::SignOfLife;
use crate::model::Model;
use crate::world::SECOND;

/// Name of this client in violations.
const NAME: &str = "an instance of the application";
/// A migrating application changes its protocol this often.
const MIGRATION_US: u64 = 3 * SECOND;

pub(super) enum AwaitedReply {
    Coordinator,
    /// The answer to a heartbeat, a JoinGroup or a SyncGroup.
    Membership,
    Leave,
    Commit(Vec<(OffsetKey, i64)>),
    LateCommit(Vec<(OffsetKey, i64)>),
    Offsets,
}

/// A period in which the connected node is the newest coordinator and no record of the group is lost. The checks rely
/// on an answer only if it arrives in the period of its request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ReliablePeriod {
    coordinator_epoch: i32,
    losses: u64,
}

impl ReliablePeriod {
    pub fn current(api: &ClientContext<'_>) -> Option<ReliablePeriod> {
        let coordinator_epoch = coordinator::epoch(api, GROUP)?;
        let is_reliable = coordinator::is_lasting(api, GROUP) && !may_have_gap(api.model);
        is_reliable.then_some(ReliablePeriod { coordinator_epoch, losses: api.model.handovers.losses })
    }
}

/// Whether records may be missing in the middle of the group's log. The other records may then contradict each other.
fn may_have_gap(model: &Model) -> bool {
    model.partition_of_group(GROUP).is_some_and(|id| model.may_have_gap.contains(&id))
}

/// What an instance forgets when it is fenced or restarted.
#[derive(Default)]
pub(super) struct Membership {
    /// The member epoch or the generation. It is 0 until the instance has joined.
    pub epoch: i32,
    /// The last assignment that the member got.
    pub assigned: Partitions,
    /// The assigned partitions, and those that the member has not given up yet.
    pub used: Partitions,
    pub standbys: Partitions,
    /// When the member gives up the partitions that are not assigned any more.
    pub revokes_at: u64,
    /// The used partitions and the standbys that the coordinator knows of. `None` makes a heartbeat send all fields.
    pub reported: Option<(Partitions, Partitions)>,
    pub late_commit: Option<LateCommit>,
    pub sign: Option<SignOfLife>,
    /// When the member last sent its whole state because it joined, missed an answer or got an error.
    pub resent_at: u64,
}

pub(super) struct Instance {
    pub kind: Kind,
    pub instance_id: Option<Str>,
    pub member_id: Str,
    pub member: Membership,
    /// This is set while the instance uses the classic protocol.
    pub classic: Option<ClassicState>,
    pub subscription: Subscription,
    /// A connection broke under a request with this member id. The request may still arrive after later ones and report
    /// old partitions. The protocol cannot detect that, so the partitions of this member are not checked.
    pub has_stray_request: bool,
    pub has_committed_after_faults: bool,
    /// When the instance first started. It waits until its topics exist.
    started_at: Option<u64>,
    is_heartbeat_due: bool,
    coordinator: Coordinator,
    has_coordinator: bool,
    exchange: Exchange<AwaitedReply>,
    /// The period in which the last request was sent.
    asked_in: Option<ReliablePeriod>,
}

impl Instance {
    pub fn new(kind: Kind, instance_id: Option<Str>) -> Instance {
        Instance {
            kind,
            instance_id,
            member_id: Str::default(),
            member: Membership::default(),
            classic: None,
            subscription: Subscription::Names,
            has_stray_request: false,
            has_committed_after_faults: false,
            started_at: None,
            is_heartbeat_due: true,
            coordinator: Coordinator::default(),
            has_coordinator: false,
            exchange: Exchange::default(),
            asked_in: None,
        }
    }

    pub fn send(
        &mut self,
        api: &mut ClientContext<'_>,
        version: i16,
        request: impl Into<Request>,
        awaited: AwaitedReply,
    ) {
        let request = request.into();
        api.log_line(|| format!("application sends {request:?}"));
        self.asked_in = ReliablePeriod::current(api);
        self.exchange.send(api, version, request, awaited);
    }

    /// Whether the checks can rely on the answer that has just arrived.
    pub fn is_answer_reliable(&self, api: &ClientContext<'_>) -> bool {
        self.asked_in.is_some() && self.asked_in == ReliablePeriod::current(api)
    }

    /// Called after an answer that only a member gets.
    pub fn confirm_membership(&self, api: &mut ClientContext<'_>, sent_at: u64) {
        if self.is_answer_reliable(api) {
            let found = api.model.handovers.confirm_member(api.client, sent_at);
            api.model.violations.extend(found);
        }
    }

    /// Starts to use the assigned partitions at once. The member gives up its other partitions later.
    pub fn on_assignment(&mut self, api: &mut ClientContext<'_>, assigned: Partitions) {
        if self.is_answer_reliable(api) && !self.has_stray_request {
            api.coverage.count("transition", format!("assignment checked in a {:?} group", self.kind));
            api.model.handovers.assigned(api.client, &assigned, api.now);
        }
        if self.member.used == self.member.assigned {
            // Occasionally let the member take longer than its rebalance timeout to give up its partitions.
            let longest = if sometimes(api, 10) { 5 * SECOND } else { SECOND / 2 };
            self.member.revokes_at = api.now + api.random.below(longest);
        }
        self.member.late_commit.take_if(|late| assigned.contains(&late.partition));
        self.member.used.extend(&assigned);
        self.member.assigned = assigned;
    }

    /// Gives up the partitions that are not assigned any more.
    fn revoke(&mut self, api: &mut ClientContext<'_>) {
        self.member.used = self.member.assigned.clone();
        let given_up = api.model.handovers.keep_only(api.client, &self.member.used);
        self.member.late_commit = LateCommit::prepare(api, &given_up, self.member.epoch);
    }

    /// Drops all partitions. The instance then joins again.
    pub fn lose_membership(&mut self, api: &mut ClientContext<'_>) {
        api.model.handovers.forget(api.client);
        self.member = Membership::default();
    }

    /// Looks for the coordinator again. The last request may have taken effect or not.
    pub fn lose_coordinator(&mut self) {
        self.has_coordinator = false;
        self.member.reported = None;
        self.member.late_commit = None;
    }

    /// Handles an error that does not end the membership.
    pub fn on_other_error(&mut self, api: &mut ClientContext<'_>, api_key: ApiKey, code: ErrorCode) {
        match code {
            ErrorCode::NotCoordinator
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::CoordinatorLoadInProgress => {}
            ErrorCode::UnsupportedVersion if api.model.handovers.may_be_disabled => {
                api.model.handovers.was_disabled = true;
            }
            _ => api.model.violation(format!("{NAME} got {code} for a valid {api_key:?}")),
        }
        self.lose_coordinator();
    }

    fn wants_classic_protocol(&self, now: u64) -> bool {
        let age = now - self.started_at.unwrap_or(now);
        self.kind == Kind::Migrating && (age / MIGRATION_US).is_multiple_of(2)
    }

    /// Begins as a new process, which keeps only the instance id.
    fn restart(&mut self, api: &mut ClientContext<'_>) {
        self.lose_membership(api);
        self.has_stray_request = false;
        self.classic = self.wants_classic_protocol(api.now).then(|| ClassicState::new(api.random));
        self.subscription = Subscription::draw(api.random);
        self.member_id = match self.classic {
            Some(_) => Str::default(),
            None => api.random.uuid().to_string().into(),
        };
    }

    /// Sometimes lets a member leave, die or stall. Returns true if it does.
    fn maybe_interrupt(&mut self, api: &mut ClientContext<'_>) -> bool {
        let must_migrate = self.classic.is_some() != self.wants_classic_protocol(api.now);
        if sometimes(api, if must_migrate { 5 } else { 40 }) {
            match self.classic {
                Some(_) => self.leave_classic_group(api),
                None => self.send_last_heartbeat(api),
            }
            self.restart(api);
        } else if sometimes(api, 50) {
            if api.random.one_in(2) {
                self.restart(api);
            }
            let absence = api.random.below(3 * SECOND);
            api.wake_in(absence);
        } else {
            return false;
        }
        true
    }

    /// Sends the next request to the coordinator. At least every second request keeps the session alive.
    fn step(&mut self, api: &mut ClientContext<'_>) {
        if self.member.epoch > 0 && self.maybe_interrupt(api) {
            return;
        }
        if self.member.used != self.member.assigned && self.member.revokes_at <= api.now {
            self.revoke(api);
        }
        self.is_heartbeat_due = !self.is_heartbeat_due && self.has_joined() && self.use_offsets(api);
        if self.is_heartbeat_due {
            return;
        }
        // A join and a finished revocation write several records, so a crash is most harmful there.
        let changes_group = !self.has_joined() || self.member.late_commit.is_some();
        if changes_group && sometimes(api, 80) {
            api.crash_soon(api.machine);
        }
        match self.classic {
            Some(_) => self.send_classic_request(api),
            None => self.send_heartbeat(api),
        }
    }

    fn has_joined(&self) -> bool {
        self.member.epoch > 0 && self.classic.as_ref().is_none_or(ClassicState::is_stable)
    }

    fn on_membership_reply(&mut self, api: &mut ClientContext<'_>, reply: &Reply) {
        if sometimes(api, 20) {
            api.coverage.count("transition", "member loses an answer");
            return self.lose_coordinator();
        }
        match &reply.response {
            Response::ConsumerGroupHeartbeat(response) => {
                self.on_consumer_heartbeat(api, response, reply.sent_at)
            }
            Response::StreamsGroupHeartbeat(response) => {
                self.on_streams_heartbeat(api, response, reply.sent_at)
            }
            _ => self.on_classic_reply(api, reply),
        }
        if api.model.producing_ended {
            let mut all = input_partitions(api.model);
            all.extend(streams::counting_tasks().filter(|_| self.kind == Kind::Streams));
            let is_working =
                self.has_joined() && (self.has_committed_after_faults || self.used_inputs(api).is_empty());
            api.model.handovers.report_at_end(api.client, is_working.then(|| self.member.used.clone()), &all);
        }
    }
}

/// Returns true once in `times` calls, but never after the faults.
pub(super) fn sometimes(api: &mut ClientContext<'_>, times: u64) -> bool {
    !api.model.faults_ended && api.random.one_in(times)
}

impl Program for Instance {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.started_at.is_none() {
            if inputs(api.model).count() < LASTING_TOPICS {
                return api.wake_in_about(200_000);
            }
            self.started_at = Some(api.now);
            self.restart(api);
        }
        if self.exchange.begin_connection() {
            self.has_coordinator = self.coordinator.connect(api);
            return api.wake_in(1);
        }
        // If the node has refused or closed the connection, `on_closed` follows.
        if self.exchange.is_waiting() || !api.is_connected {
            return;
        }
        match self.has_coordinator {
            true => self.step(api),
            false => Coordinator::search(api, &mut self.exchange, GROUP, AwaitedReply::Coordinator),
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(awaited) = self.exchange.answered(api, &reply, NAME) else { return };
        api.log_line(|| format!("application gets {:?}", reply.response));
        match (awaited, &reply.response) {
            (AwaitedReply::Coordinator, Response::FindCoordinator(response)) => {
                self.has_coordinator = self.coordinator.is_connected(api, &mut self.exchange, response);
            }
            (AwaitedReply::Membership, _) => self.on_membership_reply(api, &reply),
            (AwaitedReply::Leave, _) => {}
            (AwaitedReply::Commit(made), Response::OffsetCommit(response)) => {
                self.on_committed(api, response, &made, reply.sent_at);
            }
            (AwaitedReply::LateCommit(made), Response::OffsetCommit(response)) => {
                self.on_late_commit(api, response, &made, reply.sent_at);
            }
            (AwaitedReply::Offsets, Response::OffsetFetch(response)) => {
                self.on_offsets(api, response, reply.sent_at)
            }
            _ => api.model.violation(format!("{NAME} got a response to a request that it did not send")),
        }
        // Little happens to a member after the faults, so it saves events then.
        let is_calm = api.model.faults_ended && self.has_joined() && self.has_coordinator;
        api.wake_in_about(if is_calm { 200_000 } else { 70_000 });
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        if matches!(self.exchange.on_closed(), Some(AwaitedReply::Membership)) {
            self.has_stray_request = true;
            api.model.handovers.forget(api.client);
        }
        self.lose_coordinator();
        api.wake_in_about(70_000);
    }

    fn progress(&self, model: &Model) -> Progress {
        let handovers = &model.handovers;
        let has_started_in_time = self.started_at.is_some_and(|at| at < model.settled_at);
        if handovers.has_settled || handovers.was_disabled || !has_started_in_time || may_have_gap(model) {
            return Progress::Good;
        }
        Progress::Stuck(format!(
            "the {:?} group has not settled; its clients use {:?}",
            self.kind, handovers.used_at_end
        ))
    }

    fn name(&self) -> &'static str {
        NAME
    }
}
