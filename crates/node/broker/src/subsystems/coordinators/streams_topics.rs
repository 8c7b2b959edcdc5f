//! Creates the internal topics of streams groups, using the permissions of the member whose heartbeat needs them. That
//! heartbeat does not wait for the controller. If creation fails, later heartbeat responses report the reason in their
//! status.

use std::collections::BTreeMap;

use actor::authorizer::{Access, Operation, Resource};
use actor::message::RequestContext;
use coordinator::group::{StreamsHeartbeatReply, StreamsStatusCode};
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::{ApiKey, Str};

use super::Coordinators;
use crate::cluster::Cluster;
use crate::runtime::Turn;
use crate::subsystems::controller::ControllerCalls;

/// The maximum number of topic creation failures to list in the status of a heartbeat response.
const LISTED_FAILURES_MAX: usize = 3;

/// The recent attempts to create internal topics, by topic. A topic is not requested again while it is listed here.
#[derive(Default)]
pub(crate) struct CreationAttempts(BTreeMap<Str, Attempt>);

struct Attempt {
    /// When the topic may be requested again, in monotonic microseconds.
    retry_at_us: u64,
    failure: Option<Str>,
}

impl CreationAttempts {
    fn describe_failures(&self, topics: &[CreatableTopic]) -> Option<String> {
        let describe = |name: &Str| Some(format!("{name} ({})", self.0.get(name)?.failure.as_ref()?));
        let mut failures = topics.iter().filter_map(|topic| describe(&topic.name));
        let listed = failures.by_ref().take(LISTED_FAILURES_MAX).collect::<Vec<_>>().join(", ");
        (!listed.is_empty()).then(|| match failures.count() {
            0 => format!("Creation failed: {listed}."),
            more => format!("Creation failed: {listed} and {more} more."),
        })
    }
}

fn refuse_unauthorized(access: Access<'_>, topics: &[CreatableTopic]) -> Option<String> {
    if access.allows(Operation::Create, Resource::Cluster) {
        return None;
    }
    let names = topics.iter().map(|topic| topic.name.as_str());
    let refused: Vec<&str> =
        names.filter(|name| access.check(Operation::Create, Resource::Topic(name)).is_err()).collect();
    (!refused.is_empty()).then(|| format!("Unauthorized to CREATE on topics {}.", refused.join(", ")))
}

fn add_to_status(reply: &mut StreamsHeartbeatReply, text: &str) {
    let mut statuses = reply.response.status.iter_mut().flatten();
    if let Some(status) =
        statuses.find(|status| status.status_code == StreamsStatusCode::MissingInternalTopics as i8)
    {
        // The text is cut, because Java's clients cannot read very long strings.
        status.status_detail = format!("{}; {text:.2000}", status.status_detail).into();
    }
}

impl Coordinators {
    pub(super) fn create_streams_topics(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        controller: &mut ControllerCalls,
        context: &RequestContext,
        reply: &mut StreamsHeartbeatReply,
    ) {
        let topics = std::mem::take(&mut reply.topics_to_create);
        if topics.is_empty() {
            return;
        }
        if let Some(refusal) =
            refuse_unauthorized(cluster.access_of(context.client(), ApiKey::StreamsGroupHeartbeat), &topics)
        {
            return add_to_status(reply, &refusal);
        }
        let attempts = &mut self.streams_topics;
        if let Some(failures) = attempts.describe_failures(&topics) {
            add_to_status(reply, &failures);
        }
        let now_us = turn.now.monotonic_us;
        attempts.0.retain(|_, attempt| attempt.retry_at_us > now_us);
        let is_requested = |name: &Str| attempts.0.contains_key(name) || controller.is_creating(name);
        let wanted = topics.iter().filter(|topic| !is_requested(&topic.name));
        let topics: Vec<_> = wanted.take(cluster.node.limits.auto_created_topics).cloned().collect();
        // Wait two heartbeat intervals before retrying, so that every member is told if the creation fails.
        let retry_at_us = now_us + 2 * 1000 * u64::from(reply.response.heartbeat_interval_ms.unsigned_abs());
        attempts
            .0
            .extend(topics.iter().map(|topic| (topic.name.clone(), Attempt { retry_at_us, failure: None })));
        controller.request_topics(turn, context.clone(), topics);
    }

    /// Records the controller's answer to a topic creation. Called for every topic that this shard asked to create, not
    /// only those of streams groups.
    pub fn on_topic_created(&mut self, topic: &Str, failure: Option<Str>) {
        if failure.is_none() {
            self.streams_topics.0.remove(topic);
        } else if let Some(attempt) = self.streams_topics.0.get_mut(topic) {
            attempt.failure = failure;
        }
    }
}
