//! Everything that Barnabas adds to Kafka's protocol. It adds no API key, version or record type, because Kafka's nodes
//! could then not stay in the cluster. Each extension is a value that Kafka refuses or skips.
//!
//! This is a contract between releases, not an API: the Rust names may change, but the bytes may not, because a cluster
//! runs two releases during an upgrade. `tests/integration/extensions.rs` pins them. A new format takes a new value.

pub mod client_ids;
pub mod clients;
pub mod cut;
pub mod features;
pub mod findings;
pub mod heartbeat;
pub mod mirror_command;
pub mod pseudo_brokers;
pub mod record_headers;
pub mod repair;
pub mod status;
