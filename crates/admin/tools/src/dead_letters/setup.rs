//! Gives a share group a dead letter queue, for `dead-letters setup` and for `apply`. That takes a feature level, a topic
//! with a config, and a config of the group. Each step is skipped if it is done, so a run can be repeated.

use client::{Admin, ConfigChange, ConfigResource, DeadLetters, Error, ErrorCode, NodeId};
use metadata::configs::group::{DEAD_LETTER_PREFIX, DEAD_LETTER_TOPIC, DEAD_LETTER_TOPIC_ENABLE};
use metadata::features::{SHARE_DEAD_LETTERS, SHARE_VERSION};
use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use protocol::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};
use protocol::messages::{ApiVersionsRequest, CreateTopicsRequest};
use serde_json::json;

use crate::options::{OptionDefinition, Parsed, flag};
use crate::output::say;
use crate::own_command::explained;
use crate::{ToolExit, prompts};

pub const UPGRADE_OPTION: OptionDefinition =
    flag("upgrade-feature", "Raises share.version to 2 without asking, if dead letters need that.");

const DEFAULT_PREFIX: &str = "dlq.";
const TIMEOUT_MS: i32 = 30_000;
const UPGRADE: &str =
    "Dead letters need share.version=2, which must be lowered again before a return to Kafka 4.3.";

/// What is missing before a topic takes dead letters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    CreateTopic,
    EnableTopic,
    UpgradeFeature,
}

impl Step {
    pub fn describe(self, topic: &str) -> String {
        match self {
            Step::CreateTopic => format!("create the topic {topic}"),
            Step::EnableTopic => format!("set {DEAD_LETTER_TOPIC_ENABLE}=true on the topic {topic}"),
            Step::UpgradeFeature => format!("raise {SHARE_VERSION} to {SHARE_DEAD_LETTERS}"),
        }
    }

    pub async fn run(self, admin: &Admin, topic: &str, validate_only: bool) -> Result<(), Error> {
        let (outcome, tool, flag) = match self {
            Step::CreateTopic => (create_topic(admin, topic, validate_only).await, "topics", "--create"),
            Step::EnableTopic => {
                let resource = ConfigResource::Topic(topic.to_owned());
                let changes = [ConfigChange::set(DEAD_LETTER_TOPIC_ENABLE, "true")];
                (
                    crate::configs::alter_or_validate(admin, &resource, &changes, validate_only).await,
                    "configs",
                    "--alter",
                )
            }
            Step::UpgradeFeature => (upgrade_feature(admin, validate_only).await, "features", "upgrade"),
        };
        outcome.map_err(|error| explained(error, tool, flag, Some(topic)))
    }
}

pub async fn missing_steps(admin: &Admin, topic: &str) -> Result<Vec<Step>, ToolExit> {
    let mut steps = Vec::new();
    match admin.describe_configs(&ConfigResource::Topic(topic.to_owned())).await {
        Ok(configs) => {
            let value = configs.get(DEAD_LETTER_TOPIC_ENABLE).and_then(|config| config.value.as_deref());
            if !value.is_some_and(|text| text.trim().eq_ignore_ascii_case("true")) {
                steps.push(Step::EnableTopic);
            }
        }
        Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {
            steps.push(Step::CreateTopic)
        }
        Err(error) => return Err(explained(error, "configs", "--describe", Some(topic)).into()),
    }
    if share_version(admin).await? < SHARE_DEAD_LETTERS {
        steps.push(Step::UpgradeFeature);
    }
    Ok(steps)
}

/// A connection remembers only the level that the cluster had when it was opened.
async fn share_version(admin: &Admin) -> Result<i16, Error> {
    let request = ApiVersionsRequest {
        client_software_name: "barnabas".into(),
        client_software_version: env!("CARGO_PKG_VERSION").into(),
        ..Default::default()
    };
    let features = admin.call(&request).await?.finalized_features;
    Ok(features
        .iter()
        .find(|feature| feature.name == SHARE_VERSION)
        .map_or(0, |feature| feature.max_version_level))
}

/// The brokers accept any name, and refuse it only when they have a letter to write.
pub async fn check_name(admin: &Admin, topic: &str) -> Result<(), ToolExit> {
    match prefix(admin).await {
        Some(prefix) if !topic.starts_with(&prefix) => Err(ToolExit::error(format!(
            "The name of a dead letter topic must begin with '{prefix}' ({DEAD_LETTER_PREFIX}), as in {prefix}{topic}."
        ))),
        None if !topic.starts_with(DEFAULT_PREFIX) => Err(ToolExit::error(format!(
            "The name of a dead letter topic must begin with '{DEFAULT_PREFIX}', as in {DEFAULT_PREFIX}{topic}. If the \
             brokers set another {DEAD_LETTER_PREFIX}, you need DescribeConfigs on the cluster to use it."
        ))),
        _ => Ok(()),
    }
}

