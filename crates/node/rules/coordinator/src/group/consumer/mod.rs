//! A consumer group of KIP-848. The broker computes the assignment, and each member moves to it at its own pace.
//!
//! A change of members, subscriptions or topics raises the *group epoch* (state Assigning). A later heartbeat computes
//! the *target* of every member for that epoch (Reconciling). A member first gives up the partitions that are not in
//! its target. It then gets the target's epoch as its *member epoch*, and gets each new partition as soon as no other
//! member holds it. When all members have reached their targets, the group is Stable.

mod assignor;
mod classic_members;
mod describe;
mod embedded;
mod heartbeat;
mod membership;
mod migration;
mod modern;
mod pattern;
mod reconcile;
mod records;
mod regexes;
mod state;
mod target;

pub use assignor::Assignor;
pub(crate) use describe::{describe, refused_description};
pub(crate) use heartbeat::{heartbeat, refused_heartbeat};
pub use pattern::compile_subscription;
pub(crate) use records::{encoded, group_key, is_record_type, part_key, replay};
pub(crate) use state::{
    ConsumerGroup, FIRST_EPOCH, JOIN_EPOCH, LEAVE_EPOCH, Partition, Partitions, Update, by_topic, of_topic,
    recount, set, sorted_names,
};
