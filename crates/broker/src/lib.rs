//! The broker of a node without its network and disk threads. It consists of `Shard`s, each owned by one
//! thread. Shards share only immutable values, and exchange `Message`s with each other and with the quorum.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod append;
mod authorizer;
mod channel;
mod cluster;
mod coordinators;
pub mod directories;
mod dispatch;
mod fetch_limit;
mod fetch_session;
mod handlers;
mod internal_topics;
mod log;
mod open_files;
mod page_cache;
mod partition;
mod partition_read;
mod partitions;
mod purgatory;
mod remote;
mod replica_sessions;
mod routing;
mod session_watch;
pub mod shard;
mod shares;
mod transactions;
mod validation;
mod watch;

pub use directories::{
    Directories, FoundLog, LostDirectory, ShardLogs, Start, StartedDirectory, open_directories,
    start_directories,
};
pub use dispatch::served;
pub use routing::{follower_client_id, shard_of, shard_of_follower};
pub use shard::inspection::PassStatus;
pub use shard::{Shard, ShardOptions};
