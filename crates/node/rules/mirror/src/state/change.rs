//! Changes of the state: as the requests of clients, and as the controller's records.

use std::fmt;

use protocol::Str;
use protocol::messages::IncrementalAlterConfigsRequest;
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::records::metadata::{ConfigRecord, MetadataRecord};
use types::Uuid;

use super::{Key, Missed, RESOURCE, RESOURCE_TYPE, State, TopicEntry, Transition};

/// Sets or deletes one key. It has no `Debug`, because a setting may be a password.
pub struct Change<'a> {
    key: Key<'a>,
    value: Option<String>,
}

impl<'a> Change<'a> {
    /// A value of `None` deletes the setting.
    pub fn setting(mirror: &'a str, key: &'a str, value: Option<&str>) -> Change<'a> {
        Change { key: Key::Setting { mirror, key }, value: value.map(str::to_owned) }
    }

    pub fn phase(topic: Uuid, transition: &Transition) -> Change<'a> {
        Change { key: Key::Topic(topic), value: Some(transition.to_string()) }
    }

    pub fn acl(mirror: &'a str, acl: &'a str, is_noted: bool) -> Change<'a> {
        Change { key: Key::Acl { mirror, acl }, value: is_noted.then(String::new) }
    }

    pub fn diverged(topic: Uuid, partition: i32, has_diverged: bool) -> Change<'a> {
        Change { key: Key::Diverged { topic, partition }, value: has_diverged.then(|| "true".to_owned()) }
    }

    /// The controller merges it with what is stored.
    pub fn missed(topic: Uuid, partition: i32, missed: Missed) -> Change<'a> {
        Change { key: Key::Missed { topic, partition }, value: Some(missed.to_string()) }
    }

    pub fn epoch(topic: Uuid, partition: i32, epoch: i32) -> Change<'a> {
        Change { key: Key::Epoch { topic, partition }, value: Some(epoch.to_string()) }
    }
}

impl fmt::Display for Change<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.key {
            Key::Setting { .. } => write!(f, "{}", self.key),
            key => write!(f, "{key} to {}", self.value.as_deref().unwrap_or("nothing")),
        }
    }
}

/// The request that makes all of the changes or none.
pub fn alter_request(changes: &[Change<'_>]) -> IncrementalAlterConfigsRequest {
    let config = |change: &Change<'_>| AlterableConfig {
        name: change.key.to_string().into(),
        // SET is 0, and DELETE is 1.
        config_operation: change.value.is_none().into(),
        value: change.value.as_ref().map(Str::from),
    };
    let configs = changes.iter().map(config).collect();
    let resource =
        AlterConfigsResource { resource_type: RESOURCE_TYPE, resource_name: RESOURCE.into(), configs };
    IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false }
}

/// One config of an `alter_request`, as the controller reads it.
pub enum ClientChange<'a> {
    Delete,
    /// A value that is stored as it is.
    Set(&'a str),
    Phase(Uuid, Transition),
    Missed {
        topic: Uuid,
        partition: i32,
        missed: Missed,
    },
    Epoch {
        topic: Uuid,
        partition: i32,
        epoch: i32,
    },
}

impl<'a> ClientChange<'a> {
    /// `None` if clients cannot set the key to this value.
    pub fn parse(name: &str, value: Option<&'a str>) -> Option<ClientChange<'a>> {
        // A topic id has several spellings.
        Some(match Key::parse(name).filter(|key| key.to_string() == name)? {
            Key::Setting { .. } | Key::Acl { .. } | Key::Diverged { .. } => {
                value.map_or(ClientChange::Delete, ClientChange::Set)
            }
            Key::Missed { topic, partition } => {
                ClientChange::Missed { topic, partition, missed: Missed::parse(value?)? }
            }
            Key::Topic(id) => ClientChange::Phase(id, Transition::parse(value?)?),
            Key::Epoch { topic, partition } => {
                ClientChange::Epoch { topic, partition, epoch: value?.parse().ok()? }
            }
        })
    }
}

impl State<'_> {
    /// The records that turn this state into `after`.
    pub fn records_to(self, after: State<'_>) -> Vec<MetadataRecord> {
        let deleted = self.0.keys().filter(|key| !after.0.contains_key(*key));
        let mut records = Vec::from_iter(deleted.map(|key| record(key, None)));
        let changed = after.0.iter().filter(|(key, value)| self.0.get(*key) != Some(*value));
        records.extend(changed.map(|(key, value)| record(key, Some(value))));
        records
    }
}

impl TopicEntry {
    pub fn to_record(&self, topic: Uuid) -> MetadataRecord {
        record(&Key::Topic(topic).to_string(), Some(&self.to_string()))
    }
}

fn record(key: &str, value: Option<&str>) -> MetadataRecord {
    MetadataRecord::Config(ConfigRecord {
        resource_type: RESOURCE_TYPE,
        resource_name: Str::from_static(RESOURCE),
        name: Str::from(key),
        value: value.map(Str::from),
    })
}
