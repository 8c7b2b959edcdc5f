//! The worker in its group: the rounds of JoinGroup and SyncGroup around the decisions of `Member`. The heartbeats in
//! `session` have a connection of their own, so they wait neither for a round nor for a job.

mod session;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use client::messages::join_group_request::JoinGroupRequestProtocol;
use client::messages::sync_group_request::SyncGroupRequestAssignment;
use client::messages::{JoinGroupRequest, JoinGroupResponse, SyncGroupRequest};
use client::raw::{Connection, CoordinatorKind};
use client::{ApiKey, ApiRequest, Cluster, ErrorCode, Str};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

use self::session::Session;
use crate::local::{Local, Phase};
use crate::rules::member::{Election, Member};
use crate::rules::wire::{Assignment, Claim, Protocol};
use crate::shared::Shared;
use crate::{DistributedConfig, Error};

const PROTOCOL_TYPE: Str = Str::from_static("connect");

pub struct Group {
    shared: Arc<Shared>,
    config: DistributedConfig,
    cluster: Cluster,
    id: Str,
    session: Mutex<Session>,
    /// Ends a round that is under way when the heartbeats find the session lost.
    lost: Notify,
}

impl Group {
    pub fn new(shared: &Arc<Shared>, config: &DistributedConfig) -> Result<Group, Error> {
        let settings = shared.worker.settings();
        Ok(Group {
            shared: Arc::clone(shared),
            config: config.clone(),
            cluster: settings.cluster("group")?,
            id: settings.group_id.as_deref().unwrap_or_default().into(),
            session: Mutex::default(),
            lost: Notify::new(),
        })
    }

    /// Joins whenever the member must. Returns only if the group refuses the worker at its start.
    pub async fn take_part(&self) -> Error {
        let (mut connection, mut tries) = (None, 0u32);
        loop {
            self.until_join_is_due().await;
            let outcome = tokio::select! {
                biased;
                () = self.lost.notified() => Err(client::Error::Disconnected("the session has ended".into())),
                outcome = self.round(&mut connection) => outcome,
            };
            let Err(error) = outcome else {
                tries = 0;
                continue;
            };
            self.change_member(Member::request_join);
            match error.code() {
                Some(ErrorCode::MemberIdRequired) => continue,
                Some(ErrorCode::RebalanceInProgress | ErrorCode::IllegalGeneration) => {}
                Some(ErrorCode::UnknownMemberId) => self.on_removal(),
                _ if error.is_retriable() => connection.take().iter().for_each(Connection::retire),
                _ if self.shared.read(|local| local.phase == Phase::Starting) => return self.refusal(&error),
                _ => {
                    self.lose(self.refusal(&error).to_string());
                    sleep(self.config.heartbeat_interval).await;
                }
            }
            sleep(self.cluster.config().backoff(tries)).await;
            tries = tries.saturating_add(1);
        }
    }

    fn refusal(&self, error: &client::Error) -> Error {
        let advice = match error.code() {
            Some(ErrorCode::InconsistentGroupProtocol) => " Choose a group.id that no consumer uses.",
            Some(ErrorCode::InvalidSessionTimeout) => " Change session.timeout.ms.",
            _ => "",
        };
        Error::internal(format!("The worker cannot join the group {}: {error}{advice}", self.id))
    }

    /// Changes the member, and then starts and stops jobs to match.
    fn change_member(&self, change: impl FnOnce(&mut Member)) {
        self.shared.update(|local| {
            local.member.as_mut().map(change);
            local.reconcile_all();
        });
    }

    async fn until_join_is_due(&self) {
        let shared = &self.shared;
        let is_due = |local: &Local| {
            local.member.as_ref().is_some_and(|member| member.must_join(shared.now_ms(), &local.configs))
        };
        match shared.read(|local| local.member.as_ref()?.join_at_ms()) {
            Some(due) => {
                _ = timeout(Duration::from_millis(due.saturating_sub(shared.now_ms())), shared.until(is_due))
                    .await
            }
            None => shared.until(is_due).await,
        }
    }

