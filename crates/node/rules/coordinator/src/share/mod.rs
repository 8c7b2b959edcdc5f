//! The share coordinator (KIP-932): one `ShareCoordinator` for each partition of `__share_group_state`. It stores the
//! state of share partitions for their leaders, and fences former leaders. Only brokers send it requests.
//!
//! The topic is not compacted. The state of a share partition is a snapshot and the updates after it, and the log is
//! deleted up to the oldest snapshot that is still needed.

mod config;
mod coordinator;
mod io;
mod maintenance;
mod messages;
mod records;
mod state;

pub use config::ShareConfig;
pub use coordinator::ShareCoordinator;
pub use io::{Command, Operation, Outcome, Prune, Reply, StateBatch, StateUpdate, key_of};
