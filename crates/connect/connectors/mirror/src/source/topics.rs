//! Finds the topics to copy, and gives their copies the same partitions, configs and ACLs. Nothing is deleted on the
//! target, except a config that the source no longer sets.

use std::collections::BTreeMap;

use client::messages::IncrementalAlterConfigsRequest;
use client::messages::create_partitions_request::CreatePartitionsTopic;
use client::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use client::messages::describe_configs_response::DescribeConfigsResourceResult as Entry;
use client::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use client::{Acl, AclFilter, AclOperation, AclPermission, Admin, ErrorCode, PatternType, ResourceType};
use connect_api::{Config, Error, Health, Result};
use tracing::info;

use crate::admin::{TOPIC_RESOURCE, partition_counts};
use crate::clients::Side;
use crate::flow::{self, AnyOf, Filter};
use crate::policy::Policy;
use crate::work::Work;

/// Values of `config_source`.
const SET_FOR_TOPIC: i8 = 1;
const STATIC_OF_BROKER: i8 = 4;
const DEFAULT: i8 = 5;
/// Values of `config_operation`.
const SET: i8 = 0;
const DELETE: i8 = 1;
/// These say only how an old source stores and serves records. Barnabas and Kafka 4 refuse a topic that has them.
const FORMAT_CONFIGS: [&str; 2] = ["message.format.version", "message.downconversion.enable"];
/// A controller limits the records of one request, and the answers of many topics are large.
const TOPICS_PER_REQUEST: usize = 50;

/// Each topic to copy, with the number of its partitions and that of its copy.
type Counts = BTreeMap<String, (i32, Option<i32>)>;

pub struct Topics {
    source: Admin,
    target: Admin,
    policy: Policy,
    filter: Filter,
    excluded_configs: AnyOf,
    config: Config,
    health: Health,
}

/// Collects the failures for single topics, which must not hold up the other topics.
#[derive(Default)]
struct Failures(Vec<String>);

impl Failures {
    fn add(&mut self, what: impl std::fmt::Display, error: impl std::fmt::Display) {
        self.0.push(format!("{what}: {error}"));
    }

    fn into_result(self) -> Result<()> {
        match self.0.as_slice() {
            [] => Ok(()),
            [only] => Err(Error::failed(only)),
            [first, others @ ..] => {
                Err(Error::failed(format_args!("{first} ({} more failures)", others.len())))
            }
        }
    }
}

impl Topics {
    pub fn new(config: &Config, health: Health) -> Result<Topics> {
        Ok(Topics {
            source: Side::Source.admin(config, "replication-source-admin")?,
            target: Side::Target.admin(config, "replication-target-admin")?,
            policy: flow::policy(config),
            filter: Filter::new(config, "topics")?,
            excluded_configs: AnyOf::new(config.list("config.properties.exclude"))?,
            config: config.clone(),
            health,
        })
    }

    pub fn is_copied(&self, topic: &str) -> bool {
        let is_heartbeats =
            self.config.boolean("heartbeats.replication.enabled") && self.policy.is_heartbeats(topic);
        (is_heartbeats || self.filter.selects(topic))
            && !self.policy.is_internal(topic)
            && !self.policy.is_cycle(topic)
    }

    async fn list(&self) -> Result<Counts> {
        let of =
            |alias: &str, error| Error::from(error).context(format_args!("listing the topics of {alias}"));
        let topics = partition_counts(&self.source).await.map_err(|error| of(&self.policy.source, error))?;
        let names: Vec<&str> = topics.keys().map(String::as_str).collect();
        flow::check_patterns(
            &self.config,
            "topics",
            &names,
            "topics that the connector may describe",
            &self.health,
        );
        let copies = partition_counts(&self.target).await.map_err(|error| of(&self.policy.target, error))?;
        let with_copy = |(topic, count): (String, i32)| {
            let of_copy = copies.get(&self.policy.remote_topic(&topic)).copied();
            (topic, (count, of_copy))
        };
        Ok(topics.into_iter().filter(|(topic, _)| self.is_copied(topic)).map(with_copy).collect())
    }

