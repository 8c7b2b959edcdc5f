//! One group membership under the consumer protocol (KIP-848), from joining until the member leaves or is removed. One
//! task sends heartbeats and another looks up topics. These tasks never rejoin by themselves: the consumer must first
//! give up its partitions and then start a new membership.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use protocol::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use protocol::{ApiKey, ErrorCode, Str};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::CHECK_INTERVAL;
use super::group::{Group, Identity, millis};
use super::ownership::{Ownership, PartitionId};
use super::subscription::Subscription;
use crate::{Cluster, Error, retry};

const JOIN_EPOCH: i32 = 0;
const LEAVE_EPOCH: i32 = -1;
/// A static member leaves with this epoch. The group keeps its partitions for it until its session expires.
const STATIC_LEAVE_EPOCH: i32 = -2;

/// The subscription in the form in which it is sent to the coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Topics {
    names: Vec<String>,
    /// Empty if the member has no regular expression.
    regex: String,
}

/// The parts of a heartbeat that are sent only when they have changed.
#[derive(Debug, PartialEq, Eq)]
struct Report {
    topics: Topics,
    owned: BTreeSet<PartitionId>,
}

#[derive(Debug, Default)]
pub struct State {
    pub ownership: Ownership,
    /// The subscribed topics, or `None` until the first lookup has finished.
    topics: Option<Topics>,
}

/// Membership state shared by the consumer, the heartbeat task and the topic lookup task.
#[derive(Debug)]
pub struct Membership {
    group: Arc<Group>,
    state: Mutex<State>,
    lookup_is_due: Notify,
}

