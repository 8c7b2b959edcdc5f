//! Creates the source's new topics and partitions here, and copies their configs.

use std::collections::BTreeMap;

use client::{Admin, ConfigChange, ConfigResource};
use mirror_rules::state::{CREATION_KEY, Change, Phase, TopicEntry};
use protocol::messages::create_partitions_request::CreatePartitionsTopic;
use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use protocol::messages::metadata_response::MetadataResponseTopic;

use super::configs::{CopiedConfigs, differences, ends_compaction, select, tiering_changes};
use crate::service::Mirror;
use crate::{Error, MirroredTopic, Result, Settings};

/// The controller refuses a request that makes 10,000 records.
const RECORDS_PER_REQUEST_MAX: usize = 5_000;

/// The problem of each topic that has one.
pub(super) type Problems = BTreeMap<String, String>;

pub(super) async fn copy(mirror: &Mirror, warning: &mut Option<String>) -> Result<Problems> {
    let settings = &mirror.settings;
    let own = &mirror.destination.admin;
    let known = mirror.plan().topics_of(&mirror.name);
    let copied: Vec<&MirroredTopic> = known.iter().filter(|topic| topic.entry.phase.is_copying()).collect();
    if copied.is_empty() && !settings.discovers {
        return Ok(Problems::new());
    }
    let source = mirror.source()?.topics(None).await?;
    let mut problems = Vec::new();
    let mut new = Vec::new();
    if settings.discovers {
        let existing: BTreeMap<String, _> = own
            .metadata(None)
            .await?
            .topics
            .into_iter()
            .filter_map(|topic| Some((topic.name?.to_string(), topic.topic_id)))
            .collect();
        let plan = mirror.plan();
        for name in source.by_name.keys().filter(|name| settings.wants_topic(name)) {
            match existing.get(name) {
                None => match source.get(name) {
                    Ok(topic) => new.push((name.as_str(), topic)),
                    Err(error) => problems.push((name.clone(), format!("{name} is not mirrored: {error}"))),
                },
                Some(id) if plan.state().topic(*id).is_some_and(|entry| entry.mirror == mirror.name) => {}
                Some(_) => problems.push((name.clone(), conflict(&mirror.name, name))),
            }
        }
    }
    // The copier reports a topic that is gone.
    let copied: Vec<_> =
        copied.into_iter().filter_map(|topic| Some((topic, source.original(topic).ok()?))).collect();
    let names: Vec<&str> = copied.iter().map(|(topic, _)| &*topic.name).collect();
    let all_names = names.iter().copied().chain(new.iter().map(|(name, _)| *name));
    let mut configs = BTreeMap::new();
    for (name, found) in mirror.source()?.admin.topic_configs(all_names).await.map_err(Error::Source)? {
        match found {
            Ok(found) => drop(configs.insert(name, select(&found, settings))),
            Err(error) => {
                problems.push((
                    name.clone(),
                    format!("the configs of {name} cannot be read in the source: {error}"),
                ));
            }
        }
    }
    let creatable =
        new.iter().filter_map(|(name, topic)| Some(creatable(mirror, name, topic, configs.get(*name)?)));
    problems.extend(create(own, creatable.collect()).await?);
    for (topic, original) in &copied {
        let count = original.partitions.len() as i32;
        let more = CreatePartitionsTopic { name: (*topic.name).into(), count, assignments: None };
        if count > topic.partition_count
            && let Err(error) = own.create_partitions(vec![more]).await
        {
            let text = format!("{} does not get its new partitions: {error}", topic.name);
            problems.push((topic.name.to_string(), text));
        }
    }
    problems.extend(copy_configs(mirror, &configs, warning).await?);
    Ok(problems.into_iter().collect())
}

