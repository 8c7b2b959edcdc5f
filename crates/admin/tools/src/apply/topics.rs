//! Topics. Their fields are the two counts and their own configs, without the throttles that reassignments manage.

use std::collections::BTreeSet;

use client::{Admin, Error, ErrorCode, Properties};
use protocol::messages::create_partitions_request::CreatePartitionsTopic;
use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use serde_json::{Value, json};
use text::Fault;

use super::plan::{Action, Change, record, select};
use super::prefixes::Prefixes;
use super::resource::{Id, Resource, Resources};
use super::yaml::{Content, Node};
use crate::batches::{self, ConfigChanges};
use crate::own_command::explained;
use crate::topics::warnings::{self, OWN_CONFIG};
use crate::{ToolExit, units};

pub const PARTITIONS: &str = "partitions";
pub const REPLICAS: &str = "replicationFactor";
pub const RETENTION: &str = "retention.ms";
pub const COUNTS: [&str; 2] = [PARTITIONS, REPLICAS];

fn is_throttle(key: &str) -> bool {
    key.ends_with(".replication.throttled.replicas")
}

pub fn parse(item: &Node) -> Result<(Id, Resource), Fault> {
    item.check_keys(&["name", PARTITIONS, REPLICAS, "config"])?;
    let name = item.required("name")?.text()?;
    metadata::configs::topic::validate_name(name)
        .map_err(|reason| item.fault(reason.replace(char::is_control, "?")))?;
    let mut fields = Properties::new();
    let mut problem = None;
    for (key, max) in [(PARTITIONS, i32::MAX), (REPLICAS, i16::MAX.into())] {
        if let Some(node) = item.get(key) {
            fields.insert(key.to_owned(), node.count(max)?.to_string());
        }
    }
    for (key, node) in item.get("config").map(Node::entries).transpose()?.into_iter().flatten() {
        if COUNTS.contains(&key.as_str()) || key.contains('=') {
            return Err(node.fault(format!("{key} is not a config")));
        }
        if is_throttle(key) {
            return Err(node.fault(format!("reassignments set and remove {key}. Leave it out")));
        }
        let value = match &node.content {
            Content::List(items) => items.iter().map(Node::text).collect::<Result<Vec<_>, _>>()?.join(","),
            _ => node.text()?.to_owned(),
        };
        // `60.000` may be sixty thousand, and a retention that is too short loses records.
        if (key.ends_with(".ms") || key.ends_with(".bytes")) && value.ends_with(".000") {
            return Err(node.fault("write the number without separators"));
        }
        let typed = format!("{key}={value}");
        if let Some(warning) = units::short_retention(&typed) {
            problem = Some(format!("{warning} If you mean milliseconds, add the unit ms."));
        }
        let config = units::in_config(&typed).map_err(|reason| node.fault(reason))?;
        fields.insert(key.clone(), canonical(&config[key.len() + 1..]));
    }
    Ok((Id::Topic(name.to_owned()), Resource { problem, ..fields.into() }))
}

/// One spelling for values that brokers take as equal. Helm writes large numbers with an exponent.
pub fn canonical(value: &str) -> String {
    let value = value.trim();
    match (value.parse::<i64>(), value.parse::<f64>()) {
        (Ok(number), _) => number.to_string(),
        // Larger numbers would be rounded.
        (_, Ok(number)) if number.abs() < 9e15 => number.to_string(),
        _ if value.to_ascii_lowercase().parse::<bool>().is_ok() => value.to_ascii_lowercase(),
        // Other values with commas may be JSON.
        _ if value.contains('"') => value.to_owned(),
        _ => {
            let mut seen = BTreeSet::new();
            value.split(',').map(str::trim).filter(|item| seen.insert(*item)).collect::<Vec<_>>().join(",")
        }
    }
}

pub fn export(name: &str, resource: &Resource) -> Value {
    let mut item = json!({ "name": name });
    let mut config = resource.fields.clone();
    for key in COUNTS {
        // Partitions with different numbers of replicas have no common factor.
        if let Some(count) = config.remove(key).and_then(|text| text.parse::<i32>().ok()) {
            item[key] = count.into();
        }
    }
    if !config.is_empty() {
        item["config"] = json!(config);
    }
    item
}

/// With `all`, it also reads the other topics that the prefixes own.
pub async fn read(
    admin: &Admin,
    wanted: &Resources,
    all: bool,
    prefixes: &Prefixes,
) -> Result<Resources, Error> {
    // Only a request by name tells a topic that the caller may not see from one that is missing.
    let names: Vec<String> = wanted.keys().map(Id::name).collect();
    let mut topics = admin.metadata(Some(&Vec::from_iter(names.iter().map(String::as_str)))).await?.topics;
    if all {
        for topic in admin.metadata(None).await?.topics {
            let id = Id::Topic(topic.name.as_deref().unwrap_or_default().to_owned());
            if prefixes.owns(&id) && !wanted.contains_key(&id) {
                topics.push(topic);
            }
        }
    }
    topics.retain(|topic| ErrorCode::from(topic.error_code) != ErrorCode::UnknownTopicOrPartition);
    let configs = admin
        .topic_configs(BTreeSet::from_iter(topics.iter().filter_map(|topic| topic.name.as_deref())))
        .await?;
    let moves = crate::topics::reassignments(admin).await;
    let mut found = Resources::new();
    for topic in &topics {
        let name = topic.name.as_deref().unwrap_or_default();
        let id = Id::Topic(name.to_owned());
        let lists_configs = wanted
            .get(&id)
            .is_some_and(|topic| topic.fields.keys().any(|key| !COUNTS.contains(&key.as_str())));
        let resource = found.entry(id).or_default();
        if let Err(error) = Error::check(topic.error_code, None) {
            let error = explained(error, "topics", "--list", Some(name));
            resource.problem = Some(format!("cannot describe it: {error}"));
            continue;
        }
        let mut factors = BTreeSet::new();
        for partition in &topic.partitions {
            let leaving = moves
                .get(&(name.to_owned(), partition.partition_index))
                .map_or(&[][..], |moving| &moving.removing);
            factors.insert(
                partition.replica_nodes.iter().filter(|node| !leaving.contains(node)).count().to_string(),
            );
        }
        resource.fields.insert(PARTITIONS.to_owned(), topic.partitions.len().to_string());
        resource.fields.insert(REPLICAS.to_owned(), Vec::from_iter(factors).join(" and "));
        match configs.get(name) {
            Some(Ok(configs)) => {
                for config in configs
                    .iter()
                    .filter(|config| config.config_source == OWN_CONFIG && !is_throttle(&config.name))
                {
                    resource.fields.extend(
                        config.value.as_deref().map(|value| (config.name.to_string(), canonical(value))),
                    );
                }
            }
            Some(Err(error)) if all || lists_configs => {
                let error = explained(error.clone(), "configs", "--describe", Some(name));
                resource.problem = Some(format!("cannot read its configs: {error}"));
            }
            _ => {}
        }
    }
    Ok(found)
}

