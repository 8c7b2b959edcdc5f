//! The membership in a share group. A task of `background` sends heartbeats, and another task finds the leaders of the
//! assigned partitions. There is no handover of partitions, because the locks of records keep the members apart.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use protocol::messages::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};
use protocol::{ErrorCode, Str};
use tokio::runtime::Handle;
use tokio::sync::{Notify, watch};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use types::{NodeId, TopicIdPartition, TopicPartition, Uuid};

use super::{CHECK_INTERVAL, ShareConsumerConfig};
use crate::background::{self, Task};
use crate::boxed::boxed;
use crate::consumer::subscription::check_topics;
use crate::coordinator::Coordinator;
use crate::random::SHARED;
use crate::raw::CoordinatorKind;
use crate::{Cluster, Error};

const JOIN_EPOCH: i32 = 0;
const LEAVE_EPOCH: i32 = -1;
/// The time until the next heartbeat after one that has failed.
const RETRY_BACKOFF: Duration = Duration::from_secs(1);
/// How long a member tries to leave. After that, its session timeout removes it.
const LEAVE_TIME_MAX: Duration = Duration::from_secs(5);

/// The assigned partitions that one broker leads.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Route {
    pub address: String,
    pub partitions: BTreeMap<TopicIdPartition, Arc<str>>,
}

pub type Routes = BTreeMap<NodeId, Route>;

/// What the consumer and its tasks share.
pub struct Member {
    pub group_id: Str,
    pub id: Str,
    pub routes: watch::Sender<Routes>,
    /// Asks for a lookup of the leaders.
    pub stale_routes: Notify,
    /// Asks for a heartbeat before its time.
    heartbeat_due: Notify,
    cluster: Cluster,
    coordinator: Coordinator,
    config: ShareConsumerConfig,
    state: Mutex<State>,
}

struct State {
    topics: Vec<String>,
    epoch: i32,
    assigned: BTreeSet<TopicIdPartition>,
    /// Not tokio's time, because the application's runtime may have a paused clock.
    last_activity: Instant,
    /// Whether the member has left because the application did not poll.
    is_idle: bool,
    /// The error for the next poll.
    failure: Option<Error>,
}

/// Owns the tasks. They run from the first poll until the member leaves.
pub struct Membership {
    member: Arc<Member>,
    tasks: Option<Tasks>,
}

struct Tasks {
    heartbeats: Task<()>,
    _lookups: Task<()>,
}

impl Membership {
    pub fn new(cluster: Cluster, config: &ShareConsumerConfig) -> Membership {
        let time_limit = cluster.config().request_timeout;
        let state = State {
            topics: Vec::new(),
            epoch: JOIN_EPOCH,
            assigned: BTreeSet::new(),
            last_activity: Instant::now(),
            is_idle: false,
            failure: None,
        };
        let member = Member {
            group_id: config.group_id.as_str().into(),
            id: Uuid::from_halves(SHARED.next() as i64, SHARED.next() as i64).to_string().into(),
            routes: watch::Sender::default(),
            stale_routes: Notify::new(),
            heartbeat_due: Notify::new(),
            coordinator: Coordinator::new(
                &cluster.for_share_groups(),
                CoordinatorKind::Group,
                &config.group_id,
                time_limit,
            ),
            cluster,
            config: config.clone(),
            state: Mutex::new(state),
        };
        Membership { member: Arc::new(member), tasks: None }
    }

    pub fn member(&self) -> Arc<Member> {
        Arc::clone(&self.member)
    }

    pub fn id(&self) -> &str {
        &self.member.id
    }

    pub fn assignment(&self) -> Vec<TopicPartition> {
        let routes = self.member.routes.borrow();
        let all = routes.values().flat_map(|route| &route.partitions);
        let named =
            all.map(|(id, topic)| TopicPartition { topic: Arc::clone(topic), partition: id.partition });
        named.collect::<BTreeSet<_>>().into_iter().collect()
    }

    pub fn subscribe(&self, mut topics: Vec<String>) {
        topics.sort_unstable();
        topics.dedup();
        self.member.state().topics = topics;
        if self.tasks.is_some() {
            self.member.publish_routes();
            self.member.heartbeat_due.notify_one();
            self.member.stale_routes.notify_one();
        }
    }

