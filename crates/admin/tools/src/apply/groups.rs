//! Groups. Their fields are their own configs. A topic for dead letters brings the steps that it needs along.

use std::collections::BTreeSet;

use client::{Admin, Error, ErrorCode, Properties};
use cluster_jobs::permissions;
use metadata::configs::group::{DEAD_LETTER_TOPIC, DEAD_LETTER_TOPIC_ENABLE};
use serde_json::{Value, json};
use text::Fault;

use super::plan::{Change, record, select};
use super::prefixes::Prefixes;
use super::resource::{Id, Kind, Lists, Resource, Resources};
use super::topics::canonical;
use super::yaml::Node;
use crate::batches::{self, ConfigChanges, GROUP};
use crate::dead_letters::setup::{self, Step};
use crate::own_command::{explained, for_caller};
use crate::{ToolExit, configs, units};

/// The source of a group's own configs.
const OWN_CONFIG: i8 = 8;
/// The key in a file that stands for `DEAD_LETTER_TOPIC`.
const DEAD_LETTERS: &str = "deadLetterTopic";

pub fn parse(item: &Node) -> Result<(Id, Resource), Fault> {
    item.check_keys(&["name", DEAD_LETTERS, "config"])?;
    let name = item.required("name")?.name()?;
    let mut fields = Properties::new();
    for (key, node) in item.get("config").map(Node::entries).transpose()?.into_iter().flatten() {
        let config =
            units::in_config(&format!("{key}={}", node.text()?)).map_err(|reason| node.fault(reason))?;
        fields.insert(key.clone(), canonical(&config[key.len() + 1..]));
    }
    if let Some(node) = item.get(DEAD_LETTERS)
        && fields.insert(DEAD_LETTER_TOPIC.to_owned(), node.name()?.to_owned()).is_some()
    {
        return Err(node.fault(format!("give either {DEAD_LETTERS} or the config {DEAD_LETTER_TOPIC}")));
    }
    // With `--delete configs`, an empty config removes the last one.
    if fields.is_empty() && item.get("config").is_none() {
        return Err(item.fault(format!("a group needs {DEAD_LETTERS} or a config")));
    }
    Ok((Id::Group(name.to_owned()), fields.into()))
}

pub fn dead_letter_topic(fields: &Properties) -> Option<&str> {
    fields.get(DEAD_LETTER_TOPIC).map(String::as_str).filter(|topic| !topic.is_empty())
}

/// Gives the listed topics the config that their groups need, or `--delete configs` would remove it.
pub fn enable_listed_topics(dead_letter_topics: &BTreeSet<Id>, lists: &mut Lists) {
    for id in dead_letter_topics {
        if let Some(topic) = lists.get_mut(&Kind::Topics).and_then(|topics| topics.get_mut(id)) {
            topic.fields.insert(DEAD_LETTER_TOPIC_ENABLE.to_owned(), "true".to_owned());
        }
    }
}

pub fn export(name: &str, resource: &Resource) -> Value {
    json!({ "name": name, "config": resource.fields })
}

/// The groups that have configs, and that the prefixes own.
pub async fn read_all(admin: &Admin, prefixes: &Prefixes) -> Result<Resources, Error> {
    let mut names = match configs::resources(admin, GROUP).await {
        // The broker is older than share groups.
        Err(Error::Unwritable(_)) => return Ok(Resources::new()),
        // A team can still list the groups that have members or offsets.
        Err(Error::Broker(ErrorCode::ClusterAuthorizationFailed, _)) if !prefixes.is_empty() => {
            let groups = crate::consumer_groups::list_groups(admin, &[], &[]).await?;
            groups.into_iter().map(|group| group.group_id).collect()
        }
        outcome => outcome.map_err(|error| explained(error, "configs", "--describe", None))?,
    };
    names.retain(|name| prefixes.owns(&Id::Group(name.clone())));
    own_configs(admin, &names).await
}

