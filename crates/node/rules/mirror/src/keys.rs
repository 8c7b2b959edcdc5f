//! The settings of a mirror. All other keys of a mirror are those of its client.

/// The patterns are lists of regular expressions, each of which must match a whole name.
pub const TOPICS_INCLUDE: &str = "topics.include";
pub const TOPICS_EXCLUDE: &str = "topics.exclude";
pub const GROUPS_INCLUDE: &str = "groups.include";
pub const GROUPS_EXCLUDE: &str = "groups.exclude";
pub const ACLS_INCLUDE: &str = "acls.include";
pub const ACLS_EXCLUDE: &str = "acls.exclude";
pub const TOPIC_PROPERTIES_EXCLUDE: &str = "topic.properties.exclude";
pub const REPLICATION_FACTOR: &str = "replication.factor";
pub const REFRESH_INTERVAL_MS: &str = "refresh.interval.ms";
pub const FETCH_MAX_BYTES: &str = "fetch.max.bytes";
pub const NUM_FETCHERS: &str = "num.fetchers";
pub const MAX_BYTES_PER_SECOND: &str = "max.bytes.per.second";
/// Whether new topics and ACLs are copied. Pausing or ending all topics turns it off.
pub const DISCOVERY_ENABLE: &str = "discovery.enable";
/// Whether ACLs are no longer copied. After `FREEZE_REQUESTED`, the service copies them once more and sets it to true.
pub const ACLS_FROZEN: &str = "acls.frozen";
pub const FREEZE_REQUESTED: &str = "requested";
/// The mirror refuses another cluster at the same address.
pub const SOURCE_CLUSTER_ID: &str = "source.cluster.id";

pub const BOOTSTRAP_SERVERS: &str = "bootstrap.servers";

pub const OWN: [&str; 15] = [
    ACLS_FROZEN,
    TOPICS_INCLUDE,
    TOPICS_EXCLUDE,
    GROUPS_INCLUDE,
    GROUPS_EXCLUDE,
    ACLS_INCLUDE,
    ACLS_EXCLUDE,
    TOPIC_PROPERTIES_EXCLUDE,
    REPLICATION_FACTOR,
    REFRESH_INTERVAL_MS,
    FETCH_MAX_BYTES,
    NUM_FETCHERS,
    MAX_BYTES_PER_SECOND,
    DISCOVERY_ENABLE,
    SOURCE_CLUSTER_ID,
];

/// Whether clients may read a value back. Any key that is not known to be harmless may have a secret.
pub fn is_public(key: &str) -> bool {
    OWN.contains(&key) || [BOOTSTRAP_SERVERS, "security.protocol", "sasl.mechanism"].contains(&key)
}
