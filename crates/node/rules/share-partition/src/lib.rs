//! A share partition (KIP-932): what one share group has done with each record of one partition. It is a pure state
//! machine. The partition's leader lends it the time and the log, and stores its changes at the share coordinator.
//!
//! ```text
//!                 Blocked                                (with key order: behind an earlier record of its key)
//!                    ^
//!                    v
//!   Delayed <--> Available --> Acquired --> Complete     (accepted; rejected or at its delivery limit)
//!      ^             ^            |  |          ^
//!      +-------------+------------+  +--> Archiving      (the same with dead letters: waits for its letter)
//!        released, or the lock ends
//! ```
//!
//! A change takes effect in memory at once and is never undone. An acknowledgement is answered when its change is stored.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod acknowledge;
mod acquire;
mod key_order;
mod partition;
mod settings;
mod spans;
#[cfg(test)]
mod tests;
mod unwritten;

pub use acknowledge::{AcknowledgeType, Acknowledgement, Refusal};
pub use acquire::{Batch, Demand, Log};
pub use key_order::{LOOK_AHEAD, SlowestKey};
pub use partition::{DeadLetter, Holder, SharePartition, Sizes, has_dead_letters};
pub use settings::Settings;
pub use unwritten::{StateWrite, Version};
