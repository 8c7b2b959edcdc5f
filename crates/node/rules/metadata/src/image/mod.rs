//! The state of the cluster up to one offset of the metadata log. An image is immutable and cheap to clone.
//! Controllers and brokers build it with the same `apply`.

mod acls;
mod apply;
mod cluster;
mod delta;
mod error;
mod loader;
mod partition;
mod safe_defaults;
mod snapshot;
mod topics;

use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::Str;
use protocol::records::metadata::{DelegationTokenRecord, UserScramCredentialRecord};

use crate::configs::{ConfigLayers, Properties, tiered_topic, topic};
use crate::features::{ELIGIBLE_LEADER_REPLICAS_VERSION, METADATA_VERSION, MetadataVersion};

pub use acls::{Acl, Acls, PatternAcls};
pub(crate) use cluster::sorted_directories;
pub use cluster::{Broker, Cluster, Endpoint};
pub use delta::Delta;
pub use error::ApplyError;
pub use loader::Loader;
pub use partition::{
    LOST, LeaderRecoveryState, MIGRATING, NO_LEADER, NO_LEADER_CHANGE, Partition, UNASSIGNED,
    is_reserved_directory,
};
pub use topics::{Topic, Topics};

/// The resource that configs belong to: its type as in the protocol, and its name. An empty name means all brokers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConfigResource {
    pub resource_type: i8,
    pub name: Str,
}

impl ConfigResource {
    pub const TOPIC: i8 = 2;
    pub const BROKER: i8 = 4;
    pub const BROKER_LOGGER: i8 = 8;
    pub const CLIENT_METRICS: i8 = 16;
    pub const GROUP: i8 = 32;

    pub fn new(resource_type: i8, name: impl Into<Str>) -> ConfigResource {
        ConfigResource { resource_type, name: name.into() }
    }

    pub fn topic(name: &str) -> ConfigResource {
        ConfigResource::new(Self::TOPIC, name)
    }

    pub fn broker(id: i32) -> ConfigResource {
        ConfigResource::new(Self::BROKER, id.to_string())
    }

    pub fn cluster() -> ConfigResource {
        ConfigResource::new(Self::BROKER, "")
    }

    pub fn balancer_state() -> ConfigResource {
        ConfigResource::new(Self::BROKER, Str::from_static(balancer::state::RESOURCE))
    }

    pub fn is_balancer_state(&self) -> bool {
        *self == ConfigResource::balancer_state()
    }

    pub fn mirrors() -> ConfigResource {
        ConfigResource::new(Self::BROKER, Str::from_static(mirror_rules::state::RESOURCE))
    }

    pub fn is_mirrors(&self) -> bool {
        *self == ConfigResource::mirrors()
    }

    /// Whether this is a broker that does not exist, whose configs hold the state of the balancer or of the mirrors.
    pub fn is_pseudo_broker(&self) -> bool {
        self.is_balancer_state() || self.is_mirrors()
    }
}

/// The entity of a client quota: entity types with names, sorted by type. The name `None` stands for the default of the
/// type.
pub type QuotaEntity = Vec<(Str, Option<Str>)>;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct MetadataImage {
    /// The finalized level of each feature, including `metadata.version`. Features at level 0 are not included.
    pub features: BTreeMap<Str, i16>,
    pub cluster: Cluster,
    pub topics: Topics,
    pub configs: Arc<BTreeMap<ConfigResource, Arc<Properties>>>,
    pub client_quotas: Arc<BTreeMap<QuotaEntity, BTreeMap<Str, f64>>>,
    /// The first producer id that is not assigned yet.
    pub next_producer_id: i64,
    pub acls: Arc<Acls>,
    pub scram: Arc<BTreeMap<(Str, i8), UserScramCredentialRecord>>,
    pub delegation_tokens: Arc<BTreeMap<Str, DelegationTokenRecord>>,
}

impl MetadataImage {
    /// The finalized `metadata.version`. `None` before the first record that sets it.
    pub fn finalized_metadata_version(&self) -> Option<MetadataVersion> {
        self.features.get(METADATA_VERSION).map(|level| MetadataVersion(*level))
    }

    /// The finalized `metadata.version`, or the lowest supported level if none is finalized yet.
    pub fn metadata_version(&self) -> MetadataVersion {
        self.finalized_metadata_version().unwrap_or(MetadataVersion::MINIMUM)
    }

    pub fn feature_level(&self, name: &str) -> i16 {
        self.features.get(name).copied().unwrap_or(0)
    }

    pub fn eligible_leader_replicas_enabled(&self) -> bool {
        self.feature_level(ELIGIBLE_LEADER_REPLICAS_VERSION) > 0
    }

    /// The configs that are set on a resource. Empty if there are none.
    pub fn properties(&self, resource: &ConfigResource) -> &Properties {
        static EMPTY: Properties = Properties::new();
        self.configs.get(resource).map_or(&EMPTY, |properties| properties.as_ref())
    }

    /// The names of the topics that have `remote.storage.enable=true`, in order.
    pub fn tiered_topics(&self) -> impl Iterator<Item = &Str> {
        let is_tiered = |resource: &ConfigResource, properties: &Properties| {
            resource.resource_type == ConfigResource::TOPIC
                && tiered_topic::is_enabled(properties)
                && topic::can_be_tiered(&resource.name)
        };
        let configs = self.configs.iter();
        configs.filter(move |(resource, properties)| is_tiered(resource, properties)).map(|(it, _)| &it.name)
    }

    pub fn balancer_state(&self) -> balancer::state::State<'_> {
        balancer::state::State::new(self.properties(&ConfigResource::balancer_state()))
    }

    pub fn mirrors(&self) -> mirror_rules::state::State<'_> {
        mirror_rules::state::State::new(self.properties(&ConfigResource::mirrors()))
    }

    /// The broker that copies the topics, offsets and ACLs of all mirrors.
    pub fn mirror_coordinator(&self) -> Option<i32> {
        let active =
            self.cluster.brokers.values().filter(|broker| !broker.fenced && !broker.in_controlled_shutdown);
        active.map(|broker| broker.id).min()
    }

    pub fn has_mirrors(&self) -> bool {
        self.mirrors().entries().any(|(key, _)| matches!(key, mirror_rules::state::Key::Setting { .. }))
    }

    /// The layers of a broker's configs. Variables in dynamic configs are not replaced.
    pub fn layers<'a>(&'a self, broker: i32, file: &'a Properties) -> ConfigLayers<'a> {
        ConfigLayers {
            broker: self.properties(&ConfigResource::broker(broker)),
            cluster: self.properties(&ConfigResource::cluster()),
            file,
        }
    }
}