    /// Creates the missing topics and partitions, and then gives the tasks each partition that has a copy. A task would
    /// wait for a missing one, and its other topics with it.
    pub async fn refresh(&self, work: &Work) -> Result<()> {
        let (mut topics, mut failures) = (self.list().await?, Failures::default());
        let missing: Vec<String> =
            topics.iter().filter(|(_, (_, copy))| copy.is_none()).map(|(name, _)| name.clone()).collect();
        for names in missing.chunks(TOPICS_PER_REQUEST) {
            self.create(names, &mut topics, &mut failures).await?;
        }
        for (topic, (count, copy)) in &mut topics {
            if copy.is_some_and(|copy| copy < *count) {
                match self.grow(topic, *count).await {
                    Ok(()) => *copy = Some(*count),
                    Err(error) => {
                        failures.add(format_args!("adding partitions to the copy of {topic}"), error)
                    }
                }
            }
        }
        // With these keys, the worker may write to another topic, or create the copy itself.
        let is_up_to_worker = self
            .config
            .originals()
            .keys()
            .any(|key| key.starts_with("topic.creation.") || key == "transforms");
        let partitions = topics.iter().flat_map(|(topic, (count, copy))| {
            let usable = if is_up_to_worker { *count } else { copy.unwrap_or(0).min(*count) };
            (0..usable).map(move |index| format!("{topic}-{index}"))
        });
        work.update(partitions.collect());
        failures.into_result()
    }

    async fn grow(&self, topic: &str, count: i32) -> Result<(), client::Error> {
        let name = self.policy.remote_topic(topic);
        let grown = CreatePartitionsTopic { name: name.as_str().into(), count, assignments: None };
        match self.target.create_partitions(vec![grown]).await {
            // The broker's list of topics was behind.
            Err(error) if error.code() == Some(ErrorCode::InvalidPartitions) => Ok(()),
            other => other.inspect(|()| info!("Increased the size of {name} to {count} partitions.")),
        }
    }

    /// Creates the copies of these topics, and notes their partitions in `topics`.
    async fn create(&self, names: &[String], topics: &mut Counts, failures: &mut Failures) -> Result<()> {
        let mut copies = Vec::new();
        for (name, entries) in self.source.topic_configs(names).await? {
            let entries =
                entries.map_err(|error| failures.add(format_args!("reading the configs of {name}"), error));
            let (Ok(entries), Some((count, _))) = (entries, topics.get(&name)) else { continue };
            let set = entries.into_iter().filter(|entry| self.operation(entry) == Some(SET));
            copies.push(CreatableTopic {
                name: self.policy.remote_topic(&name).into(),
                num_partitions: *count,
                replication_factor: self.config.integer("replication.factor") as i16,
                assignments: Vec::new(),
                configs: set
                    .map(|entry| CreatableTopicConfig { name: entry.name, value: entry.value })
                    .collect(),
            });
        }
        for (copy, outcome) in self.target.create_topics(copies).await? {
            match outcome {
                Ok(()) => info!("Created the remote topic {copy}."),
                Err(error) if error.code() == Some(ErrorCode::TopicAlreadyExists) => {}
                Err(error) => {
                    failures.add(
                        &self.policy.target,
                        connect_worker::topic_failure(&copy, &error, "replication.factor"),
                    );
                    continue;
                }
            }
            let original = names.iter().find(|name| self.policy.remote_topic(name) == copy);
            if let Some((count, of_copy)) = original.and_then(|name| topics.get_mut(name)) {
                *of_copy = Some(*count);
            }
        }
        Ok(())
    }

