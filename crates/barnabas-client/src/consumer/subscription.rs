//! The topics that a consumer reads as a member of a group, and how it joins the group in the classic protocol.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use protocol::ErrorCode;
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep};
use types::TopicPartition;

use super::commits::finish;
use super::group::{Counts, Group, Joined};
use super::{CHECK_INTERVAL, Consumer, ConsumerConfig, GroupProtocol, committable};
use crate::background::{self, Task};
use crate::boxed::{BoxFuture, boxed};
use crate::{Cluster, Error};

/// Selects topics by their names.
///
/// ```
/// # use barnabas_client::*;
/// # async fn example(mut consumer: Consumer) -> Result<(), Error> {
/// consumer.subscribe_pattern(Pattern::new(|topic| topic.starts_with("orders-")))?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Pattern(Arc<dyn Fn(&str) -> bool + Send + Sync>);

impl Pattern {
    /// Selects the topics for whose names the function returns true.
    pub fn new(matches: impl Fn(&str) -> bool + Send + Sync + 'static) -> Pattern {
        Pattern(Arc::new(matches))
    }

    /// Whether the topic with this name is selected.
    pub fn matches(&self, topic: &str) -> bool {
        (self.0)(topic)
    }
}

impl fmt::Debug for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Pattern")
    }
}

#[derive(Clone, Debug)]
pub enum Subscription {
    None,
    Assigned,
    Topics(Vec<String>),
    Pattern(Pattern),
    /// A regular expression that the coordinator matches against topic names.
    Regex(String),
}

impl Subscription {
    pub fn is_group(&self) -> bool {
        matches!(self, Subscription::Topics(_) | Subscription::Pattern(_) | Subscription::Regex(_))
    }

    /// Whether the subscription might include this topic. False only if the consumer can rule that out without asking
    /// the coordinator.
    pub fn may_include(&self, topic: &str) -> bool {
        match self {
            Subscription::Topics(topics) => topics.iter().any(|name| name == topic),
            Subscription::Pattern(pattern) => pattern.matches(topic),
            _ => true,
        }
    }

    /// Whether the application has named the topics. Only then may the broker create them.
    pub fn is_by_name(&self) -> bool {
        matches!(self, Subscription::Assigned | Subscription::Topics(_))
    }

    /// The names of the subscribed topics at the moment.
    pub async fn topics(&self, cluster: &Cluster, config: &ConsumerConfig) -> Result<Vec<String>, Error> {
        match self {
            Subscription::Topics(topics) => {
                let names: Vec<&str> = topics.iter().map(String::as_str).collect();
                check_topics(&names, cluster, config.allow_auto_create_topics).await?;
                Ok(topics.clone())
            }
            Subscription::Pattern(pattern) => {
                let answer = loop {
                    match cluster.refresh(None).await {
                        Err(error) if error.is_retriable() => {
                            sleep(cluster.config().retry_backoff).await;
                        }
                        outcome => break outcome?,
                    }
                };
                let visible = answer.topics.iter().filter(|topic| {
                    topic.error_code == 0 && !(topic.is_internal && config.exclude_internal_topics)
                });
                let names = visible.filter_map(|topic| topic.name.as_ref().map(|name| name.to_string()));
                Ok(names.filter(|name| pattern.matches(name)).collect())
            }
            _ => Ok(Vec::new()),
        }
    }
}

impl Consumer {
    /// Joins or rejoins the group if necessary, and applies the new assignment.
    pub(super) async fn maintain_membership(&mut self) -> Result<(), Error> {
        let Some(group) = self.group.clone() else { return Ok(()) };
        if self.config.group_protocol == GroupProtocol::Consumer {
            return self.reconcile(&group);
        }
        if group.take_lost() {
            self.revoke_all(true);
        }
        // The heartbeats end with the membership, or with the runtime of an earlier poll.
        if self.heartbeats.take_if(|task| task.is_finished()).is_some() {
            group.request_rejoin();
        }
        if let Some(failure) = group.take_failure() {
            return Err(failure);
        }
        if group.needs_join() && self.joining.is_none() {
            let topics = self.prepare_to_join(&group).await?;
            if self.rebalances.end_poll() {
                // Let `poll` return first, so that the application can commit its offsets. The join happens in the next
                // poll.
                return Ok(());
            }
            self.start_join(&group, topics);
        }
        let Some(joining) = &mut self.joining else { return Ok(()) };
        // Not `is_finished`, because the task wakes `poll` just before it ends.
        if self.joined && group.is_joining() {
            // Do not wait for the join to finish: a cooperative member keeps reading in the meantime.
            return Ok(());
        }
        let outcome = joining.await;
        self.joining = None;
        // From here on there must be no await. `poll` can be cancelled at each await, and then the new assignment would
        // be lost.
        let joined = outcome.map_err(|error| Error::Disconnected(error.to_string().into()))??;
        self.take_over(&group, joined);
        Ok(())
    }

