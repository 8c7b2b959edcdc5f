//! Features and their levels: the names of `metadata.version` levels, what each level supports, and the dependencies
//! of other features.

use protocol::records::metadata::MetadataRecord;

use crate::image::MetadataImage;

pub use protocol::extensions::features::{
    HANDOVERS, LOG_REPORTS, LOG_REPORTS_WITH_VERIFICATION, MIRRORS, MIRRORS_WITH_TIERING, SAFE_DEFAULTS,
};

/// A level of `metadata.version`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct MetadataVersion(pub i16);

pub const METADATA_VERSION: &str = "metadata.version";
pub const KRAFT_VERSION: &str = "kraft.version";
pub const TRANSACTION_VERSION: &str = "transaction.version";
pub const GROUP_VERSION: &str = "group.version";
pub const ELIGIBLE_LEADER_REPLICAS_VERSION: &str = "eligible.leader.replicas.version";
pub const SHARE_VERSION: &str = "share.version";
pub const STREAMS_VERSION: &str = "streams.version";

/// The level of `share.version` that has dead letters (KIP-1191). It belongs to Kafka 4.4, and is not the default.
pub const SHARE_DEAD_LETTERS: i16 = 2;

/// Each level with its name and a flag that is true if the record formats changed at that level.
const LEVELS: &[(i16, &str, bool)] = &[
    (7, "3.3-IV3", true),
    (8, "3.4-IV0", true),
    (9, "3.5-IV0", false),
    (10, "3.5-IV1", false),
    (11, "3.5-IV2", true),
    (12, "3.6-IV0", false),
    (13, "3.6-IV1", true),
    (14, "3.6-IV2", true),
    (15, "3.7-IV0", true),
    (16, "3.7-IV1", false),
    (17, "3.7-IV2", true),
    (18, "3.7-IV3", false),
    (19, "3.7-IV4", false),
    (20, "3.8-IV0", false),
    (21, "3.9-IV0", false),
    (22, "4.0-IV0", false),
    (23, "4.0-IV1", true),
    (24, "4.0-IV2", false),
    (25, "4.0-IV3", false),
    (26, "4.1-IV0", false),
    (27, "4.1-IV1", false),
    (28, "4.2-IV0", false),
    (29, "4.2-IV1", false),
    (30, "4.3-IV0", true),
    (31, "4.4-IV0", false),
    (32, "4.4-IV1", true),
    (33, "4.4-IV2", true),
];

impl MetadataVersion {
    pub const MINIMUM: MetadataVersion = MetadataVersion(7);
    /// The highest level of Kafka 4.3, in which levels above [`MetadataVersion::LATEST_PRODUCTION`] are unstable.
    pub const UNSTABLE: MetadataVersion = MetadataVersion(31);
    /// The highest level of Kafka 4.4. A cluster has it only on request.
    pub const NEWEST: MetadataVersion = MetadataVersion(33);
    /// The level of a new cluster: 4.3-IV0.
    pub const LATEST_PRODUCTION: MetadataVersion = MetadataVersion(30);