/// `None` if the caller may not read it.
async fn prefix(admin: &Admin) -> Option<String> {
    let broker = ConfigResource::Broker(NodeId(*admin.brokers().await.ok()?.first()?));
    let config = admin.describe_configs(&broker).await.ok()?.remove(DEAD_LETTER_PREFIX);
    Some(config.and_then(|config| config.value).unwrap_or_else(|| DEFAULT_PREFIX.to_owned()))
}

/// Fails unless the user agrees to the upgrade of the feature, with the flag or on a terminal.
pub fn require_consent(has_flag: bool) -> Result<(), ToolExit> {
    if has_flag || prompts::is_interactive() && prompts::confirm_on_terminal(&format!("{UPGRADE} Raise it?"))?
    {
        return Ok(());
    }
    Err(ToolExit::error(format!("{UPGRADE} To raise it, add --upgrade-feature.")))
}

pub async fn run(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let group = parsed.required("group")?;
    let current =
        DeadLetters::of_group(&admin.cluster, group).await?.map(|letters| letters.topic().to_owned());
    let topic = match parsed.value("topic")?.or(current.as_deref()) {
        Some(topic) => topic.to_owned(),
        None => prefix(admin).await.unwrap_or_else(|| DEFAULT_PREFIX.to_owned()) + group,
    };
    metadata::configs::topic::validate_name(&topic)
        .map_err(|reason| ToolExit::error(format!("{reason}. Name another topic for the dead letters.")))?;
    check_name(admin, &topic).await?;
    let steps = missing_steps(admin, &topic).await?;
    let resource = ConfigResource::Group(group.to_owned());
    let changes = [ConfigChange::set(DEAD_LETTER_TOPIC, &topic)];
    let configures = current.as_ref() != Some(&topic);
    // No step is taken unless all are allowed.
    for step in &steps {
        step.run(admin, &topic, true).await?;
    }
    if configures {
        admin.validate_configs(&resource, &changes).await?;
    }
    let is_dry_run = parsed.has("dry-run");
    if !is_dry_run {
        if steps.contains(&Step::UpgradeFeature) {
            require_consent(parsed.has(UPGRADE_OPTION.name))?;
        }
        for step in &steps {
            step.run(admin, &topic, false).await?;
        }
        if configures {
            admin.alter_configs(&resource, &changes).await?;
        }
    }
    let mut texts = Vec::from_iter(steps.iter().map(|step| step.describe(&topic)));
    if configures {
        texts.push(format!("set {DEAD_LETTER_TOPIC}={topic} on the group {group}"));
    }
    if parsed.has("json") {
        say!("{:#}", json!({ "group": group, "topic": topic, "dry_run": is_dry_run, "steps": texts }));
        return Ok(());
    }
    for text in &texts {
        say!("{}: {text}", if is_dry_run { "To do" } else { "Done" });
    }
    if !is_dry_run || texts.is_empty() {
        say!(
            "A job that the group {group} rejects, or that reaches its delivery limit, gets a dead letter in {topic}."
        );
    }
    Ok(())
}

async fn create_topic(admin: &Admin, name: &str, validate_only: bool) -> Result<(), Error> {
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: Vec::new(),
        configs: vec![CreatableTopicConfig {
            name: DEAD_LETTER_TOPIC_ENABLE.into(),
            value: Some("true".into()),
        }],
    };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: TIMEOUT_MS, validate_only };
    for result in admin.call(&request).await?.topics {
        // A broker may not know yet of a topic that an earlier step has created.
        if ErrorCode::from(result.error_code) != ErrorCode::TopicAlreadyExists {
            Error::check(result.error_code, result.error_message.as_ref())?;
        }
    }
    Ok(())
}

async fn upgrade_feature(admin: &Admin, validate_only: bool) -> Result<(), Error> {
    let update = FeatureUpdateKey {
        feature: SHARE_VERSION.into(),
        max_version_level: SHARE_DEAD_LETTERS,
        ..Default::default()
    };
    let request =
        UpdateFeaturesRequest { timeout_ms: TIMEOUT_MS, feature_updates: vec![update], validate_only };
    let response = admin.call(&request).await?;
    Error::check(response.error_code, response.error_message.as_ref())?;
    response
        .results
        .iter()
        .try_for_each(|result| Error::check(result.error_code, result.error_message.as_ref()))
}