    async fn round(&self, known: &mut Option<Connection>) -> Result<(), client::Error> {
        self.shared.update(|local| local.rounds.is_joining = true);
        self.change_member(Member::prepare_join);
        // Another worker may get every job that the claim leaves out.
        let has_released = |local: &Local| {
            local
                .member
                .as_ref()
                .is_some_and(|member| local.stopping.iter().all(|job| member.owned().contains(job)))
        };
        self.shared.until(has_released).await;
        self.hand_over_failures().await;
        let connection = self.coordinator(known).await?;
        let joined = self.join(&connection).await?;
        let malformed =
            |what: &str| client::Error::Malformed(format!("the {what} of the group is not Connect's"));
        let protocol =
            joined.protocol_name.as_deref().and_then(Protocol::named).ok_or_else(|| malformed("protocol"))?;
        let request = SyncGroupRequest {
            group_id: self.id.clone(),
            generation_id: joined.generation_id,
            member_id: joined.member_id.clone(),
            group_instance_id: None,
            protocol_type: Some(PROTOCOL_TYPE),
            protocol_name: joined.protocol_name.clone(),
            assignments: if joined.leader == joined.member_id {
                self.lead(&joined, protocol).await
            } else {
                Vec::new()
            },
        };
        let sent = Instant::now();
        let answer = self.call_held(&connection, ApiKey::SyncGroup, &request).await?;
        client::Error::check(answer.error_code, None)?;
        self.renew(sent);
        let assignment = Assignment::decode(&answer.assignment).ok_or_else(|| malformed("assignment"))?;
        self.accept(&joined, protocol, assignment).await;
        Ok(())
    }

    /// The next owner of a job must find its permanent failure in the status topic.
    async fn hand_over_failures(&self) {
        // The last status of a job is an event that may still be queued.
        let written = async {
            self.shared
                .until(|local| local.stopped_versions.keys().all(|job| local.stopping.contains(job)))
                .await;
            if let Some(log) = self.shared.read(|local| local.status_log.clone()) {
                log.flush().await;
            }
        };
        let _ = timeout(self.config.sync_timeout, written).await;
    }

    /// Reads the failures that the former owners of jobs have written. Jobs start also if the status topic is away.
    async fn take_over_failures(&self) {
        if let Some(log) = self.shared.read(|local| local.status_log.clone()) {
            let _ = timeout(self.config.sync_timeout, log.read_to_end()).await;
        }
    }

    async fn coordinator(&self, known: &mut Option<Connection>) -> Result<Connection, client::Error> {
        if let Some(open) = known.as_ref().filter(|connection| !connection.is_closed()) {
            return Ok(open.clone());
        }
        Ok(known.insert(self.cluster.coordinator(CoordinatorKind::Group, &self.id).await?).clone())
    }

    /// Sends a request that the coordinator holds until the other workers have sent theirs.
    async fn call_held<R: ApiRequest>(
        &self,
        connection: &Connection,
        key: ApiKey,
        request: &R,
    ) -> Result<R::Response, client::Error> {
        let limit = self.config.rebalance_timeout + Duration::from_secs(5);
        connection.call_within(request, connection.version(key)?, limit).await
    }

    async fn join(&self, connection: &Connection) -> Result<JoinGroupResponse, client::Error> {
        let claims =
            self.shared.update(|local| local.member.as_mut().map(|member| member.claims(&local.configs)));
        let protocols = claims.into_iter().flatten().map(|(protocol, claim)| JoinGroupRequestProtocol {
            name: Str::from_static(protocol.name()),
            metadata: claim.into(),
        });
        let request = JoinGroupRequest {
            group_id: self.id.clone(),
            session_timeout_ms: self.config.session_timeout.as_millis() as i32,
            rebalance_timeout_ms: self.config.rebalance_timeout.as_millis() as i32,
            member_id: self.session().member_id.clone(),
            group_instance_id: None,
            protocol_type: PROTOCOL_TYPE,
            protocols: protocols.collect(),
            reason: None,
        };
        let answer = self.call_held(connection, ApiKey::JoinGroup, &request).await?;
        if matches!(answer.error_code.into(), ErrorCode::None | ErrorCode::MemberIdRequired) {
            self.session().member_id = answer.member_id.detached();
        }
        client::Error::check(answer.error_code, None)?;
        self.session().generation = Some(answer.generation_id);
        self.renew(Instant::now());
        Ok(answer)
    }

