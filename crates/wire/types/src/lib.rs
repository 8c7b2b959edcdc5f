//! Ids and offsets that all crates share. No logic and no dependencies.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod ids;
mod uuid;

pub use ids::{LeaderEpoch, NodeId, Offset, ProducerEpoch, ProducerId, TopicIdPartition, TopicPartition};
pub use uuid::Uuid;
