//! `--alter`: reads which configs to set and to delete, and sends them as one incremental change.

use std::collections::BTreeMap;

use client::{ConfigChange, ConfigResource, NodeId};

use super::entity::{Entity, Kind};
use super::{credentials, failed, quotas, refused};
use crate::ToolExit;
use crate::admin::Admin;
use crate::options::Parsed;
use crate::output::say;
use crate::topics::warnings;

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Change {
    pub set: BTreeMap<String, String>,
    pub delete: Vec<String>,
}

impl Change {
    /// Each key with its new value, or with `None` if it is deleted.
    pub fn fields(&self) -> Vec<(&str, Option<&str>)> {
        let set = self.set.iter().map(|(key, value)| (key.as_str(), Some(value.as_str())));
        set.chain(self.delete.iter().map(|key| (key.as_str(), None))).collect()
    }

    pub fn operations(&self) -> Vec<ConfigChange> {
        let set = self.set.iter().map(|(key, value)| ConfigChange::set(key, value));
        set.chain(self.delete.iter().map(ConfigChange::delete)).collect()
    }
}

pub fn read(parsed: &Parsed, entities: &[Entity]) -> Result<Change, ToolExit> {
    let mut change = Change::default();
    if let Some(path) = parsed.value("add-config-file")? {
        let bytes =
            std::fs::read(path).map_err(|_| failed(&format!("java.nio.file.NoSuchFileException: {path}")))?;
        let properties = crate::connecting::parse_properties(path, &bytes)
            .map_err(|error| failed(&format!("{path}: {error}")))?;
        change.set.extend(properties);
    }
    if let Some(text) = parsed.value("add-config")? {
        change.set = additions(text).ok_or_else(|| {
            ToolExit::error(
                "requirement failed: Invalid entity config: all configs to be added must be in the format \"key=val\" or  \
                 \"key=[val1,val2]\" to group values which contain commas.",
            )
        })?;
    }
    if let Some(text) = parsed.value("delete-config")? {
        change.delete = text.split(',').map(|key| key.trim().to_owned()).collect();
    }
    if entities.iter().any(|entity| entity.kind.resource_type().is_none()) {
        quotas::check(entities, &change)?;
        credentials::check(entities, &change)?;
    }
    Ok(change)
}

/// Parses `a=1,b=[x,y]`. Commas in brackets do not separate configs, and the brackets are removed.
fn additions(text: &str) -> Option<BTreeMap<String, String>> {
    let mut parts = vec![String::new()];
    let mut inside = false;
    for letter in text.chars() {
        match letter {
            '[' => inside = true,
            ']' => inside = false,
            ',' if !inside => {
                parts.push(String::new());
                continue;
            }
            _ => {}
        }
        parts.last_mut()?.push(letter);
    }
    let pair = |part: &String| {
        let (key, value) = part.split_once('=')?;
        Some((key.trim().to_owned(), value.trim().replace(['[', ']'], "")))
    };
    parts.iter().filter(|part| !part.trim().is_empty()).map(pair).collect()
}

pub async fn run(admin: &Admin, entities: &[Entity], change: &Change) -> Result<(), ToolExit> {
    let Some(Entity { kind, name: Some(name) }) = entities.first() else { return Ok(()) };
    let Some(resource) = resource(*kind, name)? else {
        match *kind == Kind::Users && entities.len() == 1 && !quotas::changes_quotas(change) {
            true => credentials::alter(admin, name, change).await?,
            false => quotas::alter(admin, entities, change).await?,
        }
        print_completion(*kind, name);
        return Ok(());
    };
    if *kind == Kind::BrokerLoggers {
        check_loggers(admin, name, change).await?;
    }
    if *kind == Kind::Topics
        && let Some(ms) = change.set.get("retention.ms")
    {
        let is_short = crate::units::short_retention(&format!("retention.ms={ms}")).is_some();
        crate::own_command::warn(
            is_short.then(|| format!("retention.ms={ms} keeps records for only {ms} ms.")),
        );
    }
    if *kind == Kind::Topics {
        warnings::warn_of_new_retention(admin, &[(name.to_string(), change.fields())]).await;
    }
    admin.alter_configs(&resource, &change.operations()).await.map_err(refused)?;
    if *kind == Kind::Brokers {
        // Brokers accept any name, because a plugin may read it.
        for (name, meant) in metadata::configs::unknown_names(&change.set) {
            let hint = meant.map(|meant| format!(" Did you mean {meant}?")).unwrap_or_default();
            eprintln!(
                "WARN {name} is stored, but it is not a known broker config and may have no effect.{hint}"
            );
        }
    }
    print_completion(*kind, name);
    Ok(())
}

/// `None` for the entities that have quotas and credentials instead of configs.
fn resource(kind: Kind, name: &str) -> Result<Option<ConfigResource>, ToolExit> {
    let node = || {
        let invalid =
            |_| ToolExit::error(format!("The entity name for {} must be a broker id.", kind.plural()));
        name.parse().map(NodeId).map_err(invalid)
    };
    Ok(Some(match kind {
        Kind::Topics => ConfigResource::Topic(name.to_owned()),
        Kind::Brokers if name.is_empty() => ConfigResource::BrokerDefaults,
        Kind::Brokers => ConfigResource::Broker(node()?),
        Kind::BrokerLoggers => ConfigResource::BrokerLoggers(node()?),
        Kind::ClientMetrics => ConfigResource::ClientMetrics(name.to_owned()),
        Kind::Groups => ConfigResource::Group(name.to_owned()),
        Kind::Clients | Kind::Users | Kind::Ips => return Ok(None),
    }))
}

fn print_completion(kind: Kind, name: &str) {
    match name {
        "" => say!("Completed updating default config for {} in the cluster.", kind.plural()),
        name => say!("Completed updating config for {} {name}.", kind.singular()),
    }
}

/// Refuses a logger that the broker does not have, as Kafka's tool does.
async fn check_loggers(admin: &Admin, broker: &String, change: &Change) -> Result<(), ToolExit> {
    let existing = admin.configs(8, std::slice::from_ref(broker), false).await.map_err(refused)?;
    let known =
        |name: &String| existing.iter().flat_map(|one| &one.configs).any(|one| one.name == name.as_str());
    let unknown: Vec<&str> =
        change.set.keys().chain(&change.delete).filter(|name| !known(name)).map(String::as_str).collect();
    match unknown.is_empty() {
        true => Ok(()),
        false => Err(ToolExit::error(format!("Invalid broker logger(s): {}", unknown.join(",")))),
    }
}

pub async fn alter_or_validate(
    admin: &Admin,
    resource: &client::ConfigResource,
    changes: &[client::ConfigChange],
    validate_only: bool,
) -> Result<(), client::Error> {
    if validate_only {
        admin.validate_configs(resource, changes).await
    } else {
        admin.alter_configs(resource, changes).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brackets_group_values_with_commas() {
        let expected =
            [("a", "1"), ("b", "x,y"), ("c", "")].map(|(key, value)| (key.to_owned(), value.to_owned()));
        assert_eq!(additions("a=1,b=[x,y],c="), Some(BTreeMap::from(expected)));
        assert_eq!(additions("a"), None);
    }
}