    pub fn name(self) -> Option<&'static str> {
        LEVELS.iter().find(|(level, ..)| *level == self.0).map(|(_, name, _)| *name)
    }

    /// Finds a level by its name (`4.3-IV0`) or by a release (`4.3`), which stands for the highest level of that
    /// release.
    pub fn from_name(text: &str) -> Option<MetadataVersion> {
        let exact = LEVELS.iter().find(|(_, name, _)| *name == text);
        let release: String = text.split('.').take(2).collect::<Vec<_>>().join(".") + "-";
        let newest = || LEVELS.iter().rfind(|(_, name, _)| name.starts_with(&release));
        exact.or_else(newest).map(|(level, ..)| MetadataVersion(*level))
    }

    /// The highest level that Kafka 4.3 lists. `unstable` is the value of `unstable.feature.versions.enable`.
    fn highest(unstable: bool) -> MetadataVersion {
        if unstable { MetadataVersion::UNSTABLE } else { MetadataVersion::LATEST_PRODUCTION }
    }

    /// Like [`MetadataVersion::from_name`], with Kafka's error message. With `unstable`, the value of
    /// `unstable.feature.versions.enable`, the release `4.4` stands for 4.4-IV0, as in Kafka 4.3 and Barnabas 0.4.0.
    pub fn supported_by_name(text: &str, unstable: bool) -> Result<MetadataVersion, String> {
        let version = MetadataVersion::from_name(text).ok_or_else(|| {
            let names: Vec<&str> = LEVELS.iter().map(|(_, name, _)| *name).collect();
            format!("Unknown metadata.version '{text}'. Supported metadata.version are: {}", names.join(", "))
        })?;
        let is_release = version.name() != Some(text);
        Ok(if unstable && is_release { version.min(MetadataVersion::UNSTABLE) } else { version })
    }

    /// Whether a downgrade to `lower` would lose data, because records at that level have fewer fields.
    pub fn loses_records_by_downgrade_to(self, lower: MetadataVersion) -> bool {
        LEVELS.iter().any(|(level, _, changed)| *changed && *level > lower.0 && *level <= self.0)
    }

    pub fn supports_scram(self) -> bool {
        self.0 >= 11
    }

    pub fn supports_metadata_transactions(self) -> bool {
        self.0 >= 13
    }

    pub fn supports_delegation_tokens(self) -> bool {
        self.0 >= 14
    }

    pub fn supports_controller_registration(self) -> bool {
        self.0 >= 15
    }

    pub fn supports_directories(self) -> bool {
        self.0 >= 17
    }

    pub fn supports_eligible_leader_replicas(self) -> bool {
        self.0 >= 23
    }

    pub fn supports_cordoned_directories(self) -> bool {
        self.0 >= 30
    }

    pub fn supports_controller_unregistration(self) -> bool {
        self.0 >= 33
    }

    /// Whether shrinking the in-sync set increases the leader epoch, as it does before 3.6-IV0.
    pub fn bumps_leader_epoch_on_shrink(self) -> bool {
        self.0 < 12
    }

    fn register_broker_record_version(self) -> i16 {
        match self.0 {
            30.. => 4,
            17.. => 3,
            8.. => 2,
            _ => 1,
        }
    }

    fn partition_record_version(self) -> i16 {
        match self.0 {
            23.. => 2,
            17.. => 1,
            _ => 0,
        }
    }
}

/// The version in which a record is written.
pub fn record_version(record: &MetadataRecord, metadata_version: MetadataVersion) -> i16 {
    match record {
        MetadataRecord::RegisterBroker(_) => metadata_version.register_broker_record_version(),
        MetadataRecord::Partition(_) | MetadataRecord::PartitionChange(_) => {
            metadata_version.partition_record_version()
        }
        MetadataRecord::BrokerRegistrationChange(change) if change.cordoned_log_dirs.is_some() => 3,
        MetadataRecord::BrokerRegistrationChange(change) if !change.log_dirs.is_empty() => 2,
        MetadataRecord::BrokerRegistrationChange(change) if change.in_controlled_shutdown != 0 => 1,
        _ => 0,
    }
}

/// A feature, its levels and their requirements.
pub struct Feature {
    pub name: &'static str,
    pub max: i16,
    /// For each feature level, the lowest `metadata.version` at which that level is the default for a new cluster.
    pub bootstrap: &'static [(i16, i16)],
    /// Each level, and the lowest `metadata.version` that it requires.
    pub needs: &'static [(i16, i16)],
}

/// All features except `metadata.version` and `kraft.version`, sorted by name.
pub const FEATURES: &[Feature] = &[
    Feature { name: ELIGIBLE_LEADER_REPLICAS_VERSION, max: 1, bootstrap: &[(1, 26)], needs: &[(1, 23)] },
    Feature { name: GROUP_VERSION, max: 1, bootstrap: &[(1, 22)], needs: &[] },
    Feature {
        name: SHARE_VERSION,
        max: SHARE_DEAD_LETTERS,
        // Kafka 4.4 has level 2 from 4.4-IV0 on, but Kafka 4.3 and Barnabas 0.4.0 have given that one level 1.
        bootstrap: &[(1, 28), (SHARE_DEAD_LETTERS, 32)],
        needs: &[],
    },
    Feature { name: STREAMS_VERSION, max: 1, bootstrap: &[(1, 29)], needs: &[] },
    Feature { name: TRANSACTION_VERSION, max: 2, bootstrap: &[(1, 24), (2, 24)], needs: &[] },
];

