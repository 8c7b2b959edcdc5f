//! The quorum actor: raft, the controller and the metadata log of one node. It decides admin requests,
//! registers this node's broker, publishes metadata images to the shards and serves the controller's
//! listeners. An answer is sent once its records are durable, committed, and applied by every shard.
//!
//! The modules are layers. From the bottom: `clock`, `log`, `rpc`, `subsystems`, `node`. Each uses only those below it,
//! and `cargo xtask tidy` checks that.
//!
//! A change of metadata takes these steps:
//!
//! 1. A shard forwards the request. If another node is the active controller, `controller_channel` sends it
//!    there in an envelope.
//! 2. The controller turns the request into records, which raft appends to `__cluster_metadata` and commits.
//! 3. Each node replays the records into a new image and gives it to its shards, which create and delete logs
//!    accordingly and report that.
//! 4. The response is sent. If the node has lost the leadership before the commit, `resend` starts again at
//!    step 1.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod clock;
mod log;
mod node;
mod rpc;
mod subsystems;

pub use log::load::OpenError;
pub use log::{format, recovery};
pub use node::{Quorum, QuorumOptions, inspection};
pub use protocol::extensions::heartbeat::logs as log_report_format;
pub use subsystems::listener::served;
