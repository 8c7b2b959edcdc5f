//! Connectors. Their fields are their config without `name`. Workers on the JVM return secrets, and ours mask them.

use std::collections::BTreeSet;

use barnabas_schema_client::escape;
use client::Properties;
use serde_json::{Value, json};
use settings::secrets::{HIDDEN, inner_secrets, is_named_as_secret};
use text::Fault;

use super::file::{self, ReadSource};
use super::plan::{Action, Change};
use super::resource::{Id, Resource, Resources};
use super::yaml::{Content, Node};
use crate::ToolExit;
use crate::connectors::{Worker, warn};

const CLASS: &str = "connector.class";

pub fn parse(item: &Node, read: ReadSource<'_>) -> Result<(Id, Resource), Fault> {
    item.check_keys(&["name", "config"])?;
    let name = item.required("name")?.name()?;
    let config = item.required("config")?;
    let mut resource = Resource::default();
    for (key, node) in config.entries()? {
        let is_indirect = matches!(node.content, Content::Map(_));
        let value = if is_indirect { file::secret(node, read)? } else { node.text()?.to_owned() };
        if is_indirect || looks_secret(key, &value) {
            resource.secrets.insert(key.clone());
        }
        resource.fields.insert(key.clone(), value);
    }
    config.required(CLASS)?.name()?;
    if resource.fields.remove("name").is_some_and(|inner| inner != name) {
        return Err(config.fault("the name in the config differs from that of the connector"));
    }
    Ok((Id::Connector(name.to_owned()), resource))
}

/// Whether the value is empty, or only a variable of a config provider.
fn reveals_nothing(value: &str) -> bool {
    value.is_empty()
        || value.starts_with("${") && value.contains(':') && value.find('}') == Some(value.len() - 1)
}

fn looks_secret(key: &str, value: &str) -> bool {
    !reveals_nothing(value)
        && (value == HIDDEN || is_named_as_secret(key, value) || !inner_secrets(value).is_empty())
}

/// The keys that look like secrets, and those that the connector's class calls passwords.
pub fn secrets(worker: &Worker, config: &Properties) -> BTreeSet<String> {
    let class = config.get(CLASS).map_or("", String::as_str);
    // Workers before Kafka 3.2 lack this path, and a plugin may have been removed.
    let keys =
        worker.call("GET", &format!("/connector-plugins/{}/config", escape(class)), None).unwrap_or_default();
    let is_password = |name: &str| {
        keys.as_array().into_iter().flatten().any(|key| key["name"] == name && key["type"] == "PASSWORD")
    };
    let found = config
        .iter()
        .filter(|(key, value)| looks_secret(key, value) || is_password(key) && !reveals_nothing(value));
    found.map(|(key, _)| key.clone()).collect()
}

pub fn export(name: &str, resource: &Resource) -> Value {
    let mut config = resource.fields.clone();
    config.extend(resource.secrets.iter().map(|key| (key.clone(), HIDDEN.to_owned())));
    json!({ "name": name, "config": config })
}

pub fn read(worker: &Worker, wanted: &Resources, all: bool) -> Result<Resources, ToolExit> {
    let mut found = Resources::new();
    for name in
        worker.call("GET", "/connectors", None)?.as_array().into_iter().flatten().filter_map(Value::as_str)
    {
        let id = Id::Connector(name.to_owned());
        if all || wanted.contains_key(&id) {
            let config = worker.call("GET", &format!("/connectors/{}/config", escape(name)), None)?;
            let entries = config.as_object().into_iter().flatten().filter(|(key, _)| *key != "name");
            let fields =
                entries.filter_map(|(key, value)| Some((key.clone(), value.as_str()?.to_owned()))).collect();
            found.insert(id, Resource { secrets: secrets(worker, &fields), fields, problem: None });
        }
    }
    Ok(found)
}

fn config(name: &str, change: &Change) -> Value {
    let mut config = json!(change.new);
    config["name"] = name.into();
    config
}

pub fn check(worker: &Worker, name: &str, change: &Change) -> Result<(), ToolExit> {
    if let Some((key, _)) = change.fields().find(|(_, value)| *value == Some(HIDDEN)) {
        return Err(ToolExit::error(format!(
            "{key} has no value yet. Replace {HIDDEN} by {{env: NAME}} or {{file: PATH}}"
        )));
    }
    let path = format!("/connector-plugins/{}/config/validate", escape(&change.new[CLASS]));
    let answer = worker.call("PUT", &path, Some(&config(name, change)))?;
    // The change itself would repeat these warnings, but a dry run needs them too.
    warn(&answer);
    let mut errors = Vec::new();
    for value in answer["configs"].as_array().into_iter().flatten().map(|key| &key["value"]) {
        let key = value["name"].as_str().unwrap_or_default();
        errors.extend(value["errors"][0].as_str().map(|error| format!("{key}: {error}")));
    }
    if errors.is_empty() { Ok(()) } else { Err(ToolExit::Error(errors.join("; "))) }
}

pub fn write(worker: &Worker, name: &str, change: &Change) -> Result<(), ToolExit> {
    let path = format!("/connectors/{}", escape(name));
    let config = config(name, change);
    match change.action {
        // Unlike PUT, this cannot replace a connector that another client has just created.
        Action::Create => {
            worker.call("POST", "/connectors", Some(&json!({ "name": name, "config": config })))?
        }
        Action::Delete => worker.call("DELETE", &path, None)?,
        _ => worker.call("PUT", &format!("{path}/config"), Some(&config))?,
    };
    Ok(())
}
