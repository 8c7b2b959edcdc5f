//! The decisions of the runtime of Streams: which thread gets which task, what a member tells its group, which record
//! is next, when a store is restored and when a thread commits. Nothing here uses a socket, a file, a thread or a
//! clock: time is an argument in milliseconds, requests are return values, and responses are arguments. The crate
//! `streams` drives these machines with a real cluster, and the crate `simulator` with a simulated one.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]
#![deny(missing_docs)]

pub mod assignor;
pub mod classic_member;
pub mod commits;
mod error;
pub mod handover;
pub mod layout;
pub mod leader;
pub mod order;
pub mod portion;
pub mod restore;
#[cfg(test)]
mod simulation;
pub mod streams_member;
pub mod streams_topology;
mod task_id;
pub mod user_data;

use std::time::Duration;

pub use error::Error;
pub use task_id::TaskId;

/// A duration in milliseconds.
pub fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}
