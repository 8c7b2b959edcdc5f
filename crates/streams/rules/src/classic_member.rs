//! A member of a classic group with the cooperative protocol `stream`. Its thread keeps running its tasks during a
//! rebalance.
//!
//! Joining -> (leader only: Leading) -> Syncing -> Stable -> Joining.
//!
//! The member joins only when its thread has applied the last change, so the partitions that it claims are exactly
//! those that the thread reads.

use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::leave_group_request::MemberIdentity;
use protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use protocol::messages::{HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest};
use protocol::messages::{SyncGroupRequest, SyncGroupResponse};
use protocol::{ErrorCode, Str};

use super::assignor::Options;
use super::handover::{Assignment, Ending, Handover, Identity, Profile, Step};
use super::layout::{Counts, Topics};
use super::leader::{self, Assignments, Members, Survey};
use super::user_data::{MemberAssignment, Subscription, code};
use crate::{Error, TaskId};

const PROTOCOL_TYPE: Str = Str::from_static("consumer");
const PROTOCOL_NAME: Str = Str::from_static("stream");

/// What the member needs from the cluster. Each request names the method that takes its outcome.
#[derive(Debug, PartialEq)]
pub enum Request {
    /// Look up the partition counts of the topics: `on_counts`.
    CountPartitions,
    /// `on_joined`.
    Join(JoinGroupRequest),
    /// Create the internal topics and look up the ends of the changelogs: `on_survey`.
    Survey,
    /// `on_synced`.
    Sync(SyncGroupRequest),
    /// `on_heartbeat`.
    Heartbeat(HeartbeatRequest),
    /// The outcome does not matter.
    Leave(LeaveGroupRequest),
}

#[derive(Debug)]
enum Phase {
    Joining,
    Leading(Members),
    Syncing(Assignments),
    Stable,
    Failed,
}

/// The state of one member.
#[derive(Debug)]
pub struct ClassicMember {
    profile: Profile,
    topics: Arc<Topics>,
    options: Options,
    /// `metadata.max.age.ms`.
    counts_age_ms: i64,
    phase: Phase,
    member_id: Str,
    generation: i32,
    joins: u8,
    /// The partition counts of the source topics. A change begins a rebalance.
    sources: Option<Counts>,
    count_at_ms: i64,
    retry_at_ms: i64,
    heartbeat_at_ms: i64,
    rejoin_at_ms: i64,
    /// The error that this member has found as the leader. The other members only get a code.
    own_error: Option<Error>,
    has_asked_for_shutdown: bool,
}

impl ClassicMember {
    /// `counts_age_ms` is the time between two looks for new topics and partitions.
    pub fn new(profile: Profile, topics: Arc<Topics>, options: Options, counts_age_ms: i64) -> ClassicMember {
        ClassicMember {
            profile,
            topics,
            options,
            counts_age_ms,
            phase: Phase::Joining,
            member_id: Str::default(),
            generation: -1,
            joins: 0,
            sources: None,
            count_at_ms: i64::MIN,
            retry_at_ms: i64::MIN,
            heartbeat_at_ms: i64::MIN,
            rejoin_at_ms: i64::MAX,
            own_error: None,
            has_asked_for_shutdown: false,
        }
    }

    /// What to do now. `offset_sums` gives the state that the instance has of each task.
    pub fn step(
        &mut self,
        now_ms: i64,
        handover: &mut Handover,
        offset_sums: impl FnOnce() -> BTreeMap<TaskId, i64>,
    ) -> Step<Request> {
        let announces =
            handover.ending == Some(Ending::ShutDownApplication) && !matches!(self.phase, Phase::Failed);
        if (handover.ending.is_some() && !announces) || self.profile.is_stuck(now_ms, handover) {
            return self.leave(now_ms, handover);
        }
        if now_ms < self.retry_at_ms {
            return Step::WaitUntil(self.retry_at_ms);
        }
        let must_rejoin = now_ms >= self.rejoin_at_ms || (announces && !self.has_asked_for_shutdown);
        let may_join = handover.is_settled() || announces;
        handover.is_stable = matches!(self.phase, Phase::Stable) && !must_rejoin;
        match &self.phase {
            Phase::Leading(_) => Step::Do(Request::Survey),
            Phase::Syncing(assignments) => {
                let request = self.sync(assignments);
                self.sending(request.map(Request::Sync), handover)
            }
            Phase::Joining | Phase::Stable if now_ms >= self.count_at_ms => {
                Step::Do(Request::CountPartitions)
            }
            Phase::Joining | Phase::Stable if may_join && !handover.is_stable => {
                let request = self.join(handover, offset_sums(), announces);
                self.sending(request.map(Request::Join), handover)
            }
            Phase::Joining | Phase::Stable | Phase::Failed => self.heartbeat(now_ms, handover),
        }
    }

