//! The record headers that share groups read or write. To Kafka they are ordinary headers.

/// The header with the time of delivery, in milliseconds since 1970 as decimal text.
pub const DELIVER_AT: &str = "barnabas.deliver.at";
/// The header with the delay after the record's timestamp, in milliseconds as decimal text.
pub const DELIVER_AFTER: &str = "barnabas.deliver.after";
/// The header of a dead letter with the id of its original's topic, a space, and the id of its own topic.
pub const TOPIC_IDS: &str = "barnabas.dlq.topic.ids";
