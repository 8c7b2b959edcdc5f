//! Sends the requests of a thread's group member. This runs on the instance's background thread, so that heartbeats go
//! on while a processor is slow. The decisions are in `rules`.

use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use client::messages::{
    HeartbeatResponse, JoinGroupResponse, StreamsGroupDescribeRequest, StreamsGroupDescribeResponse,
    StreamsGroupHeartbeatResponse, SyncGroupResponse,
};
use client::raw::{Connection, CoordinatorKind};
use client::{ApiRequest, Cluster, Error, ErrorCode, Uuid};

use crate::config::Protocol;
use crate::error::for_rules;
use crate::instance::Shared;
use crate::rules::classic_member::{self, ClassicMember};
use crate::rules::handover::{Ending, Handover, Profile, Step};
use crate::rules::layout::Counts;
use crate::rules::millis;
use crate::rules::streams_member::{self, StreamsMember};
use crate::signal::{Signal, duration, lock, now_ms, wall_ms};
use crate::{RunError, lookups, rules};

/// How long a warning that the broker cannot assign tasks waits, because the reason is often gone soon.
const OBSTACLE_WARNING_MS: i64 = 3000;

/// What a stream thread and its member share.
#[derive(Debug, Default)]
pub struct Link {
    handover: Mutex<Handover>,
    /// The address of the coordinator that has answered the member last.
    pub coordinator: Mutex<String>,
    pub thread: Arc<Signal>,
    pub member: Signal,
}

impl Link {
    pub fn handover(&self) -> MutexGuard<'_, Handover> {
        lock(&self.handover)
    }

    /// For the thread: changes the handover and wakes the member.
    pub fn tell(&self, change: impl FnOnce(&mut Handover)) {
        change(&mut self.handover());
        self.member.raise();
    }
}

struct Driver {
    shared: Arc<Shared>,
    link: Arc<Link>,
    cluster: Cluster,
    coordinator: Option<Connection>,
}

/// Runs the member until its thread sets `Handover::ending`.
pub async fn run(shared: Arc<Shared>, link: Arc<Link>, profile: Profile, cluster: Cluster) {
    let mut driver = Driver { shared, link, cluster, coordinator: None };
    match driver.shared.settings.protocol {
        Protocol::Streams => driver.run_streams(profile).await,
        Protocol::Classic => driver.run_classic(profile).await,
    }
}

impl Driver {
    async fn run_streams(&mut self, profile: Profile) {
        let link = Arc::clone(&self.link);
        // The broker creates missing topics too, but then assigns their tasks only after its assignment interval. So
        // the member tries first, and leaves all errors but those of its own settings to the broker.
        let created =
            until_leaving(&link, lookups::create_internal_topics(&self.shared.admin, &self.shared.topics))
                .await;
        if let Err(error @ (rules::Error::Unusable(_) | rules::Error::Tls(_))) = created {
            link.handover().fail(error);
            return link.thread.raise();
        }
        let random = |half: u8| RandomState::new().hash_one(half) as i64;
        let member_id = Uuid::from_halves(random(0), random(1)).to_string();
        let mut member = StreamsMember::new(profile, Arc::clone(&self.shared.topics), member_id);
        let mut warn_at_ms = None;
        let mut has_warned_of_describe = false;
        loop {
            let step = member.step(now_ms(), &mut link.handover());
            link.thread.raise();
            match step {
                Step::End => return,
                Step::WaitUntil(time_ms) => link.member.wait_until(time_ms).await,
                Step::Do(streams_member::Request::CountPartitions) => {
                    let outcome = until_leaving(&link, self.counts()).await;
                    member.on_counts(now_ms(), outcome, &mut link.handover());
                }
                Step::Do(streams_member::Request::Describe(request)) => {
                    match until_leaving(&link, self.describe(&request)).await {
                        Ok(response) => member.on_described(now_ms(), &response),
                        Err(error) if error.is_retriable() || has_warned_of_describe => {}
                        Err(error) => {
                            tracing::warn!(
                                "The group cannot be described, so tasks may stand still after a failed heartbeat: {error}"
                            );
                            has_warned_of_describe = true;
                        }
                    }
                }
                Step::Do(streams_member::Request::Heartbeat(request)) => {
                    let code = |response: &StreamsGroupHeartbeatResponse| response.error_code;
                    let outcome = self.call(&*request, Duration::ZERO, code).await.map_err(for_rules);
                    member.on_heartbeat(now_ms(), outcome, &mut link.handover());
                }
            }
            match (&member.obstacle, warn_at_ms) {
                (None, _) => warn_at_ms = None,
                (Some(_), None) => warn_at_ms = Some(now_ms() + OBSTACLE_WARNING_MS),
                (Some(text), Some(time_ms)) if now_ms() >= time_ms => {
                    tracing::warn!("The broker cannot assign tasks: {text}");
                    warn_at_ms = Some(i64::MAX);
                }
                _ => {}
            }
        }
    }

