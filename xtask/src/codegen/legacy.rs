//! The request versions that Kafka 4 has removed from its specifications (KIP-896). Barnabas still serves them, so the
//! generated code covers them.

use super::schema::{Message, Versions};

/// The keys of the APIs that Kafka 3.9 serves from version 0, and Kafka 4 does not.
const API_KEYS: [i16; 19] = [0, 1, 2, 8, 9, 19, 20, 23, 27, 29, 30, 31, 32, 34, 35, 38, 39, 40, 41];

/// Four fields exist only in those versions. A new field in a public struct would break its users' code, so each is
/// encoded together with one of these neighbours, by a pair of functions in `protocol::legacy`.
const CUSTOM_FIELDS: [(&str, &str); 4] = [
    ("ListOffsetsRequest", "Timestamp"),
    ("ListOffsetsResponse", "Offset"),
    ("OffsetCommitRequest", "CommittedOffset"),
    ("DescribeConfigsResponse", "ConfigSource"),
];

/// All versions of the message that the generated code reads and writes.
pub fn versions(message: &Message) -> Versions {
    let is_api = matches!(message.kind.as_str(), "request" | "response");
    match message.key {
        Some(key) if is_api && API_KEYS.contains(&key) => Versions { min: 0, ..message.versions },
        _ => message.versions,
    }
}

pub fn is_custom(message: &Message, field: &str) -> bool {
    CUSTOM_FIELDS.contains(&(message.name.as_str(), field))
}
