//! Quotas of users, client ids and IP addresses. Each field is a limit.

use std::collections::BTreeMap;

use client::{Admin, Error, Properties};
use cluster_jobs::{access_rules, quotas};
use protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use serde_json::{Value, json};
use text::Fault;

use super::plan::{Change, record};
use super::resource::{Id, Resource, Resources};
use super::yaml::Node;
use crate::configs::quotas::{CLIENT_QUOTAS, IP_QUOTAS};
use crate::own_command::explained;
use crate::{batches, units};

/// The names by their keys in a file.
pub type Entity = BTreeMap<&'static str, String>;

/// Each type's name in a file and in the protocol.
const TYPES: [(&str, &str); 3] = [("user", "user"), ("clientId", "client-id"), ("ip", "ip")];
const DEFAULT: &str = "<default>";

pub fn parse(item: &Node) -> Result<(Id, Resource), Fault> {
    item.check_keys(&["user", "clientId", "ip", "config"])?;
    let mut entity = Entity::new();
    for (key, _) in TYPES {
        if let Some(node) = item.get(key) {
            entity.insert(key, node.name()?.to_owned());
        }
    }
    let config = item.required("config")?;
    match (entity.contains_key("ip"), entity.len()) {
        (true, 1) => config.check_keys(&IP_QUOTAS)?,
        (false, 1..) => config.check_keys(&CLIENT_QUOTAS)?,
        _ => return Err(item.fault("a quota needs user, clientId or both, or else ip")),
    }
    let mut fields = Properties::new();
    for (key, node) in config.entries()? {
        let limit = units::quota(key, node.text()?).map_err(|reason| node.fault(reason))?;
        fields.insert(key.clone(), limit.to_string());
    }
    if fields.is_empty() {
        Err(config.fault("a quota needs a limit"))
    } else {
        Ok((Id::Quota(entity), fields.into()))
    }
}

pub fn name(entity: &Entity) -> String {
    entity.iter().rev().map(|(key, name)| format!("{key}={name}")).collect::<Vec<_>>().join(" ")
}

pub fn export(entity: &Entity, resource: &Resource) -> Value {
    let mut item = json!(entity);
    item["config"] = json!(resource.fields);
    item
}

pub async fn read(admin: &Admin) -> Result<Resources, Error> {
    let mut found = Resources::new();
    for entry in quotas::all(admin).await.map_err(|error| explained(error, "configs", "--describe", None))? {
        let mut entity = Entity::new();
        for (key, entity_type) in TYPES {
            let part = entry.entity.iter().find(|part| part.entity_type == entity_type);
            entity.extend(part.map(|part| (key, part.entity_name.as_deref().unwrap_or(DEFAULT).to_owned())));
        }
        let limits: Properties =
            entry.values.iter().map(|limit| (limit.key.to_string(), limit.value.to_string())).collect();
        found.insert(Id::Quota(entity), limits.into());
    }
    Ok(found)
}

pub async fn write(admin: &Admin, changes: &mut [&mut Change], validate_only: bool) {
    let entries = Vec::from_iter(changes.iter().map(|change| entry(change)));
    let outcomes = batches::alter_quotas(admin, &entries, validate_only).await;
    record(changes, outcomes, |error, _| explained(error, "configs", "--alter", None));
}

pub fn check_new(entity: &Entity) -> Result<(), Error> {
    access_rules::check_quota(&parts(entity))
}

/// Each type of the protocol with its name, or with `None` for the default.
fn parts(entity: &Entity) -> Vec<(&'static str, Option<&str>)> {
    let mut parts = Vec::new();
    for (key, entity_type) in TYPES {
        parts.extend(entity.get(key).map(|name| (entity_type, (name != DEFAULT).then_some(name.as_str()))));
    }
    parts
}

fn entry(change: &Change) -> EntryData {
    let mut entry = EntryData::default();
    if let Id::Quota(entity) = &change.id {
        for (entity_type, name) in parts(entity) {
            entry
                .entity
                .push(EntityData { entity_type: entity_type.into(), entity_name: name.map(Into::into) });
        }
    }
    for (key, limit) in change.fields() {
        let limit: Option<f64> = limit.and_then(|limit| limit.parse().ok());
        entry.ops.push(OpData { key: key.into(), value: limit.unwrap_or_default(), remove: limit.is_none() });
    }
    entry
}