    fn sending(&mut self, request: Result<Request, Error>, handover: &mut Handover) -> Step<Request> {
        request.map(Step::Do).unwrap_or_else(|error| {
            self.fail(error, handover);
            Step::WaitUntil(i64::MIN)
        })
    }

    fn heartbeat(&mut self, now_ms: i64, handover: &mut Handover) -> Step<Request> {
        let is_due = std::mem::take(&mut handover.wants_heartbeat) || now_ms >= self.heartbeat_at_ms;
        if is_due {
            self.heartbeat_at_ms = now_ms + self.profile.heartbeat_interval_ms.max(1);
        }
        if !is_due || self.generation < 0 {
            let later = [self.rejoin_at_ms, self.count_at_ms].into_iter().filter(|time| *time > now_ms);
            return Step::WaitUntil(later.fold(self.heartbeat_at_ms, i64::min));
        }
        Step::Do(Request::Heartbeat(HeartbeatRequest {
            group_id: Str::from(&self.profile.group_id),
            generation_id: self.generation,
            member_id: self.member_id.clone(),
            group_instance_id: self.instance_id(),
        }))
    }

    /// A static member stays in the group, so that it gets its tasks back if it returns within the session timeout.
    fn leave(&mut self, now_ms: i64, handover: &mut Handover) -> Step<Request> {
        let member_id = std::mem::take(&mut self.member_id);
        if !member_id.is_empty() {
            self.lose(handover);
        }
        if member_id.is_empty() || self.profile.instance_id.is_some() {
            let next_look = Step::WaitUntil(now_ms + self.profile.heartbeat_interval_ms.max(1));
            return if handover.ending.is_some() { Step::End } else { next_look };
        }
        let members = vec![MemberIdentity { member_id, ..Default::default() }];
        Step::Do(Request::Leave(LeaveGroupRequest {
            group_id: Str::from(&self.profile.group_id),
            members,
            ..Default::default()
        }))
    }

    fn instance_id(&self) -> Option<Str> {
        self.profile.instance_id.as_ref().map(Str::from)
    }

    fn join(
        &mut self,
        handover: &Handover,
        offset_sums: BTreeMap<TaskId, i64>,
        asks_for_shutdown: bool,
    ) -> Result<JoinGroupRequest, Error> {
        (self.phase, self.rejoin_at_ms, self.joins) = (Phase::Joining, i64::MAX, self.joins.wrapping_add(1));
        self.has_asked_for_shutdown = asks_for_shutdown;
        let subscription = Subscription {
            topics: self
                .topics
                .all_inputs(self.sources.as_ref().unwrap_or(&Counts::new()))
                .into_iter()
                .cloned()
                .collect(),
            owned: handover.running().active.values().flatten().cloned().collect(),
            generation: self.generation,
            rack: self.profile.rack.clone(),
            is_from_the_future: false,
            process_id: self.profile.process_id,
            host: self.profile.host.clone(),
            offset_sums,
            unique: self.joins,
            error_code: if asks_for_shutdown { code::SHUTDOWN_REQUESTED } else { code::NONE },
            tags: self.profile.tags.clone(),
        };
        Ok(JoinGroupRequest {
            group_id: Str::from(&self.profile.group_id),
            session_timeout_ms: self.profile.session_timeout_ms,
            rebalance_timeout_ms: self.profile.rebalance_timeout_ms,
            member_id: self.member_id.clone(),
            group_instance_id: self.instance_id(),
            protocol_type: PROTOCOL_TYPE,
            protocols: vec![JoinGroupRequestProtocol {
                name: PROTOCOL_NAME,
                metadata: subscription.encode()?,
            }],
            reason: None,
        })
    }

