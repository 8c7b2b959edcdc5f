//! Turns a node's file, environment variables and flags into checked properties. Module `container` adds the variables
//! and files of other vendors' container images. Nothing here starts a part of the node.

#![warn(clippy::disallowed_types)]

pub mod audit_topic;
mod container;
mod default_directory;
pub mod example_commands;
pub mod log_directories;
pub mod metrics_security;
pub mod mount_table;
mod only_controller;
pub mod remote_store;
mod ssl;
mod values;

pub use container::{Container, Program, Role, Service};
pub use default_directory::{data_folder, default_log_directory};
pub use log_directories::absolute;
pub use only_controller::is_only_controller;
pub use ssl::ssl_properties;
pub use values::{
    ConfigurationValues, Invalid, ValueSource, environment_variables, is_loopback, open_listeners_warning,
    resolve_variables, secrets,
};