    async fn run_classic(&mut self, profile: Profile) {
        let (link, shared) = (Arc::clone(&self.link), Arc::clone(&self.shared));
        let counts_age_ms = millis(self.cluster.config().metadata_max_age);
        let held = duration(profile.rebalance_timeout_ms.into());
        let options = shared.settings.assignor.clone();
        let mut member = ClassicMember::new(profile, Arc::clone(&shared.topics), options, counts_age_ms);
        loop {
            let own = link.handover().running().clone();
            let step = member.step(now_ms(), &mut link.handover(), || shared.offset_sums(&own));
            link.thread.raise();
            match step {
                Step::End => return,
                Step::WaitUntil(time_ms) => link.member.wait_until(time_ms).await,
                Step::Do(request) => self.serve_classic(&mut member, request, held).await,
            }
        }
    }

    /// `held` is how long the broker may hold a join while it waits for the other members.
    async fn serve_classic(
        &mut self,
        member: &mut ClassicMember,
        request: classic_member::Request,
        held: Duration,
    ) {
        use classic_member::Request;
        let link = Arc::clone(&self.link);
        match request {
            Request::CountPartitions => {
                let outcome = until_leaving(&link, self.counts()).await;
                member.on_counts(now_ms(), outcome, &mut link.handover());
            }
            Request::Join(request) => {
                let call = self.call(&request, held, |response: &JoinGroupResponse| response.error_code);
                let outcome = until_leaving(&link, call).await;
                member.on_joined(now_ms(), outcome, &mut link.handover());
            }
            Request::Survey => {
                let survey = lookups::survey(
                    &self.shared.admin,
                    &self.cluster,
                    &self.shared.settings.application_id,
                    &self.shared.topics,
                );
                let outcome = until_leaving(&link, survey).await;
                member.on_survey(now_ms(), wall_ms(), outcome);
            }
            Request::Sync(request) => {
                let call = self.call(&request, held, |response: &SyncGroupResponse| response.error_code);
                let outcome = until_leaving(&link, call).await;
                member.on_synced(now_ms(), wall_ms(), outcome, &mut link.handover());
            }
            Request::Heartbeat(request) => {
                let call =
                    self.call(&request, Duration::ZERO, |response: &HeartbeatResponse| response.error_code);
                let outcome = until_leaving(&link, call).await.map(|response| response.error_code);
                member.on_heartbeat(now_ms(), outcome, &mut link.handover());
            }
            Request::Leave(request) => drop(self.call(&request, Duration::ZERO, |_| 0).await),
        }
    }

    /// Not `Admin::describe_streams_group`, whose retries would hold up the next heartbeat.
    async fn describe(
        &mut self,
        request: &StreamsGroupDescribeRequest,
    ) -> Result<StreamsGroupDescribeResponse, Error> {
        let code = |response: &StreamsGroupDescribeResponse| {
            response.groups.first().map_or(0, |group| group.error_code)
        };
        let response = self.call(request, Duration::ZERO, code).await?;
        match code(&response).into() {
            ErrorCode::None => Ok(response),
            code => Err(Error::Broker(code, None)),
        }
    }

    async fn counts(&self) -> Result<Counts, Error> {
        let counts = lookups::partition_counts(&self.cluster, &self.shared.topics).await?;
        self.shared.on_counts(&counts);
        Ok(counts)
    }

    /// Sends a request to the coordinator. The connection is kept only if the request was answered by the coordinator,
    /// so that a later request never waits behind an abandoned join.
    async fn call<R: ApiRequest>(
        &mut self,
        request: &R,
        held: Duration,
        error_code: fn(&R::Response) -> i16,
    ) -> Result<R::Response, Error> {
        let connection = match self.coordinator.take().filter(|connection| !connection.is_closed()) {
            Some(connection) => connection,
            None => {
                self.cluster.coordinator(CoordinatorKind::Group, &self.shared.settings.application_id).await?
            }
        };
        let time_limit = self.cluster.config().request_timeout + held;
        let mut unanswered = Unanswered(Some(&connection));
        let response = connection.call_within(request, connection.version(R::KEY)?, time_limit).await?;
        unanswered.0 = None;
        if !matches!(
            error_code(&response).into(),
            ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable
        ) {
            self.coordinator = Some(connection.clone());
            connection.address().clone_into(&mut lock(&self.link.coordinator));
        }
        Ok(response)
    }
}

/// Retires a connection whose request is given up.
struct Unanswered<'a>(Option<&'a Connection>);

impl Drop for Unanswered<'_> {
    fn drop(&mut self) {
        self.0.inspect(|connection| connection.retire());
    }
}

/// Gives up `work` with a retriable error when the thread wants to leave the group.
async fn until_leaving<T, E: Into<RunError>>(
    link: &Link,
    work: impl Future<Output = Result<T, E>>,
) -> Result<T, rules::Error> {
    let leaving = async {
        while link.handover().ending != Some(Ending::Leave) {
            link.member.wait_until(i64::MAX).await;
        }
    };
    tokio::select! {
        outcome = work => outcome.map_err(for_rules),
        () = leaving => Err(rules::Error::Unanswered("the member is leaving".to_owned())),
    }
}
