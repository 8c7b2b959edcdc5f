//! Builds the directories of one node of a new cluster from a backup, without a running cluster.
//!
//! The result depends only on the backup and the `Options`. So all nodes agree on the placement without talking to each
//! other, and all replicas of a partition get the same batches.
//! `topic` puts one topic of such a plan into a running cluster instead.

mod damage;
mod directories;
mod history;
mod log;
mod offsets;
mod placement;
mod plan;
mod retention;
mod topic;

pub use directories::{Directories, Found};
pub use placement::Broker;
pub use plan::{Options, Plan, PlannedPartition};
pub use topic::{GroupOutcome, RestoredGroup, RestoredTopic, TopicOptions, TopicRestore};
