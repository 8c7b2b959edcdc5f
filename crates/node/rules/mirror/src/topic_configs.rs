//! Which configs of a copy belong to its mirror.

/// The default of `topic.properties.exclude`. These depend on the cluster's own brokers and registry.
pub const EXCLUDED_BY_DEFAULT: &str = r"unclean\.leader\.election\.enable,confluent\..*";
pub const TIERING_ENABLE: &str = "remote.storage.enable";

/// Configs that depend on the cluster's brokers, disks and object store, whatever the mirror excludes. It sets some of them
/// once, when it turns tiering on.
pub fn is_local(name: &str) -> bool {
    name.starts_with("remote.")
        || name.starts_with("local.retention.")
        || name.ends_with(".replication.throttled.replicas")
}
