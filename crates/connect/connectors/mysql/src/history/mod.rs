//! The schema history: every DDL statement with its position, in a Kafka topic and in Debezium's format.
//!
//! A statement is written before any offset after it can be committed. So after a crash the topic may hold statements
//! beyond the stored offset, and it may hold a statement twice. `replay` leaves out both.

mod entry;
mod replay;
mod topic;

pub use entry::Entry;
pub use replay::Replay;
pub use topic::HistoryTopic;
