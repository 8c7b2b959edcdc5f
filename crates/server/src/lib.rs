//! Runs a node's process: its threads, sockets, disks and configuration. The logic of a broker is in crate `broker`.

#![warn(clippy::disallowed_types)]

mod acceptor;
mod address_quotas;
mod audit;
mod client_sockets;
mod clock;
pub mod configuration;
mod connection;
mod connections;
pub mod container;
mod dial;
mod directories;
mod disk;
mod dynamic_listeners;
pub mod event_log;
pub mod example_commands;
mod first_start;
pub mod format;
mod format_scram;
mod frames;
mod http;
mod key_fetcher;
mod limits;
mod log_dir_names;
mod log_limiter;
mod logging;
mod mailbox;
mod mailboxes;
mod metrics;
pub mod mounts;
pub mod node;
mod node_config;
mod open_files;
mod output;
mod parts;
pub mod priority;
pub mod process;
mod reactor;
mod receive_threshold;
pub mod recover_quorum;
mod remote_store;
mod request_memory;
mod sasl_listeners;
mod scheduler;
pub mod services;
mod slab;
pub mod start_check;
mod systemd;
mod transport;
mod watcher;

pub use directories::paths as directory_paths;
pub use first_start::is_only_controller;
pub use logging::{
    node_directives, set_further_directives, set_node_directives, start as start_logging,
    watch_node_directives,
};
