//! Has the controller create the topics that clients or subsystems need, with one request at a time for each topic.

use std::str::FromStr;

use actor::config::NodeConfig;
use actor::event::Level;
use actor::findings::{Finding, Impact, Subject};
use actor::message::RequestContext;
use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest};
use protocol::{ApiKey, ErrorCode, Request, Response, Str};
use tiering::METADATA_TOPIC;

use super::{ControllerCalls, ControllerWait};
use crate::cluster::{Cluster, InternalTopic};
use crate::runtime::Turn;
use crate::subsystems::findings::Check;

const TIMEOUT_MS: i32 = 30_000;

fn replication_factor_config(topic: &str) -> Option<&'static str> {
    match topic {
        METADATA_TOPIC => Some("rlmm.config.remote.log.metadata.topic.replication.factor"),
        _ => InternalTopic::from_name(topic).map(InternalTopic::replication_factor_config),
    }
}

fn may_be_created(name: &str) -> bool {
    name != "__cluster_metadata"
}

fn creatable(cluster: &Cluster, name: &Str) -> CreatableTopic {
    match InternalTopic::from_name(name) {
        Some(topic) => topic.creatable(&cluster.node.settings, cluster),
        None if &**name == METADATA_TOPIC => remote_metadata_topic(cluster),
        None => CreatableTopic {
            name: name.clone(),
            // Use the value from this broker's configuration file. If it is not set there, send -1, which selects the
            // controller's default.
            num_partitions: own_property(&cluster.node, "num.partitions").unwrap_or(-1),
            replication_factor: own_property(&cluster.node, "default.replication.factor").unwrap_or(-1),
            ..Default::default()
        },
    }
}

/// Parses the property `name` from this broker's own configuration file, if it is set there.
fn own_property<T: FromStr>(node: &NodeConfig, name: &str) -> Option<T> {
    node.properties.get(name)?.trim().parse().ok()
}

/// The CreateTopics entry of `__remote_log_metadata`.
pub(crate) fn remote_metadata_topic(cluster: &Cluster) -> CreatableTopic {
    let node = &cluster.node;
    let given = |name: &str| -> Option<i32> {
        node.properties.get(&format!("rlmm.config.remote.log.metadata.topic.{name}"))?.trim().parse().ok()
    };
    // A small cluster that lowers only the factor of its offsets gets tiered storage all the same.
    let of_offsets =
        cluster.internal_replication_factor(node.settings.offsets_topic_replication_factor.min(3));
    let factor = given("replication.factor").unwrap_or(of_offsets.into());
    let replicas = if factor > 0 { factor } else { cluster.image.default_replicas() as i32 };
    // A topic that begins small takes the default, which follows its growth.
    let min_in_sync = given("min.isr").or((factor > 0 || replicas > 2).then_some(replicas.min(2)));
    let config =
        |name, value: &str| CreatableTopicConfig { name: Str::from_static(name), value: Some(value.into()) };
    let mut topic = CreatableTopic {
        name: Str::from_static(METADATA_TOPIC),
        num_partitions: given("num.partitions").unwrap_or(50),
        replication_factor: i16::try_from(factor).unwrap_or(i16::MAX),
        configs: vec![
            config("cleanup.policy", "delete"),
            // Replicas delete their segments because of these records, so a power failure must not lose them.
            config("flush.messages", "1"),
            config("remote.storage.enable", "false"),
            config("retention.bytes", "-1"),
            config("retention.ms", "-1"),
            config("unclean.leader.election.enable", "false"),
        ],
        ..Default::default()
    };
    topic.configs.extend(min_in_sync.map(|minimum| config("min.insync.replicas", &minimum.to_string())));
    topic
}

impl ControllerCalls {
    /// Creates topics with their default configs, on behalf of a client or of this broker.
    pub fn create_topics(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        context: RequestContext,
        names: &[Str],
    ) {
        let limit = cluster.node.limits.auto_created_topics;
        let wanted = names.iter().filter(|name| may_be_created(name) && !self.is_creating(name));
        let topics = wanted.take(limit).map(|name| creatable(cluster, name)).collect();
        self.request_topics(turn, context, topics);
    }

    /// Asks the controller to create these topics on behalf of a client. `on_topics_created` handles the response.
    pub fn request_topics(&mut self, turn: &mut Turn, context: RequestContext, topics: Vec<CreatableTopic>) {
        if topics.is_empty() {
            return;
        }
        let names: Vec<Str> = topics.iter().map(|topic| topic.name.clone()).collect();
        let request = CreateTopicsRequest { topics, timeout_ms: TIMEOUT_MS, validate_only: false };
        self.creating_topics.extend(names.iter().cloned());
        let api_version = ApiKey::CreateTopics.previous_stable_versions().max;
        let context = RequestContext { api_version, ..context };
        self.send(turn, context, Request::CreateTopics(request), ControllerWait::Topics(names));
    }

    /// Handles the controller's response to an automatic topic creation. If creation failed, the next request that needs
    /// the topic tries again.
    /// Returns each topic of the response, with the reason if it was not created.
    pub fn on_topics_created(
        &mut self,
        turn: &mut Turn,
        names: &[Str],
        response: &Response,
    ) -> Vec<(Str, Option<Str>)> {
        for name in names {
            self.creating_topics.remove(name);
        }
        let Response::CreateTopics(created) = response else { return Vec::new() };
        let mut outcomes = Vec::new();
        for topic in &created.topics {
            let error = ErrorCode::from(topic.error_code);
            let has_failed = !matches!(error, ErrorCode::None | ErrorCode::TopicAlreadyExists);
            let reason = || topic.error_message.clone().unwrap_or_else(|| error.to_string().into());
            outcomes.push((topic.name.clone(), has_failed.then(reason)));
            if has_failed {
                let mut text = format!("topic {} could not be created automatically: {error}", topic.name);
                if let (ErrorCode::InvalidReplicationFactor, Some(config)) =
                    (error, replication_factor_config(&topic.name))
                {
                    text += &format!("; start more brokers, or lower {config}");
                    self.uncreatable_topics
                        .extend(InternalTopic::from_name(&topic.name).map(InternalTopic::name));
                }
                turn.log(Level::Warning, text);
            }
        }
        outcomes
    }

    pub fn add_findings(&mut self, check: &mut Check, cluster: &Cluster) {
        let brokers =
            cluster.image.cluster.brokers.values().filter(|broker| broker.takes_new_replicas()).count();
        self.uncreatable_topics.retain(|name| {
            let Some(topic) = InternalTopic::from_name(name) else { return false };
            let factor = topic.creatable(&cluster.node.settings, cluster).replication_factor;
            if cluster.topic_by_name(name).is_some() || usize::from(factor.unsigned_abs()) <= brokers {
                return false;
            }
            let config = topic.replication_factor_config();
            let finding = Finding {
                subject: Subject::Cluster,
                impact: Impact::FailsNow,
                summary: format!("clients get no coordinator, because {name} cannot be created"),
                cause: format!("{config}={factor} needs more brokers"),
                evidence: format!("brokers that take new replicas: {brokers}"),
                remedy: format!(
                    "start more brokers, or lower {config} in the brokers' files and restart them"
                ),
                command: String::new(),
            };
            check.add("internal_topic_missing", finding);
            true
        });
    }
}