    pub fn on_activity(&self) {
        self.member.state().last_activity = Instant::now();
    }

    /// Joins if necessary, and returns the error that a task has met.
    pub fn on_poll(&mut self) -> Result<(), Error> {
        let mut state = self.member.state();
        if state.topics.is_empty() {
            return Err(Error::Config("Consumer is not subscribed to any topics.".to_owned()));
        }
        state.last_activity = Instant::now();
        if std::mem::take(&mut state.is_idle) {
            self.member.heartbeat_due.notify_one();
        }
        let failure = state.failure.take();
        drop(state);
        // The tasks end with the runtime of an earlier poll.
        if self.tasks.as_ref().is_none_or(|tasks| tasks.heartbeats.is_finished()) {
            let heartbeats = Task(background::spawn(&self.member.cluster, self.member().send_heartbeats()));
            let lookups = Task(tokio::spawn(boxed(self.member().follow_leaders())));
            self.tasks = Some(Tasks { heartbeats, _lookups: lookups });
        }
        failure.map_or(Ok(()), Err)
    }

    pub async fn leave(&mut self) {
        if let Some(leaving) = self.start_leaving(&Handle::current()) {
            let _ = leaving.await;
        }
    }

    fn start_leaving(&mut self, application: &Handle) -> Option<JoinHandle<()>> {
        let mut heartbeats = self.tasks.take()?.heartbeats;
        let member = self.member();
        let leaving = async move {
            // A later heartbeat would join again.
            heartbeats.0.abort();
            let _ = (&mut heartbeats).await;
            member.leave().await;
        };
        Some(background::spawn_from(application, &self.member.cluster, boxed(leaving)))
    }
}

impl Drop for Membership {
    fn drop(&mut self) {
        if let Ok(application) = Handle::try_current() {
            self.start_leaving(&application);
        }
    }
}

impl Member {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn send_heartbeats(self: Arc<Self>) {
        loop {
            if self.becomes_idle() {
                let text =
                    "has left its share group until the next poll, because max.poll.interval.ms is over.";
                // Not `background::warn`, because the application's runtime may be blocked for good.
                background::warn_at_once(self.cluster.config().warn, format!("Member {} {text}", self.id));
                self.leave().await;
                self.heartbeat_due.notified().await;
            }
            let epoch = self.state().epoch;
            let delay = match self.heartbeat(epoch).await {
                Ok(response) => self.on_response(response),
                // Older Kafka refuses to let a member join again while it still knows it.
                Err(Error::Broker(ErrorCode::FencedMemberEpoch, _)) if epoch == JOIN_EPOCH => {
                    self.leave().await;
                    CHECK_INTERVAL
                }
                Err(Error::Broker(ErrorCode::GroupIdNotFound, _)) if epoch != JOIN_EPOCH => {
                    self.reset();
                    CHECK_INTERVAL
                }
                Err(error) => self.on_error(error),
            };
            drop(timeout(delay, self.heartbeat_due.notified()).await);
        }
    }

    fn becomes_idle(&self) -> bool {
        let mut state = self.state();
        state.is_idle = state.last_activity.elapsed() > self.config.max_poll_interval.max(2 * CHECK_INTERVAL);
        state.is_idle
    }

    /// Each heartbeat names the topics. The response then has the assignment, also if an earlier response was lost.
    async fn heartbeat(&self, member_epoch: i32) -> Result<ShareGroupHeartbeatResponse, Error> {
        let topics = self.state().topics.iter().map(Str::from).collect();
        let request = ShareGroupHeartbeatRequest {
            group_id: self.group_id.clone(),
            member_id: self.id.clone(),
            member_epoch,
            rack_id: Some(&self.config.client_rack).filter(|rack| !rack.is_empty()).map(Str::from),
            subscribed_topic_names: (member_epoch != LEAVE_EPOCH).then_some(topics),
        };
        // Other errors come back as responses, which have the broker's message.
        let retriable = |response: &ShareGroupHeartbeatResponse| {
            if ErrorCode::from(response.error_code).is_retriable() { response.error_code } else { 0 }
        };
        let (response, _) = self.coordinator.call(&request, i16::MAX, retriable).await?;
        Error::check(response.error_code, response.error_message.as_ref()).map(|()| response)
    }

