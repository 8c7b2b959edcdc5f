//! Creates topics that a Metadata or FindCoordinator request needs. The request does not wait for the creation: its
//! reply says that the topic is missing, and the client retries.

use std::str::FromStr;

use actor::call::Call;
use actor::event::Level;
use actor::message::{Message, RequestContext};
use protocol::messages::create_topics_request::{CreatableTopic, CreateTopicsRequest};
use protocol::{ApiKey, ErrorCode, Request, Response, Str};
use tiering::METADATA_TOPIC;

use crate::internal_topics::InternalTopic;
use crate::purgatory::NEVER;
use crate::remote;
use crate::shard::{ControllerWait, Shard, Turn};

const TIMEOUT_MS: i32 = 30_000;

/// Asks the controller to create these topics with the defaults of the cluster. Topics that are being created already
/// or must not be created are left out.
pub(crate) fn create(shard: &mut Shard, turn: &mut Turn, call: &Call, names: &[Str]) {
    if let Some(context) = shard.context(call) {
        create_as(shard, turn, context, names);
    }
}

/// Creates the topic of a coordinator that the client needs. With an authorizer the broker asks in its own name, because
/// the client needs no permission to create that topic.
pub(crate) fn create_internal(shard: &mut Shard, turn: &mut Turn, call: &Call, topic: InternalTopic) {
    if let Some(context) = shard.context(call) {
        let context = RequestContext { acts_as_node: shard.has_authorizer(), ..context };
        create_as(shard, turn, context, &[Str::from_static(topic.name())]);
    }
}

/// Like `create`, on behalf of a client or of this broker.
pub(crate) fn create_as(shard: &mut Shard, turn: &mut Turn, context: RequestContext, names: &[Str]) {
    let limit = shard.node.limits.auto_created_topics;
    let wanted =
        names.iter().filter(|name| may_be_created(name) && !shard.requests.creating_topics.contains(*name));
    let topics = wanted.take(limit).map(|name| creatable(shard, name)).collect();
    ask_controller(shard, turn, context, topics);
}

/// Asks the controller to create these topics on behalf of a client. `on_reply` handles the response.
pub(crate) fn ask_controller(
    shard: &mut Shard,
    turn: &mut Turn,
    context: RequestContext,
    topics: Vec<CreatableTopic>,
) {
    if topics.is_empty() {
        return;
    }
    let names: Vec<Str> = topics.iter().map(|topic| topic.name.clone()).collect();
    let request = CreateTopicsRequest { topics, timeout_ms: TIMEOUT_MS, validate_only: false };
    shard.requests.creating_topics.extend(names.iter().cloned());
    let id = shard.new_work();
    shard.requests.controller_calls.insert(id, NEVER, ControllerWait::Topics(names));
    let api_version = ApiKey::CreateTopics.previous_stable_versions().max;
    turn.send_quorum(Message::ControllerRequest {
        id,
        context: RequestContext { api_version, ..context },
        request: Box::new(Request::CreateTopics(request)),
    });
}

/// Handles the controller's response to an automatic topic creation. If creation failed, the next request that needs
/// the topic tries again.
pub(crate) fn on_reply(shard: &mut Shard, turn: &mut Turn, names: &[Str], response: &Response) {
    for name in names {
        shard.requests.creating_topics.remove(name);
    }
    let Response::CreateTopics(created) = response else { return };
    for topic in &created.topics {
        let error = ErrorCode::from(topic.error_code);
        let has_failed = !matches!(error, ErrorCode::None | ErrorCode::TopicAlreadyExists);
        let reason = || topic.error_message.clone().unwrap_or_else(|| error.to_string().into());
        shard.coordinators.streams_topics.on_answer(&topic.name, has_failed.then(reason));
        if has_failed {
            let mut text = format!("topic {} could not be created automatically: {error}", topic.name);
            if let (ErrorCode::InvalidReplicationFactor, Some(config)) =
                (error, replication_factor_config(&topic.name))
            {
                text += &format!("; start more brokers, or lower {config}");
            }
            turn.log(Level::Warning, text);
        }
    }
}

fn replication_factor_config(topic: &str) -> Option<&'static str> {
    match topic {
        METADATA_TOPIC => Some("rlmm.config.remote.log.metadata.topic.replication.factor"),
        _ => InternalTopic::from_name(topic).map(InternalTopic::replication_factor_config),
    }
}

fn may_be_created(name: &str) -> bool {
    name != "__cluster_metadata"
}

fn creatable(shard: &Shard, name: &Str) -> CreatableTopic {
    match InternalTopic::from_name(name) {
        Some(topic) => topic.creatable(&shard.node.settings, &shard.cluster),
        None if &**name == METADATA_TOPIC => remote::metadata_topic(&shard.node),
        None => CreatableTopic {
            name: name.clone(),
            // Use the value from this broker's configuration file. If it is not set there, send -1, which selects the
            // controller's default.
            num_partitions: own_property(shard, "num.partitions").unwrap_or(-1),
            replication_factor: own_property(shard, "default.replication.factor").unwrap_or(-1),
            ..Default::default()
        },
    }
}

/// Parses the property `name` from this broker's own configuration file, if it is set there.
fn own_property<T: FromStr>(shard: &Shard, name: &str) -> Option<T> {
    shard.node.properties.get(name)?.trim().parse().ok()
}