    /// Commits, and revokes the partitions that may not be kept during a join. Returns the topics to
    /// subscribe to.
    fn prepare_to_join<'a>(&'a mut self, group: &'a Arc<Group>) -> BoxFuture<'a, Result<Vec<String>, Error>> {
        Box::pin(async move {
            if self.preparing.is_none() {
                self.commit_released(group, committable(&self.positions));
            }
            // A task, so that the lookup continues after `poll` returns.
            let preparing = self.preparing.take().unwrap_or_else(|| {
                let cluster = self.cluster.clone();
                let config = self.config.clone();
                let subscription = self.subscription.clone();
                tokio::spawn(async move { subscription.topics(&cluster, &config).await })
            });
            let preparing = self.preparing.insert(preparing);
            finish(&mut self.committing).await;
            let outcome = preparing.await;
            self.preparing = None;
            let topics = outcome.map_err(|error| Error::Disconnected(error.to_string().into()))??;
            if self.config.is_cooperative() {
                let is_unsubscribed =
                    |partition: &TopicPartition| !topics.iter().any(|topic| **topic == *partition.topic);
                let unsubscribed =
                    self.positions.keys().filter(|partition| is_unsubscribed(partition)).cloned().collect();
                self.revoke(unsubscribed);
            } else {
                self.revoke_all(false);
            }
            Ok(topics)
        })
    }

    fn start_join(&mut self, group: &Arc<Group>, topics: Vec<String>) {
        self.heartbeats = None;
        self.topic_watch = None;
        self.subscription_is_new = false;
        let owned = self.positions.keys().cloned().collect();
        let joiner = Arc::clone(group);
        self.runtime = Some(Handle::current());
        // Once the join starts, other members may get the revoked partitions, so stop committing their offsets.
        self.release_revoked();
        let joining = group.begin_join();
        let store = self.tracker.as_ref().map(|tracker| tracker.store.clone());
        self.joining = Some(background::spawn(&self.cluster, async move {
            // Another task's commit may be under way. Behind the join, its generation would be outdated.
            if let Some(store) = store {
                drop(store.turn().await);
            }
            let joined = joiner.join(topics, owned).await;
            drop(joining);
            joiner.changes.notify_one();
            joined
        }));
        // The session runs from the end of the join, however late the next poll comes.
        self.heartbeats = Some(Task(background::spawn(&self.cluster, Arc::clone(group).send_heartbeats())));
    }

    /// Applies the new assignment by first revoking the partitions that were taken away and then adding the new
    /// partitions.
    fn take_over(&mut self, group: &Arc<Group>, joined: Joined) {
        if !self.config.is_cooperative() {
            // The old partitions were already revoked before the join.
            self.positions.clear();
        }
        if group.take_lost() {
            // The previous membership expired during the join, so treat the partitions it owned as lost.
            self.revoke_all(true);
        }
        let Joined { identity, partitions, topics, leading } = joined;
        if identity != group.identity() {
            // The new membership has ended too before the application polled again.
            return;
        }
        self.assigned_as = Some(identity);
        let taken: Vec<TopicPartition> =
            self.positions.keys().filter(|partition| !partitions.contains(partition)).cloned().collect();
        if !taken.is_empty() {
            self.hand_over(group, taken);
        }
        let is_new = |partition: &TopicPartition| !self.positions.contains_key(partition);
        let added: Vec<TopicPartition> = partitions.into_iter().filter(is_new).collect();
        self.on_assigned(added);
        self.last_commit = Instant::now();
        // The leader knows only the topics that a pattern has matched at the join.
        if !leading.is_empty() || matches!(self.subscription, Subscription::Pattern(_)) {
            let topics = topics.into_iter().collect();
            let watched = Watched {
                cluster: self.cluster.clone(),
                subscription: self.subscription.clone(),
                topics,
                counts: leading,
            };
            self.topic_watch = Some(Task(tokio::spawn(boxed(watched.watch(Arc::clone(group))))));
        }
        if self.subscription_is_new {
            group.request_rejoin();
        }
    }

