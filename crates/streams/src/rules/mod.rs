//! The decisions of the runtime: who gets which task, what a member tells its group, when a store is restored and
//! when a thread commits. Nothing here uses a socket, a file, a thread or a clock: time is an argument in milliseconds,
//! requests are return values, and responses are arguments. A simulator can therefore drive these machines.

pub mod assignor;
pub mod classic_member;
pub mod commits;
pub mod handover;
pub mod layout;
pub mod leader;
pub mod restore;
#[cfg(test)]
mod simulation;
pub mod streams_member;
pub mod streams_topology;
pub mod user_data;

use std::time::Duration;

/// A duration in milliseconds.
pub fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}