/// Also changes the new topics, because only they show this cluster's defaults.
async fn copy_configs(
    mirror: &Mirror,
    configs: &BTreeMap<String, CopiedConfigs>,
    warning: &mut Option<String>,
) -> Result<Problems> {
    let own = &mirror.destination.admin;
    let can_tier =
        configs.values().any(|copied| copied.is_tiered) && mirror.destination.has_tiered_storage().await?;
    let mirrored = mirror.plan().topics_of(&mirror.name);
    let copies = mirrored.iter().filter(|topic| topic.entry.phase.is_copying()).map(|topic| &*topic.name);
    let mut problems = Problems::new();
    for (name, current) in own.topic_configs(copies).await? {
        let (Ok(current), Some(wanted)) = (current, configs.get(&name)) else { continue };
        let tiering = if can_tier { tiering_changes(&current, wanted) } else { Vec::new() };
        let ends_compaction = ends_compaction(&current, wanted);
        let compacted = mirrored.iter().filter(|topic| ends_compaction && *topic.name == name);
        // Before the change in case of a crash, and after it because the cleaner runs until then.
        request_comparison(mirror, compacted.clone(), 1).await?;
        let resource = ConfigResource::Topic(name.clone());
        let [defaults, changes] = differences(&current, wanted, &mirror.settings);
        let mut outcome = alter_each(own, &resource, &changes).await;
        match alter_each(own, &resource, &defaults).await {
            Err(error) if error.code() == Some(client::ErrorCode::PolicyViolation) => {
                *warning = Some(format!("{name} does not get a default of the source: {error}"));
            }
            other => outcome = outcome.and(other),
        }
        request_comparison(mirror, compacted, 2).await?;
        if !tiering.is_empty() {
            outcome = outcome.and(own.alter_configs(&resource, &tiering).await);
        }
        if let Err(error) = outcome {
            let text =
                format!("a config of {name} is not copied, and is not in topic.properties.exclude: {error}");
            problems.insert(name, text);
        }
    }
    Ok(problems)
}

/// A config that this cluster refuses does not hold back the others.
async fn alter_each(
    own: &Admin,
    resource: &ConfigResource,
    changes: &[ConfigChange],
) -> std::result::Result<(), client::Error> {
    if changes.is_empty() {
        return Ok(());
    }
    let outcome = own.alter_configs(resource, changes).await;
    if changes.len() == 1 || outcome.as_ref().err().is_none_or(client::Error::is_retriable) {
        return outcome;
    }
    let mut outcome = Ok(());
    for change in changes.chunks(1) {
        outcome = outcome.and(own.alter_configs(resource, change).await);
    }
    outcome
}

/// Has the coordinator compare the topics with the source. The plan may lack the last request, which `step` must pass.
async fn request_comparison<'a>(
    mirror: &Mirror,
    topics: impl Iterator<Item = &'a MirroredTopic>,
    step: i64,
) -> Result<()> {
    let mut changes = Vec::new();
    for topic in topics {
        for partition in 0..topic.partition_count {
            let mut missed = mirror.plan().state().missed(topic.id, partition);
            missed.compactions += step;
            changes.push(Change::missed(topic.id, partition, missed));
        }
    }
    mirror.destination.change(changes).await
}

pub fn conflict(mirror: &str, topic: &str) -> String {
    format!(
        "{topic} is not mirrored, because this cluster has a topic of that name. If it is the same topic, run \
         `barnabas mirror follow {mirror} --topic {topic}`. Otherwise add it to topics.exclude, or delete it"
    )
}

fn creatable(
    mirror: &Mirror,
    name: &str,
    original: &MetadataResponseTopic,
    configs: &CopiedConfigs,
) -> CreatableTopic {
    let entry = TopicEntry {
        phase: Phase::Mirroring,
        mirror: mirror.name.clone(),
        source_id: original.topic_id,
        uncopied: None,
    };
    let mut values = configs.values.clone();
    values.insert(CREATION_KEY.to_owned(), entry.to_string());
    let config = |(name, value): (String, String)| CreatableTopicConfig {
        name: name.into(),
        value: Some(value.into()),
    };
    CreatableTopic {
        name: name.into(),
        num_partitions: original.partitions.len() as i32,
        replication_factor: replication_factor(original, &mirror.settings, mirror.plan().broker_count),
        assignments: Vec::new(),
        configs: values.into_iter().map(config).collect(),
    }
}

pub fn replication_factor(original: &MetadataResponseTopic, settings: &Settings, broker_count: usize) -> i16 {
    // A partition that is being moved has more replicas for a while.
    let replicas =
        original.partitions.iter().map(|partition| partition.replica_nodes.len()).min().unwrap_or(1);
    settings.replication_factor.unwrap_or(replicas.min(broker_count).max(1) as i16)
}

async fn create(own: &Admin, mut topics: Vec<CreatableTopic>) -> Result<Problems> {
    let mut problems = Problems::new();
    while !topics.is_empty() {
        let mut records = 0;
        let fits = |topic: &&CreatableTopic| {
            records += 2 + topic.num_partitions as usize + topic.configs.len();
            records <= RECORDS_PER_REQUEST_MAX
        };
        let count = topics.iter().take_while(fits).count().max(1);
        for (name, outcome) in own.create_topics(topics.drain(..count).collect()).await? {
            match outcome {
                // Another broker was the coordinator a moment ago.
                Err(error) if error.code() == Some(client::ErrorCode::TopicAlreadyExists) => {}
                Err(error) => {
                    drop(problems.insert(name.clone(), format!("{name} cannot be created: {error}")))
                }
                Ok(()) => {}
            }
        }
    }
    Ok(problems)
}