    /// Returns the time until the next heartbeat.
    fn on_response(&self, response: ShareGroupHeartbeatResponse) -> Duration {
        let earlier_epoch = std::mem::replace(&mut self.state().epoch, response.member_epoch);
        if earlier_epoch == JOIN_EPOCH {
            tracing::info!(target: "client", group = &*self.group_id, member_id = &*self.id, "joined share group");
        }
        if let Some(assignment) = response.assignment {
            let partitions = assignment.topic_partitions.iter().flat_map(|topic| {
                topic
                    .partitions
                    .iter()
                    .map(|&partition| TopicIdPartition { topic_id: topic.topic_id, partition })
            });
            self.assign(partitions.collect());
        }
        Duration::from_millis(response.heartbeat_interval_ms.max(0) as u64).max(CHECK_INTERVAL)
    }

    fn on_error(&self, error: Error) -> Duration {
        tracing::debug!(target: "client", group = &*self.group_id, %error, "heartbeat failed");
        match error {
            Error::Broker(ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch, _) => {
                self.reset();
                return CHECK_INTERVAL;
            }
            Error::Unsupported(_) | Error::Broker(ErrorCode::UnsupportedVersion, _) => {
                let text = "The cluster does not have share groups. Enable them with: kafka-features.sh upgrade --feature share.version=1";
                self.state().failure =
                    Some(Error::Broker(ErrorCode::UnsupportedVersion, Some(text.to_owned())));
            }
            error if error.is_retriable() => {
                background::warn(&format!(
                    "A heartbeat of share group {} has failed: {error}",
                    self.group_id
                ));
            }
            error => self.state().failure = Some(error.naming_group(&self.group_id)),
        }
        RETRY_BACKOFF
    }

    async fn leave(&self) {
        self.reset();
        drop(timeout(LEAVE_TIME_MAX, self.heartbeat(LEAVE_EPOCH)).await);
    }

    fn reset(&self) {
        self.state().epoch = JOIN_EPOCH;
        self.assign(BTreeSet::new());
    }

    fn assign(&self, partitions: BTreeSet<TopicIdPartition>) {
        let count = partitions.len();
        let has_changed = self.state().assigned != partitions;
        self.state().assigned = partitions;
        if has_changed {
            tracing::info!(target: "client", group = &*self.group_id, partitions = count, "share assignment changed");
        }
        if !self.publish_routes() {
            self.stale_routes.notify_one();
        }
    }

    async fn follow_leaders(self: Arc<Self>) {
        let mut tries = 0u32;
        loop {
            let topics = self.state().topics.clone();
            let names: Vec<&str> = topics.iter().map(String::as_str).collect();
            if let Err(error) =
                check_topics(&names, &self.cluster, self.config.allow_auto_create_topics).await
            {
                self.state().failure = Some(error);
            }
            let is_complete = self.publish_routes();
            tries = if is_complete { 0 } else { tries.saturating_add(1) };
            sleep(self.cluster.config().backoff(tries)).await;
            if is_complete {
                drop(timeout(self.cluster.config().metadata_max_age, self.stale_routes.notified()).await);
            }
        }
    }

    /// Returns whether each assigned partition has a known leader.
    fn publish_routes(&self) -> bool {
        let (metadata, state) = (self.cluster.metadata(), self.state());
        let topics = state.topics.iter().filter_map(|name| metadata.topics.get(name));
        let (mut routes, mut count) = (Routes::new(), 0);
        for topic in topics {
            let name: Arc<str> = topic.name.as_str().into();
            for partition in &topic.partitions {
                let id = TopicIdPartition { topic_id: topic.id, partition: partition.partition };
                let leader = partition.leader.and_then(|leader| metadata.brokers.get(&leader));
                if let Some(leader) = leader.filter(|_| state.assigned.contains(&id)) {
                    let route = routes.entry(leader.id).or_default();
                    route.address = leader.address();
                    route.partitions.insert(id, Arc::clone(&name));
                    count += 1;
                }
            }
        }
        self.routes.send_if_modified(|known| std::mem::replace(known, routes) != *known);
        count == state.assigned.len()
    }
}
