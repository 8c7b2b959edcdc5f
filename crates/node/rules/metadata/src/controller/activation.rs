//! The records that a newly elected controller writes first. They bootstrap a new cluster, and end any metadata
//! transaction that the previous leader left open.

use balancer::state::Change;
use protocol::Str;
use protocol::records::metadata::*;

use super::{Controller, Outcome};
use crate::configs::safe_defaults::MIN_IN_SYNC_REPLICAS;
use crate::features::{
    ELIGIBLE_LEADER_REPLICAS_VERSION, METADATA_VERSION, MetadataVersion, bootstrap_levels,
};
use crate::image::ConfigResource;

/// The first records of a new cluster with this `metadata.version`.
pub fn bootstrap_records(version: MetadataVersion) -> Vec<MetadataRecord> {
    let level = |(name, level): (&'static str, i16)| {
        let name = Str::from_static(name);
        MetadataRecord::FeatureLevel(FeatureLevelRecord { name, feature_level: level })
    };
    bootstrap_levels(version).into_iter().map(level).collect()
}

/// The reason why the leader of the quorum cannot become the active controller. The node cannot continue with this log.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ActivationError {
    #[error("a metadata transaction is open, but metadata.version {0} does not support transactions")]
    TransactionUnsupported(i16),
}

impl Controller {
    /// Returns the records that a new active controller writes before all others. `bootstrap` contains the records of
    /// the bootstrap file. If they do not include `metadata.version`, the latest production version is used.
    pub fn activate(&self, bootstrap: &[MetadataRecord]) -> Result<Outcome<()>, ActivationError> {
        let open = self.state.in_transaction();
        let image = self.image();
        // The cluster is new if the log sets no `metadata.version`. Records of an open metadata transaction (KIP-868)
        // do not count.
        let is_new_cluster = self.state.clone().publish().0.finalized_metadata_version().is_none();
        if !is_new_cluster {
            if !open {
                return Ok(Outcome::without_records(()));
            }
            let version = image.metadata_version();
            if !version.supports_metadata_transactions() {
                return Err(ActivationError::TransactionUnsupported(version.0));
            }
            return Ok(Outcome::splittable(vec![abort_transaction()], ()));
        }
        let records = self.bootstrap(bootstrap);
        let version = level_of(&records, METADATA_VERSION).unwrap_or(MetadataVersion::MINIMUM.0);
        if !MetadataVersion(version).supports_metadata_transactions() {
            return Ok(Outcome::atomic(records, ()));
        }
        let mut all = Vec::with_capacity(records.len() + 3);
        if open {
            all.push(abort_transaction());
        }
        let name = Some(Str::from_static("Bootstrap records"));
        all.push(MetadataRecord::BeginTransaction(BeginTransactionRecord { name }));
        all.extend(records);
        all.push(MetadataRecord::EndTransaction(EndTransactionRecord::default()));
        Ok(Outcome::splittable(all, ()))
    }

    fn bootstrap(&self, given: &[MetadataRecord]) -> Vec<MetadataRecord> {
        let mut records = given.to_vec();
        if level_of(&records, METADATA_VERSION).is_none() {
            records.splice(0..0, bootstrap_records(MetadataVersion::LATEST_PRODUCTION).into_iter().take(1));
        }
        // A restored cluster brings its own value.
        let has_minimum = records.iter().any(|record| {
            matches!(record, MetadataRecord::Config(config)
                if config.resource_type == ConfigResource::BROKER && config.name == MIN_IN_SYNC_REPLICAS)
        });
        if level_of(&records, ELIGIBLE_LEADER_REPLICAS_VERSION).unwrap_or(0) > 0 && !has_minimum {
            records.extend(self.static_min_in_sync_replicas());
        }
        records
    }

    /// Returns the records that set the cluster-wide `min.insync.replicas` to the value from the configuration file.
    /// Eligible leader replicas (KIP-966) require this value to be stored in the metadata log.
    pub(super) fn static_min_in_sync_replicas(&self) -> Vec<MetadataRecord> {
        let file = &self.config.file;
        let mut records = vec![MetadataRecord::Config(ConfigRecord {
            resource_type: ConfigResource::BROKER,
            resource_name: Str::default(),
            name: Str::from_static(MIN_IN_SYNC_REPLICAS),
            value: Some(Str::from(file.i64(MIN_IN_SYNC_REPLICAS).to_string())),
        })];
        if !file.is_given(MIN_IN_SYNC_REPLICAS) {
            records.push(Change::minimum_unset().into_record());
        }
        records
    }
}

fn abort_transaction() -> MetadataRecord {
    let reason = Some(Str::from_static("Controller failover"));
    MetadataRecord::AbortTransaction(AbortTransactionRecord { reason })
}

fn level_of(records: &[MetadataRecord], feature: &str) -> Option<i16> {
    records.iter().rev().find_map(|record| match record {
        MetadataRecord::FeatureLevel(level) if level.name == feature => Some(level.feature_level),
        _ => None,
    })
}
