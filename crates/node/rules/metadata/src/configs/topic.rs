//! Names of topics: which ones are valid, and which topics are internal.

use protocol::extensions::client_ids::CONNECT_GROUP;

use super::Properties;

const NAME_LENGTH_MAX: usize = 249;

/// The topic that lists the remote segments of tiered topics. As in Kafka, clients see it as an ordinary topic.
pub const REMOTE_LOG_METADATA: &str = "__remote_log_metadata";
/// An empty topic whose random id tells the backups of this cluster from those of one with the same cluster id.
pub const BACKUP_IDENTITY: &str = "__barnabas_backup";

/// Checks the name of a topic. The error messages are Kafka's.
pub fn validate_name(name: &str) -> Result<(), String> {
    let legal = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'_' | b'-');
    if name.is_empty() {
        return Err("Topic name is invalid: the empty string is not allowed".to_owned());
    }
    if name == "." || name == ".." {
        return Err(format!("Topic name is invalid: '{name}' is not allowed"));
    }
    if name.encode_utf16().count() > NAME_LENGTH_MAX {
        return Err(format!(
            "Topic name is invalid: the length of '{name}' is longer than the max allowed length {NAME_LENGTH_MAX}"
        ));
    }
    if !name.bytes().all(legal) {
        return Err(format!(
            "Topic name is invalid: '{name}' contains one or more characters other than ASCII alphanumerics, '.', \
             '_' and '-'"
        ));
    }
    Ok(())
}

/// Whether the cluster uses this topic for its own data.
pub fn is_internal(name: &str) -> bool {
    matches!(name, "__consumer_offsets" | "__transaction_state" | "__share_group_state")
}

/// The topics of configs, offsets and statuses that the Connect worker of a node with these properties uses.
pub fn of_connect(node: &Properties) -> [String; 3] {
    let group = node.get("connect.group.id").map_or(CONNECT_GROUP, |group| group.trim());
    [("config", "configs"), ("offset", "offsets"), ("status", "status")].map(|(kind, suffix)| {
        let given = node.get(&format!("connect.{kind}.storage.topic"));
        given.map_or_else(|| format!("{group}-{suffix}"), |name| name.trim().to_owned())
    })
}

/// Whether a service of a node with these properties creates this topic for itself.
pub fn is_of_service(name: &str, node: &Properties) -> bool {
    matches!(name, REMOTE_LOG_METADATA | BACKUP_IDENTITY | "__barnabas_alerts" | "_schemas")
        || node.get("barnabas.audit.topic").is_some_and(|topic| topic.trim() == name)
        || of_connect(node).iter().any(|topic| topic == name)
}

/// Why a node with these properties cannot do without this topic. The audit log and the alerts create theirs again.
pub fn reason_to_keep(name: &str, node: &Properties) -> Option<&'static str> {
    let is_set = |key: &str| node.get(key).is_some_and(|value| !value.trim().is_empty());
    let runs_connect = match node.get("connect.enable") {
        Some(value) => value.eq_ignore_ascii_case("true"),
        None => is_set("connect.listeners") || is_set("connect.group.id"),
    };
    if name == BACKUP_IDENTITY && is_set("barnabas.backup.url") {
        Some("barnabas.backup.url is set: it proves that the backups belong to this cluster")
    } else if name == "_schemas" && is_set("barnabas.schema.registry.listener") {
        Some("barnabas.schema.registry.listener is set: the registry keeps its schemas there")
    } else if runs_connect && of_connect(node).iter().any(|topic| topic == name) {
        Some("the nodes run Kafka Connect, which keeps its state there. Set connect.enable=false first")
    } else {
        None
    }
}

/// Whether `remote.storage.enable` applies to this topic. The cluster's own topics always stay on local disks.
pub fn can_be_tiered(name: &str) -> bool {
    !is_internal(name) && name != REMOTE_LOG_METADATA
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_service_that_runs_keeps_its_topics() {
        for (name, key, value, is_kept) in [
            ("_schemas", "barnabas.schema.registry.listener", "auto", true),
            ("_schemas", "barnabas.schema.registry.listener", "", false),
            ("barnabas-connect-offsets", "connect.enable", "true", true),
            ("barnabas-connect-offsets", "connect.enable", "false", false),
            ("barnabas-connect-offsets", "connect.group.id", "own", false),
            ("own-status", "connect.group.id", "own", true),
        ] {
            let node = [(key.to_owned(), value.to_owned())].into();
            assert_eq!(reason_to_keep(name, &node).is_some(), is_kept, "{name} with {key}={value}");
        }
    }

    #[test]
    fn topic_names_are_validated() {
        for (name, message) in [
            ("a", None),
            ("A.b_c-9", None),
            ("", Some("Topic name is invalid: the empty string is not allowed")),
            ("..", Some("Topic name is invalid: '..' is not allowed")),
        ] {
            assert_eq!(validate_name(name).err().as_deref(), message);
        }
        assert!(validate_name(&"x".repeat(249)).is_ok());
        assert!(validate_name(&"x".repeat(250)).is_err());
        assert!(validate_name("ü").is_err());
    }
}