impl Membership {
    pub fn new(group: Arc<Group>) -> Membership {
        Membership { group, state: Mutex::default(), lookup_is_due: Notify::new() }
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Keeps the subscribed topics and the names of assigned topics up to date, until the task is aborted. This runs on
    /// the application's runtime, because a pattern is the application's code.
    pub async fn follow_topics(self: Arc<Self>, cluster: Cluster, subscription: Subscription) {
        let config = cluster.config();
        let mut tries = 0u32;
        loop {
            let outcome = self.look_up_topics(&cluster, &subscription).await;
            let is_complete = outcome.is_ok() && !self.state().ownership.lacks_names();
            if let Err(error) = outcome
                && !error.is_retriable()
            {
                self.group.fail(error);
            }
            if is_complete {
                tries = 0;
                let _ =
                    timeout(config.metadata_max_age.max(CHECK_INTERVAL), self.lookup_is_due.notified()).await;
            } else {
                sleep(config.backoff(tries).max(CHECK_INTERVAL)).await;
                tries = tries.saturating_add(1);
            }
        }
    }

    async fn look_up_topics(&self, cluster: &Cluster, subscription: &Subscription) -> Result<(), Error> {
        let config = &self.group.config;
        let mut topics = Topics { names: subscription.topics(cluster, config).await?, regex: String::new() };
        topics.names.sort();
        if let Subscription::Regex(regex) = subscription {
            topics.regex.clone_from(regex);
            if self.state().ownership.lacks_names() {
                cluster.refresh(None).await?;
            }
        }
        let known = cluster.metadata().topics.into_iter();
        let mut state = self.state();
        state.ownership.on_names(known.map(|(name, topic)| (topic.id, name.into())).collect());
        if state.topics.replace(topics) != state.topics {
            self.group.heartbeat_is_due.notify_one();
        }
        self.group.changes.notify_one();
        Ok(())
    }

    /// Joins, and sends heartbeats until the membership ends.
    pub async fn run(self: Arc<Self>) {
        let outcome = self.send_heartbeats().await;
        self.state().ownership = Ownership::default();
        self.group.on_membership_lost();
        if let Err(error) = outcome {
            self.group.fail(error);
        }
        // Leave explicitly, in case the coordinator still considers this consumer a member. Otherwise its partitions
        // would not be reassigned until the session times out.
        let _ = self.leave().await;
    }

    /// Sends heartbeats until the membership ends. Returns `Ok` if the consumer may rejoin.
    async fn send_heartbeats(&self) -> Result<(), Error> {
        let group = &self.group;
        let (mut epoch, mut tries) = (JOIN_EPOCH, 0u32);
        let mut acknowledged: Option<Report> = None;
        while let Some(time_left) = group.time_left_to_poll() {
            let Some(report) = self.report() else {
                group.heartbeat_is_due.notified().await;
                continue;
            };
            let is_known = acknowledged.take().as_ref() == Some(&report);
            let error = match self.heartbeat(epoch, (!is_known).then_some(&report)).await {
                Ok(response) => {
                    self.on_response(&response);
                    if epoch == JOIN_EPOCH {
                        group.trace_join(&group.identity());
                    }
                    (epoch, tries, acknowledged) = (response.member_epoch, 0, Some(report));
                    group.cluster.keep_only_coordinators();
                    if self.report() == acknowledged {
                        let interval = Duration::from_millis(response.heartbeat_interval_ms.max(1) as u64);
                        let _ = timeout(interval.min(time_left), group.heartbeat_is_due.notified()).await;
                    }
                    continue;
                }
                Err(error) => error,
            };
            tracing::debug!(target: "client", group = &*group.id, %error, "heartbeat failed");
            match error.code() {
                Some(ErrorCode::FencedMemberEpoch | ErrorCode::UnknownMemberId) => return Ok(()),
                // This member was removed, and the group has since been deleted or converted to a classic group. Let
                // the consumer rejoin.
                Some(ErrorCode::GroupIdNotFound) if epoch != JOIN_EPOCH => return Ok(()),
                // The instance id may be held by this very member, if the response to an earlier join was lost. Leaving
                // succeeds only in that case, and the join is then retried.
                Some(ErrorCode::UnreleasedInstanceId) if self.leave().await.is_ok() => {}
                _ if error.is_retriable() => {}
                _ => return Err(error),
            }
            sleep(group.cluster.config().backoff(tries)).await;
            tries = tries.saturating_add(1);
        }
        group.warn_poll_timeout();
        Ok(())
    }

    fn report(&self) -> Option<Report> {
        let state = self.state();
        Some(Report { topics: state.topics.clone()?, owned: state.ownership.owned() })
    }

    fn on_response(&self, response: &ConsumerGroupHeartbeatResponse) {
        let member_id = self.group.own_member_id.clone();
        self.group.on_member_epoch(Identity { member_id, generation: response.member_epoch });
        let Some(assignment) = &response.assignment else { return };
        let topics = assignment.topic_partitions.iter();
        let partitions =
            topics.flat_map(|topic| topic.partitions.iter().map(|number| (topic.topic_id, *number)));
        let mut state = self.state();
        state.ownership.on_assignment(partitions.collect());
        if state.ownership.lacks_names() {
            self.lookup_is_due.notify_one();
        }
        self.group.changes.notify_one();
    }

    pub async fn leave(&self) -> Result<(), Error> {
        let epoch = if self.group.instance_id().is_some() { STATIC_LEAVE_EPOCH } else { LEAVE_EPOCH };
        let config = self.group.cluster.config();
        retry::within(config, config.request_timeout, || self.heartbeat(epoch, None)).await.map(drop)
    }

    async fn heartbeat(
        &self,
        member_epoch: i32,
        report: Option<&Report>,
    ) -> Result<ConsumerGroupHeartbeatResponse, Error> {
        let group = &self.group;
        let connection = group.coordinator().await?;
        let version = connection.version(ApiKey::ConsumerGroupHeartbeat)?;
        let mut request = ConsumerGroupHeartbeatRequest {
            group_id: group.id.clone(),
            member_id: group.own_member_id.clone(),
            member_epoch,
            instance_id: group.instance_id(),
            ..Default::default()
        };
        if let Some(Report { topics, owned }) = report {
            let config = &group.config;
            request.rack_id = (!config.client_rack.is_empty()).then(|| Str::from(&config.client_rack));
            request.rebalance_timeout_ms = millis(config.max_poll_interval);
            request.server_assignor = group.config.remote_assignor.as_ref().map(Str::from);
            request.subscribed_topic_names = Some(topics.names.iter().map(Str::from).collect());
            // Send the regex even if it is empty, because that clears an earlier one. The exception is version 0, which
            // has no regex field and cannot encode even an empty one.
            let has_regex = version >= 1 || !topics.regex.is_empty();
            request.subscribed_topic_regex = has_regex.then(|| Str::from(&topics.regex));
            request.topic_partitions = Some(by_topic(owned));
        }
        let response = connection.call_version(&request, version).await?;
        match response.error_code.into() {
            ErrorCode::UnsupportedVersion => return Err(Error::Unsupported(ApiKey::ConsumerGroupHeartbeat)),
            code @ (ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable) => group.on_error(code),
            _ => {}
        }
        Error::check(response.error_code, response.error_message.as_ref())
            .map_err(|error| error.naming_group(&group.id))?;
        Ok(response)
    }
}

fn by_topic(partitions: &BTreeSet<PartitionId>) -> Vec<TopicPartitions> {
    let mut topics: BTreeMap<_, Vec<i32>> = BTreeMap::new();
    for &(topic_id, number) in partitions {
        topics.entry(topic_id).or_default().push(number);
    }
    topics.into_iter().map(|(topic_id, partitions)| TopicPartitions { topic_id, partitions }).collect()
}