/// The config that enables unstable levels of features. Currently only `metadata.version` has any.
pub const UNSTABLE_ENABLE: &str = "unstable.feature.versions.enable";

/// The release of Kafka whose APIs and feature levels a node lists. It follows from the cluster's levels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Release {
    /// `unstable` is the value of `unstable.feature.versions.enable`.
    Kafka43 { unstable: bool },
    /// The cluster has a level that Kafka 4.3 does not support.
    Kafka44,
}

impl Release {
    pub fn of(image: &MetadataImage, unstable: bool) -> Release {
        let is_newer = image.feature_level(SHARE_VERSION) >= SHARE_DEAD_LETTERS
            || image.feature_level(METADATA_VERSION) > MetadataVersion::highest(unstable).0;
        if is_newer { Release::Kafka44 } else { Release::Kafka43 { unstable } }
    }

    /// The name, the lowest and the highest level of each feature. Every node supports those of Kafka 4.4.
    pub fn features(self) -> Vec<(&'static str, i16, i16)> {
        let (metadata_version, share_version) = match self {
            Release::Kafka43 { unstable } => (MetadataVersion::highest(unstable), SHARE_DEAD_LETTERS - 1),
            Release::Kafka44 => (MetadataVersion::NEWEST, SHARE_DEAD_LETTERS),
        };
        let mut all =
            vec![(METADATA_VERSION, MetadataVersion::MINIMUM.0, metadata_version.0), (KRAFT_VERSION, 0, 1)];
        let max = |feature: &Feature| if feature.name == SHARE_VERSION { share_version } else { feature.max };
        all.extend(FEATURES.iter().map(|feature| (feature.name, 0, max(feature))));
        all.sort();
        all
    }
}

/// The feature levels of a new cluster with this `metadata.version`, in the order in which Kafka writes them.
/// `metadata.version` comes first.
pub fn bootstrap_levels(metadata_version: MetadataVersion) -> Vec<(&'static str, i16)> {
    let mut levels = vec![(METADATA_VERSION, metadata_version.0)];
    for feature in FEATURES {
        let level =
            feature.bootstrap.iter().filter(|(_, at)| *at <= metadata_version.0).map(|(level, _)| *level);
        if let Some(level) = level.max() {
            levels.push((feature.name, level));
        }
    }
    levels
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_are_found_by_name() {
        for (text, level) in [
            ("4.4", Some(33)),
            ("4.4.0", Some(33)),
            ("4.4-IV0", Some(31)),
            ("4.3-IV0", Some(30)),
            ("4.3", Some(30)),
            ("4.0", Some(25)),
            ("3.3-IV3", Some(7)),
            ("2.8", None),
        ] {
            assert_eq!(MetadataVersion::from_name(text).map(|version| version.0), level, "{text}");
        }
        assert!(MetadataVersion(30).loses_records_by_downgrade_to(MetadataVersion(29)));
        assert!(!MetadataVersion(29).loses_records_by_downgrade_to(MetadataVersion(23)));
    }

    #[test]
    fn an_unknown_release_is_refused_with_the_known_ones() {
        let error = MetadataVersion::supported_by_name("4.5", false).unwrap_err();
        assert!(
            error.starts_with("Unknown metadata.version '4.5'. Supported metadata.version are: 3.3-IV3, ")
        );
        assert!(error.ends_with(", 4.3-IV0, 4.4-IV0, 4.4-IV1, 4.4-IV2"), "{error}");
    }

    #[test]
    fn unstable_levels_are_listed_only_if_enabled() {
        let (stable, unstable) =
            (Release::Kafka43 { unstable: false }.features(), Release::Kafka43 { unstable: true }.features());
        let differing: Vec<_> = stable.iter().zip(&unstable).filter(|(one, other)| one != other).collect();
        assert_eq!(differing, [(&(METADATA_VERSION, 7, 30), &(METADATA_VERSION, 7, 31))]);
    }

    #[test]
    fn a_new_cluster_has_the_same_levels_as_in_kafka() {
        let levels = bootstrap_levels(MetadataVersion::LATEST_PRODUCTION);
        assert_eq!(
            levels,
            [
                ("metadata.version", 30),
                ("eligible.leader.replicas.version", 1),
                ("group.version", 1),
                ("share.version", 1),
                ("streams.version", 1),
                ("transaction.version", 2)
            ]
        );
    }
}
