//! What a broker reports to the active controller beyond Kafka's heartbeat. Each report is a tagged field in the header
//! of BrokerHeartbeat, which Kafka's controllers and those of older releases skip. Kafka numbers its tags from 0, and
//! ours begin at 10,000.

pub mod clocks;
pub mod findings;
mod header_tags;
pub mod health;
pub mod links;
pub mod logs;
pub mod sizes;
#[cfg(test)]
mod tests;

pub use header_tags::HeaderTags;
