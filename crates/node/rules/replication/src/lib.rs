//! Kafka's replication rules for one partition. On a leader, this crate tracks the followers' progress, the in-sync set
//! and the high watermark. On a follower, it builds the requests to the leader and decides where to truncate the log.
//! It is pure logic and does not access any log, clock or connection.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod alteration;
mod brokers;
mod catch_up;
pub mod fetcher;
mod follower;
mod nearest;
mod state;
mod throttle;
mod truncation;

pub use alteration::{Alteration, AlterationOutcome, Altered, Proposal};
pub use brokers::ActiveBrokers;
pub use catch_up::CatchUp;
pub use follower::{Follower, FollowerFetch, FollowerRefused};
pub use nearest::{Candidate, nearest};
pub use state::{Assignment, LATE_CHECK_MS, LateCheck, LeadershipChange, OwnLog, ReplicaState};
pub use throttle::{Throttle, UNLIMITED};
pub use truncation::{LocalEpochEnd, truncation_offset};