    /// Revokes the partitions that the group has taken away from this member. Their new owner only gets them after
    /// another rebalance, which this member requests once the offsets are committed.
    fn hand_over(&mut self, group: &Arc<Group>, taken: Vec<TopicPartition>) {
        self.revoke(taken);
        self.commit_released(group, committable(&self.revoked));
        group.request_rejoin();
    }
}

/// The longest time between two looks at a subscribed topic that does not exist.
const MISSING_TOPIC_BACKOFF_MAX: Duration = Duration::from_secs(5);

/// What a member watches during its generation: its own topics and, as the leader, the partitions of all members' topics.
struct Watched {
    cluster: Cluster,
    subscription: Subscription,
    topics: BTreeSet<String>,
    counts: Counts,
}

impl Watched {
    /// Waits until topics or partitions are added or removed, then triggers a rebalance and returns.
    async fn watch(self, group: Arc<Group>) {
        let config = self.cluster.config();
        // Enforce a minimum interval, because Kafka allows `metadata.max.age.ms=0`, which would make this a busy loop.
        let age = config.metadata_max_age.max(CHECK_INTERVAL);
        // A missing topic is often being created, so look again soon.
        let lacks_topic = self.counts.values().any(Option::is_none);
        let (mut delay, age) =
            if lacks_topic { (CHECK_INTERVAL, age.min(MISSING_TOPIC_BACKOFF_MAX)) } else { (age, age) };
        loop {
            sleep(delay).await;
            delay = match self.has_changed(&group).await {
                Ok(true) => return group.request_rejoin(),
                Ok(false) => backoff::exponential(delay, age, 1),
                Err(error) if error.is_retriable() => config.retry_backoff.max(CHECK_INTERVAL),
                Err(error) => {
                    group.fail(error);
                    age
                }
            };
        }
    }

    async fn has_changed(&self, group: &Group) -> Result<bool, Error> {
        if BTreeSet::from_iter(self.subscription.topics(&self.cluster, &group.config).await?) != self.topics {
            return Ok(true);
        }
        let names: Vec<&str> = self.counts.keys().map(String::as_str).collect();
        Ok(!names.is_empty() && partition_counts(&self.cluster, &names).await? != self.counts)
    }
}

/// Creates no topic, because a member may have found the name with a pattern.
pub async fn partition_counts(cluster: &Cluster, topics: &[&str]) -> Result<Counts, Error> {
    let mut counts: Counts = topics.iter().map(|name| ((*name).to_owned(), None)).collect();
    for topic in cluster.refresh(Some(topics)).await?.topics.iter().filter(|topic| topic.error_code == 0) {
        if let Some(count) = topic.name.as_deref().and_then(|name| counts.get_mut(name)) {
            *count = i32::try_from(topic.partitions.len()).ok();
        }
    }
    Ok(counts)
}

/// Refreshes the metadata of topics. Returns an error for invalid topics, for topics that this consumer may not read,
/// and if it cannot log in. A topic that does not exist is not an error, because it may be created later.
pub async fn check_topics(names: &[&str], cluster: &Cluster, may_create: bool) -> Result<(), Error> {
    let outcome = match may_create {
        true => cluster.refresh_or_create(names).await,
        false => cluster.refresh(Some(names)).await,
    };
    let answer = match outcome {
        Ok(answer) => answer,
        Err(error) if error.prevents_connecting() => return Err(error),
        Err(_) => return Ok(()),
    };
    for topic in &answer.topics {
        let code = ErrorCode::from(topic.error_code);
        if matches!(code, ErrorCode::InvalidTopicException | ErrorCode::TopicAuthorizationFailed) {
            return Err(Error::Broker(code, None).naming_topic(topic.name.as_deref().unwrap_or_default()));
        }
    }
    Ok(())
}