    /// What a config of a topic means for its copy. `None` leaves the copy's config alone.
    fn operation(&self, entry: &Entry) -> Option<i8> {
        let is_excluded =
            self.excluded_configs.matches(&entry.name, true) || FORMAT_CONFIGS.contains(&entry.name.as_str());
        if is_excluded || entry.read_only || entry.is_sensitive || entry.config_source == STATIC_OF_BROKER {
            return None;
        }
        let uses_own_default =
            entry.config_source == DEFAULT && self.config.string("use.defaults.from") == "target";
        Some(if uses_own_default || entry.value.is_none() { DELETE } else { SET })
    }

    /// The changes that make the copy's configs those of the topic.
    fn changes(&self, of_topic: Vec<Entry>, of_copy: &[Entry]) -> Vec<AlterableConfig> {
        let change = |entry: Entry| {
            let config_operation = self.operation(&entry)?;
            let value = entry.value.filter(|_| config_operation == SET);
            let present =
                of_copy.iter().find(|own| own.name == entry.name && own.config_source == SET_FOR_TOPIC);
            let differs = present.and_then(|own| own.value.as_ref()) != value.as_ref();
            differs.then_some(AlterableConfig { name: entry.name, config_operation, value })
        };
        of_topic.into_iter().filter_map(change).collect()
    }

    pub async fn sync_configs(&self) -> Result<()> {
        let mut failures = Failures::default();
        let copied: Vec<String> =
            self.list().await?.into_iter().filter_map(|(topic, (_, copy))| copy.map(|_| topic)).collect();
        for names in copied.chunks(TOPICS_PER_REQUEST) {
            let remote: Vec<String> = names.iter().map(|name| self.policy.remote_topic(name)).collect();
            let mut of_copies = self.target.topic_configs(&remote).await?;
            let mut request = IncrementalAlterConfigsRequest::default();
            for (name, of_topic) in self.source.topic_configs(names).await? {
                let Some((copy, of_copy)) = of_copies.remove_entry(&self.policy.remote_topic(&name)) else {
                    continue;
                };
                match of_topic.and_then(|of_topic| Ok(self.changes(of_topic, &of_copy?))) {
                    Ok(configs) if configs.is_empty() => {}
                    Ok(configs) => request.resources.push(AlterConfigsResource {
                        resource_type: TOPIC_RESOURCE,
                        resource_name: copy.into(),
                        configs,
                    }),
                    Err(error) => {
                        failures.add(format_args!("reading the configs of {name} and its copy"), error)
                    }
                }
            }
            if request.resources.is_empty() {
                continue;
            }
            for altered in self.target.call(&request).await?.responses {
                if let Err(error) = client::Error::check(altered.error_code, altered.error_message.as_ref()) {
                    failures.add(format_args!("changing the configs of {}", altered.resource_name), error);
                }
            }
        }
        failures.into_result()
    }

    /// Only MirrorMaker writes to a copy, so no rule that allows writing is copied.
    fn copy_of(&self, mut acl: Acl) -> Option<Acl> {
        match (acl.permission, acl.operation) {
            _ if acl.resource.pattern_type != PatternType::Literal || !self.is_copied(&acl.resource.name) => {
                return None;
            }
            (AclPermission::Allow, AclOperation::Write) => return None,
            (AclPermission::Allow, AclOperation::All) => acl.operation = AclOperation::Read,
            _ => {}
        }
        acl.resource.name = self.policy.remote_topic(&acl.resource.name);
        Some(acl)
    }

    pub async fn sync_acls(&self) -> Result<()> {
        let acls = match self
            .source
            .acls(&AclFilter { resource_type: ResourceType::Topic, ..Default::default() })
            .await
        {
            Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => return Ok(()),
            other => other?,
        };
        let copies: Vec<Acl> = acls.into_iter().filter_map(|acl| self.copy_of(acl)).collect();
        for some in copies.chunks(1000) {
            self.target.create_acls(some).await?;
        }
        Ok(())
    }
}
