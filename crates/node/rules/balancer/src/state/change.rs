//! Changes of the state: as the requests of clients, and as the controller's records.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use protocol::Str;
use protocol::messages::IncrementalAlterConfigsRequest;
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::records::metadata::{ConfigRecord, MetadataRecord};
use types::{TopicIdPartition, Uuid};

use super::{
    Directories, Handover, Intent, Key, OwnMove, Progress, RESOURCE, RESOURCE_TYPE, State, Trigger, join_ids,
};

/// The value of a key that only has to be present.
const PRESENT: &str = "true";

/// Sets or deletes one key. A constructor that gets `None` deletes its key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    key: Key,
    value: Option<String>,
}

impl Change {
    pub(super) fn new(key: Key, value: Option<impl ToString>) -> Change {
        Change { key, value: value.map(|value| value.to_string()) }
    }

    pub fn delete(key: Key) -> Change {
        Change { key, value: None }
    }

    pub fn intent(broker: i32, intent: Intent<'_>) -> Change {
        Change::new(Key::Broker(broker), Some(intent))
    }

    pub fn removed(broker: i32, directories: &[Uuid]) -> Change {
        Change::intent(broker, Intent::Removed(Directories(&join_ids(directories))))
    }

    pub fn balance(trigger: Trigger) -> Change {
        Change::new(Key::Balance, Some(trigger.name()))
    }

    pub fn replication_factor(topic: Uuid, factor: usize) -> Change {
        Change::new(Key::ReplicationFactor(topic), Some(factor))
    }

    pub fn pin(topic: Uuid) -> Change {
        Change::new(Key::Pinned(topic), Some(PRESENT))
    }

    pub fn new_cluster() -> Change {
        Change::new(Key::NewCluster, Some(PRESENT))
    }

    pub fn safe_defaults(are_in_force: bool) -> Change {
        Change::new(Key::SafeDefaults, are_in_force.then_some(PRESENT))
    }

    pub fn minimum_unset() -> Change {
        Change::new(Key::MinimumUnset, Some(PRESENT))
    }

    pub fn growing(topic: Uuid) -> Change {
        Change::new(Key::Growing(topic), Some(PRESENT))
    }

    pub fn members(members: &BTreeSet<i32>) -> Change {
        Change::new(Key::Members, (!members.is_empty()).then(|| join_ids(members)))
    }

    pub fn own_move(id: TopicIdPartition, own: &OwnMove) -> Change {
        Change::new(Key::Move(id), Some(own))
    }

    pub fn directory_move(id: TopicIdPartition, broker: i32, directory: Uuid) -> Change {
        Change::new(Key::DirectoryMove(id, broker), Some(directory))
    }

    pub fn survey(survey: Option<i64>) -> Change {
        Change::new(Key::Survey, survey)
    }

    pub fn rate(bytes_per_second: Option<u64>) -> Change {
        Change::new(Key::Rate, bytes_per_second)
    }

    pub fn progress(progress: Option<Progress>) -> Change {
        Change::new(Key::Progress, progress)
    }

    pub fn waiting(reason: Option<&str>) -> Change {
        Change::new(Key::Waiting, reason)
    }

    pub fn handover(id: TopicIdPartition, handover: Handover) -> Change {
        Change::new(Key::Handover(id), Some(handover))
    }

    pub fn unreachable(broker: i32, evidence: Option<String>) -> Change {
        Change::new(Key::Unreachable(broker), evidence)
    }

    pub fn disk_percent_max(percent: u8) -> Change {
        Change::new(Key::DiskPercentMax, Some(percent))
    }

    pub fn key(&self) -> Key {
        self.key
    }

    pub fn is_deletion(&self) -> bool {
        self.value.is_none()
    }

    pub fn differs_from(&self, state: State<'_>) -> bool {
        state.get(self.key) != self.value.as_deref()
    }

    /// Whether a client's change has arrived. The controller may store a value with more detail, as it does with `restart`.
    pub fn is_visible_in(&self, state: State<'_>) -> bool {
        match (state.get(self.key), &self.value) {
            (Some(stored), Some(value)) => stored.starts_with(value.as_str()),
            (stored, value) => stored.is_none() && value.is_none(),
        }
    }

    /// Changes a copy of the configs, as for a dry run.
    pub fn apply(self, configs: &mut BTreeMap<String, String>) {
        match self.value {
            Some(value) => configs.insert(self.key.to_string(), value),
            None => configs.remove(&self.key.to_string()),
        };
    }

    pub fn into_record(self) -> MetadataRecord {
        MetadataRecord::Config(ConfigRecord {
            resource_type: RESOURCE_TYPE,
            resource_name: Str::from_static(RESOURCE),
            name: Str::from(self.key.to_string()),
            value: self.value.map(Str::from),
        })
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} to {:?}", self.key, self.value)
    }
}

/// The request that makes all of the changes or none.
pub fn alter_request(changes: &[Change]) -> IncrementalAlterConfigsRequest {
    let config = |change: &Change| AlterableConfig {
        name: change.key.to_string().into(),
        // SET is 0, and DELETE is 1.
        config_operation: change.is_deletion().into(),
        value: change.value.as_ref().map(Str::from),
    };
    let configs = changes.iter().map(config).collect();
    let resource =
        AlterConfigsResource { resource_type: RESOURCE_TYPE, resource_name: RESOURCE.into(), configs };
    IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false }
}

/// One config of an `alter_request`, as the controller reads it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientChange<'a> {
    Delete(Key),
    Intent(i32, Intent<'a>),
    Balance,
    /// The factor is `None` if it is not a number.
    ReplicationFactor(Uuid, Option<usize>),
    Pin(Uuid),
}

impl<'a> ClientChange<'a> {
    /// `None` if clients cannot set the key to this value.
    pub fn parse(name: &str, value: Option<&'a str>) -> Option<ClientChange<'a>> {
        let key = Key::parse(name)?;
        Some(match (key, value) {
            (Key::Broker(_) | Key::Balance | Key::ReplicationFactor(_) | Key::Pinned(_), None) => {
                ClientChange::Delete(key)
            }
            (Key::Broker(id), Some(text)) => ClientChange::Intent(id, Intent::parse(text)?),
            (Key::Balance, Some(text)) if text == Trigger::Requested.name() => ClientChange::Balance,
            (Key::ReplicationFactor(topic), Some(text)) => {
                ClientChange::ReplicationFactor(topic, text.parse().ok())
            }
            (Key::Pinned(topic), Some(PRESENT)) => ClientChange::Pin(topic),
            _ => return None,
        })
    }
}