fn count<T: std::str::FromStr>(fields: &Properties, key: &str) -> Option<T> {
    fields.get(key)?.parse().ok()
}

/// Refuses what no request can do, and warns of side effects.
pub fn check(name: &str, change: &Change) -> Result<(), ToolExit> {
    if change.action == Action::Update {
        if count::<i32>(&change.new, PARTITIONS) < count(&change.old, PARTITIONS) {
            return Err(ToolExit::error(
                "partitions cannot be removed. Correct the file, or use a new topic",
            ));
        }
        if let Some((_, Some(factor))) = change.fields().find(|(key, _)| *key == REPLICAS) {
            return Err(ToolExit::error(format!(
                "another replication factor moves data. First run: barnabas topics alter {name} --replication-factor {factor}"
            )));
        }
    }
    if adds_partitions(change) {
        crate::own_command::warn(cluster_jobs::topic_owners::warning(name));
        crate::own_command::warn(Some(warnings::moved_keys(name)));
    }
    if change.action == Action::Create
        && let Some(ms) = change.new.get(RETENTION)
        && let Some(warning) = units::short_retention(&format!("{RETENTION}={ms}"))
    {
        eprintln!("WARN topic {name}: {warning}");
    }
    Ok(())
}

fn adds_partitions(change: &Change) -> bool {
    change.action == Action::Update && change.old.get(PARTITIONS) != change.new.get(PARTITIONS)
}

fn configs(change: &Change) -> impl Iterator<Item = (&str, Option<&str>)> {
    change.fields().filter(|(key, _)| !COUNTS.contains(key))
}

fn denial(tool: &'static str, flag: &'static str) -> impl Fn(Error, &str) -> Error {
    move |error, name| explained(error, tool, flag, Some(name))
}

pub async fn write(admin: &Admin, changes: &mut [&mut Change], validate_only: bool) {
    create(admin, &mut select(changes, |change| change.action == Action::Create), validate_only).await;
    // The configs come first, because more partitions cannot be undone.
    let has_configs = |change: &Change| change.action == Action::Update && configs(change).next().is_some();
    alter_configs(admin, &mut select(changes, has_configs), validate_only).await;
    add_partitions(admin, &mut select(changes, adds_partitions), validate_only).await;
    // A deletion cannot be validated.
    if !validate_only {
        let mut deleted = select(changes, |change| change.action == Action::Delete);
        let names = Vec::from_iter(deleted.iter().map(|change| change.id.name()));
        record(&mut deleted, batches::delete_topics(admin, &names).await, denial("topics", "--delete"));
    }
}

async fn create(admin: &Admin, changes: &mut [&mut Change], validate_only: bool) {
    let topics = Vec::from_iter(changes.iter().map(|change| {
        CreatableTopic {
            name: change.id.name().as_str().into(),
            num_partitions: count(&change.new, PARTITIONS).unwrap_or(-1),
            replication_factor: count(&change.new, REPLICAS).unwrap_or(-1),
            assignments: Vec::new(),
            configs: configs(change)
                .map(|(key, value)| CreatableTopicConfig { name: key.into(), value: value.map(Into::into) })
                .collect(),
        }
    }));
    let mut outcomes = batches::create_topics(admin, &topics, validate_only).await;
    for outcome in &mut outcomes {
        // If another client was faster, the comparison after the changes shows whether its topic matches.
        if matches!(outcome, Err(Error::Broker(ErrorCode::TopicAlreadyExists, _))) {
            *outcome = Ok(());
        }
    }
    record(changes, outcomes, denial("topics", "--create"));
}

async fn alter_configs(admin: &Admin, changes: &mut [&mut Change], validate_only: bool) {
    let topics: Vec<ConfigChanges<'_>> =
        changes.iter().map(|change| (change.id.name(), configs(change).collect())).collect();
    if validate_only {
        warnings::warn_of_new_retention(admin, &topics).await;
    }
    let outcomes = batches::alter_configs(admin, batches::TOPIC, &topics, validate_only).await;
    record(changes, outcomes, denial("configs", "--alter"));
}

async fn add_partitions(admin: &Admin, changes: &mut [&mut Change], validate_only: bool) {
    let topics = Vec::from_iter(changes.iter().map(|change| CreatePartitionsTopic {
        name: change.id.name().as_str().into(),
        count: count(&change.new, PARTITIONS).unwrap_or(-1),
        assignments: None,
    }));
    record(
        changes,
        batches::create_partitions(admin, &topics, validate_only).await,
        denial("topics", "--alter"),
    );
}
