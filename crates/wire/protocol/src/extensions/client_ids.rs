//! The client ids that change how a node treats a request. Anyone can send one, so they count only together with the
//! sender's permissions. Default quotas do not apply to the ids of services.

/// The mirror service. Only with this id can the configs and partitions of a copy be changed.
pub const MIRROR: &str = "barnabas-mirror";
pub const BACKUP: &str = "barnabas-backup";
pub const SCHEMA_REGISTRY: &str = "schema-registry";
/// Followed by the node id.
pub const AUDIT_PREFIX: &str = "barnabas-audit-";
/// The default group of a node's Connect worker. Its client ids are the group, a hyphen and a purpose.
pub const CONNECT_GROUP: &str = "barnabas-connect";
/// Followed by the id of a broker whose late envelopes the controller drops. Kafka's brokers have other client ids.
pub const FORWARDING_PREFIX: &str = "forwarding-";
/// The administrative commands and the console. A few of their connections are accepted while other clients are refused.
pub const ADMIN: &str = "barnabas-admin";
pub const CONSOLE: &str = "barnabas-console";
const COMMITTER_PREFIX: &str = "barnabas-mirror-coordinator-";

/// The client id with which a broker's service commits offsets, so that a group coordinator can fence it.
pub fn committer_client_id(broker: i32) -> String {
    format!("{COMMITTER_PREFIX}{broker}")
}

/// The broker of a `committer_client_id`.
pub fn committer(client_id: &str) -> Option<i32> {
    client_id.strip_prefix(COMMITTER_PREFIX)?.parse().ok()
}