/// A group's topic for dead letters counts as unset until it can take them. With `all`, it adds those of `read_all`.
pub async fn read(
    admin: &Admin,
    wanted: &Resources,
    all: bool,
    prefixes: &Prefixes,
) -> Result<Resources, ToolExit> {
    let mut found = if all { read_all(admin, prefixes).await? } else { Resources::new() };
    found.extend(own_configs(admin, &Vec::from_iter(wanted.keys().map(Id::name))).await?);
    // A group without configs is nothing to create.
    for (id, _) in wanted.iter().filter(|(_, group)| group.fields.is_empty()) {
        found.entry(id.clone()).or_default();
    }
    for (id, group) in &mut found {
        if let Some(topic) = wanted.get(id).and_then(|group| dead_letter_topic(&group.fields))
            && dead_letter_topic(&group.fields) == Some(topic)
            && !setup::missing_steps(admin, topic).await?.is_empty()
        {
            group.fields.remove(DEAD_LETTER_TOPIC);
        }
    }
    Ok(found)
}

async fn own_configs(admin: &Admin, names: &[String]) -> Result<Resources, Error> {
    if names.is_empty() {
        return Ok(Resources::new());
    }
    let results = admin.configs(GROUP, names, false).await;
    // The error does not say which group is denied.
    if results.as_ref().is_err_and(|error| error.code() == Some(ErrorCode::GroupAuthorizationFailed)) {
        for name in names {
            let outcome = admin.configs(GROUP, std::slice::from_ref(name), false).await;
            outcome.map_err(|error| needing(error, "DescribeConfigs", name))?;
        }
    }
    let mut found = Resources::new();
    for result in results? {
        let own = result.configs.iter().filter(|config| config.config_source == OWN_CONFIG);
        let fields: Properties = own
            .filter_map(|config| Some((config.name.to_string(), canonical(config.value.as_deref()?))))
            .collect();
        if !fields.is_empty() {
            found.insert(Id::Group(result.resource_name.to_string()), fields.into());
        }
    }
    Ok(found)
}

/// Notes the further steps in the change.
pub async fn check(admin: &Admin, change: &mut Change) -> Result<(), ToolExit> {
    if let Some(topic) = new_dead_letter_topic(change) {
        setup::check_name(admin, topic).await?;
        let steps = setup::missing_steps(admin, topic).await?;
        for step in &steps {
            step.run(admin, topic, true).await?;
        }
        let notes = steps.iter().map(|step| format!("will also {}", step.describe(topic)));
        let notes = Vec::from_iter(change.note.clone().into_iter().chain(notes));
        change.note = (!notes.is_empty()).then(|| notes.join("; "));
        change.upgrades_feature = steps.contains(&Step::UpgradeFeature);
    }
    Ok(())
}

pub async fn write(admin: &Admin, changes: &mut [&mut Change], validate_only: bool) {
    if !validate_only {
        for change in changes.iter_mut() {
            if let Err(stop) = take_steps(admin, change).await {
                change.fail(stop.into_message());
            }
        }
    }
    let mut ready = select(changes, |_| true);
    let groups: Vec<ConfigChanges<'_>> =
        ready.iter().map(|change| (change.id.name(), change.fields().collect())).collect();
    let outcomes = batches::alter_configs(admin, GROUP, &groups, validate_only).await;
    record(&mut ready, outcomes, |error, name| needing(error, "AlterConfigs", name));
}

async fn take_steps(admin: &Admin, change: &Change) -> Result<(), ToolExit> {
    if let Some(topic) = new_dead_letter_topic(change) {
        // An earlier change may have taken some of the steps.
        for step in setup::missing_steps(admin, topic).await? {
            if step != Step::UpgradeFeature || change.upgrades_feature {
                step.run(admin, topic, false).await?;
            }
        }
    }
    Ok(())
}

fn new_dead_letter_topic(change: &Change) -> Option<&str> {
    dead_letter_topic(&change.new).filter(|topic| dead_letter_topic(&change.old) != Some(topic))
}

fn needing(error: Error, operation: &str, group: &str) -> Error {
    let Some(code @ ErrorCode::GroupAuthorizationFailed) = error.code() else { return error };
    Error::Broker(code, Some(for_caller(&permissions::Resource::Group.needs(&[operation], Some(group)))))
}
