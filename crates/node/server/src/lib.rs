//! Runs a node's process: its threads, sockets and disks. The logic of a broker is in crate `broker`.
//!
//! The directories are layers. Each uses only those before it: `system`, `network`, `disks`, `observability`, `runtime`,
//! `startup`.

#![warn(clippy::disallowed_types)]

mod disks;
mod network;
mod observability;
mod runtime;
mod startup;
mod system;

pub use configuration::log_directories::paths as directory_paths;
pub use configuration::{self, example_commands, is_only_controller};
pub use disks::{format, mounts, recover_quorum};
pub use observability::logging::{
    node_directives, set_further_directives, set_node_directives, start as start_logging,
    watch_node_directives,
};
pub use observability::{event_log, output};
pub use runtime::services;
pub use startup::{container, node, process, start_check};
pub use system::open_files::http_connections_max;
pub use system::priority;
