//! A consumer's view of its group. Tracks the coordinator and the member's identity for both group protocols, and sends
//! the requests of the classic protocol. In the classic protocol, one task runs JoinGroup and SyncGroup, and another
//! sends heartbeats:
//!
//! not a member -> joining (JoinGroup, SyncGroup) -> member -> joining again, if the response to a heartbeat or a
//! commit requires it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::leave_group_request::MemberIdentity;
use protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use protocol::messages::{
    HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, SyncGroupRequest,
};
use protocol::{ApiKey, ErrorCode, Str};
use tokio::sync::{Notify, watch};
use tokio::time::sleep;
use types::{TopicPartition, Uuid};

use super::assignor::{self, Assignor, Claim, Member};
use super::config::{ConsumerConfig, GroupProtocol};
use super::offsets::{self, Committed};
use super::subscription::partition_counts;
use crate::cluster::TIMEOUT_MAX;
use crate::random::SHARED;
use crate::raw::{Connection, CoordinatorKind};
use crate::{Cluster, Error, background};

const POLL_TIMEOUT_WARNING: &str =
    "The consumer leaves its group: it was not polled for max.poll.interval.ms.";

/// The member id and the generation that this consumer sends to the coordinator.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Identity {
    pub member_id: Str,
    /// -1 while this consumer is not in the group. In the consumer protocol this is the latest member epoch.
    pub generation: i32,
}

/// The result of a join.
#[derive(Clone, Debug)]
pub struct Joined {
    pub identity: Identity,
    pub partitions: Vec<TopicPartition>,
    /// The topics with which this member has joined.
    pub topics: Vec<String>,
    /// If this member is the group leader, the topics that any member subscribes to. Empty otherwise.
    pub leading: Counts,
}

/// The number of partitions of each topic. None for a topic that does not exist.
pub type Counts = BTreeMap<String, Option<i32>>;

/// Exists while a join runs.
pub struct Joining(Arc<Group>);

impl Drop for Joining {
    fn drop(&mut self) {
        self.0.joins.send_modify(|count| *count -= 1);
    }
}

/// Group state shared by the consumer and its background tasks.
#[derive(Debug)]
pub struct Group {
    /// A consumer sends the requests of its group only in tasks of `background`.
    pub cluster: Cluster,
    /// The application's callback, for the one warning that cannot wait for its runtime.
    warn_at_once: fn(&str),
    pub id: Str,
    instance_id: Option<Str>,
    /// In the consumer protocol the consumer chooses its member id, and keeps it for its whole life (KIP-1082).
    pub own_member_id: Str,
    pub config: ConsumerConfig,
    state: Mutex<State>,
    /// Notified when a heartbeat has changed the state.
    pub changes: Notify,
    /// Makes a member of the consumer protocol send its next heartbeat at once.
    pub heartbeat_is_due: Notify,
    /// The number of `Joining` values.
    joins: watch::Sender<u32>,
}

#[derive(Debug)]
struct State {
    identity: Identity,
    /// The next poll must start a join.
    must_join: bool,
    /// How often the membership was lost. The partitions may then belong to another member.
    losses: u64,
    /// The value of `losses` when the consumer last dropped its partitions because of them.
    known_losses: u64,
    /// The value of `losses` when the coordinator confirmed `identity`.
    losses_before_identity: u64,
    failure: Option<Error>,
    /// Not tokio's time, because the application's runtime may have a paused clock.
    last_poll: Instant,
    coordinator: Option<Connection>,
}

impl Group {
    /// None without `group.id`.
    pub fn of_consumer(cluster: &Cluster, config: ConsumerConfig) -> Option<Arc<Group>> {
        let id = config.group_id.clone()?;
        let group = Group::new(cluster.for_group(), config, &id);
        Some(Arc::new(Group { warn_at_once: cluster.config().warn, ..group }))
    }

