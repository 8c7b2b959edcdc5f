//! Streams groups (KIP-1071): the coordinator assigns the tasks of a Kafka Streams application to its members.
//!
//! A change to the members, topics or configs raises the group epoch. The assignor then computes a target assignment
//! for that epoch, and each member moves towards its share of it through its own heartbeats. The group's state is the
//! first of these that applies: Empty, NotReady (topics are missing or do not match the topology), Assigning (the
//! target is older than the group epoch), Reconciling (a member has not reached the target), Stable.

mod describe;
mod endpoints;
mod group;
mod heartbeat;
mod layout;
mod lifecycle;
mod partition_counts;
mod reconcile;
mod records;
mod status;
mod sticky;
mod target;
mod tasks;
mod topology;
mod validation;

pub(super) use describe::{describe, refuse_describe};
pub(super) use group::{StreamsGroup, UndoStep};
pub use heartbeat::StreamsHeartbeatReply;
pub(super) use heartbeat::heartbeat;
pub(super) use records::{RECORD_TYPES, replay};
pub use status::StatusCode;
