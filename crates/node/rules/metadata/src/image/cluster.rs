//! The registrations of brokers and controllers.

use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::Str;
use protocol::records::metadata::{RegisterBrokerRecord, RegisterControllerRecord};
use types::Uuid;

use super::partition::{LOST, MIGRATING, Partition, UNASSIGNED};

#[derive(Clone, Debug, PartialEq)]
pub struct Endpoint {
    pub name: Str,
    pub host: Str,
    pub port: u16,
    pub security_protocol: i16,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Broker {
    pub id: i32,
    pub epoch: i64,
    pub incarnation_id: Uuid,
    pub endpoints: Vec<Endpoint>,
    /// The lowest and the highest supported level of each feature.
    pub features: BTreeMap<Str, (i16, i16)>,
    pub rack: Option<Str>,
    pub fenced: bool,
    pub in_controlled_shutdown: bool,
    /// The ids of the broker's log directories, in the sort order of Kafka's Java `Uuid`. Empty if the broker has not
    /// reported them.
    pub log_dirs: Vec<Uuid>,
    /// `None` if the broker has not reported its cordoned directories.
    pub cordoned_log_dirs: Option<Vec<Uuid>>,
    /// The offset of the registration record, or of the snapshot that contains it. This is not always the same as the
    /// broker epoch. The broker is only unfenced once it has read the metadata log up to this offset.
    pub registered_at: i64,
}

impl Broker {
    pub(super) fn from_record(record: &RegisterBrokerRecord, offset: i64) -> Broker {
        let endpoint = |one: &protocol::records::metadata::register_broker_record::BrokerEndpoint| Endpoint {
            name: one.name.detached(),
            host: one.host.detached(),
            port: one.port,
            security_protocol: one.security_protocol,
        };
        let feature = |one: &protocol::records::metadata::register_broker_record::BrokerFeature| {
            (one.name.detached(), (one.min_supported_version, one.max_supported_version))
        };
        Broker {
            id: record.broker_id,
            epoch: record.broker_epoch,
            incarnation_id: record.incarnation_id,
            endpoints: record.end_points.iter().map(endpoint).collect(),
            features: record.features.iter().map(feature).collect(),
            rack: record.rack.as_ref().map(Str::detached),
            fenced: record.fenced,
            in_controlled_shutdown: record.in_controlled_shutdown,
            log_dirs: sorted_directories(&record.log_dirs),
            cordoned_log_dirs: record.cordoned_log_dirs.as_deref().map(sorted_directories),
            registered_at: offset,
        }
    }

    pub fn to_record(&self) -> RegisterBrokerRecord {
        use protocol::records::metadata::register_broker_record::{BrokerEndpoint, BrokerFeature};
        RegisterBrokerRecord {
            broker_id: self.id,
            is_migrating_zk_broker: false,
            incarnation_id: self.incarnation_id,
            broker_epoch: self.epoch,
            end_points: self
                .endpoints
                .iter()
                .map(|one| BrokerEndpoint {
                    name: one.name.clone(),
                    host: one.host.clone(),
                    port: one.port,
                    security_protocol: one.security_protocol,
                })
                .collect(),
            features: self
                .features
                .iter()
                .map(|(name, (least, most))| BrokerFeature {
                    name: name.clone(),
                    min_supported_version: *least,
                    max_supported_version: *most,
                })
                .collect(),
            rack: self.rack.clone(),
            fenced: self.fenced,
            in_controlled_shutdown: self.in_controlled_shutdown,
            log_dirs: self.log_dirs.clone(),
            cordoned_log_dirs: self.cordoned_log_dirs.clone(),
        }
    }

    /// Whether the broker is unfenced and not shutting down. Only an active broker can be a leader or in sync.
    pub fn is_active(&self) -> bool {
        !self.fenced && !self.in_controlled_shutdown
    }

    /// Whether the broker reports the logs of leaderless partitions. Kafka's brokers and older releases do not.
    pub fn sends_log_reports(&self) -> bool {
        self.features.contains_key(crate::features::LOG_REPORTS)
    }

    /// Whether the broker verifies its replica of a shrinking partition, and reports that.
    pub fn reports_verifications(&self) -> bool {
        let levels = self.features.get(crate::features::LOG_REPORTS);
        levels.is_some_and(|(_, max)| *max >= crate::features::LOG_REPORTS_WITH_VERIFICATION)
    }

    /// Whether the broker probes its peers and takes part in handovers. Kafka's brokers and older releases do not.
    pub fn supports_handovers(&self) -> bool {
        self.features.contains_key(crate::features::HANDOVERS)
    }

    /// Whether a replica in `directory` is available.
    pub fn has_online_directory(&self, directory: Uuid) -> bool {
        if directory == UNASSIGNED || directory == MIGRATING {
            return true;
        }
        directory != LOST && (self.log_dirs.is_empty() || self.log_dirs.contains(&directory))
    }

    /// Whether the log directory of this broker's replica is online. A broker without a replica has lost none.
    pub fn has_online_replica(&self, partition: &Partition) -> bool {
        partition.directory(self.id).is_none_or(|directory| self.has_online_directory(directory))
    }

    /// Whether all directories are cordoned, so that the broker gets no new replicas.
    pub fn is_wholly_cordoned(&self) -> bool {
        let Some(cordoned) = &self.cordoned_log_dirs else { return false };
        !self.log_dirs.is_empty() && self.log_dirs.iter().all(|directory| cordoned.contains(directory))
    }

    /// Whether new replicas may be placed on this broker. They may not while it is shutting down. Once it has stopped,
    /// it is treated like any other fenced broker, even though its shutdown flag stays set until it registers again.
    pub fn takes_new_replicas(&self) -> bool {
        (self.fenced || !self.in_controlled_shutdown) && !self.is_wholly_cordoned()
    }

    /// The log directory to record for a new replica: the broker's only directory if it has exactly one. Otherwise this
    /// is a placeholder, and the broker chooses a directory and reports it.
    pub fn default_directory(&self) -> Uuid {
        match self.log_dirs.as_slice() {
            [] => MIGRATING,
            [only] => *only,
            _ => UNASSIGNED,
        }
    }
}

/// Sorts directory ids in Java's order, which compares the two halves of each UUID as signed numbers.
pub(crate) fn sorted_directories(directories: &[Uuid]) -> Vec<Uuid> {
    let mut sorted = directories.to_vec();
    sorted.sort_by_key(|directory| directory.halves());
    sorted
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Cluster {
    pub brokers: BTreeMap<i32, Arc<Broker>>,
    pub controllers: BTreeMap<i32, Arc<RegisterControllerRecord>>,
}

impl Cluster {
    /// Whether the broker is registered, and the log directory of its replica is online.
    pub fn has_online_replica(&self, id: i32, partition: &Partition) -> bool {
        self.broker(id).is_some_and(|broker| broker.has_online_replica(partition))
    }

    #[inline]
    pub fn broker(&self, id: i32) -> Option<&Broker> {
        self.brokers.get(&id).map(Arc::as_ref)
    }

    pub fn is_active(&self, id: i32) -> bool {
        self.broker(id).is_some_and(Broker::is_active)
    }
}