    pub fn new(cluster: Cluster, config: ConsumerConfig, id: &str) -> Group {
        let identity = Identity { member_id: Str::default(), generation: -1 };
        let state = State {
            identity,
            must_join: true,
            losses: 0,
            known_losses: 0,
            losses_before_identity: 0,
            failure: None,
            last_poll: Instant::now(),
            coordinator: None,
        };
        Group {
            warn_at_once: cluster.config().warn,
            cluster,
            id: Str::from(id),
            instance_id: config.group_instance_id.as_deref().map(Str::from),
            config,
            state: Mutex::new(state),
            changes: Notify::new(),
            heartbeat_is_due: Notify::new(),
            joins: watch::Sender::new(0),
            own_member_id: Uuid::from_halves(SHARED.next() as i64, SHARED.next() as i64).to_string().into(),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn identity(&self) -> Identity {
        self.state().identity.clone()
    }

    pub fn known_losses(&self) -> u64 {
        self.state().known_losses
    }

    /// The identity for a commit that was started at this value of `known_losses`. A later membership must not send
    /// it, because that could overwrite the offsets of a member that had the partitions in between.
    pub fn identity_since(&self, losses: u64) -> Result<Identity, Error> {
        let state = self.state();
        if state.losses_before_identity > losses {
            return Err(lost_partitions());
        }
        Ok(state.identity.clone())
    }

    /// Fails if the membership was lost after `known_losses` had this value, even if no new one has begun.
    pub fn check_no_loss_since(&self, losses: u64) -> Result<(), Error> {
        if self.state().losses > losses { Err(lost_partitions()) } else { Ok(()) }
    }

    fn set_identity(&self, identity: Identity) {
        let mut state = self.state();
        state.identity = identity;
        state.losses_before_identity = state.losses;
    }

    pub fn begin_join(self: &Arc<Self>) -> Joining {
        self.joins.send_modify(|count| *count += 1);
        Joining(Arc::clone(self))
    }

    pub fn is_joining(&self) -> bool {
        *self.joins.borrow() > 0
    }

    pub async fn wait_for_join(&self) {
        let _ = self.joins.subscribe().wait_for(|count| *count == 0).await;
    }

    pub fn instance_id(&self) -> Option<Str> {
        self.instance_id.clone()
    }

    /// A connection to the group's coordinator, which is looked up if it is not known.
    pub async fn coordinator(&self) -> Result<Connection, Error> {
        let known = self.state().coordinator.clone();
        if let Some(open) = known.filter(|connection| !connection.is_closed()) {
            return Ok(open);
        }
        let found = self.cluster.coordinator(CoordinatorKind::Group, &self.id).await?;
        self.state().coordinator = Some(found.clone());
        Ok(found)
    }

    /// Makes the next request look the coordinator up.
    pub fn forget_coordinator(&self) {
        self.state().coordinator = None;
    }

    /// Makes the next request to the coordinator use a new connection. The broker may still be holding a JoinGroup on
    /// the old connection, which would block all requests behind it.
    pub fn abandon_join(&self) {
        if let Some(connection) = self.state().coordinator.take() {
            connection.retire();
        }
    }

    pub fn on_poll(&self) {
        self.state().last_poll = Instant::now();
    }

    /// How long the application has until it must poll again. `None` if it has already exceeded `max.poll.interval.ms`.
    pub fn time_left_to_poll(&self) -> Option<Duration> {
        self.config.max_poll_interval.checked_sub(self.state().last_poll.elapsed())
    }

    pub fn warn_poll_timeout(&self) {
        background::warn_at_once(self.warn_at_once, POLL_TIMEOUT_WARNING.to_owned());
    }

    /// Makes one attempt to read the committed offsets.
    pub async fn committed(
        &self,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, Committed>, Error> {
        let committed = offsets::committed(self, partitions).await?;
        self.cluster.keep_only_coordinators();
        Ok(committed)
    }

    /// Stores the member id and epoch confirmed by a ConsumerGroupHeartbeat response.
    pub fn on_member_epoch(&self, identity: Identity) {
        self.set_identity(identity);
        self.state().must_join = false;
    }

    /// Marks the membership as lost (consumer protocol only). The old member id and epoch are kept so that the
    /// coordinator rejects late commits. Without them, it would accept such a commit if the group is empty.
    pub fn on_membership_lost(&self) {
        let mut state = self.state();
        state.losses += 1;
        state.must_join = true;
        self.changes.notify_one();
    }

    pub fn needs_join(&self) -> bool {
        self.state().must_join
    }

    pub fn request_rejoin(&self) {
        self.state().must_join = true;
        self.changes.notify_one();
    }

    /// Whether membership was lost since the last call.
    pub fn take_lost(&self) -> bool {
        let state = &mut *self.state();
        std::mem::replace(&mut state.known_losses, state.losses) != state.losses
    }

    /// Makes the next poll return this error.
    pub fn fail(&self, error: Error) {
        self.state().failure = Some(error);
        self.changes.notify_one();
    }

    pub fn take_failure(&self) -> Option<Error> {
        self.state().failure.take()
    }

    /// Updates the membership state after the coordinator has returned an error.
    pub fn on_error(&self, code: ErrorCode) {
        let mut state = self.state();
        match code {
            ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable => state.coordinator = None,
            // In the consumer protocol, only the response to a heartbeat changes the membership.
            _ if self.config.group_protocol == GroupProtocol::Consumer => {
                if matches!(code, ErrorCode::UnknownMemberId | ErrorCode::StaleMemberEpoch) {
                    self.heartbeat_is_due.notify_one();
                }
            }
            ErrorCode::RebalanceInProgress => state.must_join = true,
            ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration => {
                if code == ErrorCode::UnknownMemberId {
                    state.identity.member_id = Str::default();
                }
                state.identity.generation = -1;
                state.must_join = true;
                state.losses += 1;
            }
            ErrorCode::FencedInstanceId => {
                state.failure = Some(Error::Broker(code, None));
                state.losses += 1;
            }
            _ => {}
        }
    }

    /// Joins the group. Tries again after errors that may be temporary, and returns all others.
    pub async fn join(&self, topics: Vec<String>, owned: Vec<TopicPartition>) -> Result<Joined, Error> {
        let mut claim = Claim { topics, owned, generation: self.identity().generation };
        for tries in 0.. {
            if self.identity().generation < 0 {
                claim.owned.clear();
                claim.generation = -1;
            }
            let (error, at_once) = match self.try_join(&claim).await {
                Ok(joined) => {
                    self.trace_join(&joined.identity);
                    let mut state = self.state();
                    state.must_join = false;
                    state.last_poll = Instant::now();
                    return Ok(joined);
                }
                Err(error) => {
                    let code = error.code();
                    let at_once = matches!(
                        code,
                        Some(
                            ErrorCode::MemberIdRequired
                                | ErrorCode::UnknownMemberId
                                | ErrorCode::IllegalGeneration
                                | ErrorCode::RebalanceInProgress
                        )
                    );
                    if let Some(code) = code {
                        self.on_error(code);
                    }
                    (error, at_once)
                }
            };
            if !at_once && !error.is_retriable() {
                return Err(error.naming_group(&self.id));
            }
            tracing::debug!(target: "client", group = &*self.id, %error, "retrying join");
            if !at_once {
                sleep(self.cluster.config().backoff(tries)).await;
            }
        }
        unreachable!("the loop ends by returning")
    }

    pub fn trace_join(&self, identity: &Identity) {
        let Identity { member_id, generation } = identity;
        tracing::info!(target: "client", group = &*self.id, member_id = &**member_id, generation, "joined group");
    }

    async fn try_join(&self, claim: &Claim) -> Result<Joined, Error> {
        let connection = self.coordinator().await?;
        let is_cooperative = self.config.is_cooperative();
        let metadata = assignor::subscription(claim, &self.config.client_rack, is_cooperative)?;
        let protocols = self.config.assignors.iter().map(|assignor| JoinGroupRequestProtocol {
            name: Str::from_static(assignor.name()),
            metadata: metadata.clone(),
        });
        let request = JoinGroupRequest {
            group_id: self.id.clone(),
            session_timeout_ms: millis(self.config.session_timeout),
            rebalance_timeout_ms: millis(self.config.max_poll_interval),
            member_id: self.identity().member_id,
            group_instance_id: self.instance_id.clone(),
            protocol_type: Str::from_static("consumer"),
            protocols: protocols.collect(),
            reason: None,
        };
        let version = connection.version(ApiKey::JoinGroup)?;
        // The broker delays the JoinGroup response until all other members have joined, so allow a longer timeout.
        let time_limit = self.config.max_poll_interval.min(TIMEOUT_MAX) + Duration::from_secs(5);
        let answer = connection.call_within(&request, version, time_limit).await?;
        if answer.error_code == ErrorCode::MemberIdRequired.code() {
            self.state().identity.member_id = answer.member_id.detached();
        }
        Error::check(answer.error_code, None)?;
        let identity = Identity { member_id: answer.member_id.detached(), generation: answer.generation_id };
        self.set_identity(identity.clone());
        let (assignments, leading) = self.assign_partitions(&answer).await?;
        let request = SyncGroupRequest {
            group_id: self.id.clone(),
            generation_id: answer.generation_id,
            member_id: answer.member_id.clone(),
            group_instance_id: self.instance_id.clone(),
            protocol_type: Some(Str::from_static("consumer")),
            protocol_name: answer.protocol_name.clone(),
            assignments,
        };
        let version = connection.version(ApiKey::SyncGroup)?;
        let answer = connection.call_within(&request, version, time_limit).await?;
        Error::check(answer.error_code, None)?;
        Ok(Joined {
            identity,
            partitions: assignor::assigned(answer.assignment)?,
            topics: claim.topics.clone(),
            leading,
        })
    }

    /// If this member leads the group, assigns the partitions of all members. Returns the assignments for SyncGroup,
    /// and the partition counts for `Joined::leading`.
    async fn assign_partitions(
        &self,
        answer: &JoinGroupResponse,
    ) -> Result<(Vec<SyncGroupRequestAssignment>, Counts), Error> {
        if answer.leader != answer.member_id {
            return Ok((Vec::new(), Counts::new()));
        }
        let mut members = Vec::new();
        for member in &answer.members {
            let Claim { topics, owned, generation } = assignor::claim(member.metadata.clone())?;
            members.push(Member {
                id: member.member_id.clone(),
                instance_id: member.group_instance_id.clone(),
                topics,
                owned,
                generation,
            });
        }
        let topics: BTreeSet<&str> =
            members.iter().flat_map(|member| member.topics.iter().map(String::as_str)).collect();
        let topics: Vec<&str> = topics.into_iter().collect();
        let counts = partition_counts(&self.cluster, &topics).await?;
        if answer.skip_assignment {
            return Ok((Vec::new(), counts));
        }
        let chosen = answer.protocol_name.as_deref().and_then(Assignor::named).unwrap_or(Assignor::Range);
        let mut assignments = Vec::new();
        let existing = counts.iter().filter_map(|(name, count)| Some((name.clone(), (*count)?))).collect();
        for (member_id, partitions) in chosen.assign(members, &existing) {
            assignments.push(SyncGroupRequestAssignment {
                member_id,
                assignment: assignor::assignment(&partitions)?,
            });
        }
        Ok((assignments, counts))
    }

    /// Sends heartbeats until the membership ends. The caller aborts this task when the member joins again or leaves.
    pub async fn send_heartbeats(self: Arc<Self>) {
        self.wait_for_join().await;
        let config = self.cluster.config();
        let mut delay = self.config.heartbeat_interval;
        loop {
            sleep(delay).await;
            let identity = self.identity();
            if identity.generation < 0 {
                return;
            }
            if self.time_left_to_poll().is_none() {
                self.warn_poll_timeout();
                self.leave("consumer poll timeout has expired.").await;
                self.on_error(ErrorCode::UnknownMemberId);
                self.changes.notify_one();
                return;
            }
            delay = self.config.heartbeat_interval;
            let Err(error) = self.heartbeat(identity).await else {
                self.cluster.keep_only_coordinators();
                continue;
            };
            tracing::debug!(target: "client", group = &*self.id, %error, "heartbeat failed");
            if error.prevents_connecting() || error.code() == Some(ErrorCode::GroupAuthorizationFailed) {
                self.fail(error.naming_group(&self.id));
                continue;
            }
            if let Some(code) = error.code() {
                self.on_error(code);
                self.changes.notify_one();
            }
            // The session runs while the coordinator moves.
            if error.is_retriable() {
                delay = delay.min(config.backoff(0));
            }
        }
    }

    async fn heartbeat(&self, identity: Identity) -> Result<(), Error> {
        let request = HeartbeatRequest {
            group_id: self.id.clone(),
            generation_id: identity.generation,
            member_id: identity.member_id,
            group_instance_id: self.instance_id.clone(),
        };
        Error::check(self.coordinator().await?.call(&request).await?.error_code, None)
    }

    /// Leaves the group. A static member does not send LeaveGroup, so that it keeps its membership.
    pub async fn leave(&self, reason: &str) {
        let identity = self.identity();
        if identity.member_id.is_empty() || self.instance_id.is_some() {
            return;
        }
        let Ok(connection) = self.coordinator().await else { return };
        let Ok(version) = connection.version(ApiKey::LeaveGroup) else { return };
        let member = MemberIdentity {
            member_id: identity.member_id.clone(),
            group_instance_id: None,
            reason: (version >= 5).then(|| Str::from(reason)),
        };
        let request = match version {
            3.. => {
                LeaveGroupRequest { group_id: self.id.clone(), members: vec![member], ..Default::default() }
            }
            _ => LeaveGroupRequest {
                group_id: self.id.clone(),
                member_id: identity.member_id,
                ..Default::default()
            },
        };
        let _ = connection.call_version(&request, version).await;
        self.state().identity = Identity { member_id: Str::default(), generation: -1 };
    }
}

fn lost_partitions() -> Error {
    let text =
        "The offsets were not committed, because the consumer has lost its partitions since it read them.";
    Error::Broker(ErrorCode::UnknownMemberId, Some(text.to_owned()))
}

pub fn millis(duration: Duration) -> i32 {
    i32::try_from(duration.as_millis()).unwrap_or(i32::MAX)
}
