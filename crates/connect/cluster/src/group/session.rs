//! Keeps the worker's session at the coordinator. The worker runs jobs only while it is sure of the session: it counts
//! `session.timeout.ms` from the time at which it has sent the last request that the coordinator accepted. So it begins
//! to stop its jobs before the coordinator can give them to another worker.

use std::sync::{MutexGuard, PoisonError};

use client::messages::leave_group_request::MemberIdentity;
use client::messages::{HeartbeatRequest, LeaveGroupRequest};
use client::raw::Connection;
use client::{ApiKey, ErrorCode, Str};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::Group;
use crate::rules::member::Member;

#[derive(Default)]
pub struct Session {
    /// Empty until the coordinator has given one.
    pub member_id: Str,
    /// `None` outside the group.
    pub generation: Option<i32>,
    ends: Option<Instant>,
}

impl Group {
    pub(super) fn session(&self) -> MutexGuard<'_, Session> {
        self.session.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn renew(&self, sent: Instant) {
        let mut session = self.session();
        session.ends = session.ends.max(Some(sent + self.config.session_timeout));
    }

    /// Stops all jobs. The worker then joins without them.
    pub(super) fn lose(&self, cause: String) {
        let mut session = self.session();
        (session.generation, session.ends) = (None, None);
        drop(session);
        let trouble = format!("The worker runs no connectors until it is back in its group: {cause}");
        if self.shared.update(|local| local.rounds.trouble.replace(trouble.clone())).as_ref()
            != Some(&trouble)
        {
            tracing::warn!("{trouble}");
        }
        self.change_member(Member::on_loss);
    }

    pub(super) fn on_removal(&self) {
        self.session().member_id = Str::default();
        self.lose("the coordinator has removed it".to_owned());
    }

    /// Never returns.
    pub async fn keep_session(&self) {
        tokio::join!(self.watch_session(), self.send_heartbeats());
    }

    async fn watch_session(&self) {
        loop {
            let ends = self.session().ends;
            match ends {
                Some(ends) if ends <= Instant::now() => {
                    self.lose("the coordinator has not responded within session.timeout.ms".to_owned());
                    self.lost.notify_waiters();
                }
                Some(ends) => sleep_until(ends).await,
                None => sleep(self.config.heartbeat_interval).await,
            }
        }
    }

    async fn send_heartbeats(&self) {
        let (mut connection, mut failures) = (None, 0u32);
        loop {
            let interval = self.config.heartbeat_interval;
            sleep(
                failures
                    .checked_sub(1)
                    .map_or(interval, |tries| self.cluster.config().backoff(tries).min(interval)),
            )
            .await;
            // The limit leaves time to look for another coordinator.
            match timeout(self.config.session_timeout / 2, self.heartbeat(&mut connection)).await {
                Ok(Ok(())) => failures = 0,
                _ => {
                    connection.take().iter().for_each(Connection::retire);
                    failures = failures.saturating_add(1);
                }
            }
        }
    }

    fn identity(&self) -> Option<(Str, i32)> {
        let session = self.session();
        Some((session.member_id.clone(), session.generation?))
    }

    async fn heartbeat(&self, known: &mut Option<Connection>) -> Result<(), client::Error> {
        let Some(identity) = self.identity() else { return Ok(()) };
        let (member_id, generation_id) = identity.clone();
        let request =
            HeartbeatRequest { group_id: self.id.clone(), generation_id, member_id, group_instance_id: None };
        let connection = self.coordinator(known).await?;
        let sent = Instant::now();
        let answer = connection.call(&request).await?;
        let is_joining = self.shared.read(|local| local.rounds.is_joining);
        match ErrorCode::from(answer.error_code) {
            // The answer is about an earlier generation.
            _ if self.identity() != Some(identity) => {}
            ErrorCode::None => self.renew(sent),
            ErrorCode::RebalanceInProgress => {
                self.renew(sent);
                // During a round the answer may be about that round. If it is not, the next heartbeat gets it again.
                if !is_joining {
                    self.change_member(Member::request_join);
                }
            }
            // The answer to the JoinGroup is on its way.
            ErrorCode::IllegalGeneration if is_joining => {}
            ErrorCode::IllegalGeneration => self.lose("it has missed a rebalance".to_owned()),
            ErrorCode::UnknownMemberId => {
                self.on_removal();
                self.lost.notify_waiters();
            }
            code => return Err(client::Error::Broker(code, None)),
        }
        Ok(())
    }

    /// Tells the coordinator, so that the other workers need not wait for the session to end.
    pub async fn leave(&self, reason: &str) -> Result<(), client::Error> {
        let member_id = std::mem::take(&mut *self.session()).member_id;
        if member_id.is_empty() {
            return Ok(());
        }
        // A JoinGroup may still block the connection of the rounds.
        let connection = self.coordinator(&mut None).await?;
        let version = connection.version(ApiKey::LeaveGroup)?;
        let mut request = LeaveGroupRequest { group_id: self.id.clone(), ..Default::default() };
        if version >= 3 {
            let reason = (version >= 5).then(|| reason.into());
            request.members.push(MemberIdentity { member_id, group_instance_id: None, reason });
        } else {
            request.member_id = member_id;
        }
        connection.call_version(&request, version).await.map(drop)
    }
}