    fn sync(&self, assignments: &Assignments) -> Result<SyncGroupRequest, Error> {
        let encoded = assignments.iter().map(|(id, assignment)| {
            Ok(SyncGroupRequestAssignment { member_id: id.into(), assignment: assignment.encode()? })
        });
        Ok(SyncGroupRequest {
            group_id: Str::from(&self.profile.group_id),
            generation_id: self.generation,
            member_id: self.member_id.clone(),
            group_instance_id: self.instance_id(),
            protocol_type: Some(PROTOCOL_TYPE),
            protocol_name: Some(PROTOCOL_NAME),
            assignments: encoded.collect::<Result<_, Error>>()?,
        })
    }

    fn lose(&mut self, handover: &mut Handover) {
        self.generation = -1;
        self.rejoin();
        handover.lose();
    }

    fn rejoin(&mut self) {
        if !matches!(self.phase, Phase::Failed) {
            self.phase = Phase::Joining;
        }
    }

    /// A failed member still sends heartbeats, so that its thread can commit before it closes.
    fn fail(&mut self, error: Error, handover: &mut Handover) {
        self.phase = Phase::Failed;
        handover.fail(error);
    }

    fn on_error(&mut self, now_ms: i64, error: Error, handover: &mut Handover) {
        match error.code() {
            Some(ErrorCode::MemberIdRequired | ErrorCode::RebalanceInProgress) => self.rejoin(),
            Some(ErrorCode::IllegalGeneration) => self.lose(handover),
            Some(ErrorCode::UnknownMemberId) => {
                self.member_id = Str::default();
                self.lose(handover);
            }
            Some(ErrorCode::InconsistentGroupProtocol) => {
                let text = "The group has members that are no Streams applications or that use another group.protocol. \
                            Stop them and wait until their sessions have expired, or choose another application.id.";
                self.fail(Error::Group(text.to_owned()), handover);
            }
            _ if error.is_retriable() => self.retry_at_ms = now_ms + self.profile.retry_backoff_ms,
            _ => self.fail(error, handover),
        }
    }

    /// Takes the partition counts of the topics.
    pub fn on_counts(&mut self, now_ms: i64, outcome: Result<Counts, Error>, handover: &mut Handover) {
        let mut counts = match outcome {
            Ok(counts) => counts,
            // Heartbeats must go on while the lookup fails, so the next one comes before the next attempt.
            Err(error) if error.is_retriable() && self.sources.is_some() => {
                return self.count_at_ms = now_ms + 2 * self.profile.heartbeat_interval_ms.max(1);
            }
            Err(error) => return self.on_error(now_ms, error, handover),
        };
        let inputs: Vec<String> = self.topics.all_inputs(&counts).into_iter().cloned().collect();
        counts.retain(|name, _| {
            inputs.contains(name) && !self.topics.internal().any(|topic| topic.name == *name)
        });
        if self.sources.as_ref() != Some(&counts) {
            self.rejoin();
        }
        (self.sources, self.count_at_ms) = (Some(counts), now_ms.saturating_add(self.counts_age_ms.max(100)));
    }

    /// Takes the outcome of JoinGroup.
    pub fn on_joined(
        &mut self,
        now_ms: i64,
        outcome: Result<JoinGroupResponse, Error>,
        handover: &mut Handover,
    ) {
        let response = match outcome {
            Ok(response) => response,
            Err(error) => return self.on_error(now_ms, error, handover),
        };
        let checked = Error::check(response.error_code, None);
        if checked.is_ok() || response.error_code == ErrorCode::MemberIdRequired.code() {
            self.member_id = response.member_id.detached();
        }
        if let Err(error) = checked {
            return self.on_error(now_ms, error, handover);
        }
        // The leader gives no partition that this member has claimed to another member in this generation. So the thread
        // may commit with the new generation before it knows its new tasks.
        self.generation = response.generation_id;
        handover.identity =
            Some(Identity { member_id: self.member_id.to_string(), generation: self.generation });
        if response.leader != response.member_id || response.skip_assignment {
            return self.phase = Phase::Syncing(Assignments::new());
        }
        let decoded = response
            .members
            .iter()
            .map(|one| Some((one.member_id.to_string(), Subscription::decode(one.metadata.clone())?)));
        self.phase = decoded.collect::<Option<Members>>().map(Phase::Leading).unwrap_or_else(|| {
            let text = "A member of the group has sent data that is malformed or older than Kafka Streams 3.2. Upgrade or stop it.";
            self.own_error = Some(Error::Group(text.to_owned()));
            let ids: Vec<String> = response.members.iter().map(|one| one.member_id.to_string()).collect();
            Phase::Syncing(leader::refuse(&ids, code::ASSIGNMENT_ERROR))
        });
    }

