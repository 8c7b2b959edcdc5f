//! The broker of a node without its network and disk threads. It consists of `Shard`s, each owned by one
//! thread. Shards share only immutable values, and exchange `Message`s with each other and with the quorum.
//!
//! The modules are layers. From the bottom: `cluster`, `runtime`, `partitions`, `subsystems`, `handlers`, `shard`.
//! Each uses only those below it, and `cargo xtask tidy` checks that.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod cluster;
mod handlers;
mod partitions;
mod runtime;
pub mod shard;
mod subsystems;

pub use cluster::{follower_client_id, shard_of, shard_of_follower};
pub use directories::{
    Directories, FoundLog, LostDirectory, ShardLogs, Start, StartedDirectory, open_directories,
    start_directories,
};
pub use handlers::served;
pub use shard::inspection::PassStatus;
pub use shard::{Shard, ShardOptions};
pub use subsystems::logs::directories;
