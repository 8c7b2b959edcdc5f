//! Names of topics: which ones are valid, and which topics are internal.

const NAME_LENGTH_MAX: usize = 249;

/// The topic that lists the remote segments of tiered topics. As in Kafka, clients see it as an ordinary topic.
pub const REMOTE_LOG_METADATA: &str = "__remote_log_metadata";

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

/// Whether `remote.storage.enable` applies to this topic. The cluster's own topics always stay on local disks.
pub fn can_be_tiered(name: &str) -> bool {
    !is_internal(name) && name != REMOTE_LOG_METADATA
}

#[cfg(test)]
mod tests {
    use super::*;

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