    async fn lead(&self, joined: &JoinGroupResponse, protocol: Protocol) -> Vec<SyncGroupRequestAssignment> {
        let mut claims = BTreeMap::new();
        for member in &joined.members {
            match Claim::decode(&member.metadata) {
                Some(claim) => _ = claims.insert(member.member_id.to_string(), claim),
                None => tracing::warn!(
                    "The member {} gets no work, because its metadata is malformed",
                    member.member_id
                ),
            }
        }
        let election = Election { protocol, leader: joined.member_id.to_string(), claims };
        let has_caught_up = self.catch_up(election.config_offset(), self.config.sync_timeout).await;
        let now_ms = self.shared.now_ms();
        let assignments = self.shared.update(|local| {
            let configs = has_caught_up.then_some(&local.configs);
            local.member.as_mut().map(|member| member.lead(now_ms, election, configs))
        });
        let encode = |(member_id, assignment): (String, Assignment)| SyncGroupRequestAssignment {
            member_id: member_id.into(),
            assignment: assignment.encode(protocol).into(),
        };
        assignments.into_iter().flatten().map(encode).collect()
    }

    /// Whether the worker has read the config topic up to this offset in time. The end of the topic counts too, because
    /// compaction may have removed the last record.
    async fn catch_up(&self, offset: i64, limit: Duration) -> bool {
        tokio::select! {
            biased;
            () = self.shared.until(|local| local.configs.offset() >= offset) => true,
            Ok(()) = self.shared.read_to_end(limit) => true,
            () = sleep(limit) => false,
        }
    }

    async fn accept(&self, joined: &JoinGroupResponse, protocol: Protocol, assignment: Assignment) {
        let (offset, has_failed) = (assignment.config_offset, assignment.has_failed);
        if !self.catch_up(offset, self.config.sync_timeout).await {
            self.lose("it has not read the config topic to its end within worker.sync.timeout.ms".to_owned());
            self.shared.until(|local| local.stopping.is_empty()).await;
            let _ = timeout(self.config.session_timeout, self.leave("taking too long to read the log")).await;
            self.catch_up(offset, self.config.unsync_backoff).await;
            return;
        }
        if !assignment.start.is_empty() {
            self.take_over_failures().await;
        }
        let (generation, now_ms) = (joined.generation_id, self.shared.now_ms());
        let (start, stop) = (assignment.start.len(), assignment.stop.len());
        tracing::info!(
            "Generation {generation}: the worker starts {start} and stops {stop} connectors and tasks"
        );
        self.shared.update(|local| {
            let was_leader = local.is_leader();
            let Some(member) = &mut local.member else { return };
            member.on_assignment(now_ms, &joined.member_id, protocol, assignment);
            let rounds = &mut local.rounds;
            rounds.term += u64::from(member.is_leader() && !was_leader);
            rounds.completed += 1;
            (rounds.generation, rounds.is_joining, rounds.has_failed_write, rounds.trouble) =
                (generation, false, false, None);
            local.become_ready();
            local.reconcile_all();
            local.correct_own_statuses();
            if local.is_leader() && !has_failed {
                local.sweep_statuses();
            }
        });
        if has_failed {
            // The coordinator repeats this assignment until the leader joins again.
            sleep(self.cluster.config().backoff(0)).await;
        }
    }
}