    /// Takes what the leader has learned from the cluster. `wall_ms` is the time since 1970.
    pub fn on_survey(&mut self, now_ms: i64, wall_ms: i64, outcome: Result<Survey, Error>) {
        let Phase::Leading(members) = &self.phase else { return };
        self.phase = match outcome {
            Ok(survey) => {
                Phase::Syncing(leader::assign(members, &self.member_id, &survey, &self.options, wall_ms))
            }
            Err(error) if error.is_retriable() => {
                self.retry_at_ms = now_ms + self.profile.retry_backoff_ms;
                return;
            }
            Err(error) => {
                let is_missing = matches!(error, Error::MissingSourceTopics(_));
                self.own_error = Some(error);
                let code = if is_missing { code::MISSING_SOURCE_TOPICS } else { code::ASSIGNMENT_ERROR };
                Phase::Syncing(leader::refuse(members.keys(), code))
            }
        };
    }

    /// Takes the outcome of SyncGroup.
    pub fn on_synced(
        &mut self,
        now_ms: i64,
        wall_ms: i64,
        outcome: Result<SyncGroupResponse, Error>,
        handover: &mut Handover,
    ) {
        let own_error = self.own_error.take();
        self.rejoin();
        let checked = outcome.and_then(|response| Error::check(response.error_code, None).map(|()| response));
        let assignment = match checked.map(|response| MemberAssignment::decode(response.assignment)) {
            Ok(Some(assignment)) => assignment,
            Ok(None) => {
                let text = "The leader of the group has sent data that is malformed or older than Kafka Streams 3.2. Upgrade or stop it.";
                return self.fail(Error::Group(text.to_owned()), handover);
            }
            Err(error) => return self.on_error(now_ms, error, handover),
        };
        if assignment.error_code != code::NONE {
            return self.fail(own_error.unwrap_or_else(|| error_of(assignment.error_code)), handover);
        }
        let MemberAssignment { active, standby, hosts, next_rebalance_ms, .. } = assignment;
        let keeps = |(task, partitions): (&TaskId, &Vec<_>)| active.get(task) == Some(partitions);
        // A static member that returns with another address gets its old assignment without a rebalance.
        let is_unlisted = self
            .profile
            .host
            .as_ref()
            .is_some_and(|own| !hosts.active.is_empty() && !hosts.active.contains_key(own));
        self.rejoin_at_ms = match next_rebalance_ms {
            _ if is_unlisted || !handover.running().active.iter().all(keeps) => now_ms,
            Some(time) => now_ms.saturating_add(time.saturating_sub(wall_ms).max(0)),
            None => i64::MAX,
        };
        (self.phase, self.heartbeat_at_ms) = (Phase::Stable, now_ms + self.profile.heartbeat_interval_ms);
        handover.hosts = Some(hosts);
        handover.offer(Assignment { active, standby: standby.into_keys().collect() });
    }

    /// Takes the error code of a Heartbeat response, or the error of the request.
    pub fn on_heartbeat(&mut self, now_ms: i64, outcome: Result<i16, Error>, handover: &mut Handover) {
        if let Err(error) = outcome.and_then(|code| Error::check(code, None)) {
            if error.is_retriable() {
                self.heartbeat_at_ms = now_ms;
            }
            self.on_error(now_ms, error, handover);
        }
    }
}

fn error_of(code: i32) -> Error {
    match code {
        code::SHUTDOWN_REQUESTED => Error::ShutdownRequested,
        code::MISSING_SOURCE_TOPICS => {
            Error::MissingSourceTopics("see the log of the group's leader".to_owned())
        }
        _ => Error::Group("The leader of the group could not assign the tasks. Its log says why.".to_owned()),
    }
}
